//! The reasons for which a check searches a model again.

use crate::limits::{Notice, Observer};

/// A reason to search again. The fast search omits whatever a passing check does not need, and a retry makes up for it.
#[derive(Clone, Copy)]
pub enum Retry {
    /// Two unequal states had one fingerprint, so the search may have merged others that it has not compared.
    Collision,
    /// The states' `Hash` has failed its test, after the search had begun to rely on it.
    Distrust,
    /// The engine for actors cannot tell in which order stateright lists two actions.
    TiedActions,
    /// The steps of a path have led to other states when they were taken again. The depth-first order may be the cause.
    Divergence,
    /// A liveness verdict may depend on the transitions that leave the model's boundary, which the graph lacks.
    Boundary,
    /// The model has panicked or was nondeterministic, and the search loop does not record where.
    Failure,
    /// The model has failed in a depth-first step. A breadth-first search may end before it reaches that state.
    DepthFirstFailure,
    /// A depth-first search has found a violation after it has discarded the graph, which has the shortest path.
    DepthFirstViolation,
    /// The states that a depth-first search reaches cost much more than those near the initial ones.
    CostlyDeepStates,
}

impl Retry {
    /// Reports that the search starts again, and why.
    pub fn announce(self, observer: &dyn Observer) {
        observer.notice(&Notice::Restarted(match self {
            Retry::Collision => "to compare all states, because two had one fingerprint",
            Retry::Distrust => "to compare all states, because their `Hash` is not trusted",
            Retry::TiedActions => {
                "with whole states, because `Ord` finds two unequal actions equal"
            }
            Retry::Divergence => "breadth first, because a path did not replay",
            Retry::Boundary => "to check liveness at the boundary",
            Retry::Failure => "to find the path to a failure of the model",
            Retry::DepthFirstFailure => {
                "breadth first, to see whether it reaches a failure of the model"
            }
            Retry::DepthFirstViolation => "breadth first, for the shortest path to a violation",
            Retry::CostlyDeepStates => {
                "breadth first, because its deep states are too large or too slow"
            }
        }));
    }
}
