//! What a search cannot identify in an image gets a row if it is relevant to the list, unless an SBOM of the image identifies it.

use quorate_images::held::go::{END, START};
use quorate_proto::Digest;
use quorate_tests::images::{layout, tar, zip};
use serde_json::{Value, json};

use crate::world::{Ran, World};

const ONE_UNCLEAR: &str = ": 1 unclear, so a listed package cannot be ruled out.\nScan failed.\n";
const ONE_LISTED: &str =
    ": 1 listed.\nScan failed. Remove each listed release. If it was installed, rotate the credentials that those machines could reach.\n";
const LISTED: &str = "pkg:maven/org.example/bad@1.0.0";

/// An image with one file.
struct Scene {
    world: World,
    digest: Digest,
}

impl Scene {
    fn new(path: &str, bytes: &[u8]) -> Self {
        let world = World::new();
        let digest = layout(&world.home.path().join("image"), &[tar(&[(path, bytes)])]);
        Self { world, digest }
    }

    fn search(&self, list: &str, options: &[&str]) -> Ran {
        self.world.file("list.txt", list.as_bytes());
        self.world.run(&[&["audit", "--against=list.txt", "--image=./image"], options].concat())
    }

    fn search_with(&self, list: &str, sbom: &Value) -> Ran {
        self.world.file("sbom.json", sbom.to_string().as_bytes());
        self.search(list, &["--sbom=sbom.json"])
    }
}

fn nameless_jar() -> Vec<u8> {
    zip(&[("a/B.class", b"\xca\xfe\xba\xbe")])
}

#[test]
fn a_chiselled_package_may_be_built_from_a_listed_source_package() {
    let manifest = json!({"kind": "package", "name": "liblzma5", "version": "5.6.1-1", "arch": "amd64"});
    let scene = Scene::new("var/lib/chisel/manifest.wall", manifest.to_string().as_bytes());
    for (list, code) in [
        ("pkg:deb/ubuntu/liblzma5@5.6.1-1", 1),
        ("pkg:deb/ubuntu/xz-utils@5.6.1-1", 3),
        ("xz-utils 5.6.1-1", 3),
        ("pkg:deb/ubuntu/xz-utils@5.6.0-1", 0),
        ("left-pad", 0),
    ] {
        assert_eq!(scene.search(list, &[]).code, code, "{list}");
    }
}

/// An SBOM with one package, as syft writes it.
fn sbom(image: Digest, purl: &str, path: &str) -> Value {
    let component =
        json!({ "type": "library", "name": "library", "purl": purl, "properties": [{ "name": "syft:location:0:path", "value": path }] });
    let metadata = json!({ "component": { "type": "container", "name": "image", "version": image } });
    json!({ "bomFormat": "CycloneDX", "specVersion": "1.6", "metadata": metadata, "components": [component] })
}

#[test]
fn an_unidentified_file_counts_only_for_entries_that_it_could_be() {
    let scene = Scene::new("app/x.jar", &nameless_jar());
    let with_digest = format!("pkg:npm/bad@1.0.0\n{}", Digest::of(b"other"));
    for (list, code) in [(LISTED, 3), ("bad@1.0.0", 3), (&with_digest, 3), ("pkg:npm/bad@1.0.0", 0), ("github:acme/deploy", 0)] {
        let ran = scene.search(list, &[]);
        assert_eq!((ran.code, ran.stdout.contains("none is listed")), (code, code == 0), "{list}: {}{}", ran.stdout, ran.stderr);
    }
}

#[test]
fn a_nameless_archive_passes_only_among_the_tests_of_an_identified_package() {
    let scene = Scene::new("empty", b"");
    for (directory, code) in [("app/node_modules/good/test", 0), ("app/node_modules/good/lib", 3), ("app/test", 3)] {
        let manifest = ("app/node_modules/good/package.json".to_owned(), br#"{"name":"good","version":"1.0.0"}"#.to_vec());
        let archive = (format!("{directory}/a.zip"), zip(&[("index.js", "run()")]));
        layout(&scene.world.home.path().join("image"), &[tar(&[manifest, archive])]);
        assert_eq!(scene.search("pkg:npm/bad@1.0.0", &[]).code, code, "{directory}");
    }
}

#[test]
fn an_ordinary_spring_boot_jar_passes_unless_its_classes_suggest_a_listed_artifact() {
    let tomcat = zip(&[("jakarta/servlet/Servlet.class", ""), ("org/apache/catalina/core/Server.class", "")]);
    for (class, code) in [("com/shop/Shop", 0), ("Shop", 0), ("org/example/bad/Main", 3)] {
        let class = format!("BOOT-INF/classes/{class}.class");
        let jar = zip(&[(class.as_str(), &[][..]), ("BOOT-INF/lib/tomcat-embed-core-10.1.30.jar", &tomcat[..])]);
        let ran = Scene::new("app/app.jar", &jar).search(&format!("{LISTED}\npkg:maven/org.apache.logging.log4j/log4j-core@2.14.1"), &[]);
        assert_eq!(ran.code, code, "{class}: {}{}", ran.stdout, ran.stderr);
    }
}

#[test]
fn every_format_names_the_file_and_the_remedy() {
    let scene = Scene::new("app/x.jar", &nameless_jar());
    for format in ["human", "json", "sarif", "junit", "markdown", "csv"] {
        let ran = scene.search(LISTED, &["--format", format]);
        let is_complete = ["/app/x.jar", "unclear", "--sbom"].iter().all(|text| ran.stdout.contains(text));
        assert!(ran.code == 3 && is_complete && !ran.stdout.contains("none is listed"), "{format}: {}{}", ran.stdout, ran.stderr);
    }
    assert!(scene.search(LISTED, &[]).stdout.ends_with(ONE_UNCLEAR));
    assert_eq!(scene.search(LISTED, &["--allow-unknown"]).code, 3);
}

#[test]
fn a_baseline_accepts_an_unidentified_file_only_with_its_bytes() {
    let scene = Scene::new("app/x.jar", &nameless_jar());
    assert_eq!(scene.search(LISTED, &["--report=json=known.json"]).code, 3);
    let ran = scene.search(LISTED, &["--baseline=known.json"]);
    assert!(ran.code == 0 && ran.stdout.ends_with(": 1 unclear, accepted by the baseline.\nScan passed.\n"), "{}", ran.stdout);
    layout(&scene.world.home.path().join("image"), &[tar(&[("app/x.jar", zip(&[("a/C.class", b"\xca\xfe\xba\xbe")]))])]);
    assert_eq!(scene.search(LISTED, &["--baseline=known.json"]).code, 3);
}

#[test]
fn an_sbom_settles_a_file_only_with_a_version_at_its_path() {
    let scene = Scene::new("app/x.jar", &nameless_jar());
    for (purl, path, code) in [
        ("pkg:maven/org.example/good@1.0.0", "/app/x.jar", 0),
        ("pkg:maven/org.example/bad@2.0.0", "/app/x.jar", 0),
        (LISTED, "/app/x.jar", 1),
        (LISTED, "/elsewhere.jar", 1),
        ("pkg:maven/bad/bad@1.0.0", "/app/x.jar", 3),
        ("pkg:maven/x/x", "/app/x.jar", 3),
        ("pkg:maven/org.example/good@1.0.0", "/app/y.jar", 3),
        ("pkg:maven/org.example/good@1.0.0", "/app/x.jar:lib/inner.jar", 3),
        ("pkg:npm/good@1.0.0", "/app/x.jar", 3),
    ] {
        let ran = scene.search_with(LISTED, &sbom(scene.digest, purl, path));
        assert_eq!(ran.code, code, "{purl} {path}: {}{}", ran.stdout, ran.stderr);
    }
}

#[test]
fn an_sbom_that_repeats_the_file_name_or_a_bundled_pom_settles_nothing() {
    let pom = "groupId=org.shop\nartifactId=shop\nversion=1.0\n";
    let jar = zip(&[("META-INF/maven/org.shop/shop/pom.properties", pom), ("org/shop/A.class", ""), ("org/example/bad/B.class", "")]);
    let scene = Scene::new("app/app-2.0.jar", &jar);
    for purl in ["pkg:maven/org.shop/shop@1.0", "pkg:maven/app/app@2.0"] {
        let ran = scene.search_with(LISTED, &sbom(scene.digest, purl, "/app/app-2.0.jar"));
        assert_eq!(ran.code, 3, "{purl}: {}{}", ran.stdout, ran.stderr);
    }
}

#[test]
fn a_manifest_title_rules_nothing_out_even_if_an_sbom_repeats_it() {
    let manifest = "Bundle-SymbolicName: org.objectweb.asm\nBundle-Version: 9.6\n";
    let scene = Scene::new("lib.jar", &zip(&[("META-INF/MANIFEST.MF", manifest), ("org/objectweb/asm/Type.class", "")]));
    let list = "pkg:maven/org.ow2.asm/asm@9.6";
    assert!(scene.search(list, &[]).stdout.ends_with(ONE_UNCLEAR));
    let ran = scene.search_with(list, &sbom(scene.digest, "pkg:maven/org.objectweb.asm/lib@9.6", "/lib.jar"));
    assert!(ran.code == 3 && !ran.stdout.contains("--sbom"), "{}{}", ran.stdout, ran.stderr);
}

#[test]
fn a_listed_jar_is_not_also_unclear() {
    let pom = ("META-INF/maven/org.example/bad/pom.properties", "groupId=org.example\nartifactId=bad\nversion=1.0\n");
    let scene = Scene::new("bad-1.0.jar", &zip(&[pom, ("META-INF/MANIFEST.MF", "Bundle-Name: bad\nBundle-Version: 1.0.0\n")]));
    let ran = scene.search("pkg:maven/org.example/bad@1.0", &[]);
    assert!(ran.stdout.ends_with(ONE_LISTED), "{}{}", ran.stdout, ran.stderr);
}

#[test]
fn a_lock_file_is_a_clue_unless_the_release_was_pruned_or_found() {
    let scene = Scene::new("empty", b"");
    let other = ("app/node_modules/good/package.json", r#"{"name":"good","version":"1.0.0"}"#);
    let installed = ("app/node_modules/bad/package.json", r#"{"name":"bad","version":"1.0.0"}"#);
    for (version, is_dev, beside, end) in [
        ("1.0.0", false, other, ONE_UNCLEAR),
        ("1.0.0", true, ("app/bundle.js", "run()"), ONE_UNCLEAR),
        ("1.0.0", true, other, ": none is listed.\nScan passed.\n"),
        ("2.0.0", false, other, ": none is listed.\nScan passed.\n"),
        ("1.0.0", false, installed, ONE_LISTED),
    ] {
        let lock = json!({ "lockfileVersion": 3, "packages": { "node_modules/bad": { "version": version, "dev": is_dev } } }).to_string();
        layout(&scene.world.home.path().join("image"), &[tar(&[("app/package-lock.json", lock.as_str()), beside])]);
        let ran = scene.search("pkg:npm/bad@1.0.0", &[]);
        assert!(ran.stdout.ends_with(end), "{lock} {beside:?}: {}{}", ran.stdout, ran.stderr);
    }
}

#[test]
fn an_empty_sbom_from_syft_describes_a_saved_image() {
    let world = World::new();
    let layer = tar(&[("readme", "text")]);
    let config = json!({ "architecture": "amd64", "os": "linux", "rootfs": { "type": "layers", "diff_ids": [Digest::of(&layer)] } });
    let config = config.to_string().into_bytes();
    let by_syft = format!(
        concat!(
            r#"{{"schemaVersion":2,"mediaType":"application/vnd.docker.distribution.manifest.v2+json","#,
            r#""config":{{"mediaType":"application/vnd.docker.container.image.v1+json","size":{},"digest":"{}"}},"#,
            r#""layers":[{{"mediaType":"application/vnd.docker.image.rootfs.diff.tar.gzip","size":{},"digest":"{}"}}]}}"#
        ),
        config.len(),
        Digest::of(&config),
        layer.len(),
        Digest::of(&layer)
    );
    let index = br#"[{"Config":"config.json","Layers":["layer.tar"]}]"#.to_vec();
    world.file("image", &tar(&[("manifest.json", index), ("config.json", config), ("layer.tar", layer)]));
    let scene = Scene { world, digest: Digest::of(by_syft.as_bytes()) };
    for (digest, code) in [(scene.digest, 0), (Digest::of(b"other"), 2)] {
        let empty = json!({ "bomFormat": "CycloneDX", "specVersion": "1.6", "metadata": { "component": { "version": digest } } });
        let ran = scene.search_with(LISTED, &empty);
        assert_eq!(ran.code, code, "{}{}", ran.stdout, ran.stderr);
    }
}

#[test]
fn an_sbom_gives_a_go_module_its_version() {
    let scene = Scene::new("server", &[b"\x7fELF", START, b"app\nmod\tgo.example/bad\t(devel)\t\n", END].concat());
    for (purl, code) in [("go.example/bad@v2.0.0", 0), ("go.example/bad@v1.0.0", 1), ("go.example/bad@(devel)", 3), ("stdlib@1.24.0", 3)] {
        let ran = scene.search_with("pkg:golang/go.example/bad@v1.0.0", &sbom(scene.digest, &format!("pkg:golang/{purl}"), "/server"));
        assert_eq!(ran.code, code, "{purl}: {}{}", ran.stdout, ran.stderr);
    }
}

#[test]
fn an_ecosystem_that_only_an_sbom_names_is_unclear_without_one() {
    let scene = Scene::new("app/shop.deps.json", b"{}");
    assert_eq!(["pkg:nuget/Bad@1.0.0", "Bad 1.0.0", LISTED].map(|list| scene.search(list, &[]).code), [3, 3, 0]);
    let code = |purl| scene.search_with("pkg:nuget/Bad@1.0.0", &sbom(scene.digest, purl, "/app/shop.deps.json")).code;
    assert_eq!(["pkg:nuget/Good@1.0.0", "pkg:nuget/Bad@1.0.0"].map(code), [0, 1]);
}

#[test]
fn an_sbom_of_another_image_is_refused() {
    let scene = Scene::new("app/x.jar", &nameless_jar());
    let with_file = |bytes: &[u8]| {
        let mut other = sbom(Digest::of(b"other"), "pkg:maven/org.example/good@1.0.0", "/app/x.jar");
        let file = json!({ "type": "file", "name": "/app/x.jar", "hashes": [{ "alg": "SHA-256", "content": Digest::of(bytes).to_hex() }] });
        other["components"].as_array_mut().expect("components").push(file);
        scene.search_with(LISTED, &other)
    };
    let ran = with_file(b"an older jar");
    assert!(ran.code == 2 && ran.stdout.contains("describes none of the searched images"), "{}{}", ran.stdout, ran.stderr);
    assert_eq!(with_file(&nameless_jar()).code, 0, "the files identify the image");
    let ran = scene.search_with(LISTED, &json!({ "artifacts": [] }));
    assert!(ran.code == 2 && ran.stderr.contains("cyclonedx-json"), "{}", ran.stderr);
    let ran = scene.world.run(&["audit", "--against=list.txt", "--sbom=sbom.json"]);
    assert!(ran.code == 2 && ran.stderr.contains("`--sbom` goes with an image"), "{}", ran.stderr);
}
