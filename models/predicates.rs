//! Predicates that the models of several systems share.

use crate::checker::{Claim, Predicate, Stated};
use crate::cluster::{Cluster, Protocol, State};

/// Returns a `sometimes` property for each of these crash points that the bounds allow.
pub(crate) fn crashes_reached<P: Protocol>(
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

/// A crash point, the claim that it struck, and its predicate.
pub(crate) type Crashed<P> = (&'static str, &'static str, Predicate<Cluster<P>>);

/// One [`Crashed`] for each crash point `crash_POINT`, whose claim is `crashed_PREFIXPOINT`.
macro_rules! crashed {
    ($prefix:literal, $($point:literal),+ $(,)?) => {
        &[$((
            concat!("crash_", $point),
            concat!("crashed_", $prefix, $point),
            |cluster, state| cluster.struck(state, concat!("crash_", $point)),
        )),+]
    };
}
pub(crate) use crashed;

/// Whether no two of the items differ.
pub(crate) fn all_equal<T: PartialEq>(mut items: impl Iterator<Item = T>) -> bool {
    let first = items.next();
    first.is_none_or(|first| items.all(|item| item == first))
}

/// No client awaits a reply.
pub(crate) fn all_returned<P: Protocol>(cluster: &Cluster<P>, state: &State<P>) -> bool {
    !cluster.some_client_waits(state)
}

/// Returns the machines of the running nodes.
pub(crate) fn machines<P: Protocol>(state: &State<P>) -> impl Iterator<Item = &P::Machine> {
    state.machines().map(|(_, machine)| machine)
}
