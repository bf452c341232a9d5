//! Checks mutants with the correct models.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Result, bail};
use serde::Deserialize;

use crate::build::{Built, Folders};
use crate::judge::{Evidence, Finding};
use crate::process::{End, Ended, Program};

/// The property under which the checker reports a panic.
const NO_PANIC: &str = "every step can be computed";

/// More states than any built-in model has.
const MAX_STATES: usize = 10_000_000;

/// The size of a model's state space.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub(crate) struct Space {
    states: usize,
    transitions: u64,
    depth: usize,
}

/// A correct model, with its results on unmutated code.
#[derive(Debug)]
pub(crate) struct Model {
    pub(crate) name: String,
    space: Space,
    pub(crate) seconds: f64,
    pub(crate) reached: BTreeSet<usize>,
}

/// The fields of a `concord.check/1` document that this tool reads.
#[derive(Deserialize)]
struct Report {
    runs: [Run; 1],
}

#[derive(Deserialize)]
struct Run {
    #[serde(flatten)]
    space: Space,
    properties: Vec<Property>,
}

#[derive(Deserialize)]
struct Property {
    name: String,
    verdict: String,
}

impl Model {
    /// Checks the model without mutants.
    pub(crate) fn baseline(name: &str, built: &Built, folders: &Folders) -> Result<Self> {
        let mut model = Model {
            name: name.to_owned(),
            space: Space {
                states: MAX_STATES,
                transitions: 0,
                depth: 0,
            },
            seconds: 60.0,
            reached: BTreeSet::new(),
        };
        let ended = model.run(None, built, folders)?;
        if let Ok(Report { runs: [run] }) = serde_json::from_str(&ended.output) {
            model.space = run.space;
        }
        if let Some((_, found)) = model.judge(&ended) {
            bail!(
                "the unmutated baseline fails: {name} {found}\n{}",
                ended.errors
            );
        }
        model.seconds = ended.seconds;
        model.reached = ended.reached;
        Ok(model)
    }

    /// Checks the model with a mutant enabled, and returns the finding if it catches the mutant.
    pub(crate) fn find(
        &self,
        mutant: usize,
        built: &Built,
        folders: &Folders,
    ) -> Result<Option<Finding>> {
        let ended = self.run(Some(mutant), built, folders)?;
        Ok(self.judge(&ended).map(|(evidence, what)| Finding {
            by: self.name.clone(),
            what,
            evidence,
        }))
    }

    fn run(&self, mutant: Option<usize>, built: &Built, folders: &Folders) -> Result<Ended> {
        // A mutant may make the space infinite, but liveness is only decided in a complete one.
        let states = 2 * self.space.states + 1000;
        let model = format!("{}@correct", self.name);
        let arguments = [
            "check",
            &model,
            "--format",
            "json",
            "--threads",
            "1",
            "--fail-fast",
            "--max-states",
        ];
        let program = Program {
            file: &built.command,
            arguments: arguments
                .into_iter()
                .map(str::to_owned)
                .chain([states.to_string()])
                .collect(),
            folders,
            mutant,
            is_full: false,
            timeout: Duration::from_secs_f64(4.0 + 8.0 * self.seconds),
            stop: None,
        };
        program.run()
    }

    fn judge(&self, ended: &Ended) -> Option<(Evidence, String)> {
        if ended.end == End::Timeout {
            return Some((Evidence::Timeout, "takes too long".to_owned()));
        }
        let Ok(Report { runs: [run] }) = serde_json::from_str(&ended.output) else {
            return Some((
                Evidence::Panic,
                format!("fails: {}", failure(&ended.errors)),
            ));
        };
        let failed = run
            .properties
            .iter()
            .filter_map(|Property { name, verdict }| {
                let evidence = match verdict.as_str() {
                    "violated" if name == NO_PANIC => Evidence::Panic,
                    "violated" => Evidence::ViolatedProperty,
                    "unreached" => Evidence::UnreachedWitness,
                    _ => return None,
                };
                Some((evidence, format!("finds {name} {verdict}")))
            });
        if let Some(failed) = failed.min() {
            return Some(failed);
        }
        let Space {
            states,
            transitions,
            depth,
        } = run.space;
        if run.space != self.space {
            return Some((
                Evidence::ChangedCount,
                format!(
                    "has another space: {states} states, {transitions} transitions, depth {depth}"
                ),
            ));
        }
        (ended.end != End::Code(0)).then(|| (Evidence::UnreachedWitness, "fails".to_owned()))
    }
}

/// Returns the message of the first panic, or else the last line.
pub(crate) fn failure(errors: &str) -> &str {
    let mut lines = errors.lines();
    let panic = lines.find(|line| line.contains("panicked at"));
    let message = panic.and_then(|_| lines.next());
    message
        .or(errors.lines().last())
        .unwrap_or("without a word")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_counterexample_counts_as_a_violated_property() {
        let model = Model {
            name: "a/b".to_owned(),
            space: Space {
                states: 5,
                transitions: 6,
                depth: 2,
            },
            seconds: 1.0,
            reached: BTreeSet::new(),
        };
        let report = |states: usize, name: &str, verdict: &str| {
            let properties = [json!({"name": name, "verdict": verdict})];
            let run =
                json!({"states": states, "transitions": 6, "depth": 2, "properties": properties});
            json!({"runs": [run]}).to_string()
        };
        for (end, output, expected) in [
            (End::Code(0), report(5, "p", "holds"), None),
            (
                End::Code(0),
                report(4, "p", "holds"),
                Some(Evidence::ChangedCount),
            ),
            (
                End::Code(3),
                report(9, "p", "unknown"),
                Some(Evidence::ChangedCount),
            ),
            (
                End::Code(1),
                report(4, "p", "violated"),
                Some(Evidence::ViolatedProperty),
            ),
            (
                End::Code(1),
                report(4, "p", "unreached"),
                Some(Evidence::UnreachedWitness),
            ),
            (
                End::Code(1),
                report(4, NO_PANIC, "violated"),
                Some(Evidence::Panic),
            ),
            (End::Signal(6), String::new(), Some(Evidence::Panic)),
            (End::Timeout, String::new(), Some(Evidence::Timeout)),
        ] {
            let ended = Ended {
                end,
                seconds: 1.0,
                output,
                errors: String::new(),
                reached: BTreeSet::new(),
            };
            let found = model.judge(&ended).map(|(evidence, _)| evidence);
            assert_eq!(found, expected, "{ended:?}");
        }
    }
}
