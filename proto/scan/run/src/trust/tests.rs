//! Edits of `quorate.toml` keep every byte that they are not about.
#![expect(clippy::unwrap_used, reason = "tests")]

use super::*;

/// The public keys of the first two test vectors in RFC 8032.
const KEYS: [&str; 2] = [
    "d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a",
    "3d4017c3e843895a92b70aa74d1b7ebc9c982ccf2ec4968cc0cd55f12af4660c",
];

fn publisher(name: &str, key: usize, group: Option<&str>) -> Publisher {
    let bytes = data_encoding::HEXLOWER.decode(KEYS[key].as_bytes()).unwrap();
    let key = quorate_proto::OperatorId::from_bytes(bytes.try_into().unwrap()).unwrap();
    Publisher::new(Some(name.to_owned()), format!("https://{name}.example/").parse().unwrap(), key, group.map(str::to_owned))
}

fn file(text: &str) -> SettingsFile {
    SettingsFile::of(text.as_bytes()).unwrap()
}

#[test]
fn adding_and_removing_a_publisher_restores_the_file() {
    let text = "# Ours – do not loosen.\n[cooldown]\nunchecked   = '7d' # a week\n\n# The end.\n";
    let windows = text.replace('\n', "\r\n");
    let utf_16 = |mark: &[u8], unit: fn(u16) -> [u8; 2]| mark.iter().copied().chain(windows.encode_utf16().flat_map(unit)).collect();
    let originals: [Vec<u8>; 5] = [
        Vec::new(),
        text.into(),
        [UTF_8_MARK, windows.as_bytes()].concat(),
        utf_16(UTF_16_LE_MARK, u16::to_le_bytes),
        utf_16(UTF_16_BE_MARK, u16::to_be_bytes),
    ];
    for original in originals {
        let mut edited = SettingsFile::of(&original).unwrap();
        edited.add(&publisher("acme", 0, Some("github"))).unwrap();
        assert!(edited.bytes().starts_with(&original));
        assert!([0, edited.text.matches('\n').count()].contains(&edited.text.matches("\r\n").count()), "{:?}", edited.text);

        let mut read = SettingsFile::of(&edited.bytes()).unwrap();
        assert_eq!(read.trust().publishers(), [publisher("acme", 0, Some("github"))]);
        read.remove("acme").unwrap();
        assert_eq!(read.bytes(), original);
    }
}

#[test]
fn removing_a_publisher_keeps_the_others_and_the_comments_above_it() {
    let mut edited = file("# Our partners.");
    edited.add(&publisher("acme", 0, None)).unwrap();
    edited.add(&publisher("initech", 1, None)).unwrap();
    edited.remove("acme").unwrap();
    assert!(edited.text.starts_with("# Our partners.\n\n[[trust.publisher]]\nname = \"initech\"\n"), "{}", edited.text);
    assert!(edited.remove("acme").unwrap_err().to_string().starts_with("no publisher is named `acme`"));
}

#[test]
fn the_threshold_is_set_where_the_file_has_its_table() {
    let table = [
        ("", "[trust]\nthreshold = 3\n"),
        ("[trust] # ours\r\n[cooldown]\r\n", "[trust] # ours\r\nthreshold = 3\r\n[cooldown]\r\n"),
        ("[trust]\nthreshold=1 # for now\n", "[trust]\nthreshold=3 # for now\n"),
        ("trust = { threshold = 1 }\n", "trust = { threshold = 3 }\n"),
    ];
    for (before, after) in table {
        let mut edited = file(before);
        edited.set_threshold(3.try_into().unwrap()).unwrap();
        assert_eq!(edited.text, after);
    }
    let mut edited = file("");
    edited.add(&publisher("acme", 0, None)).unwrap();
    assert_eq!(edited.trust().check().threshold, 2);
    edited.set_threshold(NonZeroUsize::MIN).unwrap();
    assert_eq!((edited.trust().check().threshold, edited.trust().publishers().len()), (1, 1));
}

#[test]
fn a_publisher_that_would_count_twice_or_mislead_is_refused() {
    let acme = publisher("acme", 0, None);
    let other = || publisher("initech", 1, None);
    let table = [
        (Publisher { key: acme.key, ..other() }, "already has this key"),
        (Publisher { url: "https://ACME.example".parse().unwrap(), ..other() }, "already has this URL"),
        (Publisher { name: "acme".to_owned(), ..other() }, "already named `acme`"),
        (Publisher { name: "a\u{1b}[2J".to_owned(), ..other() }, "is not valid"),
        (publisher("initech", 1, Some("acme")), "both a group and a publisher"),
    ];
    for (second, expected) in table {
        let mut edited = file("");
        edited.add(&acme).unwrap();
        let error = edited.add(&second).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
        // The same entry is refused if somebody writes it by hand.
        let by_hand = format!("{}[[trust.publisher]]\n{}", edited.text, toml::to_string(&second).unwrap());
        assert!(SettingsFile::of(by_hand.as_bytes()).is_err_and(|error| error.to_string().contains(expected)), "{by_hand}");
    }
}

#[test]
fn an_inline_table_is_left_to_the_user() {
    let mut edited = file("trust = { threshold = 1 }\n");
    assert!(edited.add(&publisher("acme", 0, None)).unwrap_err().to_string().ends_with("make it by hand"));
    assert_eq!(edited.text, "trust = { threshold = 1 }\n");
}

#[test]
fn a_publisher_without_a_name_is_named_after_its_host() {
    let key = publisher("acme", 0, None).key;
    assert_eq!(Publisher::new(None, "https://acme.example:8443/quorate".parse().unwrap(), key, None).name, "acme.example");
}
