//! Chooses how far a search may depart from breadth-first order.
//!
//! Expanding states depth first is faster, and a search that also discards its graph needs far less memory. But without
//! the graph, a pass has no depth, and a violation needs a second search for its shortest path.

use concord_search::limits::Clock;
use concord_search::lookahead::{MAX_GRAPH_STATES, Speculation};
use concord_search::model::Description;

use super::early_end::only_seeks_examples;
use super::run::Search;

/// The order in which an unmemoized search of safety properties expands states in memory. Other searches are always
/// breadth first.
#[derive(Clone, Copy)]
pub(super) enum Order {
    /// Strictly breadth first. If a search stops early, only this order gives counts that do not depend on the threads.
    BreadthFirst,
    /// Expands states depth first, and keeps the whole graph, because the search [needs it](needs_graph).
    KeepingGraph,
    /// Expands states depth first, and keeps the graph while it is small. This is the default.
    KeepingSmallGraph,
    /// Expands states depth first, and discards the graph at once, as the user has asked.
    DepthFirst,
}

impl Order {
    /// Returns the order of a search. `may_stop` says whether a violation or the state limit can end it.
    pub(super) fn choose(
        model: &Description<'_>,
        search: &Search<'_>,
        clock: &Clock<'_>,
        may_stop: bool,
    ) -> Self {
        if search.needs_all_counts && may_stop {
            Order::BreadthFirst
        } else if needs_graph(model, search, clock) {
            Order::KeepingGraph
        } else if model.options.is_depth_first {
            Order::DepthFirst
        } else {
            Order::KeepingSmallGraph
        }
    }

    /// Returns the settings that make the depth-first lookahead follow this order.
    pub(super) fn speculation(self, may_stop: bool) -> Speculation {
        let max_graph_states = match self {
            Order::BreadthFirst | Order::KeepingGraph => usize::MAX,
            Order::KeepingSmallGraph => MAX_GRAPH_STATES,
            Order::DepthFirst => 0,
        };
        let speculation = Speculation::new(max_graph_states, may_stop);
        if let Order::BreadthFirst = self {
            speculation.withdraw();
        }
        speculation
    }
}

/// Returns whether a search must keep its graph, because its result needs it or a second search would not do.
fn needs_graph(model: &Description<'_>, search: &Search<'_>, clock: &Clock<'_>) -> bool {
    let reports_depth = search.needs_all_counts;
    // A limit could end the second search. A user who asks for depth first accepts that of time and memory.
    let is_limited =
        search.limits.max_states.is_some() || clock.is_limited() && !model.options.is_depth_first;
    // The checks of data types and nodes have a fixed amount of work, which a second search would spend again. Only
    // they have a simulator, or share their time with a proof.
    let counts_work = model.schema().simulator.is_some() || search.pacer.is_some();
    // Such a search ends at the example that comes last in breadth-first order.
    let ends_at_example = only_seeks_examples(model) && !model.properties.is_empty();
    reports_depth || is_limited || counts_work || ends_at_example
}
