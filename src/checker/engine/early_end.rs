//! Ends a search once every property is decided, because its model may be unbounded.
//!
//! A small search runs to its end, so that its counts describe the model and not the place of a violation.

use std::cell::Cell;
use std::time::Duration;

use concord_search::bfs::Explored;
use concord_search::frontier::Frontier;
use concord_search::identifier::SMALL_SPACE;
use concord_search::limits::{Clock, Limits};
use concord_search::liveness::{self, Answer};
use concord_search::model::{Description, Kind};
use concord_search::omission;
use concord_search::pool::ThreadPool;

use super::backend::Backend;
use super::findings::{Findings, Job};
use super::report::Run;
use super::vacuity;

/// The number of further states after which a search that ends leaves a huge layer. It exceeds the states that one batch
/// finds.
const LAYER_MARGIN: usize = 1_024_000;
/// The time for which a small failed search goes on once no safety property is open. Its steps may be slow, or its
/// states may grow.
const GRACE_PERIOD: Duration = Duration::from_secs(60);
/// The factor by which a search grows between two attempts to end it. Each may look for cycles in the whole graph.
const BACKOFF: u32 = 4;

/// The rule for the early end of one search.
pub(super) struct EarlyEnd<'a> {
    model: &'a Description<'a>,
    clock: &'a Clock<'a>,
    /// A report without counts, if a missing premise, fault or action would fail the pass.
    strict_run: Option<Run>,
    heeds_time: bool,
    /// The number of states and the time of the next attempt. The time is unknown while a safety property is open.
    next_states: Cell<usize>,
    next_time: Cell<Option<Duration>>,
}

impl<'a> EarlyEnd<'a> {
    /// Returns the rule for a search, or `None` if it cannot end early. `awaits_violation` says whether a violation
    /// ends the search after its layer in any case, so that this rule only has to leave a huge layer.
    pub(super) fn of(
        model: &'a Description<'a>,
        job: Job<'_>,
        limits: &Limits,
        backend: &Backend,
        clock: &'a Clock<'a>,
        awaits_violation: bool,
    ) -> Option<Self> {
        let is_pass = only_seeks_examples(model);
        let is_strict = is_pass && model.schema().is_strict;
        let is_local = matches!(backend, Backend::Memory | Backend::Disk(_));
        // A search without properties counts states. A process of a distributed one knows only a part of the graph.
        if model.properties.len() == model.premises.len()
            || !is_local && (model.has_liveness || is_strict)
        {
            return None;
        }
        // Neither a pass nor the result of a state limit may depend on the machine.
        let heeds_time =
            is_local && !is_pass && job.variant.is_none() && limits.max_states.is_none();
        let blank_run = || Findings::unknown(model, job, &[]).run;
        Some(EarlyEnd {
            model,
            clock,
            strict_run: is_strict.then(blank_run),
            heeds_time,
            next_states: Cell::new(if awaits_violation {
                LAYER_MARGIN
            } else {
                SMALL_SPACE
            }),
            next_time: Cell::new(None),
        })
    }

    /// Returns whether the search ends now, and then sets [`Explored::early_answers`].
    pub(super) fn attempt(&self, explored: &mut Explored, frontier: &mut dyn Frontier) -> bool {
        if !self
            .safety_properties()
            .all(|index| explored.found[index].is_some())
        {
            return false;
        }
        if self.heeds_time && self.next_time.get().is_none() {
            self.next_time
                .set(Some(self.clock.elapsed() + GRACE_PERIOD));
        }
        let states = explored.states();
        if states + explored.ahead.states > SMALL_SPACE {
            // An open premise would keep the lookahead going.
            frontier.end_lookahead();
        }
        // An end between layers is preferred, but one layer can be huge.
        let within_layer = self
            .next_states
            .get()
            .saturating_mul(2)
            .max(self.last_decision(explored));
        let is_large = states > within_layer
            || explored.is_between_layers() && states > self.next_states.get();
        if is_large {
            self.next_states
                .set(states.min(within_layer).saturating_mul(BACKOFF as usize));
        } else if self
            .next_time
            .get()
            .is_some_and(|time| self.clock.elapsed() >= time)
        {
            self.next_time.set(Some(self.clock.elapsed() * BACKOFF));
        } else {
            return false;
        }
        if !self.lacks_witness(explored) {
            explored.instances = frontier.instances();
            explored.early_answers = self.liveness_violations(explored);
        }
        let ends = explored.early_answers.is_some();
        if ends && is_large {
            explored.early_limit = Some(within_layer + LAYER_MARGIN);
        }
        ends
    }

    /// Returns the id of the last state that has decided a safety property.
    fn last_decision(&self, explored: &Explored) -> usize {
        let decisions = self
            .safety_properties()
            .filter_map(|index| explored.found[index]);
        decisions.max().unwrap_or(0) as usize
    }

    /// Returns the indices of the properties that one state decides, without the premises.
    fn safety_properties(&self) -> impl Iterator<Item = usize> {
        (0..self.model.properties.len()).filter(|index| {
            !self.model.properties[*index].kind.is_liveness()
                && !self.model.premises.contains(index)
        })
    }

    /// Returns whether the check would fail for a premise, a fault or an action that may still occur.
    fn lacks_witness(&self, explored: &Explored) -> bool {
        let Some(mut run) = self.strict_run.clone() else {
            return false;
        };
        run.actions = self.model.coverage(&explored.actions);
        let is_unreached = |index: usize| explored.found[index].is_none();
        let mut omissions = vacuity::unwitnessed(self.model, &run, &is_unreached);
        omission::allow(&mut omissions, &self.model.schema().allowed);
        !omission::are_allowed(&omissions)
    }

    /// Returns a violation of each liveness property, if the graph so far has them all.
    fn liveness_violations(&self, explored: &Explored) -> Option<Vec<Answer>> {
        let mut answers = Vec::new();
        for (index, property) in self.model.properties.iter().enumerate() {
            if property.kind.is_liveness() {
                // A search on disk may have given up its graph.
                explored.edges.as_ref()?;
                let question = [self.model.liveness(index)];
                let answer =
                    liveness::violations(explored, &question, self.clock, ThreadPool::ALONE).pop();
                answers.push(answer.filter(|answer| matches!(answer, Ok(Some(_))))?);
            }
        }
        Some(answers)
    }
}

/// Returns whether all properties are `sometimes`, so that a search passes once they are decided.
pub(super) fn only_seeks_examples(model: &Description<'_>) -> bool {
    let mut properties = model.properties.iter();
    properties.all(|property| property.kind == Kind::Sometimes)
}
