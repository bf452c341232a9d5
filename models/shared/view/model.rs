//! A built-in model with a user's properties in place of its own.
//!
//! Each state carries its view, because the view has a past that the model's state may lack. A property is evaluated
//! in the step that creates a view, so the previous view is not stored.

use std::fmt::{self, Debug};
use std::panic::resume_unwind;
use std::sync::Arc;

use concord_checker::Check;
use concord_checker::extension::CheckExtension as _;
use concord_checker::questions::{Explainer, Part, Question};
use concord_search::model::{Bound, Bounds, Checkable, Claim, Lane, Mark, ModelExtension};
use concord_search::panics::catch_panic;
use concord_search::restriction::Restriction;
use serde::{Serialize, Serializer};
use serde_json::{Value, json};
use stateright::Model;

use super::{Event, Events, Observable, Past, Reading, View};
use crate::violation::joined;

/// The property that fails if an execution ends early, because the user's properties then see less than they should.
const BUILT_IN: &str = "built_in_invariants";

/// The field of a displayed state that lists the kinds of faults which have occurred or were prepared.
pub const FAULTS: &str = "faults";

fn evaluate<R>(question: &Question<View<R>>, part: Part, view: &View<R>) -> u64 {
    // The checker would blame only the step that has created the view.
    catch_panic(|| question.value(part, view)).unwrap_or_else(|why| {
        resume_unwind(Box::new(format!(
            "in the property `{}`: {why}",
            question.name
        )))
    })
}

/// A user's properties, and the events that are ruled out.
#[derive(Clone)]
pub struct Properties<R> {
    pub all: Vec<Question<View<R>>>,
    pub excluded: Vec<Event>,
    /// The faults that the last choice of faults has left out.
    pub unchosen: Vec<Event>,
    pub excludes_faults: bool,
    /// The assumptions of the liveness properties, as a sentence without its full stop.
    pub fairness: &'static str,
}

impl<R> Properties<R> {
    /// Returns the value of each property's trigger, or else 0, and that of its measure. Drops the view's past.
    fn evaluate(&self, view: &mut View<R>) -> Vec<[u64; 2]> {
        let mut values = Vec::from_iter(self.all.iter().map(|question| {
            let value = |part| {
                if question.operator.is_goal(part) {
                    0
                } else {
                    evaluate(question, part, view)
                }
            };
            [Part::Trigger, Part::Measure].map(value)
        }));
        view.past = Past::Withheld;
        for (question, [_, goal]) in self.all.iter().zip(&mut values) {
            if question.operator.is_goal(Part::Measure) {
                *goal = evaluate(question, Part::Measure, view);
            }
        }
        view.past = Past::Nothing;
        values
    }

    fn named_exclusions(&self) -> impl Iterator<Item = Event> {
        let unchosen = self
            .unchosen
            .iter()
            .filter(|it| !self.excluded.contains(it));
        self.excluded.iter().chain(unchosen).copied()
    }

    fn has_exclusions(&self) -> bool {
        self.excludes_faults || self.named_exclusions().next().is_some()
    }

    /// Returns whether the user has removed an event.
    pub fn excludes(&self, event: Event) -> bool {
        self.excludes_faults && event.is_fault() || self.named_exclusions().any(|it| it == event)
    }

    /// Returns the restriction that names the excluded events, if there are any.
    pub fn exclusion(&self) -> Option<Restriction> {
        let events = self.named_exclusions().map(|event| format!("{event:?}"));
        let faults = self.excludes_faults.then(|| "fault".to_owned());
        let names = joined(events.chain(faults), " or ");
        self.has_exclusions()
            .then(|| format!("no {names} occurs").into())
    }

    fn restrictions(&self) -> Vec<Restriction> {
        let mut restrictions = Vec::from_iter(self.exclusion());
        if self.all.iter().any(|it| it.operator.kind().is_liveness()) {
            restrictions.push(self.fairness.into());
        }
        restrictions
    }
}

/// Returns the check of these properties on the model of `check`, with its bounds and restrictions.
pub fn check<M: Observable>(
    check: Check<M>,
    properties: Properties<M::Reading>,
) -> Check<impl Checkable> {
    let wrap = |mut inner: M| {
        let changeable = inner.changeable().iter().map(|(name, _)| *name).collect();
        Observed {
            inner,
            changeable,
            properties: properties.clone(),
        }
    };
    // Stuttering lets the calls and the faults end at any time.
    let mut check = check
        .wrapped(wrap, |model| &mut model.inner)
        .may_stop()
        .weakly_fair_in(|model, action| model.inner.fair_group(action));
    for (index, property) in properties.all.iter().enumerate() {
        let operator = property.operator;
        check = operator.ask(check, property.name, move |model, state, part| {
            // The built-in invariant reports an execution that has ended early.
            let has_ended = operator.is_goal(part) && model.inner.violation(&state.inner).is_some();
            state.values[index][part as usize].max(has_ended.into())
        });
        if operator.kind().is_liveness() {
            check = check.stated(properties.fairness);
        }
        let explainer = property.explainer.clone();
        check = check.explains_path(move |_, states, _| explanation(states, explainer.as_ref()));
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

/// Describes each node in the last state, with its earlier reading if the last step has changed it. The user's own
/// explanation comes first.
fn explanation<S, R: Reading>(states: &[State<S, R>], own: Option<&Explainer<View<R>>>) -> String {
    let before = &states[states.len().saturating_sub(2)].view;
    let mut after = View::clone(&states[states.len() - 1].view);
    if states.len() > 1 {
        after.past = Past::Previous(Arc::clone(before));
    }
    let mut lines = Vec::from_iter(own.map(|explain| explain(&after)));
    for (before, (name, after)) in before.nodes.iter().zip(after.named()) {
        let mut line = format!("{name}: {}", after.text());
        if before.reading.to_string() != after.reading.to_string() {
            line += &format!(", previously {}", before.reading);
        }
        if !after.is_running() {
            line += &format!(" ({after})");
        }
        lines.push(line);
    }
    if !after.is_connected {
        lines.push("the running nodes cannot all reach each other".to_owned());
    }
    lines.join("\n")
}

struct Observed<M: Observable> {
    inner: M,
    /// The names of the inner model's bounds that can be set. Its other entries only describe a workload, which
    /// parameters replace.
    changeable: Vec<&'static str>,
    properties: Properties<M::Reading>,
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct State<S, R> {
    inner: S,
    view: Arc<View<R>>,
    /// The value of each property's trigger and measure.
    values: Vec<[u64; 2]>,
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
        let values = self.properties.evaluate(&mut view);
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
            let view = View::of(&self.inner, &inner);
            states.push(self.state(inner, view));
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
        let inner = self.inner.next_state(&last.inner, action.clone())?;
        let mut view = last
            .view
            .after(&events, &|nodes| self.inner.read(&inner, nodes));
        if let Some((node, is_acknowledged)) = self.inner.answer(&last.inner, &action) {
            view.nodes[node].tally.answer(is_acknowledged);
        }
        Some(self.state(inner, view))
    }
}

impl<M: Observable> Checkable for Observed<M> {
    fn bounds(&self) -> Bounds {
        let mut bounds = self.inner.bounds();
        bounds.retain(|name, _| self.changeable.contains(&name.as_str()));
        bounds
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

    /// Exclusions rule out kinds.
    fn is_optional(&self, _: &str) -> bool {
        true
    }

    fn requested_faults(&self) -> Vec<(&'static str, Vec<&'static str>)> {
        self.inner.requested_faults()
    }

    fn restrictions(&self, occurred: &dyn Fn(&str) -> bool) -> Vec<Restriction> {
        let mut restrictions = self.properties.restrictions();
        restrictions.extend(self.inner.restrictions(occurred));
        restrictions
    }

    fn may_terminate(&self, state: &Self::State) -> bool {
        self.inner.may_terminate(&state.inner)
    }

    fn describe(&self, action: &M::Action) -> String {
        self.inner.describe(action)
    }

    fn describe_step(&self, state: &Self::State, action: &M::Action) -> Option<String> {
        self.inner.describe_step(&state.inner, action)
    }

    fn readable(&self, state: &Self::State) -> Value {
        self.inner.readable(&state.inner)
    }

    fn displayed(&self, state: &Self::State) -> Value {
        let mut displayed = self.inner.displayed(&state.inner);
        for (name, node) in state.view.named() {
            displayed[format!("view of {name}")] = node.to_string().into();
        }
        displayed[FAULTS] = json!(state.view.involved.as_slice());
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

    fn extension(&self) -> &impl ModelExtension<Self> {
        self
    }
}

impl<M: Observable> ModelExtension<Self> for Observed<M> {
    fn split(&self, action: &M::Action) -> Vec<M::Action> {
        self.inner.extension().split(action)
    }

    fn join(&self, first: &M::Action, second: &M::Action) -> Option<M::Action> {
        self.inner.extension().join(first, second)
    }
}
