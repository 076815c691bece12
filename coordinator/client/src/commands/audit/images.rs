//! `quorate audit --image`, and `quorate audit -` for the images of Kubernetes objects.

mod listed;
mod subjects;

use std::path::PathBuf;
use std::time::SystemTime;

use anyhow::Context as _;
use quorate_gate::upstreams;
use quorate_images::contents::{Auditor, Contents, Counts, Finding, Oddity, Package};
use quorate_lockfile::project::Item;
use quorate_lockfile::target::Names;
use quorate_lockfile::{Entry, Target};
use quorate_proto::{Digest, Purl};
use quorate_registries::cache::Cache;
use quorate_report::text::Paint;
use quorate_report::{FileCounts, ImagePackage, ImageSummary, Outcome, Report, Row};
use quorate_verify::Verifier;

use super::check::{Candidates, Checker};
use super::{Args, apply_baseline, conclude};
use crate::input::settings::user_folder;
use crate::output::answer::Answer;
use crate::output::format::FormatName;
use crate::output::progress::try_map;
pub(crate) use listed::against;
use subjects::Subject;
pub(crate) use subjects::{architectures, are_asked};

/// Most programs of an image that are looked up by their digests.
const PROGRAMS_MAX: usize = 256;
/// The size to which the cache of layers and packages is cut after an audit.
const CACHE_BYTES_MAX: u64 = 20 << 30;

/// The rows of one image, with its summary.
type Audited = (Vec<Row>, ImageSummary);

/// Audits every image.
pub(crate) async fn run(verifier: &Verifier, args: &Args, format: FormatName, paint: Paint) -> anyhow::Result<Answer> {
    let (format, cache, mut notes) = (format.of_audit()?, cache()?, verifier.notes());
    let (subjects, wanted) = subjects::of(args, &mut notes)?;
    let advisories = verifier.advisories().await?;
    let python =
        args.python.as_ref().map(|python| PathBuf::from(if python.starts_with('3') { format!("python{python}") } else { python.clone() }));
    let auditor = Auditor::new(upstreams::of_images(&args.registries).await?, cache.clone(), wanted, python)?;
    let checker = Checker { verifier, advisories: &advisories, target: &Target::default() };
    let (mut rows, mut images) = (Vec::new(), Vec::new());
    for subject in &subjects {
        let all = match async { auditor.audit(subject.location()?).await }.await {
            Ok(all) => all,
            Err(error) => subject.unread(error, subjects.len(), &mut rows)?,
        };
        for contents in &all {
            notes.extend(contents.notes.iter().map(|note| format!("{}: {note}", subject.name)));
            let is_asked = |name: &String| contents.platform.split('/').nth(1) == Some(name);
            if !args.platform.is_empty() && !architectures(&args.platform).iter().any(is_asked) {
                notes.push(format!("{}: the image is only for {}, so that was audited", subject.name, contents.platform));
            }
            let audited = audited(&checker, args, subject, (contents, all.len())).await?;
            let (more, image) = with_ways(Some(verifier), audited).await?;
            rows.extend(more);
            images.push(image);
        }
    }
    notes.dedup();
    cache.trim(CACHE_BYTES_MAX).context("removing old downloads")?;
    apply_baseline(args, &mut rows)?;
    let report = Report::new(rows, args.allow_unknown, verifier.policy().digest()).of_images(images);
    Ok(Answer { stdout: report.render(format, paint), exit: conclude(args, &report)?, notes })
}

fn cache() -> anyhow::Result<Cache> {
    let folder = user_folder("XDG_CACHE_HOME", ".cache").context("there is no folder for downloads: set XDG_CACHE_HOME")?.join("images");
    Cache::open(&folder).with_context(|| format!("opening `{}`", folder.display()))
}

fn entry(package: Option<&Purl>, digest: Option<Digest>) -> Entry {
    let (name, version) = (package.map(|it| it.name().to_owned()), package.and_then(Purl::version).map(str::to_owned));
    Entry { purl: package.cloned(), name, version, digests: digest.into_iter().map(Into::into).collect(), ..Entry::default() }
}

fn entry_of(package: &Package) -> Entry {
    let published = package.published.as_ref().ok();
    let (source_package, time) = (package.source.clone(), published.and_then(|file| file.published_at));
    Entry { source_package, published: time, ..entry(Some(&package.package), published.map(|file| file.digest)) }
}

fn summary(name: String, subject: &Subject, (digest, platform): (Digest, String), packages: &[Package]) -> ImageSummary {
    let package = |one: &Package| {
        let digest = one.published.as_ref().ok().map(|file| file.digest);
        ImagePackage { package: one.package.clone(), path: one.path.clone(), digest, files: one.files, commits: Vec::new() }
    };
    ImageSummary {
        name,
        digest,
        platform,
        files: None,
        workloads: subject.workloads.clone(),
        packages: packages.iter().map(package).collect(),
    }
}

async fn audited(
    checker: &Checker<'_>,
    args: &Args,
    subject: &Subject,
    (contents, platforms): (&Contents, usize),
) -> anyhow::Result<Audited> {
    let (name, latest) = (subject.label(&contents.platform, platforms), args.min_age.map(|age| age.since(SystemTime::now().into())));
    let check = async |entry: Entry| checker.check(&Item { file: name.clone(), entry }, &Names::new()).await;
    let mut rows = try_map(&contents.packages, async |package| {
        let (row, published) = check(entry_of(package)).await?;
        Ok(match (&package.published, latest) {
            // A verdict on the release says nothing good about files that were not compared with it.
            (Err(lack), _) if row.outcome != Outcome::Violated => {
                let reason = format!("its files were not compared: {}; the release is {}", lack.reason, row.state);
                Row { state: "not-compared".to_owned(), outcome: Outcome::NotEnoughEvidence, reason, ..row }
            }
            (_, Some(latest)) => row.by_age(published, latest),
            (_, None) => row,
        })
    })
    .await?;
    // `None` if nobody has said anything about these bytes.
    let known = async |package: Option<Purl>, digest: Digest| {
        let named = checker.verifier.file_with(digest).await?.map(|file| file.slot.package).or(package);
        let (row, _) = check(entry(named.as_ref(), Some(digest))).await?;
        anyhow::Ok(Some(row).filter(|row| row.state != "unknown"))
    };
    let package = subject.location().ok().and_then(|location| location.package(Some(&contents.digest.to_string())).ok());
    let own = known(package, contents.digest).await?;
    let is_rebuilt = own.as_ref().is_some_and(|row| row.outcome == Outcome::Met);
    let programs: Vec<_> =
        contents.findings.iter().filter(|one| one.is_program && one.oddity == Oddity::Unowned).take(PROGRAMS_MAX).collect();
    let published =
        try_map(&programs, async |one| if let Some(digest) = one.digest { known(None, digest).await } else { Ok(None) }).await?;
    let is_published = |finding: &Finding| programs.iter().zip(&published).any(|(one, row)| one.path == finding.path && row.is_some());
    rows.extend(contents.findings.iter().filter(|finding| !is_published(finding)).map(|finding| of_file(&name, finding, is_rebuilt)));
    let with_path =
        |(one, row): (&&Finding, Option<Row>)| row.map(|row| Row { reason: format!("{} is its file; {}", one.path, row.reason), ..row });
    rows.extend(programs.iter().zip(published).filter_map(with_path).chain(own));
    let Counts { files, of_packages, recomputed, not_compared } = contents.counts;
    let files = Some(FileCounts { all: files, of_packages, recomputed, not_compared });
    Ok((rows, ImageSummary { files, ..summary(name.clone(), subject, (contents.digest, contents.platform.clone()), &contents.packages) }))
}

/// `is_rebuilt`: whether operators have reproduced the image, so that its source explains every file.
fn of_file(image: &str, finding: &Finding, is_rebuilt: bool) -> Row {
    let outcome = match finding.oddity {
        Oddity::Changed(_) if is_rebuilt => Outcome::Warning,
        _ if is_rebuilt => Outcome::Ignored,
        Oddity::Changed(_) => Outcome::Violated,
        Oddity::Configured(_) => Outcome::Warning,
        Oddity::Unowned | Oddity::NotChecked => Outcome::NotEnoughEvidence,
    };
    let digest = finding
        .digest
        .filter(|_| matches!(finding.oddity, Oddity::Changed(_)))
        .map(|digest| format!(", and is {digest}"))
        .unwrap_or_default();
    let reason = finding.oddity.meaning() + &digest + if is_rebuilt { "; the image's source makes it" } else { "" };
    Row::new(image, &Entry { name: Some(finding.path.clone()), ..Entry::default() }, finding.oddity.name(), outcome, reason)
}

/// Adds to each row that fails the commit of its package, and where the image runs.
async fn with_ways(verifier: Option<&Verifier>, (mut rows, mut image): Audited) -> anyhow::Result<Audited> {
    let places = image.places();
    rows.sort_by(|one, other| (&one.package, &one.reason).cmp(&(&other.package, &other.reason)));
    rows.dedup();
    for row in rows.iter_mut().filter(|row| row.outcome == Outcome::Violated) {
        let package = image.packages.iter_mut().find(|one| one.package.to_string() == row.package);
        if let (Some(package), Some(verifier)) = (package, verifier) {
            for artifact in Candidates::of(verifier, &entry(Some(&package.package), package.digest)).await?.meant {
                package.commits.extend(verifier.commits(artifact).await?);
            }
            package.commits.dedup();
            row.reason.extend(package.commits.iter().flat_map(|commit| ["; from ", commit]));
        }
        if !places.is_empty() {
            row.reason.extend(["; runs in ", &places]);
        }
    }
    Ok((rows, image))
}
