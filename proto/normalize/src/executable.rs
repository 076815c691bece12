//! Classifies members as code or data. A difference in code is graver than one in data.
//!
//! A member is code by its executable bit, its file name, its folder or its first bytes. In doubt it is code: data
//! that is called code costs a reader a look, but code that is called data can hide a backdoor.
//! SPEC normal-form: Code and data.

use quorate_proto::comparison::Executable;
use quorate_proto::machine_code::MachineCode;

use crate::reading::{Kind, Member};

/// Extensions of files that are run, loaded, compiled or sourced.
const EXTENSIONS: [&str; 78] = [
    "a", "asm", "asp", "bash", "bat", "beam", "c", "cc", "cjs", "class", "cmake", "cmd", "com", "cpp", "cs", "csh", "cts", "cu", "cxx",
    "dex", "dll", "dylib", "el", "exe", "fish", "fs", "go", "gyp", "gypi", "h", "hpp", "hs", "htm", "html", "inc", "jar", "java", "jl",
    "js", "jsx", "ko", "kt", "lib", "lua", "m", "mjs", "ml", "mts", "node", "o", "php", "pl", "pm", "ps1", "pth", "pxd", "pxi", "py",
    "pyc", "pyd", "pyi", "pyo", "pyw", "pyx", "pyz", "r", "rb", "rs", "s", "scala", "sh", "so", "sql", "svg", "swift", "ts", "tsx", "wasm",
];

/// Full file names, in lower case, that tools act on when they install, build or start a package.
const FILE_NAMES: [&str; 12] = [
    "binding.gyp",
    "build",
    "cmakelists.txt",
    "configure",
    "dockerfile",
    "entry_points.txt",
    "gemfile",
    "makefile",
    "package.json",
    "rakefile",
    "setup.cfg",
    "wscript",
];

/// Returns `Code` if any of the given members is code.
pub(crate) fn classify<'m, 'a: 'm>(sides: impl IntoIterator<Item = &'m Member<'a>>) -> Executable {
    if sides.into_iter().any(is_code) { Executable::Code } else { Executable::Data }
}

fn is_code(member: &Member<'_>) -> bool {
    match member.kind {
        Kind::Directory | Kind::Archive => false,
        Kind::Special => true,
        Kind::File | Kind::Symlink | Kind::Hardlink => {
            let has_magic = member.content.head.starts_with(b"#!") || MachineCode::of(&member.content.head).is_some();
            member.executable || has_magic || is_code_name(&member.name)
        }
    }
}

fn is_code_name(name: &[u8]) -> bool {
    let lower = String::from_utf8_lossy(name).to_ascii_lowercase();
    let (folder, file) = lower.rsplit_once('/').unwrap_or(("", &lower));
    let is_script_folder = folder.split('/').any(|part| part == "bin" || part == "sbin") || folder.ends_with(".data/scripts");
    // A library may have its version behind the extension: `libx.so.1`.
    let is_versioned_library = file.contains(".so.");
    let extension = file.rsplit_once('.').map_or("", |(_, extension)| extension);
    is_script_folder || is_versioned_library || EXTENSIONS.contains(&extension) || FILE_NAMES.contains(&file)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn code_is_known_by_name() {
        for name in ["a.py", "x.pth", "lib/a.so", "a.so.1.2", "A.PYD", "bin/tool", "p.data/scripts/t", "x-1.dist-info/entry_points.txt"] {
            assert!(is_code_name(name.as_bytes()), "{name}");
        }
        for name in ["README.md", "LICENSE", "x-1.dist-info/METADATA", "x-1.dist-info/RECORD", "data.json", "Cargo.toml"] {
            assert!(!is_code_name(name.as_bytes()), "{name}");
        }
    }
}
