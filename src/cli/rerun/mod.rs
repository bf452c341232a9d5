//! `concord rerun`: replays saved counterexamples.

mod earlier_releases;
mod loaded;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::Result;
use clap::{Args, ValueEnum};
use concord_logs::conformance::is_explained;
use concord_search::counterexample::abbreviations::Abbreviations;
use concord_search::counterexample::rerun::{Rerun, RerunKind, RerunVerdict};
use concord_search::limits::Limits;
use concord_search::watch::Working;
use concord_trace::abridged;

use crate::check::Bar;
use crate::check::saved::REPLACED;
use crate::console::printable;
use crate::options::{Format, StateFilter, StatesShown, cores, parse_seconds};
use crate::registry::Registry;
use crate::text::{GREEN, Layout, RED, YELLOW, counted};
use crate::watchdog::Watchdog;
use crate::{Console, exit, folders};
use earlier_releases::VISIBLE_REPLACED;
use loaded::Loaded;

const EXAMPLES: &str = "\
Examples:
  concord check --faults --out counterexamples
  concord rerun counterexamples                     every file in a directory
  concord rerun --expect holds repaired             regression test for fixed bugs

Exit codes: 0 if every counterexample still violates its property, 1 if one no longer does, 2 if one
cannot be used. `--expect holds` swaps 0 and 1. Steps that now violate another invariant give 1.
The exit code is 3 if a limit keeps a fix from being confirmed.";

/// Replay saved counterexamples on the current code.
///
/// A bug counts as fixed only if its steps violate no invariant. If the states differ from the saved ones, a note says where.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct RerunCommand {
    /// Files that `concord check --out` wrote, or directories of them.
    #[arg(value_name = "COUNTEREXAMPLE", required = true)]
    files: Vec<PathBuf>,

    /// The expected result. `holds` also checks the model again with the saved bounds, depth and seed, because other
    /// steps may still violate the property.
    #[arg(long, value_enum, default_value_t, help_heading = "What to check")]
    expect: Expected,

    /// Maximum time for the searches and walks that confirm a fix, in seconds.
    #[arg(long, value_name = "SECONDS", value_parser = parse_seconds)]
    #[arg(help_heading = "Limits")]
    timeout: Option<Duration>,

    /// How much of each state to print. For a fixed bug or several files, steps are printed only with --states, --show or --hide.
    #[arg(long, value_enum, help_heading = "Output")]
    states: Option<StatesShown>,

    #[command(flatten)]
    filter: StateFilter,

    /// Output format. `json` prints one `concord.rerun/1` document per file, one per line.
    #[arg(long, value_enum, default_value_t, help_heading = "Output")]
    format: Format,
}

/// The expected result of a replay.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, ValueEnum)]
enum Expected {
    /// The counterexamples still violate their properties.
    #[default]
    Violated,
    /// The bugs are fixed, and the properties hold.
    Holds,
}

impl RerunCommand {
    pub(crate) fn run(&self, registry: &Registry, console: &mut Console<'_>) -> Result<u8> {
        // A node's process has a timeout of its own.
        let _watchdog =
            (!registry.has_node()).then(|| Watchdog::start(self.timeout, None, None, console));
        let mut files = Vec::new();
        for path in self.paths(console) {
            files.extend(folders::expand(
                &path,
                "counterexamples",
                json_files,
                console,
            )?);
        }
        let is_requested = self.states.is_some() || !self.filter.is_empty();
        let mut worst = exit::HOLDS;
        let mut is_inconclusive = false;
        let mut explanations = Vec::new();
        let loaded = Vec::from_iter(files.iter().map(|path| Loaded::read(registry, path)));
        let all = self.rerun(&loaded, registry, console)?;
        for ((file, found), rerun) in files.iter().zip(loaded).zip(&all) {
            let file = file.to_string_lossy();
            if let Ok(found) = &found {
                if let Some(doubt) = earlier_releases::doubt(found, registry, rerun) {
                    console.warning(format_args!("{file}: {doubt}"));
                }
                let property = &found.saved.counterexample.property;
                if let Some(extent) = &rerun.extent {
                    console.note(format_args!(
                        "{file}: {extent} did not violate `{property}`, which is no proof"
                    ));
                }
            }
            if let Some(why) = &rerun.inconclusive {
                is_inconclusive = true;
                console.note(format_args!(
                    "{file}: the search for other steps was inconclusive: {why}"
                ));
            }
            let subject = found.as_ref().ok().and_then(|it| it.subject.as_ref());
            let caveat = subject.and_then(|it| it.caveat());
            match self.format {
                Format::Json => {
                    console.print_line(&rerun.document(&file, caveat))?;
                    if let Some(message) = &rerun.message {
                        console.note(format_args!("{file}: {message}"));
                    }
                }
                Format::Human => {
                    let steps = found
                        .as_ref()
                        .map_or(&[][..], |it| &it.saved.counterexample.steps);
                    console
                        .print(Abbreviations::of(steps, None).apply(&self.verdict(&file, rerun)))?;
                    if let Some(caveat) = caveat {
                        console.print(format!("  {caveat}\n"))?;
                    }
                    // Steps that no longer violate the property would read like a failure.
                    let is_fixed = rerun.verdict == RerunVerdict::NotReproduced;
                    let is_outdated = is_fixed || rerun.kind == RerunKind::OtherPath;
                    let is_shown = is_requested || files.len() == 1 && !is_outdated;
                    if let Some(found) = found.ok().filter(|_| is_shown) {
                        let layout = Layout {
                            states: self.states.unwrap_or_default().states(),
                            filter: &self.filter,
                            terminal: console.width,
                        };
                        let explanation = found.explanation();
                        console.print(found.text(rerun, explanation.as_ref(), layout))?;
                        explanations.extend(explanation);
                    }
                }
            }
            worst = worst.max(self.exit_code(rerun));
        }
        self.filter.warn_unmatched(&explanations, console);
        if self.format == Format::Human && all.len() > 1 {
            console.print(summary(&all))?;
        }
        let is_fixed = |it: &Rerun| it.verdict == RerunVerdict::NotReproduced;
        if self.expect == Expected::Violated && all.iter().any(is_fixed) {
            console.note("to confirm a fix, pass `--expect holds`, which exits with 0 for it");
        }
        Ok(match worst {
            exit::HOLDS if is_inconclusive => exit::INCONCLUSIVE,
            worst => worst,
        })
    }

    /// Returns the result for each file. The files of one model are passed to it together, so that they share the
    /// search that confirms a fix.
    fn rerun(
        &self,
        files: &[Result<Loaded, String>],
        registry: &Registry,
        console: &Console<'_>,
    ) -> Result<Vec<Rerun>> {
        let mut results = BTreeMap::new();
        let mut models = BTreeMap::new();
        for (index, file) in files.iter().enumerate() {
            let found = file.as_ref().map_err(String::clone);
            let (found, subject) = match found.and_then(|it| Ok((it, it.model(registry)?))) {
                Ok(usable) => usable,
                Err(why) => {
                    results.insert(index, Rerun::unusable(why));
                    continue;
                }
            };
            if let Some(hint) = found.scenario_hint(registry) {
                results.insert(index, found.replay_in_other_scenario(subject, &hint)?);
                continue;
            }
            let (_, members) = models
                .entry(subject.name())
                .or_insert((subject, Vec::new()));
            members.push((index, &found.saved));
        }
        let started = Instant::now();
        let confirms_fixes = self.expect == Expected::Holds;
        let bar = confirms_fixes.then(|| Bar::start(console));
        for (subject, members) in models.into_values() {
            let _working = Working::on(subject.name());
            if let Some(bar) = &bar {
                bar.0.set_message("confirming a fix");
                bar.0.set_prefix(printable(subject.name()));
            }
            let limits = confirms_fixes.then(|| Limits {
                threads: cores(),
                timeout: self.timeout.map(|it| it.saturating_sub(started.elapsed())),
                ..Limits::default()
            });
            let (indices, saved): (Vec<_>, Vec<_>) = members.into_iter().unzip();
            let reruns = subject.rerun(&saved, limits.as_ref(), Some(is_explained))?;
            results.extend(indices.into_iter().zip(reruns));
        }
        for rerun in results.values_mut() {
            rerun.message = rerun.message.as_deref().map(abridged);
        }
        Ok(results.into_values().collect())
    }

    /// Returns the files and folders to replay. `DIR/replaced` also stands for `DIR/.replaced`, but is skipped if it
    /// seems to come from `DIR/*`.
    fn paths(&self, console: &mut Console<'_>) -> Vec<PathBuf> {
        let mut paths = Vec::new();
        for path in &self.files {
            if !path.ends_with(VISIBLE_REPLACED) || path.is_file() {
                paths.push(path.clone());
                continue;
            }
            let is_sibling = |file: &PathBuf| file.parent() == path.parent() && file.is_file();
            // Under `--expect holds`, a skipped file could hide a bug that has returned.
            if self.expect == Expected::Violated
                && path.is_dir()
                && self.files.iter().any(is_sibling)
            {
                console.note(format_args!(
                    "skipped the earlier counterexamples in {}; name only that folder to replay them",
                    path.display()
                ));
                continue;
            }
            let hidden = path.with_file_name(REPLACED);
            if path.exists() || !hidden.is_dir() {
                paths.push(path.clone());
            }
            if hidden.is_dir() && !self.files.contains(&hidden) {
                paths.push(hidden);
            }
        }
        paths
    }

    fn exit_code(&self, rerun: &Rerun) -> u8 {
        if matches!(rerun.kind, RerunKind::OtherViolation { .. }) {
            return exit::VIOLATED;
        }
        match (rerun.verdict, self.expect) {
            (RerunVerdict::Unusable, _) => exit::USAGE,
            (RerunVerdict::Confirmed, Expected::Violated)
            | (RerunVerdict::NotReproduced, Expected::Holds) => exit::HOLDS,
            _ => exit::VIOLATED,
        }
    }

    fn verdict(&self, file: &str, rerun: &Rerun) -> String {
        let style = match self.exit_code(rerun) {
            exit::HOLDS => GREEN,
            exit::VIOLATED if rerun.verdict != RerunVerdict::NotReproduced => RED,
            _ => YELLOW,
        };
        let word = word(rerun);
        let message = match (&rerun.kind, rerun.step) {
            (RerunKind::NotPossible { text }, Some(step)) => Some(format!(
                "the current code rules out step {}, `{text}`",
                step + 1
            )),
            _ => rerun.message.clone(),
        };
        let message = message.map(|message| format!(": {message}"));
        let message = message.unwrap_or_default();
        format!("{file}: {style}{word}{style:#}{message}\n")
    }
}

/// Returns the entries of a folder that are named like counterexamples.
fn json_files(mut entries: Vec<PathBuf>) -> Vec<PathBuf> {
    entries.retain(|entry| {
        let name = entry.to_string_lossy();
        name.trim_end_matches(".gz").ends_with(".json")
    });
    entries
}

fn word(rerun: &Rerun) -> &'static str {
    match rerun.kind {
        RerunKind::Confirmed => "confirmed",
        RerunKind::StatesDiffer | RerunKind::OtherPath => "still violated",
        RerunKind::NotViolated => "no longer violated",
        RerunKind::NotPossible { .. } => "no longer occurs",
        RerunKind::OtherViolation { .. } => "failing differently",
        _ => "unusable",
    }
}

/// Returns the line that counts the results.
fn summary(all: &[Rerun]) -> String {
    let words = [
        "confirmed",
        "still violated",
        "no longer violated",
        "no longer occurs",
        "failing differently",
        "unusable",
    ];
    let mut parts = vec![counted(all.len(), "counterexample")];
    for kind in words {
        let number = all.iter().filter(|one| word(one) == kind).count();
        if number > 0 {
            parts.push(format!("{number} {kind}"));
        }
    }
    parts.join(", ") + "\n"
}
