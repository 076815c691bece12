//! Keeps the attempts of a rebuild while it runs, so that its time limit does not lose them.

use std::sync::{Mutex, PoisonError};

use quorate_engine::pipeline::{Progress, Step};
use serde_json::Value;

/// Collects attempts, and passes the steps on to `P`.
pub(super) struct Attempts<P> {
    steps: P,
    made: Mutex<Vec<Value>>,
}

impl<P> Attempts<P> {
    pub(super) fn beside(steps: P) -> Self {
        Self { steps, made: Mutex::default() }
    }

    pub(super) fn made(&self) -> Vec<Value> {
        self.made.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

impl<P: Progress> Progress for Attempts<P> {
    fn step(&self, step: Step, detail: &str) {
        self.steps.step(step, detail);
    }

    fn attempted(&self, attempt: &Value) {
        self.made.lock().unwrap_or_else(PoisonError::into_inner).push(attempt.clone());
    }
}

/// Describes an attempt in one line.
pub(super) fn line(attempt: &Value) -> String {
    let text = |key: &str| attempt[key].as_str().map(|text| text.replace('\n', " "));
    let end = text("failed").or_else(|| text("result")).unwrap_or_default();
    format!("{} with {}: {end}", text("source").unwrap_or_default(), text("attempt").unwrap_or_default())
}
