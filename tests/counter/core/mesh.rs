//! Clusters that relay only the changes that a peer does not get from their writer (CTR-40).

use std::collections::BTreeSet;
use std::time::Duration;

use common::cases;
use concord_counter::transfer::{Message, Origin};
use proptest::prelude::*;

use crate::protocol::Node;

const NAMES: [&str; 7] = ["a", "b", "c", "d", "e", "f", "g"];

/// Nodes whose incarnations are their indices, and the directed connections between them.
struct Cluster {
    nodes: Vec<Node>,
    links: BTreeSet<[usize; 2]>,
    entries_sent: usize,
}

impl Cluster {
    /// Returns a full mesh that has caught up. The last `plain` nodes have no root digests, and report no sources.
    fn mesh(len: usize, plain: usize) -> Self {
        let nodes = NAMES[..len].iter().enumerate().map(|(index, name)| {
            let node = Node::new(name, |config| config.max_depth = 2);
            if index + plain < len {
                node.with_root_digest()
            } else {
                node
            }
        });
        let mut cluster = Self {
            nodes: nodes.collect(),
            links: BTreeSet::new(),
            entries_sent: 0,
        };
        for from in 0..len {
            for to in (0..len).filter(|to| *to != from) {
                cluster.connect([from, to]);
            }
        }
        cluster.settle();
        cluster
    }

    fn connect(&mut self, link @ [from, to]: [usize; 2]) {
        if self.links.insert(link) {
            self.nodes[from].replica.start_sending(to as u64);
            self.nodes[to].replica.set_depth(NAMES[from], 0, None);
        }
    }

    fn disconnect(&mut self, link @ [from, to]: [usize; 2]) {
        self.links.remove(&link);
        self.nodes[from].replica.stop_sending(to as u64);
        self.nodes[to].replica.stop_receiving(NAMES[from], 0);
    }

    fn next_message(&mut self, [from, to]: [usize; 2]) -> Option<Message> {
        let Node { replica, table } = &mut self.nodes[from];
        let Ok(message) = replica.next_message(to as u64, table);
        message
    }

    fn receive(&mut self, [from, to]: [usize; 2], connection: u64, message: Message) -> Vec<bool> {
        let node = &mut self.nodes[to];
        let origin = Origin {
            node: NAMES[from],
            connection,
            incarnation: from as u64,
        };
        let Ok((update, reply)) = node.replica.receive(origin, message, &node.table);
        node.store(&update);
        reply
    }

    /// Delivers the next message of a connection, if any, and its reply.
    fn send(&mut self, link @ [from, to]: [usize; 2]) -> Option<Message> {
        let message = self.next_message(link)?;
        self.entries_sent += message.entry_count();
        let reply = self.receive(link, 0, message.clone());
        self.nodes[from].replica.replied(to as u64, &reply);
        Some(message)
    }

    /// Delivers messages until none is left, and returns their number.
    fn settle(&mut self) -> usize {
        let mut total = 0;
        loop {
            let sent = self
                .links
                .clone()
                .into_iter()
                .filter_map(|link| self.send(link))
                .count();
            total += sent;
            assert!(total < 10_000, "the nodes never stop sending");
            if sent == 0 {
                return total;
            }
        }
    }

    fn agree(&self, first: usize) -> bool {
        self.nodes[first..]
            .iter()
            .all(|node| node.table.entries == self.nodes[first].table.entries)
    }
}

/// Returns the names of the writer and of the sources in a report.
fn reported(message: Option<Message>) -> Vec<String> {
    let Some(Message::Compare(ranges)) = message else {
        panic!("expected a report, found {message:?}");
    };
    assert!(
        ranges
            .iter()
            .all(|range| range.last.is_empty() && range.len == 0)
    );
    let name = |writer: &str| writer.split('/').nth(1).map(str::to_owned);
    ranges
        .iter()
        .filter_map(|range| name(&range.first))
        .collect()
}

#[test]
fn mesh_sends_each_change_once_to_each_node() {
    for len in [2, 3, 5, 7] {
        let mut cluster = Cluster::mesh(len, 0);
        cluster.nodes.iter_mut().for_each(|node| node.count(0..10));
        assert_eq!(cluster.settle(), len * (len - 1));
        assert_eq!(cluster.entries_sent, 10 * len * (len - 1));
        assert!(cluster.agree(0));
    }
}

#[test]
fn change_reaches_all_nodes_if_its_writer_dies_after_one_message() {
    let mut cluster = Cluster::mesh(4, 0);
    cluster.nodes[0].count([1]);
    cluster.send([0, 1]);
    assert_eq!(cluster.next_message([1, 2]), None);
    for other in 1..4 {
        cluster.disconnect([0, other]);
        cluster.disconnect([other, 0]);
    }
    cluster.settle();
    assert!(cluster.agree(0));
}

#[test]
fn lost_source_costs_a_pass_only_if_its_entries_were_omitted() {
    for writer in [0, 3] {
        let mut cluster = Cluster::mesh(4, 0);
        cluster.nodes[writer].count([1]);
        cluster.settle();
        cluster.disconnect([0, 2]);
        assert_eq!(reported(cluster.send([2, 1])), ["c", "d"]);
        assert_eq!(cluster.send([1, 2]).is_some(), writer == 0);
        cluster.settle();
        cluster.disconnect([3, 2]);
        assert_eq!(reported(cluster.send([2, 1])), ["c"]);
        assert_eq!(cluster.send([1, 2]).is_some(), writer == 3);
    }
}

#[test]
fn bypassed_writer_is_relayed_until_the_bypass_expires() {
    let mut cluster = Cluster::mesh(3, 0);
    // The link stays open, but delivers nothing.
    cluster.links.remove(&[0, 2]);
    cluster.nodes[0].count([1]);
    cluster.settle();
    assert!(!cluster.agree(0));
    cluster.nodes[2].replica.bypass(0, Duration::from_secs(2));
    for is_relayed in [true, true, false] {
        cluster.settle();
        assert!(cluster.agree(0));
        cluster.nodes[0].count([1]);
        cluster.settle();
        assert_eq!(cluster.agree(0), is_relayed);
        cluster.nodes[2].replica.elapse(Duration::from_secs(1));
    }
}

#[test]
fn report_ends_with_its_connection() {
    let mut cluster = Cluster::mesh(3, 0);
    cluster.nodes[0].count([1]);
    cluster.send([0, 1]);
    cluster.disconnect([2, 1]);
    cluster.disconnect([0, 2]);
    cluster.settle();
    assert!(cluster.agree(0));
}

#[test]
fn outdated_report_of_another_connection_names_no_source() {
    for connections in [[0, 1], [1, 0]] {
        let mut cluster = Cluster::mesh(3, 0);
        cluster.disconnect([2, 1]);
        cluster.connect([2, 1]);
        let outdated = cluster.send([2, 1]).expect("a report");
        cluster.disconnect([0, 2]);
        let current = cluster.send([2, 1]).expect("a report");
        cluster.receive([2, 1], connections[0], current);
        cluster.receive([2, 1], connections[1], outdated);
        cluster.settle();
        cluster.nodes[0].count([1]);
        cluster.settle();
        assert!(cluster.agree(0));
    }
}

#[test]
fn writer_is_a_source_only_after_its_first_pass() {
    let mut cluster = Cluster::mesh(3, 0);
    cluster.disconnect([0, 2]);
    cluster.settle();
    cluster.connect([0, 2]);
    assert_eq!(reported(cluster.send([0, 2]))[0], "a");
    assert!(!matches!(cluster.send([2, 1]), Some(Message::Compare(_))));
    while cluster.send([0, 2]).is_some() {}
    assert_eq!(reported(cluster.send([2, 1])), ["c", "a"]);
}

#[test]
fn new_sender_omits_the_sources_that_were_already_reported() {
    let mut cluster = Cluster::mesh(3, 0);
    cluster.disconnect([1, 2]);
    cluster.connect([1, 2]);
    cluster.settle();
    cluster.nodes[0].count([1]);
    cluster.settle();
    assert_eq!(cluster.entries_sent, 2);
}

#[derive(Clone, Debug)]
enum Step {
    Count(usize, usize),
    Send([usize; 2]),
    Connect([usize; 2]),
    Disconnect([usize; 2]),
}

fn step() -> impl Strategy<Value = Step> {
    let link =
        || (0..4_usize, 1..4_usize).prop_map(|(from, distance)| [from, (from + distance) % 4]);
    prop_oneof![
        2 => (0..4_usize, 0..3_usize).prop_map(|(node, key)| Step::Count(node, key)),
        8 => link().prop_map(Step::Send),
        1 => link().prop_map(Step::Connect),
        2 => link().prop_map(Step::Disconnect),
    ]
}

proptest! {
    #![proptest_config(cases(200))]

    /// This implies convergence over any connected graph.
    #[test]
    fn every_receiver_ends_with_all_entries_of_its_sender(steps in prop::collection::vec(step(), 0..80), plain in 0..3_usize) {
        let mut cluster = Cluster::mesh(4, plain);
        for step in steps {
            match step {
                Step::Count(node, key) => cluster.nodes[node].count([key]),
                Step::Send(link) => drop(cluster.send(link)),
                Step::Connect(link) => cluster.connect(link),
                Step::Disconnect(link) => cluster.disconnect(link),
            }
        }
        cluster.settle();
        for [from, to] in &cluster.links {
            for (key, version) in cluster.nodes[*from].table.entries.iter() {
                prop_assert!(cluster.nodes[*to].table.entries.get(key) >= Some(version), "{} lacks {} of {}", to, key, from);
            }
        }
    }
}
