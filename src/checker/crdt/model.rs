//! Adapts a replicated data type to the checker's model interface.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use concord_search::audit;
use concord_search::counterexample::format::Counterexample;
use concord_search::counterexample::rerun::Rerun;
use concord_search::invalid::refuse;
use concord_search::limits::Limits;
use concord_search::model::{
    self, Bound, Checkable, Claim, Goal, Lane, Mark, MarkKind, ModelExtension,
};
use concord_search::omission::Omission;
use concord_search::readable;
use concord_search::restriction::Restriction;
use concord_search::simulator::Execution as _;
use serde_json::Value;
use stateright::Model;

use super::action::{Action, Kind};
use super::bounds::{Bounds, Delivery, MAX_BUDGET, OVERTAKEN};
use super::executor::{self, DataType};
use super::history::{Histories, HistoryId, Input};
use super::invariant::InvariantInfo;
use super::live::{LiveExecution, LiveSimulator, Reach, WalkOptions};
use super::properties::{COMPARED, INVARIANTS, NO_PANIC, SPECIFICATIONS, properties};
use super::spec::SpecificationInfo;
use super::state::{State, Step};
use super::{coverage, diagnosis, reduction};
use crate::cluster::letter;
use crate::engine::check::Check;
use crate::engine::extension::CheckExtension as _;
use crate::engine::simulation::recording::session_marks;

/// The maximum number of times that the determinism audit repeats a new input. It is lower than for other models,
/// because most inputs are replayed later anyway.
const MAX_REPEATS: usize = 4;

/// A model of all executions of a replicated type within fixed bounds.
/// [`Convergence::model`](super::Convergence::model) builds it.
#[derive(Clone)]
pub struct ConvergenceModel {
    pub(super) name: String,
    pub(super) data_type: Arc<dyn DataType>,
    /// The type that replaces `data_type` if the bounds allow overtaken operations.
    pub(super) overtaken_type: Option<Arc<dyn DataType>>,
    pub(super) specifications: Vec<SpecificationInfo>,
    pub(super) invariants: Vec<InvariantInfo>,
    pub(super) bounds: Bounds,
    pub(super) options: WalkOptions,
    /// Whether partial-order reduction is enabled.
    pub(super) is_reduced: bool,
    pub(super) reactions: Arc<AtomicUsize>,
}

impl ConvergenceModel {
    /// Returns a check of the model that stops at the first violation.
    #[must_use]
    pub fn check(self) -> Check<Self> {
        let name = self.name.clone();
        let premises = coverage::premises(&self);
        let simulator = Arc::new(self.simulator(Reach::Bounds));
        let mut check = Check::with(model::Definition::lenient(), self)
            .named(name)
            .simulator(simulator);
        check.definition().premises = premises;
        // A panic ends an execution, so no other property can hold without these.
        check.definition().required = &[NO_PANIC, COMPARED];
        check.documented(properties).fail_fast()
    }

    pub(super) fn current_type(&self) -> &Arc<dyn DataType> {
        let other = self
            .overtaken_type
            .as_ref()
            .filter(|_| self.bounds.overtaken > 0);
        other.unwrap_or(&self.data_type)
    }

    pub(super) fn simulator(&self, reach: Reach) -> LiveSimulator {
        LiveSimulator {
            data_type: Arc::clone(self.current_type()),
            specifications: self.specifications.clone(),
            invariants: self.invariants.clone(),
            bounds: self.bounds,
            options: self.options.clone(),
            reach,
            requested_walks: 0,
        }
    }

    /// Disables partial-order reduction, which preserves only the properties of the model itself.
    #[must_use]
    pub fn unreduced(mut self) -> Self {
        self.is_reduced = false;
        self
    }

    /// Returns the number of replica inputs that this model and its clones have executed, not counting replays.
    #[must_use]
    pub fn reactions(&self) -> usize {
        self.reactions.load(Ordering::Relaxed)
    }

    pub(super) fn rerun(mut self, recorded: &Counterexample, limits: &Limits) -> Rerun {
        // A simulated counterexample is replayed within its own bounds.
        if !recorded.is_simulated() {
            self.bounds = self.bounds.with(&recorded.bounds);
        }
        match self.validate() {
            Ok(()) => self.check().rerun_within(recorded, limits),
            Err(why) => Rerun::unusable(why),
        }
    }

    pub(super) fn validate(&self) -> Result<(), String> {
        for (name, count, max) in [
            (
                "specifications",
                self.specifications.len(),
                SPECIFICATIONS.len(),
            ),
            ("invariants", self.invariants.len(), INVARIANTS.len()),
        ] {
            if count > max {
                return Err(format!("at most {max} {name} are supported, got {count}"));
            }
        }
        self.bounds.validate()
    }

    /// Returns the initial state, with a new table of histories. The table is freed with the last state that refers to
    /// it.
    pub(super) fn start(&self) -> State {
        self.validate().unwrap_or_else(|why| refuse(why));
        let mut state = State {
            table: Arc::new(Histories::new(self.bounds)),
            histories: Default::default(),
            sent_states: None,
            taken: Default::default(),
            active: 0,
        };
        for replica in state.replicas() {
            let id = self.execute(&state.table, replica.into(), Input::Start);
            state.histories[usize::from(replica)] = id;
        }
        state
    }

    /// Returns the history that extends `parent` by `input`. Runs the user's code unless the result is memoized.
    pub(super) fn react(&self, table: &Histories, parent: HistoryId, input: Input) -> HistoryId {
        let known = table.child(parent, input);
        known.unwrap_or_else(|| self.execute(table, parent, input))
    }

    fn execute(&self, table: &Histories, parent: HistoryId, input: Input) -> HistoryId {
        let count = self.reactions.fetch_add(1, Ordering::Relaxed);
        let repeats = audit::repeats(count, count).min(MAX_REPEATS);
        let id = executor::with(self.current_type(), table, |executor| {
            executor.execute(table, table.extend(parent, input), repeats)
        });
        if matches!(input, Input::Apply(_)) && table[id].has_message {
            self.options.has_messages.get_or_init(|| ());
        }
        id
    }

    /// Returns the state after a step, without checking that the bounds allow the step.
    pub(super) fn take(&self, state: &State, step: Step) -> State {
        let (table, parent, mut next) = (&*state.table, state.id(step.replica), state.clone());
        let id = self.react(table, parent, step.input);
        next.histories[usize::from(step.replica)] = table.continuation(id);
        if step.input == Input::SendState {
            let sent = Arc::make_mut(next.sent_states.get_or_insert_default());
            sent.push(id);
            sent.sort_by_key(|id| table[*id].inputs.replica);
        }
        if let (Input::Session(peer, _), None) = (step.input, table[id].panic()) {
            let id = self.react(table, peer, Input::Session(parent, false));
            next.histories[usize::from(table[peer].inputs.replica)] = id;
        }
        let taken = &mut next.taken[step.kind as usize];
        *taken = taken.saturating_add(1);
        next.active = match step.kind.is_local() {
            true => state.active | 1 << step.replica,
            false => 0,
        };
        next
    }

    /// Returns the names of the invariants among `claims` that a state violates.
    pub(super) fn violated(&self, claims: &[Claim<Self>], state: &State) -> Vec<&'static str> {
        let is_violated =
            |claim: &&Claim<Self>| matches!(claim.goal, Goal::Always(holds) if !holds(self, state));
        claims
            .iter()
            .filter(is_violated)
            .map(|claim| claim.name)
            .collect()
    }
}

impl Model for ConvergenceModel {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![self.start()]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        match self.is_reduced {
            true => reduction::actions(self, state, actions),
            false => self.unreduced_actions(state, actions),
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let step = state.step(&action).filter(|_| !state.has_panicked())?;
        let mut followers = action.followers.into_iter();
        followers.try_fold(self.take(state, step), |state, action| {
            self.next_state(&state, action)
        })
    }

    fn properties(&self) -> Vec<stateright::Property<Self>> {
        model::withheld(&self.claims())
    }

    fn format_action(&self, action: &Action) -> String {
        action.to_string()
    }
}

impl Checkable for ConvergenceModel {
    fn bounds(&self) -> model::Bounds {
        let mut bounds = self.bounds;
        let numbers = bounds.numbers().into_iter();
        let mut named = model::bounds(numbers.map(|(name, number)| (name, *number)));
        named.insert("delivery".to_owned(), self.bounds.delivery.name().into());
        if self.bounds.overtaken > 0 {
            named.insert(OVERTAKEN.to_owned(), self.bounds.overtaken.into());
        }
        named
    }

    fn changeable(&mut self) -> Vec<(&'static str, Bound<'_>)> {
        let may_overtake = self.bounds.may_overtake();
        let (numbers, overtaken) = self.bounds.numbers_and_overtaken();
        let mut bounds = Vec::from_iter(
            numbers
                .into_iter()
                .map(|(name, n)| (name, Bound::number(n))),
        );
        if may_overtake {
            let set = |count: u64| {
                *overtaken = count.min(MAX_BUDGET as u64) as usize;
                Ok(())
            };
            bounds.push((OVERTAKEN, Bound::by(set)));
        }
        bounds
    }

    fn kinds(&self) -> Vec<&'static str> {
        let is_possible = |kind: &Kind| kind.budget(&self.bounds) > 0;
        let has_messages = self.bounds.delivery != Delivery::Never
            || [Kind::SendDelta, Kind::Reply].iter().any(is_possible);
        let kinds = Kind::ALL.into_iter().filter(is_possible);
        let kinds = kinds.filter(|kind| has_messages || *kind != Kind::Receive);
        kinds.map(Kind::name).collect()
    }

    /// A type need not have messages, and the premises and the requested faults cover the other kinds.
    fn is_optional(&self, _: &str) -> bool {
        true
    }

    fn restrictions(&self, _: &dyn Fn(&str) -> bool) -> Vec<Restriction> {
        coverage::restrictions(self)
    }

    fn requested_faults(&self) -> Vec<(&'static str, Vec<&'static str>)> {
        coverage::requested_faults(&self.bounds)
    }

    fn kind_of(&self, action: &Action) -> &'static str {
        action.kind.name()
    }

    fn may_terminate(&self, _: &State) -> bool {
        true
    }

    fn describe(&self, action: &Action) -> String {
        action.to_string()
    }

    fn claims(&self) -> Vec<Claim<Self>> {
        model::claims(properties(self))
    }

    fn readable(&self, state: &State) -> Value {
        let replicas = state.replicas();
        readable::parts(replicas.map(|r| (letter(r), state.text(r).into())))
    }

    fn views(&self, state: &State) -> Vec<(String, String)> {
        let view = |replica| (letter(replica).to_string(), state.text(replica).to_string());
        state.replicas().map(view).collect()
    }

    fn lanes(&self, initial: &State) -> Vec<Lane> {
        let lane = |replica| Lane {
            name: letter(replica).into(),
            runs: true,
        };
        initial.replicas().map(lane).collect()
    }

    fn marks(&self, _: &[State], actions: &[Action]) -> Vec<Vec<Mark>> {
        let marks = |action: &Action| {
            let lane = letter(action.replica);
            match (action.kind, action.receives, action.peer) {
                (_, Some(name), _) => {
                    let sent = actions.iter().position(|it| it.sends == Some(name));
                    let mark = Mark::new(MarkKind::Message, lane).from(letter(name.sender));
                    vec![
                        mark.saying(name.to_string())
                            .sent(sent.map_or(0, |at| at + 1)),
                    ]
                }
                (Kind::Session, _, Some(peer)) => session_marks(action.replica, peer),
                (Kind::Reload, ..) => vec![Mark::new(MarkKind::Write, lane)],
                _ => vec![Mark::new(MarkKind::Local, lane)],
            }
        };
        actions.iter().map(marks).collect()
    }

    fn conclusion(&self, states: &[State], actions: &[Action]) -> Vec<String> {
        let mut lines = diagnosis::causes(self, &states[actions.len()]);
        if !lines.is_empty()
            && let Some(mut execution) = LiveExecution::replay(self, actions)
        {
            lines.extend(execution.conclusion());
        }
        lines
    }

    fn unreduced_actions(&self, state: &State, actions: &mut Vec<Action>) {
        if !state.has_panicked() {
            let steps = state.steps(&state.messages(), !0, 0).into_iter();
            actions.extend(steps.map(|step| state.action(step)));
        }
    }

    fn extension(&self) -> &impl ModelExtension<Self> {
        self
    }
}

impl ModelExtension<Self> for ConvergenceModel {
    fn snapshot_bounds(&self) -> Option<model::Restore<Self>> {
        let overtaken = self.bounds.overtaken;
        Some(Box::new(move |model| model.bounds.overtaken = overtaken))
    }

    fn split(&self, action: &Action) -> Vec<Action> {
        if action.followers.is_empty() {
            return Vec::new();
        }
        let mut parts = vec![action.clone()];
        let followers = std::mem::take(&mut parts[0].followers);
        parts.extend(followers);
        parts
    }

    fn renumbered(&self, action: &Action, removed: &[Action]) -> Action {
        action.renumbered(removed, &self.bounds)
    }

    fn confirm(&self, last: &State, actions: &[Action]) -> Result<(), String> {
        diagnosis::confirm(self, last, actions)
    }

    fn premises(&self) -> Vec<(Omission, model::Predicate<Self>)> {
        Vec::from_iter(coverage::duplicate(&self.bounds))
    }
}
