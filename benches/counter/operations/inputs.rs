//! Equal counts in `PnCounters` and in each baseline.

use concord_counter::{Generation, PnCounters};
use rand::distr::weighted::WeightedIndex;
use rand::seq::SliceRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use super::peers::{Counter, Crdts, Kit, Map};

#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) enum Keys {
    Short,
    Uuid,
    /// Requests for these follow Zipf's law, and all others are uniform.
    Url,
}

/// The kind of keys, their number, and the number of writers.
pub(crate) type Shape = (Keys, usize, u64);

/// Beyond this number, the writers are the generations of one node, each of which has counted a tenth of the keys.
const MAX_NODES: u64 = 50;

pub(crate) struct Input {
    pub(crate) name: String,
    pub(crate) keys: Vec<String>,
    /// Indices of `keys`, in an order that is too long for a branch predictor.
    pub(crate) requests: Vec<usize>,
    /// The key of each request. Like those of real requests, their texts are read in sequence.
    pub(crate) present: Vec<String>,
    /// For each request, a key that no counter has.
    pub(crate) absent: Vec<String>,
    pub(crate) ours: PnCounters,
    pub(crate) kit: Map<Kit>,
    pub(crate) crdts: Map<Crdts>,
}

pub(crate) fn generation(writer: u64) -> Generation {
    Generation(ChaCha8Rng::seed_from_u64(writer).random())
}

impl Input {
    pub(crate) fn new((kind, size, writers): Shape) -> Self {
        let mut random = ChaCha8Rng::seed_from_u64(1);
        let mut key = |number: usize| {
            let id = format!("{:032x}", random.random::<u128>());
            match kind {
                Keys::Short => format!("user:{number}"),
                Keys::Uuid => [&id[..8], &id[8..12], &id[12..16], &id[16..20], &id[20..]].join("-"),
                Keys::Url => format!(
                    "https://example.com/posts/{number}/{}",
                    &id[..4 + number % 24]
                ),
            }
        };
        let mut keys = Vec::from_iter((0..size).map(&mut key));
        let absent = Vec::from_iter((size..2 * size).map(key));
        keys.shuffle(&mut random);
        let weight = |rank| {
            if kind == Keys::Url {
                1.0 / rank as f64
            } else {
                1.0
            }
        };
        let popularity = WeightedIndex::new((1..=size).map(weight)).expect("they are positive");
        let requests: Vec<usize> = (0..100_000).map(|_| random.sample(&popularity)).collect();
        let spell =
            |keys: &[String]| Vec::from_iter(requests.iter().map(|&index| keys[index].clone()));
        let present = spell(&keys);
        let absent = spell(&absent);

        let label = if kind == Keys::Url { "Zipf " } else { "" };
        let role = if writers > MAX_NODES {
            "restarts"
        } else {
            "writers"
        };
        let mut input = Self {
            name: format!("{size} {label}{kind:?} keys, {writers} {role}").to_lowercase(),
            ours: PnCounters::new("0", generation(0)),
            kit: Map::new(0),
            crdts: Map::new(0),
            keys,
            requests,
            present,
            absent,
        };
        for writer in 0..writers {
            let is_dead = writers > MAX_NODES && writer > 0;
            let node = if is_dead { 0 } else { writer };
            let mut ours = PnCounters::new(&node.to_string(), generation(writer));
            let mut kit = Map::new(writer);
            let mut crdts = Map::new(writer);
            let mut keys = Vec::from_iter(&input.keys);
            keys.shuffle(&mut random);
            keys.truncate(if is_dead { size / 10 } else { size });
            // Counts arrive in many deltas, so that no writer's sub-counters are stored in order.
            for batch in keys.chunks(10) {
                for key in batch {
                    ours.increment(key, 1).expect("it is small");
                    kit.update(key, Kit::add);
                    crdts.update(key, Crdts::add);
                }
                input.ours.merge(&ours.take_changes());
            }
            input.kit.merge(&kit);
            input.crdts.merge(&crdts);
        }
        _ = input.ours.take_changes();
        for key in input.keys.iter().chain(&input.absent[..100]).step_by(7) {
            let expected = input.ours.value(key).cast_signed();
            assert_eq!(
                [input.kit.value(key), input.crdts.value(key)],
                [expected; 2]
            );
        }
        input
    }
}
