//! Tests catalogs on a simulated disk that keeps, drops or tears unflushed writes when it crashes.

use bytes::Bytes;
use common::{seed, sized};
use concord_adapters::catalog::MvccStore;
use concord_catalog::{Error, Level, Store as _};
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

use super::durability::{CACHE, Ledger, Life};
use crate::simulated::{self, Crashes, Flush, Records, Simulated};

#[derive(Default, Debug)]
struct Figures {
    crashes: Crashes,
    inside_a_call: u64,
    /// The number of acknowledged operations, all of which survived.
    acknowledged: u64,
    in_flight_kept: u64,
    in_flight_gone: u64,
}

/// Runs random saves, splits and foreign writes until the machine crashes or an operation limit is reached.
fn life(
    store: MvccStore,
    rng: &mut ChaCha8Rng,
    ledger: &mut Ledger,
    inside_a_call: &mut u64,
) -> Result<(), String> {
    ledger.check(&store)?;
    let life = Life::new(store, ledger.settings());
    let mut life = life.map_err(|error| error.to_string())?;
    for _ in 0..30 {
        let operation = life.draw(rng);
        let (picture, expected) = life.foresee(&operation);
        ledger.begin(picture);
        let done = life.run(&operation);
        if let Err(Error::Backend { .. }) = done {
            *inside_a_call += 1;
            return Ok(());
        }
        if done != expected {
            return Err(format!(
                "{operation:?} ended with {done:?}, not {expected:?}"
            ));
        }
        ledger.acknowledge();
    }
    Ok(())
}

fn run(seeds: u64, flush: Flush) -> (Figures, Vec<String>) {
    let mut all = Figures::default();
    let mut losses = Vec::new();
    for seed in seed()..seed() + seeds {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let level = [Level::One, Level::Two][usize::from(seed % 2 == 0)];
        let mut ledger = Ledger::new(level);
        let Figures {
            crashes,
            inside_a_call,
            ..
        } = &mut all;
        let open = |disk| MvccStore::with_backend("simulated", disk, CACHE);
        let lived = simulated::lives(&mut rng, flush, 1..300, crashes, open, |store, rng| {
            life(store, rng, &mut ledger, inside_a_call)
        });
        if let Err(loss) = lived.and_then(|store| ledger.check(&store)) {
            losses.push(format!("seed {seed}: {loss}"));
        }
        all.acknowledged += ledger.operations;
        all.in_flight_kept += ledger.in_flight_kept;
        all.in_flight_gone += ledger.in_flight_gone;
    }
    println!(
        "catalogs on a simulated disk, flush {flush:?}: {seeds} seeds, {} bad, {all:?}",
        losses.len()
    );
    (all, losses)
}

#[test]
fn power_loss_leaves_the_acknowledged_or_in_flight_catalog() {
    let (figures, losses) = run(sized(15, 60), Flush::Kept);
    assert!(losses.is_empty(), "{losses:#?}");
    // The run covered the hard cases.
    assert!(figures.crashes.while_opening > 0, "{figures:?}");
    assert!(figures.inside_a_call > 0, "{figures:?}");
    assert!(figures.in_flight_kept > 0, "{figures:?}");
    assert!(figures.in_flight_gone > 0, "{figures:?}");
}

/// A disk that ignores flushes stands in for a store that does not sync.
#[test]
fn a_store_that_does_not_sync_is_caught() {
    let (_, losses) = run(sized(8, 20), Flush::Ignored);
    assert!(!losses.is_empty());
}

/// A store in which each record is one version that fills most of a page.
struct Versions(MvccStore);

impl Records for Versions {
    fn open(disk: Simulated, _: &mut ChaCha8Rng) -> Result<Self, String> {
        let store = MvccStore::with_backend("simulated", disk, CACHE);
        store.map(Self).map_err(|error| error.to_string())
    }

    fn insert(&mut self, id: u8) -> bool {
        let [key, value] = [1, 3000].map(|len| Bytes::from(vec![id; len]));
        self.0.put_at(key, value, u64::from(id) + 1, 0).is_ok()
    }

    fn contains(&mut self, id: u8) -> Option<bool> {
        match self.0.get_at(&[id], u64::from(id) + 1) {
            Err(Error::Backend { .. }) => None,
            found => Some(found.is_ok()),
        }
    }
}

#[test]
fn acknowledged_versions_survive_failed_syncs() {
    simulated::check_failed_syncs::<Versions>();
}
