//! What the SBOM of a container image says besides its packages: which image it describes, and where each package was found.
//!
//! Neither `CycloneDX` nor SPDX 2 has one field for these facts, so this module reads the fields that syft and Trivy write.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use quorate_proto::{Digest, Purl};
use serde_json::Value;

use crate::format::unwrapped;
use crate::syntax::from_json;
use crate::{Entry, decode};

/// The image and the locations that an SBOM records.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ImageSbom {
    /// The digests by which the SBOM names its image: that of the manifest, or of the configuration.
    pub image_digests: BTreeSet<Digest>,
    /// The SHA-256 of each file for which the SBOM records one, by the file's path.
    pub files: BTreeMap<String, Digest>,
    /// The packages that have a version, by their [`location`].
    pub located: BTreeMap<String, BTreeSet<Purl>>,
}

/// Normalizes a path in an image. Quorate joins the names within archives with `!/`, syft with `:`, and Trivy with `/`.
pub fn location(path: &str) -> String {
    path.trim_start_matches('/').replace("!/", "/").replace(':', "/")
}

impl ImageSbom {
    /// Reads `CycloneDX` or SPDX 2 in JSON. The caller limits the size, as [`read`](crate::read) does.
    pub fn read(bytes: &[u8]) -> Result<Self, String> {
        let other_format = || "it is not CycloneDX or SPDX 2 in JSON: write it with `syft IMAGE -o cyclonedx-json`".to_owned();
        let text = decode(bytes).ok_or_else(other_format)?;
        let document: Value = from_json(unwrapped(&text)).map_err(|_| other_format())?;
        let mut sbom = Self::default();
        if document["bomFormat"].is_string() {
            sbom.read_cyclonedx(&document);
        } else if document["spdxVersion"].is_string() {
            sbom.read_spdx(&document);
        } else {
            return Err(other_format());
        }
        Ok(sbom)
    }

    fn read_cyclonedx(&mut self, document: &Value) {
        let image = &document["metadata"]["component"];
        let names = properties(image, |name| name == "aquasecurity:trivy:ImageID").chain([text(&image["version"])]);
        self.image_digests.extend(names.filter_map(|name| name.parse::<Digest>().ok()));
        let release = |component: &Value| versioned(text(&component["name"]), text(&component["purl"]));
        for component in array(&document["components"]) {
            if component["type"] == "file" {
                self.add_file(text(&component["name"]), checksum(&component["hashes"], "SHA-256"));
            }
            // For a jar within another archive, syft's locations name only the outer file.
            let is_virtual = |name: &str| name == "syft:metadata:virtualPath";
            let is_plain =
                |name: &str| name == "aquasecurity:trivy:FilePath" || (name.starts_with("syft:location:") && name.ends_with(":path"));
            let has_virtual_path = properties(component, is_virtual).next().is_some();
            let package = release(component);
            for path in properties(component, |name| if has_virtual_path { is_virtual(name) } else { is_plain(name) }) {
                self.add_package(path, package.as_ref());
            }
        }
        // Trivy names a program by its path, and lists the program's modules as its dependencies.
        let components = by_id(&document["components"], "bom-ref");
        for dependency in array(&document["dependencies"]) {
            let Some(program) = components.get(text(&dependency["ref"])).filter(|program| program["type"] == "application") else {
                continue;
            };
            for module in array(&dependency["dependsOn"]).iter().filter_map(|id| components.get(text(id))) {
                self.add_package(text(&program["name"]), release(module).as_ref());
            }
        }
    }

    fn read_spdx(&mut self, document: &Value) {
        let release = |package: &Value| {
            let reference = array(&package["externalRefs"]).iter().find(|reference| reference["referenceType"] == "purl")?;
            versioned(text(&package["name"]), text(&reference["referenceLocator"]))
        };
        for file in array(&document["files"]) {
            self.add_file(text(&file["fileName"]), checksum(&file["checksums"], "SHA256"));
        }
        for package in array(&document["packages"]) {
            if package["primaryPackagePurpose"] == "CONTAINER" {
                let ids = array(&package["annotations"]).iter().filter_map(|note| text(&note["comment"]).strip_prefix("ImageID: "));
                self.image_digests.extend(ids.chain([text(&package["versionInfo"])]).filter_map(|name| name.parse::<Digest>().ok()));
            }
            if let Some(path) = text(&package["sourceInfo"]).strip_prefix("package found in: ") {
                self.add_package(path, release(package).as_ref());
            }
        }
        let packages = by_id(&document["packages"], "SPDXID");
        let files = by_id(&document["files"], "SPDXID");
        for relationship in array(&document["relationships"]) {
            let Some(package) = packages.get(text(&relationship["spdxElementId"])) else { continue };
            let Some(file) = files.get(text(&relationship["relatedSpdxElement"])) else { continue };
            let is_evidence = text(&relationship["comment"]).starts_with("evident-by");
            // syft gives a jar and all jars within it the same file, so only the checksum tells which package the file is.
            let is_own_file =
                || checksum(&package["checksums"], "SHA1").is_some_and(|own| Some(own) == checksum(&file["checksums"], "SHA1"));
            let found = release(package).filter(|found| !is_evidence || found.package_type() != "maven" || is_own_file());
            if is_evidence || relationship["relationshipType"] == "CONTAINS" {
                self.add_package(text(&file["fileName"]), found.as_ref());
            }
        }
    }

    fn add_file(&mut self, path: &str, sha256: Option<&str>) {
        if let Some(digest) = sha256.and_then(|hex| format!("sha256:{hex}").parse().ok()) {
            self.files.insert(path.trim_start_matches('/').to_owned(), digest);
        }
    }

    fn add_package(&mut self, path: &str, package: Option<&Purl>) {
        if let Some(package) = package {
            self.located.entry(location(path)).or_default().insert(package.clone());
        }
    }
}

/// Returns the package URL if it has a real version. The tools write `UNKNOWN` or `(devel)` where they found none.
fn versioned(name: &str, purl: &str) -> Option<Purl> {
    let purl = Entry::of_bill(name, None, Some(purl)).ok()?.respelt().purl?;
    purl.version()?.contains(|c: char| c.is_ascii_digit()).then_some(purl)
}

fn properties(component: &Value, is_wanted: impl Fn(&str) -> bool) -> impl Iterator<Item = &str> {
    let wanted = array(&component["properties"]).iter().filter(move |property| is_wanted(text(&property["name"])));
    wanted.map(|property| text(&property["value"]))
}

/// Returns the value for one algorithm in the `hashes` of `CycloneDX` or the `checksums` of SPDX.
fn checksum<'v>(all: &'v Value, algorithm: &str) -> Option<&'v str> {
    let found = array(all).iter().find(|one| one["alg"] == algorithm || one["algorithm"] == algorithm)?;
    found["content"].as_str().or(found["checksumValue"].as_str())
}

fn by_id<'v>(all: &'v Value, key: &str) -> HashMap<&'v str, &'v Value> {
    array(all).iter().filter_map(|one| Some((one[key].as_str()?, one))).collect()
}

fn array(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use serde_json::json;

    use super::*;

    /// Checks that the document names the image and locates exactly these packages, each written as `PATH PURL`.
    #[track_caller]
    fn assert_locates(document: &Value, expected: &[&str]) {
        let sbom = ImageSbom::read(document.to_string().as_bytes()).unwrap();
        let located: Vec<_> = sbom.located.iter().flat_map(|(path, all)| all.iter().map(move |purl| format!("{path} {purl}"))).collect();
        assert_eq!(located, expected);
        assert_eq!(sbom.image_digests, BTreeSet::from([image()]));
    }

    fn image() -> Digest {
        Digest::of(b"image")
    }

    fn property(name: &str, value: &str) -> Value {
        json!({ "name": name, "value": value })
    }

    fn package(id: &str, purl: &str, sha1: &str) -> Value {
        let checksums = json!([{ "algorithm": "SHA1", "checksumValue": sha1 }]);
        json!({ "SPDXID": id, "name": id, "checksums": checksums, "externalRefs": [{ "referenceType": "purl", "referenceLocator": purl }] })
    }

    #[test]
    fn cyclonedx_of_syft_locates_an_inner_jar_by_its_virtual_path() {
        let outer = property("syft:location:0:path", "/app.jar");
        let components = json!([
            { "name": "app", "version": "UNKNOWN", "purl": "pkg:maven/app/app", "properties": [outer] },
            { "name": "b", "purl": "pkg:maven/a/b@1", "properties": [outer, property("syft:metadata:virtualPath", "/app.jar:lib/b.jar")] },
            { "name": "c", "purl": "pkg:npm/c@1.0.0", "properties": [property("syft:location:0:path", "/c/package.json")] },
        ]);
        let document = json!({ "bomFormat": "CycloneDX", "metadata": { "component": { "version": image() } }, "components": components });
        assert_locates(&document, &["app.jar/lib/b.jar pkg:maven/a/b@1", "c/package.json pkg:npm/c@1.0.0"]);
        assert_eq!(location("/app.jar!/lib/b.jar"), "app.jar/lib/b.jar");
    }

    #[test]
    fn cyclonedx_of_trivy_locates_a_module_by_its_program() {
        let components = json!([
            { "bom-ref": "1", "type": "application", "name": "bin/server" },
            { "bom-ref": "2", "name": "go.example/a", "purl": "pkg:golang/go.example/a@v1.0.0" },
            { "name": "b", "purl": "pkg:maven/a/b@1", "properties": [property("aquasecurity:trivy:FilePath", "app.jar/lib/b.jar")] },
        ]);
        let metadata = json!({ "component": { "properties": [property("aquasecurity:trivy:ImageID", &image().to_string())] } });
        let dependencies = json!([{ "ref": "1", "dependsOn": ["2"] }]);
        let document = json!({ "bomFormat": "CycloneDX", "metadata": metadata, "components": components, "dependencies": dependencies });
        assert_locates(&document, &["app.jar/lib/b.jar pkg:maven/a/b@1", "bin/server pkg:golang/go.example/a@v1.0.0"]);
    }

    #[test]
    fn spdx_of_syft_does_not_take_an_inner_jar_for_the_outer_one() {
        let container = json!({ "primaryPackagePurpose": "CONTAINER", "versionInfo": image() });
        let evidence = |id| json!({ "spdxElementId": id, "relatedSpdxElement": "file", "comment": "evident-by: indicates" });
        let document = json!({
            "spdxVersion": "SPDX-2.3",
            "packages": [container, package("outer", "pkg:maven/a/outer@1", "aa"), package("inner", "pkg:maven/a/inner@1", "bb")],
            "files": [{ "SPDXID": "file", "fileName": "app.jar", "checksums": [{ "algorithm": "SHA1", "checksumValue": "aa" }] }],
            "relationships": [evidence("outer"), evidence("inner")],
        });
        assert_locates(&document, &["app.jar pkg:maven/a/outer@1"]);
    }

    #[test]
    fn spdx_of_trivy_locates_packages_by_their_files_and_sources() {
        let container = json!({ "primaryPackagePurpose": "CONTAINER", "annotations": [{ "comment": format!("ImageID: {}", image()) }] });
        let mut module = package("module", "pkg:golang/go.example/a@v1.0.0", "");
        module["sourceInfo"] = "package found in: bin/server".into();
        let document = json!({
            "spdxVersion": "SPDX-2.3",
            "packages": [container, module, package("jar", "pkg:maven/a/b@1", "")],
            "files": [{ "SPDXID": "file", "fileName": "app.jar" }],
            "relationships": [{ "spdxElementId": "jar", "relatedSpdxElement": "file", "relationshipType": "CONTAINS" }],
        });
        assert_locates(&document, &["app.jar pkg:maven/a/b@1", "bin/server pkg:golang/go.example/a@v1.0.0"]);
    }
}
