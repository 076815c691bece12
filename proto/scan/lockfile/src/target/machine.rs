//! Finds the target that a user means: what the options name, and this machine for the rest.

use std::collections::BTreeSet;
use std::env::consts::{ARCH, OS};
use std::path::Path;

use super::{Platform, Python, Target};
use crate::project::{Item, Open};

/// The user's options.
#[derive(Debug, Clone, Copy)]
pub struct Wish<'a> {
    /// The platforms. None stands for this machine.
    pub platforms: &'a [Platform],
    /// A version of Python, or an interpreter.
    pub python: Option<&'a str>,
}

/// The ways to ask this machine.
#[derive(Clone, Copy)]
pub struct Machine<'a> {
    /// Runs a program with one argument.
    pub run: &'a dyn Fn(&str, &str) -> std::io::Result<std::process::Output>,
    /// Opens a file.
    pub open: Open<'a>,
}

/// The value of `--python` is of no use.
#[derive(Debug, thiserror::Error)]
#[error("`{0}` is neither a version of Python 3, such as 3.12, nor a CPython interpreter: for other interpreters, pass --all-files")]
pub struct UnknownPython(String);

impl Target {
    /// The target for these packages. Adds a note for people if it has to be wider than one machine.
    pub fn find(wish: Wish<'_>, items: &[Item], machine: Machine<'_>, notes: &mut Vec<String>) -> Result<Self, UnknownPython> {
        let platforms = if wish.platforms.is_empty() { machine.platforms() } else { wish.platforms.to_vec() };
        if platforms.is_empty() {
            notes.push(format!("all files are judged, because the files for {OS} on {ARCH} cannot be told apart"));
        }
        let of_python = items.iter().filter(|item| super::is_python(&item.entry));
        let ranges: BTreeSet<_> = of_python.map(|item| item.entry.installation.requires_python.as_deref()).collect();
        let pythons = match wish.python {
            _ if ranges.is_empty() => BTreeSet::new(),
            Some(text) => [Python::of_version(text).or_else(|| machine.ask(text)).ok_or_else(|| UnknownPython(text.to_owned()))?].into(),
            None => {
                let own = machine.python();
                ranges.into_iter().flat_map(|range| allowed(own, range)).collect()
            }
        };
        if pythons.len() > 1 {
            notes.push("this machine has no Python that the project allows, so the files of several count: pass --python".to_owned());
        }
        Ok(Self::new(platforms, pythons.into_iter().collect()))
    }
}

/// The machine's Python if the project allows it. Else the installer finds another one, which may be any that is allowed.
fn allowed(own: Option<Python>, range: Option<&str>) -> Vec<Python> {
    let is_allowed = |python: &Python| range.is_none_or(|range| python.is_in(range));
    let allowed: Vec<_> = own.filter(is_allowed).map_or_else(|| Python::usual().filter(is_allowed).collect(), |own| vec![own]);
    if allowed.is_empty() { Python::usual().collect() } else { allowed }
}

impl Machine<'_> {
    /// This machine's platform. Both kinds of Linux if its C library does not tell.
    fn platforms(self) -> Vec<Platform> {
        let versions = match OS {
            "linux" => self.libc().map_or_else(|| vec!["glibc".to_owned(), "musl".to_owned()], |libc| vec![libc]),
            "macos" => self.output("sw_vers", "-productVersion").into_iter().collect(),
            _ => return format!("{OS}-{ARCH}").parse().into_iter().collect(),
        };
        versions.iter().filter_map(|version| format!("{OS}-{ARCH}-{}", version.trim()).parse().ok()).collect()
    }

    /// `glibc-2.36` or `musl-1.2`.
    fn libc(self) -> Option<String> {
        let text = self.output("ldd", "--version")?;
        let (name, line) = if text.starts_with("musl") { ("musl", 1) } else { ("glibc", 0) };
        let mut numbers = text.lines().nth(line)?.rsplit(' ').next()?.split('.').map(|number| number.parse::<u16>().ok());
        Some(format!("{name}-{}.{}", numbers.next()??, numbers.next()??))
    }

    /// The version that uv and pyenv would use in this folder.
    fn python(self) -> Option<Python> {
        let pinned = (self.open)(Path::new(".python-version")).ok().and_then(|bytes| crate::text::decode(&bytes));
        let pinned = pinned.and_then(|text| text.lines().find_map(|line| Python::of_version(line.trim())));
        pinned.or_else(|| self.ask("python3")).or_else(|| self.ask("python"))
    }

    fn ask(self, interpreter: &str) -> Option<Python> {
        Python::of_banner(&self.output(interpreter, "-VV")?)
    }

    /// musl's `ldd` prints its version as an error.
    fn output(self, program: &str, argument: &str) -> Option<String> {
        let output = (self.run)(program, argument).ok()?;
        String::from_utf8(if output.stdout.is_empty() { output.stderr } else { output.stdout }).ok()
    }
}
