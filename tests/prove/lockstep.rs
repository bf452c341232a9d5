//! Compares the packed entries of counter nodes with the map that `counter/versions` proves.

use concord_proofs::counter::versions::{Counter, Version as Proved};
use concord_prove::prelude::StateBased as _;
use concord_systems::counter::transfer::{Entries, Version};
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
    for _ in 0..fuzzer::soak(2_000, 1_000_000) {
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
