//! Lets new operators into the network.
//!
//! The coordinator's owner makes [`invitations`]. [`joining`] checks one, and adds its operator to the policy.

pub mod invitations;
pub mod joining;
