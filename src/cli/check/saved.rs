//! Explains counterexamples and saves them to files.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use concord_checker::checker::{Explanation, Outcome, Saved};
use concord_checker::registry::Subject;

use crate::files;

/// Creates the directory and checks that it is writable, so that a bad path fails before the search.
pub(crate) fn create(directory: &Path) -> Result<()> {
    fs::create_dir_all(directory)
        .with_context(|| format!("cannot create the directory {}", directory.display()))?;
    tempfile::tempfile_in(directory)
        .map(drop)
        .with_context(|| format!("cannot write to the directory {}", directory.display()))
}

/// Explains the counterexamples of a run, by property name.
pub(crate) fn explain(subject: &dyn Subject, outcome: &Outcome) -> BTreeMap<String, Explanation> {
    let found = outcome.counterexamples.iter();
    let pairs = found.filter_map(|found| Some((found.property.clone(), subject.explain(found)?)));
    pairs.collect()
}

/// Saves the counterexamples of a run, and records their file names in `outcome`.
pub(crate) fn save(
    directory: &Path,
    outcome: &mut Outcome,
    explanations: &BTreeMap<String, Explanation>,
) -> Result<()> {
    for counterexample in &outcome.counterexamples {
        let name = counterexample.file_name();
        let file = directory.join(&name);
        let saved = Saved {
            counterexample: counterexample.clone(),
            explanation: explanations.get(&counterexample.property).cloned(),
        };
        write(&file, &saved)?;
        let mut properties = outcome.run.properties.iter_mut();
        let property = properties.find(|property| property.name == counterexample.property);
        if let Some(reference) = property.and_then(|property| property.counterexample.as_mut()) {
            reference.file = Some(name);
        }
    }
    Ok(())
}

pub(crate) fn write(file: &Path, saved: &Saved) -> Result<()> {
    files::write(file, &(serde_json::to_string_pretty(saved)? + "\n"))
}
