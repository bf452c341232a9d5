//! The assumptions about faults that the properties of several models share.

use concord_checker::cluster::{Cluster, Protocol, State};
use concord_search::model::Assumption;

/// Returns the assumption that every cut link heals.
pub fn no_cut_link<P: Protocol>() -> Assumption<Cluster<P>> {
    let holds = |cluster: &Cluster<P>, state: &State<P>| {
        let nodes = || 0..state.hosts.len();
        nodes().all(|from| nodes().all(|to| !cluster.is_cut(state, from, to)))
    };
    Assumption::always("no link stays cut", holds).broken_by(&["one_way_links"])
}

/// Returns the assumption that every stopped node restarts.
pub fn no_death<P: Protocol>() -> Assumption<Cluster<P>> {
    Assumption::always("every stopped node restarts", all_live).broken_by(&["deaths"])
}

/// Returns the assumption that every disk stays intact. A node that dies loses its disk too.
pub fn no_disk_loss<P: Protocol>() -> Assumption<Cluster<P>> {
    let holds = |cluster: &Cluster<P>, state: &State<P>| {
        cluster.spent(state).data_losses == 0 && all_live(cluster, state)
    };
    Assumption::always("no disk is lost or restored", holds).broken_by(&["data_losses", "deaths"])
}

fn all_live<P: Protocol>(cluster: &Cluster<P>, state: &State<P>) -> bool {
    (0..state.hosts.len()).all(|node| !cluster.is_dead(state, node))
}
