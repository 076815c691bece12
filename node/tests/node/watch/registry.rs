//! The trait of all local registries: a node watches them, and tests publish to them.

use quorate_proto::Digest;

use crate::watch::node::Builds;
use crate::watch::origin::Content;

/// A registry that something can be published to.
pub(crate) trait Registry {
    /// Whether builds need other hosts besides this registry.
    const REACHES_OUT: bool = false;
    /// The end of the name of the extra file in [`Content::OneFileMore`].
    const ONE_FILE_MORE: &str;
    /// Returns the lines of a node's configuration that watch the package `watched-demo`, and that let builds run if
    /// `builds` says so.
    fn watch(&self, builds: Builds) -> String;
    /// Publishes a version of `watched-demo` with the usual client. Returns its files as jobs name them.
    fn release(&self, version: &str, content: Content) -> Vec<String>;
    /// Returns the digests of the build tools that the registry serves without an upload time.
    fn undated_tools(&self) -> Vec<Digest> {
        Vec::new()
    }
    /// Publishes a version that will not be built.
    fn publish(&self, version: &str) -> Vec<String> {
        self.release(version, Content::AsTagged)
    }
}
