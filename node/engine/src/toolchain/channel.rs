//! Finds the address of conda-forge: in the node's configuration, in the machine's conda configuration, or the default of
//! the library `rattler_conda_types`. No conda has to be installed.

use std::collections::BTreeMap;
use std::path::PathBuf;

use quorate_registries::address::{AddressError, parse, with_slash};
use rattler_conda_types::ChannelConfig;
use serde::Deserialize;
use url::Url;

/// The only channel whose packages are used.
pub(super) const NAME: &str = "conda-forge";
/// Variables that replace `channel_alias` of the files.
const ALIAS_VARIABLES: [&str; 2] = ["MAMBA_CHANNEL_ALIAS", "CONDA_CHANNEL_ALIAS"];
/// Variables that name one more file.
const FILE_VARIABLES: [&str; 2] = ["MAMBARC", "CONDARC"];
/// Files of the user and of the machine. The first has priority.
const USER_FILES: [&str; 4] = [".mambarc", ".condarc", ".conda/.condarc", ".config/conda/.condarc"];
const MACHINE_FILES: [&str; 2] = ["/etc/conda/.condarc", "/etc/conda/condarc"];

/// The settings of a `.condarc` that say where a channel is.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Settings {
    channels: Option<Vec<String>>,
    mirrored_channels: Option<BTreeMap<String, Vec<String>>>,
    custom_channels: Option<BTreeMap<String, String>>,
    channel_alias: Option<String>,
}

/// The folder of the channel, which has a folder for each platform.
pub(super) fn address(configured: Option<&str>) -> Result<Url, AddressError> {
    if let Some(text) = configured {
        return parse(text, "the configuration").map(with_slash);
    }
    let default = || below(ChannelConfig::default_with_root_dir("/".into()).channel_alias.as_str());
    parse(&named_by(&of_this_machine()).unwrap_or_else(default), "conda's configuration").map(with_slash)
}

fn of_this_machine() -> Vec<Settings> {
    let channel_alias = ALIAS_VARIABLES.iter().find_map(|name| std::env::var(name).ok().filter(|text| !text.is_empty()));
    let named = FILE_VARIABLES.iter().filter_map(std::env::var_os).map(PathBuf::from);
    let of_user = std::env::home_dir().into_iter().flat_map(|home| USER_FILES.map(|name| home.join(name)));
    let read = |path: PathBuf| {
        let text = std::fs::read_to_string(&path).ok()?;
        // The error would quote the file, which may have a password.
        let warn = |_| tracing::warn!(file = %path.display(), "conda's configuration is not valid YAML, and is ignored");
        serde_saphyr::from_str::<Option<Settings>>(&text).map_err(warn).ok().flatten()
    };
    let files = named.chain(of_user).chain(MACHINE_FILES.map(PathBuf::from)).filter_map(read);
    std::iter::once(Settings { channel_alias, ..Settings::default() }).chain(files).collect()
}

/// A setting for this channel has priority over the alias of all channels.
fn named_by(all: &[Settings]) -> Option<String> {
    let own = |settings: &Settings| {
        let is_ours = |text: &&String| text.starts_with("http") && text.trim_end_matches('/').ends_with(&format!("/{NAME}"));
        let mirror = settings.mirrored_channels.as_ref().and_then(|mirrors| mirrors.get(NAME)?.first());
        let listed = settings.channels.iter().flatten().find(is_ours);
        mirror.or(listed).cloned().or_else(|| Some(below(settings.custom_channels.as_ref()?.get(NAME)?)))
    };
    all.iter().find_map(own).or_else(|| all.iter().find_map(|settings| settings.channel_alias.as_deref().map(below)))
}

fn below(server: &str) -> String {
    format!("{}/{NAME}", server.trim_end_matches('/'))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_setting_for_the_channel_has_priority_over_the_alias() {
        let alias = "channel_alias: https://alias.example/\nssl_verify: true\n";
        for (files, expected) in [
            (["channels: [conda-forge, 'https://a.example/other']", "channels:"], None),
            (["channels: [conda-forge]", alias], Some("https://alias.example/conda-forge")),
            ([alias, "channels:\r\n  - https://a.example/x/conda-forge/\r\n"], Some("https://a.example/x/conda-forge/")),
            ([alias, "custom_channels: {conda-forge: 'https://a.example/x'}"], Some("https://a.example/x/conda-forge")),
            (["mirrored_channels: {conda-forge: ['https://a.example/cf']}", alias], Some("https://a.example/cf")),
        ] {
            assert_eq!(named_by(&files.map(|text| serde_saphyr::from_str(text).unwrap())).as_deref(), expected, "{files:?}");
        }
    }
}
