//! Finds the dynamic loader and the libraries of process 1, so that it also starts in a root with an older or another C library.

use std::io;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use super::SUBCOMMAND;

/// The host's files that a dynamically linked program needs.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Loader {
    /// The dynamic loader.
    pub(super) program: PathBuf,
    /// Each library by the name under which the loader looks for it.
    pub(super) libraries: Vec<(String, PathBuf)>,
}

/// Asks the loader of `binary`, as `ldd` does. Returns `None` for a static binary.
pub(super) async fn of(binary: &Path) -> io::Result<Option<Loader>> {
    let mut command = tokio::process::Command::new(binary);
    // A static binary ignores the variable, and ends at once because the subcommand lacks its stage.
    command.arg(SUBCOMMAND).env_clear().env("LD_TRACE_LOADED_OBJECTS", "1").stdin(Stdio::null()).kill_on_drop(true);
    Ok(parse(&String::from_utf8_lossy(&command.output().await?.stdout)))
}

/// Reads lines of the forms `NAME => PATH (ADDRESS)` and `PATH (ADDRESS)`.
fn parse(trace: &str) -> Option<Loader> {
    let (mut program, mut libraries) = (None, Vec::new());
    for (line, _) in trace.lines().filter_map(|line| line.trim().rsplit_once(" (0x")) {
        let (name, path) = line.split_once(" => ").unwrap_or((line, line));
        match name.rsplit_once('/') {
            Some((_, file)) if file.starts_with("ld") => program = Some(PathBuf::from(path)),
            None if path.starts_with('/') => libraries.push((name.to_owned(), PathBuf::from(path))),
            _ => {}
        }
    }
    Some(Loader { program: program?, libraries })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_trace_names_the_loader_and_the_libraries() {
        let trace = "\tlinux-vdso.so.1 (0x01)\n\tlibc.so.6 => /lib/libc.so.6 (0x02)\n\t/lib64/ld-linux-x86-64.so.2 (0x03)\n";
        let libraries = vec![("libc.so.6".to_owned(), "/lib/libc.so.6".into())];
        assert_eq!(parse(trace), Some(Loader { program: "/lib64/ld-linux-x86-64.so.2".into(), libraries }));
        assert_eq!(parse(""), None);
    }
}
