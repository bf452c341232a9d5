//! Facts about a model that turn up while its transitions are computed.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use serde::{Deserialize, Serialize};

/// The kind of an action that has no consistent name.
pub(crate) const UNNAMED: &str = "action";

/// Facts that checkpoints store and processes exchange.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Notes {
    /// Names of the action kinds seen so far, for a model that declares none.
    pub(crate) kinds: BTreeMap<u16, String>,
}

impl Notes {
    pub(crate) fn name_kind(&mut self, kind: u16, name: &str) {
        let known = self.kinds.entry(kind).or_insert_with(|| name.to_owned());
        if known != name {
            UNNAMED.clone_into(known);
        }
    }

    pub(crate) fn merge(&mut self, other: &Notes) {
        for (kind, name) in &other.kinds {
            self.name_kind(*kind, name);
        }
    }
}

/// The notes of all threads of a search.
#[derive(Default)]
pub(crate) struct SharedNotes(Mutex<Notes>);

impl SharedNotes {
    pub(crate) fn lock(&self) -> MutexGuard<'_, Notes> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
