//! The short list of files that need no package. Every other file may run, or steer a program.

/// The endings of text for people, pictures, fonts, style sheets, tables and certificates.
const ENDINGS: [&str; 22] = [
    "crt", "css", "csv", "gif", "ico", "jpeg", "jpg", "lock", "log", "map", "md", "mo", "otf", "pdf", "pem", "png", "rst", "ttf", "txt",
    "webp", "woff", "woff2",
];

/// The folders in which package managers keep their records and caches.
const FOLDERS: [&str; 17] = [
    "etc/apk/",
    "etc/ssl/certs/",
    "lib/apk/db/",
    "usr/lib/apk/db/",
    "usr/lib/locale/",
    "usr/share/doc/",
    "usr/share/man/",
    "usr/share/mime/",
    "var/cache/apt/",
    "var/cache/debconf/",
    "var/cache/fontconfig/",
    "var/cache/ldconfig/",
    "var/lib/apt/",
    "var/lib/dpkg/",
    "var/lib/pam/",
    "var/lib/systemd/",
    "var/lib/ucf/",
];

/// The same below any folder.
const INNER_FOLDERS: [&str; 5] = ["/.cache/pip/", "/.npm/_cacache/", "/.npm/_logs/", ".dist-info/", ".egg-info/"];

/// The tables in `/etc` that installing a package or adding a user writes. A backup has `-` after the name.
const TABLES: [&str; 21] = [
    "ca-certificates.conf",
    "debian_version",
    "fstab",
    "group",
    "gshadow",
    "hostname",
    "hosts",
    "ld.so.cache",
    "inputrc",
    "locale.gen",
    "localtime",
    "machine-id",
    "motd",
    "networks",
    "passwd",
    "resolv.conf",
    "shadow",
    "shells",
    "subgid",
    "subuid",
    "timezone",
];

/// What tools leave in a project or a virtual environment.
const NAMES: [&str; 4] = [".gitignore", "CACHEDIR.TAG", "LICENSE", "pyvenv.cfg"];

/// The scripts with which a person enters a virtual environment in another shell than `sh`.
const ACTIVATORS: [&str; 7] =
    ["Activate.ps1", "activate.bat", "activate.csh", "activate.fish", "activate.nu", "activate.ps1", "activate.xsh"];

/// Whether a file at this path needs no explanation, unless its mode or its bytes say that it can run.
pub(super) fn is_inert(path: &str) -> bool {
    let (folder, name) = path.rsplit_once('/').unwrap_or(("", path));
    let ending = name.rsplit_once('.').map_or_default(|(_, ending)| ending.to_ascii_lowercase());
    // Programs read whole folders in `/etc`, whatever the names are.
    let is_data = ENDINGS.contains(&&*ending) && !(path.starts_with("etc/") && folder.split('/').any(is_read_whole));
    let is_for_entering = ACTIVATORS.contains(&name) || matches!(name, "deactivate.bat" | "deactivate.csh" | "pydoc.bat");
    is_data
        || NAMES.contains(&name)
        || path == "etc/python3/debian_config"
        || path.ends_with("/.yarn/install-state.gz")
        || FOLDERS.iter().any(|known| path.starts_with(known))
        || INNER_FOLDERS.iter().any(|known| path.contains(known))
        || (folder == "etc" && TABLES.contains(&name.trim_end_matches('-')))
        || (folder.ends_with("/bin") && !folder.starts_with("usr/") && is_for_entering)
        || super::written::is_record(path)
}

fn is_read_whole(folder: &str) -> bool {
    folder.rsplit('.').next() == Some("d")
}
