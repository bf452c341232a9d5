//! Tests the database on a simulated disk that keeps, drops or tears unflushed writes when it crashes.

use common::{seed, sized};
use concord_adapters::{CounterTables, Database, Durability, SharedCounter};
use concord_counter::transfer::Config;
use concord_counter::{Direction, Generation};
use concord_merkle::driver::Backend as _;
use rand::{Rng, RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::durability::{KEYS, Ledger, NODE, sub_counter};
use crate::simulated::{self, Crashes, Flush};

type Store = Database<CounterTables>;

#[derive(Default, Debug)]
struct Figures {
    crashes: Crashes,
    inside_a_call: u64,
    /// The number of acknowledged bumps, all of which survived.
    acknowledged: u64,
    in_doubt_kept: u64,
    in_doubt_gone: u64,
}

/// Runs several incarnations on one disk, each ended by a machine crash. Returns a description of any data loss.
fn lives(
    rng: &mut ChaCha8Rng,
    flush: Flush,
    ledger: &mut Ledger,
    figures: &mut Figures,
) -> Result<(), String> {
    let open = |disk| Store::with_backend("simulated", disk);
    let Figures {
        crashes,
        inside_a_call,
        ..
    } = figures;
    let found = simulated::lives(rng, flush, 1..120, crashes, open, |database, rng| {
        let mut generation = [0; 16];
        rng.fill_bytes(&mut generation);
        life(database, Generation(generation), rng, ledger, inside_a_call)
    });
    let disk = found?.load().expect("it has just been read");
    ledger.check(&disk)
}

/// Bumps counters until the machine crashes or a limit is reached.
fn life(
    mut disk: Store,
    generation: Generation,
    rng: &mut ChaCha8Rng,
    ledger: &mut Ledger,
    inside_a_call: &mut u64,
) -> Result<(), String> {
    let found = disk.load().map_err(|error| error.to_string())?;
    ledger.check(&found)?;
    let config = Config::new(NODE, generation);
    let counter = SharedCounter::on(disk, config, Durability::EachIncrement, 1 << 20);
    let counter = counter.map_err(|error| error.to_string())?;
    let mut writer = counter.writer();
    for _ in 0..60 {
        let key = KEYS[rng.random_range(0..KEYS.len())];
        let up = rng.random_bool(0.7);
        let direction = if up { Direction::Incr } else { Direction::Decr };
        let own = sub_counter(direction, key, generation);
        ledger.begin(&own);
        let bumped = if up {
            writer.increment(key)
        } else {
            writer.decrement(key)
        };
        if bumped.is_err() {
            *inside_a_call += 1;
            return Ok(());
        }
        ledger.acknowledge(&own);
    }
    Ok(())
}

fn run(seeds: u64, flush: Flush) -> (Figures, Vec<String>) {
    let mut all = Figures::default();
    let mut losses = Vec::new();
    for seed in seed()..seed() + seeds {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let mut ledger = Ledger::default();
        if let Err(loss) = lives(&mut rng, flush, &mut ledger, &mut all) {
            losses.push(format!("seed {seed}: {loss}"));
        }
        all.acknowledged += ledger.acknowledged();
        all.in_doubt_kept += ledger.in_doubt_kept;
        all.in_doubt_gone += ledger.in_doubt_gone;
    }
    println!(
        "simulated disk, flush {flush:?}: {seeds} seeds, {} bad, {all:?}",
        losses.len()
    );
    (all, losses)
}

#[test]
fn acknowledged_increments_survive_power_loss() {
    let seeds = sized(20, 100);
    let (figures, losses) = run(seeds, Flush::Kept);
    assert!(losses.is_empty(), "{losses:#?}");
    // The run covered the hard cases.
    assert!(figures.crashes.while_opening > 0, "{figures:?}");
    assert!(figures.inside_a_call > 0, "{figures:?}");
    assert!(figures.in_doubt_kept > 0, "{figures:?}");
    assert!(figures.in_doubt_gone > 0, "{figures:?}");
}

#[test]
fn a_disk_that_ignores_flushes_is_caught() {
    let (_, losses) = run(sized(8, 20), Flush::Ignored);
    assert!(!losses.is_empty());
}
