//! Finds the likely cause of a step whose answer differs from the memoized one, by repeating it in several ways.

use concord_search::readable::{changes, sorted_by_key};
use serde_json::Value;

use super::{Auditor, Difference, REPETITIONS, on_new_thread};
use crate::Error;
use crate::json::{Json, excerpt};
use crate::step::Failure;
use crate::table::{Step, inputs};

/// The longest period at which answers that repeat in turn are attributed to a counter.
const MAX_PERIOD: usize = 8;

/// The maximum number of lines of an exception in a report.
const MAX_TRACE_LINES: usize = 10;

const USE_CHOOSE: &str = "draw random numbers with `Context::choose`, and unique ids such as UUIDs with `Context::fresh_id`";
const USE_ORDER: &str = "use a `BTreeMap` or `BTreeSet`, or sort the entries";

/// The text of a failed audit.
struct Report {
    cause: &'static str,
    /// The origin of the memoized answer.
    source: &'static str,
    advice: String,
}

impl Report {
    fn error(&self, history: &[&Step], subject: &str, (_, first, again): &Difference) -> Error {
        let Report {
            cause,
            source,
            advice,
        } = self;
        Error::Invalid(format!(
            "no verdict: {cause}\n{}\n  {subject} of the last step differs:\n    {source}: {first}\n    after these inputs: {again}\n  {advice}",
            inputs(history)
        ))
    }
}

impl Auditor<'_> {
    /// Returns the error for a program whose answer to the last step of a history is the first that differs.
    pub(super) fn explain_program(
        &self,
        history: &[&Step],
        difference: &Difference,
    ) -> Result<Error, Error> {
        let step = history[history.len() - 1];
        let has_snapshot = step.snapshot().is_some();
        let mut is_random = !has_snapshot && history == step.history();
        for _ in 0..REPETITIONS {
            is_random = is_random
                || self.taken_difference(step)?.is_some()
                || self.replayed_difference(history)?.as_ref() != Some(difference);
        }
        let mut report = if is_random {
            Report {
                cause: "the node is not deterministic",
                source: "in the search",
                advice: "use `fresh_id` (`freshId`, `FreshID`) for a UUID or another unique id, `choose` for other random numbers, and timers in place of a clock; sort hash tables; keep no state in global variables".to_owned(),
            }
        } else if !has_snapshot {
            Report {
                cause: "the node's key is too coarse",
                source: "after the other inputs",
                advice: format!(
                    "add the missing data to `key`, which was {} before the last of both these and the following inputs\n{}",
                    key_before(step),
                    inputs(&step.history())
                ),
            }
        } else if self.difference_in_order(history)?.as_ref() == Some(difference) {
            Report {
                cause: "the node depends on the order of keys in its snapshot",
                source: "from the snapshot with sorted keys",
                advice:
                    "iterate in sorted order, or answer `\"ordered\":true` to have the order kept"
                        .to_owned(),
            }
        } else {
            Report {
                cause: "the node's snapshot is incomplete, or is not restored exactly",
                source: "from the snapshot",
                advice: format!(
                    "the snapshot, `state`, was {}\n  look for:\n    \
                     data that it lacks\n    \
                     a type that JSON lacks: Python's defaultdict, Counter and OrderedDict are restored as a plain dict\n    \
                     aliasing: an object that is stored twice may be restored as two copies",
                    json_of(step.snapshot().and_then(|status| status.state.clone()))
                ),
            }
        };
        if let Some(detail) = self.detail(step, difference)? {
            report.advice = format!("{detail}\n  {}", report.advice);
        }
        Ok(report.error(history, &format!("`{}`", difference.0), difference))
    }

    /// Returns what the two values of a difference may not show: the search's exception, or the place in a long value.
    fn detail(&self, step: &Step, (_, first, again): &Difference) -> Result<Option<String>, Error> {
        if let Some(Failure::Error(text) | Failure::Assertion(text)) =
            &self.table.try_react(step)?.answer.failure
        {
            let lines: Vec<_> = text.lines().take(MAX_TRACE_LINES).map(excerpt).collect();
            return Ok(Some(format!("the search got: {}", lines.join("\n  "))));
        }
        let has_parts = first.is_object() || first.is_array();
        let changes = excerpt(&changes(first, again).join("; "));
        Ok((has_parts && !changes.is_empty()).then(|| format!("they differ in {changes}")))
    }

    /// Repeats the last step of a history from a snapshot whose keys are in the order of the live node.
    fn difference_in_order(&self, history: &[&Step]) -> Result<Option<Difference>, Error> {
        let (step, earlier) = history.split_last().expect("a history has a step");
        let Some(ordered) = self.runtime.ordered() else {
            return Ok(None);
        };
        let live = self.table.memo().replay(&ordered, earlier)?.status;
        if live.state.is_none() {
            return Ok(None);
        }
        let again = self.table.memo().take_from(&self.runtime, &live, step);
        self.difference(step, again)
    }

    /// Returns the error for a node in Rust whose answer to the last step of a history is the first that differs.
    pub(super) fn explain_rust(
        &self,
        history: &[&Step],
        difference: &Difference,
    ) -> Result<Error, Error> {
        let step = history[history.len() - 1];
        let replay = || self.replayed_difference(history);
        let replays = repeated(replay)?;
        let on_new_threads = repeated(|| on_new_thread(replay))?;
        let is_stable =
            (replays.iter().chain(&on_new_threads)).all(|again| again.as_ref() == Some(difference));
        let is_first_history = history == step.history();
        let takes = repeated(|| self.taken_difference(step))?;
        let report = if !is_stable {
            nondeterminism(difference, &replays, &on_new_threads)
        } else if takes.iter().all(Option::is_none) {
            self.merged_states(history)
        } else if step.snapshot().is_some() {
            shallow_clone()
        } else if let Some(first) = takes.iter().flatten().next().filter(|_| !is_first_history) {
            return self.explain_rust(&step.history(), first);
        } else {
            nondeterminism(difference, &replays, &on_new_threads)
        };
        Ok(report.error(history, rust_subject(difference.0), difference))
    }

    /// Returns the report on a deterministic node whose state before the last step was taken for another.
    fn merged_states(&self, history: &[&Step]) -> Report {
        let (step, earlier) = history.split_last().expect("a history has a step");
        let others = inputs(&step.history());
        let Some(stored) = step.snapshot().and_then(|status| status.state.as_ref()) else {
            return Report {
                cause: "the node's key is too coarse: it merges states that behave differently",
                source: "after the other inputs",
                advice: format!(
                    "add the missing data to `Node::key`, which was {} before the last of both these and the following inputs\n{others}",
                    excerpt(key_before(step).as_str().unwrap_or("None"))
                ),
            };
        };
        if history == step.history() {
            return shallow_clone();
        }
        // The search's table would return the stored node in place of the live one.
        let live = self.scratch.memo().replay(&self.runtime, earlier).ok();
        let live = live.and_then(|answer| answer.status.state);
        let ignored = live.map(|live| changes(stored, &live)).unwrap_or_default();
        let mut advice = "let `Eq` and `Hash` cover every field that affects a step".to_owned();
        if !ignored.is_empty() {
            advice += &format!("; the nodes differ in {}", excerpt(&ignored.join("; ")));
        }
        Report {
            cause: "the node's `Eq` is too coarse: it merges states that behave differently",
            source: "after the other inputs",
            advice: format!(
                "{advice}\n  the nodes were equal before the last of both these and the following inputs\n{others}"
            ),
        }
    }
}

fn shallow_clone() -> Report {
    Report {
        cause: "the node's clone behaves differently from the node",
        source: "from a clone",
        advice: "let `Clone` copy all state: look for an `Arc` that clones share, a field that it skips, or a `static`".to_owned(),
    }
}

/// Returns the report on a step that has several answers, from its repetitions on this thread and on new ones.
fn nondeterminism(
    difference: &Difference,
    replays: &[Option<Difference>],
    on_new_threads: &[Option<Difference>],
) -> Report {
    let all = Vec::from_iter(replays.iter().chain(on_new_threads));
    let mut differences = all.iter().copied().flatten().chain([difference]);
    let is_constant = all.iter().all(|again| again.as_ref() == Some(difference));
    let is_distinct = (1..all.len()).all(|index| !all[..index].contains(&all[index]));
    let (cause, advice) = if is_constant {
        (
            "the node depends on state outside itself",
            "its answer has changed since the search: look for a `static`, a `thread_local!`, or a `Nodes::config` that it changes; keep all state in the node".to_owned(),
        )
    } else if has_period(on_new_threads, 1) && !has_period(&all, 1) {
        (
            "the node depends on thread-local state",
            format!(
                "every new thread gives one answer: look for a `thread_local!` counter or random generator; keep all state in the node, and {USE_CHOOSE}"
            ),
        )
    } else if differences.all(|(_, first, again)| sorted(first) == sorted(again)) {
        (
            "the node depends on the iteration order of a `HashMap` or `HashSet`",
            format!(
                "the answers differ only in their order: {USE_ORDER}; for a shuffle, {USE_CHOOSE}"
            ),
        )
    } else if is_counting(&all) && is_distinct
        || !has_period(&all, 1) && (2..=MAX_PERIOD).any(|period| has_period(&all, period))
    {
        (
            "the node depends on a `static` counter or on a clock",
            "the answers follow one sequence on all threads: keep counters in the node, and use `Context::set_timer` in place of a clock".to_owned(),
        )
    } else if is_distinct {
        (
            "the node depends on a random generator",
            format!(
                "every repetition gives a new answer, as a thread-local generator such as `rand::rng()` does: {USE_CHOOSE}"
            ),
        )
    } else {
        (
            "the node is not deterministic: it depends on a `HashMap` iteration or on a random generator",
            format!(
                "if it iterates over a `HashMap` or `HashSet`, {USE_ORDER}; in place of a thread-local generator such as `rand::rng()`, {USE_CHOOSE}"
            ),
        )
    };
    Report {
        cause,
        source: "in the search",
        advice,
    }
}

fn repeated<T>(run: impl Fn() -> Result<T, Error>) -> Result<Vec<T>, Error> {
    (0..REPETITIONS).map(|_| run()).collect()
}

fn has_period<T: PartialEq>(values: &[T], period: usize) -> bool {
    values.iter().zip(&values[period..]).all(|(a, b)| a == b)
}

/// Returns whether the numbers in the answers rise or fall throughout.
fn is_counting(differences: &[&Option<Difference>]) -> bool {
    let numbers = differences.iter().copied().flatten().map(|(_, _, again)| {
        let words = again.text().split(|char: char| !char.is_ascii_digit());
        Vec::from_iter(words.filter_map(|word| word.parse::<u128>().ok()))
    });
    let numbers = Vec::from_iter(numbers);
    numbers.is_sorted_by(|a, b| a < b) || numbers.is_sorted_by(|a, b| a > b)
}

/// Returns a value without the order of its lists, and of the words in its strings.
pub(super) fn sorted(value: &Value) -> Value {
    match value {
        Value::Array(elements) => {
            sorted_by_key(elements.iter().map(sorted), Value::to_string).into()
        }
        Value::Object(fields) => (fields.iter())
            .map(|(name, field)| (name.clone(), sorted(field)))
            .collect(),
        Value::String(text) => {
            let mut words = Vec::from_iter(text.split(|char: char| !char.is_alphanumeric()));
            words.sort_unstable();
            words.into()
        }
        scalar => scalar.clone(),
    }
}

/// Returns the name in Rust of a field of the protocol's answer.
fn rust_subject(field: &str) -> &'static str {
    match field {
        "error" => "the outcome",
        "choose" => "`Context::choose`",
        "view" => "`Node::view`",
        "sends" => "the list of messages",
        "replies" => "the list of replies",
        "timers" | "reset" => "the list of timers",
        "ops" => "`Node::ops`",
        "durable" => "the saved value",
        "key" => "`Node::key`",
        "fresh_ids" => "the number of fresh ids",
        _ => "the resulting node",
    }
}

fn key_before(step: &Step) -> Json {
    json_of(step.before.as_ref().and_then(|state| state.key.clone()))
}

fn json_of(value: Option<Json>) -> Json {
    value.unwrap_or_else(|| Json::new(()))
}
