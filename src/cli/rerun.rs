//! `concord rerun`: saved counterexamples, executed again.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use clap::{Args, ValueEnum};
use concord_checker::checker::{Limits, Reproduction, RerunVerdict, Saved, Verdict};
use concord_checker::registry::Subject;

use crate::options::{Format, StatesShown};
use crate::registry::Registry;
use crate::text::{BOLD, GREEN, RED, YELLOW, counted, explained};
use crate::{Console, exit};

/// The maximum size of the search that confirms a repair.
const MAX_STATES: usize = 5_000_000;

const EXAMPLES: &str = "\
Examples:
  concord check --faults --out counterexamples
  concord rerun counterexamples                     all that a folder holds
  concord rerun --expect holds repaired             what was found once must not come back

0: every counterexample still violates its property; 1: one no longer does; 2: one cannot be used. With
`--expect holds`, 0 and 1 change places.";

/// Executes saved counterexamples again, on the code of this build.
///
/// The property is judged, not the states: if these have changed since, a note says where.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub struct Rerun {
    /// Files that `concord check --out` wrote, or folders of them.
    #[arg(value_name = "COUNTEREXAMPLE", required = true)]
    files: Vec<PathBuf>,

    /// What must become of them.
    #[arg(long, value_enum, default_value_t)]
    expect: Expected,

    /// What is shown of states; of several counterexamples nothing unless it is given.
    #[arg(long, value_enum)]
    states: Option<StatesShown>,

    /// `json` prints one document `concord.rerun/1` per file, each on a line.
    #[arg(long, value_enum, default_value_t)]
    format: Format,
}

/// What must become of counterexamples.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, ValueEnum)]
enum Expected {
    /// They still violate their properties.
    #[default]
    Violated,
    /// They do no longer: what they show was repaired.
    Holds,
}

impl Rerun {
    pub(crate) fn run(&self, registry: &Registry, console: &mut Console<'_>) -> Result<u8> {
        let files = self.all_files()?;
        let is_shown = files.len() == 1 || self.states.is_some();
        let (mut worst, mut is_inconclusive) = (exit::HOLDS, false);
        let mut all = Vec::new();
        for path in &files {
            let file = path.to_string_lossy();
            let found = Loaded::read(registry, path);
            let mut reproduction = match &found {
                Ok(found) => found.reproduce(),
                Err(why) => Reproduction::unusable(why),
            };
            if let (Expected::Holds, Ok(found), RerunVerdict::NotReproduced) =
                (self.expect, &found, reproduction.verdict())
            {
                match found.recheck() {
                    Some(Verdict::Violated) => reproduction = Reproduction::OtherPath,
                    Some(Verdict::Unknown) => {
                        is_inconclusive = true;
                        console.note(format_args!(
                            "{file}: the search for other steps was inconclusive; use `check`"
                        ));
                    }
                    _ => {}
                }
            }
            registry.audit(&Limits::default())?;
            match self.format {
                Format::Json => {
                    console.print_line(&reproduction.document(&file))?;
                    if let Some(message) = reproduction.message() {
                        console.note(format_args!("{file}: {message}"));
                    }
                }
                Format::Human => {
                    console.print(self.verdict(&file, &reproduction))?;
                    if let Some(found) = found.ok().filter(|_| is_shown) {
                        console.print(found.text(
                            &reproduction,
                            self.states.unwrap_or_default(),
                            console.width,
                        ))?;
                    }
                }
            }
            worst = worst.max(self.exit_code(reproduction.verdict()));
            all.push(reproduction);
        }
        if self.format == Format::Human && all.len() > 1 {
            console.print(summary(&all))?;
        }
        Ok(match worst {
            exit::HOLDS if is_inconclusive => exit::INCONCLUSIVE,
            worst => worst,
        })
    }

    /// The files, those of a folder in the order of their names.
    fn all_files(&self) -> Result<Vec<PathBuf>> {
        let mut all = Vec::new();
        for path in &self.files {
            if !path.is_dir() {
                all.push(path.clone());
                continue;
            }
            let context = || format!("cannot read the folder {}", path.display());
            let mut files = Vec::new();
            for entry in fs::read_dir(path).with_context(context)? {
                let file = entry.with_context(context)?.path();
                if file
                    .extension()
                    .is_some_and(|extension| extension == "json")
                {
                    files.push(file);
                }
            }
            if files.is_empty() {
                bail!("the folder {} has no counterexamples", path.display());
            }
            files.sort();
            all.extend(files);
        }
        Ok(all)
    }

    fn exit_code(&self, verdict: RerunVerdict) -> u8 {
        match (verdict, self.expect) {
            (RerunVerdict::Unusable, _) => exit::USAGE,
            (RerunVerdict::Confirmed, Expected::Violated)
            | (RerunVerdict::NotReproduced, Expected::Holds) => exit::HOLDS,
            _ => exit::VIOLATED,
        }
    }

    fn verdict(&self, file: &str, reproduction: &Reproduction) -> String {
        let style = match self.exit_code(reproduction.verdict()) {
            exit::HOLDS => GREEN,
            exit::VIOLATED => RED,
            _ => YELLOW,
        };
        let word = word(reproduction);
        let step = match reproduction {
            Reproduction::NotPossible { step, .. } => format!(" at step {}", step + 1),
            _ => String::new(),
        };
        let message = reproduction.message().map(|message| format!(": {message}"));
        let message = message.unwrap_or_default();
        format!("{file}: {style}{word}{step}{style:#}{message}\n")
    }
}

fn word(reproduction: &Reproduction) -> &'static str {
    match reproduction {
        Reproduction::Confirmed => "confirmed",
        Reproduction::StatesDiffer { .. } | Reproduction::OtherPath => "still violated",
        Reproduction::NotViolated { .. } => "no longer violated",
        Reproduction::NotPossible { .. } => "no longer possible",
        _ => "unusable",
    }
}

/// How many became what.
fn summary(all: &[Reproduction]) -> String {
    let words = [
        "confirmed",
        "still violated",
        "no longer violated",
        "no longer possible",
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

/// A counterexample, and the model that it is of if there still is one.
struct Loaded {
    saved: Saved,
    subject: Option<Box<dyn Subject>>,
}

impl Loaded {
    fn read(registry: &Registry, file: &Path) -> Result<Self, String> {
        let bytes = fs::read(file).map_err(|error| format!("the file cannot be read: {error}"))?;
        let saved = Saved::read(&bytes)?;
        let subject = registry.find(&saved.counterexample.model);
        Ok(Loaded { saved, subject })
    }

    fn reproduce(&self) -> Reproduction {
        let recorded = &self.saved.counterexample;
        let Some(subject) = &self.subject else {
            let hint = match &*recorded.system {
                "node" => "; pass the --node and --scenario that it was found with",
                _ => "",
            };
            return Reproduction::unusable(format!("there is no model `{}`{hint}", recorded.model));
        };
        // The name of a model begins with that of its system; a program's own model is one by itself.
        if subject.name().split('/').next() != Some(&*recorded.system) {
            return Reproduction::unusable(format!("there is no system `{}`", recorded.system));
        }
        subject.reproduce(recorded, self.saved.explanation.as_ref())
    }

    fn recheck(&self) -> Option<Verdict> {
        let limits = Limits {
            max_states: Some(MAX_STATES),
            ..Limits::default()
        };
        self.subject
            .as_ref()?
            .recheck(&self.saved.counterexample, &limits)
    }

    /// What is violated, and by which steps: as the model takes them now, or else as they were recorded.
    fn text(
        &self,
        reproduction: &Reproduction,
        states: StatesShown,
        terminal: Option<usize>,
    ) -> String {
        let recorded = &self.saved.counterexample;
        let subject = self.subject.as_ref();
        let mut now = subject.and_then(|subject| subject.explain(recorded));
        // No model knows what a log said.
        if let (Some(now), Some(then)) = (&mut now, &self.saved.explanation)
            && now.statement.is_empty()
        {
            now.statement.clone_from(&then.statement);
        }
        let explanation = now.as_ref().or(self.saved.explanation.as_ref());
        let property = &*recorded.property;
        let (tense, violates) = match reproduction {
            Reproduction::NotViolated { .. } | Reproduction::OtherPath => ("once violated", None),
            Reproduction::Confirmed | Reproduction::StatesDiffer { .. } => {
                ("violates", Some(property))
            }
            _ => ("once violated", Some(property)),
        };
        let (model, variant) = (&recorded.model, &recorded.variant);
        let steps = explained(recorded, explanation, states.states(), terminal, violates);
        format!("  {BOLD}{model}@{variant}{BOLD:#} {tense} {BOLD}{property}{BOLD:#}\n{steps}")
    }
}
