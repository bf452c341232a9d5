//! A built-in model with a user's properties in place of its own.
//!
//! Each state carries its view, because the view has a past that the model's state may lack. A property is evaluated
//! in the step that creates a view, so the previous view is not stored.

use std::fmt::{self, Debug};
use std::panic::resume_unwind;
use std::sync::Arc;

use concord_checker::Check;
use concord_checker::cluster::letter;
use concord_checker::extension::CheckExtension as _;
use concord_search::model::{Bound, Bounds, Checkable, Claim, Lane, Mark};
use concord_search::panics::catch_panic;
use concord_search::restriction::Restriction;
use serde::{Serialize, Serializer};
use serde_json::Value;
use stateright::Model;

use super::{Event, Events, Observable, View};
use crate::violation::joined;

/// The property that fails if an execution ends early, because the user's properties then see less than they should.
const BUILT_IN: &str = "built_in_invariants";

type Predicate<R> = Arc<dyn Fn(&View<R>) -> bool + Send + Sync>;

/// A user's properties, and the events that are ruled out.
#[derive(Clone, Default)]
pub struct Properties<R> {
    pub always: Vec<(&'static str, Predicate<R>)>,
    pub sometimes: Vec<(&'static str, Predicate<R>)>,
    pub excluded: Vec<Event>,
    pub excludes_faults: bool,
}

impl<R> Properties<R> {
    fn evaluate(&self, view: &View<R>) -> Vec<bool> {
        let all = self.always.iter().chain(&self.sometimes);
        let evaluate = |(name, holds): &(&str, Predicate<R>)| {
            // The checker would blame only the step that has created the view.
            catch_panic(|| holds(view)).unwrap_or_else(|why| {
                resume_unwind(Box::new(format!("in the property `{name}`: {why}")))
            })
        };
        all.map(evaluate).collect()
    }

    fn has_exclusions(&self) -> bool {
        self.excludes_faults || !self.excluded.is_empty()
    }

    fn excludes(&self, event: Event) -> bool {
        self.excludes_faults && event.is_fault() || self.excluded.contains(&event)
    }

    fn restriction(&self) -> Option<String> {
        let events = self.excluded.iter().map(|event| format!("{event:?}"));
        let faults = self.excludes_faults.then(|| "fault".to_owned());
        let names = joined(events.chain(faults), " or ");
        self.has_exclusions().then(|| format!("no {names} occurs"))
    }
}

/// Returns the check of these properties on the model of `check`, with its bounds and restrictions.
pub fn check<M: Observable>(
    check: Check<M>,
    properties: Properties<M::Reading>,
) -> Check<impl Checkable> {
    let wrap = |inner| Observed {
        inner,
        properties: properties.clone(),
    };
    let mut check = check.wrapped(wrap, |model| &mut model.inner);
    for (index, (name, _)) in properties.always.iter().enumerate() {
        check = check
            .always(name, move |_, state| state.values[index])
            .explains_path(|_, states, _| explanation(states));
    }
    for (index, (name, _)) in (properties.always.len()..).zip(&properties.sometimes) {
        check = check.sometimes(name, move |_, state| state.values[index]);
    }
    if !M::ENDS_AT_VIOLATIONS {
        return check;
    }
    check
        .always(BUILT_IN, |model, state| {
            model.inner.violation(&state.inner).is_none()
        })
        .stated("No invariant of the built-in model fails, which would end the execution.")
        .explains(|model, state| model.inner.violation(&state.inner).unwrap_or_default())
        .required()
}

/// Describes each node in the last state, with its earlier reading if the last step has changed it.
fn explanation<S, R: super::Reading>(states: &[State<S, R>]) -> String {
    let after = &states[states.len() - 1].view;
    let before = &states[states.len().saturating_sub(2)].view;
    let mut lines = Vec::new();
    for (index, (before, after)) in (0..).zip(before.nodes.iter().zip(&after.nodes)) {
        let mut line = format!("{}: {}", letter(index), after.reading);
        if before.reading.to_string() != after.reading.to_string() {
            line += &format!(", previously {}", before.reading);
        }
        if !after.is_running() {
            line += " (down)";
        }
        lines.push(line);
    }
    lines.join("\n")
}

struct Observed<M: Observable> {
    inner: M,
    properties: Properties<M::Reading>,
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct State<S, R> {
    inner: S,
    view: Arc<View<R>>,
    /// The value of each property's predicate.
    values: Vec<bool>,
}

impl<S: Debug, R> Debug for State<S, R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.inner.fmt(f)
    }
}

/// Writes only the model's state, so that a saved counterexample still replays after its property was edited.
impl<S: Serialize, R> Serialize for State<S, R> {
    fn serialize<W: Serializer>(&self, serializer: W) -> Result<W::Ok, W::Error> {
        self.inner.serialize(serializer)
    }
}

impl<M: Observable> Observed<M> {
    fn state(&self, inner: M::State, mut view: View<M::Reading>) -> State<M::State, M::Reading> {
        let values = self.properties.evaluate(&view);
        view.previous = None;
        State {
            inner,
            view: Arc::new(view),
            values,
        }
    }

    fn events(&self, state: &M::State, action: &M::Action) -> Events {
        let mut events = Events::default();
        self.inner.events(state, action, &mut events);
        events
    }

    fn is_excluded(&self, events: &Events) -> bool {
        let mut events = events.occurred_or_armed();
        events.any(|event| self.properties.excludes(event))
    }
}

fn inner_states<S: Clone, R>(states: &[State<S, R>]) -> Vec<S> {
    states.iter().map(|state| state.inner.clone()).collect()
}

impl<M: Observable> Model for Observed<M> {
    type State = State<M::State, M::Reading>;
    type Action = M::Action;

    fn init_states(&self) -> Vec<Self::State> {
        let mut states = Vec::new();
        for inner in self.inner.init_states() {
            if self.inner.is_current(&inner) {
                let view = View::of(&self.inner, &inner);
                states.push(self.state(inner, view));
            }
        }
        states
    }

    fn actions(&self, state: &Self::State, actions: &mut Vec<M::Action>) {
        // A reduction for the model's own properties could skip a state that the user's would reject.
        self.inner.unreduced_actions(&state.inner, actions);
        if self.properties.has_exclusions() {
            actions.retain(|action| !self.is_excluded(&self.events(&state.inner, action)));
        }
    }

    fn next_state(&self, last: &Self::State, action: M::Action) -> Option<Self::State> {
        let events = self.events(&last.inner, &action);
        if self.is_excluded(&events) {
            return None;
        }
        let inner = self.inner.next_state(&last.inner, action)?;
        let view = last
            .view
            .after(&events, &|nodes| self.inner.read(&inner, nodes));
        Some(self.state(inner, view))
    }
}

impl<M: Observable> Checkable for Observed<M> {
    fn bounds(&self) -> Bounds {
        self.inner.bounds()
    }

    fn changeable(&mut self) -> Vec<(&'static str, Bound<'_>)> {
        self.inner.changeable()
    }

    fn kinds(&self) -> Vec<&'static str> {
        self.inner.kinds()
    }

    fn kind_of(&self, action: &M::Action) -> &'static str {
        self.inner.kind_of(action)
    }

    fn knows(&self, kind: &str) -> bool {
        self.inner.knows(kind)
    }

    /// Exclusions rule out kinds, and so does the absence of earlier releases.
    fn is_optional(&self, _: &str) -> bool {
        true
    }

    /// Keeps the faults that are not ruled out, so that a search warns if an exclusion has disabled one of them too.
    fn requested_faults(&self) -> Vec<(&'static str, Vec<&'static str>)> {
        let mut faults = self.inner.requested_faults();
        faults.retain(|(bound, _)| !self.properties.excludes(Event::of_bound(bound)));
        faults
    }

    fn restrictions(&self, occurred: &dyn Fn(&str) -> bool) -> Vec<Restriction> {
        let mut restrictions = Vec::from_iter(self.properties.restriction().map(Into::into));
        let initial = self.inner.init_states();
        if !initial.iter().all(|state| self.inner.is_current(state)) {
            restrictions
                .push("every node runs the current release, with its usual settings".into());
        }
        restrictions.extend(self.inner.restrictions(occurred));
        restrictions
    }

    fn may_terminate(&self, state: &Self::State) -> bool {
        self.inner.may_terminate(&state.inner)
    }

    fn describe(&self, action: &M::Action) -> String {
        self.inner.describe(action)
    }

    fn readable(&self, state: &Self::State) -> Value {
        self.inner.readable(&state.inner)
    }

    fn displayed(&self, state: &Self::State) -> Value {
        let mut displayed = self.inner.displayed(&state.inner);
        for (index, node) in (0..).zip(&state.view.nodes) {
            displayed[format!("view of {}", letter(index))] = node.to_string().into();
        }
        displayed
    }

    fn views(&self, state: &Self::State) -> Vec<(String, String)> {
        state.view.texts()
    }

    fn lanes(&self, initial: &Self::State) -> Vec<Lane> {
        self.inner.lanes(&initial.inner)
    }

    fn marks(&self, states: &[Self::State], actions: &[M::Action]) -> Vec<Vec<Mark>> {
        self.inner.marks(&inner_states(states), actions)
    }

    fn claims(&self) -> Vec<Claim<Self>> {
        // The properties are closures, so `check` adds them.
        Vec::new()
    }
}
