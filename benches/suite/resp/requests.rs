//! Compares the library's interfaces to a node with a hash map of `crdt-kit` counters, in this process.
//!
//! The times are those of the calling thread. They include its writes to the log, but neither syncs nor folds.

use std::collections::BTreeMap;
use std::net::TcpListener;

use concord::adapters::counter::{Config, Limits, Node, Requests};
use concord::adapters::{Durability, SharedWriter};
use concord::systems::counter::Direction;

use super::baselines::{BareMap, CounterMap, Locked, TrackedMap};
use super::server::new_folder;
use super::workload::{BATCH, Counters, LONG_SAMPLE, Operation, SIZES, Timed, Workload, compare};

const WORKS: &str = "the disk works";

impl Counters for Requests {
    fn increment(&mut self, key: &str) {
        self.stage(Direction::Incr, key, 1).expect(WORKS);
    }

    fn value(&mut self, key: &str) -> u64 {
        self.read(key).expect(WORKS)
    }

    fn commit(&mut self) {
        self.flush().expect(WORKS);
    }
}

struct Writer<'a>(SharedWriter, &'a Node);

impl Counters for Writer<'_> {
    fn increment(&mut self, key: &str) {
        self.0.increment(key).expect(WORKS);
    }

    fn value(&mut self, key: &str) -> u64 {
        self.1.counter().read(key)
    }
}

/// Runs `measure` on a new node that syncs on demand.
fn with_node(measure: impl FnOnce(&Node)) {
    let folder = new_folder();
    let config = Config {
        name: "a".to_owned(),
        store: folder.path().join("store"),
        listener: TcpListener::bind("127.0.0.1:0").expect("a free port"),
        peers: BTreeMap::new(),
        identity: None,
        durability: Durability::OnDemand,
        limits: Limits::default(),
    };
    let node = Node::start(config, |_| ()).expect("the node starts");
    measure(&node);
    node.shutdown().expect(WORKS);
}

/// Prints a row with concord's time and its ratios. The first workload is concord's.
fn row<const N: usize>(
    work: &str,
    size: usize,
    operation: Operation,
    workloads: [(&'static str, &mut dyn Timed); N],
) {
    let names = workloads.each_ref().map(|(name, _)| *name);
    let measured = compare(operation, LONG_SAMPLE, workloads);
    let time = |name: &str| measured[name];
    let ours = time(names[0]);
    let ratios = names[1..]
        .iter()
        .map(|name| format!("{name} {:.2}", time(name) / ours));
    println!(
        "| {work} | {size} | {ours:.1} | {} |",
        Vec::from_iter(ratios).join(", ")
    );
}

pub(crate) fn table() {
    println!("| work | keys | ns | ratios |\n|---|---:|---:|---|");
    for size in SIZES {
        let limit = &mut Workload::new(BareMap::default(), size);
        with_node(|node| {
            let ours = &mut Workload::new(node.requests(), size);
            let peer = &mut Workload::new(Locked::<CounterMap<true>>::default(), size);
            let blind = &mut Workload::new(Locked::<CounterMap<false>>::default(), size);
            let tracked = &mut Workload::new(Locked::<TrackedMap>::default(), size);
            row(
                "`Requests::read`",
                size,
                Operation::Read,
                [("", ours), ("locked map", peer), ("bare map", limit)],
            );
            row(
                "`Requests::stage`",
                size,
                Operation::Increment,
                [
                    ("", ours),
                    ("locked map", peer),
                    ("without the value", blind),
                    ("bare map", limit),
                ],
            );
            row(
                "the same with its flush",
                size,
                Operation::IncrementAndCommit,
                [
                    ("", ours),
                    ("locked map", peer),
                    ("with its changes", tracked),
                    ("bare map", limit),
                ],
            );
        });
        with_node(|node| {
            let ours = &mut Workload::new(Writer(node.counter().writer(), node), size);
            let peer = &mut Workload::new(CounterMap::<true>::default(), size);
            let blind = &mut Workload::new(CounterMap::<false>::default(), size);
            row(
                "`SharedWriter::increment`",
                size,
                Operation::Increment,
                [
                    ("", ours),
                    ("map", peer),
                    ("without the value", blind),
                    ("bare map", limit),
                ],
            );
            let locked = &mut Workload::new(Locked::<CounterMap<true>>::default(), size);
            // The first read of a key loads it, which is not timed.
            ours.time(Operation::Read, (size / BATCH) as u64);
            row(
                "`SharedCounter::read`",
                size,
                Operation::Read,
                [("", ours), ("locked map", locked), ("bare map", limit)],
            );
        });
    }
}
