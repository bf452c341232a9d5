//! The view of `catalog/walks`.

use concord_model_harness::view::{Event, Events, Reader};

use super::action::{self, Action};
use super::cluster::Cluster;
use crate::reading::{Catalog, record};

pub(super) fn read(cluster: &Cluster, nodes: &mut Reader<'_, Catalog>) {
    for node in 0..cluster.config.nodes {
        record(
            nodes,
            node,
            cluster.core.node(node).map(|node| &node.engine),
        );
        nodes.set_tally(node.into(), cluster.tallies[usize::from(node)]);
    }
}

pub(super) fn events(action: Action, events: &mut Events) {
    use action::Event::{Crash, Register, Save, Split};
    match action {
        Action::Node(node, Save) => events.at(node.into(), Event::Save),
        Action::Node(node, Split) => events.at(node.into(), Event::Split),
        Action::Node(node, Register) => events.at(node.into(), Event::Register),
        Action::Node(node, Crash) => events.at(node.into(), Event::Crash),
        Action::Fault(_) => events.elsewhere(Event::StoreError),
        Action::Checkpoint => events.arm(Event::Restore),
        Action::RollBack => events.elsewhere(Event::Restore),
        Action::SkipVersions | Action::Damage => events.elsewhere(Event::Damage),
        Action::Node(..)
        | Action::Reseed(_)
        | Action::Edit(_)
        | Action::Read
        | Action::Index
        | Action::Write
        | Action::Compact
        | Action::Repair => {}
    }
}
