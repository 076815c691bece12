//! Which packages may be private, so that a scan must not send their names to a public registry.
#![expect(clippy::unwrap_used, reason = "tests")]

use quorate_lockfile::read;
use quorate_lockfile::scopes::registries_in;

const PUBLIC: &str = "https://registry.example";
const PROXY: &str = "https://corp.example/proxy";
const OWN: &str = "https://corp.example/own";
/// A private registry whose URLs have the same form as those of the public one.
const OWN_HOST: &str = "https://own.example";

/// A lock file that takes the packages `a`, `b` and so on from these registries. An empty one stands for a package without a URL.
fn lock(file_name: &str, registries: &[&str]) -> String {
    let hex = "0".repeat(64);
    let entry = |(name, registry): (char, &&str)| {
        let named = |text: String| if registry.is_empty() { String::new() } else { text };
        let tarball = format!("{registry}/@s/{name}/-/{name}-1.0.0.tgz");
        let table = format!("[[package]]\nname = '{name}'\nversion = '1.0.0'\n");
        let files = format!("[{{ file = '{name}-1.0.0.tar.gz', hash = 'sha256:{hex}' }}]");
        match file_name {
            "package-lock.json" => {
                format!(r#""node_modules/@s/{name}": {{"version": "1.0.0"{}}}"#, named(format!(r#", "resolved": "{tarball}""#)))
            }
            "yarn.lock" => format!("\"@s/{name}@1\":\n  version \"1.0.0\"\n{}", named(format!("  resolved \"{tarball}\"\n"))),
            "pnpm-lock.yaml" => format!("  '@s/{name}@1.0.0':\n    resolution: {{{}}}\n", named(format!("tarball: {tarball}"))),
            "uv.lock" => format!("{table}source = {{ registry = '{registry}/simple' }}\nwheels = {files}\n"),
            "poetry.lock" => {
                format!("{table}files = {files}\n{}", named(format!("source = {{ type = 'legacy', url = '{registry}/simple' }}\n")))
            }
            _ if registry.is_empty() => format!("{table}source = 'registry+https://corp.example/crates.io-index'\nchecksum = '{hex}'\n"),
            _ => format!("{table}source = 'sparse+{registry}/'\nchecksum = '{hex}'\n"),
        }
    };
    let entries: Vec<_> = ('a'..).zip(registries).map(entry).collect();
    match file_name {
        "package-lock.json" => format!(r#"{{"packages": {{{}}}}}"#, entries.join(",")),
        "yarn.lock" => format!("# yarn lockfile v1\n\n{}", entries.concat()),
        "pnpm-lock.yaml" => format!("lockfileVersion: '9.0'\npackages:\n{}", entries.concat()),
        _ => entries.concat(),
    }
}

/// The last letters of the names of the packages that may be private.
fn private(file_name: &str, text: &str, mirrors: &[&str]) -> String {
    let mirrors: Vec<_> = mirrors.iter().map(ToString::to_string).collect();
    let mut reading = read(file_name, text.as_bytes()).unwrap();
    assert!(reading.faults.is_empty() && !reading.entries.is_empty(), "{reading:?}");
    for entry in &mut reading.entries {
        // A scan applies the mirrors of its options first, and those of the machine later.
        for mirror in mirrors.iter().rev() {
            entry.take_as_public(std::slice::from_ref(mirror));
        }
    }
    reading.entries.iter().filter(|entry| entry.may_be_private()).filter_map(|entry| entry.name.as_ref()?.chars().last()).collect()
}

#[test]
fn a_package_from_another_registry_than_most_may_be_private() {
    for (file_name, public) in [
        ("package-lock.json", PUBLIC),
        ("package-lock.json", ""),
        ("yarn.lock", PUBLIC),
        ("pnpm-lock.yaml", ""),
        ("uv.lock", PUBLIC),
        ("poetry.lock", ""),
        ("Cargo.lock", ""),
    ] {
        for (registries, mirrors, expected) in [
            (&[public, public, OWN][..], &[][..], "c"),
            (&[public, public, OWN_HOST], &[], "c"),
            (&[public, OWN], &[], "b"),
            (&[public, OWN_HOST], &[PUBLIC], "b"),
            (&[public, public, PROXY], &[PROXY], ""),
            (&[public, public, OWN], &[PROXY], "c"),
            (&[public, public], &[], ""),
            (&[PROXY], &[], ""),
            (&[PROXY, PROXY, public], &[PUBLIC], "ab"),
            (&[PROXY, PROXY, public], &[PUBLIC, PROXY], ""),
            (&[PROXY, PROXY, OWN], &[], "c"),
            (&[PROXY, PROXY, OWN_HOST], &[], "c"),
        ] {
            assert_eq!(private(file_name, &lock(file_name, registries), mirrors), expected, "{file_name}: {registries:?}");
        }
    }
}

#[test]
fn a_pinned_file_at_a_url_may_be_private_unless_the_url_has_the_public_form() {
    let package = |name: &str, directory: &str| {
        let url = format!("https://files.example/{directory}/{name}-1.0-py3-none-any.whl");
        let wheel = format!("{{ url = '{url}', hash = 'sha256:{}' }}", "0".repeat(64));
        format!("[[package]]\nname = '{name}'\nversion = '1.0'\nsource = {{ url = '{url}' }}\nwheels = [{wheel}]\n")
    };
    assert_eq!(private("uv.lock", &(package("a", "team") + &package("b", "packages/01/23/4567")), &[]), "a");
}

#[test]
fn an_extra_index_makes_no_requirement_private_because_pip_asks_the_public_index_too() {
    assert_eq!(private("requirements.txt", "--extra-index-url https://own.example/simple\na==1\n", &[]), "");
}

#[test]
fn scopes_are_read_without_expanding_variables() {
    let npmrc = "registry=https://corp.example/proxy\n@all:registry=https://corp.example/proxy/\n; @old:registry=https://own.example\n\
                 @own:registry = \"https://${HOME}.example/\" # ours\n";
    let yarnrc = "npmRegistryServer: https://corp.example/proxy\nnodeLinker: pnp\nnpmScopes:\n  all:\n    npmAlwaysAuth: true\n  own:\n    \
                  npmRegistryServer: \"https://${HOME}.example/\"\n";
    for (name, text) in [(".npmrc", npmrc), (".yarnrc.yml", yarnrc)] {
        assert_eq!(registries_in(name, text.as_bytes()), [("own".to_owned(), "https://${HOME}.example/".to_owned())].into(), "{name}");
        assert!(registries_in(name, b"{ [").is_empty());
    }
}
