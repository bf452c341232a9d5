//! Finds the files of each history, also in the folder `store` that Jepsen and Maelstrom write.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use concord_logs::history::{History, Mapping};
use concord_search::limits::Limits;

use crate::inputs::{self, Input, Inputs};
use crate::{Console, folders};

/// The files of a Jepsen run that hold its history, the most complete first. A run that crashed has only the last.
const HISTORIES: [&str; 3] = ["history.edn", "history.txt", "jepsen.log"];
/// The other files by which a run's folder is recognized.
const COMPANIONS: [&str; 3] = ["results.edn", "test.jepsen", "test.fressian"];
/// Jepsen's links to runs. They are plain files in a copy without symbolic links.
const LINKS: [&str; 2] = ["latest", "current"];
/// The folder in which a run repeats its history, split by key.
const PARTS: &str = "independent";
/// The suffixes of a run's files after compression. The reader accepts only gzip, and its error names the others.
const SUFFIXES: [&str; 5] = ["", ".gz", ".bz2", ".xz", ".zst"];

/// The files of one history.
pub(super) struct Source {
    pub(super) names: Vec<String>,
    pub(super) inputs: Result<Vec<Input>>,
}

/// Returns a source for each file that `arguments` stand for, or one for all if they are `merged`.
pub(super) fn resolve(
    arguments: &[PathBuf],
    is_merged: bool,
    inputs: &mut Inputs,
    console: &mut Console<'_>,
) -> Result<Vec<Source>> {
    let mut sources = Vec::new();
    let mut has_runs = false;
    for argument in arguments {
        let select = |entries: Vec<PathBuf>| {
            let mut runs = runs_below(&entries);
            let mut files = Vec::new();
            if run_files(&entries).count() > 1 {
                runs.insert(0, history_of(argument, &entries));
            } else {
                files = inputs::visible_files(entries);
            }
            if !runs.is_empty() {
                has_runs = true;
                files.retain(|file| !LINKS.iter().any(|link| file.ends_with(link)));
            }
            [files, runs].concat()
        };
        let files = folders::expand(argument, "histories", select, console);
        let mut push = |file: &Path, inputs| {
            let names = vec![file.to_string_lossy().into_owned()];
            sources.push(Source { names, inputs });
        };
        match files {
            Err(error) => push(argument, Err(error)),
            Ok(files) => {
                for file in files {
                    inputs.reserve(&file)?;
                    push(&file, inputs.open(&file, console).map(|input| vec![input]));
                }
            }
        }
    }
    if !is_merged {
        return Ok(sources);
    }
    ensure!(
        !has_runs || sources.len() == 1,
        "--merge joins the clients of one run, but a Jepsen run's history already has all its clients"
    );
    let names = Vec::from_iter(sources.iter().flat_map(|source| source.names.clone()));
    let parts: Result<Vec<_>> = sources.into_iter().map(|source| source.inputs).collect();
    let inputs = parts.map(|parts| parts.into_iter().flatten().collect());
    Ok(vec![Source { names, inputs }])
}

/// Reads one history. The files are opened in turn, since a run may have more clients than a process may have files.
pub(super) fn read(
    inputs: &[Input],
    mapping: Option<&Mapping>,
    limits: &Limits,
) -> Result<History> {
    let mut failure = Ok(());
    let sources = inputs.iter().map_while(|input| {
        let file = File::open(&input.path).with_context(|| format!("cannot read {}", input.name));
        let file = file.map_err(|error| failure = Err(error)).ok()?;
        let source: Box<dyn BufRead> = Box::new(BufReader::new(file));
        Some((input.name.clone(), source))
    });
    let history = match mapping {
        Some(mapping) => History::from_mapped_sources(sources, mapping, limits),
        None => History::from_sources(sources, limits),
    };
    failure?;
    Ok(history?)
}

/// Returns the history of each Jepsen run in the folders among `entries`, at any depth.
fn runs_below(entries: &[PathBuf]) -> Vec<PathBuf> {
    let is_run = run_files(entries).next().is_some();
    let mut histories = Vec::new();
    for entry in entries {
        // Following `latest` would check a run twice, and other links can form a cycle.
        let is_folder = entry.is_dir() && !entry.is_symlink();
        if !is_folder || folders::is_hidden(entry) || is_run && entry.ends_with(PARTS) {
            continue;
        }
        let Ok(inner) = folders::entries(entry) else {
            // It may hold runs. As an input, it is reported as unusable, with the cause.
            histories.push(entry.clone());
            continue;
        };
        if run_files(&inner).next().is_some() {
            histories.push(history_of(entry, &inner));
        }
        histories.extend(runs_below(&inner));
    }
    histories
}

/// Returns the entries by which a run's folder is recognized.
fn run_files(entries: &[PathBuf]) -> impl Iterator<Item = &PathBuf> {
    let names = HISTORIES.iter().chain(&COMPANIONS);
    names.filter_map(|name| find(entries, name))
}

/// Returns the file with a run's history. It does not exist if the run has none.
fn history_of(run: &Path, entries: &[PathBuf]) -> PathBuf {
    let found = HISTORIES.iter().find_map(|name| find(entries, name));
    found.cloned().unwrap_or_else(|| run.join(HISTORIES[0]))
}

/// Returns the entry with this name, or else its compressed form.
fn find<'a>(entries: &'a [PathBuf], name: &str) -> Option<&'a PathBuf> {
    SUFFIXES.iter().find_map(|suffix| {
        let name = format!("{name}{suffix}");
        entries.iter().find(|entry| entry.ends_with(&name))
    })
}
