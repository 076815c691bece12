//! Holds images against a list: their packages by name, and every file by its digest. No package is downloaded.

use std::collections::{BTreeSet, HashMap};

use quorate_audit::ListIndex;
use quorate_audit::list::List;
use quorate_images::contents::{Package, notes};
use quorate_images::held::{self, Held, Holding};
use quorate_images::published::Lack;
use quorate_images::{Image, ImageError, Tree, Wanted, installed};
use quorate_lockfile::Entry;
use quorate_proto::Purl;
use quorate_registries::cache::Cache;
use quorate_report::text::Paint;
use quorate_report::{Checked, Outcome, Report, Row};
use quorate_verify::Verifier;

use super::subjects::{self, Subject};
use super::{Audited, CACHE_BYTES_MAX, cache, entry, entry_of, not_read, summary, with_ways};
use crate::commands::audit::{Args, conclude};
use crate::output::answer::Answer;
use crate::output::format::FormatName;

/// The registries whose packages are found in images.
const SOUGHT: [&str; 9] = ["apk", "cargo", "deb", "gem", "golang", "maven", "npm", "pypi", "rpm"];

/// `verifier` only adds the commits of listed packages.
pub(crate) async fn against(verifier: Option<&Verifier>, args: &Args, format: FormatName, paint: Paint) -> anyhow::Result<Answer> {
    let (format, cache, list) = (format.of_audit()?, cache()?, List::read(&args.options.against, None)?);
    let (search, mut notes, mut images) = (Search::of(&list), list.notes.clone(), Vec::new());
    let (subjects, wanted) = subjects::of(args, &mut notes)?;
    let mut rows: Vec<_> = list.unread.iter().filter_map(|item| Row::outside(&item.file, &item.entry)).collect();
    for subject in &subjects {
        let all = match searched(subject, &wanted, &cache, &search, &mut notes).await {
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
    let unsought: BTreeSet<_> = list.named.iter().filter_map(|named| named.registry.as_deref()).filter(|it| !SOUGHT.contains(it)).collect();
    notes.extend(unsought.iter().map(|registry| format!("the list has packages of {registry}, which are not looked for in images")));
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
    search: &Search<'_>,
    said: &mut Vec<String>,
) -> Result<Vec<Audited>, ImageError> {
    let (images, index, mut all) = (Image::open(&subject.confirmed(wanted, cache).await?, wanted, cache).await?, &search.index, Vec::new());
    for image in &images {
        let (tree, name) = (Tree::of(image, wanted.limits).await?, subject.label(&image.platform(), images.len()));
        said.extend(notes(image, &tree).into_iter().map(|note| format!("{}: {note}", subject.name)));
        let unasked = Lack { reason: String::new(), is_temporary: false };
        let packages: Vec<_> = installed::all(&tree).iter().map(|one| Package::claimed(one, Err(unasked.clone()))).collect();
        let row = |package: &Package| index.row(&name, &entry_of(package));
        let mut rows: Vec<_> = packages.iter().filter_map(|one| row(one).or_else(|| one.namesakes().find_map(|it| row(&it)))).collect();
        let held = held::all(&tree);
        rows.extend(held.iter().filter_map(|held| search.row(&name, held)));
        let own = [Some(image.digest), image.index].into_iter().flatten().map(|digest| (None, digest));
        for (path, digest) in tree.nodes().filter_map(|(path, node)| Some((Some(path), node.content()?.digest))).chain(own) {
            if let Some(origin) = index.origin_of(&digest.to_string()) {
                let entry = Entry { name: Some(path.map_or_else(|| subject.name.clone(), |path| format!("/{path}"))), ..Entry::default() };
                rows.push(Row::listed(&name, &entry, format!("{origin} has its digest {digest}")));
            }
        }
        // Beside names, digests only repeat what the names say.
        let is_open = search.list.named.is_empty() && !packages.is_empty() && rows.iter().all(|row| row.outcome != Outcome::Violated);
        if let Some((_, origin)) = search.list.digests.first().filter(|_| is_open) {
            let reason = format!("{origin} has a digest, which may be that of an archive that one of its packages came in");
            rows.push(Row::unclear(&name, &Entry { name: Some(subject.name.clone()), ..Entry::default() }, reason));
        }
        let mut packages = packages;
        packages.extend(held.into_iter().filter_map(|held| match held.holding {
            Holding::Release(package) => Some(Package {
                package,
                source: None,
                path: held.path,
                published: Err(unasked.clone()),
                files: 0,
                origin: installed::Origin::Registry,
            }),
            _ => None,
        }));
        all.push((rows, summary(name, subject, image.digest, image.platform(), &packages)));
    }
    Ok(all)
}

/// A list, ready for questions about what images hold.
struct Search<'l> {
    list: &'l List,
    index: ListIndex<'l>,
    /// The full names of the list's Maven packages, by their artifacts.
    artifacts: HashMap<&'l str, Vec<&'l str>>,
}

impl<'l> Search<'l> {
    fn of(list: &'l List) -> Self {
        let mut artifacts: HashMap<_, Vec<_>> = HashMap::new();
        for named in list.named.iter().filter(|named| named.registry.as_deref().is_none_or(|registry| registry == "maven")) {
            artifacts.entry(named.name.rsplit('/').next().unwrap_or_default()).or_default().push(&*named.name);
        }
        Self { list, index: ListIndex::of(list), artifacts }
    }

    /// The finding about something within a file of an image.
    fn row(&self, image: &str, held: &Held) -> Option<Row> {
        let row = match &held.holding {
            Holding::Release(release) => self.index.row(image, &entry(Some(release), None))?,
            Holding::Archive(digest) => {
                let origin = self.index.origin_of(&digest.to_string())?;
                Row::listed(
                    image,
                    &Entry { name: Some(held.path.clone()), ..Entry::default() },
                    format!("{origin} has its digest {digest}"),
                )
            }
            Holding::NamelessJar => self.by_file_name(image, held)?,
            Holding::ForeignDatabase | Holding::NotRead(_) => return Some(not_read(image, held.unread()?)),
        };
        Some(Row { reason: format!("{}; in {}", row.reason, held.path), ..row })
    }

    /// Takes a jar for any listed release that its file name may stand for.
    fn by_file_name(&self, image: &str, jar: &Held) -> Option<Row> {
        let mut releases = jar.artifacts().into_iter().flat_map(|(artifact, version)| {
            let names = self.artifacts.get(artifact).into_iter().flatten();
            names.filter_map(move |name| Purl::of("maven", name, version).ok())
        });
        let (release, row) = releases.find_map(|release| Some((release.clone(), self.index.row(image, &entry(Some(&release), None))?)))?;
        Some(Row::unclear(image, &entry(Some(&release), None), format!("{}, and a jar that names no group has its file name", row.reason)))
    }
}
