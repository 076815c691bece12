//! The images that an audit is about: those of `--image`, or those of the Kubernetes objects on standard input.

use std::collections::BTreeMap;
use std::io::Read as _;
use std::path::Path;

use anyhow::{Context as _, ensure};
use quorate_audit::text_of;
use quorate_images::workload::{objects, uses};
use quorate_images::{ImageError, Location, Wanted, architecture};
use quorate_lockfile::project::Item;
use quorate_lockfile::target::Platform;
use quorate_report::text::count;
use quorate_report::{Row, Workload};
use serde_json::Value;

use crate::commands::audit::Args;

/// Largest list of objects, in bytes: some 50,000 pods.
const INPUT_BYTES_MAX: u64 = 512 << 20;

/// One image.
pub(super) struct Subject {
    pub(super) name: String,
    /// `None` if the name is no reference.
    location: Option<Location>,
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
    if !args.image.is_empty() {
        let subject = |location: &Location| Subject { name: location.to_string(), location: Some(location.clone()), workloads: Vec::new() };
        return Ok((args.image.iter().map(subject).collect(), if args.options.platform.is_empty() { Wanted::default() } else { chosen }));
    }
    let mut bytes = Vec::new();
    std::io::stdin().take(INPUT_BYTES_MAX + 1).read_to_end(&mut bytes).context("reading standard input")?;
    ensure!(bytes.len() as u64 <= INPUT_BYTES_MAX, "standard input has more than 512 MiB: audit one namespace at a time");
    let document: Option<Value> = text_of(&bytes).and_then(|text| serde_json::from_str(&text).ok());
    let listed = document.as_ref().and_then(objects).context("standard input is not what `kubectl get pods -A -o json` prints")?;
    let (mut images, mut by_tag) = (BTreeMap::<_, Vec<_>>::new(), 0);
    for object in listed.into_iter().filter(|object| !matches!(object["status"]["phase"].as_str(), Some("Succeeded" | "Failed"))) {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let named = |kind: &Value, name: &Value| format!("{}/{}", kind.as_str().unwrap_or("Pod"), text(name));
        let (about, owner) = (&object["metadata"], object["metadata"]["ownerReferences"].get(0));
        for used in uses(object) {
            let image = used.pulled.unwrap_or(used.image);
            by_tag += usize::from(!image.contains('@'));
            let (object, owner) = (named(&object["kind"], &about["name"]), owner.map(|owner| named(&owner["kind"], &owner["name"])));
            images.entry(image).or_default().push(Workload { namespace: text(&about["namespace"]), object, owner, container: used.name });
        }
    }
    ensure!(!images.is_empty(), "no object on standard input runs an image");
    notes.extend(
        (by_tag > 0)
            .then(|| format!("no digest is known for {}: the image that the tag names now was audited", count(by_tag, "container"))),
    );
    let subject =
        |(name, workloads): (String, _)| Subject { location: Location::reference(&name).ok().map(Location::Registry), name, workloads };
    Ok((images.into_iter().map(subject).collect(), chosen))
}

impl Subject {
    pub(super) fn location(&self) -> Result<&Location, ImageError> {
        self.location.as_ref().ok_or_else(|| ImageError::Name(self.name.clone()))
    }

    /// The name in rows, with the platform if several were audited.
    pub(super) fn label(&self, platform: &str, platforms: usize) -> String {
        if platforms > 1 { format!("{} ({platform})", self.name) } else { self.name.clone() }
    }

    /// Takes an image that cannot be read. Among several it becomes a row, so that the others are still audited.
    pub(super) fn unread<T>(&self, error: ImageError, subjects: usize, rows: &mut Vec<Row>) -> anyhow::Result<Vec<T>> {
        if subjects == 1 {
            return Err(error).with_context(|| format!("reading the image {}", self.name));
        }
        let place = self.workloads.first().map(|first| format!("; it runs in {}/{}", first.namespace, first.object)).unwrap_or_default();
        let Item { file, entry } = Item::unread(Path::new(&self.name), None, format!("{error}{place}"));
        rows.extend(Row::outside(&file, &entry));
        Ok(Vec::new())
    }
}
