//! The clients of a live cluster. Each calls one node, and waits for a reply before its next call.

use concord_checker::cluster::token;
use concord_search::simulator::Event;

use super::execution::Cluster;
use super::{Plan, Workload};
use crate::cluster::Call;
use crate::json::Json;

pub(super) struct Client {
    /// The index that the client has in the search.
    index: usize,
    pub(super) calls: usize,
    /// The id and the body of the call that waits for a reply.
    pub(super) open_call: Option<(u32, Json)>,
}

impl Client {
    /// Returns the clients of a node.
    pub(super) fn all_of(plan: &Plan, node: u8) -> Vec<Client> {
        let node = usize::from(node);
        let first_of = |node| match &plan.workload {
            Workload::Listed(programs) => programs.partition_point(|program| program.node < node),
            Workload::Free(..) => node * plan.scenario.clients_per_node,
        };
        let client = |index| Client {
            index,
            calls: 0,
            open_call: None,
        };
        (first_of(node)..first_of(node + 1)).map(client).collect()
    }

    /// Returns the id of the next call. The first 256 ids are those of the search.
    pub(super) fn next_id(&self) -> u32 {
        token(self.index, self.calls % 256) | ((self.calls / 256) << 16) as u32
    }
}

impl Cluster {
    /// Returns the calls that a node can get now, each after the position of its client among those of the node.
    pub(super) fn next_calls(&self, node: u8) -> impl Iterator<Item = (usize, &Call)> {
        let host = self.host(node);
        let clients = host.clients.iter().enumerate();
        clients.filter_map(|(position, client)| {
            let call = match &self.plan.workload {
                _ if !host.is_running || client.open_call.is_some() => return None,
                Workload::Listed(programs) => programs[client.index].calls.get(client.calls)?,
                Workload::Free(call, _) => (self.calls_left() != Some(0)).then_some(call)?,
            };
            let is_possible = *call != Call::Offered || !host.answer.status.ops.is_empty();
            is_possible.then_some((position, call))
        })
    }

    /// Returns the one of [`Cluster::next_calls`] that an event makes. Its seed selects the client.
    pub(super) fn selected_call(&self, event: &Event) -> Option<(usize, &Call)> {
        let count = self.next_calls(event.node).count();
        let index = event.seed.checked_rem(count as u32)?;
        self.next_calls(event.node).nth(index as usize)
    }

    /// Returns the number of calls that remain, if it has a maximum.
    pub(super) fn calls_left(&self) -> Option<usize> {
        let total = match &self.plan.workload {
            Workload::Listed(programs) => programs.iter().map(|program| program.calls.len()).sum(),
            Workload::Free(_, max) => (*max)?,
        };
        Some(total.saturating_sub(self.log.operations))
    }

    /// Returns the node and the body of each call that waits for a reply.
    pub(super) fn unanswered_calls(&self) -> impl Iterator<Item = (u8, &Json)> {
        (0..).zip(&self.hosts).flat_map(|(node, host)| {
            let clients = host.clients.iter();
            clients.filter_map(move |client| Some((node, &client.open_call.as_ref()?.1)))
        })
    }
}
