//! The judges, and how they are installed and run.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

/// A judge.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Judge {
    /// `PyPI`: reads tiles and proofs, verifies checkpoints, cosignatures.
    AicsTlog,
    /// `PyPI`: a witness over HTTP.
    AicsWitness,
    /// `PyPI`: reads tiles, checkpoints and cosignatures.
    TlogScales,
    /// Go's checksum database.
    Sumdb,
    /// Go: checkpoints, tlog-policy, tlog-proof.
    Formats,
    /// `PyPI`: DSSE envelopes.
    Securesystemslib,
    /// `PyPI`: statements and predicates.
    InTotoAttestation,
    /// `PyPI`: layouts and links.
    InToto,
    /// `PyPI`: figures in the `OpenMetrics` format.
    PrometheusClient,
    /// Go: figures in the Prometheus text format.
    Metrics,
    /// Go: dashboards of Grafana.
    Board,
    /// Go: Sigstore bundles.
    SigstoreGo,
    /// npm: Sigstore bundles.
    SigstoreVerify,
    /// Go: SLSA verification summaries.
    SlsaVerifier,
}

/// The answer of a judge.
#[derive(Clone, Debug)]
pub(crate) struct Said {
    pub(crate) accepts: bool,
    pub(crate) words: String,
}

impl Judge {
    /// Returns the judge if it is installed. Otherwise prints `SKIPPED` with the reason.
    pub(crate) fn summon(self) -> Option<Self> {
        let missing = missing();
        let lacks = missing.lines().find(|line| line.split(':').next().unwrap_or_default().split(", ").any(|name| name == self.name()));
        match lacks {
            Some(line) => {
                eprintln!("SKIPPED: {}: {line}", self.name());
                None
            }
            None => Some(self),
        }
    }

    const fn name(self) -> &'static str {
        match self {
            Self::AicsTlog => "aics-tlog",
            Self::AicsWitness => "aics-witness",
            Self::TlogScales => "tlog-scales",
            Self::Sumdb => "sumdb",
            Self::Formats => "formats",
            Self::Securesystemslib => "securesystemslib",
            Self::InTotoAttestation => "in-toto-attestation",
            Self::InToto => "in-toto",
            Self::PrometheusClient => "prometheus-client",
            Self::Metrics => "metrics",
            Self::Board => "board",
            Self::SigstoreGo => "sigstore-go",
            Self::SigstoreVerify => "sigstore-verify",
            Self::SlsaVerifier => "slsa-verifier",
        }
    }

    /// Returns the command that runs the judge, without arguments.
    pub(crate) fn command(self) -> Command {
        let (python, script) = (folder().join("python/bin"), |name: &str| assets().join(name));
        let mut command = match self {
            Self::AicsTlog => Command::new(python.join("aics-tlog")),
            Self::AicsWitness => Command::new(python.join("aics-witness")),
            Self::InToto => Command::new(python.join("in-toto-verify")),
            Self::TlogScales | Self::Securesystemslib | Self::InTotoAttestation | Self::PrometheusClient => {
                Command::new(python.join("python"))
            }
            Self::SigstoreVerify => Command::new("node"),
            Self::SlsaVerifier => Command::new(self.name()),
            Self::Sumdb | Self::Formats | Self::Metrics | Self::Board | Self::SigstoreGo => {
                Command::new(folder().join("go/bin").join(self.name()))
            }
        };
        match self {
            Self::TlogScales => command.arg(script("scales.py")),
            Self::Securesystemslib | Self::InTotoAttestation => command.arg(script("envelopes.py")),
            Self::PrometheusClient => command.arg(script("metrics.py")),
            Self::SigstoreVerify => command.arg(script("sigstore.cjs")).env("NODE_PATH", folder().join("node/node_modules")),
            _ => &mut command,
        };
        command.env_remove("http_proxy").env_remove("HTTP_PROXY").env("NO_PROXY", "127.0.0.1");
        command
    }

    /// Runs the judge. If it breaks, the test fails: that is not a refusal.
    pub(crate) fn asked(self, arguments: &[&str]) -> Said {
        ask(self.command().args(arguments))
    }

    /// Checks that the judge accepts.
    pub(crate) fn accepts(self, arguments: &[&str]) {
        let said = self.asked(arguments);
        assert!(said.accepts, "{self:?} refuses {arguments:?}: {}", said.words);
    }

    /// Checks that the judge refuses, and returns its output.
    pub(crate) fn refuses(self, arguments: &[&str]) -> String {
        let said = self.asked(arguments);
        assert!(!said.accepts, "{self:?} accepts {arguments:?}: {}", said.words);
        eprintln!("{} refuses: {}", self.name(), said.words.trim());
        said.words
    }
}

/// Runs a judge's program. Exit code 0 means that it accepts, and 1 that it refuses.
pub(crate) fn ask(command: &mut Command) -> Said {
    let output = command.output().unwrap_or_else(|error| panic!("{command:?}: {error}"));
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let words = format!("{}{}", text(&output.stdout), text(&output.stderr));
    let code = output.status.code();
    assert!(matches!(code, Some(0 | 1)), "{command:?} ends with {code:?}: {words}");
    assert!(!words.contains("Traceback"), "{command:?} breaks: {words}");
    Said { accepts: code == Some(0), words }
}

/// Returns a command for a script of this project that uses the judges' Python libraries.
pub(crate) fn python(script: &str) -> Command {
    let mut command = Command::new(folder().join("python/bin/python"));
    command.arg(assets().join(script));
    command
}

fn assets() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("judges")
}

/// Returns the folder of the judges. It is in cargo's target folder, so that they are installed only once.
fn folder() -> &'static Path {
    static FOLDER: OnceLock<PathBuf> = OnceLock::new();
    FOLDER.get_or_init(|| {
        let target = crate::programs::built().parent().unwrap().to_owned();
        target.join("judges")
    })
}

/// Returns one line for each judge that could not be installed.
fn missing() -> String {
    fs::read_to_string(folder().join("missing")).expect("the judges are not installed: `tests/run foreign` does that")
}
