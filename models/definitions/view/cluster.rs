//! The parts of a view that all cluster models share.

use super::{Event, Events};
use crate::checker::Checkable as _;
use crate::cluster::{Action, ActionOf, Cluster, Host, Protocol, State};

/// Returns the number of a node's running process.
pub(crate) fn incarnation<P: Protocol>(host: &Host<P>) -> Option<u64> {
    host.machine.is_some().then_some(host.lives.into())
}

/// Lists the faults of an action, and the event that `of_call` returns for its call.
pub(crate) fn events<P: Protocol>(
    cluster: &Cluster<P>,
    state: &State<P>,
    action: &Action<P>,
    of_call: fn(&P::Call) -> Option<Event>,
    events: &mut Events,
) {
    let (step, is_interrupted) = match action {
        ActionOf::CrashDuring { action, .. } => (&**action, true),
        _ => (action, false),
    };
    let node = acting_node(cluster, step);
    match cluster.kind_of(action) {
        // A dropped copy of a timer's message is as if the timer had not fired. Only a node that is down can die.
        "drop" | "die" => return,
        "lose" | "partition" | "cut_link" => return events.elsewhere(Event::NetworkFault),
        "lose_data" if state.hosts[node].backup().is_some() => events.at(node, Event::Restore),
        "lose_data" => events.at(node, Event::DiskLoss),
        "back_up" => {}
        _ if is_interrupted || matches!(step, ActionOf::Crash { .. }) => {
            events.at(node, Event::Crash)
        }
        _ => {}
    }
    match step {
        ActionOf::Call { call, .. } => {
            if let Some(event) = of_call(call) {
                events.at(node, event);
            }
        }
        ActionOf::Close { .. } => events.at(node, Event::Shutdown),
        ActionOf::Duplicate { .. } | ActionOf::Damage { .. } => {
            events.elsewhere(Event::NetworkFault)
        }
        _ => {}
    }
}

fn acting_node<P: Protocol>(cluster: &Cluster<P>, step: &Action<P>) -> usize {
    use ActionOf::*;
    match *step {
        Call { client, .. } => cluster.bounds.clients[usize::from(client)].node,
        CrashDuring { ref action, .. } => acting_node(cluster, action),
        Deliver { to: node, .. }
        | Duplicate { to: node, .. }
        | Lose { to: node, .. }
        | Damage { to: node, .. }
        | Start { node }
        | Answer { node, .. }
        | CorruptAnswer { node, .. }
        | GiveUp { node, .. }
        | FailQuery { node, .. }
        | Publish { node, .. }
        | FailPublish { node, .. }
        | Tick { node, .. }
        | Crash { node, .. }
        | LoseData { node }
        | Close { node }
        | Partition { node }
        | Heal { node } => node.into(),
    }
}
