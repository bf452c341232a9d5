//! Finds the model of a counterexample that an earlier release saved.

use concord_search::counterexample::format::Counterexample;
use concord_search::model::Searchable;

use super::named::{Named, Source};
use crate::Check;

/// Adds the model that replays the counterexamples from before a model moved to the real network.
#[must_use]
pub fn with_former_network<M: Searchable>(mut named: Named, check: Check<M>) -> Named {
    named.former = Some(Source::shared(check.erase()));
    named
}

impl Named {
    /// Returns the model on the simplified network, if the counterexample was found there.
    pub(super) fn former_model(&self, found: &Counterexample) -> Option<&Source> {
        let is_former = !found.bounds.contains_key("network");
        self.former.as_ref().filter(|_| is_former)
    }
}
