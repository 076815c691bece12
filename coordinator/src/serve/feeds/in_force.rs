//! Lists the alerts in force: the newest verdict on each artifact, if it needs attention.

use crate::store::{Store, StoreError, VerdictFilter, VerdictView};
use crate::verdicts::filter::Filter;

/// Verdicts that are in memory at once.
const PAGE: usize = 200;

/// What is kept of each alert in force, newest first.
pub(super) struct InForce<T> {
    pub(super) alerts: Vec<T>,
}

impl<T> InForce<T> {
    /// Reads at most `looks_max` alerts, and keeps at most `count_max` that `filter` selects.
    pub(super) fn read(
        store: &Store,
        filter: &Filter,
        [count_max, looks_max]: [usize; 2],
        mut keep: impl FnMut(VerdictView) -> T,
    ) -> Result<Self, StoreError> {
        let (mut alerts, mut before) = (Vec::new(), None);
        for _ in 0..looks_max.div_ceil(PAGE) {
            let page = store.verdicts(&VerdictFilter { attention: true, before, limit: PAGE, ..VerdictFilter::default() })?;
            alerts.extend(page.verdicts.into_iter().filter(|view| filter.matches(&view.verdict)).map(&mut keep));
            if alerts.len() > count_max {
                alerts.truncate(count_max);
                break;
            }
            before = page.next;
            if before.is_none() {
                break;
            }
        }
        Ok(Self { alerts })
    }
}
