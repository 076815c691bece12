//! Reads what a Go program says about its own build. Pure. The same texts are in ELF, Mach-O, PE and WebAssembly files.

use std::collections::BTreeMap;

use memchr::memmem;
use quorate_images::held::go::{END, LINES_BYTES_MAX, START};
use quorate_proto::Timestamp;

/// The header that `go version` looks for. After 32 bytes come the length of the version and the version.
const HEADER: &[u8] = b"\xff Go buildinf:";
const HEADER_BYTES: usize = 32;
/// The length of `2024-06-01T00:00:00Z`, and the most such times to try.
const TIME_BYTES: usize = 20;
const TIMES_MAX: usize = 2;

/// The uploader's word on how a program was built.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BuildInfo {
    /// The version of Go, such as `1.23.12`. Empty if the program has none.
    pub go_version: String,
    /// The import path of the main package.
    pub main: String,
    /// Flags and variables, such as `GOOS`.
    pub settings: BTreeMap<String, String>,
    /// Whether `go version` can read the program.
    pub has_header: bool,
    /// Times in the form in which the linker's `-X` stores them.
    pub times: Vec<String>,
}

impl BuildInfo {
    /// `None` for anything but a Go program.
    pub fn of(program: &[u8]) -> Option<Self> {
        let rest = &program[memmem::find(program, START)? + START.len()..];
        let text = std::str::from_utf8(&rest[..memmem::find(&rest[..rest.len().min(LINES_BYTES_MAX)], END)?]).ok()?;
        let settings = text.lines().filter_map(|line| line.strip_prefix("build\t")?.split_once('='));
        let stated = memmem::find_iter(program, HEADER).find_map(|at| {
            let (length, version) = program.get(at + HEADER_BYTES..)?.split_first()?;
            std::str::from_utf8(version.get(..usize::from(*length))?).ok()?.strip_prefix("go")
        });
        Some(Self {
            go_version: stated.or_else(|| newest_named(program)).unwrap_or_default().to_owned(),
            main: text.lines().next()?.to_owned(),
            settings: settings.map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
            has_header: stated.is_some(),
            times: memmem::find_iter(program, b"Z\0").filter_map(|at| time_before(program, at + 1)).take(TIMES_MAX).collect(),
        })
    }

    /// The value of a setting; empty if there is none.
    pub fn setting(&self, name: &str) -> &str {
        self.settings.get(name).map_or("", String::as_str)
    }
}

/// The runtime keeps its version as a text. Other texts name older versions.
fn newest_named(program: &[u8]) -> Option<&str> {
    let named = |at: usize| {
        let rest = &program[at + "go".len()..];
        let length = rest.iter().take("1.100.100".len()).take_while(|byte| byte.is_ascii_digit() || **byte == b'.').count();
        let text = std::str::from_utf8(&rest[..length]).ok()?;
        Some((text.parse::<semver::Version>().ok()?, text))
    };
    memmem::find_iter(program, b"go1.").filter_map(named).max().map(|(_, text)| text)
}

fn time_before(program: &[u8], end: usize) -> Option<String> {
    let text = std::str::from_utf8(program.get(end.checked_sub(TIME_BYTES)?..end)?).ok()?;
    (text.parse::<Timestamp>().ok()?.to_string() == text).then(|| text.to_owned())
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_program_without_a_header_still_tells_its_version() {
        let lines = b"a.example/b/cmd\nmod\ta.example/b\t(devel)\t\nbuild\tGOOS=plan9\n";
        let program = [b"Z\0go1.9.1 go1.26.1\0go1.27.go 2024-06-01T00:00:00Z\0", START, lines, END, HEADER].concat();
        let info = BuildInfo::of(&program).unwrap();
        assert_eq!((&*info.go_version, &*info.main, info.setting("GOOS"), info.has_header), ("1.26.1", "a.example/b/cmd", "plan9", false));
        assert_eq!(info.times, ["2024-06-01T00:00:00Z"]);
        let readable = (0..program.len()).filter(|length| BuildInfo::of(&program[..*length]).is_some());
        assert_eq!(readable.count(), HEADER.len());
    }
}
