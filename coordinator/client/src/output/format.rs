//! The values of `--format`, and the commands that take each of them.

use clap::ValueEnum as _;
use clap::builder::{PossibleValuesParser, TypedValueParser};

/// The value of `--format`. Its variants have no doc comments: with them clap prints four lines for each option.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum FormatName {
    Human,
    Json,
    Html,
    #[value(hide = true)]
    Sigstore,
    #[value(hide = true)]
    Sarif,
    #[value(hide = true)]
    Junit,
    #[value(hide = true)]
    Markdown,
    #[value(hide = true)]
    Csv,
    #[value(hide = true)]
    Osv,
    #[value(hide = true)]
    Openvex,
    #[value(hide = true)]
    Cyclonedx,
}

/// Refuses a format that only one command has.
#[derive(Clone, Copy, Debug, thiserror::Error)]
pub(crate) enum ForeignFormat {
    #[error("`--format html` is for `diff --files` only: use `human` or `json`")]
    Html,
    #[error("`--format sigstore` is for `export bundle` only: use `human` or `json`")]
    Sigstore,
    #[error("this format is for `scan` only: use `human` or `json`")]
    Report,
    #[error("this format is for `incident affected` only: use `human` or `json`")]
    List,
    #[error("this format is for `scan` and `incident affected` only: use `human` or `json`")]
    Table,
    #[error("this command does not have this format: use human, json, sarif, junit, markdown or csv")]
    NotOfAudit,
}

/// The formats of `compare`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReportFormat {
    /// Text for people.
    Human,
    /// JSON for programs.
    Json,
    /// A web page.
    Html,
}

/// The formats that every command can print.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Format {
    /// Text for people.
    Human,
    /// JSON for programs.
    Json,
}

impl FormatName {
    /// The format, for most commands.
    pub(crate) const fn plain(self) -> Result<Format, ForeignFormat> {
        match self {
            Self::Human => Ok(Format::Human),
            Self::Json => Ok(Format::Json),
            Self::Html => Err(ForeignFormat::Html),
            Self::Sigstore => Err(ForeignFormat::Sigstore),
            Self::Sarif | Self::Junit => Err(ForeignFormat::Report),
            Self::Osv | Self::Openvex | Self::Cyclonedx => Err(ForeignFormat::List),
            Self::Markdown | Self::Csv => Err(ForeignFormat::Table),
        }
    }

    /// A parser that accepts only the formats of [`Self::of_audit`], and lists them in its errors.
    pub(crate) fn report_parser() -> impl TypedValueParser<Value = Self> {
        let formats = Self::value_variants().iter().filter(|format| format.of_audit().is_ok());
        let names = formats.filter_map(Self::to_possible_value).map(|name| name.hide(false));
        PossibleValuesParser::new(names).try_map(|name| Self::from_str(&name, false))
    }

    /// The `--format` of `audit`. It replaces the global option, so that the help lists all formats of that command in one place.
    pub(crate) fn audit_option() -> clap::Arg {
        // The formats of other commands are parsed too, so that `of_audit` can refuse them with its own message.
        let names = Self::value_variants().iter().filter_map(|format| Some(format.to_possible_value()?.hide(format.of_audit().is_err())));
        let parser = PossibleValuesParser::new(names).try_map(|name| Self::from_str(&name, false));
        let option = clap::Arg::new("format").long("format").value_name("FORMAT").value_parser(parser).default_value("human");
        let help = "Report format: human, json, sarif, junit, markdown or csv [default: human]";
        option.help(help).hide_possible_values(true).hide_default_value(true)
    }

    /// The format, for `scan` and `audit`.
    pub(crate) fn of_audit(self) -> Result<quorate_report::Format, ForeignFormat> {
        use quorate_report::Format;
        Ok(match self {
            Self::Human => Format::Human,
            Self::Json => Format::Json,
            Self::Sarif => Format::Sarif,
            Self::Junit => Format::Junit,
            Self::Markdown => Format::Markdown,
            Self::Csv => Format::Csv,
            Self::Html | Self::Sigstore | Self::Osv | Self::Openvex | Self::Cyclonedx => return Err(ForeignFormat::NotOfAudit),
        })
    }

    /// The format, for `compare`.
    pub(crate) fn of_report(self) -> Result<ReportFormat, ForeignFormat> {
        if self == Self::Html {
            return Ok(ReportFormat::Html);
        }
        self.plain().map(|format| match format {
            Format::Human => ReportFormat::Human,
            Format::Json => ReportFormat::Json,
        })
    }
}
