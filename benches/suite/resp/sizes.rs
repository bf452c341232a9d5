//! Measures a node with millions of keys, within its cache and beyond it.

use common::resp::encode;
use rand::SeedableRng as _;
use rand::distr::Distribution as _;
use rand::distr::weighted::WeightedIndex;
use rand_chacha::ChaCha8Rng;

use super::server::{Server, key};
use super::{Load, MIB, compare};

const CLIENTS: u64 = 50;
const PIPELINE: u64 = 100;

/// The values of `--durability`, and those of Valkey's `appendfsync` that match them.
pub(crate) const DURABILITIES: [[&str; 2]; 3] = [
    ["each", "always"],
    ["every=1000", "everysec"],
    ["on-demand", "no"],
];

/// Compares a node with Valkey under each durability, with this many keys and requests per run.
pub(crate) fn within_cache(keys: u64, requests: u64, cache: &str) {
    println!(
        "| keys | `--durability` | increments/s | CPU, µs | p99, ms | bytes written | memory, MiB |\n|---:|---|---:|---:|---:|---:|---:|"
    );
    let load = Load {
        clients: CLIENTS,
        pipeline: PIPELINE,
        keys,
        requests,
    };
    for [durability, sync] in DURABILITIES {
        let [node] = Server::cluster(&["--durability", durability, "--cache", cache]);
        let [ours, valkey] = compare(load, [node, Server::valkey(sync)], &[]);
        let memory = ours.memory / MIB as f64;
        println!(
            "| {keys} | {durability} | {} | {memory:.0} ({:.2}) |",
            ours.cells(&valkey),
            ours.memory / valkey.memory
        );
    }
}

/// Compares a cache that holds all keys with one that holds a quarter of them, under a Zipf distribution.
pub(crate) fn beyond_cache() {
    const KEYS: u64 = 2_000_000;
    const REQUESTS: u64 = 5_000_000;
    // The keys fill 96 % of the first cache.
    let caches = ["324MiB", "76MiB"];
    let weights = (1..=KEYS).map(|rank| (rank as f64).powf(-0.99));
    let zipf = WeightedIndex::new(weights).expect("the weights are positive");
    let [large, small] = caches.map(|cache| {
        let [node] = Server::cluster(&["--cache", cache]);
        let rng = &mut ChaCha8Rng::seed_from_u64(1);
        // The multiplier scatters the popular keys over the store.
        let mut draw = || zipf.sample(rng) as u64 * 2_654_435_761 % KEYS;
        node.count(0..KEYS);
        increment(&node, REQUESTS, &mut draw);
        let before = node.usage();
        increment(&node, 2 * REQUESTS, &mut draw);
        let seconds = (node.usage() - before).seconds;
        assert_eq!(node.client().sum((0..KEYS).map(key)), KEYS + 3 * REQUESTS);
        1e6 * seconds / (2 * REQUESTS) as f64
    });
    println!(
        "Zipf 0.99: {small:.2} µs of CPU with a quarter of the keys cached, {large:.2} with all: {:.2}",
        small / large
    );
}

/// Increments drawn keys through pipelines, as `valkey-benchmark` would if it had other than uniform keys.
fn increment(node: &Server, requests: u64, draw: &mut dyn FnMut() -> u64) {
    let mut clients: Vec<_> = (0..CLIENTS).map(|_| node.client()).collect();
    for _ in 0..requests / (CLIENTS * PIPELINE) {
        let pipeline = |_| {
            (0..PIPELINE)
                .flat_map(|_| encode(&["INCR", &key(draw())]))
                .collect()
        };
        let pipelines: Vec<Vec<u8>> = (0..CLIENTS).map(pipeline).collect();
        for (client, pipeline) in clients.iter_mut().zip(&pipelines) {
            client.send(pipeline).expect("the node reads");
        }
        for client in &mut clients {
            for _ in 0..PIPELINE {
                assert!(client.reply().expect("the node replies").is_u64());
            }
        }
    }
}
