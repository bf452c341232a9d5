//! The view of nodes on one store.

use super::workload::Edit;
use super::{Action, Cluster, Nodes};
use crate::view::{Catalog, Event, Events, Observable, Reader};

impl Observable for Nodes {
    type Reading = Catalog;

    fn read(&self, state: &Cluster, nodes: &mut Reader<'_, Catalog>) {
        for node in 0..self.defaults.len() as u8 {
            nodes.engine(node, state.core.node(node).map(|node| &node.engine));
        }
    }

    fn events(&self, state: &Cluster, action: &Action, events: &mut Events) {
        match *action {
            Action::Edit(client, _) => {
                let node = self.clients[usize::from(client)].node.into();
                match self.edit(state, client) {
                    Some(Edit::Split(_)) => events.at(node, Event::Split),
                    _ => events.at(node, Event::Save),
                }
            }
            Action::Register => events.at(0, Event::Register),
            Action::Crash(node) => events.at(node.into(), Event::Crash),
            Action::Rollback => events.elsewhere(Event::Restore),
            _ => {}
        }
    }
}
