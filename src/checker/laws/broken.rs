//! The error type of the law checks.

use std::error::Error;
use std::fmt::{self, Debug, Display};

/// The error of a law check: a violated law, or a requirement that the input does not meet.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Broken {
    /// The statement of the violated law or the unmet requirement, such as `merge is commutative`.
    pub law: &'static str,
    /// The values that violate the law, each with its name.
    pub values: Vec<(&'static str, String)>,
}

impl Broken {
    /// Returns `true` if the input was well-formed but too trivial to test the law, such as an empty list.
    ///
    /// A property test can discard such a case, for example with `prop_assume!`.
    pub fn is_vacuous(&self) -> bool {
        VACUOUS.contains(&self.law)
    }
}

impl Display for Broken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_vacuous() || INVALID.contains(&self.law) {
            write!(f, "cannot check the law: {}", self.law)?;
        } else {
            write!(f, "violated: {}", self.law)?;
        }
        for (name, value) in &self.values {
            write!(f, "\n  {name} = {value}")?;
        }
        Ok(())
    }
}

impl Error for Broken {}

const VACUOUS: [&str; 7] = [
    NO_REPLICA,
    NO_UPDATE,
    NO_SCHEDULE,
    ALL_EQUAL,
    ALL_INCLUDED,
    ALL_IN_ORDER,
    NO_EFFECT,
];
pub(super) const NO_REPLICA: &str = "at least one replica is required";
pub(super) const NO_UPDATE: &str = "at least one update is required";
pub(super) const NO_SCHEDULE: &str = "at least one schedule is required";
pub(super) const ALL_EQUAL: &str = "at least two distinct values are required";
pub(super) const ALL_INCLUDED: &str =
    "`includes` must be false for some input before it is merged or delivered";
pub(super) const ALL_IN_ORDER: &str = "some schedule must reorder or repeat an update";
pub(super) const NO_EFFECT: &str = "some update must make a replica differ from its initial value";

const INVALID: [&str; 3] = [OMITTED, SHARED, NOT_FRESH];
pub(super) const OMITTED: &str = "a schedule must contain every update (see `complete_schedule`)";
pub(super) const SHARED: &str =
    "replicas must not share state (construct independent ones with `Replicas::new`)";
pub(super) const NOT_FRESH: &str = "the constructor must return equal values for equal indices";

/// Returns an error that names `law` and `values` unless `holds` is true.
pub(super) fn ensure(
    holds: bool,
    law: &'static str,
    values: &[(&'static str, &dyn Debug)],
) -> Result<(), Broken> {
    if holds {
        return Ok(());
    }
    let values = values
        .iter()
        .map(|(name, value)| (*name, format!("{value:?}")));
    Err(Broken {
        law,
        values: values.collect(),
    })
}
