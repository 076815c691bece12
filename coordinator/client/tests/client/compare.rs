//! `quorate compare`: exit codes, and the report as text, JSON and web page.

use std::io::Write as _;
use std::process::Stdio;

use crate::world::{World, masked};

/// A tar archive with one file.
fn tar(name: &str, content: &[u8], mtime: u64) -> Vec<u8> {
    ended(member(name, content, b"0000644\0", mtime))
}

/// A tar archive with several files.
fn tar_of(files: &[(&str, &str)]) -> Vec<u8> {
    ended(files.iter().flat_map(|(name, content)| member(name, content.as_bytes(), b"0000644\0", 5)).collect())
}

fn member(name: &str, content: &[u8], mode: &[u8], mtime: u64) -> Vec<u8> {
    let mut header = [0_u8; 512];
    let mut put = |at: usize, text: &[u8]| header[at..at + text.len()].copy_from_slice(text);
    put(0, name.as_bytes());
    put(100, mode);
    put(108, b"0000000\0");
    put(116, b"0000000\0");
    put(124, format!("{:011o}\0", content.len()).as_bytes());
    put(136, format!("{mtime:011o}\0").as_bytes());
    put(148, b"        ");
    put(156, b"0");
    put(257, b"ustar\x0000");
    let sum: u32 = header.iter().map(|byte| u32::from(*byte)).sum();
    header[148..156].copy_from_slice(format!("{sum:06o}\0 ").as_bytes());
    let mut bytes = header.to_vec();
    bytes.write_all(content).expect("to memory");
    bytes.resize(bytes.len().next_multiple_of(512), 0);
    bytes
}

fn ended(mut members: Vec<u8>) -> Vec<u8> {
    members.resize(members.len() + 1024, 0);
    members
}

/// The archive of a git tag, and the source distribution made from it.
fn tag_and_release(world: &World) -> [String; 2] {
    let tag = tar_of(&[
        ("x-1/.gitignore", "*.pyc\n"),
        ("x-1/docs/conf.py", "a = 1\n"),
        ("x-1/docs/index.rst", "text\n"),
        ("x-1/setup.cfg", "[metadata]\nname = x\n"),
        ("x-1/x/__init__.py", ""),
        ("x-1/x/tests/data", "\0\0\0"),
    ]);
    let release = tar_of(&[
        ("x-1/PKG-INFO", "Name: x\n"),
        ("x-1/setup.cfg", "[metadata]\nname = x\n\n[egg_info]\ntag_date = 0\n"),
        ("x-1/x.egg-info/PKG-INFO", "Name: x\n"),
        ("x-1/x.egg-info/SOURCES.txt", "setup.cfg\n"),
        ("x-1/x/__init__.py", ""),
    ]);
    [("tag.tar", tag), ("x-1.tar", release)].map(|(name, bytes)| world.file(name, &bytes).display().to_string())
}

#[test]
fn levels_decide_the_exit_code() {
    let world = World::new();
    let published = world.file("a-1.0.tar", &tar("a.py", b"print(1)\n", 5)).display().to_string();
    let same = world.file("same.tar", &tar("a.py", b"print(1)\n", 5)).display().to_string();
    let times = world.file("times.tar", &tar("a.py", b"print(1)\n", 6)).display().to_string();
    let other = world.file("other.tar", &tar("a.py", b"print(2)\n", 5)).display().to_string();
    for (rebuilt, level, code) in [(&same, "byte", 0), (&times, "normal", 0), (&other, "different", 1)] {
        let human = world.run(&["compare", &published, rebuilt]);
        assert_eq!(human.code, code, "{}{}", human.stdout, human.stderr);
        assert!(human.first().starts_with(level), "{}", human.stdout);
        let json = world.run(&["compare", &published, rebuilt, "--format", "json"]).json();
        assert_eq!(json["level"], level);
        assert_eq!((&json["schemaVersion"], &json["exit"]), (&1.into(), &code.into()));
        let page = world.run(&["compare", &published, rebuilt, "--format", "html"]);
        assert_eq!(page.code, code);
        assert!(page.stdout.contains(&format!("<h1>{level}</h1>")), "{}", page.stdout);
    }
}

#[test]
fn a_tag_and_its_release_are_compared_on_one_screen() {
    let world = World::new();
    let [tag, release] = tag_and_release(&world);
    let ran = world.run(&["compare", &tag, &release]);
    insta::assert_snapshot!(masked(&ran.stdout), @r##"
    different  4 only in A, 3 only in B, 1 changed, 1 the same
      A  tag.tar     6.6 kB  sha256:<hex>  nf1:<hex>
      B  x-1.tar     5.6 kB  sha256:<hex>  nf1:<hex>

    only in A
      .gitignore  text     6 B
      docs/       (2 files, 1 code, 11 B)
      x/tests/    (1 file, 3 B)

    only in B
      PKG-INFO     text     8 B
      x.egg-info/  (2 files, 18 B)

    changed
      setup.cfg  code     content  20 B in A, 45 B in B

    lines  (- in A, + in B)
      setup.cfg
        @@ -1,2 +1,5 @@
         [metadata]
         name = x
        +
        +[egg_info]
        +tag_date = 0
      and lines of 6 other members: --html FILE shows them
    "##);
}

#[test]
fn the_json_is_pinned() {
    let world = World::new();
    let a = world.file("a.tar", &tar_of(&[("x/a.py", "1\n"), ("x/docs/index", "text\n")])).display().to_string();
    let b = world.file("b.tar", &tar("x/a.py", b"2\n", 6)).display().to_string();
    let ran = world.run(&["compare", &a, &b, "--format", "json"]);
    insta::assert_snapshot!(masked(&ran.stdout), @r##"
    {"schemaVersion":1,"command":"compare","exit":1,"level":"different","published":{"file":"a.tar","digest":"sha256:<hex>","sizeBytes":3072,"normal":"nf1:<hex>"},"rebuilt":{"file":"b.tar","digest":"sha256:<hex>","sizeBytes":2048,"normal":"nf1:<hex>"},"anomalies":[],"passes":[{"name":"tar-times","version":1,"risk":"none","members":1}],"differences":[{"member":"x/a.py","class":"content","executable":"code","published":"sha256:<hex>","rebuilt":"sha256:<hex>","detail":{"diff":"--- published\n+++ rebuilt\n@@ -1 +1 @@\n-1\n+2\n"}},{"member":"x/docs/index","class":"only-published","executable":"data","published":"sha256:<hex>","detail":{"diff":"--- published\n+++ rebuilt\n@@ -1 +0,0 @@\n-text\n"}}],"summary":{"folder":"x","onlyPublished":[{"name":"docs/","kind":"folder","files":1,"code":0,"sizeBytes":5}],"onlyRebuilt":[],"changed":["a.py"],"same":0}}
    "##);
}

#[test]
fn a_folder_that_both_sides_have_is_not_one_entry() {
    let world = World::new();
    let a = world.file("a.tar", &tar_of(&[("x/a/one", "1"), ("x/a/two", "2"), ("x/b", "b")])).display().to_string();
    let b = world.file("b.tar", &tar_of(&[("x/a/two", "2"), ("x/b", "b")])).display().to_string();
    let ran = world.run(&["compare", &a, &b]);
    assert!(ran.stdout.contains("  a/one  text     1 B\n"), "{}", ran.stdout);
}

#[test]
fn different_top_folders_are_reported() {
    let world = World::new();
    let a = world.file("a.tar", &tar_of(&[("x-1/a", "1"), ("x-1/b", "2")])).display().to_string();
    let b = world.file("b.tar", &tar_of(&[("x-v1/a", "1"), ("x-v1/b", "2")])).display().to_string();
    let ran = world.run(&["compare", &a, &b]);
    assert!(ran.stdout.contains("A lies in x-1/, B in x-v1/"), "{}", ran.stdout);
    assert!(ran.stdout.contains("x-1/  (2 files") && ran.stdout.contains("x-v1/  (2 files"), "{}", ran.stdout);
}

#[test]
fn a_changed_executable_bit_is_reported_in_words() {
    let world = World::new();
    let a = world.file("a.tar", &ended(member("tool", b"#!/bin/sh\n", b"0000755\0", 5))).display().to_string();
    let b = world.file("b.tar", &tar("tool", b"#!/bin/sh\n", 5)).display().to_string();
    let ran = world.run(&["compare", &a, &b]);
    assert_eq!(ran.code, 1);
    assert!(ran.stdout.contains("executable in A, not in B"), "{}", ran.stdout);
}

#[test]
fn anomalies_come_first() {
    let world = World::new();
    let a = world.file("a.tar", &tar_of(&[("a", "1"), ("a", "2")])).display().to_string();
    let b = world.file("b.tar", &tar_of(&[("a", "1")])).display().to_string();
    let ran = world.run(&["compare", &a, &b]);
    assert!(ran.first().starts_with("different  1 anomaly on one side only"), "{}", ran.stdout);
    let [anomaly, member] = ["duplicate-name a", "only in A"].map(|text| ran.stdout.rfind(text).expect(text));
    assert!(anomaly < member, "{}", ran.stdout);
}

#[test]
fn a_thousand_changes_are_cut_to_one_screen_with_code_first() {
    let world = World::new();
    let names: Vec<String> = (0..1000).map(|number| format!("x/{number:04}.txt")).chain(["x/zz.py".to_owned()]).collect();
    let files = |content: &str| {
        let files: Vec<(&str, &str)> = names.iter().map(|name| (name.as_str(), content)).collect();
        tar_of(&files)
    };
    let a = world.file("a.tar", &files("1\n")).display().to_string();
    let b = world.file("b.tar", &files("2\n")).display().to_string();
    let ran = world.run(&["compare", &a, &b]);
    assert!(ran.stdout.lines().count() < 60, "{}", ran.stdout);
    assert!(ran.stdout.contains("zz.py     code") && ran.stdout.contains("and 986 more: --format json has them all"), "{}", ran.stdout);
    assert_eq!(world.run(&["compare", &a, &b, "--format", "json"]).json()["differences"].as_array().map(Vec::len), Some(1001));
}

#[test]
fn reports_are_also_written_to_files() {
    let world = World::new();
    let [tag, release] = tag_and_release(&world);
    let (html, json) = (world.path("report.html"), world.path("report.json"));
    let ran = world.run(&["compare", &tag, &release, "--html", &html, "--json", &json]);
    assert_eq!((ran.code, ran.stderr.as_str()), (1, ""));
    assert!(ran.first().starts_with("different"), "{}", ran.stdout);
    assert_eq!(std::fs::read_to_string(&html).expect("a page"), world.run(&["compare", &tag, &release, "--format", "html"]).stdout);
    assert_eq!(std::fs::read_to_string(&json).expect("JSON"), world.run(&["compare", &tag, &release, "--format", "json"]).stdout);
    let lost = world.run(&["compare", &tag, &release, "--html", &world.path("no/such/folder.html")]);
    assert_eq!((lost.code, lost.stdout.as_str()), (2, ""));
    assert!(lost.stderr.contains("folder.html"), "{}", lost.stderr);
}

#[test]
fn names_and_content_of_an_archive_cannot_control_terminal_or_page() {
    let world = World::new();
    let evil = "<script>alert(1)</script>\u{1b}[2J\u{202e}\r\n";
    let name = "x/<img src=x onerror=alert(1)>\u{1b}]0;\u{7}\u{202e}.txt";
    let a = world.file("<b>a\u{1b}[1m.tar", &tar_of(&[(name, evil), ("x/y", "1\n")])).display().to_string();
    let b = world.file("b.tar", &tar_of(&[("x/y", evil)])).display().to_string();
    for (a, b) in [(&a, &b), (&b, &a)] {
        for format in ["human", "json", "html"] {
            let ran = world.run(&["compare", a, b, "--format", format]);
            assert_eq!(ran.code, 1, "{}", ran.stderr);
            let hostile = |c: char| (c.is_control() && c != '\n') || c == '\u{202e}';
            assert!(!ran.stdout.contains(hostile), "{format}: {:?}", ran.stdout);
            let is_markup = format == "html" && ["<script", "<img", "<b>"].iter().any(|tag| ran.stdout.contains(tag));
            assert!(!is_markup, "{}", ran.stdout);
        }
    }
}

#[test]
fn the_page_loads_nothing_and_runs_nothing() {
    let world = World::new();
    let [tag, release] = tag_and_release(&world);
    let page = world.run(&["compare", &tag, &release, "--format", "html"]).stdout;
    assert!(page.contains("default-src 'none'"), "{page}");
    for foreign in ["<script", "http://", "https://", "src=", "@import", "url("] {
        assert!(!page.contains(foreign), "{foreign}");
    }
}

#[test]
fn files_that_cannot_be_compared_give_exit_code_2() {
    let world = World::new();
    let published = world.file("a-1.0.tar", &tar("a.py", b"print(1)\n", 5)).display().to_string();
    let broken = world.file("broken.tar", &tar("a.py", b"print(1)\n", 5)[..600]).display().to_string();
    let folder = world.home.path().display().to_string();
    for (other, said) in [(&broken, "cannot be read"), (&world.path("missing"), "missing"), (&folder, "hint: compare needs two files")] {
        let ran = world.run(&["compare", &published, other, "--json", &world.path("report.json")]);
        assert_eq!((ran.code, ran.stdout.as_str()), (2, ""));
        assert!(ran.stderr.contains(said), "{}", ran.stderr);
    }
    assert!(!std::path::Path::new(&world.path("report.json")).exists());
}

#[test]
fn without_a_known_extension_the_other_name_decides() {
    let world = World::new();
    let a = world.file("63", &tar("a.py", b"print(1)\n", 5)).display().to_string();
    let b = world.file("b.tar", &tar("a.py", b"print(1)\n", 6)).display().to_string();
    assert_eq!(world.run(&["compare", &a, &b]).code, 0);
    let opaque = world.file("64", b"other").display().to_string();
    let ran = world.run(&["compare", &a, &opaque]);
    assert_eq!(ran.code, 1);
    assert!(ran.stdout.contains("the bytes differ"), "{}", ran.stdout);
}

#[test]
fn only_compare_prints_web_pages() {
    let world = World::new();
    let ran = world.run(&["verify", &world.wheel(), "--policy", &world.path("policy.toml"), "--format", "html"]);
    assert_eq!(ran.code, 2);
    assert!(ran.stderr.contains("`--format html` is for `diff --files` only"), "{}", ran.stderr);
}

#[test]
fn a_closed_pipe_does_not_change_the_exit_code_of_compare() {
    let world = World::new();
    let [tag, release] = tag_and_release(&world);
    for format in ["human", "json", "html"] {
        let mut command = world.command(&["compare", &tag, &release, "--format", format]);
        let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("starts");
        drop(child.stdout.take());
        let output = child.wait_with_output().expect("ends");
        assert_eq!((output.status.code(), String::from_utf8_lossy(&output.stderr).as_ref()), (Some(1), ""));
    }
}

/// A Debian package whose parts are not compressed.
fn deb(files: &[(&str, &str)]) -> Vec<u8> {
    let mut bytes = b"!<arch>\n".to_vec();
    for (name, content) in
        [("debian-binary", b"2.0\n".to_vec()), ("control.tar", tar_of(&[("./control", "Package: x\n")])), ("data.tar", tar_of(files))]
    {
        writeln!(bytes, "{name:<16}{:<12}{:<6}{:<6}{:<8}{:<10}`", 0, 0, 0, 100_644, content.len()).expect("to memory");
        bytes.extend(content);
    }
    bytes
}

#[test]
fn equal_members_of_a_debian_package_are_counted() {
    let world = World::new();
    let a = world.file("a.deb", &deb(&[("./usr/a", "1\n"), ("./usr/b", "1\n"), ("./usr/c", "1\n")])).display().to_string();
    let b = world.file("b.deb", &deb(&[("./usr/a", "2\n"), ("./usr/b", "1\n"), ("./usr/c", "1\n"), ("./usr/d", "")])).display().to_string();
    let ran = world.run(&["compare", &a, &b]);
    assert!(ran.first().starts_with("different  1 only in B, 1 changed, 6 the same"), "{}", ran.stdout);
    let json = world.run(&["compare", &a, &b, "--format", "json"]).json();
    assert_eq!(json["summary"]["same"], 6);
}

#[test]
fn names_that_look_the_same_are_spelt_out() {
    let world = World::new();
    let a = world.file("a.tar", &tar_of(&[("x/cafe\u{301}.txt", "1"), ("x/b", "2")])).display().to_string();
    let b = world.file("b.tar", &tar_of(&[("x/caf\u{e9}.txt", "1"), ("x/b", "2")])).display().to_string();
    let ran = world.run(&["compare", &a, &b]);
    assert_eq!(ran.code, 1);
    let said = r"cafe\u{301}.txt in A and caf\u{e9}.txt in B differ only in case or in accents";
    assert!(ran.stdout.contains(said), "{}", ran.stdout);
    assert!(world.run(&["compare", &a, &b, "--format", "html"]).stdout.contains(r"<code>cafe\u{301}.txt</code>"));
}

/// The content in gzip, not compressed.
fn gzip(content: &[u8]) -> Vec<u8> {
    let mut sum = u32::MAX;
    for byte in content {
        sum ^= u32::from(*byte);
        for _ in 0..8 {
            sum = if sum & 1 == 1 { (sum >> 1) ^ 0xedb8_8320 } else { sum >> 1 };
        }
    }
    let len = u16::try_from(content.len()).expect("one block");
    let stored = [&[1][..], &len.to_le_bytes(), &(!len).to_le_bytes(), content].concat();
    [&b"\x1f\x8b\x08\0\0\0\0\0\0\xff"[..], &stored, &(!sum).to_le_bytes(), &u32::from(len).to_le_bytes()].concat()
}

#[test]
fn a_renamed_top_folder_is_one_change() {
    let world = World::new();
    let sdist = |top: &str, code: &str| {
        let names = ["PKG-INFO", "p.py"].map(|name| format!("{top}/{name}"));
        gzip(&tar_of(&[(&names[0], "Name: p\n"), (&names[1], code)]))
    };
    let a = world.file("a.b-1.tar.gz", &sdist("a.b-1", "1\n")).display().to_string();
    let b = world.file("a_b-1.tar.gz", &sdist("a_b-1", "2\n")).display().to_string();
    let ran = world.run(&["compare", &a, &b]);
    assert!(ran.first().starts_with("different  2 changed, 1 the same"), "{}", ran.stdout);
    assert!(ran.stdout.contains("name: a.b-1, a_b-1 (A, B)"), "{}", ran.stdout);
    assert!(ran.stdout.contains("  p.py") && !ran.stdout.contains("only in"), "{}", ran.stdout);
}
