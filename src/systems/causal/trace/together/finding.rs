//! Violations found by checking several logs together.

use serde::Serialize;
use serde_json::Value;

use crate::causal::Name;

/// A property that must hold across the logs of a group.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Rule {
    /// A log has one node, and a node has one log.
    OneLogEach,
    /// All logs have the same members and profile.
    OneGroup,
    /// Equal clocks imply equal sets.
    EqualSets,
    /// Every received message was submitted with that stamp and operation.
    Submitted,
    /// Every message that a node considers confirmed was received by the peer.
    Received,
    /// Some interleaving has every cause before its effect.
    Acyclic,
    /// No log ends before a step that another depends on.
    Complete,
}

/// A violated rule, with the steps that show the violation.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Finding {
    pub rule: Rule,
    /// A human-readable description of the violation.
    pub message: &'static str,
    /// The clock at which the sets differ, as trace JSON.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clock: Option<Value>,
    pub places: Vec<Place>,
}

/// A line of a log.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Place {
    pub file: String,
    /// The line number, from 1.
    pub line: u64,
    pub node: Name,
    /// The node's action or state at this line, as a sentence without its subject.
    pub text: String,
}

impl Finding {
    pub(super) fn new(rule: Rule, places: impl IntoIterator<Item = Place>) -> Self {
        let message = match rule {
            Rule::OneLogEach => "expected one log for each node",
            Rule::OneGroup => "expected logs of one group",
            Rule::EqualSets => "two nodes hold different sets under equal clocks",
            Rule::Submitted => "a node has a message that its sender did not submit",
            Rule::Received => "a node takes a message as confirmed that its peer did not receive",
            Rule::Acyclic => "a causal cycle: each step precedes the next, and the last the first",
            Rule::Complete => "a log ends before a step that another depends on",
        };
        Self {
            rule,
            message,
            clock: None,
            places: places.into_iter().collect(),
        }
    }
}
