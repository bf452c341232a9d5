//! Explains counterexamples and saves them to files.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use anyhow::{Context, Result};
use concord_checker::checker::{Counterexample, Explanation, Notice, Outcome, Saved};
use concord_checker::readable::escape;
use concord_checker::registry::Subject;

use crate::files;
use crate::registry::Registry;

/// The directory of `--out`, with the registry whose counterexamples it receives.
#[derive(Clone, Copy)]
pub(crate) struct Out<'a> {
    directory: &'a Path,
    registry: &'a Registry,
}

impl<'a> Out<'a> {
    pub(crate) fn of(directory: Option<&'a Path>, registry: &'a Registry) -> Option<Self> {
        directory.map(|directory| Out {
            directory,
            registry,
        })
    }

    /// Saves a counterexample with the node's scenario, and returns its file's name. `earlier` is the number of earlier
    /// counterexamples to its property.
    fn write(self, mut saved: Saved, earlier: usize) -> Result<String> {
        if let Some(explanation) = &mut saved.explanation {
            explanation.scenario.clone_from(&self.registry.scenario);
        }
        // Runs save from several threads. Two must not find one name free, or read a file that is half written.
        static SAVING: Mutex<()> = Mutex::new(());
        let _saving = SAVING.lock().unwrap_or_else(PoisonError::into_inner);
        let name = self.file_name(&saved.counterexample, earlier);
        write(&self.directory.join(&name), &saved).map(|()| name)
    }

    /// Returns a name that replaces no counterexample of another run or property. The models `a/b` and `a-b` would share
    /// one, as would names that differ only in case on some file systems.
    fn file_name(self, found: &Counterexample, earlier: usize) -> String {
        let mut stem = found.file_name();
        stem.truncate(stem.len() - ".json".len());
        if earlier > 0 {
            stem += &format!("-{}", earlier + 1);
        }
        let identity =
            |it: &Counterexample| format!("{}\0{}\0{}", it.model, it.variant, it.property);
        let bytes = fs::read(self.directory.join(format!("{stem}.json"))).unwrap_or_default();
        if Saved::read(&bytes).is_ok_and(|other| identity(&other.counterexample) != identity(found))
        {
            stem = escape::hashed_file_stem(&stem, &format!("{}\0{earlier}", identity(found)));
        }
        stem + ".json"
    }
}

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

/// Returns the counterexamples of a run with their explanations.
pub(crate) fn of(outcome: &Outcome, explanations: &BTreeMap<String, Explanation>) -> Vec<Saved> {
    let saved = outcome.counterexamples.iter().map(|counterexample| Saved {
        counterexample: counterexample.clone(),
        explanation: explanations.get(&counterexample.property).cloned(),
    });
    saved.collect()
}

/// Saves counterexamples, and returns their file names. `outcome` records the first name for each property, and later
/// ones get a number.
pub(crate) fn save_all(out: Out<'_>, outcome: &mut Outcome, all: &[Saved]) -> Result<Vec<String>> {
    let mut names = Vec::new();
    for (index, saved) in all.iter().enumerate() {
        let found = &saved.counterexample;
        let earlier = all[..index]
            .iter()
            .filter(|it| it.counterexample.property == found.property);
        let name = out.write(saved.clone(), earlier.count())?;
        let mut properties = outcome.run.properties.iter_mut();
        let property = properties.find(|property| property.name == found.property);
        if let Some(reference) = property.and_then(|property| property.counterexample.as_mut()) {
            reference.file.get_or_insert_with(|| name.clone());
        }
        names.push(name);
    }
    Ok(names)
}

/// Returns the note for a notice. Saves the counterexample of a run that has not ended, under the name with which the
/// final one will replace it.
pub(crate) fn note(notice: &Notice, out: Option<Out<'_>>) -> String {
    let (Notice::Shrinking(found) | Notice::Violated(found), Some(out)) = (notice, out) else {
        return notice.to_string();
    };
    let save = || {
        let saved: Saved = serde_json::from_value(found.saved.clone())?;
        anyhow::Ok(out.directory.join(out.write(saved, found.earlier)?))
    };
    match save() {
        Ok(file) => format!("{notice}, and saved it in {} meanwhile", file.display()),
        Err(error) => format!("{notice}; {error:#}"),
    }
}

pub(crate) fn write(file: &Path, saved: &Saved) -> Result<()> {
    files::write(file, &(serde_json::to_string_pretty(saved)? + "\n"))
}
