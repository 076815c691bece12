//! Recognises the scripts that pnpm 8 to 10 write into `node_modules/.bin`, where npm makes links.

use super::written::whole;
use crate::layer::Content;

const START: &str = r#"#!/bin/sh
basedir=$(dirname "$(echo "$0" | sed -e 's,\\,/,g')")

case `uname` in
"#;

/// The ways in which the script goes on.
const CASES: [&str; 2] = [
    r#"    *CYGWIN*) basedir=`cygpath -w "$basedir"`;;
esac

"#,
    r#"    *CYGWIN*|*MINGW*|*MSYS*)
        if command -v cygpath > /dev/null 2>&1; then
            basedir=`cygpath -w "$basedir"`
        fi
    ;;
esac

"#,
];

const SEARCH: &str = r#"if [ -z "$NODE_PATH" ]; then
  export NODE_PATH="{}"
else
  export NODE_PATH="{}:$NODE_PATH"
fi
"#;

/// The ways in which it ends: for a script of Node, and for a program.
const ENDS: [&str; 2] = [
    r#"if [ -x "$basedir/node" ]; then
  exec "$basedir/node"  "$basedir/../{}" "$@"
else
  exec node  "$basedir/../{}" "$@"
fi
"#,
    r#""$basedir/../{}"   "$@"
exit $?
"#,
];

/// The path of the file that a script of pnpm starts. `None` for any other file.
pub(super) fn target(path: &str, content: &Content) -> Option<String> {
    let (folder, _) = path.rsplit_once('/').filter(|(folder, _)| folder.ends_with("node_modules/.bin"))?;
    let rest = whole(content)?.strip_prefix(START)?;
    let rest = CASES.iter().find_map(|case| rest.strip_prefix(case))?;
    let (search, rest) = filled(SEARCH, rest).map_or((None, rest), |(search, rest)| (Some(search), rest));
    let (target, _) = ENDS.iter().filter_map(|end| filled(end, rest)).find(|(_, rest)| rest.is_empty())?;
    // Every file in such a folder needs an explanation.
    let is_of_store =
        |folder: &str| folder.contains("/node_modules/.pnpm/") && folder.ends_with("/node_modules") && !folder.contains("/../");
    search.is_none_or(|search| search.split(':').all(is_of_store)).then(|| format!("{folder}/../{target}"))
}

/// The plain value that stands for each `{}` of a template at the start of a text, and the rest of the text.
fn filled<'t>(template: &str, text: &'t str) -> Option<(&'t str, &'t str)> {
    let (value, _) = text.strip_prefix(template.split_once("{}")?.0)?.split_once('"')?;
    let is_plain = value.chars().all(|c| c.is_ascii_alphanumeric() || "._-+=@/:".contains(c));
    Some((value, text.strip_prefix(&template.replace("{}", value)).filter(|_| is_plain)?))
}
