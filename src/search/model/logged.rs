//! Constructs and constrains a model's steps from log lines, including actions that the model does not enumerate.

use std::rc::Rc;
use std::sync::Arc;

use serde_json::Value;
use stateright::Model;

use super::erased::AnyValue;
use super::{Action, Description, State};
use crate::invalid::in_model;

/// The reserved action list index of an action that `Check::line_actions` constructed.
pub const CONSTRUCTED: u32 = u32::MAX - 2;

/// The wildcard action kind, which matches every action.
pub const ANY_KIND: &str = "*";

/// A line of a log, as `Check::line_actions` and
/// `Check::line_constraint` receive it.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct LogLine<'a> {
    /// The action kinds that the line allows. Empty if the line only describes a state.
    pub kinds: &'a [String],
    /// The line's `args`, or null.
    pub args: &'a Value,
    /// The record as it was logged, before any mapping.
    pub fields: &'a Value,
}

impl<'a> LogLine<'a> {
    /// Creates a line from its parts.
    pub fn new(kinds: &'a [String], args: &'a Value, fields: &'a Value) -> Self {
        LogLine {
            kinds,
            args,
            fields,
        }
    }
}

/// A request to a model for the actions that may explain a log line, or that may occur unlogged before it.
#[derive(Clone, Copy)]
pub struct Request<'a> {
    pub line: LogLine<'a>,
    pub is_hidden: bool,
    /// Whether to include actions that exceed the model's bounds.
    pub lifts_bounds: bool,
}

/// The actions that may explain a log line, each with the name of the model bound that it exceeds, if any.
pub type Candidates<A> = Vec<(A, Option<&'static str>)>;

pub(crate) type LineActions<M, S = <M as Model>::State, A = <M as Model>::Action> =
    Arc<dyn Fn(&M, &S, &LogLine<'_>) -> Option<Vec<A>> + Send + Sync>;
pub(crate) type LineConstraint<M, S = <M as Model>::State> =
    Arc<dyn Fn(&M, &LogLine<'_>, &S, &S) -> bool + Send + Sync>;

pub(super) fn erase<A: AnyValue>(actions: Candidates<A>, position: u32) -> Candidates<Action> {
    let erase = |(action, bound)| (Action::listed(Rc::new(action), position), bound);
    actions.into_iter().map(erase).collect()
}

impl Description<'_> {
    /// Returns the actions that may explain a log line, or `None` to try those that the model enumerates.
    pub fn line_actions(&self, state: &State, request: &Request<'_>) -> Option<Candidates<Action>> {
        // Without a strict schema, lines name kinds by `Debug` text, which the model does not know.
        let any = (!self.schema().is_strict && self.model.declared().is_some())
            .then(|| [ANY_KIND.to_owned()]);
        let mut own = *request;
        own.line.kinds = any.as_ref().map_or(request.line.kinds, |any| any);
        in_model("the actions of a log line", || {
            let state = state.value()?;
            let users = (!request.is_hidden).then(|| self.model.line_actions(state, &request.line));
            (users.flatten()).or_else(|| self.model.declared()?.logged_actions(state, &own))
        })
    }

    /// Applies an action for a log line. Returns the successor, and whether it is within the model's boundary.
    pub fn line_successor(&self, state: &State, action: &Action) -> Option<(State, bool)> {
        in_model("a transition", || {
            self.search()
                .line_successor(state.value()?, action.value()?)
        })
    }

    /// Returns whether the step from `before` to `after` satisfies the user's constraints for this log line.
    pub fn line_holds(&self, line: &LogLine<'_>, before: &State, after: &State) -> bool {
        let states = before.value().zip(after.value());
        in_model("a line constraint", || {
            states.is_some_and(|(before, after)| self.model.line_holds(line, before, after))
        })
    }

    /// Rebuilds a saved action that the model does not enumerate, as a log line would, and returns it with its
    /// successor.
    pub fn reconstruct(&self, state: &State, saved: &dyn AnyValue) -> Option<(Action, State)> {
        let (kind, args) = self.model.declared()?.logged_action(saved);
        let request = Request {
            line: LogLine {
                kinds: &[kind],
                args: &args,
                fields: &Value::Null,
            },
            is_hidden: false,
            lifts_bounds: false,
        };
        let mut actions = self.line_actions(state, &request)?.into_iter();
        let (action, _) = actions.find(|(it, _)| it.value().is_some_and(|it| it.equals(saved)))?;
        let (next, is_within) = self.line_successor(state, &action)?;
        is_within.then_some((action, next))
    }
}
