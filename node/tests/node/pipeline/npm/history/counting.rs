//! What a rebuild leaves of the result that a release has without it.

use quorate_node::attest::Finding;
use quorate_proto::account::Conclusion;
use quorate_proto::result::{Outcome, uncounted};
use quorate_proto::track_record::{DepartureKind, Weight};

use super::*;

const BUILD: (&str, &str) = (
    "build.js",
    "const fs = require('fs'); fs.mkdirSync('dist');
fs.writeFileSync('dist/out.js', 'module.exports = ' + process.env.npm_package_version[2]);\n",
);

/// Commits and uploads a version whose build writes `dist/out.js`. The upload also has the `extra` files.
fn built_release(package: &mut Package, version: &'static str, requirements: &Value, extra: &[(&str, &str)], days: i64) {
    let fields = json!({ "files": ["dist"], "scripts": { "prepare": "node build.js" }, "devDependencies": requirements });
    package.tag(version, &[("package.json", &manifest(version, &fields)), BUILD, ("src/index.js", &format!("// {version}\n"))], days);
    let out = format!("module.exports = {}", &version[2..3]);
    package.upload(version, &fields, &[&[("dist/out.js", out.as_str())], extra].concat(), days);
}

async fn newest(mut package: Package) -> Finding {
    package.release.publish().await;
    package.release.bench.rebuild_package("pkg:npm/demo@1.2.0").await.unwrap()
}

#[tokio::test]
async fn a_match_lowers_a_missing_tag_to_a_weak_signal() {
    let mut package = Package::new();
    for (version, days) in [("0.9.0", 120), EARLIER[0], EARLIER[1], ("1.2.0", 1)] {
        built_release(&mut package, version, &json!({}), &[], days);
    }
    git(&package.repository, &["tag", "--delete", "v1.2.0"]);
    let finding = newest(package).await;
    assert!(finding.outcome.reproduces(), "{:?}", finding.outcome);
    let signals = finding.account.unwrap().track_record.unwrap().departures;
    let signals: Vec<_> = signals.iter().map(|signal| (signal.kind, signal.weight)).collect();
    assert_eq!(signals, [(DepartureKind::IrregularUpload, Weight::Notable)]);
}

#[tokio::test]
async fn a_difference_is_only_held_if_the_build_went_without_a_new_part_of_the_workflow() {
    let finding_with = async |earlier_step: &str, step: &str| {
        let mut package = Package::new();
        let fields = json!({ "files": ["dist"], "scripts": { "prepare": "node build.js" } });
        for ((version, days), step) in [(EARLIER[0], earlier_step), (EARLIER[1], earlier_step), (("1.2.0", 1), step)] {
            let workflow = format!("jobs: {{ out: {{ steps: [{step}, run: npm publish] }} }}");
            package.tag(
                version,
                &[("package.json", &manifest(version, &fields)), BUILD, (".github/workflows/release.yml", &workflow)],
                days,
            );
            let added = if version == "1.2.0" { ";\nglobalThis.buildLabel = 'spring';" } else { "" };
            package.upload(version, &fields, &[("dist/out.js", &format!("module.exports = {}{added}", &version[2..3]))], days);
        }
        newest(package).await
    };
    let (checkout, label) = ("uses: actions/checkout@v4", "uses: acme/label@v2");
    for (earlier_step, step, left_out) in [(checkout, label, Some("the action acme/label@v2")), (label, label, None)] {
        let finding = finding_with(earlier_step, step).await;
        let named = finding.assists.iter().find(|assist| assist.name == uncounted::LEFT_OUT_PART).map(|assist| assist.value.as_str());
        let expected = if left_out.is_some() { Conclusion::TooDifferent } else { Conclusion::UnexplainedCode };
        assert_eq!((finding.account.as_ref().unwrap().conclusion, named), (expected, left_out), "{earlier_step} then {step}");
        // A build that does not count would leave the release to its source comparison, which passes it after two days.
        assert!(matches!(finding.outcome, Outcome::Different { .. }) && uncounted::because(&finding.assists).is_none());
    }
}

#[tokio::test]
async fn a_build_without_a_tool_does_not_count_if_it_only_lacks_a_usual_file() {
    let finding_with = async |earlier: &[(&str, &str)]| {
        let (mut package, tool) = (Package::new(), json!({ "tool": "github:example/tool" }));
        for (version, days) in EARLIER {
            built_release(&mut package, version, &tool, earlier, days);
        }
        built_release(&mut package, "1.2.0", &tool, &[("dist/extra.js", "module.exports = 2;\n")], 1);
        newest(package).await
    };
    let usual = finding_with(&[("dist/extra.js", "module.exports = 1;\n")]).await;
    assert_eq!(usual.account.as_ref().unwrap().conclusion, Conclusion::NotRebuilt, "{:?}", usual.account);
    assert!(uncounted::because(&usual.assists).is_some_and(|reason| reason.starts_with("it went without tool")), "{:?}", usual.assists);

    let new = finding_with(&[]).await;
    assert!(matches!(new.outcome, Outcome::Different { .. }), "{:?}", new.outcome);
}
