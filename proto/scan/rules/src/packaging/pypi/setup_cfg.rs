//! Parses `setup.cfg` by the rules of Python's `configparser`.

/// One option with its value.
pub(super) struct ConfigOption<'a> {
    pub(super) section: &'a str,
    /// The key in lower case. A line that is not an option becomes a key without a value.
    pub(super) key: String,
    /// The trimmed lines of the value. The first is empty if the value begins on the line after the key.
    pub(super) lines: Vec<&'a str>,
}

/// Lists the options of all sections, in the order of the file.
pub(super) fn parse(text: &str) -> Vec<ConfigOption<'_>> {
    let mut options: Vec<ConfigOption<'_>> = Vec::new();
    let mut section = "";
    // The indentation of the current option. Lines that are indented further continue its value.
    let mut option_indent = None;
    for line in text.split(['\n', '\r']) {
        let content = line.trim();
        if content.is_empty() || content.starts_with(['#', ';']) {
            continue;
        }
        let indent = line.chars().take_while(|c| c.is_whitespace()).count();
        if let Some(option) = options.last_mut().filter(|_| option_indent.is_some_and(|own| indent > own)) {
            option.lines.push(content);
        } else if let Some((name, _)) = content.strip_prefix('[').and_then(|rest| rest.rsplit_once(']')) {
            section = name;
            option_indent = None;
        } else {
            let (key, value) = content.split_once(['=', ':']).unwrap_or((content, ""));
            options.push(ConfigOption { section, key: key.trim_end().to_lowercase(), lines: vec![value.trim_start()] });
            option_indent = Some(indent);
        }
    }
    options
}

impl<'a> ConfigOption<'a> {
    /// Whether this is the given option. setuptools accepts dashes in place of underscores.
    pub(super) fn is(&self, section: &str, key: &str) -> bool {
        self.section == section && self.key.replace('-', "_") == key
    }

    /// Splits the value into list items. As in setuptools, a single line is split at `separator`, and a longer value has one item per line.
    pub(super) fn items(&self, separator: char) -> Vec<&'a str> {
        match self.lines[..] {
            [line] => line.split(separator).collect(),
            _ => self.lines.clone(),
        }
    }

    /// The paths after `file:`. Returns `None` if the value does not begin with that directive.
    pub(super) fn files(&self) -> Option<Vec<&'a str>> {
        let mut lines = self.lines.iter().copied().filter(|line| !line.is_empty());
        let first = lines.next()?.strip_prefix("file:")?;
        Some([first].into_iter().chain(lines).flat_map(|line| line.split(',')).map(str::trim).collect())
    }
}
