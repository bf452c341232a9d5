//! Audits a node for determinism. Memoization assumes that an answer depends only on the node's state, as its snapshot
//! or key identifies it, and on the input.

mod causes;
pub(crate) mod sources;

use std::fmt::{self, Display};
use std::panic::resume_unwind;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread;
use std::time::{Duration, Instant};

use concord_search::containment::{STACK_BYTES, inherit};
use concord_search::diagnostics::AUDIT_TIME;
use concord_search::limits::Limits;
use concord_search::readable::{counted, sorted_by_key};
use concord_search::time::{Workers, stopwatch};
use foldhash::HashMap;
use foldhash::fast::RandomState;
use indexmap::IndexSet;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use serde::Serialize;
use serde_json::{Value, json};

use crate::Error;
use crate::diagnostics::{Diagnostics, Language};
use crate::executor::{Runtime, UNREPEATABLE};
use crate::json::{Json, excerpt};
use crate::step::{Answer, Failure};
use crate::table::{NodeState, Step, Table, evaluate};

/// The maximum number of steps, and of evaluations of invariants, that are repeated.
pub(crate) const MAX_STEPS: usize = 50_000;
/// A node with fewer steps is audited in several rounds, because one may miss a random order of a small hash table.
const MIN_STEPS: usize = 256;
const MAX_ROUNDS: usize = 16;
/// The number of alternative input sequences to a state after which the audit repeats a step from that state.
const OTHER_HISTORIES: usize = 2;
/// The maximum number of random steps at the end of an alternative input sequence.
const MAX_DETOUR: usize = 6;
/// That maximum for one further sequence of a node in Rust, whose steps cost no round trip.
const MAX_LONG_DETOUR: usize = 48;
/// The number of times that a step with a differing answer is repeated, to distinguish randomness from hidden state.
const REPETITIONS: usize = 25;
/// The field of a snapshot that lists the objects that it holds twice. It is not compared, because a live node may also
/// share constants that a restored one has copies of.
const SHARED: &str = "$shared";

/// Returns whether the step with this index is repeated even after the timeout.
pub(crate) type IsRequired<'a> = &'a (dyn Fn(usize) -> bool + Sync);

/// The statistics of a determinism audit in which every repeated step gave its original answer.
#[derive(Clone, Default, Serialize)]
pub struct Audit {
    /// The number of distinct steps that the search took.
    steps: usize,
    /// The number of steps that were repeated without a snapshot.
    pub(crate) repeated: usize,
    /// The number of repeated steps that were also repeated after an alternative input sequence.
    after_other_histories: usize,
    /// The number of distinct evaluations of invariants.
    evaluations: usize,
    repeated_evaluations: usize,
    /// Whether the time limit or an interrupt ended the audit early.
    cut_short: bool,
    #[serde(skip)]
    language: Language,
}

impl Audit {
    /// Returns whether another audit of the table would add nothing.
    pub(crate) fn covers(&self, table: &Table) -> bool {
        let memo = table.memo();
        !self.cut_short
            && memo.error.is_none()
            && self.steps == memo.reactions.len()
            && self.evaluations == memo.evaluations.len()
    }
}

impl Display for Audit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let steps = counted(self.steps, "distinct step");
        let repeated = self.repeated;
        let others = self.after_other_histories;
        let is_rust = self.language == Language::Rust;
        let place = if is_rust { "" } else { " in a second process" };
        f.write_str(if self.cut_short {
            "audit, cut short: "
        } else if is_rust && (1..self.steps).contains(&repeated) {
            "audit, of a sample: "
        } else {
            "audit: "
        })?;
        if repeated == 0 {
            write!(f, "none of the node's {steps} was repeated")?;
        } else {
            write!(
                f,
                "{repeated} of {steps} repeated{place}, {others} also after other histories"
            )?;
            if self.evaluations > 0 {
                let repeated = self.repeated_evaluations;
                write!(
                    f,
                    "; {repeated} of {} evaluations of invariants",
                    self.evaluations
                )?;
            }
        }
        if self.cut_short {
            let limit = if is_rust {
                "the check's timeout"
            } else {
                "--timeout"
            };
            write!(f, "; {limit} sets its time limit")?;
        }
        Ok(())
    }
}

/// Repeats the steps of counterexamples, and then the other memoized steps within the timeout of `limits`. That timeout
/// does not apply to the required steps.
pub(crate) fn audit(
    node: &Diagnostics,
    mut traces: Vec<Vec<Step>>,
    is_required: IsRequired<'_>,
    limits: &Limits,
) -> Result<Audit, Error> {
    let error = node.table.error();
    match &error {
        None => {}
        // The audit may find the cause of a replay that has failed in the search.
        Some(Error::Invalid(why)) if why.starts_with(UNREPEATABLE) => {
            let failed = node.table.memo().failed_step.clone();
            let history = failed.iter().flat_map(Step::history).cloned();
            traces.push(history.collect());
        }
        Some(error) => return Err(error.clone()),
    }
    // Thread-local state then differs from that of the search, as the state of a second process does.
    let audit = on_new_thread(|| repeat_all(node, &traces, is_required, limits))?;
    error.map_or(Ok(audit), Err)
}

fn on_new_thread<T: Send>(run: impl FnOnce() -> Result<T, Error> + Send) -> Result<T, Error> {
    thread::scope(|scope| {
        let builder = thread::Builder::new().stack_size(STACK_BYTES);
        let thread = builder.spawn_scoped(scope, inherit(run)).map_err(|error| {
            Error::Invalid(format!("cannot start a thread for the audit: {error}"))
        })?;
        thread.join().unwrap_or_else(|panic| resume_unwind(panic))
    })
}

fn repeat_all(
    node: &Diagnostics,
    traces: &[Vec<Step>],
    is_required: IsRequired<'_>,
    limits: &Limits,
) -> Result<Audit, Error> {
    let memo = node.table.memo();
    let reactions = memo.reactions.clone();
    let evaluations = memo.evaluations.clone();
    drop(memo);
    let mut audit = Audit {
        steps: reactions.len(),
        evaluations: evaluations.len(),
        language: node.language,
        ..Audit::default()
    };
    if !node.scenario.audit {
        return Ok(audit);
    }
    let scratch = (*node.new_table)()?;
    let runtime = Arc::clone(&scratch.memo().runtime);
    let mut auditor = Auditor {
        table: &node.table,
        scratch,
        runtime,
        is_rust: node.language == Language::Rust,
        is_fifo: node.scenario.is_fifo(),
        incoming: HashMap::default(),
        random: ChaCha8Rng::seed_from_u64(0),
        has_skipped_history: false,
    };
    for (step, reaction) in &reactions {
        if let Some(after) = &reaction.after {
            auditor.incoming.entry(after).or_default().push(step);
        }
    }
    let _worker = Workers::one();
    let stopwatch = stopwatch(limits.timeout);
    // Unlike the default time, the user's timeout also limits the audit of counterexamples and of a single step.
    let has_time_for = |work: Duration| {
        limits
            .timeout
            .is_none_or(|timeout| !stopwatch.has_reached(timeout.saturating_sub(work)))
    };
    let mut steps = IndexSet::<_, RandomState>::default();
    let mut overdue: Vec<Vec<&Step>> = Vec::new();
    for trace in traces {
        let mut histories: HashMap<&NodeState, Vec<&Step>> = HashMap::default();
        for (step, reaction) in trace
            .iter()
            .filter_map(|step| reactions.get_key_value(step))
        {
            let earlier = step.before.as_ref().and_then(|state| histories.get(state));
            let history =
                earlier.map_or_else(|| step.history(), |earlier| [earlier, &[step][..]].concat());
            let is_new = steps.insert(step);
            let rounds = if auditor.is_rust && is_new {
                MAX_ROUNDS
            } else {
                1
            };
            for round in 0..rounds {
                if has_time_for(Duration::ZERO) {
                    auditor.repeat(&history)?;
                } else if is_new && round == 0 {
                    overdue.retain(|prefix| !history.starts_with(prefix));
                    overdue.push(history.clone());
                }
            }
            histories.extend(reaction.after.as_ref().map(|after| (after, history)));
        }
    }
    // A counterexample is replayed once even after the timeout, so that a reported violation is one of the live node.
    for history in &overdue {
        auditor.repeat(history)?;
    }
    let traced = steps.len();
    let mut others = Vec::from_iter(reactions.keys());
    if others.len() > node.max_audited {
        others.shuffle(&mut auditor.random);
    }
    steps.extend(others);
    steps.truncate(node.max_audited.max(traced));
    let timeout = limits.timeout.unwrap_or(AUDIT_TIME);
    let is_interrupted = || (limits.interrupt.iter()).any(|flag| flag.load(Ordering::Relaxed));
    let is_within = |limit| !is_interrupted() && !stopwatch.has_reached(limit);
    // Invariants leave at least half of the time to the steps.
    for (evaluation, violation) in evaluations
        .iter()
        .take(node.max_audited)
        .take_while(|_| is_within(timeout / 2))
    {
        if evaluate(&auditor.runtime, evaluation)?.is_some() != violation.is_some() {
            let name = excerpt(evaluation.name);
            let views = Json::new(json!(evaluation.views));
            return Err(Error::Invalid(format!(
                "no verdict: the invariant `{name}` is not deterministic: it both holds and fails for the views {views}"
            )));
        }
        audit.repeated_evaluations += 1;
    }
    for step in &steps {
        let index = audit.repeated;
        let fits = |work| is_required(index) || has_time_for(work);
        let is_due = is_required(index) || index < traced && has_time_for(Duration::ZERO);
        if !is_due && !is_within(timeout) {
            break;
        }
        audit.after_other_histories += usize::from(auditor.audit(step, &fits)? > 1);
        audit.repeated += 1;
    }
    audit.cut_short = auditor.has_skipped_history
        || audit.repeated < steps.len()
        || audit.repeated_evaluations < evaluations.len().min(node.max_audited);
    let rounds = (MIN_STEPS / steps.len().max(1)).min(MAX_ROUNDS);
    let further = (1..rounds).flat_map(|_| &steps);
    for step in further.take_while(|_| is_within(timeout)) {
        auditor.audit(step, &has_time_for)?;
    }
    Ok(audit)
}

/// The name of a field of an answer, with its memoized and its new value.
type Difference = (&'static str, Json, Json);

struct Auditor<'a> {
    table: &'a Table,
    /// An empty table, with the `runtime` in which steps are repeated.
    scratch: Arc<Table>,
    runtime: Arc<dyn Runtime>,
    is_rust: bool,
    is_fifo: bool,
    /// The known steps that lead to each node state, in the order of discovery.
    incoming: HashMap<&'a NodeState, Vec<&'a Step>>,
    random: ChaCha8Rng,
    /// Whether the time did not suffice for some history of a repeated step.
    has_skipped_history: bool,
}

impl<'a> Auditor<'a> {
    /// Repeats a step after its first history and after the random others for which there is time. Returns the number
    /// of those histories.
    fn audit(
        &mut self,
        step: &'a Step,
        has_time_for: &dyn Fn(Duration) -> bool,
    ) -> Result<usize, Error> {
        let mut histories = vec![step.history()];
        let long = self.is_rust.then_some(MAX_LONG_DETOUR);
        for max_detour in [MAX_DETOUR; OTHER_HISTORIES].into_iter().chain(long) {
            let other = self.other_history(step, max_detour);
            histories.extend((!histories.contains(&other)).then_some(other));
        }
        let started = Instant::now();
        let mut replayed = 0;
        for (index, history) in histories.iter().enumerate() {
            let length = history.len() as u32;
            // A replay cannot be stopped, so its duration is estimated from the earlier ones.
            if index > 0 && !has_time_for(started.elapsed() / replayed * length) {
                self.has_skipped_history = true;
                return Ok(index);
            }
            self.repeat(history)?;
            replayed += length;
        }
        Ok(histories.len())
    }

    /// Returns an alternative input sequence that ends in `step`, by a random walk backwards through the known steps.
    fn other_history(&mut self, step: &'a Step, max_detour: usize) -> Vec<&'a Step> {
        let mut first = step;
        let mut rest = Vec::new();
        for _ in 0..self.random.random_range(1..=max_detour) {
            let Some(incoming) = first
                .before
                .as_ref()
                .and_then(|state| self.incoming.get(state))
            else {
                break;
            };
            // The origin is part of the history that every step is repeated after.
            let others = &incoming[usize::from(rest.is_empty() && incoming.len() > 1)..];
            rest.push(first);
            first = others
                .choose(&mut self.random)
                .expect("a step led to the state");
        }
        first
            .history()
            .into_iter()
            .chain(rest.into_iter().rev())
            .collect()
    }

    /// Replays an input sequence. If the last answer differs from the memoized one, fails with
    /// the first answer that differs.
    fn repeat(&self, history: &[&Step]) -> Result<(), Error> {
        let Some(mut difference) = self.replayed_difference(history)? else {
            return Ok(());
        };
        let mut history = history;
        for prefix in (1..history.len()).map(|length| &history[..length]) {
            if let Some(earlier) = self.replayed_difference(prefix)? {
                (difference, history) = (earlier, prefix);
                break;
            }
        }
        Err(if self.is_rust {
            self.explain_rust(history, &difference)?
        } else {
            self.explain_program(history, &difference)?
        })
    }

    /// Replays a history, and returns the first field of the last answer that differs from the memoized one.
    fn replayed_difference(&self, history: &[&Step]) -> Result<Option<Difference>, Error> {
        let again = self.table.memo().replay(&self.runtime, history);
        self.difference(history[history.len() - 1], again)
    }

    /// Takes a step as the search did, and returns the first field of its answer that differs from the memoized one.
    fn taken_difference(&self, step: &Step) -> Result<Option<Difference>, Error> {
        let again = self.table.memo().take(&self.runtime, step);
        self.difference(step, again)
    }

    /// Returns the first field in which an answer to a step differs from the memoized one.
    fn difference(
        &self,
        step: &Step,
        again: Result<Answer, Error>,
    ) -> Result<Option<Difference>, Error> {
        let first = &self.table.try_react(step)?.answer;
        let again = match again {
            // Unlike a process, a node in Rust is usable after an error.
            Err(Error::Invalid(why)) if self.is_rust => {
                let why = why
                    .lines()
                    .next()
                    .map(|line| line.replace(UNREPEATABLE, "an earlier step fails"));
                return Ok(Some((
                    "error",
                    Json::new(self.outcome(first)),
                    Json::new(why),
                )));
            }
            again => again?,
        };
        if *first == again {
            return Ok(None);
        }
        let mut fields = self.fields(first).into_iter().zip(self.fields(&again));
        let differing = fields.find(|((_, first), (_, again))| first != again);
        Ok(differing.map(|((name, first), (_, again))| (name, Json::new(first), Json::new(again))))
    }

    /// Returns how a step has ended. The text of a failure is left out, because a stack trace may depend on how the node
    /// was restored.
    fn outcome(&self, answer: &Answer) -> Option<&'static str> {
        match answer.failure {
            Some(Failure::Error(_)) if self.is_rust => Some("a panic"),
            Some(Failure::Error(_)) => Some("an exception"),
            Some(Failure::Assertion(_)) => Some("a failed assertion"),
            None => self.is_rust.then_some("no failure"),
        }
    }

    /// Returns the fields of an answer that the model reads. Their keys are sorted: an order matters only once it has
    /// an effect.
    fn fields(&self, answer: &Answer) -> [(&'static str, Value); 14] {
        let sends = answer.sends.iter().map(|(to, body)| (*to, &**body));
        let sends = sorted_by_key(sends, |(to, body)| {
            (*to, (!self.is_fifo).then(|| body.to_string()))
        });
        let mut replies = answer.replies.clone();
        replies
            .iter_mut()
            .for_each(|replies| replies.sort_by_key(|(id, _)| *id));
        let status = &answer.status;
        let mut state = json!(status.state);
        if let Some(fields) = state.as_object_mut() {
            fields.remove(SHARED);
        }
        [
            ("error", json!(self.outcome(answer))),
            ("choose", json!(answer.choose)),
            ("view", json!(status.view)),
            ("sends", json!(sends)),
            ("connections", json!(answer.commands)),
            ("replies", json!(replies)),
            ("timers", json!(status.timers)),
            ("reset", json!(answer.resets)),
            ("ops", json!(status.ops)),
            ("durable", json!(status.durable)),
            ("state", state),
            (
                "state",
                json!(status.snapshot.as_ref().map(|snapshot| snapshot.index)),
            ),
            ("key", json!(status.key)),
            ("fresh_ids", json!(status.fresh_ids)),
        ]
    }
}
