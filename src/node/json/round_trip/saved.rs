//! Checks a saved value once it is loaded. Before that its change is harmless, and the type of its copy is unknown.

use std::any::TypeId;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use foldhash::HashMap;
use serde::de::DeserializeOwned;

use super::Original;
use crate::Error;
use crate::json::Json;

const SUBJECT: &str = "saved value";

type LoadCheck = fn(&Original, &Json, &str) -> Result<(), Error>;

/// The saves and loads of each JSON text. Clones share them.
///
/// A search memoizes a restart by that text, so the only load can precede the save of a value that it would change.
#[derive(Clone, Default)]
pub(crate) struct SavedValues(Arc<Mutex<HashMap<Json, Accesses>>>);

#[derive(Default)]
struct Accesses {
    saves: Vec<Arc<Original>>,
    loads: Vec<(TypeId, LoadCheck)>,
}

impl SavedValues {
    fn accesses(&self) -> MutexGuard<'_, HashMap<Json, Accesses>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn clear(&self) {
        self.accesses().clear();
    }

    /// Records a save, and checks it against the loads so far.
    pub(crate) fn save(&self, json: &Json, original: Arc<Original>) -> Result<(), Error> {
        let mut accesses = self.accesses();
        let Accesses { saves, loads } = accesses.entry(json.clone()).or_default();
        if saves
            .iter()
            .all(|known| known.signature != original.signature)
        {
            for (_, check) in loads {
                check(&original, json, SUBJECT)?;
            }
            saves.push(original);
        }
        Ok(())
    }

    /// Records a load as a `T`, and checks the saves so far.
    pub(crate) fn load<T: DeserializeOwned + 'static>(&self, json: &Json) -> Result<(), Error> {
        let mut accesses = self.accesses();
        let Accesses { saves, loads } = accesses.entry(json.clone()).or_default();
        if loads.iter().all(|(known, _)| *known != TypeId::of::<T>()) {
            for original in saves {
                original.check_as::<T>(json, SUBJECT)?;
            }
            loads.push((TypeId::of::<T>(), Original::check_as::<T>));
        }
        Ok(())
    }
}
