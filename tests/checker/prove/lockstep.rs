//! Compares the packed and vectorized code of counter nodes with the texts that the proofs cover.

use concord_counter::Direction;
use concord_counter::keys::{self, Place};
use concord_counter::transfer::{Entries, Version};
use concord_counter_proofs::converging::{Counter, Version as Proved};
use concord_counter_proofs::strings::{Char, slashes};
use concord_counter_proofs::{merging, naming};
use concord_prove::prelude::StateBased as _;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

fn packed(counter: &Counter) -> Entries {
    let entries = counter
        .0
        .iter()
        .map(|((node, generation), &Proved { priority, total })| {
            (
                format!("/STATS/incr/key/{node}/{generation}"),
                Version { priority, total },
            )
        });
    entries.collect()
}

#[test]
fn packed_entries_merge_as_the_proved_map_does() {
    let seed = fuzzer::seed();
    let random = &mut ChaCha8Rng::seed_from_u64(seed);
    for _ in 0..fuzzer::sized(2_000, 8_000) {
        // With few nodes, both sides often have the same keys, which takes the fast path.
        let nodes = random.random_range(1..12);
        let [mut ours, theirs] = [(); 2].map(|()| {
            let entries = (0..random.random_range(0..12)).map(|_| {
                let [priority, total] =
                    [(); 2].map(|()| *[0, 1, 2, u64::MAX].choose(random).unwrap());
                (
                    (random.random_range(0..nodes), random.random_range(0..2)),
                    Proved { priority, total },
                )
            });
            Counter(entries.collect())
        });
        let mut entries = packed(&ours);
        entries.merge(packed(&theirs));
        ours.merge(&theirs);
        assert_eq!(entries, packed(&ours), "seed {seed}");
    }
}

/// Translates a store key into the strings of the proofs. Keys keep their order.
fn letters(key: &str) -> Vec<Char> {
    let key = key
        .replace("STATS", "+")
        .replace("incr", "+")
        .replace("decr", "-");
    let letter = |byte| match byte {
        b'/' => Char::Slash,
        b'+' => Char::Letter(u64::MAX),
        b'-' => Char::Letter(u64::MIN),
        _ => Char::Letter(u64::from(byte)),
    };
    key.bytes().map(letter).collect()
}

fn translated(entries: &Entries) -> impl Iterator<Item = (Vec<Char>, merging::Version)> {
    let version = |Version { priority, total }| merging::Version { priority, total };
    entries
        .iter()
        .map(move |(key, any)| (letters(key), version(any)))
}

/// Returns entries whose counters nest, and whose last 32 bytes may or may not be a generation.
fn random_entries(random: &mut ChaCha8Rng) -> Entries {
    let generations = [
        "0".to_owned(),
        "1".repeat(32),
        format!("{0}/0{0}", "0".repeat(15)),
    ];
    let entries = (0..random.random_range(0..40)).map(|_| {
        let direction = ["incr", "decr"].choose(random).unwrap();
        let counter = ["", "/k", "/k/a", "/kk"].choose(random).unwrap();
        let node = ["a", "b"].choose(random).unwrap();
        let generation = generations.choose(random).unwrap();
        let [priority, total] = [(); 2].map(|()| *[0, 1, 2, u64::MAX].choose(random).unwrap());
        (
            format!("/STATS/{direction}{counter}/{node}/{generation}"),
            Version { priority, total },
        )
    });
    entries.collect()
}

#[test]
fn merge_of_real_keys_has_the_results_of_the_proved_text() {
    let seed = fuzzer::seed();
    let random = &mut ChaCha8Rng::seed_from_u64(seed);
    for _ in 0..fuzzer::sized(300, 1_200) {
        let [mut ours, theirs] = [(); 2].map(|()| random_entries(random));
        let mut proved = merging::Entries::of(translated(&ours));
        let expected = proved.merge(merging::Entries::of(translated(&theirs)));
        let changes = ours.merge(theirs);
        for (real, proved) in [(&ours, &proved), (&changes.entries, &expected.entries)] {
            let proved = proved.iter().map(|(key, version)| (key.to_vec(), version));
            assert!(translated(real).eq(proved), "seed {seed}");
        }
        let increases = changes.increases.iter().map(|((direction, key), amount)| {
            let segments = naming::DataKey::new(&letters(key.as_str())).0;
            (*direction == Direction::Incr, segments, *amount)
        });
        let expected = expected
            .increases
            .into_iter()
            .map(|((direction, key), amount)| {
                (direction == naming::Direction::Incr, key.0, amount)
            });
        assert!(increases.eq(expected), "seed {seed}");
    }
}

#[test]
fn vectorized_count_of_slashes_agrees_with_the_proved_text() {
    let seed = fuzzer::seed();
    let random = &mut ChaCha8Rng::seed_from_u64(seed);
    for _ in 0..fuzzer::sized(500, 2_000) {
        // A count of one byte would wrap at 257 slashes.
        let count = *[0, 1, 2, 255, 256, 257, 513].choose(random).unwrap();
        let padding = |random: &mut ChaCha8Rng| "a".repeat(random.random_range(0..300));
        let rest = format!(
            "{}{}a{}",
            padding(random),
            "/".repeat(count),
            padding(random)
        );
        let place = keys::place("k/", &format!("k/{rest}"));
        assert_eq!(
            place == Place::Own,
            slashes(&letters(&rest)) == 1,
            "seed {seed}"
        );
    }
}
