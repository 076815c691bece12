//! The head that all web pages share.

use maud::{Html, html};

/// Forbids browsers to load or run anything, in case an escape is ever missing.
pub const CONTENT_POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'; img-src data:; base-uri 'none'; form-action 'none'";

/// Renders the `head` element. `style` is not escaped. A page that is saved as a file has no HTTP headers, so it needs `content_policy`.
pub fn head(title: &str, style: &str, content_policy: Option<&str>) -> Html {
    html! {
        head {
            meta charset="utf-8";
            meta name="viewport" content="width=device-width, initial-scale=1";
            meta name="color-scheme" content="light dark";
            @if let Some(policy) = content_policy { meta http-equiv="Content-Security-Policy" content=(policy); }
            title { (title) }
            link rel="icon" href="data:,";
            style { (Html::from_already_escaped(style.to_owned())) }
        }
    }
}
