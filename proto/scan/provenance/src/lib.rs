//! Verifies the provenance that publishers attach to files and images, without a network. Implements `docs/spec/provenance.md`.
//!
//! `envelope` finds the signed statements in a document, `statement` reads them, and [`Trust`] checks their signatures.
//! [`Roots`] refreshes trust roots on request, which needs a network.
//!
//! In scope: who signed what about which file. Out of scope: where documents are, and whether the repository that they name is
//! the package's own.
//!
//! This crate is internal: see "Libraries" in `CONTRIBUTING.md`.
#![cfg_attr(doc, doc(hidden))]

mod envelope;
mod refresh;
mod statement;
mod trust;

use quorate_proto::attested::{Attested, Standing};

use envelope::Envelope;
pub use refresh::{RefreshError, Roots, TufRepository};
use statement::{Origin, Statement};
pub use trust::{Trust, TrustError};

/// Largest document, in bytes.
pub const DOCUMENT_BYTES_MAX: u64 = 4 << 20;

/// The file that provenance must be about.
#[derive(Clone, Copy, Debug)]
pub struct Subject<'a> {
    /// Its name.
    pub name: &'a str,
    /// Its SHA-256 or SHA-512, or those of an index above it, in hex.
    pub digests: &'a [String],
}

/// What provenance says about a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Claim {
    /// The part that results carry.
    pub attested: Attested,
    /// The tag or branch that it names, such as `refs/tags/v1.0`.
    pub reference: Option<String>,
}

/// Reads the best provenance of a file in these documents. `None` if there are no documents.
pub fn examine(documents: &[impl AsRef<[u8]>], subject: Subject<'_>, trust: &Trust) -> Option<Claim> {
    examine_for(documents, subject, trust, None)
}

/// The same for a package whose repository may be known. Provenance from another repository is then only a hint.
pub fn examine_for(documents: &[impl AsRef<[u8]>], subject: Subject<'_>, trust: &Trust, repository: Option<&str>) -> Option<Claim> {
    let envelopes = documents.iter().flat_map(|document| envelope::all_in(document.as_ref()));
    let claims = envelopes.map(|envelope| claim(&envelope, subject, trust, repository));
    let claims = claims.map(|claim| repository.into_iter().fold(claim, Claim::of_repository));
    // Anybody can write a hint with a commit, so a contradiction, which is signed, comes first.
    let best = claims.min_by_key(|Claim { attested, .. }| (attested.state, !attested.contradicted, attested.commit.is_none()));
    best.or_else(|| (!documents.is_empty()).then(|| hint("it has no signed in-toto statement".to_owned(), Origin::default())))
}

/// The repository and commit that a document names for a file. No signature is checked.
pub fn unverified_source(document: &[u8], digest: &str) -> Option<(String, String)> {
    envelope::all_in(document).iter().find_map(|envelope| {
        let statement = Statement::of(envelope);
        let is_about = statement.is_provenance() && statement.has(digest);
        let Origin { repository, commit, .. } = envelope.certified().unwrap_or_else(|| statement.origin(None));
        repository.zip(commit).filter(|_| is_about)
    })
}

fn claim(envelope: &Envelope, subject: Subject<'_>, trust: &Trust, repository: Option<&str>) -> Claim {
    let statement = Statement::of(envelope);
    if !statement.is_provenance() {
        return hint(format!("its predicate type `{}` is no provenance", statement.predicate_type()), Origin::default());
    }
    let Some(digest) = subject.digests.iter().find(|digest| statement.has(digest)) else {
        let mut other = hint("it is about another file".to_owned(), Origin::default());
        other.attested.contradicted = statement.digest_of(subject.name).is_some_and(|digest| trust.verify(envelope, digest).is_ok());
        return other;
    };
    let stated = || statement.origin(repository);
    match trust.verify(envelope, digest) {
        Ok((signer, certified)) => of(Standing::Verified, signer, certified.unwrap_or_else(stated)),
        Err(reason) => hint(reason, envelope.certified().unwrap_or_else(stated)),
    }
}

fn hint(reason: String, origin: Origin) -> Claim {
    of(Standing::Hint, reason, origin)
}

fn of(state: Standing, detail: String, Origin { repository, commit, reference }: Origin) -> Claim {
    Claim { attested: Attested { state, detail, repository, commit, contradicted: false }, reference }
}

impl Claim {
    /// Returns whether it is a hint only because its authority or log is in none of the trust roots, so that newer roots may verify it.
    pub fn has_unknown_root(&self) -> bool {
        self.attested.detail == trust::UNKNOWN_ROOT
    }

    /// Makes it a hint if it comes from another repository than the package's own. Every repository can get a valid signature.
    #[must_use]
    pub fn of_repository(mut self, own: &str) -> Self {
        let is_other = self.attested.repository.as_ref().is_some_and(|named| !named.eq_ignore_ascii_case(own));
        if is_other && self.attested.state == Standing::Verified {
            self.attested.state = Standing::Hint;
            self.attested.detail = format!("it was signed for another repository than {own}");
        }
        self
    }
}
