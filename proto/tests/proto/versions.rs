//! Orders and ranges of versions, against dpkg, Python's `packaging` and node-semver.

use std::io::Write as _;
use std::process::{Command, Stdio};

use quorate_proto::Digest;
use quorate_proto::version::VersionOrder::{self, Dpkg, Pep440, Semver};
use quorate_proto::version::{Versions, list_order};

const SIGNS: [&str; 4] = ["<", "<=", ">", ">="];

// Each script reads lines of a version and a bound. It prints their order, then the signs with which its installer takes the version.
const DPKG: &str = r#"
while read -r a b; do
    dpkg --validate-version "$a" && dpkg --validate-version "$b" || exit 1
    if dpkg --compare-versions "$a" lt "$b"; then echo -1; elif dpkg --compare-versions "$a" eq "$b"; then echo 0; else echo 1; fi
done"#;

const PACKAGING: &str = "
import sys
from pip._vendor.packaging.specifiers import Specifier
from pip._vendor.packaging.version import Version
for line in sys.stdin:
    a, b = map(Version, line.split())
    signs = [] if b.local else ['<', '<=', '>', '>=']
    print((a > b) - (a < b), *(sign for sign in signs if Specifier(f'{sign}{b}').contains(a, prereleases=True)))";

const NODE_SEMVER: &str = r"
const fs = require('fs');
const npm = require('child_process').execSync('command -v npm').toString().trim();
const semver = require('module').createRequire(fs.realpathSync(npm))('semver');
for (const line of fs.readFileSync(0, 'utf8').trim().split('\n')) {
    const [a, b] = line.split(' ');
    const signs = ['<', '<=', '>', '>='].filter(sign => semver.satisfies(a, sign + b, {includePrerelease: true}));
    console.log([semver.compare(a, semver.valid(b) || semver.coerce(b)), ...signs].join(' '));
}";

/// Seeded pairs of versions, with one of the choices (separated by `|`) for each part. The two share most parts.
fn pairs(parts: &[&str], count: u32) -> Vec<[String; 2]> {
    let pair = |seed: u32| {
        let mut pair = [String::new(), String::new()];
        for (part, dice) in parts.iter().zip(Digest::of(&seed.to_le_bytes()).as_bytes().chunks(3)) {
            let choices: Vec<_> = part.split('|').collect();
            pair[0] += choices[usize::from(dice[0]) % choices.len()];
            pair[1] += choices[usize::from(dice[usize::from(dice[2] < 90)]) % choices.len()];
        }
        pair
    };
    (0..count).map(pair).collect()
}

fn range(text: &str) -> Versions {
    text.parse().expect(text)
}

/// A range must hold exactly the versions that are in its interval or that the installer takes.
fn assert_agrees(order: VersionOrder, oracle: [&str; 3], pairs: &[[String; 2]]) {
    let mut child = Command::new(oracle[0]).args(&oracle[1..]).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect(oracle[0]);
    let (mut stdin, lines) = (child.stdin.take().expect("a pipe"), pairs.iter().map(|pair| pair.join(" ") + "\n").collect::<String>());
    let output = std::thread::scope(|scope| {
        scope.spawn(move || stdin.write_all(lines.as_bytes()));
        child.wait_with_output().expect("the oracle runs")
    });
    let answers = String::from_utf8_lossy(&output.stdout);
    assert_eq!(answers.lines().count(), pairs.len(), "{}", output.status);
    for ([version, bound], answer) in pairs.iter().zip(answers.lines()) {
        let words: Vec<_> = answer.split(' ').collect();
        let expected = words[0].parse::<i8>().expect(answer).cmp(&0);
        assert_eq!(order.compare(version, bound), Some(expected), "{version} and {bound}");
        for (sign, is_within) in SIGNS.into_iter().zip([expected.is_lt(), expected.is_le(), expected.is_gt(), expected.is_ge()]) {
            let range = range(&format!("{sign}{bound}"));
            let range = if order == Dpkg { range.literal() } else { range };
            assert_eq!(range.check(Some(order), version), Ok(is_within || words.contains(&sign)), "{version} {sign} {bound}");
        }
    }
}

#[test]
fn debian_versions_are_ordered_as_by_dpkg() {
    let parts = [
        "|||0:|1:|10:",
        "0|2|02|10",
        "|.0|.9|.36|.36.1|.99999999999999999999999",
        "||a|a0|A|rc1|~|~~|~rc1|+dfsg|.|+|-2",
        "|-0|-1|-9|-10|-1.1|-a",
        "||+deb12u2|+deb12u14|~deb12u1|+b1|ubuntu1",
    ];
    assert_agrees(Dpkg, ["sh", "-c", DPKG], &pairs(&parts, 600));
}

#[test]
fn python_versions_are_ordered_as_by_packaging() {
    let parts = [
        "||||v|1!",
        "0|1|01|10|20240101",
        "|.0|.0.0|.9|.10|.1.300|.0.0.0.1",
        "||||a|a1|b2|rc1|.RC10|-beta.2|c1",
        "|||.post0|.post2|-1|rev10",
        "|||.dev0|.dev2|dev10",
        "||||+cpu|+1|+a.2|+a.10",
    ];
    assert_agrees(Pep440, ["python3", "-c", PACKAGING], &pairs(&parts, 3000));
}

#[test]
fn semantic_versions_are_ordered_as_by_node_semver() {
    let parts = ["0|5|10", ".0|.2|.10", ".0|.1|.11", "|||-0|-1|-10|-a|-B|-rc.2|-rc.10|-rc10|-rc|-next.1|-post|-0a|-a-b|-1.a", "|||+1|+b.2"];
    let mut pairs = pairs(&parts, 3000);
    for (at, [_, bound]) in pairs.iter_mut().take(600).enumerate() {
        *bound = bound.split('.').take(1 + at % 2).collect::<Vec<_>>().join(".");
    }
    assert_agrees(Semver, ["node", "-e", NODE_SEMVER], &pairs);
}

#[test]
fn a_version_of_unknown_origin_is_ordered_by_its_spelling() {
    for (order, text, inside, outside) in [
        (Dpkg, "<2.36.1-1", "2.36-9+deb12u14", "2.36.1-1"),
        (Dpkg, "<2.36-9+deb12u10", "2.36-9+deb12u9", "2.36-9+deb12u14"),
        (Dpkg, "<=12.2", "4:12.2.0-3", "4:12.2.1-1"),
        (Dpkg, "<1.0.2", "1.0.2~rc1-1", "1.0.2a"),
        (Dpkg, "==2.36.*", "2.36-9+deb12u14", "2.360-1"),
        (Semver, "<5.0.0", "5.0.0-0", "5.0.0"),
        (Semver, ">=5.0.0", "5.0.0", "5.0.0-insiders.1"),
        (Semver, "==5.0.0-rc.*", "5.0.0-rc.1", "5.0.0"),
        (Pep440, ">=3.10", "3.10.post1", "3.10rc1"),
        (Pep440, "<3.10.0", "3.10.dev1", "3.10"),
    ] {
        for order in [Some(order), None] {
            assert_eq!([inside, outside].map(|version| range(text).check(order, version)), [Ok(true), Ok(false)], "{text} {order:?}");
        }
    }
}

#[test]
fn a_version_that_cannot_be_ordered_is_never_outside() {
    for order in [Some(Dpkg), Some(Pep440), Some(Semver), None] {
        for (text, version) in [("<2", "unknown"), (">2", ""), ("<2", "1é1"), ("<latest", "1.0.0"), (">1é1", "1.0.0"), ("==1.*", "unknown")]
        {
            assert!(range(text).check(order, version).is_err() && range(text).include(order, version), "{version} {text} {order:?}");
        }
        assert_eq!(range(">=2,<latest").check(order, "1.0.0"), Ok(false));
    }
}

#[test]
fn any_texts_can_be_sorted() {
    let mut texts = pairs(&["|1:|v|x", "1|1.0|1.0.0|2", "|-0|-1|a|rc1|~|é|+b| |.", "|1|-1"], 40).concat();
    for order in [Some(Dpkg), Some(Pep440), Some(Semver), None] {
        texts.sort_by(|one, other| list_order(order, one, other));
        for (at, earlier) in texts.iter().enumerate() {
            assert!(texts[at..].iter().all(|later| list_order(order, earlier, later).is_le()), "{earlier} {order:?}");
        }
    }
}
