//! Seeded traces of a cluster of counters, used by a property test and a benchmark.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use concord_counter::Direction;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

fn direction(rng: &mut ChaCha8Rng) -> Direction {
    if rng.random_bool(0.7) {
        Direction::Incr
    } else {
        Direction::Decr
    }
}

/// Returns a trace of `steps` updates, reads and complete exchanges without faults, for `concord replay`. The expected
/// results are computed independently of the counter.
pub fn trace(seed: u64, nodes: u8, keys: u8, steps: usize) -> String {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut counted: Vec<Counted> = (0..nodes).map(|_| Counted::default()).collect();
    let mut blocks: Vec<(Direction, u8)> = Vec::new();
    let names: Vec<String> = (0..nodes).map(|node| format!("\"n{node}\"")).collect();
    let mut text = format!(
        r#"{{"trace":"concord/1","system":"counter","config":{{"nodes":[{}]}}}}"#,
        names.join(",")
    );
    for (node, name) in names.iter().enumerate() {
        let args = format!(r#""node":{name},"generation":"{node:032x}""#);
        line(&mut text, "start", &args, "null");
    }
    for _ in 0..steps {
        let node = usize::from(rng.random_range(0..nodes));
        let source = usize::from(rng.random_range(0..nodes));
        let key = rng.random_range(0..keys);
        let (at, from) = (&names[node], &names[source]);
        match rng.random_range(0..100) {
            0..70 => {
                let direction = direction(&mut rng);
                let op = match direction {
                    Direction::Incr => "increment",
                    Direction::Decr => "decrement",
                };
                let block = blocks.len();
                let args = format!(r#""node":{at},"key":"/k/{key}","block":"b{block}""#);
                line(&mut text, op, &args, "null");
                blocks.push((direction, key));
                counted[node].take(block, &blocks);
            }
            70..90 => {
                let args = format!(r#""node":{at},"key":"/k/{key}""#);
                let value = counted[node].value(key);
                line(&mut text, "read", &args, &value.to_string());
            }
            _ => {
                let new = &counted[source].blocks - &counted[node].blocks;
                let mut merged: Vec<_> = new.iter().map(|block| format!("\"b{block}\"")).collect();
                merged.sort_unstable();
                let merged = merged.join(",");
                let done = format!(r#"{{"dirty":false,"merged":[{merged}],"missing":[]}}"#);
                let args = format!(r#""node":{at},"source":{from}"#);
                line(&mut text, "sync", &args, &done);
                for block in new {
                    counted[node].take(block, &blocks);
                }
            }
        }
    }
    text.push('\n');
    text
}

fn line(text: &mut String, op: &str, args: &str, returns: &str) {
    let line = write!(
        text,
        "\n{{\"op\":\"{op}\",\"args\":{{{args}}},\"returns\":{returns}}}"
    );
    line.expect("a string takes any text");
}

/// The blocks that one node has merged, and their sums.
#[derive(Default)]
struct Counted {
    blocks: BTreeSet<usize>,
    /// The total increments and total decrements of each key.
    sums: Vec<(u64, u64)>,
}

impl Counted {
    fn take(&mut self, block: usize, blocks: &[(Direction, u8)]) {
        self.blocks.insert(block);
        let (direction, key) = blocks[block];
        let key = usize::from(key);
        if self.sums.len() <= key {
            self.sums.resize(key + 1, (0, 0));
        }
        match direction {
            Direction::Incr => self.sums[key].0 += 1,
            Direction::Decr => self.sums[key].1 += 1,
        }
    }

    fn value(&self, key: u8) -> u64 {
        let sums = self.sums.get(usize::from(key)).copied();
        let (incr, decr) = sums.unwrap_or_default();
        incr.saturating_sub(decr)
    }
}
