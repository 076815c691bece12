//! The answer of `quorate affected` in the formats of other programs, as their own validators and readers see it.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

use crate::bench::ask;
use crate::network::{Network, Release, text};
use crate::programs::{built, quorate};

/// Validates a file with the schemas of `CycloneDX` and OSV, or counts the cells of a table.
const PYTHON: &str = r#"
import csv, json, sys
kind, path = sys.argv[1:3]
content = open(path, newline="").read()
if kind == "cyclonedx":
    from cyclonedx.schema import SchemaVersion
    from cyclonedx.validation.json import JsonStrictValidator
    faults = JsonStrictValidator(SchemaVersion.V1_6).validate_str(content)
elif kind == "osv":
    import jsonschema
    faults = jsonschema.Draft202012Validator(json.load(open(sys.argv[3]))).iter_errors(json.loads(content))
    faults = [fault.message for fault in faults]
else:
    rows = list(csv.reader(content.splitlines(keepends=True), strict=True))
    faults = [row for row in rows if len(row) != 7 or any(cell[:1] in ("=", "+", "-", "@") for cell in row)]
if faults:
    print(str(faults)[:500])
    sys.exit(1)
"#;

/// Reads a document with the library of `OpenVEX`, and looks for a package in it.
const GO: &str = r#"package main

import (
	"fmt"
	"os"

	"github.com/openvex/go-vex/pkg/vex"
)

func main() {
	document, err := vex.Load(os.Args[1])
	if err == nil && len(document.Matches(string(document.Statements[0].Vulnerability.Name), os.Args[2], nil)) == 0 {
		err = fmt.Errorf("no statement about %s", os.Args[2])
	}
	for at := 0; err == nil && at < len(document.Statements); at++ {
		err = document.Statements[at].Validate()
	}
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
}
"#;

fn go(arguments: &[&str], folder: &Path) -> String {
    let output = Command::new("go").args(arguments).current_dir(folder).output().unwrap();
    assert!(output.status.success(), "go {arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// Builds the reader of `OpenVEX`.
fn openvex(folder: &Path) -> PathBuf {
    fs::create_dir_all(folder).unwrap();
    fs::write(folder.join("main.go"), GO).unwrap();
    fs::write(folder.join("go.mod"), "module judge\n\ngo 1.25\n\nrequire github.com/openvex/go-vex v0.2.9\n").unwrap();
    go(&["mod", "tidy"], folder);
    go(&["build", "-o", "judge", "."], folder);
    folder.join("judge")
}

/// The schema of OSV, from the module with its specification.
fn osv_schema(folder: &Path) -> PathBuf {
    let module: Value = serde_json::from_str(&go(&["mod", "download", "-json", "github.com/ossf/osv-schema@v1.9.0"], folder)).unwrap();
    Path::new(module["Dir"].as_str().unwrap()).join("validation/schema.json")
}

#[test]
#[ignore = "foreign: judges"]
fn validators_and_readers_accept_every_format_of_an_answer() {
    let mut network = Network::new(3);
    network.start_nodes();
    let witnesses = network.cosigners();
    network.start_coordinator(&witnesses, 2);
    // A name that is a formula in one format, and markup in another.
    let hostile = Release { file: "=1+1`|b`-1.0-py3-none-any.whl".to_owned(), ..Release::new("hostile") };
    for release in [&Release::new("plain"), &hostile] {
        network.release(release);
        network.bundle(release);
    }
    let folder = network.path("incident");
    let (server, policy) = (network.address(), network.policy());
    let (code, said) = quorate(&["incident", "new", text(&folder), "--operator", "alpha", "--server", &server, "--policy", &policy]);
    assert_eq!(code, 0, "{said}");
    let file = |name: &str| text(&folder.join(name)).to_owned();

    let python = built().parent().unwrap().join("judges/python/bin/python");
    let judge = |arguments: &[&str]| ask(Command::new(&python).args(["-c", PYTHON]).args(arguments));
    assert!(judge(&["csv", &file("affected.csv")]).accepts);
    let said = judge(&["cyclonedx", &file("affected.cdx.json")]);
    assert!(said.accepts, "{}", said.words);
    assert!(!judge(&["cyclonedx", &file("affected.osv.json")]).accepts);
    let schema = osv_schema(&folder);
    let said = judge(&["osv", &file("affected.osv.json"), text(&schema)]);
    assert!(said.accepts, "{}", said.words);
    assert!(!judge(&["osv", &file("affected.cdx.json"), text(&schema)]).accepts);
    let reader = openvex(&network.path("openvex"));
    let said = ask(Command::new(&reader).args([&file("affected.openvex.json"), "pkg:pypi/plain@1.0"]));
    assert!(said.accepts, "{}", said.words);
    assert!(!ask(Command::new(&reader).args([&file("affected.openvex.json"), "pkg:pypi/another@1.0"])).accepts);
}
