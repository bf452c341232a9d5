//! Explains counterexamples and saves them to files.

use std::collections::BTreeSet;
use std::fs;
use std::io::ErrorKind;
use std::path::Path;
use std::sync::PoisonError;

use anyhow::{Context, Result};
use concord_checker::engine::Run;
use concord_checker::registry::Subject;
use concord_search::counterexample::explanation::Saved;
use concord_search::counterexample::format::Counterexample;
use concord_search::disk::folder;
use concord_search::limits::Notice;
use concord_search::readable::escape;

use crate::files;
use crate::registry::Registry;

/// The subfolder of `--out` for earlier counterexamples. It is hidden, so that `DIR/*` matches only the current ones.
pub(crate) const REPLACED: &str = ".replaced";

/// The files that one command has saved.
#[derive(Default)]
pub(crate) struct SavedFiles {
    written: BTreeSet<String>,
    /// A note for each earlier file that was set aside.
    pub(crate) notes: Vec<String>,
}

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
        let mut files = self
            .registry
            .saved_files
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let name = self.file_name(&saved.counterexample, earlier);
        let file = self.directory.join(&name);
        // A later version from the same command is a better form of the same finding.
        if !files.written.contains(&name) {
            files.notes.extend(self.set_aside(&name, &saved)?);
            // If the copy has failed, the next attempt must not overwrite the earlier file.
            files.written.insert(name.clone());
        }
        write(&file, &saved)?;
        for twin in self.twins(&name, &saved.counterexample) {
            files.notes.extend(self.set_aside(&twin, &saved)?);
            let twin = self.directory.join(twin);
            // Another process of the search may have removed it.
            if let Err(error) = fs::remove_file(&twin)
                && error.kind() != ErrorKind::NotFound
            {
                return Err(error).with_context(|| format!("cannot remove {}", twin.display()));
            }
        }
        Ok(name)
    }

    /// Returns the files that `name` replaces although their names differ: releases up to 0.1.4 kept most reserved
    /// characters, where `name` has `_`.
    fn twins(self, name: &str, found: &Counterexample) -> Vec<String> {
        let is_twin = |other: &String| {
            let parts = other.split_once(escape::is_reserved);
            parts.is_some_and(|(start, _)| name.starts_with(&format!("{start}_")))
                && other.ends_with(".json")
                && Saved::read(&read_earlier(&self.directory.join(other)))
                    .is_ok_and(|other| identity(&other.counterexample) == identity(found))
        };
        let entries = fs::read_dir(self.directory).into_iter().flatten().flatten();
        let names = entries.filter_map(|entry| entry.file_name().into_string().ok());
        names.filter(is_twin).collect()
    }

    /// Copies an existing file into a subfolder, unless it has the execution of `new`. It may be a regression test.
    /// Returns the note for the user.
    fn set_aside(self, name: &str, new: &Saved) -> Result<Option<String>> {
        let file = self.directory.join(name);
        let bytes = read_earlier(&file);
        if bytes.is_empty() || Saved::read(&bytes).is_ok_and(|old| is_same_execution(&old, new)) {
            return Ok(None);
        }
        let folder = self.directory.join(REPLACED);
        let stem = escape::hashed_file_stem(
            name.trim_end_matches(".json"),
            &String::from_utf8_lossy(&bytes),
        );
        let kept = folder.join(stem + ".json");
        // A rename could take the new file of another process of the search, which shares the directory.
        let copied = folder::refuse_link(&folder)
            .and_then(|()| fs::create_dir_all(&folder))
            .and_then(|()| folder::write(&kept, &bytes));
        copied
            .with_context(|| format!("cannot copy {} to {}", file.display(), folder.display()))?;
        Ok(Some(format!(
            "the earlier {} is now {}",
            file.display(),
            kept.display()
        )))
    }

    /// Returns a name that replaces no counterexample of another run or property. The models `a/b` and `a-b` would share
    /// one, as would names that differ only in case on some file systems.
    fn file_name(self, found: &Counterexample, earlier: usize) -> String {
        let mut stem = found.file_name();
        stem.truncate(stem.len() - ".json".len());
        if earlier > 0 {
            stem += &format!("-{}", earlier + 1);
        }
        let bytes = read_earlier(&self.directory.join(format!("{stem}.json")));
        if Saved::read(&bytes).is_ok_and(|other| identity(&other.counterexample) != identity(found))
        {
            stem = escape::hashed_file_stem(&stem, &format!("{}\0{earlier}", identity(found)));
        }
        stem + ".json"
    }
}

/// Returns a text that is equal for the counterexamples of one property in one run.
fn identity(found: &Counterexample) -> String {
    format!("{}\0{}\0{}", found.model, found.variant, found.property)
}

/// Returns whether two files take the same steps from the same state, under the same bounds and scenario.
fn is_same_execution(old: &Saved, new: &Saved) -> bool {
    let scenarios = [old, new].map(|it| it.explanation.as_ref()?.scenario.as_ref());
    let old = &old.counterexample;
    let new = &new.counterexample;
    let texts = old.steps.iter().map(|it| &it.text);
    texts.eq(new.steps.iter().map(|it| &it.text))
        && old.init == new.init
        && old.bounds == new.bounds
        && scenarios[0] == scenarios[1]
}

/// Returns the content that a new counterexample would replace. The target of a link counts only if it is a
/// counterexample, so that no other file is copied into the folder.
fn read_earlier(file: &Path) -> Vec<u8> {
    let bytes = file.is_file().then(|| fs::read(file).ok()).flatten();
    bytes
        .filter(|bytes| !file.is_symlink() || Saved::read(bytes).is_ok())
        .unwrap_or_default()
}

/// Creates the directory and checks that it is writable, so that a bad path fails before the search.
pub(crate) fn create(directory: &Path) -> Result<()> {
    fs::create_dir_all(directory)
        .with_context(|| format!("cannot create the directory {}", directory.display()))?;
    tempfile::tempfile_in(directory)
        .map(drop)
        .with_context(|| format!("cannot write to the directory {}", directory.display()))
}

/// Adds the explanations of a run's counterexamples.
pub(crate) fn explain(subject: &dyn Subject, run: &mut Run) {
    let found = run.counterexamples.iter();
    let pairs = found.filter_map(|found| Some((found.property.clone(), subject.explain(found)?)));
    run.explanations = pairs.collect();
}

/// Returns the counterexamples of a run with their explanations.
pub(crate) fn of(run: &Run) -> Vec<Saved> {
    let saved = run.counterexamples.iter().map(|counterexample| Saved {
        counterexample: counterexample.clone(),
        explanation: run.explanations.get(&counterexample.property).cloned(),
    });
    saved.collect()
}

/// Saves counterexamples, and returns their file names. `run` records the first name for each property, and later ones
/// get a number. Also saves the executions that reach the run's maxima.
pub(crate) fn save_all(out: Out<'_>, run: &mut Run, all: &[Saved]) -> Result<Vec<String>> {
    let mut names = Vec::new();
    for (index, saved) in all.iter().enumerate() {
        let found = &saved.counterexample;
        let earlier = all[..index]
            .iter()
            .filter(|it| it.counterexample.property == found.property);
        let name = out.write(saved.clone(), earlier.count())?;
        let mut properties = run.properties.iter_mut();
        let property = properties.find(|property| property.name == found.property);
        if let Some(reference) = property.and_then(|property| property.counterexample.as_mut()) {
            reference.file.get_or_insert_with(|| name.clone());
        }
        names.push(name);
    }
    for maximum in &mut run.maxima {
        let execution = maximum.execution.clone();
        maximum.file = execution.map(|saved| out.write(saved, 0)).transpose()?;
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
    files::write_in_folder(file, &(serde_json::to_string_pretty(saved)? + "\n"))
}
