//! People whose declarations count, and what each of them may declare about which packages.

use std::collections::BTreeSet;

use quorate_proto::declaration::{Advisory, Declaration};
use quorate_proto::order::Order;
use quorate_proto::{Purl, PurlPattern, SignerId};

use super::Policy;
use super::error::PolicyError;
use super::file::{May, PolicyFile};
use super::voters::check_name;

impl Policy {
    /// Whether a declaration can count: a person may declare what the policy allows, an operator what concerns its own nodes and
    /// results. Whoever may declare something may also retract it. One that names only a digest may still be about a package that is
    /// beyond its signer's [limit](Self::limit_of).
    pub fn hears(&self, declaration: &Declaration) -> bool {
        let signer = declaration.signer();
        let may = |what| self.file.person_may(signer, what);
        match declaration {
            Declaration::Advisory(Advisory { package: Some(named), .. }) => {
                may(May::Advise) && self.limit_of(signer).is_none_or(|limit| limit.iter().any(|pattern| pattern.contains(named)))
            }
            Declaration::Advisory(_) => may(May::Advise),
            Declaration::Vouch(_) => may(May::Vouch),
            Declaration::PackageVouch(vouch) => may(May::Vouch) && self.reaches(signer, &vouch.package),
            Declaration::Revocation(_) => self.is_operator(signer),
            Declaration::Retraction(_) => may(May::Advise) || may(May::Vouch) || self.is_operator(signer),
        }
    }

    /// Whether a declaration counts for a release.
    pub fn hears_about(&self, declaration: &Declaration, release: &Purl) -> bool {
        self.hears(declaration) && (declaration.id().is_none() || self.reaches(declaration.signer(), release))
    }

    /// Whether the policy lets anybody sign vouches. Otherwise a log has none that count.
    pub fn takes_vouches(&self) -> bool {
        self.people_who_may(May::Vouch).next().is_some()
    }

    /// The name of the person with this key, if that person may vouch for this release or image.
    pub fn voucher_for(&self, signer: SignerId, release: &Purl) -> Option<&str> {
        let person = self.file.person.iter().find(|person| person.key == signer)?;
        (self.file.person_may(signer, May::Vouch) && self.reaches(signer, release)).then_some(&person.name)
    }

    /// Whether the signer of an order may order all of its releases.
    pub fn takes_order(&self, order: &Order) -> bool {
        self.file.person_may(order.signer, May::Order) && order.packages.iter().all(|release| self.reaches(order.signer, release))
    }

    /// The only packages on which a person has an effect. `None`: all.
    pub fn limit_of(&self, signer: SignerId) -> Option<&[PurlPattern]> {
        self.file.person.iter().find(|person| person.key == signer)?.packages.as_deref()
    }

    /// Says to which packages a person is limited, as the end of a refusal. Empty for everybody else.
    pub fn limit_in_words(&self, signer: SignerId) -> String {
        let listed = |limit: &[PurlPattern]| limit.iter().map(PurlPattern::as_str).collect::<Vec<_>>().join(", ");
        self.limit_of(signer).map_or_else(String::new, |limit| format!(": this person is limited to {}", listed(limit)))
    }

    fn reaches(&self, signer: SignerId, release: &Purl) -> bool {
        self.limit_of(signer).is_none_or(|limit| is_within(limit, release))
    }
}

/// Whether a release is of one of these packages. Qualifiers that only choose among its files do not matter.
pub(crate) fn is_within(limit: &[PurlPattern], release: &Purl) -> bool {
    let package = release.without_version();
    let bare = ["arch", "distro", "file_name"].into_iter().fold(package.clone(), Purl::without_qualifier);
    limit.iter().any(|pattern| pattern.matches(&package) || pattern.matches(&bare))
}

impl PolicyFile {
    /// Whether the policy names `signer` as a person who may declare such things.
    pub(super) fn person_may(&self, signer: SignerId, what: May) -> bool {
        self.person.iter().any(|person| person.key == signer && person.may.contains(&what))
    }

    /// The names of people who may declare something.
    pub(super) fn people_who_may(&self, what: May) -> impl Iterator<Item = &str> {
        self.person.iter().filter(move |person| person.may.contains(&what)).map(|person| person.name.as_str())
    }
}

/// Checks that names and keys of people are unique, and that everybody may declare something. An operator may be listed as a person
/// too.
pub(super) fn check(file: &PolicyFile) -> Result<(), PolicyError> {
    let (mut names, mut keys) = (BTreeSet::new(), BTreeSet::new());
    for person in &file.person {
        check_name(&person.name)?;
        if !names.insert(&person.name) || !keys.insert(person.key) || person.may.is_empty() {
            return Err(PolicyError::Person(person.name.clone()));
        }
        // A pack speaks for all packages.
        let is_void = |limit: &Vec<PurlPattern>| limit.is_empty() || limit.iter().any(|pattern| pattern.as_str().contains('@'));
        if person.packages.as_ref().is_some_and(|limit| is_void(limit) || person.may.contains(&May::Pack)) {
            return Err(PolicyError::Limit(person.name.clone()));
        }
    }
    Ok(())
}
