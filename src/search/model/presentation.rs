//! Formats states and actions for display and for saved files. The default is their `Debug` text.

use std::time::Duration;

use std::rc::Rc;

use serde::Deserialize as _;
use serde_json::Value;

use super::PropertyInfo;
use super::declared::{Declared, Diagram, SERIALIZABLE};
use super::erased::AnyValue;
use super::logged::CONSTRUCTED;
use super::mark::mark_of;
use super::{Action, Description, Scripted, State};
use crate::digest::{Sets, debug_text, digest_erased};
use crate::invalid::{in_model, refuse};
use crate::panics::catch_panic;
use crate::readable;

/// The JSON encoding of a stuttering step. It is a string because a number could encode a real action.
const STUTTER: &str = "(stutter)";

type Values<'a> = Vec<&'a dyn AnyValue>;

/// An action as a saved counterexample identifies it: by value, or by its index in its state's action list.
pub enum RecordedAction {
    Value(Rc<dyn AnyValue>),
    Position(u32),
}

impl RecordedAction {
    /// Returns whether `action` is the recorded one.
    pub fn matches(&self, action: &Action) -> bool {
        match self {
            Self::Value(value) => action.value().is_some_and(|action| action.equals(&**value)),
            Self::Position(position) => action.position() == *position,
        }
    }
}

impl Description<'_> {
    /// Returns a one-line description of an action.
    pub fn describe(&self, action: &Action) -> String {
        in_model("the text of an action", || {
            match (action, self.model.declared()) {
                (Action::Listed(action, _), Some(model)) => model.describe(&**action),
                (Action::Listed(action, _), None) => self.model.format_action(&**action),
                (Action::Stutter, _) => "stuttering".to_owned(),
                (Action::Fail(_), _) => "the actions cannot be computed".to_owned(),
            }
        })
    }

    /// Returns a one-line description of an action in the state that takes it.
    pub fn describe_step(&self, state: &State, action: &Action) -> String {
        let own = || self.model.format_step(state.value()?, action.value()?);
        // The text may take the step, whose panic is reported as a violation.
        let own = catch_panic(own).ok().flatten();
        own.unwrap_or_else(|| self.describe(action))
    }

    /// Encodes an action for a saved counterexample: as JSON or, if it has none or `by_position` is set, as its index
    /// in its state's action list.
    pub fn encode(&self, action: &Action, by_position: bool) -> Value {
        match (action, self.model.declared().filter(|_| !by_position)) {
            (Action::Listed(_, CONSTRUCTED), _) => CONSTRUCTED.into(),
            (Action::Listed(value, position), Some(model)) => match model.encode(&**value) {
                json if self.schema().is_strict => json.expect(SERIALIZABLE),
                Ok(json) if model.decode(&json).is_ok_and(|back| value.equals(&*back)) => json,
                // A map with tuple keys, for example, has no JSON form.
                _ => (*position).into(),
            },
            (Action::Stutter, Some(_)) => STUTTER.into(),
            _ => action.position().into(),
        }
    }

    /// Reads an action of a saved counterexample, from its JSON form or from its position.
    pub fn decode(&self, value: &Value, by_position: bool) -> Result<RecordedAction, String> {
        let position = || u32::deserialize(value).map(RecordedAction::Position);
        let decoded = match self.model.declared().filter(|_| !by_position) {
            None => position(),
            Some(_) if value == STUTTER => Ok(RecordedAction::Position(Action::Stutter.position())),
            // A cluster's actions are never numbers in JSON. Earlier releases stored only positions.
            Some(_) if value.is_number() && !self.schema().is_strict => position(),
            Some(model) => model.decode(value).map(RecordedAction::Value),
        };
        decoded.map_err(|error| {
            format!("{value} is not an action of the model, which may have changed: {error}")
        })
    }

    /// Returns the digest that identifies a state in saved files.
    pub fn digest(&self, state: &State) -> String {
        self.digest_with(state, Sets::Sorted)
    }

    fn digest_with(&self, state: &State, sets: Sets) -> String {
        match self.model.declared().zip(state.value()) {
            Some((model, state)) => model.digest(state, sets),
            None => text_digest(state, sets),
        }
    }

    /// Returns whether `saved` is the digest of `state`. Also accepts the digests of earlier releases, which sorted no
    /// sets, and at first digested the `Debug` text of clusters.
    pub fn has_digest(&self, state: &State, saved: &str) -> bool {
        self.digest(state) == saved
            || self.digest_with(state, Sets::AsListed) == saved
            || text_digest(state, Sets::AsListed) == saved
    }

    /// Returns a state as counterexamples display it.
    pub fn readable(&self, state: &State) -> Value {
        in_model("the text of a state", || {
            match self.model.declared().zip(state.value()) {
                Some((model, state)) => model.readable(state),
                None => readable::lossless(|| readable::of(state)),
            }
        })
    }

    /// Returns the sequence diagram of a path, which has one more state than actions.
    pub fn diagram(&self, states: &[State], actions: &[Action]) -> Diagram {
        // The model is shown its own transitions only; `steps` maps them back to the path.
        let (mut steps, mut own_actions) = (vec![0], Vec::new());
        let mut own_states = Vec::from_iter(states[0].value());
        for (step, action) in (1..).zip(actions) {
            if let Some((action, state)) = action.value().zip(states[step].value()) {
                steps.push(step);
                own_actions.push(action);
                own_states.push(state);
            }
        }
        let declared = || Some(self.model.declared()?.diagram(&own_states, &own_actions));
        let own = self.model.diagram(&own_states, &own_actions);
        let Some((lanes, own_marks)) = own.or_else(declared) else {
            return self.inferred_diagram(&states[0], actions);
        };
        let mut marks = vec![Vec::new(); actions.len()];
        for (step, mut own) in steps[1..].iter().zip(own_marks) {
            for sent in own.iter_mut().filter_map(|mark| mark.sent.as_mut()) {
                *sent = *steps.get(*sent).unwrap_or(sent);
            }
            marks[step - 1] = own;
        }
        (lanes, marks)
    }

    /// Returns each replica's name with the value that its clients see, if the model provides these.
    pub fn views(&self, state: &State) -> Vec<(String, String)> {
        let declared = self.model.declared().zip(state.value());
        declared.map_or_else(Vec::new, |(model, state)| {
            in_model("`views`", || model.views(state))
        })
    }

    /// Returns the steps by which the model has reached an initial state.
    pub fn script(&self, initial: &State) -> Vec<Scripted> {
        let declared = self.model.declared().zip(initial.value());
        declared.map_or_default(|(model, initial)| model.script(initial))
    }

    /// Describes the steps within an action that runs a whole exchange.
    pub fn inner_steps(&self, state: &State, action: &Action) -> Vec<String> {
        match (self.model.declared(), state.value(), action.value()) {
            (Some(model), Some(state), Some(action)) => model.inner_steps(state, action),
            _ => Vec::new(),
        }
    }

    /// Returns the model's explanation of a counterexample.
    pub fn conclusion(&self, states: &[State], actions: &[Action]) -> Vec<String> {
        let path = self.declared_path(states, actions);
        path.map_or_else(Vec::new, |(model, states, actions)| {
            in_model("`conclusion`", || model.conclusion(&states, &actions))
        })
    }

    /// Returns the time of each step of a path other than stuttering, or nothing if the path does not depend on time.
    pub fn times(&self, states: &[State], actions: &[Action]) -> Vec<Duration> {
        let path = self.declared_path(states, actions);
        path.map_or_else(Vec::new, |(model, states, actions)| {
            model.times(&states, &actions)
        })
    }

    /// Returns why a counterexample is no execution of the real system, if the model says so.
    pub fn spurious(
        &self,
        property: &PropertyInfo,
        states: &[State],
        actions: &[Action],
        cycle_start: Option<usize>,
    ) -> Option<String> {
        // A path that violates liveness without a cycle stays in its last state.
        let stem = &actions[..cycle_start.unwrap_or(actions.len())];
        let stem_length = stem.iter().filter_map(Action::value).count();
        let cycle_start = property.kind.is_liveness().then_some(stem_length);
        let (model, states, actions) = self.declared_path(states, actions)?;
        model.spurious(property.doc.name, &states, &actions, cycle_start)
    }

    /// Lets the model verify a counterexample, and aborts the check if the model rejects it.
    pub fn confirm(&self, states: &[State], actions: &[Action]) {
        if let Some((model, states, actions)) = self.declared_path(states, actions)
            && let Err(why) = model.confirm(states[states.len() - 1], &actions)
        {
            refuse(why);
        }
    }

    /// Returns `action` with its references adjusted after shrinking has removed the earlier actions `removed`.
    pub fn renumbered(&self, action: &Action, removed: &[Action]) -> Action {
        let Some((model, value)) = self.model.declared().zip(action.value()) else {
            return action.clone();
        };
        let removed = Vec::from_iter(removed.iter().filter_map(Action::value));
        Action::listed(model.renumbered(value, &removed), action.position())
    }

    /// Returns the `Checkable` model with a path's states and actions, without stuttering steps. Returns `None` if the
    /// path has a pseudo-state or the model is not `Checkable`.
    fn declared_path<'a>(
        &'a self,
        states: &'a [State],
        actions: &'a [Action],
    ) -> Option<(&'a dyn Declared, Values<'a>, Values<'a>)> {
        let (mut own_states, mut own_actions) = (vec![states[0].value()?], Vec::new());
        for (action, state) in actions.iter().zip(&states[1..]) {
            let state = state.value()?;
            own_states.extend(action.value().map(|_| state));
            own_actions.extend(action.value());
        }
        Some((self.model.declared()?, own_states, own_actions))
    }

    fn inferred_diagram(&self, first: &State, actions: &[Action]) -> Diagram {
        let first = self.readable(first);
        // A model that wraps a cluster numbers its nodes in actions, and names them by letters in states.
        let name = |lane: &str| {
            let node = lane.parse::<u8>().ok().filter(|node| *node < 8);
            let letter = node.map(|node| char::from(b'a' + node).to_string());
            let letter = letter.filter(|letter| first.get(letter).is_some());
            letter.unwrap_or_else(|| lane.to_owned())
        };
        let mark = |action: &Action| mark_of(&readable::of(&action.value()?), name);
        let marks = actions.iter().map(mark).map(Vec::from_iter);
        (Vec::new(), marks.collect())
    }
}

fn text_digest(state: &State, sets: Sets) -> String {
    let text = debug_text(state, sets);
    digest_erased(&text, &text, Sets::AsListed)
}
