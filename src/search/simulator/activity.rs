//! The attempts and the successes of a system, which show whether a pass is empty.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

/// Something that has happened in at least one execution. A call is identified by the name of its operation.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fact {
    /// A call that may be an update was made.
    Called(String),
    /// Such a call has failed.
    Refused(String),
    /// Such a call has not failed.
    Answered(String),
    /// A call has succeeded that is an update if anything has [changed](Fact::Changed).
    MaybeUpdated,
    /// An update has succeeded.
    Updated,
    /// The data of a node has changed, or cannot be observed.
    Changed,
    /// Two replicas were compared after an exchange.
    Compared,
    /// The specification with this name was asked about a value.
    Specified(Cow<'static, str>),
    /// That specification could have refused a value.
    Constrained(Cow<'static, str>),
    /// A node has tried to open a connection.
    Connecting,
    /// A node has accepted a connection.
    Accepted,
    /// A timer with this name was set.
    TimerSet(String),
    /// One step has given a call two different replies. This is the name of its input, which may be empty.
    RepliedTwice(String),
    /// A failure would violate the property, but the program may still handle it.
    Deferred { property: String, origin: String },
    /// The program has handled a failure with this origin after its step.
    Handled(String),
}

/// A small set of facts, in the order of their discovery.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Activity(Vec<Fact>);

impl Activity {
    /// Returns the facts.
    #[must_use]
    pub fn facts(&self) -> &[Fact] {
        &self.0
    }

    /// Returns whether a fact is known.
    #[must_use]
    pub fn has(&self, fact: &Fact) -> bool {
        self.0.contains(fact)
    }

    /// Returns the property and the origin of each deferred failure that no execution has handled.
    pub fn unhandled(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().filter_map(|fact| match fact {
            Fact::Deferred { property, origin } if !self.has(&Fact::Handled(origin.clone())) => {
                Some((property.as_str(), origin.as_str()))
            }
            _ => None,
        })
    }

    /// Adds a fact, unless it is known.
    pub fn add(&mut self, fact: Fact) {
        if !self.has(&fact) {
            self.0.push(fact);
        }
    }

    /// Adds the facts of other executions.
    pub fn merge(&mut self, other: &Activity) {
        for fact in &other.0 {
            self.add(fact.clone());
        }
    }
}
