//! Violations found by checking several logs together.

use serde::Serialize;
use serde_json::Value;

use crate::Name;

/// A property that must hold across the logs of a group.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Rule {
    /// Each log has the steps of only one node, and each node has only one log.
    OneLogEach,
    /// All logs have the same members and profile.
    OneGroup,
    /// Nodes with equal vector clocks have equal OR-sets.
    EqualSets,
    /// Every received message was submitted by its sender, with the same vector clock and operation.
    Submitted,
    /// Every message that a node considers confirmed was received by the peer.
    Received,
    /// The logs can be interleaved so that every cause precedes its effect.
    Acyclic,
    /// No log ends before a step that another log depends on.
    Complete,
}

/// A violated rule, with the steps that show the violation.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Finding {
    pub rule: Rule,
    /// A human-readable description of the violation.
    pub message: &'static str,
    /// For differing OR-sets, the vector clock at which they differ, as trace JSON.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clock: Option<Value>,
    pub places: Vec<Place>,
}

/// A log line that a finding cites as evidence.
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
