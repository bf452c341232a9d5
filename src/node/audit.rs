//! Audits a node program for determinism. Memoization assumes that an answer depends only on the node's state, as its
//! snapshot or key identifies it, and on the input.

use std::fmt::{self, Display};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use concord_checker::checker::Limits;
use concord_checker::readable::counted;
use foldhash::HashMap;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use serde::Serialize;
use serde_json::{Value, json};

use crate::executor::Runtime;
use crate::json::{Json, excerpt};
use crate::step::{Answer, Failure};
use crate::table::{NodeState, Step, Table, evaluate, inputs};
use crate::{Error, Scenario};

/// The maximum number of steps, and of evaluations of invariants, that are repeated.
const MAX_STEPS: usize = 50_000;
/// The maximum time of an audit, unless the search has a timeout.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(30);
/// A node with fewer steps is audited in several rounds, because one may miss a random order of a small hash table.
const MIN_STEPS: usize = 256;
const MAX_ROUNDS: usize = 16;
/// The number of alternative input sequences to a state after which the audit repeats a step from that state.
const OTHER_HISTORIES: usize = 2;
/// The maximum number of random steps at the end of an alternative input sequence.
const MAX_DETOUR: usize = 6;
/// The number of times that a step with a differing answer is repeated, to distinguish randomness from hidden state.
const REPETITIONS: usize = 25;
/// The field of a snapshot that lists the objects that it holds twice. It is not compared, because a live node may also
/// share constants that a restored one has copies of.
const SHARED: &str = "$shared";

/// The statistics of a determinism audit in which every repeated step gave its original answer.
#[derive(Default, Serialize)]
pub struct Audit {
    /// The number of distinct steps, each of which took the search one round trip.
    steps: usize,
    /// The number of steps that a second process repeated without a snapshot.
    repeated: usize,
    /// The number of repeated steps that were also repeated after an alternative input sequence.
    after_other_histories: usize,
    /// The number of distinct evaluations of invariants.
    evaluations: usize,
    repeated_evaluations: usize,
    /// Whether the time limit or an interrupt ended the audit early.
    cut_short: bool,
}

impl Display for Audit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let steps = counted(self.steps, "distinct step");
        let repeated = self.repeated;
        let others = self.after_other_histories;
        f.write_str(if self.cut_short {
            "audit, cut short: "
        } else {
            "audit: "
        })?;
        if repeated == 0 {
            write!(f, "none of the node's {steps} was repeated")?;
        } else {
            write!(
                f,
                "{repeated} of {steps} repeated in a second process, {others} also after other histories"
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
            f.write_str("; --timeout sets its time limit")?;
        }
        Ok(())
    }
}

/// Repeats the memoized steps within the timeout of `limits`, or 30 seconds if it has none.
///
/// `start` returns the runtime to repeat them in, and one that also keeps the order of keys in snapshots.
///
/// # Errors
///
/// If an answer differs, or the node has misbehaved before.
pub fn audit(
    table: &Table,
    scenario: &Scenario,
    limits: &Limits,
    interrupt: &AtomicBool,
    start: impl FnOnce() -> Result<[Arc<dyn Runtime>; 2], Error>,
) -> Result<Audit, Error> {
    table.error().map_or(Ok(()), Err)?;
    let memo = table.memo();
    let reactions = memo.reactions.clone();
    let evaluations = memo.evaluations.clone();
    drop(memo);
    let mut audit = Audit {
        steps: reactions.len(),
        evaluations: evaluations.len(),
        ..Audit::default()
    };
    if !scenario.audit {
        return Ok(audit);
    }
    let [runtime, ordered] = start()?;
    let mut auditor = Auditor {
        table,
        runtime,
        ordered,
        is_fifo: scenario.is_fifo(),
        incoming: HashMap::default(),
        random: ChaCha8Rng::seed_from_u64(0),
    };
    for (step, reaction) in &reactions {
        if let Some(after) = &reaction.after {
            auditor.incoming.entry(after).or_default().push(step);
        }
    }
    let mut steps = Vec::from_iter(reactions.keys());
    if steps.len() > MAX_STEPS {
        steps.shuffle(&mut auditor.random);
        steps.truncate(MAX_STEPS);
    }
    let started = Instant::now();
    let timeout = limits.timeout.unwrap_or(DEFAULT_TIMEOUT);
    let is_within = |limit| !interrupt.load(Ordering::Relaxed) && started.elapsed() < limit;
    // Invariants leave at least half of the time to the steps.
    for (evaluation, violation) in evaluations
        .iter()
        .take(MAX_STEPS)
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
    for step in steps.iter().take_while(|_| is_within(timeout)) {
        audit.after_other_histories += usize::from(auditor.audit(step)? > 1);
        audit.repeated += 1;
    }
    audit.cut_short = audit.repeated < steps.len()
        || audit.repeated_evaluations < evaluations.len().min(MAX_STEPS);
    let rounds = (MIN_STEPS / steps.len().max(1)).min(MAX_ROUNDS);
    let further = (1..rounds).flat_map(|_| &steps);
    for step in further.take_while(|_| is_within(timeout)) {
        auditor.audit(step)?;
    }
    Ok(audit)
}

/// The name of a field of an answer, with its memoized and its new value.
type Difference = (&'static str, Json, Json);

struct Auditor<'a> {
    table: &'a Table,
    runtime: Arc<dyn Runtime>,
    /// The runtime that keeps the order of keys in snapshots.
    ordered: Arc<dyn Runtime>,
    is_fifo: bool,
    /// The known steps that lead to each node state, in the order of discovery.
    incoming: HashMap<&'a NodeState, Vec<&'a Step>>,
    random: ChaCha8Rng,
}

impl<'a> Auditor<'a> {
    /// Repeats a step after its first history and after random others. Returns the number of distinct histories.
    fn audit(&mut self, step: &'a Step) -> Result<usize, Error> {
        let mut histories = vec![step.history()];
        for _ in 0..OTHER_HISTORIES {
            let other = self.other_history(step);
            histories.extend((!histories.contains(&other)).then_some(other));
        }
        for history in &histories {
            self.repeat(history)?;
        }
        Ok(histories.len())
    }

    /// Returns an alternative input sequence that ends in `step`, by a random walk backwards through the known steps.
    fn other_history(&mut self, step: &'a Step) -> Vec<&'a Step> {
        let (mut first, mut rest) = (step, Vec::new());
        for _ in 0..self.random.random_range(1..=MAX_DETOUR) {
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

    /// Replays an input sequence in the second process. If the last answer differs from the memoized one, fails with
    /// the first answer that differs.
    fn repeat(&mut self, history: &[&Step]) -> Result<(), Error> {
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
        let step = history[history.len() - 1];
        let has_snapshot = step.snapshot().is_some();
        let mut is_random = !has_snapshot && history == step.history();
        for _ in 0..REPETITIONS {
            let again = self.table.memo().take(&self.runtime, step)?;
            is_random = is_random
                || self.difference(step, &again)?.is_some()
                || self.replayed_difference(history)? != Some(difference.clone());
        }
        let needs_order = !is_random
            && has_snapshot
            && self.difference_in_order(history)?.as_ref() == Some(&difference);
        let (cause, source, advice) = match (is_random, has_snapshot) {
            (true, _) => (
                "the node is not deterministic",
                "in the search".to_owned(),
                "use `choose` for randomness, read no clock, sort hash tables, and keep nothing between requests".to_owned(),
            ),
            _ if needs_order => (
                "the node depends on the order of keys in its snapshot",
                "from the snapshot with sorted keys".to_owned(),
                "iterate in sorted order, or answer `\"ordered\":true` to have the order kept".to_owned(),
            ),
            (_, true) => (
                "the node's snapshot is incomplete",
                "from the snapshot".to_owned(),
                format!("add the missing data to `state`, which was {}\n  if it has all data, look for aliasing: an object that is stored twice is restored as two copies", json_of(step.snapshot().and_then(|status| status.state.clone()))),
            ),
            (_, false) => (
                "the node's key is too coarse",
                "after the other inputs".to_owned(),
                format!(
                    "add the missing data to `key`, which was {} before the last of both these and the following inputs\n{}",
                    json_of(step.before.as_ref().and_then(|state| state.key.clone())),
                    inputs(&step.history())
                ),
            ),
        };
        let (field, first, again) = difference;
        Err(Error::Invalid(format!(
            "no verdict: {cause}\n{}\n  `{field}` of the last step differs:\n    {source}: {first}\n    after these inputs: {again}\n  {advice}",
            inputs(history)
        )))
    }

    /// Repeats the last step of a history from a snapshot whose keys are in the order of the live node.
    fn difference_in_order(&mut self, history: &[&Step]) -> Result<Option<Difference>, Error> {
        let (step, earlier) = history.split_last().expect("a history has a step");
        let live = self.table.memo().replay(&self.ordered, earlier)?.status;
        if live.state.is_none() {
            return Ok(None);
        }
        let again = self.table.memo().take_from(&self.runtime, &live, step)?;
        self.difference(step, &again)
    }

    /// Replays a history, and returns the first field of the last answer that differs from the memoized one.
    fn replayed_difference(&self, history: &[&Step]) -> Result<Option<Difference>, Error> {
        let again = self.table.memo().replay(&self.runtime, history)?;
        self.difference(history[history.len() - 1], &again)
    }

    /// Returns the first field in which an answer to a step differs from the memoized one.
    fn difference(&self, step: &Step, again: &Answer) -> Result<Option<Difference>, Error> {
        let first = &self.table.try_react(step)?.answer;
        let mut fields = self.fields(first).into_iter().zip(self.fields(again));
        let differing = fields.find(|((_, first), (_, again))| first != again);
        Ok(differing.map(|((name, first), (_, again))| (name, Json::new(first), Json::new(again))))
    }

    /// Returns the fields of an answer that the model reads. Their keys are sorted: an order matters only once it has
    /// an effect.
    fn fields(&self, answer: &Answer) -> [(&'static str, Value); 12] {
        let mut sends = Vec::from_iter(answer.sends.iter().map(|(to, body)| (*to, &**body)));
        sends.sort_by_cached_key(|(to, body)| (*to, (!self.is_fifo).then(|| body.to_string())));
        // A stack trace may depend on how the node was restored.
        let failure = answer.failure.as_ref().map(|failure| match failure {
            Failure::Error(_) => "an exception",
            Failure::Assertion(_) => "a failed assertion",
        });
        let status = &answer.status;
        let mut state = json!(status.state);
        if let Some(fields) = state.as_object_mut() {
            fields.remove(SHARED);
        }
        [
            ("error", json!(failure)),
            ("choose", json!(answer.choose)),
            ("view", json!(status.view)),
            ("sends", json!(sends)),
            ("replies", json!(answer.replies)),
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
        ]
    }
}

fn json_of(value: Option<Json>) -> Json {
    value.unwrap_or_else(|| Json::new(()))
}
