//! The actions of users, where nodes have only some of their entries, or those of an earlier release (CTR-46 to CTR-48).

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

use concord_counter::Direction::{Decr, Incr};
use concord_counter::process::{CommitMode, MemoryStore, Options, Process};
use concord_counter::shell::Live;
use concord_counter::transfer::{Action, Config, Entries, Memtable};
use concord_counter::{CounterDelta, DataKey, Generation, PnCounters};

type Node = Process<MemoryStore>;

fn open(name: &str) -> Node {
    let config = Config::new(name, Generation([name.as_bytes()[0]; 16]));
    Process::open(MemoryStore::default(), Options::new(config), Live::new()).unwrap()
}

fn like() -> Action {
    Action::new(&["t", "u"], DataKey::new("likes"))
}

fn likes(node: &mut Node) -> i128 {
    let [increments, decrements] = node.sums(like().counter()).unwrap();
    increments.cast_signed() - decrements.cast_signed()
}

/// Returns a node on which an earlier release has counted the like.
fn earlier(name: &str) -> Node {
    let mut node = open(name);
    Process::count(&mut node, Incr, like().counter().as_str(), 1).unwrap();
    node.commit(&[], CommitMode::Synced).unwrap();
    node
}

/// Returns the entries of a store with a record of the like, after its migration under this name.
fn migrated(mut entries: Entries, name: &str) -> Entries {
    let mut table = Memtable::default();
    table.insert(entries.clone());
    entries.merge(Action::missing_entries(&table, name, &[like()]).unwrap());
    entries
}

#[test]
fn action_counts_at_most_once_whichever_of_its_entries_survive() {
    let (mut a, mut b) = (open("a"), open("b"));
    for direction in [Incr, Decr, Incr, Incr] {
        a.act(&like(), direction).unwrap();
    }
    b.act(&like(), Incr).unwrap();
    b.act(&like(), Decr).unwrap();
    a.merge(b.snapshot().unwrap()).unwrap();
    let all = a.snapshot().unwrap();
    for survivors in 0..1 << all.len() {
        for (direction, expected) in [(Incr, 1), (Decr, 0)] {
            let entries = all.iter().enumerate();
            let entries = entries.filter(|(index, _)| survivors >> index & 1 == 1);
            let mut c = open("c");
            c.merge(entries.map(|(_, entry)| entry).collect()).unwrap();
            assert!(matches!(likes(&mut c), 0 | 1), "{survivors:b}");
            c.act(&like(), direction).unwrap();
            assert_eq!(likes(&mut c), expected, "{survivors:b}");
        }
    }
}

#[test]
fn names_that_differ_are_different_actions_of_one_key() {
    let mut node = open("a");
    let names = [
        ["a:b", "c"],
        ["a", "b:c"],
        ["a", "b%3Ac"],
        ["a", "b/c"],
        ["a", ""],
    ];
    for names in names {
        node.act(&Action::new(&names, like().counter().clone()), Incr)
            .unwrap();
    }
    assert_eq!(likes(&mut node), 5);
    assert_eq!(node.staging.cache().total_counters(), 1);
    let mut plain = PnCounters::new("b", Generation([0; 16]));
    plain.merge(&CounterDelta::try_from(&node.snapshot().unwrap()).unwrap());
    assert_eq!(plain.value("likes"), 5);
}

#[test]
fn recorded_duplicates_keep_their_counts_until_one_removal() {
    let mut c = open("c");
    c.act(&like(), Incr).unwrap();
    for name in ["a", "b"] {
        c.merge(migrated(earlier(name).snapshot().unwrap(), name))
            .unwrap();
    }
    assert_eq!(likes(&mut c), 2);
    for (direction, expected) in [(Incr, 2), (Decr, 0), (Decr, 0), (Incr, 1)] {
        c.act(&like(), direction).unwrap();
        assert_eq!(likes(&mut c), expected);
    }
}

/// Returns the migrated backup of a store with the like, and a peer that knows of the like's later removal.
fn outdated_backup() -> (Entries, Node) {
    let mut a = earlier("a");
    let backup = migrated(a.snapshot().unwrap(), "a");
    Process::count(&mut a, Decr, like().counter().as_str(), 1).unwrap();
    a.commit(&[], CommitMode::Synced).unwrap();
    let mut peer = open("b");
    peer.merge(a.snapshot().unwrap()).unwrap();
    (backup, peer)
}

#[test]
fn action_of_an_outdated_backup_is_not_taken_back_again() {
    let (backup, mut peer) = outdated_backup();
    let mut restored = open("c");
    restored.merge(backup).unwrap();
    restored.merge(peer.snapshot().unwrap()).unwrap();
    assert!(restored.act(&like(), Decr).unwrap().is_empty());
    for (direction, expected) in [(Incr, 1), (Decr, 0)] {
        restored.act(&like(), direction).unwrap();
        assert_eq!(likes(&mut restored), expected);
    }
}

#[test]
fn outdated_backup_does_not_hide_a_later_addition() {
    let (backup, mut peer) = outdated_backup();
    peer.act(&like(), Incr).unwrap();
    peer.merge(backup).unwrap();
    assert_eq!(likes(&mut peer), 1);
}

#[test]
fn action_that_the_last_store_records_survives_an_outdated_backup() {
    let mut a = earlier("a");
    let backup = migrated(a.snapshot().unwrap(), "a");
    // Another user likes the post, and takes that back.
    for direction in [Incr, Decr] {
        Process::count(&mut a, direction, like().counter().as_str(), 1).unwrap();
    }
    a.commit(&[], CommitMode::Synced).unwrap();
    let mut peer = open("b");
    peer.merge(migrated(a.snapshot().unwrap(), "a")).unwrap();
    peer.merge(backup).unwrap();
    assert_eq!(likes(&mut peer), 1);
    peer.act(&like(), Decr).unwrap();
    assert_eq!(likes(&mut peer), 0);
}

#[test]
fn recorded_action_in_a_copy_of_its_store_is_taken_back_once() {
    let store = earlier("a").snapshot().unwrap();
    let mut c = open("c");
    for name in ["a", "copy"] {
        c.merge(migrated(store.clone(), name)).unwrap();
    }
    c.act(&like(), Decr).unwrap();
    assert_eq!(likes(&mut c), 0);
}
