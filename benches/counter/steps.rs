//! The steps of a node for which no other library has a counterpart.

use std::time::Duration;

use concord_counter::Direction;
use criterion::{BenchmarkId, Throughput};
use support::rounds::timed;

use super::Criterion;
use super::node::Node;
use super::workload::{BATCH, Counters as _, SIZES, Workload, keys};

/// The number of keys in which two replicas differ before a catch-up.
const DIFFERING: usize = 10;

/// Times a step on the next keys of a node, which may have a peer.
type Step = fn(&mut Node, &mut Option<Node>, &[String]) -> Duration;

fn decrement(node: &mut Node, _: &mut Option<Node>, keys: &[String]) -> Duration {
    node.commit();
    timed(|| keys.iter().for_each(|key| node.count(Direction::Decr, key)))
}

fn publish(node: &mut Node, _: &mut Option<Node>, keys: &[String]) -> Duration {
    keys.iter().for_each(|key| node.increment(key));
    node.commit();
    timed(|| node.publish())
}

fn catch_up(node: &mut Node, peer: &mut Option<Node>, keys: &[String]) -> Duration {
    let peer = peer.get_or_insert_with(|| {
        let mut peer = Node::new("b");
        node.catch_up(&mut peer);
        peer
    });
    publish(node, &mut None, keys);
    let time = timed(|| node.catch_up(peer));
    assert_eq!(node.value(&keys[0]), peer.value(&keys[0]));
    time
}

pub(crate) fn time(criterion: &mut Criterion) {
    let steps: [(&str, Step, usize); 3] = [
        ("decrement", decrement, BATCH),
        ("publish", publish, BATCH),
        ("catch-up", catch_up, DIFFERING),
    ];
    let mut group = criterion.benchmark_group("counter");
    for (name, step, len) in steps {
        group.throughput(Throughput::Elements(len as u64));
        for size in SIZES {
            // The node is built only if the filter selects this benchmark.
            let mut state = None;
            group.bench_function(BenchmarkId::new(name, size), |bencher| {
                let (node, peer, keys, next) = state.get_or_insert_with(|| {
                    let mut node = Workload::new(Node::new("a"), size).counters;
                    node.publish();
                    (node, None, keys(size), 0)
                });
                bencher.iter_custom(|runs| {
                    let times = (0..runs).map(|_| {
                        *next = (*next + len) % size;
                        step(node, peer, &keys[*next..*next + len])
                    });
                    times.sum()
                });
            });
        }
    }
    group.finish();
}
