//! Tells a maintainer how to get a release verified, and anybody how to get a package watched.

use maud::{Html, html};
use quorate_proto::network::WatchList;
use quorate_proto::{PackageType, Purl};

use super::join::Owner;
use super::words;

/// Renders what to do about an honest release that is flagged, held or not verified.
pub(super) fn advice(release: &Purl, owner: &Owner) -> Html {
    let takes_recipe = |kind: &PackageType| matches!(kind, PackageType::Npm | PackageType::Pypi | PackageType::Cargo | PackageType::Maven);
    let recipe = release.kind().filter(takes_recipe).map(|kind| format!(".quorate/{}.toml", kind.as_str()));
    html! {
        section aria-labelledby="maintainers" class="advice" {
            h2 id="maintainers" { "If you maintain this package" }
            p { "If you did not publish this release, revoke your registry tokens and tell the registry. If you did, you can get it verified:" }
            ol {
                li { strong { "Push the tag." } " If the release has no commit in the package's repository, nodes keep looking for one, and check it when it appears." }
                @if let Some(recipe) = recipe { li {
                    strong { "Commit a recipe" } " for your next release if nodes cannot infer its build. Run this command in your repository, on the files that you would upload. "
                    "It shows what differs, and prints the recipe that nodes infer:"
                    pre tabindex="0" { code { "quorate publish check FILE" } }
                    "Commit and push what that recipe lacks as " code { (recipe) } ", for example a step that you run by hand:"
                    pre tabindex="0" { code { "version = 1\n\n[[build]]\nrun = \"./generate.sh\"" } }
                    "An attacker could write a recipe too, so a new or changed one counts only after the release's cooldown."
                } }
                li { strong { "Ask for an approval" } " if a difference or a risk signal is intended. It counts for users whose policy trusts its signer. " (owner.contact()) }
            }
        }
    }
}

/// Renders the page of a package about which the network knows nothing.
pub(super) fn unknown(package: &Purl, owner: &Owner) -> Html {
    html! {
        section class="message" {
            h1 class="break" { "No operator has checked " (words::package(package).0) }
            p { "That does not mean that it is safe or unsafe. If you have mistyped its name, search for it above." }
            (how_to_watch(Some(package), owner))
        }
    }
}

/// Renders how to get a package watched, and how to check it meanwhile.
pub(super) fn how_to_watch(package: Option<&Purl>, owner: &Owner) -> Html {
    let package = package.map(Purl::without_version).filter(|package| WatchList::takes(package).is_ok());
    let is_listed = package.as_ref().is_some_and(|package| owner.list.packages.contains(package));
    // A canonical package URL has no quotation mark.
    let named =
        package.as_ref().map_or_else(|| "pkg:npm/NAME".to_owned(), |package| format!("'{}'", words::plain(&package.to_string(), 300)));
    html! {
        h2 { "Get it watched" }
        @if is_listed { p { "It is on the watch list, so its newest release will appear here once the nodes have reached it." } } @else {
            p { "Nodes check every new release of the packages on the watch list. Ask the network's owner to run this command. " (owner.contact()) }
            pre tabindex="0" { code { "quorate-coordinator watch add " (named) } }
        }
        p { "Meanwhile, you can compare it with its source on your own machine:" }
        pre tabindex="0" { code { "quorate scan " (named) } }
    }
}
