//! Talks to the other parties that see the log.
//!
//! Nodes exchange results and checkpoints over the [`mesh`], and [`witnesses`] cosign checkpoints. If one of them or a mirror has seen
//! more of the log than the store has, [`old_copy`] stops the coordinator. `others` asks them before the first signature, and
//! `confirmers` says who must answer for a copied log.

pub(crate) mod confirmers;
pub mod mesh;
pub mod old_copy;
pub(crate) mod others;
pub mod witnesses;
