//! Lets new operators into the network.
//!
//! The coordinator's owner makes [`invitations`]. [`joining`] checks one, and adds its operator to the policy. Strangers can help as
//! `volunteers`, who have no vote.

pub(crate) mod contact;
pub mod invitations;
pub mod joining;
pub(crate) mod volunteers;
