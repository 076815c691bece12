//! Holds images against a list: their packages by name, and every file by its digest. No package is downloaded.

use quorate_audit::ListIndex;
use quorate_audit::list::List;
use quorate_images::contents::{Package, notes};
use quorate_images::published::Lack;
use quorate_images::{Image, ImageError, Tree, Wanted, installed};
use quorate_lockfile::Entry;
use quorate_registries::cache::Cache;
use quorate_report::text::Paint;
use quorate_report::{Checked, Report, Row};
use quorate_verify::Verifier;

use super::subjects::{self, Subject};
use super::{Audited, CACHE_BYTES_MAX, cache, entry_of, summary, with_ways};
use crate::commands::audit::{Args, conclude};
use crate::output::answer::Answer;
use crate::output::format::FormatName;

/// `verifier` only adds the commits of listed packages.
pub(crate) async fn against(verifier: Option<&Verifier>, args: &Args, format: FormatName, paint: Paint) -> anyhow::Result<Answer> {
    let (format, cache, list) = (format.of_audit()?, cache()?, List::read(&args.options.against, None)?);
    let (index, mut notes, mut images) = (ListIndex::of(&list), list.notes.clone(), Vec::new());
    let (subjects, wanted) = subjects::of(args, &mut notes)?;
    let mut rows: Vec<_> = list.unread.iter().filter_map(|item| Row::outside(&item.file, &item.entry)).collect();
    for subject in &subjects {
        let all = match searched(subject, &wanted, &cache, &index, &mut notes).await {
            Ok(all) => all,
            Err(error) => subject.unread(error, subjects.len(), &mut rows)?,
        };
        subject.check_platforms(&all.iter().map(|(_, image)| &*image.platform).collect::<Vec<_>>(), subjects.len(), &mut rows)?;
        for (listed, image) in all {
            let (more, image) = match with_ways(verifier, listed.clone(), image.clone()).await {
                Ok(audited) => audited,
                Err(error) => {
                    notes.push(format!("the commits of listed packages are not known: {error:#}"));
                    with_ways(None, listed, image).await?
                }
            };
            rows.extend(more);
            images.push(image);
        }
    }
    if !list.digests.is_empty() {
        notes
            .push("the list's digests were compared with every file and image, but not with the archives that packages came in".to_owned());
    }
    notes.dedup();
    cache.trim(CACHE_BYTES_MAX)?;
    args.options.apply_baseline(&mut rows)?;
    let packages = images.iter().map(|image| image.packages.len()).sum();
    let checked = Checked { files: images.len(), packages, listed: list.named.len() + list.digests.len() };
    let report = Report::against_list(rows, checked).of_images(images);
    Ok(Answer { stdout: report.render(format, paint), exit: conclude(args, &report)?, notes })
}

async fn searched(
    subject: &Subject,
    wanted: &Wanted,
    cache: &Cache,
    index: &ListIndex<'_>,
    said: &mut Vec<String>,
) -> Result<Vec<Audited>, ImageError> {
    let (images, mut all) = (Image::open(&subject.confirmed(wanted, cache).await?, wanted, cache).await?, Vec::new());
    for image in &images {
        let (tree, name) = (Tree::of(image, wanted.limits).await?, subject.label(&image.platform(), images.len()));
        said.extend(notes(image, &tree).into_iter().map(|note| format!("{}: {note}", subject.name)));
        let unasked = Lack { reason: String::new(), is_temporary: false };
        let packages: Vec<_> = installed::all(&tree).iter().map(|one| Package::claimed(one, Err(unasked.clone()))).collect();
        let row = |package: &Package| index.row(&name, &entry_of(package));
        let mut rows: Vec<_> = packages.iter().filter_map(|one| row(one).or_else(|| one.namesakes().find_map(|it| row(&it)))).collect();
        let own = [Some(image.digest), image.index].into_iter().flatten().map(|digest| (None, digest));
        for (path, digest) in tree.nodes().filter_map(|(path, node)| Some((Some(path), node.content()?.digest))).chain(own) {
            if let Some(origin) = index.origin_of(&digest.to_string()) {
                let entry = Entry { name: Some(path.map_or_else(|| subject.name.clone(), |path| format!("/{path}"))), ..Entry::default() };
                rows.push(Row::listed(&name, &entry, format!("{origin} has its digest {digest}")));
            }
        }
        all.push((rows, summary(name, subject, image.digest, image.platform(), &packages)));
    }
    Ok(all)
}
