//! Defines each property of a scenario once, for the states of the search and for a live cluster.

use std::sync::LazyLock;

use concord_checker::cluster::letter;
use concord_search::model::Kind;
use concord_search::omission::Omission;
use concord_trace::abridged;

use super::{Features, Predicate};
use crate::Scenario;
use crate::consistency::{CallsPredicate, Consistency, Unchecked, successful};
use crate::executor::Evaluation;
use crate::json::Json;
use crate::operations::Operations;
use crate::sightings::Sightings;
use crate::step::Failure;

pub(crate) const NO_EXCEPTION: &str = "no_exception";
pub(crate) const ASSERTIONS: &str = "assertions";
pub(crate) const CONVERGES: &str = "converges";
pub(crate) const EXPECTED_VALUE: &str = "expected_value";
pub(crate) const QUIESCES: &str = "quiesces";
pub(crate) const CALLS_RETURN: &str = "calls_return";

/// The omission of [`Premise::Call`].
pub(crate) static NO_CALL: LazyLock<Omission> = LazyLock::new(|| {
    let message = "no call is made; offer `ops`, list the calls, or set `calls` to 0";
    Omission::new("no_call", message)
});

/// The parts of a cluster that properties read.
pub(crate) trait Observation {
    fn nodes(&self) -> u8;

    fn is_running(&self, node: u8) -> bool;

    /// Returns the view of a node, unless it is down or still starting.
    fn view(&self, node: u8) -> Option<&Json>;

    fn operations(&self) -> &Operations;

    fn sightings(&self) -> &Sightings;

    /// Returns whether a crash has abandoned a call that may or may not take effect.
    fn has_unknown_outcome(&self) -> bool;

    /// Returns whether no message is in flight.
    fn is_quiet(&self) -> bool;

    fn has_made_call(&self) -> bool;

    /// Returns whether no call waits for its reply.
    fn have_calls_returned(&self) -> bool;

    /// Names each call that waits for its reply, and its node.
    fn open_calls(&self) -> Vec<(String, u8)>;

    /// Asks the node's runtime why a predicate of the user is violated.
    fn evaluate(&self, evaluation: Evaluation) -> Option<String>;

    /// Runs a check of the history within this observation's limits, and returns why the level is violated.
    fn check_history(&self, consistency: Consistency, check: &HistoryCheck<'_>) -> Option<String>;

    fn views(&self) -> Vec<Option<Json>> {
        (0..self.nodes())
            .map(|node| self.view(node).cloned())
            .collect()
    }
}

pub(crate) type HistoryCheck<'a> = dyn Fn(Consistency) -> Result<Option<String>, Unchecked> + 'a;

/// A condition that some state must meet for a property to check anything.
#[derive(Clone, Copy)]
pub(crate) enum Premise {
    Call,
    Reply,
    Message,
    SuccessfulCalls(CallsPredicate),
    /// The cluster has two or more nodes.
    Peers,
}

impl Premise {
    /// Returns whether the premise stays true once it holds, so that the end of a walk is enough to check it.
    pub(crate) fn is_lasting(&self) -> bool {
        !matches!(self, Premise::Message)
    }

    pub(crate) fn holds(self, cluster: &impl Observation) -> bool {
        match self {
            Premise::Call => cluster.has_made_call(),
            Premise::Reply => cluster.operations().replies().next().is_some(),
            Premise::Peers => cluster.nodes() > 1,
            Premise::Message => !cluster.is_quiet(),
            Premise::SuccessfulCalls(holds) => holds(&successful(cluster.operations())),
        }
    }
}

/// A property other than [`NO_EXCEPTION`] and [`ASSERTIONS`], which a single step violates.
#[derive(Clone)]
pub(crate) enum Property {
    Predicate(Predicate),
    Consistent(Consistency),
    /// No read of a client is known to be final, so the view on which the nodes settle takes the place of the final reads.
    FinalView(&'static str, Consistency),
    Converges,
    ExpectedValue(Json),
    Quiesces,
    CallsReturn,
}

impl Property {
    /// Returns the properties of a scenario, in the order of reports.
    pub(crate) fn all(scenario: &Scenario, features: &Features) -> Vec<Property> {
        let predicates = features.predicates.iter();
        let mut all: Vec<_> = predicates.copied().map(Property::Predicate).collect();
        let converges = scenario.converges && features.has_view;
        for consistency in scenario.consistencies() {
            all.push(Property::Consistent(consistency));
            let name = consistency.level.final_property().filter(|_| converges);
            all.extend(name.map(|name| Property::FinalView(name, consistency)));
        }
        all.extend(converges.then_some(Property::Converges));
        let expected = scenario.expect.as_deref().map(Json::view);
        all.extend(expected.map(Property::ExpectedValue));
        all.extend(scenario.quiesces.then_some(Property::Quiesces));
        all.push(Property::CallsReturn);
        all
    }

    pub(crate) fn name(&self) -> &'static str {
        match self {
            Property::Predicate(predicate) => predicate.name,
            Property::Consistent(consistency) => consistency.level.name(),
            Property::FinalView(name, _) => name,
            Property::Converges => CONVERGES,
            Property::ExpectedValue(_) => EXPECTED_VALUE,
            Property::Quiesces => QUIESCES,
            Property::CallsReturn => CALLS_RETURN,
        }
    }

    pub(crate) fn kind(&self) -> Kind {
        match self {
            Property::Predicate(predicate) => predicate.kind,
            Property::Consistent(_) => Kind::Always,
            _ => Kind::EventuallyAlways,
        }
    }

    pub(crate) fn reads_calls(&self) -> bool {
        matches!(self, Property::Predicate(predicate) if predicate.reads_calls)
    }

    /// Returns the premises, each after the omission that applies if it never holds.
    pub(crate) fn premises(&self) -> Vec<(Omission, Premise)> {
        let vacuous = |why| Omission::vacuous(self.name(), why);
        match self {
            Property::Predicate(it) if it.reads_calls && it.kind == Kind::Always => {
                vec![(vacuous("no call returns; add a call"), Premise::Reply)]
            }
            Property::Consistent(consistency) => (consistency.level.premises().into_iter())
                .map(|(omission, holds)| (omission, Premise::SuccessfulCalls(holds)))
                .collect(),
            Property::Quiesces => vec![(
                vacuous("no message is sent; add a call that sends one"),
                Premise::Message,
            )],
            Property::Converges => vec![(
                vacuous(
                    "no two views were compared; use at least 2 nodes, or set `converges = false`",
                ),
                Premise::Peers,
            )],
            _ => Vec::new(),
        }
    }

    pub(super) fn statement(&self) -> &'static str {
        match self {
            Property::Predicate(predicate) if predicate.kind.is_liveness() => {
                "Eventually this predicate holds for the views of all nodes forever."
            }
            Property::Predicate(predicate) if predicate.reads_calls => {
                "This invariant of the node holds for the calls so far and the views of all nodes."
            }
            Property::Predicate(_) => {
                "This invariant of the node holds for the views of all nodes."
            }
            Property::Consistent(consistency) => consistency.level.statement(),
            Property::FinalView(..) => {
                "Eventually all nodes have one view forever, which is a valid final read."
            }
            Property::Converges => "Eventually all nodes run and have equal views forever.",
            Property::ExpectedValue(_) => "Eventually all nodes have the expected view forever.",
            Property::Quiesces => "Eventually no message is in flight any more.",
            Property::CallsReturn => "Every call eventually returns, unless its node crashes.",
        }
    }

    /// Returns a reason, which may be empty, if the property's predicate does not hold now. It reads no more than it must,
    /// because the search memoizes a predicate by the parts that it reads.
    pub(crate) fn violation(&self, cluster: &impl Observation) -> Option<String> {
        let holds = match self {
            Property::Predicate(predicate) => {
                return cluster.evaluate(Evaluation {
                    name: predicate.name,
                    views: cluster.views(),
                    operations: predicate.reads_calls.then(|| cluster.operations().clone()),
                });
            }
            Property::Consistent(consistency) => {
                return cluster
                    .check_history(*consistency, &|it| it.violation(cluster.operations()));
            }
            Property::FinalView(_, consistency) => match agreed_view(cluster) {
                Some(view) => {
                    let check = |it: Consistency| {
                        it.final_violation(cluster.operations(), cluster.sightings(), view)
                    };
                    return cluster.check_history(*consistency, &check);
                }
                None => false,
            },
            Property::Converges => agreed_view(cluster).is_some(),
            Property::ExpectedValue(expected) => {
                cluster.has_unknown_outcome() || agreed_view(cluster) == Some(expected)
            }
            Property::Quiesces => cluster.is_quiet(),
            Property::CallsReturn => cluster.have_calls_returned(),
        };
        (!holds).then(String::new)
    }

    /// Adds the values that the property has read to the reason of a [violation](Property::violation).
    pub(crate) fn explanation(&self, cluster: &impl Observation, why: &str) -> String {
        let list = |texts: Vec<String>| texts.join(", ");
        let readings = || readings(cluster);
        match self {
            Property::Consistent(_) => why.to_owned(),
            Property::ExpectedValue(expected) => format!("expected {expected}, but {}", readings()),
            Property::Quiesces => "the messages never end".to_owned(),
            Property::CallsReturn => {
                let text = |(call, node)| format!("{call} at {} never gets a reply", letter(node));
                list(cluster.open_calls().into_iter().map(text).collect())
            }
            _ if self.reads_calls() => {
                with_facts(why, list(cluster.operations().replies().collect()))
            }
            _ => with_facts(why, readings()),
        }
    }
}

/// Returns the view of each node as text.
pub(super) fn readings(cluster: &impl Observation) -> String {
    let reading = |node| reading(node, cluster.view(node), cluster.is_running(node));
    Vec::from_iter((0..cluster.nodes()).map(reading)).join(", ")
}

fn agreed_view(cluster: &impl Observation) -> Option<&Json> {
    let first = cluster.view(0)?;
    let is_agreed = (1..cluster.nodes()).all(|node| cluster.view(node) == Some(first));
    is_agreed.then_some(first)
}

/// Returns the property that a handler's failure violates, and the explanation.
pub(crate) fn failure(node: u8, failure: &Failure) -> (&'static str, String) {
    let node = letter(node);
    match failure {
        Failure::Error(text) => (
            NO_EXCEPTION,
            format!("{node} raises an exception: {}", abridged(text.trim_end())),
        ),
        Failure::Assertion(text) => (
            ASSERTIONS,
            format!(
                "an assertion fails at {node}: {}",
                abridged(text.trim_end())
            ),
        ),
    }
}

/// Returns the explanation of a predicate, which may be empty, with the values that it has read.
pub(super) fn with_facts(why: &str, facts: String) -> String {
    if why.is_empty() || facts.is_empty() {
        why.to_owned() + &facts
    } else {
        format!("{why} ({facts})")
    }
}

pub(crate) fn reading(node: u8, view: Option<&Json>, is_running: bool) -> String {
    let name = letter(node);
    match view {
        Some(view) => format!("{name} reads {view}"),
        None if is_running => format!("{name} has no view"),
        None => format!("{name} is down"),
    }
}
