//! The consistency levels that a scenario can require of the calls and replies.

use std::fmt::{self, Display};
use std::slice;

use concord_logs::history::{Causal, Eventual, History, Model, Operation, Outcome, Violation};
use concord_search::limits::Limits;
use concord_search::omission::Omission;
use serde_json::{Value, json};

use crate::json::Json;
use crate::operations::{Operations, final_reads, is_read};
use crate::sightings::{ShownHistory, Sightings};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Level {
    Linearizable,
    Causal,
    Eventual {
        read_your_writes: bool,
        monotonic_reads: bool,
    },
}

/// A consistency level of a data type.
#[derive(Clone, Copy)]
pub(crate) struct Consistency {
    pub(crate) level: Level,
    pub(crate) model: Model,
    /// The maximum number of states that the check of one history may search.
    pub(crate) max_states: Option<usize>,
}

/// The reason why a history has no verdict.
#[derive(Debug, thiserror::Error)]
#[error("{why}")]
pub(crate) struct Unchecked {
    why: String,
    /// Whether the history is valid, but a limit has ended its check.
    pub(crate) is_limit: bool,
}

impl From<String> for Unchecked {
    fn from(why: String) -> Self {
        Unchecked {
            why,
            is_limit: false,
        }
    }
}

/// A condition on the successful operations. A level is vacuous if no execution meets it.
pub(crate) type CallsPredicate = fn(&[Operation]) -> bool;

impl Level {
    /// Returns the key in the scenario, which also names the safety property.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Level::Linearizable => "linearizable",
            Level::Causal => "causal",
            Level::Eventual { .. } => "eventual",
        }
    }

    pub(crate) fn statement(self) -> &'static str {
        match self {
            Level::Linearizable => "The calls and their replies are linearizable.",
            Level::Causal => "The calls and their replies are causally consistent.",
            Level::Eventual { .. } => {
                "Reads see only updates that were called, and keep the scenario's session guarantees."
            }
        }
    }

    /// Returns the name of the liveness property, if the level promises convergence.
    pub(crate) fn final_property(self) -> Option<&'static str> {
        match self {
            Level::Linearizable => None,
            Level::Causal => Some("causal_final_view"),
            Level::Eventual { .. } => Some("eventual_final_view"),
        }
    }

    /// Returns the premises of the safety property, each after its omission.
    pub(crate) fn premises(self) -> Vec<(Omission, CallsPredicate)> {
        let mut premises = Vec::<(_, CallsPredicate)>::new();
        match self {
            Level::Linearizable => {
                premises.push((
                    Omission::vacuous("linearizable", "no read returns; add a read to the calls"),
                    |calls| (calls.iter()).any(|call| is_read(call) || call.function == "cas"),
                ));
            }
            Level::Causal => {
                premises.push((
                    Omission::vacuous(
                        "causal",
                        "no read sees an update; add an update and a read of it to the calls",
                    ),
                    sees_update,
                ));
                premises.push((
                    Omission::vacuous(
                        "causal",
                        "no two calls to one node succeed; give one client two calls",
                    ),
                    |calls| has_sequence(calls, |_, _| true),
                ));
            }
            Level::Eventual {
                read_your_writes,
                monotonic_reads,
            } => {
                premises.push((
                    Omission::vacuous(
                        "eventual",
                        "no read sees an update; add an update and a read of it to the calls",
                    ),
                    sees_update,
                ));
                if read_your_writes {
                    premises.push((
                        Omission::vacuous("read_your_writes", "no read follows an update of its key at one node; give one client these two calls"),
                        |calls| has_sequence(calls, |first, read| !is_read(first) && reads_key(read, first)),
                    ));
                }
                if monotonic_reads {
                    premises.push((
                        Omission::vacuous(
                            "monotonic_reads",
                            "no node reads a key twice; give one client two such reads",
                        ),
                        |calls| {
                            has_sequence(calls, |first, read| {
                                is_read(first) && reads_key(read, first)
                            })
                        },
                    ));
                }
            }
        }
        premises
    }
}

impl Consistency {
    pub(crate) fn within(self, max_states: usize) -> Self {
        let max_states = Some(max_states);
        Consistency { max_states, ..self }
    }

    /// Returns why the operations so far violate the level, if they do. Fails if one does not fit the data type.
    pub(crate) fn violation(self, operations: &Operations) -> Result<Option<String>, Unchecked> {
        let history = operations.history().map_err(Unchecked::from);
        match history.and_then(|history| self.check(history)) {
            Ok(violation) => Ok(violation.as_ref().map(reason)),
            Err(error) => Err(Unchecked {
                why: format!("a call does not fit `{self}`: {error}"),
                ..error
            }),
        }
    }

    /// Like [`Consistency::violation`], for an execution that ends with `view` at every node.
    pub(crate) fn final_violation(
        self,
        operations: &Operations,
        sightings: &Sightings,
        view: &Json,
    ) -> Result<Option<String>, Unchecked> {
        let check = || {
            let mut history = operations.lasting_history()?;
            history.extend(final_reads(&history, view, operations.len() as u64)?);
            if let Some(violation) = self.check(history)? {
                return Ok(Some(reason(&violation)));
            }
            let shown = sightings.history(self.model, operations);
            shown.map_or(Ok(None), |shown| self.lost_sighting(shown, view))
        };
        check().or_else(|error| {
            self.violation(operations)?;
            Err(Unchecked {
                why: format!("the view {view} does not fit `{self}`: {error}"),
                ..error
            })
        })
    }

    /// Returns why the final view lacks an update that an earlier view has shown, if it does.
    ///
    /// Only the final view must have the form of a read, so a value that no updates explain is ignored.
    fn lost_sighting(self, shown: ShownHistory, view: &Json) -> Result<Option<String>, Unchecked> {
        let ShownHistory {
            calls,
            mut reads,
            end,
        } = shown;
        let finals = final_reads(&calls, view, end)?;
        let is_explained =
            |read: &Operation| match self.check([&calls, slice::from_ref(read)].concat()) {
                Ok(violation) => violation.is_none(),
                Err(error) => error.is_limit,
            };
        loop {
            let result = self.check([&calls[..], &reads, &finals].concat());
            let is_suspect = |read: &Operation| match &result {
                Ok(None) => false,
                Ok(Some(violation)) => {
                    (violation.operations.iter()).any(|it| it.process == read.process)
                }
                Err(error) => !error.is_limit,
            };
            let count = reads.len();
            reads.retain(|read| !is_suspect(read) || is_explained(read));
            if reads.len() == count {
                reads.retain(is_suspect);
                let causes = reads
                    .iter()
                    .map(|read| format!("; the view of {}", read.process));
                return Ok(result?.map(|violation| reason(&violation) + &String::from_iter(causes)));
            }
        }
    }

    fn check(self, operations: Vec<Operation>) -> Result<Option<Violation>, Unchecked> {
        if operations.is_empty() {
            return Ok(None);
        }
        let history = History::from_iter(operations);
        let limits = Limits {
            max_states: self.max_states,
            ..Limits::default()
        };
        // The last read of a node is not final: messages may still be in flight.
        let report = match self.level {
            Level::Linearizable => history.check(self.model, &limits),
            Level::Causal => {
                let options = Causal::new().only_marked_final(true);
                history.check_causal(self.model, options, &limits)
            }
            Level::Eventual {
                read_your_writes,
                monotonic_reads,
            } => {
                let options = Eventual::new()
                    .only_marked_final(true)
                    .read_your_writes(read_your_writes)
                    .monotonic_reads(monotonic_reads);
                history.check_eventual(self.model, options, &limits)
            }
        };
        let report = report.map_err(|error| error.why)?;
        if report.limit.is_some() || report.unfinished_keys > 0 {
            return Err(Unchecked {
                why: report.to_string().trim_end().to_owned(),
                is_limit: true,
            });
        }
        Ok(report.violation)
    }
}

fn reason(violation: &Violation) -> String {
    match violation.pattern {
        Some(pattern) => format!("{pattern}: {}", violation.message),
        None => violation.message.clone(),
    }
}

/// Writes the line of the scenario.
impl Display for Consistency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} = \"{}\"", self.level.name(), self.model)
    }
}

pub(crate) fn successful(operations: &Operations) -> Vec<Operation> {
    let mut history = operations.history().unwrap_or_default();
    history.retain(|operation| operation.outcome == Outcome::Ok);
    history
}

/// Returns whether a read returns a result that no initial state has, or the value of an update.
fn sees_update(calls: &[Operation]) -> bool {
    let initial = [Value::Null, json!(0), json!(false), json!(""), json!([])];
    calls.iter().filter(|call| is_read(call)).any(|read| {
        let is_written = |call: &Operation| !is_read(call) && call.argument == read.result;
        !initial.contains(&read.result) || !read.result.is_null() && calls.iter().any(is_written)
    })
}

/// Returns whether one session has two calls, in order, for which `relation` holds.
fn has_sequence(calls: &[Operation], relation: fn(&Operation, &Operation) -> bool) -> bool {
    calls.iter().enumerate().any(|(index, second)| {
        let mut earlier = calls[..index].iter();
        earlier.any(|first| first.process == second.process && relation(first, second))
    })
}

fn reads_key(read: &Operation, other: &Operation) -> bool {
    is_read(read) && read.key == other.key
}
