//! The workload of a membership protocol: nodes join the first one, and probe each other.

use concord::Check;
use concord::node::{Model, Node, Nodes, Scenario};

use super::releases::Id;

/// Returns the check of a node whose view is its identity and its active members.
pub fn check<N: Node<View = (Id, Vec<Member>)>, Member>(scenario: Scenario) -> Check<Model> {
    Nodes::<N>::replayed(scenario.calls(0).converges(false).quiesces(true))
        .sometimes("joins", |views| {
            let mut members = views.iter().flatten().map(|(_, members)| members);
            members.all(|members| members.len() == views.len() - 1)
        })
        .sometimes("rejoins", |views| {
            views.iter().flatten().any(|(id, _)| id.1 > 0)
        })
        .check()
}
