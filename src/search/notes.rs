//! The names of a model's action kinds and the facts about its steps, collected during a search.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde::{Deserialize, Serialize};

use crate::diagnostics::Diagnostics;

/// The name of an action kind whose actions have different names.
pub(crate) const UNNAMED: &str = "action";

/// The model metadata that a search collects, which checkpoints store and processes exchange.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Notes {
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

    /// Adds the notes of another search.
    pub fn merge(&mut self, other: &Notes) {
        for (kind, name) in &other.kinds {
            self.name_kind(*kind, name);
        }
    }
}

/// The collected model metadata, shared by all threads of a search.
pub struct SharedNotes {
    notes: Mutex<Notes>,
    diagnostics: Option<Arc<dyn Diagnostics>>,
}

impl SharedNotes {
    pub(crate) fn new(diagnostics: Option<Arc<dyn Diagnostics>>) -> Self {
        let notes = Mutex::default();
        SharedNotes { notes, diagnostics }
    }

    /// Returns the [facts](Diagnostics::export_facts) of the model, if it records any.
    pub fn export_facts(&self) -> Option<String> {
        Some(self.diagnostics.as_ref()?.export_facts())
    }

    /// Adds the facts of an earlier or another process.
    pub fn import_facts(&self, facts: Option<String>) {
        if let (Some(diagnostics), Some(facts)) = (&self.diagnostics, facts) {
            diagnostics.import_facts(&facts);
        }
    }

    /// Locks the notes.
    pub fn lock(&self) -> MutexGuard<'_, Notes> {
        self.notes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
