//! Finds the files of each history, also in the folder `store` that Jepsen and Maelstrom write.

use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use concord_logs::history::{History, Mapping};
use concord_search::limits::Limits;

use crate::Console;
use crate::inputs::{self, Input, Inputs};

/// The files of a Jepsen run that hold its history, the most complete first. A run that crashed has only the last.
const HISTORIES: [&str; 3] = ["history.edn", "history.txt", "jepsen.log"];
/// The other files by which a run's folder is recognized.
const COMPANIONS: [&str; 3] = ["results.edn", "test.jepsen", "test.fressian"];
/// Jepsen's links to runs. They are plain files in a copy without symbolic links.
const LINKS: [&str; 2] = ["latest", "current"];
/// The depth of a run's folder below `store`, as in `store/TEST/TIME`.
const RUN_DEPTH: usize = 2;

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
        let runs = jepsen_histories(argument);
        has_runs |= !runs.is_empty();
        let files = if runs.is_empty() {
            inputs::expand(argument)
        } else {
            Ok(runs)
        };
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

/// Returns the history of each Jepsen run in a folder: its own if it is a run, or else those of the runs below it. A
/// folder with other files of its own is a plain folder, and has none.
fn jepsen_histories(folder: &Path) -> Vec<PathBuf> {
    if count_run_files(folder) > 1 {
        return vec![history_of(folder)];
    }
    let is_link = |path: &PathBuf| LINKS.iter().any(|link| path.ends_with(link));
    if entries(folder)
        .iter()
        .any(|path| inputs::is_visible_file(path) && !is_link(path))
    {
        return Vec::new();
    }
    runs_below(folder, RUN_DEPTH)
}

fn runs_below(folder: &Path, depth: usize) -> Vec<PathBuf> {
    let mut histories = Vec::new();
    // Following `latest` would check a run twice.
    for child in entries(folder).iter().filter(|child| !child.is_symlink()) {
        if count_run_files(child) > 0 {
            histories.push(history_of(child));
        } else if depth > 1 {
            histories.extend(runs_below(child, depth - 1));
        }
    }
    histories
}

fn count_run_files(folder: &Path) -> usize {
    let names = HISTORIES.iter().chain(&COMPANIONS);
    names.filter(|name| folder.join(name).is_file()).count()
}

/// Returns the file with a run's history. It does not exist if the run has none.
fn history_of(run: &Path) -> PathBuf {
    let name = HISTORIES.into_iter().find(|name| run.join(name).is_file());
    run.join(name.unwrap_or(HISTORIES[0]))
}

/// Returns the sorted entries of a folder, or none if the path is not a readable folder.
fn entries(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let mut paths = Vec::from_iter(entries.map(|entry| entry.path()));
    paths.sort();
    paths
}
