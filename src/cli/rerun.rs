//! `concord rerun`: replays saved counterexamples.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::Result;
use clap::{Args, ValueEnum};
use concord_checker::engine::{Recheck, Suspect};
use concord_checker::registry::Subject;
use concord_logs::conformance::records::read_document;
use concord_search::counterexample::abbreviations::Abbreviations;
use concord_search::counterexample::explanation::{Explanation, Saved};
use concord_search::counterexample::format::run_name;
use concord_search::counterexample::rerun::{Reproduction, RerunVerdict};
use concord_search::invalid::catch_mistake;
use concord_search::limits::Limits;
use concord_search::readable::visible;
use concord_search::watch::Working;
use serde_json::{Map, Value};

use crate::check::Bar;
use crate::check::saved::REPLACED;
use crate::console::printable;
use crate::options::{Format, StateFilter, StatesShown, cores, parse_seconds};
use crate::registry::Registry;
use crate::text::{BOLD, GREEN, Layout, RED, YELLOW, counted, explained};
use crate::watchdog::Watchdog;
use crate::{Console, exit, files};

/// The name that release 0.1.2 gave the subfolder [`REPLACED`].
const VISIBLE_REPLACED: &str = "replaced";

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
pub struct Rerun {
    /// Files that `concord check --out` wrote, or directories of them.
    #[arg(value_name = "COUNTEREXAMPLE", required = true)]
    files: Vec<PathBuf>,

    /// The expected result. `holds` also checks the model again with the saved bounds, depth and seed, because other
    /// steps may still violate the property.
    #[arg(long, value_enum, default_value_t)]
    expect: Expected,

    /// Maximum time for the searches and walks that confirm a fix, in seconds.
    #[arg(long, value_name = "SECONDS", value_parser = parse_seconds)]
    timeout: Option<Duration>,

    /// How much of each state to print. For a fixed bug or several files, steps are printed only with --states, --show or --hide.
    #[arg(long, value_enum)]
    states: Option<StatesShown>,

    #[command(flatten)]
    filter: StateFilter,

    /// Output format. `json` prints one `concord.rerun/1` document per file, one per line.
    #[arg(long, value_enum, default_value_t)]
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

impl Rerun {
    pub(crate) fn run(&self, registry: &Registry, console: &mut Console<'_>) -> Result<u8> {
        // A node's process has a timeout of its own.
        let _watchdog =
            (!registry.has_node()).then(|| Watchdog::start(self.timeout, None, None, console));
        let is_json = |file: &Path| file.extension() == Some("json".as_ref());
        let files = files::expand(&self.paths(console), "counterexamples", is_json)?;
        let is_requested = self.states.is_some() || !self.filter.is_empty();
        let (mut worst, mut is_inconclusive) = (exit::HOLDS, false);
        let (mut all, mut explanations) = (Vec::new(), Vec::new());
        let mut replays = Vec::new();
        for path in &files {
            let found = Loaded::read(registry, path);
            let reproduction = match &found {
                Ok(found) => found.reproduce(registry)?,
                Err(why) => Reproduction::unusable(why),
            };
            replays.push(Replay {
                found,
                reproduction,
            });
        }
        let mut rechecks = self.recheck(&replays, console)?;
        for (
            index,
            Replay {
                found,
                mut reproduction,
            },
        ) in replays.into_iter().enumerate()
        {
            let file = files[index].to_string_lossy();
            let mut inconclusive = None;
            if let Ok(found) = &found {
                if let Some(doubt) = found.doubt(registry, &reproduction) {
                    console.warning(format_args!("{file}: {doubt}"));
                }
                let property = &found.saved.counterexample.property;
                match rechecks.remove(&index) {
                    Some(Recheck::Violated) => reproduction = Reproduction::OtherPath,
                    Some(Recheck::NotFound(extent)) => console.note(format_args!(
                        "{file}: {extent} did not violate `{property}`, which is no proof"
                    )),
                    Some(Recheck::Inconclusive(why)) => {
                        is_inconclusive = true;
                        console.note(format_args!(
                            "{file}: the search for other steps was inconclusive: {why}"
                        ));
                        inconclusive = Some(why);
                    }
                    Some(Recheck::Fixed) | None => {}
                }
            }
            let subject = found.as_ref().ok().and_then(|it| it.subject.as_ref());
            let caveat = subject.and_then(|it| it.caveat());
            match self.format {
                Format::Json => {
                    console.print_line(&reproduction.document(&file, caveat, inconclusive))?;
                    if let Some(message) = reproduction.message() {
                        console.note(format_args!("{file}: {message}"));
                    }
                }
                Format::Human => {
                    let steps = found
                        .as_ref()
                        .map_or(&[][..], |it| &it.saved.counterexample.steps);
                    console.print(
                        Abbreviations::of(steps, None).apply(&self.verdict(&file, &reproduction)),
                    )?;
                    if let Some(caveat) = caveat {
                        console.print(format!("  {caveat}\n"))?;
                    }
                    // Steps that no longer violate the property would read like a failure.
                    let is_fixed = reproduction.verdict() == RerunVerdict::NotReproduced;
                    let is_outdated = is_fixed || reproduction == Reproduction::OtherPath;
                    let is_shown = is_requested || files.len() == 1 && !is_outdated;
                    if let Some(found) = found.ok().filter(|_| is_shown) {
                        let layout = Layout {
                            states: self.states.unwrap_or_default().states(),
                            filter: &self.filter,
                            terminal: console.width,
                        };
                        let explanation = found.explanation();
                        console.print(found.text(&reproduction, explanation.as_ref(), layout))?;
                        explanations.extend(explanation);
                    }
                }
            }
            worst = worst.max(self.exit_code(&reproduction));
            all.push(reproduction);
        }
        self.filter.warn_unmatched(&explanations, console);
        if self.format == Format::Human && all.len() > 1 {
            console.print(summary(&all))?;
        }
        let is_fixed = |it: &Reproduction| it.verdict() == RerunVerdict::NotReproduced;
        if self.expect == Expected::Violated && all.iter().any(is_fixed) {
            console.note("to confirm a fix, pass `--expect holds`, which exits with 0 for it");
        }
        Ok(match worst {
            exit::HOLDS if is_inconclusive => exit::INCONCLUSIVE,
            worst => worst,
        })
    }

    /// Seeks the bugs that seem to be fixed, once for each model. Returns the results by the index of their replays.
    fn recheck(
        &self,
        replays: &[Replay],
        console: &Console<'_>,
    ) -> Result<BTreeMap<usize, Recheck>> {
        let mut results = BTreeMap::new();
        if self.expect == Expected::Violated {
            return Ok(results);
        }
        let mut models = BTreeMap::new();
        for (index, replay) in replays.iter().enumerate() {
            if let Ok(Loaded {
                saved,
                subject: Some(subject),
            }) = &replay.found
                && let Some(suspect) = Suspect::of(
                    &saved.counterexample,
                    saved.explanation.as_ref(),
                    &replay.reproduction,
                )
            {
                let (_, members) = models
                    .entry(subject.name())
                    .or_insert((subject, Vec::new()));
                members.push((index, suspect));
            }
        }
        let started = Instant::now();
        let bar = Bar::start(console);
        bar.0.set_message("confirming a fix");
        for (subject, members) in models.into_values() {
            let _working = Working::on(subject.name());
            bar.0.set_prefix(printable(subject.name()));
            let limits = Limits {
                threads: cores(),
                timeout: self.timeout.map(|it| it.saturating_sub(started.elapsed())),
                ..Limits::default()
            };
            let (indices, suspects): (Vec<_>, Vec<_>) = members.into_iter().unzip();
            let rechecks = catch_mistake(|| subject.recheck_all(&suspects, &limits))?;
            results.extend(indices.into_iter().zip(rechecks));
        }
        Ok(results)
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

    fn exit_code(&self, reproduction: &Reproduction) -> u8 {
        if matches!(reproduction, Reproduction::OtherViolation { .. }) {
            return exit::VIOLATED;
        }
        match (reproduction.verdict(), self.expect) {
            (RerunVerdict::Unusable, _) => exit::USAGE,
            (RerunVerdict::Confirmed, Expected::Violated)
            | (RerunVerdict::NotReproduced, Expected::Holds) => exit::HOLDS,
            _ => exit::VIOLATED,
        }
    }

    fn verdict(&self, file: &str, reproduction: &Reproduction) -> String {
        let style = match self.exit_code(reproduction) {
            exit::HOLDS => GREEN,
            exit::VIOLATED if reproduction.verdict() != RerunVerdict::NotReproduced => RED,
            _ => YELLOW,
        };
        let word = word(reproduction);
        let message = match reproduction {
            Reproduction::NotPossible { step, text } => Some(format!(
                "the current code rules out step {}, `{text}`",
                step + 1
            )),
            _ => reproduction.message(),
        };
        let message = message.map(|message| format!(": {message}"));
        let message = message.unwrap_or_default();
        format!("{file}: {style}{word}{style:#}{message}\n")
    }
}

fn word(reproduction: &Reproduction) -> &'static str {
    match reproduction {
        Reproduction::Confirmed => "confirmed",
        Reproduction::StatesDiffer { .. } | Reproduction::OtherPath => "still violated",
        Reproduction::NotViolated { .. } => "no longer violated",
        Reproduction::NotPossible { .. } => "no longer occurs",
        Reproduction::OtherViolation { .. } => "failing differently",
        _ => "unusable",
    }
}

/// Returns the line that counts the results.
fn summary(all: &[Reproduction]) -> String {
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

/// Returns whether these are the keys of the scenario that applies without a file, which no file can have.
fn is_default(scenario: &Map<String, Value>) -> bool {
    scenario
        .get("crashes")
        .is_some_and(|value| value == "default")
}

/// A file, or the reason why it cannot be read, with the result of its steps.
struct Replay {
    found: Result<Loaded, String>,
    reproduction: Reproduction,
}

/// A saved counterexample with its model, if that still exists.
struct Loaded {
    saved: Saved,
    subject: Option<Box<dyn Subject>>,
}

impl Loaded {
    fn read(registry: &Registry, file: &Path) -> Result<Self, String> {
        let bytes =
            read_document(file).map_err(|error| format!("the file cannot be read: {error}"))?;
        let saved = Saved::read(&bytes)?;
        let subject = registry.find(&saved.counterexample.model);
        Ok(Loaded { saved, subject })
    }

    fn reproduce(&self, registry: &Registry) -> Result<Reproduction> {
        let recorded = &self.saved.counterexample;
        let _working = self.subject.as_ref().map(|it| Working::on(it.name()));
        let Some(subject) = &self.subject else {
            if recorded.system != "node" && registry.system(&recorded.system).is_ok() {
                return Ok(Reproduction::unusable(format!(
                    "the model `{}` is gone, so its steps cannot be replayed; `graph` still draws them",
                    recorded.model
                )));
            }
            let hint = match &*recorded.system {
                "node" => Some("pass the --node and --scenario that it was found with"),
                _ => registry.install_hint,
            };
            let hint = hint.map(|hint| format!("; {hint}")).unwrap_or_default();
            let why = format!("there is no model `{}`{hint}", recorded.model);
            return Ok(Reproduction::unusable(why));
        };
        // The name of a model begins with that of its system; a program's own model is one by itself.
        if subject.name().split('/').next() != Some(&*recorded.system) {
            let why = format!("there is no system `{}`", recorded.system);
            return Ok(Reproduction::unusable(why));
        }
        let reproduction = subject.try_reproduce(recorded, self.saved.explanation.as_ref())?;
        let Some(difference) = registry
            .scenario
            .as_ref()
            .and_then(|it| self.difference(it))
        else {
            return Ok(reproduction);
        };
        let hint = if self.scenario().is_some_and(is_default) {
            "it was found without a scenario; omit --scenario".to_owned()
        } else if registry.scenario.as_ref().is_some_and(is_default) {
            format!("--scenario is missing: it was found with a scenario in which {difference}")
        } else {
            format!(
                "it was found with another scenario, in which {difference}; pass that --scenario"
            )
        };
        Ok(match reproduction {
            // The other scenario, and not the code, may have ruled out a step or weakened the property.
            Reproduction::NotPossible { .. }
            | Reproduction::NotViolated { .. }
            | Reproduction::Unusable { step: None, .. } => Reproduction::unusable(visible(&hint)),
            reproduction => reproduction,
        })
    }

    /// Describes a key in which the scenario of a node's counterexample differs from the current one, unless a saved bound
    /// replaces that key.
    fn difference(&self, current: &Map<String, Value>) -> Option<String> {
        let recorded = &self.saved.counterexample;
        if let Some(saved) = self.scenario() {
            let key = saved.keys().chain(current.keys()).find(|key| {
                let values = [saved.get(*key), current.get(*key)];
                let is_replaced = recorded.bounds.get(*key).is_some_and(Value::is_u64)
                    && !values.into_iter().flatten().any(Value::is_array);
                // This model has neither the network nor the calls of the scenario.
                let is_unused = recorded.model == "node/crdt" && *key != "crdt";
                values[0] != values[1] && !is_replaced && !is_unused
            })?;
            let value = saved
                .get(key)
                .map_or("not set".to_owned(), Value::to_string);
            return Some(format!("`{key}` is {value}"));
        }
        // Earlier releases recorded no scenario, but their bounds and steps show whether some keys were set.
        let mut bodies = recorded
            .steps
            .iter()
            .map(|step| &step.action["call"]["call"]["body"]);
        let has_listed_calls = bodies.any(|body| !body.is_null() && *body != 1);
        if has_listed_calls && !current.get("calls").is_some_and(Value::is_array) {
            return Some("`calls` is a list".to_owned());
        }
        let mut keys = ["calls", "max_delay", "timer_firings", "faulty_nodes"].into_iter();
        keys.find_map(
            |key| match (recorded.bounds.contains_key(key), current.contains_key(key)) {
                _ if recorded.model != "node/cluster" => None,
                (true, false) if key != "calls" => Some(format!("`{key}` is set")),
                (false, true) => Some(format!("`{key}` is not set")),
                _ => None,
            },
        )
    }

    fn scenario(&self) -> Option<&Map<String, Value>> {
        self.saved.explanation.as_ref()?.scenario.as_ref()
    }

    /// Returns why a node's counterexample from an earlier release may be no execution of the real network.
    fn doubt(&self, registry: &Registry, reproduction: &Reproduction) -> Option<String> {
        let is_earlier = registry.has_node() && self.scenario().is_none();
        if !is_earlier || *reproduction != Reproduction::Confirmed {
            return None;
        }
        self.subject.as_ref()?.doubt(&self.saved.counterexample)
    }

    /// Returns the explanation that the current model computes, or the saved one if it cannot.
    fn explanation(&self) -> Option<Explanation> {
        let recorded = &self.saved.counterexample;
        let subject = self.subject.as_ref();
        let mut now = subject.and_then(|subject| subject.explain(recorded));
        // For the prefix of a log, the statement quotes the log, which only the file has.
        if let (Some(now), Some(then)) = (&mut now, &self.saved.explanation)
            && now.statement.is_empty()
        {
            now.statement.clone_from(&then.statement);
        }
        now.or_else(|| self.saved.explanation.clone())
    }

    /// Renders the violated property and the steps.
    fn text(
        &self,
        reproduction: &Reproduction,
        explanation: Option<&Explanation>,
        layout: Layout<'_>,
    ) -> String {
        let recorded = &self.saved.counterexample;
        let property = &*recorded.property;
        let (tense, violates) = match reproduction {
            Reproduction::Confirmed | Reproduction::StatesDiffer { .. } => {
                ("violates", Some(property))
            }
            Reproduction::Unusable { .. } => ("once violated", Some(property)),
            _ => ("once violated", None),
        };
        let name = run_name(&recorded.model, &recorded.variant);
        let steps = explained(recorded, explanation, layout, violates);
        format!("  {BOLD}{name}{BOLD:#} {tense} {BOLD}{property}{BOLD:#}\n{steps}")
    }
}
