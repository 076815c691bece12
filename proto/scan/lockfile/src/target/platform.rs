//! An operating system with a processor, and the words that Python and npm have for it.

use std::fmt;
use std::str::FromStr;

/// Stands for the newest version of a system or C library, which runs the files of all older ones.
const NEWEST: u16 = 99;

/// Processors: the name on Linux, that of npm, and other spellings.
const CPUS: [(&str, &str, &[&str]); 8] = [
    ("x86_64", "x64", &["amd64"]),
    ("aarch64", "arm64", &[]),
    ("i686", "ia32", &["x86", "i386", "386"]),
    ("armv7l", "arm", &["armv7"]),
    ("ppc64le", "ppc64", &["powerpc64le"]),
    ("s390x", "s390x", &[]),
    ("riscv64", "riscv64", &["riscv64gc"]),
    ("loongarch64", "loong64", &[]),
];

/// A kind of machine that packages are installed on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Platform {
    pub(super) system: System,
    /// The processor's name on Linux.
    pub(super) cpu: &'static str,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum System {
    /// Linux with this minor version of glibc 2.
    Glibc(u16),
    /// Linux with this minor version of musl 1.
    Musl(u16),
    /// macOS with this major and minor version.
    Macos(u16, u16),
    Windows,
}

/// A text that names no platform.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("expected a platform such as linux-x86_64, linux-aarch64-musl, manylinux_2_28_x86_64, macos-14-arm64 or windows-x86_64")]
pub struct UnknownPlatform;

/// Reads the platform tags of wheels, the target names of uv and Rust, and the names of npm and Docker.
impl FromStr for Platform {
    type Err = UnknownPlatform;

    fn from_str(text: &str) -> Result<Self, UnknownPlatform> {
        let text = text.to_ascii_lowercase().replace("x86_64", "amd64").replace("x86-64", "amd64");
        let (mut names, mut numbers, mut cpus) = (Vec::new(), Vec::new(), Vec::new());
        for word in text.split(['-', '_', '/', '.']) {
            let cpu = CPUS.iter().find(|(linux, npm, others)| *linux == word || *npm == word || others.contains(&word));
            match (cpu, word.parse::<u16>()) {
                (Some((cpu, ..)), _) => cpus.push(*cpu),
                (None, Ok(number)) if number <= NEWEST => numbers.push(number),
                _ if ["unknown", "pc", "apple", "msvc", "gnu", "glibc"].contains(&word) => {}
                _ => names.push(word),
            }
        }
        let system = match (&names[..], &numbers[..]) {
            (["linux" | "manylinux"], []) => System::Glibc(NEWEST),
            (["linux" | "manylinux"], &[2, minor]) => System::Glibc(minor),
            (["manylinux1"], []) => System::Glibc(5),
            (["manylinux2010"], []) => System::Glibc(12),
            (["manylinux2014"], []) => System::Glibc(17),
            (["linux", "musl"] | ["musllinux"], []) => System::Musl(NEWEST),
            (["linux", "musl"] | ["musllinux"], &[1, minor]) => System::Musl(minor),
            (["macos" | "macosx" | "darwin"], []) => System::Macos(NEWEST, 0),
            (["macos" | "macosx" | "darwin"], &[10, minor, ..]) => System::Macos(10, minor),
            (["macos" | "macosx" | "darwin"], &[major @ 11..=NEWEST, ..]) => System::Macos(major, 0),
            (["windows" | "win" | "win32"], []) => System::Windows,
            _ => return Err(UnknownPlatform),
        };
        let cpu = match (&cpus[..], system) {
            (&[cpu], _) => cpu,
            ([], System::Macos(..)) => "aarch64",
            ([], _) if names == ["win32"] => "i686",
            ([], _) => "x86_64",
            _ => return Err(UnknownPlatform),
        };
        Ok(Self { system, cpu })
    }
}

/// Writes the form that `--platform` takes.
impl fmt::Display for Platform {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let cpu = self.cpu;
        match self.system {
            System::Glibc(NEWEST) => write!(f, "linux-{cpu}"),
            System::Glibc(minor) => write!(f, "linux-{cpu}-glibc-2.{minor}"),
            System::Musl(NEWEST) => write!(f, "linux-{cpu}-musl"),
            System::Musl(minor) => write!(f, "linux-{cpu}-musl-1.{minor}"),
            System::Macos(NEWEST, _) => write!(f, "macos-{}", self.machine()),
            System::Macos(major, minor) => write!(f, "macos-{major}.{minor}-{}", self.machine()),
            System::Windows => write!(f, "windows-{cpu}"),
        }
    }
}

impl Platform {
    /// npm's `os`, which is Python's `sys_platform` too.
    pub(super) const fn os(self) -> &'static str {
        match self.system {
            System::Glibc(_) | System::Musl(_) => "linux",
            System::Macos(..) => "darwin",
            System::Windows => "win32",
        }
    }

    pub(super) fn npm_cpu(self) -> &'static str {
        CPUS.iter().find(|(linux, ..)| *linux == self.cpu).map_or(self.cpu, |(_, npm, _)| npm)
    }

    pub(super) const fn npm_libc(self) -> Option<&'static str> {
        match self.system {
            System::Glibc(_) => Some("glibc"),
            System::Musl(_) => Some("musl"),
            System::Macos(..) | System::Windows => None,
        }
    }

    /// Python's `platform_machine`.
    pub(super) fn machine(self) -> &'static str {
        match (self.system, self.cpu) {
            (System::Macos(..), "aarch64") => "arm64",
            (System::Windows, "aarch64") => "ARM64",
            (System::Windows, "x86_64") => "AMD64",
            (System::Windows, "i686") => "x86",
            (_, cpu) => cpu,
        }
    }

    /// The platform tags of the wheels that it runs, the best first.
    pub(super) fn tags(self) -> Vec<String> {
        let (cpu, mut tags) = (self.cpu, Vec::new());
        match self.system {
            System::Glibc(newest) => {
                let oldest = if matches!(cpu, "x86_64" | "i686") { 5 } else { 17 };
                for minor in (oldest..=newest).rev() {
                    tags.push(format!("manylinux_2_{minor}_{cpu}"));
                    let former = [(17, "2014"), (12, "2010"), (5, "1")].into_iter().find(|(same, _)| *same == minor);
                    tags.extend(former.map(|(_, name)| format!("manylinux{name}_{cpu}")));
                }
                tags.push(format!("linux_{cpu}"));
            }
            System::Musl(newest) => {
                tags.extend((0..=newest).rev().map(|minor| format!("musllinux_1_{minor}_{cpu}")));
                tags.push(format!("linux_{cpu}"));
            }
            System::Macos(major, minor) => {
                let old = (4..=if major == 10 { minor } else { 16 }).rev().map(|minor| (10, minor));
                for (major, minor) in (11..=major).rev().map(|major| (major, 0)).chain(old) {
                    let formats: &[&str] = match (cpu, major) {
                        ("aarch64", 10) => &["universal2"],
                        ("aarch64", _) => &["arm64", "universal2"],
                        _ => &[cpu, "intel", "fat64", "fat32", "universal2", "universal"],
                    };
                    tags.extend(formats.iter().map(|format| format!("macosx_{major}_{minor}_{format}")));
                }
            }
            System::Windows if cpu == "i686" => tags.push("win32".to_owned()),
            System::Windows => tags.push(format!("win_{}", self.machine().to_ascii_lowercase())),
        }
        tags
    }
}
