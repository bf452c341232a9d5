//! The view of nodes on one store.

use concord_catalog::machine::{Input, Output};
use concord_model_harness::view::{Event, Events, Observable, Reader};
use concord_search::model::Checkable as _;

use super::properties::FAIR;
use super::workload::Edit;
use super::{Action, CLIENTS, Cluster, Nodes, Stage, feed};
use crate::reading::{Catalog, record};

impl Observable for Nodes {
    type Reading = Catalog;

    fn read(&self, state: &Cluster, nodes: &mut Reader<'_, Catalog>) {
        for node in 0..self.defaults.len() as u8 {
            record(nodes, node, state.core.node(node).map(|node| &node.engine));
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
            Action::Checkpoint => events.arm(Event::Restore),
            Action::Rollback => events.elsewhere(Event::Restore),
            _ => {}
        }
    }

    fn fair_group(&self, action: &Action) -> Option<(u64, &'static str)> {
        let kind = self.kind_of(action);
        FAIR.weak
            .contains(&kind)
            .then(|| (self.instance_of(action), kind))
    }

    fn answer(&self, state: &Cluster, action: &Action) -> Option<(usize, bool)> {
        let (node, task, call) = match *action {
            Action::Edit(client, _) => {
                let node = self.clients[usize::from(client)].node;
                (node, CLIENTS + client, self.edit_call(state, client))
            }
            Action::Step(node, task, Stage::Commit | Stage::Adopt) => (node, task, None),
            _ => return None,
        };
        // The state keeps no result, so a copy takes the step again.
        let mut copy = state.clone();
        if let Some(call) = call {
            feed(&mut copy, Input::Begin { node, task, call });
        }
        match feed(&mut copy, Input::Advance { node, task })? {
            Output::Done { result, .. } => Some((node.into(), result.is_ok())),
            _ => None,
        }
    }
}
