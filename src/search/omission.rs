//! The parts of a model or an input that a check has not exercised.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Something that a check has not exercised, such as a premise that is never true or a history without a read.
///
/// A pass would then say less than it seems, so the check is inconclusive, unless the user allows the omission by its
/// name: with `--allow NAME` in the command, and with the method `allow` in the library.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Omission {
    /// The name that allows it, such as `no_update` or `no_action:grant`.
    pub name: String,
    /// Says what was missing, and how to get it.
    pub message: String,
    /// Whether the user has said that the omission is intended.
    #[serde(rename = "allowed")]
    pub is_allowed: bool,
}

impl Omission {
    /// Creates an omission that is not allowed.
    pub fn new(name: impl Into<String>, message: impl Into<String>) -> Self {
        Omission {
            name: name.into(),
            message: message.into(),
            is_allowed: false,
        }
    }

    /// Creates the omission `vacuous:PROPERTY`, for a property that nothing could have violated.
    pub fn vacuous(property: &str, why: &str) -> Self {
        Omission::new(
            format!("vacuous:{property}"),
            format!("`{property}` is vacuous: {why}"),
        )
    }

    /// Creates the omission `no_fault:BOUND`, for a fault that has a budget and never occurs.
    pub fn of_fault(bound: &str, budget: impl fmt::Display) -> Self {
        Omission::new(
            format!("no_fault:{bound}"),
            format!(
                "fault never injected: {bound}={budget}; make it possible, or set this bound to 0"
            ),
        )
    }
}

/// Marks the omissions that have one of these names as allowed.
pub fn allow(omissions: &mut [Omission], names: &[String]) {
    for omission in omissions {
        omission.is_allowed |= names.contains(&omission.name);
    }
}

/// Returns whether a check with these omissions can pass.
#[must_use]
pub fn are_allowed(omissions: &[Omission]) -> bool {
    omissions.iter().all(|omission| omission.is_allowed)
}

/// Formats the line of a report. Unless the omission is allowed, a second line says how to allow it.
impl fmt::Display for Omission {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Omission { name, message, .. } = self;
        if self.is_allowed {
            return write!(f, "allowed {name}: {message}");
        }
        writeln!(f, "not checked: {message}")?;
        write!(
            f,
            "  If that is intended, pass `--allow {name:?}`, or call `allow({name:?})`."
        )
    }
}
