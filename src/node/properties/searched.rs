//! Adds the [properties](super::table) of a scenario to the check of its model.

use concord_checker::Check;
use concord_checker::cluster::{self, Protocol as _};
use concord_checker::questions::{Operator, Part};
use concord_search::model::Kind;
use concord_search::omission::Omission;

use super::Features;
use super::table::{
    self, ASSERTIONS, HistoryCheck, NO_CALL, NO_EXCEPTION, Observation, Premise, Property,
};
use crate::cluster::{Adapter, Call, Phase};
use crate::consistency::Consistency;
use crate::executor::Evaluation;
use crate::json::Json;
use crate::operations::Operations;
use crate::questions::{Reach, violation};
use crate::sightings::Sightings;
use crate::{Model, Scenario};

type State = cluster::State<Adapter>;

/// A state of the search.
struct Searched<'a> {
    model: &'a Model,
    state: &'a State,
}

/// Adds all properties, with the omissions of those that check nothing.
pub(super) fn with_properties(
    mut check: Check<Model>,
    scenario: &Scenario,
    features: &Features,
    has_free_calls: bool,
) -> Check<Model> {
    for (name, statement) in [
        (NO_EXCEPTION, "No handler raises an exception."),
        (ASSERTIONS, "No assertion of a node fails."),
    ] {
        check = check
            .always(name, move |_, state| failure(state, name).is_none())
            .stated(statement)
            // A node that has failed takes no more steps, which could hide any other violation.
            .required()
            .explains(move |_, state| failure(state, name).unwrap_or_default());
    }
    let may_have_view = features.has_view || features.has_failed;
    for property in Property::all(scenario, features) {
        check = with_property(check, &property, has_free_calls);
        check = with_premises(check, &property);
    }
    for (name, operator) in features.question_list() {
        if matches!(operator, Operator::LeadsTo | Operator::Maximize) {
            check = with_question(check, name, operator);
        }
    }
    if scenario.converges && !may_have_view {
        let message = "`converges` needs a `view`, and the node has none at its start; give it one, or set `converges = false`";
        check = check.omits(Omission::new("no_view", message));
    }
    if has_free_calls && features.has_ops && !features.has_offers {
        check = check.requires(NO_CALL.clone(), |model, state| {
            model.protocol.max_calls == Some(0) || Premise::Call.holds(&Searched { model, state })
        });
    }
    check
}

fn with_property(check: Check<Model>, property: &Property, has_free_calls: bool) -> Check<Model> {
    let name = property.name();
    let checked = property.clone();
    let holds = move |model: &Model, state: &State| Searched { model, state }.satisfies(&checked);
    let check = match (property.kind(), property) {
        (Kind::Sometimes, _) => return check.sometimes(name, holds),
        (Kind::Always, _) => check.always(name, holds),
        // A node need not offer as many free calls as the scenario allows, but it must take all listed ones.
        (_, Property::CallsReturn) if !has_free_calls => check.eventually(name, holds),
        _ => check.eventually_always(name, holds),
    };
    let property = property.clone();
    check
        .stated(property.statement())
        .explains_path(move |model, states, _| {
            let last = Searched::last(model, states);
            last.explanation(&property, own_explanation(model, name, states))
        })
}

/// Adds a question that only the states of the model can answer.
fn with_question(check: Check<Model>, name: &'static str, operator: Operator) -> Check<Model> {
    let value = move |model: &Model, state: &State, part| {
        let searched = Searched { model, state };
        if operator.is_goal(part) && searched.has_failed() {
            return 1;
        }
        let nodes = &model.protocol;
        let questions = nodes.questions.as_ref().filter(|_| !searched.is_starting());
        let value = questions.map_or(Ok(0), |it| it.value(nodes, name, part, state));
        value.unwrap_or_else(|why| {
            nodes
                .table
                .abort(format_args!("in the property `{name}`: {why}"))
        })
    };
    let mut check = operator.ask(check, name, value);
    if operator == Operator::LeadsTo {
        check =
            check.stated("Whenever the first predicate holds, the second one holds then or later.");
    }
    check.explains_path(move |model, states, _| {
        let own = own_explanation(model, name, states).unwrap_or_default();
        table::with_facts(&own, table::readings(&Searched::last(model, states)))
    })
}

fn own_explanation(model: &Model, name: &str, states: &[State]) -> Option<String> {
    let nodes = &model.protocol;
    nodes.questions.as_ref()?.explain(nodes, name, states)
}

fn with_premises(mut check: Check<Model>, property: &Property) -> Check<Model> {
    for (omission, premise) in property.premises() {
        check = check.premise(omission, move |model, state| {
            premise.holds(&Searched { model, state })
        });
    }
    check
}

/// Explains the failure of a handler that violates the property with this name, if there is one.
fn failure(state: &State, property: &str) -> Option<String> {
    state.machines().find_map(|(node, machine)| {
        let Phase::Failed(failure) = &machine.phase else {
            return None;
        };
        let (violated, why) = table::failure(node as u8, failure);
        (violated == property).then_some(why)
    })
}

impl<'a> Searched<'a> {
    fn last(model: &'a Model, states: &'a [State]) -> Self {
        let state = states.last().expect("a path has a state");
        Searched { model, state }
    }

    fn has_failed(&self) -> bool {
        self.state.machines().any(|(_, node)| node.has_failed())
    }

    /// Returns whether a node is in the middle of its start. It has no view yet, but is not down.
    fn is_starting(&self) -> bool {
        !self.model.protocol.is_simplified
            && self.state.machines().any(|(_, node)| node.state.is_none())
    }

    /// Returns whether a property's predicate holds. The failure of a node is reported once, not as one of liveness too.
    fn satisfies(&self, property: &Property) -> bool {
        let state = self.state;
        let holds = || property.violation(self).is_none();
        let has_failed = || self.has_failed();
        let is_starting = || self.is_starting();
        match (property, property.kind()) {
            (Property::Predicate(_), Kind::Sometimes) => !is_starting() && holds(),
            (Property::Predicate(_), Kind::Always) => is_starting() || holds(),
            (Property::Predicate(_), _) => has_failed() || is_starting() || holds(),
            (Property::Consistent(_), _) => holds(),
            (Property::Quiesces, _) => holds() || state.ghost().has_failed,
            (Property::FinalView(..), _) => has_failed() || holds(),
            _ => holds() || has_failed(),
        }
    }

    /// Explains a violation. The user's `own` sentence comes first, unless the predicate has panicked.
    fn explanation(&self, property: &Property, own: Option<String>) -> String {
        let why = property
            .violation(self)
            .filter(|why| !why.is_empty())
            .or(own);
        let text = property.explanation(self, &why.unwrap_or_default());
        let has_ticks = |(_, machine)| !self.model.protocol.ticks(machine).is_empty();
        match property {
            Property::Quiesces if self.state.machines().any(has_ticks) => {
                text + "; if timers send them, bound those with `timer_firings`"
            }
            Property::Quiesces => text + ", although no timer fires",
            _ => text,
        }
    }
}

impl Observation for Searched<'_> {
    fn nodes(&self) -> u8 {
        self.state.hosts.len() as u8
    }

    fn is_running(&self, node: u8) -> bool {
        self.state.machine(node.into()).is_some()
    }

    fn view(&self, node: u8) -> Option<&Json> {
        self.state.machine(node.into())?.view()
    }

    fn operations(&self) -> &Operations {
        &self.state.ghost().operations
    }

    fn sightings(&self) -> &Sightings {
        &self.state.ghost().sightings
    }

    fn has_unknown_outcome(&self) -> bool {
        self.state.ghost().has_unknown_outcome
    }

    fn is_quiet(&self) -> bool {
        self.model.nothing_in_flight(self.state)
            && self.model.protocol.segment_count(self.state) == 0
    }

    fn has_made_call(&self) -> bool {
        self.state.clients().iter().any(|client| client.made > 0)
    }

    fn have_calls_returned(&self) -> bool {
        match self.model.protocol.max_calls {
            Some(_) => !self.model.some_client_waits(self.state),
            None => self.model.clients_done(self.state),
        }
    }

    fn open_calls(&self) -> Vec<(String, u8)> {
        let clients = self.model.bounds.clients.iter().zip(self.state.clients());
        let waiting = clients.filter(|(_, client)| client.waiting);
        let calls = waiting.map(|(program, client)| {
            let call = match &program.calls[usize::from(client.made) - 1] {
                Call::Body(body) => format!("the call {body}"),
                Call::Offered => format!("call {}", client.made),
            };
            (call, program.node as u8)
        });
        calls.collect()
    }

    fn evaluate(&self, evaluation: Evaluation) -> Option<String> {
        let nodes = &self.model.protocol;
        let name = evaluation.name;
        let reads_more = || {
            nodes
                .questions
                .as_ref()
                .filter(|it| it.reach(name) > Reach::Views)
        };
        let of_views = reads_more()
            .is_none()
            .then(|| nodes.table.violation(evaluation));
        // That evaluation may have been the first to read more.
        match reads_more() {
            Some(questions) => violation(questions.value(nodes, name, Part::Measure, self.state)),
            None => of_views.flatten(),
        }
    }

    fn check_history(&self, consistency: Consistency, check: &HistoryCheck<'_>) -> Option<String> {
        check(consistency).unwrap_or_else(|why| self.model.protocol.table.abort(why))
    }
}
