//! The blocks that the node core writes for peers of the block protocol (CTR-26 to CTR-29), step by step.

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

use std::sync::Arc;

use concord_systems::counter::Text;
use concord_systems::counter::transfer::{Replica, Update};
use concord_systems::merkle::{Block, Disk, Entry, Input, Write, value};

use crate::protocol::{Node, address};

type Ids = Text<u64>;

/// Returns the key of a sub-counter of the peer `old`.
fn key(name: &str) -> String {
    format!("/STATS/incr/{name}/old/0")
}

/// Returns a node whose log is on. Its configured peer, if any, may replicate by blocks.
fn logging(peer: Option<&str>) -> Node {
    let mut node = Node::new("a", |_| ());
    peer.inspect(|peer| node.replica.require(peer));
    export(&mut node, 0);
    node
}

fn export(node: &mut Node, nonce: u8) -> Vec<Update<u64>> {
    let mut updates = Vec::new();
    while updates
        .last()
        .is_none_or(|last: &Update<u64>| last.head.is_none())
    {
        let Ok(update) = node.replica.export(&[nonce], &node.table, address);
        updates.push(update);
        assert!(updates.len() < 100);
    }
    updates
}

/// Returns the key and the height of each block that an update writes.
fn blocks(update: &Update<u64>) -> Vec<(String, u64)> {
    let blocks = update.writes.iter().filter_map(|write| match write {
        Write::Block(_, block) => Some((block.key.to_string(), block.height)),
        _ => None,
    });
    blocks.collect()
}

/// Merges an entry as a block of its writer would.
fn merge_block(node: &mut Node, name: &str, total: u64) -> Update<u64> {
    let entry = Entry {
        priority: total,
        value: value::encode(total),
    };
    let writes = vec![Write::Entry(key(name).into(), entry), Write::Dirty(false)];
    let Ok(update) = node.replica.merge_blocks(writes, &node.table, address);
    node.store(&update);
    update
}

/// Opens a replica on the stored blocks of a node, as after a crash.
fn reopen(node: &Node, image: Disk<Ids>) -> Replica<u64> {
    let Ok(replica) = Replica::open(node.replica.config().clone(), image, &node.table);
    replica
}

fn has_stale_log_after_a_crash(node: &Node) -> bool {
    assert!(!node.replica.has_stale_log());
    reopen(node, node.replica.blocks().disk().clone()).has_stale_log()
}

#[test]
fn head_is_never_lower_than_a_block_below_it() {
    let mut node = logging(None);
    let marker = |height| ("/LOG".to_owned(), height);
    let update = node.merge([(key("x"), [0, 1])]);
    assert_eq!(blocks(&update), [(key("x"), 1)]);
    let update = node.merge([(key("x"), [9, 1]), (key("y"), [4, 1])]);
    assert_eq!(blocks(&update), [(key("x"), 9), (key("y"), 4), marker(9)]);
    let update = node.merge([(key("z"), [5, 1])]);
    assert_eq!(blocks(&update), [(key("z"), 5), marker(9)]);
    let heads = &node.replica.blocks().disk().heads;
    assert!(heads.iter().eq([(&update.head.unwrap(), &9)]));
    node.count([0]);
    assert_eq!(node.replica.log_height(), 10);
    node.replica.pruned();
    assert_eq!(node.replica.log_height(), 0);
    assert_eq!(blocks(&node.merge([(key("z"), [6, 1])])), []);
}

#[test]
fn log_is_on_at_the_start_if_it_covers_the_entries() {
    let mut node = logging(None);
    assert!(reopen(&node, Disk::default()).is_logging());
    node.count([0]);
    assert!(!reopen(&node, Disk::default()).is_logging());
    let mut image = node.replica.blocks().disk().clone();
    let entry = Entry {
        priority: 1,
        value: value::encode(1),
    };
    image.entries.insert("k".into(), entry);
    let replica = reopen(&node, image);
    assert!(replica.is_logging() && replica.blocks().disk().entries.is_empty());
}

#[test]
fn entry_of_a_block_peer_is_withheld_until_it_is_old_or_its_block_arrives() {
    let mut node = logging(Some("old"));
    let update = node.merge(["x", "y", "z"].map(|name| (key(name), [2, 2])));
    assert_eq!(blocks(&update), [(format!("/WITHHELD{}", key("x")), 2)]);
    let other = "/STATS/incr/x/new/0".to_owned();
    assert_eq!(blocks(&node.merge([(other.clone(), [2, 2])])), [(other, 2)]);
    assert_eq!(blocks(&node.replica.age_withheld(2, address)), []);
    // An older block shows that the peer is still sending, and an equal one makes the entry's block unnecessary.
    assert_eq!(merge_block(&mut node, "y", 1).writes, [Write::Dirty(false)]);
    merge_block(&mut node, "z", 2);
    for released in [None, Some("x"), Some("y")] {
        assert!(has_stale_log_after_a_crash(&node));
        let expected = Vec::from_iter(released.map(|name| (key(name), 2)));
        assert_eq!(blocks(&node.replica.age_withheld(2, address)), expected);
    }
    assert!(!has_stale_log_after_a_crash(&node));
    assert_eq!(node.replica.age_withheld(2, address), Update::default());
}

#[test]
fn last_awaited_block_retires_the_flag_in_the_same_update() {
    let mut node = logging(Some("old"));
    let update = node.merge([(key("x"), [0, 2])]);
    assert_eq!(blocks(&update), [(format!("/WITHHELD{}", key("x")), 1)]);
    let writes = merge_block(&mut node, "x", 2).writes;
    assert!(
        matches!(
            writes[..],
            [Write::Entry(..), Write::Dirty(_), Write::Processed(_)]
        ),
        "{writes:?}"
    );
    assert!(!has_stale_log_after_a_crash(&node));
}

#[test]
fn export_has_one_head_at_its_end_and_withholds_only_when_it_turns_the_log_on() {
    let mut node = Node::new("a", |config| config.page_bytes = 1);
    node.replica.require("old");
    node.replica.pruned();
    node.count(0..2);
    node.merge([(key("x"), [2, 2])]);
    let updates = export(&mut node, 0);
    let lens = updates.iter().map(|update| blocks(update).len());
    assert!(lens.eq([2, 1, 1]));
    let is_heads = |write: &Write<Ids>| matches!(write, Write::Heads { .. });
    let has_heads = updates
        .iter()
        .map(|update| update.writes.iter().any(is_heads));
    assert!(has_heads.eq([false, false, true]));
    assert_eq!(node.replica.blocks().disk().blocks.len(), 4);
    merge_block(&mut node, "x", 2);
    export(&mut node, 1);
    assert!(!has_stale_log_after_a_crash(&node));
    node.replica.pruned();
    assert_ne!(export(&mut node, 2)[0].writes, updates[0].writes);
}

#[test]
fn export_links_to_the_latest_blocks_of_a_block_peer() {
    let mut node = logging(Some("old"));
    let keys = Vec::from_iter((10..50).map(|name| key(&name.to_string())));
    for version in [[1, 1], [2, 2]] {
        node.merge(keys.iter().map(|key| (key.clone(), version)));
        node.replica.age_withheld(0, address);
    }
    // The head is a parent of the export anyway, so it must be another block.
    node.count([0]);
    let before = node.replica.blocks().disk().blocks.clone();
    let mut linked = Vec::new();
    for write in export(&mut node, 1)
        .iter()
        .flat_map(|update| &update.writes)
    {
        if let Write::Block(_, block) = write {
            assert!(!block.key.contains("/old/"), "{block:?}");
            assert!(block.parents.is_sorted() && block.parents.len() < 20);
            let stored = block.parents.iter().filter_map(|parent| before.get(parent));
            linked.extend(stored.map(|parent| (parent.key.to_string(), parent.height)));
        }
    }
    linked.retain(|(key, _)| key.contains("/old/"));
    linked.sort();
    assert_eq!(linked, Vec::from_iter(keys.into_iter().map(|key| (key, 2))));
}

#[test]
fn unknown_block_causes_one_export_per_connection() {
    let mut node = Node::new("a", |_| ());
    assert!(!node.replica.exports_for_unknown_block());
    node.replica.block_peer_connected();
    assert!(node.replica.exports_for_unknown_block());
    export(&mut node, 0);
    assert!(!node.replica.exports_for_unknown_block());
}

#[test]
fn repair_requests_the_missing_parents_of_merged_blocks() {
    let mut image = Disk::default();
    for (address, parents, is_merged) in [
        (1, vec![2, 3], true),
        (2, vec![], true),
        (4, vec![5], false),
    ] {
        let block = Block {
            height: 1,
            parents,
            key: "k".into(),
            value: value::encode(1),
        };
        image.blocks.insert(address, Arc::new(block));
        if is_merged {
            image.processed.insert(address, ());
        }
    }
    image.dirty = true;
    let replica = reopen(&Node::new("a", |_| ()), image);
    assert_eq!(
        replica.repair_inputs(),
        [Input::Announced(vec![3]), Input::Repair]
    );
    assert!(!replica.has_stale_log() && !replica.is_complete());
}
