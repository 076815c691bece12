//! Tests of the tally: votes, policies, properties that always hold, and weak points of policies.
#![expect(clippy::unwrap_used, reason = "tests")]

mod accounts;
mod compared_files;
mod comparison_count;
mod cooldowns;
mod crews;
mod declarations;
mod departures;
mod doctor;
mod drills;
mod fixture;
mod grades;
mod history;
mod joins;
mod local;
mod marks;
mod names;
mod pack;
mod passage;
mod properties;
mod rebuilders;
mod rules;
mod shares;
mod vectors;
mod votes;
mod vouches;
