//! The model of a world, whose schedule is that of the walks or of a preset.

use std::borrow::Cow;
use std::fmt::{self, Debug};

use concord_checker::Check;
use concord_checker::extension::CheckExtension as _;
use concord_search::model::{
    self, Bound, Bounds, Checkable, Claim, Lane, Mark, ModelExtension, Scripted,
};
use concord_search::restriction::Restriction;
use serde::{Serialize, Serializer};
use serde_json::Value;
use stateright::Model;

use super::preset::Progress;
use super::step::Step;
use super::{Requirement, Setup, Violation, Witnessed, World};
use crate::comparisons::Agreement;
use crate::story::{self, Told};
use crate::view::{Events, Observable, Reader, View};

/// Decides where a world starts, and which of its actions can follow.
pub(super) trait Schedule<W: World>: Send + Sync {
    fn initial(&self, setup: &Setup) -> Vec<State<W>>;

    /// Implements [`ModelExtension::script`].
    fn script(&self, _: &Setup, _initial: &State<W>) -> Vec<Scripted> {
        Vec::new()
    }

    fn actions(&self, setup: &Setup, state: &State<W>, actions: &mut Vec<W::Action>);

    /// Takes one of these actions with [`State::step`].
    fn step(&self, setup: &Setup, state: &mut State<W>, action: W::Action);

    fn kinds(&self, setup: &Setup) -> Vec<&'static str>;

    /// Returns whether a check may leave some kinds of actions untaken.
    fn are_kinds_optional(&self) -> bool {
        false
    }

    /// Implements [`Checkable::requested_faults`].
    fn requested_faults(&self, _: &Setup) -> Vec<(&'static str, Vec<&'static str>)> {
        Vec::new()
    }

    /// Returns the restrictions beyond those of the world.
    fn restrictions(&self, _: &Setup) -> Vec<String> {
        Vec::new()
    }

    /// Implements [`Observable::fair_group`].
    fn fair_group(&self, action: &W::Action) -> Option<(u64, &'static str)>;
}

pub(super) struct Explored<W> {
    pub(super) setup: Setup,
    pub(super) schedule: Box<dyn Schedule<W>>,
}

impl<W: World> Explored<W> {
    /// Returns the check of the world's invariants and goals, and of these witnesses.
    pub(super) fn check(
        self,
        witnesses: &[(&'static str, &'static str)],
        witness_of: &dyn Fn(&Requirement) -> Option<&'static str>,
    ) -> Check<Self> {
        let documented = |mut check: Check<Self>, requirement: &Requirement| {
            if let Some(witness) = witness_of(requirement) {
                check = check.witness(witness);
            }
            if !requirement.ids.is_empty() {
                check = check.id(requirement.ids);
            }
            check.stated(requirement.statement)
        };
        // Stuttering lets the calls and the faults end at any time.
        let mut check = Check::precompiled(self)
            .may_stop()
            .weakly_fair_in(Self::fair_group);
        for invariant in W::INVARIANTS {
            check = check
                .always(invariant.name, |_, state| {
                    let violation = state.violation.as_ref();
                    violation.is_none_or(|found| found.invariant != invariant.name)
                })
                .explains(|_, state| {
                    let violation = state.violation.as_ref();
                    violation.map_or_else(String::new, |found| found.text.clone())
                })
                // A violation ends its path, so `--property` must not hide it.
                .required();
            check = documented(check, invariant);
        }
        for (goal, condition) in W::GOALS {
            check = check
                .eventually_always(goal.name, |_, state| {
                    state.has_ended() || condition(&state.world).is_ok()
                })
                .explains(|_, state| condition(&state.world).err().unwrap_or_default());
            check = documented(check, goal);
        }
        for &(name, statement) in witnesses {
            check = check
                .sometimes(name, move |_, state| state.witnessed.0.contains(&name))
                .stated(statement);
        }
        check
    }

    /// Returns the state after a step's choices, in which its action is taken.
    fn prepared<'a>(&self, state: &'a State<W>, step: &Step<W::Action>) -> Cow<'a, State<W>> {
        let mut state = Cow::Borrowed(state);
        for choice in step.choices() {
            self.schedule
                .step(&self.setup, state.to_mut(), choice.clone());
        }
        state
    }
}

#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct State<W> {
    pub(super) world: W,
    /// The calls and faults of a walk. This keeps them out of cycles, because the goals assume that they end.
    pub(super) disturbances: u64,
    pub(super) progress: Progress,
    pub(super) witnessed: Witnessed,
    violation: Option<Violation>,
    agreement: Agreement,
}

impl<W: World> State<W> {
    pub(super) fn new(world: W) -> Self {
        State {
            world,
            disturbances: 0,
            progress: Progress::default(),
            witnessed: Witnessed::default(),
            violation: None,
            agreement: Agreement::InStep,
        }
    }

    /// Takes an enabled action, and records its witnesses and its violation.
    pub(super) fn step(&mut self, setup: &Setup, action: W::Action) {
        self.witnessed = Witnessed::default();
        let step = || self.world.step(action, &mut self.witnessed);
        self.violation = setup.comparisons.step(&mut self.agreement, step);
        if let Some(Violation { invariant, .. }) = &self.violation {
            assert!(
                W::INVARIANTS.iter().any(|known| known.name == *invariant),
                "`{invariant}` is not declared"
            );
        }
    }

    fn displayed(&self) -> Value {
        match self.agreement {
            // The step that lost its reference may have left the world half changed.
            Agreement::Lost => "a reference cannot follow the code".into(),
            _ => self.world.displayed(),
        }
    }

    pub(super) fn has_ended(&self) -> bool {
        self.violation.is_some() || self.agreement == Agreement::Lost
    }
}

impl<W: World> Debug for State<W> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.displayed())
    }
}

/// Writes only the displayed state, so that saved counterexamples do not depend on the layout of the cores.
impl<W: World> Serialize for State<W> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.displayed().serialize(serializer)
    }
}

impl<W: World> Model for Explored<W> {
    type State = State<W>;
    type Action = Step<W::Action>;

    fn init_states(&self) -> Vec<State<W>> {
        self.schedule.initial(&self.setup)
    }

    fn actions(&self, state: &State<W>, steps: &mut Vec<Self::Action>) {
        if !state.has_ended() {
            let mut actions = Vec::with_capacity(steps.capacity());
            self.schedule.actions(&self.setup, state, &mut actions);
            steps.extend(actions.into_iter().map(Step::Plain));
        }
    }

    fn next_state(&self, last: &State<W>, step: Self::Action) -> Option<State<W>> {
        let mut next = self.prepared(last, &step).into_owned();
        self.schedule
            .step(&self.setup, &mut next, step.action().clone());
        Some(next)
    }
}

impl<W: World> Checkable for Explored<W> {
    fn bounds(&self) -> Bounds {
        let sizes = self.setup.sizes.iter();
        let bounds = model::bounds(sizes.map(|(size, value)| (size.name, *value)));
        self.setup.comparisons.add_to(bounds)
    }

    fn changeable(&mut self) -> Vec<(&'static str, Bound<'_>)> {
        self.setup.changeable()
    }

    fn kinds(&self) -> Vec<&'static str> {
        self.schedule.kinds(&self.setup)
    }

    fn kind_of(&self, step: &Self::Action) -> &'static str {
        W::kind(step.action())
    }

    fn is_optional(&self, _: &str) -> bool {
        self.schedule.are_kinds_optional()
    }

    fn requested_faults(&self) -> Vec<(&'static str, Vec<&'static str>)> {
        self.schedule.requested_faults(&self.setup)
    }

    fn may_terminate(&self, _: &State<W>) -> bool {
        // The goals decide whether a quiet state is acceptable.
        true
    }

    fn restrictions(&self, _: &dyn Fn(&str) -> bool) -> Vec<Restriction> {
        let mut restrictions = self.schedule.restrictions(&self.setup);
        restrictions.extend(self.setup.comparisons.restrictions(W::RESTRICTIONS));
        restrictions.into_iter().map(Into::into).collect()
    }

    fn describe(&self, step: &Self::Action) -> String {
        step.action().to_string()
    }

    fn describe_step(&self, state: &State<W>, step: &Self::Action) -> Option<String> {
        let text = self.prepared(state, step).world.describe(step.action());
        Some(story::step_text(self, state, step, text))
    }

    fn readable(&self, state: &State<W>) -> Value {
        state.displayed()
    }

    fn lanes(&self, initial: &State<W>) -> Vec<Lane> {
        View::of(self, initial).lanes()
    }

    fn marks(&self, states: &[State<W>], steps: &[Self::Action]) -> Vec<Vec<Mark>> {
        story::marks(self, states, steps)
    }

    fn views(&self, state: &State<W>) -> Vec<(String, String)> {
        View::of(self, state).texts()
    }

    fn claims(&self) -> Vec<Claim<Self>> {
        // The properties capture their names, so `check` adds them as closures.
        Vec::new()
    }

    fn extension(&self) -> &impl ModelExtension<Self> {
        self
    }
}

impl<W: World> ModelExtension<Self> for Explored<W> {
    fn split(&self, step: &Step<W::Action>) -> Vec<Step<W::Action>> {
        match step {
            Step::Plain(_) => Vec::new(),
            Step::Prepared { .. } => step.parts().map(Step::Plain).collect(),
        }
    }

    fn join(&self, first: &Step<W::Action>, second: &Step<W::Action>) -> Option<Step<W::Action>> {
        W::is_choice(first.action()).then(|| Step::Prepared {
            choices: Vec::from_iter(first.parts().chain(second.choices().iter().cloned())),
            action: second.action().clone(),
        })
    }

    fn script(&self, initial: &State<W>) -> Vec<Scripted> {
        self.schedule.script(&self.setup, initial)
    }

    fn inner_steps(&self, state: &State<W>, step: &Step<W::Action>) -> Vec<String> {
        Told::of(|| self.next_state(state, step.clone())).inner
    }
}

impl<W: World> Observable for Explored<W> {
    type Reading = W::Reading;

    const ENDS_AT_VIOLATIONS: bool = true;

    fn read(&self, state: &State<W>, nodes: &mut Reader<'_, W::Reading>) {
        // The step that lost its reference may have left the world half changed.
        if state.agreement != Agreement::Lost {
            state.world.read(nodes);
        }
    }

    fn events(&self, state: &State<W>, step: &Self::Action, events: &mut Events) {
        let state = self.prepared(state, step);
        state.world.events(step.action(), events);
    }

    fn fair_group(&self, step: &Self::Action) -> Option<(u64, &'static str)> {
        self.schedule.fair_group(step.action())
    }

    fn violation(&self, state: &State<W>) -> Option<String> {
        let Violation { invariant, text } = state.violation.as_ref()?;
        Some(format!("{invariant} is violated: {text}"))
    }
}
