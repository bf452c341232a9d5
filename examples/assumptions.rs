//! States each subject's invariant on its view, and prints the faults that break it and its neighbours.
//!
//! `cargo run --profile test -p concord-examples --example assumptions > reports/assumptions.md`

use std::collections::BTreeSet;

use concord::models::invariants::{
    self, Broadcast, Catalog, Causal, Counter, Event, FaultTable, Pullsync, View,
};

fn counter() -> FaultTable {
    let monotonic = |view: &View<Counter>| {
        view.before_and_after().all(|(before, after)| {
            before
                .values
                .iter()
                .all(|(key, value)| after.values[key] >= *value)
        })
    };
    let acknowledged_is_stored = |view: &View<Counter>| {
        view.nodes.iter().all(|node| {
            node.acknowledged
                .iter()
                .all(|(key, amounts)| amounts.increments <= node.stored[key].increments)
        })
    };
    let counts_once = |view: &View<Counter>| {
        let on_disks = |key| {
            view.nodes
                .iter()
                .map(|node| node.stored[key].increments)
                .sum::<u128>()
        };
        let mut values = view
            .running()
            .filter(|node| !node.is_repairing)
            .flat_map(|node| &node.values);
        !view.is_connected() || values.all(|(key, value)| u128::from(*value) == on_disks(key))
    };
    invariants::counter()
        .without(Event::Decrement)
        .eventually_always("stored_counts_once", counts_once)
        .always("acknowledged_is_stored", acknowledged_is_stored)
        .always("reads_never_go_back", monotonic)
        .weakest()
}

fn causal() -> FaultTable {
    let causes_first = |view: &View<Causal>| {
        let mut submitted = view.nodes.iter().flat_map(|node| &node.submitted);
        submitted.all(|(id, causes)| {
            view.running()
                .all(|node| !node.delivered.contains(id) || causes.is_subset(&node.delivered))
        })
    };
    // A message that a node has forgotten can be delivered to it a second time.
    let once = |view: &View<Causal>| {
        view.before_and_after()
            .all(|(before, after)| before.delivered.is_subset(&after.delivered))
    };
    let everywhere = |view: &View<Causal>| {
        let mut acknowledged = view.nodes.iter().map(|node| &node.acknowledged);
        acknowledged.all(|ids| view.running().all(|node| ids.is_subset(&node.delivered)))
    };
    invariants::causal()
        .always("causes_come_first", causes_first)
        .always("delivered_once", once)
        .eventually_always("acknowledged_reaches_all", everywhere)
        .weakest()
}

fn pullsync() -> FaultTable {
    let stored_first = |view: &View<Pullsync>| {
        // A restart can bring back older intervals, but records none.
        let mut running = view
            .before_and_after()
            .filter(|(before, after)| before.starts() == after.starts());
        running.all(|(before, after)| {
            after.synced.iter().all(|(&(peer, bin), ids)| {
                let is_new = |id: &&u64| {
                    before
                        .synced
                        .get(&(peer, bin))
                        .is_none_or(|old| !old.contains(id))
                };
                let server = &view.nodes[peer];
                let mut chunks = ids
                    .iter()
                    .filter(is_new)
                    .filter_map(|id| server.index.get(&(bin, *id)));
                chunks.all(|chunk| after.chunks.contains(chunk) || server.invalid.contains(chunk))
            })
        })
    };
    let intact = |view: &View<Pullsync>| {
        let living = view.nodes.iter().filter(|node| !node.has_died());
        BTreeSet::from_iter(living.flat_map(|node| &node.chunks - &node.invalid))
    };
    // An upload that was invalid from the start cannot be lost.
    let kept = move |view: &View<Pullsync>| {
        let lost = &view.previous().map(intact).unwrap_or_default() - &intact(view);
        view.nodes
            .iter()
            .all(|node| node.uploaded.is_disjoint(&lost))
    };
    invariants::pullsync()
        .without(Event::Delete)
        .always("stored_before_synced", stored_first)
        .always("uploads_are_kept", kept)
        .weakest()
}

fn catalog() -> FaultTable {
    let one_owner = |view: &View<Catalog>| {
        let loaded = || view.running().filter(|node| node.version() > 0);
        loaded()
            .all(|a| loaded().all(|b| a.version() != b.version() || a.owner(b"a") == b.owner(b"a")))
    };
    // Each committed change raises the version.
    let changes_are_kept = |view: &View<Catalog>| {
        let changes: u32 = view
            .nodes
            .iter()
            .map(|node| node.acknowledged_calls())
            .sum();
        view.running()
            .all(|node| node.version() >= u64::from(changes))
    };
    invariants::catalog()
        .always("one_owner_in_each_version", one_owner)
        .eventually_always("changes_are_kept", changes_are_kept)
        .weakest()
}

fn broadcast() -> FaultTable {
    let only_oldest_leaves = |view: &View<Broadcast>| {
        view.before_and_after().all(|(before, after)| {
            let taken = &after.delivered[before.delivered.len()..];
            let dropped = (after.dropped - before.dropped) as usize;
            let is_full = before.waiting.len() as u64 == before.capacity;
            let rest = before
                .waiting
                .get(dropped..)
                .and_then(|rest| rest.strip_prefix(taken));
            (dropped == 0 || is_full) && rest.is_some_and(|rest| after.waiting.starts_with(rest))
        })
    };
    invariants::broadcast()
        .bound("publishers", 0)
        .always("only_the_oldest_leaves", only_oldest_leaves)
        .always("nothing_is_refused", |view| {
            view.nodes[0].refused_calls() == 0
        })
        .weakest()
}

const HEADING: &str = "\
# The weakest assumptions

These tables show which faults break each subject's invariant, which comes first, and some stronger properties.
[`examples/assumptions.rs`](../examples/assumptions.rs) states the properties, and
[the manual](../docs/use/start/invariant.md#the-weakest-assumptions) explains the rows. This command writes the page:
`cargo run --profile test -p concord-examples --example assumptions > reports/assumptions.md`
";

fn page() -> String {
    let mut page = HEADING.to_owned();
    for table in [counter(), causal(), pullsync(), catalog(), broadcast()] {
        page += &format!("\n## {}\n\n```text\n{table}```\n", table.subject);
    }
    page
}

fn main() {
    print!("{}", page());
}

#[test]
#[ignore = "long"]
fn stored_report_is_current_at_full_size() {
    assert_eq!(page(), include_str!("../reports/assumptions.md"));
}
