//! `quorate scan --image`, and `quorate scan --verdicts-only -` for the images of Kubernetes objects.

mod listed;
mod signing;
mod subjects;

use std::path::PathBuf;

use anyhow::Context as _;
use quorate_gate::image::{
    FileDecision, ImageDecisions, ImageEvidence, ImageRules, PartDecision, decide_image, digests_to_look_up, releases_to_look_up,
};
use quorate_gate::signed::apply_audits;
use quorate_gate::upstreams;
use quorate_images::contents::{Auditor, Contents, Counts, Oddity, Package};
use quorate_images::declared::{Declarations, Whose};
use quorate_images::installed::Origin;
use quorate_images::published::Sources;
use quorate_images::{Location, Registry, Wanted};
use quorate_lockfile::Entry;
use quorate_proto::{Digest, Purl};
use quorate_registries::cache::Cache;
use quorate_report::text::Paint;
use quorate_report::{FileCounts, ImagePackage, ImageSummary, Outcome, Report, Row, RowState};
use quorate_tally::Disposition;
use quorate_tally::cooldown::KnownFiles;
use quorate_verify::Verifier;

use super::check::Candidates;
use super::{Args, conclude};
use crate::input::settings::user_folder;
use crate::output::answer::Answer;
use crate::output::format::FormatName;
use crate::output::progress::try_map;
pub(crate) use listed::against;
use signing::Signing;
use subjects::Subject;
pub(crate) use subjects::{architectures, are_asked};

/// The size to which the cache of layers and packages is cut after an audit.
const CACHE_BYTES_MAX: u64 = 20 << 30;

/// The rows of one image, with its summary.
type Audited = (Vec<Row>, ImageSummary);

/// Audits every image.
pub(crate) async fn run(verifier: &Verifier, args: &Args, format: FormatName, paint: Paint) -> anyhow::Result<Answer> {
    let format = format.of_audit()?;
    let cache = cache()?;
    let mut notes = verifier.notes();
    let (subjects, wanted) = subjects::of(args, &mut notes)?;
    let mut signing = Signing::of(args, verifier.policy())?;
    let advisories = verifier.advisories().await?;
    let python =
        args.python.as_ref().map(|python| PathBuf::from(if python.starts_with('3') { format!("python{python}") } else { python.clone() }));
    let declarations = declarations(args, &wanted, &cache).await?;
    let sources = Sources { is_all_public: args.all_public, ..upstreams::of_images(&args.registries).await? };
    // If this look-up fails, the later one for the same package reports it.
    let has_verdicts =
        async |release: Purl| known_of(verifier, &entry(Some(&release), None)).await.is_ok_and(|known| !known.conclusions.is_empty());
    let auditor = Auditor::new(sources, cache.clone(), wanted, python)?.declaring(declarations);
    let gate_rules = verifier.policy().gate();
    let tolerance = args.options.tolerance(&gate_rules).with_cooldowns_of(verifier.policy());
    let rules = ImageRules::of_audit(verifier.policy(), &advisories, tolerance);
    let mut rows = Vec::new();
    let mut images = Vec::new();
    for subject in &subjects {
        let mut all = match async { auditor.audit(&subject.confirmed(auditor.wanted(), &cache).await?, &has_verdicts).await }.await {
            Ok(all) => all,
            Err(error) => subject.unread(error, subjects.len(), &mut rows)?,
        };
        subject.check_platforms(&all.iter().map(|contents| &*contents.platform).collect::<Vec<_>>(), subjects.len(), &mut rows)?;
        let platforms = all.len();
        for contents in &mut all {
            match (subject.location(), &mut signing) {
                // A person signs only their own declarations, so those of others are not read.
                (Ok(Location::Registry(image)), Some(signing)) => signing.sign(image, contents)?,
                (Ok(Location::Registry(image)), None) => {
                    let note = apply_audits(contents, image, Registry::of(image), verifier.policy(), &cache).await;
                    contents.notes.extend(note);
                }
                _ => {}
            }
            notes.extend(contents.notes.iter().map(|note| format!("{}: {note}", subject.name)));
            let name = subject.label(&contents.platform, platforms);
            let evidence = look_up(verifier, subject, contents).await?;
            let decided = rows_of(&name, &decide_image(contents, &evidence, rules));
            let Counts { files, of_packages, recomputed, not_compared } = contents.counts;
            let files = Some(FileCounts { all: files, of_packages, recomputed, not_compared });
            let image = ImageSummary { files, ..summary(name, subject, contents.digest, contents.platform.clone(), &contents.packages) };
            let (more, image) = with_ways(Some(verifier), decided, image).await?;
            rows.extend(more);
            images.push(image);
        }
    }
    notes.dedup();
    cache.trim(CACHE_BYTES_MAX).context("removing old downloads")?;
    args.options.apply_baseline(&mut rows)?;
    let report = Report::under(rows, tolerance, verifier.policy().digest()).of_images(images);
    let exit = conclude(args, &report)?;
    if let Some(signing) = signing {
        notes.extend(signing.finish(exit).await?);
    }
    Ok(Answer { stdout: report.render(format, paint), exit, notes })
}

fn cache() -> anyhow::Result<Cache> {
    let folder = user_folder("XDG_CACHE_HOME", ".cache").context("there is no directory for downloads: set XDG_CACHE_HOME")?.join("images");
    Cache::open(&folder).with_context(|| format!("opening `{}`", folder.display()))
}

async fn declarations(args: &Args, wanted: &Wanted, cache: &Cache) -> anyhow::Result<Declarations> {
    let mut declarations = Declarations::default();
    for folder in &args.source {
        declarations.add_source(folder).with_context(|| format!("reading the checkout `{}`", folder.display()))?;
    }
    for digest in &args.own {
        declarations.add_digest(*digest);
    }
    for base in &args.base {
        declarations.add_base(base, wanted, cache).await.with_context(|| format!("reading the base image {base}"))?;
    }
    Ok(declarations)
}

fn entry(package: Option<&Purl>, digest: Option<Digest>) -> Entry {
    let name = package.map(|package| package.name().to_owned());
    let version = package.and_then(Purl::version).map(str::to_owned);
    Entry { purl: package.cloned(), name, version, digests: digest.into_iter().map(Into::into).collect(), ..Entry::default() }
}

fn entry_of(package: &Package) -> Entry {
    let digest = package.published.as_ref().ok().map(|file| file.digest);
    Entry { source_package: package.source.clone(), ..entry(Some(&package.package), digest) }
}

fn summary(name: String, subject: &Subject, digest: Digest, platform: String, packages: &[Package]) -> ImageSummary {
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

/// Looks up the conclusions about the packages and programs of an image, and about the image itself.
async fn look_up(verifier: &Verifier, subject: &Subject, contents: &Contents) -> anyhow::Result<ImageEvidence> {
    let mut evidence = ImageEvidence::default();
    evidence.image = subject.location().ok().and_then(|location| location.package(Some(&contents.digest.to_string())).ok());
    for known in try_map(&contents.packages, async |package| known_of(verifier, &entry_of(package)).await).await? {
        evidence.add_package(Ok(known));
    }
    let of_releases = try_map(releases_to_look_up(contents), async |release| {
        Ok((release.clone(), known_of(verifier, &entry(Some(release), None)).await?))
    });
    for (release, known) in of_releases.await? {
        evidence.add_release(release, Ok(known));
    }
    let of_digests = try_map(digests_to_look_up(contents), async |digest| {
        let listed_as = verifier.file_with(digest).await?.map(|file| file.slot.package);
        let package = listed_as.as_ref().or(evidence.image.as_ref().filter(|_| digest == contents.digest));
        let known = known_of(verifier, &entry(package, Some(digest))).await?;
        Ok((digest, listed_as, known))
    });
    for (digest, listed_as, known) in of_digests.await? {
        evidence.listed_as.extend(listed_as.map(|package| (digest, package)));
        evidence.add_digest(digest, Ok(known));
    }
    Ok(evidence)
}

/// The conclusions about the files that an entry means. Those about the rest of its release matter only if these are not all met.
async fn known_of(verifier: &Verifier, entry: &Entry) -> anyhow::Result<KnownFiles> {
    let Candidates { meant, others } = Candidates::of(verifier, entry).await?;
    let mut known = verifier.known_files(meant).await?;
    if known.conclusions.iter().map(|file| file.disposition).max() != Some(Disposition::Met) {
        known.merge(verifier.known_files(others).await?);
    }
    Ok(known)
}

/// Renders the decisions about the image with this name.
fn rows_of(image: &str, decisions: &ImageDecisions<'_>) -> Vec<Row> {
    let row_of = |part: &PartDecision| Row::of_decision(image, &entry(part.package.as_ref(), None), &part.by_policy);
    let mut rows = Vec::new();
    for (package, part) in &decisions.packages {
        let mut row = row_of(part);
        if let Some(lack) = package.published.as_ref().err().filter(|_| row.outcome != Outcome::Violated) {
            let reason = format!("its files were not compared: {}; the release is {}", lack.reason, row.state);
            let state = match package.origin {
                Origin::Git => RowState::Git,
                Origin::Url => RowState::Url,
                Origin::Registry | Origin::Own | Origin::Private | Origin::System => RowState::NotCompared,
            };
            row = row.restated(state, Outcome::NotEnoughEvidence, reason);
        }
        rows.push(row.showing(&part.passage));
    }
    rows.extend(decisions.declared.iter().map(|(package, whose)| of_declared(image, &entry(Some(&package.package), None), *whose)));
    for (program, part) in &decisions.programs {
        let row = row_of(part).showing(&part.passage);
        rows.push(Row { reason: format!("{} is its file; {}", program.path, row.reason), ..row });
    }
    for (held, part) in &decisions.held {
        let row = row_of(part).showing(&part.passage);
        let package = if part.package.is_some() { row.package } else { held.path.clone() };
        rows.push(Row { package, reason: format!("{} holds it; {}", held.path, row.reason), ..row });
    }
    rows.extend(decisions.unread.iter().map(|unread| not_read(image, unread.reason.clone())));
    rows.extend(decisions.files.iter().map(|file| of_file(image, file, decisions)));
    rows.extend(decisions.image.iter().map(|part| row_of(part).showing(&part.passage)));
    rows
}

/// The row of a part of an image that was not read.
fn not_read(image: &str, reason: String) -> Row {
    let part = Entry { name: Some(format!("a part of {image}")), ..Entry::default() };
    Row::in_state(image, &part, RowState::NotRead, Outcome::NotEnoughEvidence, reason)
}

fn of_declared(image: &str, part: &Entry, whose: Whose) -> Row {
    let (state, reason) = match whose {
        Whose::Source => (RowState::Own, "it is of the team's checkout"),
        Whose::Stated => (RowState::Own, "the team has stated its digest"),
        Whose::Base => (RowState::Base, "it is as in the base image"),
    };
    Row::in_state(image, part, state, Outcome::Ignored, format!("not verified: {reason}"))
}

fn of_file(image: &str, file: &FileDecision<'_>, decisions: &ImageDecisions<'_>) -> Row {
    let finding = file.finding;
    let (part, digests) = (Entry { name: Some(finding.path.clone()), ..Entry::default() }, finding.digest.into_iter().collect());
    if let Some(whose) = file.whose {
        return Row { digests, ..of_declared(image, &part, whose) };
    }
    let state = match finding.oddity {
        Oddity::Changed(_) => RowState::Changed,
        Oddity::Configured(_) => RowState::Configured,
        Oddity::Unowned => RowState::Unowned,
        Oddity::NotChecked => RowState::NotChecked,
    };
    let mut reason = finding.oddity.meaning();
    if let Some(digest) = finding.digest.filter(|_| state == RowState::Changed) {
        reason = format!("{reason}, and is {digest}");
    }
    if decisions.is_rebuilt {
        reason += "; the image's source makes it";
    }
    if let Some(why) = &file.not_looked_up {
        reason = format!("{reason}; no verdict was looked up for it: {why}");
    }
    // These outcomes are for a file that needs no decision. Neither fails the audit.
    let outcome = if decisions.is_rebuilt && state != RowState::Changed { Outcome::Ignored } else { Outcome::Warning };
    let row = Row { digests, ..Row::in_state(image, &part, state, outcome, reason) };
    match &file.passage {
        Some(passage) => row.showing(passage),
        None => row,
    }
}

/// Adds to each row that fails the commit of its package, and where the image runs.
async fn with_ways(verifier: Option<&Verifier>, mut rows: Vec<Row>, mut image: ImageSummary) -> anyhow::Result<Audited> {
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
