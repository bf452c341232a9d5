//! Audits a node program for determinism. Memoization assumes that an answer depends only on the node's state, as its
//! snapshot or key identifies it, and on the input.

use std::fmt::{self, Display};
use std::sync::atomic::Ordering;
use std::time::Instant;

use concord_checker::checker::Limits;
use concord_checker::readable::counted;
use foldhash::HashMap;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use serde::Serialize;
use serde_json::json;

use crate::json::{Json, excerpt};
use crate::process::Process;
use crate::protocol::{Answer, Failure};
use crate::table::{NodeState, Step, Table, ask_invariant, ask_step, inputs, replay_request};
use crate::{Error, Scenario};

/// The maximum number of steps, and of evaluations of invariants, that are repeated.
const MAX_STEPS: usize = 50_000;
/// The number of alternative input sequences to a state after which the audit repeats a step from that state.
const OTHER_HISTORIES: usize = 2;
/// The maximum number of random steps at the end of an alternative input sequence.
const MAX_DETOUR: usize = 6;
/// The number of times that a step with a differing answer is repeated, to distinguish randomness from hidden state.
const REPETITIONS: usize = 25;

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
}

impl Display for Audit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let steps = counted(self.steps, "distinct step");
        if self.repeated == 0 {
            return write!(f, "audit: none of the node's {steps} was repeated");
        }
        let (repeated, others) = (self.repeated, self.after_other_histories);
        write!(
            f,
            "audit: {repeated} of {steps} repeated in a second process, {others} also after other histories"
        )?;
        match (self.repeated_evaluations, self.evaluations) {
            (_, 0) => Ok(()),
            (repeated, all) => write!(f, "; {repeated} of {all} evaluations of invariants"),
        }
    }
}

pub(crate) fn run(table: &Table, scenario: &Scenario, limits: &Limits) -> Result<Audit, Error> {
    let memo = table.memo();
    let (reactions, evaluations) = (memo.reactions.clone(), memo.evaluations.clone());
    drop(memo);
    let mut audit = Audit {
        steps: reactions.len(),
        evaluations: evaluations.len(),
        ..Audit::default()
    };
    if !scenario.audit {
        return Ok(audit);
    }
    let mut auditor = Auditor {
        table,
        process: table.program.start()?,
        is_fifo: scenario.is_fifo(),
        incoming: HashMap::default(),
        random: ChaCha8Rng::seed_from_u64(0),
    };
    for (step, reaction) in &reactions {
        if let Some(after) = reaction.after {
            auditor.incoming.entry(after).or_default().push(step);
        }
    }
    let mut steps = Vec::from_iter(reactions.keys());
    if steps.len() > MAX_STEPS {
        steps.shuffle(&mut auditor.random);
        steps.truncate(MAX_STEPS);
    }
    let started = Instant::now();
    let has_time = || {
        !table.program.interrupt.load(Ordering::Relaxed)
            && limits
                .timeout
                .is_none_or(|timeout| started.elapsed() < timeout)
    };
    for step in steps.into_iter().take_while(|_| has_time()) {
        let mut histories = vec![step.history()];
        for _ in 0..OTHER_HISTORIES {
            let other = auditor.other_history(step);
            histories.extend((!histories.contains(&other)).then_some(other));
        }
        for history in &histories {
            auditor.repeat(history)?;
        }
        audit.repeated += 1;
        audit.after_other_histories += usize::from(histories.len() > 1);
    }
    for (evaluation, violation) in evaluations
        .iter()
        .take(MAX_STEPS)
        .take_while(|_| has_time())
    {
        if ask_invariant(&mut auditor.process, evaluation)?.is_some() != violation.is_some() {
            let (name, views) = (excerpt(evaluation.0), Json::new(json!(evaluation.1)));
            return Err(Error::Invalid(format!(
                "no verdict: the invariant `{name}` is not deterministic: it both holds and fails for the views {views}"
            )));
        }
        audit.repeated_evaluations += 1;
    }
    Ok(audit)
}

struct Auditor<'a> {
    table: &'a Table,
    process: Process,
    is_fifo: bool,
    /// The known steps that lead to each node state, in the order of discovery.
    incoming: HashMap<NodeState, Vec<&'a Step>>,
    random: ChaCha8Rng,
}

impl<'a> Auditor<'a> {
    /// Returns an alternative input sequence that ends in `step`, by a random walk backwards through the known steps.
    fn other_history(&mut self, step: &'a Step) -> Vec<&'a Step> {
        let (mut first, mut rest) = (step, Vec::new());
        for _ in 0..self.random.random_range(1..=MAX_DETOUR) {
            let Some(incoming) = first.before.and_then(|state| self.incoming.get(&state)) else {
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
        let Some(mut difference) = self.difference(replay_request(history), history)? else {
            return Ok(());
        };
        let mut history = history;
        for prefix in (1..history.len()).map(|length| &history[..length]) {
            if let Some(earlier) = self.difference(replay_request(prefix), prefix)? {
                (difference, history) = (earlier, prefix);
                break;
            }
        }
        let step = history[history.len() - 1];
        let mut is_random = replay_request(history) == step.request();
        for _ in 0..REPETITIONS {
            is_random = is_random
                || self.difference(step.request(), &step.history())?.is_some()
                || self.difference(replay_request(history), history)? != Some(difference.clone());
        }
        let has_snapshot = step.before.is_some_and(|state| state.state.is_some());
        let (cause, source, advice) = match (is_random, has_snapshot) {
            (true, _) => (
                "the node is not deterministic",
                "in the search".to_owned(),
                "use `choose` for randomness, read no clock, sort hash tables, and keep nothing between requests".to_owned(),
            ),
            (_, true) => (
                "the node's snapshot is incomplete",
                "from the snapshot".to_owned(),
                format!("add the missing data to `state`, which was {}", json_of(step.before.and_then(|it| it.state.clone()))),
            ),
            (_, false) => (
                "the node's key is too coarse",
                "after the other inputs".to_owned(),
                format!(
                    "add the missing data to `key`, which was {} before the last of both these and the following inputs\n{}",
                    json_of(step.before.and_then(|it| it.key.clone())),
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

    /// Sends a request for the last step of a history. Returns the first field that differs from the memoized answer,
    /// with the old and the new value.
    fn difference(
        &mut self,
        request: String,
        history: &[&Step],
    ) -> Result<Option<(&'static str, Json, Json)>, Error> {
        let first = &self.table.try_react(history[history.len() - 1])?.answer;
        let again = ask_step(&mut self.process, request, history)?;
        let mut fields = self.fields(first).into_iter().zip(self.fields(&again));
        let differing = fields.find(|((_, first), (_, again))| first != again);
        Ok(differing.map(|((name, first), (_, again))| (name, Json::new(first), Json::new(again))))
    }

    /// Returns the fields of an answer that the model reads.
    fn fields(&self, answer: &Answer) -> [(&'static str, serde_json::Value); 10] {
        let mut sends = Vec::from_iter(&answer.sends);
        sends.sort_by_key(|(to, body)| (*to, (!self.is_fifo).then_some(body)));
        // A stack trace may depend on how the node was restored.
        let failure = answer.failure.as_ref().map(|failure| match failure {
            Failure::Error(_) => "an exception",
            Failure::Assertion(_) => "a failed assertion",
        });
        let status = &answer.status;
        [
            ("error", json!(failure)),
            ("choose", json!(answer.choose)),
            ("view", json!(status.view)),
            ("sends", json!(sends)),
            ("replies", json!(answer.replies)),
            ("timers", json!(status.timers)),
            ("ops", json!(status.ops)),
            ("durable", json!(status.durable)),
            ("state", json!(status.state)),
            ("key", json!(status.key)),
        ]
    }
}

fn json_of(value: Option<Json>) -> Json {
    value.unwrap_or_else(|| Json::new(()))
}
