//! The images that an audit is about: those of `--image`, or those of the Kubernetes objects on standard input.

use std::collections::BTreeMap;
use std::io::Read as _;
use std::path::Path;

use anyhow::{Context as _, anyhow, ensure};
use quorate_audit::text_of;
use quorate_images::workload::{local_id, objects, uses};
use quorate_images::{Image, ImageError, Location, Wanted, architecture};
use quorate_lockfile::project::Item;
use quorate_lockfile::target::Platform;
use quorate_proto::Digest;
use quorate_registries::cache::Cache;
use quorate_report::text::{count, plain};
use quorate_report::{Row, Workload};
use serde_json::Value;

use crate::commands::audit::Args;

/// Largest list of objects, in bytes: some 50,000 pods.
const INPUT_BYTES_MAX: u64 = 512 << 20;
const OTHER_INPUT: &str = "standard input is not what `kubectl get pods -A -o json` or `helm template` prints";

/// One image.
pub(super) struct Subject {
    pub(super) name: String,
    /// `None` if the name is no reference.
    location: Option<Location>,
    /// The id of the image that runs, if its node reports no digest of a registry.
    local_id: Option<String>,
    /// The architectures of `--platform`, if it was given.
    asked: Vec<String>,
    pub(super) workloads: Vec<Workload>,
}

/// Whether the command line asks about images.
pub(crate) fn are_asked(args: &Args) -> bool {
    !args.image.is_empty() || (args.options.files == [Path::new("-")] && !args.entries)
}

/// The architectures of `--platform`. Without any, those that the machines of a cluster usually have.
pub(crate) fn architectures(platforms: &[Platform]) -> Vec<String> {
    let named = platforms.iter().map(|platform| architecture(platform.to_string().split('-').nth(1).unwrap_or_default()).to_owned());
    if platforms.is_empty() { vec!["amd64".to_owned(), "arm64".to_owned()] } else { named.collect() }
}

pub(super) fn of(args: &Args, notes: &mut Vec<String>) -> anyhow::Result<(Vec<Subject>, Wanted)> {
    let chosen = Wanted { architectures: architectures(&args.options.platform), ..Wanted::default() };
    for platform in &args.options.platform {
        ensure!(
            platform.to_string().contains("linux"),
            "only images for Linux can be audited, not for {platform}: pass linux/amd64 or linux/arm64"
        );
    }
    let asked = if args.options.platform.is_empty() { Vec::new() } else { chosen.architectures.clone() };
    if !args.image.is_empty() {
        let subject = |location: &Location| Subject {
            name: location.to_string(),
            location: Some(location.clone()),
            local_id: None,
            asked: asked.clone(),
            workloads: Vec::new(),
        };
        // A signed audit is for admission, which looks at the platforms of a cluster.
        let wanted = if args.options.platform.is_empty() && !args.attach { Wanted::default() } else { chosen };
        return Ok((args.image.iter().map(subject).collect(), wanted));
    }
    let mut bytes = Vec::new();
    std::io::stdin().take(INPUT_BYTES_MAX + 1).read_to_end(&mut bytes).context("reading standard input")?;
    ensure!(bytes.len() as u64 <= INPUT_BYTES_MAX, "standard input has more than 512 MiB: audit one namespace at a time");
    let documents = documents(&bytes).context(OTHER_INPUT)?;
    let mut listed = Vec::new();
    for (number, document) in (1..).zip(&documents).filter(|(_, document)| !document.is_null() && !is_note_of_helm(document)) {
        listed.extend(objects(document).with_context(|| format!("{OTHER_INPUT}: document {number} lacks `apiVersion` or `kind`"))?);
    }
    let (mut images, mut by_tag) = (BTreeMap::<_, Vec<_>>::new(), 0);
    for object in listed.into_iter().filter(|object| !matches!(object["status"]["phase"].as_str(), Some("Succeeded" | "Failed"))) {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let named = |kind: &Value, name: &Value| format!("{}/{}", kind.as_str().unwrap_or("Pod"), text(name));
        let (about, owner) = (&object["metadata"], object["metadata"]["ownerReferences"].get(0));
        for used in uses(object) {
            let id = local_id(object, &used);
            let image = used.pulled.unwrap_or(used.image);
            by_tag += usize::from(!image.contains('@') && id.is_none());
            let (object, owner) = (named(&object["kind"], &about["name"]), owner.map(|owner| named(&owner["kind"], &owner["name"])));
            images.entry((image, id)).or_default().push(Workload {
                namespace: text(&about["namespace"]),
                object,
                owner,
                container: used.name,
            });
        }
    }
    ensure!(!images.is_empty(), "no object on standard input runs an image");
    notes.extend(
        (by_tag > 0)
            .then(|| format!("no digest is known for {}: the image that the tag names now was audited", count(by_tag, "container"))),
    );
    let subjects = images.into_iter().map(|((name, local_id), workloads)| {
        let location = Location::reference(&name).ok().map(Location::Registry);
        Subject { name, location, local_id, asked: asked.clone(), workloads }
    });
    Ok((subjects.collect(), chosen))
}

/// Whether a document is only the lines that `helm template oci://…` prints before the objects.
fn is_note_of_helm(document: &Value) -> bool {
    let is_note = |(key, value): (&String, &Value)| matches!(key.as_str(), "Pulled" | "Digest") && value.is_string();
    document.as_object().is_some_and(|lines| !lines.is_empty() && lines.iter().all(is_note))
}

/// Reads any number of documents, of JSON or of YAML. As in Kubernetes, the last of two equal keys counts.
fn documents(bytes: &[u8]) -> anyhow::Result<Vec<Value>> {
    let text = text_of(bytes).context("it is not text")?;
    if let Ok(documents) = serde_json::Deserializer::from_str(&text).into_iter().collect() {
        return Ok(documents);
    }
    // The limits grow with the input, and leave room for what aliases repeat.
    let most = text.len() + (1 << 20);
    let budget = serde_saphyr::budget! { max_events: most, max_nodes: most, max_documents: most, max_total_scalar_bytes: 4 * most };
    let options =
        serde_saphyr::options! { budget: budget, strict_booleans: true, duplicate_keys: serde_saphyr::DuplicateKeyPolicy::LastWins };
    // A snippet could show a part of a Secret.
    serde_saphyr::from_str_multiple_with_options(&text, options).map_err(|error| anyhow!("{}", error.without_snippet()))
}

impl Subject {
    pub(super) fn location(&self) -> Result<&Location, ImageError> {
        self.location.as_ref().ok_or_else(|| ImageError::Name(self.name.clone()))
    }

    /// The location to audit. If a node has reported an id, this is the digest of the image with that id, because a tag can move.
    pub(super) async fn confirmed(&self, wanted: &Wanted, cache: &Cache) -> Result<Location, ImageError> {
        let location = self.location()?;
        let (Some(id), Location::Registry(reference)) = (&self.local_id, location) else { return Ok(location.clone()) };
        // Docker with containerd's store reports the digest of the manifest or index.
        let ids = |image: &Image| [Some(Digest::of(&image.config_bytes)), Some(image.digest), image.index].into_iter().flatten();
        let images = Image::open(location, wanted, cache).await?;
        let running = images.iter().find(|image| ids(image).any(|digest| digest.to_string() == *id)).ok_or_else(|| {
            let remedy = "export it on its node, and audit the file with `--image`";
            ImageError::Malformed(format!("the image that runs is {}, and the registry has another by this name: {remedy}", plain(id)))
        })?;
        Ok(Location::Registry(reference.clone_with_digest(running.index.unwrap_or(running.digest).to_string())))
    }

    /// Adds a row if the platforms that were found lack one of `--platform`. A pod needs only one of them.
    ///
    /// Fails if the only `--image` has none of them.
    pub(super) fn check_platforms(&self, found: &[&str], subjects: usize, rows: &mut Vec<Row>) -> anyhow::Result<()> {
        let is_found = |name: &&str| found.iter().any(|platform| platform.split('/').take(2).map(architecture).eq(["linux", *name]));
        let (present, missing): (Vec<_>, Vec<_>) = self.asked.iter().map(String::as_str).partition(is_found);
        let is_in_pod = !self.workloads.is_empty();
        if found.is_empty() || missing.is_empty() || (is_in_pod && !present.is_empty()) {
            return Ok(());
        }
        let reason = format!("the image is not for linux/{}, but for {}", missing.join(" or "), found.join(", "));
        ensure!(subjects > 1 || is_in_pod || !present.is_empty(), "reading the image {}: {reason}", self.name);
        rows.extend(self.not_read(&reason));
        Ok(())
    }

    /// The name in rows, with the platform if several were audited.
    pub(super) fn label(&self, platform: &str, platforms: usize) -> String {
        if platforms > 1 { format!("{} ({platform})", self.name) } else { self.name.clone() }
    }

    /// Takes an image that cannot be read. Among several it becomes a row, so that the others are still audited.
    pub(super) fn unread<T>(&self, error: ImageError, subjects: usize, rows: &mut Vec<Row>) -> anyhow::Result<Vec<T>> {
        if subjects == 1 && self.local_id.is_none() {
            return Err(error).with_context(|| format!("reading the image {}", self.name));
        }
        rows.extend(self.not_read(&error.to_string()));
        Ok(Vec::new())
    }

    fn not_read(&self, reason: &str) -> Option<Row> {
        let place = self.workloads.first().map_or_default(|first| format!("; it runs in {}/{}", first.namespace, first.object));
        let Item { file, entry } = Item::unread(Path::new(&self.name), None, format!("{reason}{place}"));
        Row::outside(&file, &entry)
    }
}
