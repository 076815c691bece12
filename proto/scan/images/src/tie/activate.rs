//! Recognises the `activate` script of a virtual environment, which the entry points of many images run.

use quorate_proto::Digest;

/// The digests of the known scripts, without the environment's path and name.
const KNOWN: [&str; 12] = [
    "1f00c65c3fa9982b0fcd0d3a0416dd1d387b3bbf53e18087ccf124409d049713", // Python 3.11.2 of Debian 12
    "b105049a6f7d2d9a0be32ed37add71025647bf440bf28b410b5bfb9c4e851ad5", // Python 3.11.7
    "fa88e515fed5acd6ce470bf5df3ff9b46a7ee364bc050e01595705c332e60555", // Python 3.12.1
    "8b816c9a5dec21de748fff79c7470ef9ce6e9c28dce65f3dd98e431147c67fa3", // Python 3.12.15
    "3d526d0e33c2a5db9116c5c66c5fd9037799d79caabda02cc4684cbfe995329b", // Python 3.13.16, Python 3.14.8
    "b52626439f4089657a6e0756302e66e77fcf18e57e65eec4a9a1942b3681390f", // uv 0.13
    "4effec45493f46b88d6231605869338c6674428b1f5091194b009ad42e3478eb", // uv 0.4.30, uv 0.5.31
    "8d14b82473ea2401bc339260db15bfd4602bdc409f75bf9f62d04115a1fd64b9", // uv 0.7.22
    "60ce379c59b3dab76c0428fc630ba9c668548e3445adb6f0c2d2a38653ffc14c", // uv 0.8.22, uv 0.9.9
    "0d6fa37210b79a2188c1e3a1e0d57daa47d807911a1ae8915990b00610379fe1", // virtualenv 20.26.6, virtualenv 20.31.2
    "daaecdb98663b6438a5f56abaacddc7d09975c2675bec938621a74696a2bf517", // virtualenv 20.35.4
    "adcac2ce6d5e6a2e22225482ad279829c445b0261a0c5f608b85f83108eddba8", // virtualenv 21.19.0
];

/// The text before and after the path or name, in the lines that have one.
const SLOTS: [(&str, &str); 16] = [
    ("VIRTUAL_ENV=", ""),
    ("VIRTUAL_ENV='", "'"),
    ("VIRTUAL_ENV=\"", "\""),
    ("VIRTUAL_ENV=$(cygpath ", ")"),
    ("VIRTUAL_ENV=$(cygpath \"", "\")"),
    ("VIRTUAL_ENV_PROMPT=", ""),
    ("VIRTUAL_ENV_PROMPT=\"", "\""),
    ("VIRTUAL_ENV_PROMPT='(", ") '"),
    ("VIRTUAL_ENV_PROMPT=\"(", ") \""),
    ("PS1='(", ") '\"${PS1:-}\""),
    ("PS1=\"(", ") ${PS1:-}\""),
    ("PS1=\"(\"", "\") ${PS1:-}\""),
    ("if [ \"x", "\" != x ] ; then"),
    ("if [ ! -d ", " ] &&"),
    ("if [ ! -d ", " ]; then"),
    ("echo \"Virtual environment directory\" ", " \"does not exist!\" >&2"),
];

/// Whether this is a known script.
pub(super) fn is_known(text: &str) -> bool {
    let template = text.split('\n').map(without_value).collect::<Vec<_>>().join("\n");
    KNOWN.contains(&&*Digest::of(template.as_bytes()).to_hex())
}

fn without_value(line: &str) -> String {
    let statement = line.trim_start_matches(' ');
    let statement = statement.strip_prefix("export ").unwrap_or(statement);
    let is_plain = |value: &str| value.chars().all(|c| c.is_ascii_alphanumeric() || "._/-".contains(c));
    let fits =
        |(before, after): &(&str, &str)| statement.strip_prefix(before).and_then(|rest| rest.strip_suffix(after)).is_some_and(is_plain);
    let start = &line[..line.len() - statement.len()];
    SLOTS.into_iter().find(fits).map_or_else(|| line.to_owned(), |(before, after)| format!("{start}{before}{after}"))
}
