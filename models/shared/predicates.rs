//! Predicates and descriptions of violations that the models of several systems share.

use concord_checker::cluster::{Cluster, Effect, Protocol, State, call_of, letter};
use concord_search::model::{Claim, Fairness, Predicate, Stated};

use crate::violation::joined;

/// Declares an invariant by its name, a function that describes a state's violation if there is one, and its statement.
#[macro_export]
macro_rules! invariant {
    ($name:literal, $violation:expr, $statement:expr $(,)?) => {
        concord_search::model::Claim::always($name, |model, state| {
            $violation(model, state).is_none()
        })
        .stated($statement)
        .explains(|model, state| $violation(model, state).unwrap_or_default())
    };
}
pub use invariant;

/// Returns `fairness`, or no fairness for the variant `unfair`.
pub fn fairness_if(is_fair: bool, fairness: Fairness) -> Fairness {
    if is_fair {
        fairness
    } else {
        Fairness::default()
    }
}

/// Returns the action kinds whose condition is true, in order.
pub fn possible_kinds(kinds: &[(&'static str, bool)]) -> Vec<&'static str> {
    let possible = kinds.iter().filter(|(_, is_possible)| *is_possible);
    possible.map(|(kind, _)| *kind).collect()
}

/// Returns the faults whose budget is not 0, given each fault's bound, its budget and the action kinds that inject it.
pub fn requested(
    faults: &[(&'static str, u8, &[&'static str])],
) -> Vec<(&'static str, Vec<&'static str>)> {
    let requested = faults.iter().filter(|(_, budget, _)| *budget > 0);
    requested
        .map(|(bound, _, kinds)| (*bound, kinds.to_vec()))
        .collect()
}

/// Returns the calls of all clients' programs.
pub fn workload<P: Protocol>(cluster: &Cluster<P>) -> impl Iterator<Item = &P::Call> {
    let clients = cluster.bounds.clients.iter();
    clients.flat_map(|client| &client.calls)
}

/// Returns the states before and after the last step of a path. Without a step, both are the initial state.
pub fn last_step<S>(states: &[S]) -> (&S, &S) {
    let last = states.len() - 1;
    (&states[last.saturating_sub(1)], &states[last])
}

/// Returns the letter that names a node.
pub fn node_name(node: usize) -> char {
    letter(node as u8)
}

/// Returns a node's disk as its process sees it, or the durable disk while the node is stopped.
pub fn image<'a, P: Protocol>(
    cluster: &'a Cluster<P>,
    state: &'a State<P>,
    node: usize,
) -> &'a P::Disk {
    let host = &state.hosts[node];
    match &host.machine {
        Some(machine) => cluster.protocol.disk(machine),
        None => host.durable(&cluster.protocol),
    }
}

/// Returns each node that is not dead, with its [`image`].
pub fn node_images<'a, P: Protocol>(
    cluster: &'a Cluster<P>,
    state: &'a State<P>,
) -> impl Iterator<Item = (usize, &'a P::Disk)> {
    let live = (0..state.hosts.len()).filter(|node| !cluster.is_dead(state, *node));
    live.map(|node| (node, image(cluster, state, node)))
}

/// Returns the first violation that `describe` finds in the [`node_images`], prefixed with the name of its node.
pub fn at_some_node<P: Protocol>(
    cluster: &Cluster<P>,
    state: &State<P>,
    describe: impl Fn(usize, &P::Disk) -> Option<String>,
) -> Option<String> {
    node_images(cluster, state).find_map(|(node, disk)| {
        let violation = describe(node, disk)?;
        Some(format!("at {}, {violation}", node_name(node)))
    })
}

/// Returns the writes among a step's effects.
pub fn writes<P: Protocol>(effects: &[Effect<P>]) -> impl Iterator<Item = &P::Write> {
    effects.iter().filter_map(|effect| match effect {
        Effect::Write(write) => Some(write),
        _ => None,
    })
}

/// Returns the client's call that a token identifies.
pub fn call_with<P: Protocol>(cluster: &Cluster<P>, token: u32) -> &P::Call {
    let (client, index) = call_of(token);
    &cluster.bounds.clients[client].calls[index]
}

/// Describes a violation of "every call returns" by the calls that are in progress.
pub fn unreturned_calls<P: Protocol>(cluster: &Cluster<P>, state: &State<P>) -> String {
    let clients = cluster.bounds.clients.iter().zip(state.clients());
    let calls = clients
        .filter(|(_, client)| client.waiting)
        .map(|(program, client)| {
            let call = &program.calls[usize::from(client.made) - 1];
            format!(
                "{} at {}",
                cluster.protocol.call_text(call),
                node_name(program.node)
            )
        });
    format!(
        "clients wait forever; the calls in progress are: {}",
        joined(calls, "; ")
    )
}

/// Returns a `sometimes` property for each of these crash points that the bounds allow.
pub fn crashes_reached<P: Protocol>(
    cluster: &Cluster<P>,
    crashes: &[Crashed<P>],
    statement: &'static str,
) -> Vec<Stated<Cluster<P>>> {
    let possible = cluster.declared_crash_points();
    let crashes = crashes
        .iter()
        .filter(|(point, ..)| possible.contains(point));
    crashes
        .map(|(_, claim, struck)| Claim::sometimes(claim, *struck).stated(statement))
        .collect()
}

/// A crash point, the name of the property that it is reached, and that property's predicate.
pub type Crashed<P> = (&'static str, &'static str, Predicate<Cluster<P>>);

/// Expands to one [`Crashed`] for each crash point `crash_POINT`, with the property name `crashed_PREFIXPOINT`.
#[macro_export]
macro_rules! crashed {
    ($prefix:literal, $($point:literal),+ $(,)?) => {
        &[$((
            concat!("crash_", $point),
            concat!("crashed_", $prefix, $point),
            |cluster, state| cluster.struck(state, concat!("crash_", $point)),
        )),+]
    };
}
pub use crashed;

/// Returns whether all items are equal.
pub fn all_equal<T: PartialEq>(mut items: impl Iterator<Item = T>) -> bool {
    let first = items.next();
    first.is_none_or(|first| items.all(|item| item == first))
}

/// Returns whether no client awaits a reply.
pub fn all_returned<P: Protocol>(cluster: &Cluster<P>, state: &State<P>) -> bool {
    !cluster.some_client_waits(state)
}

/// Returns the machines of the running nodes.
pub fn machines<P: Protocol>(state: &State<P>) -> impl Iterator<Item = &P::Machine> {
    state.machines().map(|(_, machine)| machine)
}

/// The greatest number of nodes that `--bound replicas` gives a searched model.
pub(crate) const MAX_REPLICAS: usize = 5;

/// Returns the value of `--bound replicas` if it keeps the `callers`, which are the nodes that the workload uses.
pub fn replicas(count: u64, callers: &mut dyn Iterator<Item = usize>) -> Result<usize, String> {
    let least = callers.fold(2, |least, node| least.max(node + 1));
    let mut allowed = least..=MAX_REPLICAS;
    let count = allowed.find(|allowed| *allowed as u64 == count);
    count.ok_or_else(|| format!("expected {least} to {MAX_REPLICAS}"))
}
