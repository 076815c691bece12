//! Collects the names and the metadata of an archive's members, to find what the archive leaves unidentified.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::Purl;

use super::java::{self, Jar};
use super::survey::{Records, Survey};
use super::unidentified::{CARGO, Ecosystems, GEM, Known, PYPI, Unidentified};
use super::{records, system};
use crate::installed::essence;

/// Most bytes of metadata that are kept of one archive. A package whose metadata is not kept is reported as unidentified.
const TEXT_BYTES_MAX: usize = 32 << 20;
/// The endings of package files.
const PACKAGES: [(&str, Ecosystems); 5] = [("apk", system::ALPINE), ("crate", CARGO), ("egg", PYPI), ("gem", GEM), ("whl", PYPI)];
/// The member of a gem that has its files. Its metadata is in another member.
const GEM_FILES: &str = "data.tar.gz";

#[derive(Default)]
pub(super) struct Members {
    survey: Survey,
    texts: BTreeMap<String, String>,
    text_bytes: usize,
    /// The members that have identified a release.
    identified: BTreeSet<String>,
    has_gem_files: bool,
}

impl Members {
    pub(super) fn see(&mut self, name: &str) {
        self.survey.see(relative(name));
        self.has_gem_files |= name == GEM_FILES;
    }

    pub(super) fn keep_text(&mut self, name: &str, bytes: &[u8]) {
        let text = essence(name, bytes);
        self.text_bytes += name.len() + text.len();
        if self.text_bytes <= TEXT_BYTES_MAX {
            self.texts.insert(relative(name).to_owned(), text);
        }
    }

    pub(super) fn mark_identified(&mut self, name: &str) {
        self.identified.insert(relative(name).to_owned());
    }

    /// The releases that only a `pom.xml` names, each with that member.
    pub(super) fn releases_of_poms(&self) -> Vec<(&str, Purl)> {
        let poms = self.texts.iter().filter_map(|(name, text)| {
            let properties = format!("{}pom.properties", name.strip_suffix("pom.xml")?);
            Some((name.as_str(), records::maven(text).filter(|_| !self.identified.contains(&properties))?))
        });
        poms.collect()
    }

    /// What is not identified, by its place within the archive of this name, and what the archive has of Java.
    pub(super) fn finish(&self, name: &str) -> (Vec<Unidentified>, Option<Jar>) {
        let records = Records { text: &|path| self.texts.get(path).map(String::as_str), identified: &self.identified };
        let inner = self.survey.unidentified(&records).into_iter();
        let mut all: Vec<_> = inner.map(|one| if one.path.is_empty() { one } else { one.within("!/") }).collect();
        let jar = self.survey.jar(&records);
        let is_java = !jar.packages.is_empty() || java::has_jar_name(name);
        let is_own = |member: &String| !member.contains("node_modules/") && !member.contains("-packages/");
        let is_named = self.identified.iter().any(is_own) || self.texts.contains_key(".PKGINFO");
        if !is_java && !is_named && name != GEM_FILES {
            let mut open = self.survey.other_code();
            open.extend(PACKAGES.iter().filter(|(ending, _)| name.rsplit('.').next() == Some(ending)).map(|(_, ecosystems)| *ecosystems));
            open.extend(self.has_gem_files.then_some(GEM));
            let reason = "the archive has no metadata that names its code";
            all.extend(open.into_iter().map(|ecosystems| Unidentified::new("", reason, ecosystems, Known::Nothing)));
        }
        (all, is_java.then_some(jar))
    }
}

fn relative(name: &str) -> &str {
    name.trim_start_matches("./").trim_start_matches('/')
}
