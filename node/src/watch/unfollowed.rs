//! Describes the entries of watch lists that the node does not follow, for `doctor` and `/readyz`.

use quorate_proto::network::WatchList;
use quorate_registries::private;

use super::settings::{Kind, WatchConfig};
use super::source::{Places, follows_network};

/// Returns every reason for which a node with these settings would leave entries out.
pub async fn before_start(list: &WatchList, places: &Places) -> Vec<String> {
    let mut reasons = by_settings(Some(list), &places.watch);
    reasons.extend(over_limit(list, &places.watch));
    for kind in Kind::ALL {
        let is_wanted = list.packages.iter().any(|package| Kind::of(package) == Some(kind))
            || (list.registries.contains(&kind) && places.watch.network_registries.contains(&kind));
        if is_wanted && matches!(follows_network(kind, places).await, Ok(false)) {
            reasons.push(in_private_registry(kind));
        }
    }
    reasons
}

/// Returns the reasons that need no registry's address. A limit that the operator has chosen is not among them.
pub(crate) fn by_settings(list: Option<&WatchList>, watch: &WatchConfig) -> Vec<String> {
    let listed = list.into_iter().flat_map(|list| &list.packages).filter(|package| watch.keeps_from_network(package));
    let private = watch.packages.iter().filter(|package| private::covers(package)).chain(listed).count();
    let private = (private > 0).then(|| format!("watch lists have private names, which are not followed: remove those {private} entries"));
    private.into_iter().collect()
}

pub(super) fn in_private_registry(kind: Kind) -> String {
    format!(
        "the network's list is not followed in the private registry of {}: if all of its packages are public, set `watch.network_in_private`",
        kind.as_str()
    )
}

pub(crate) fn over_limit(list: &WatchList, watch: &WatchConfig) -> Option<String> {
    let listed = list.packages.len();
    (listed > watch.network_max)
        .then(|| format!("only {} of the network's {listed} entries are followed: raise `watch.network_max`", watch.network_max))
}
