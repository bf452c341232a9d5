//! Tests that splits by load divide the load (spec 14.4). `--nocapture` prints the shares.

use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use super::{engine, route, starts};

const THRESHOLD: u64 = 1_000;
const ACCESSES: usize = 100_000;

fn key(number: usize) -> [u8; 2] {
    u16::try_from(number).unwrap().to_be_bytes()
}

/// Accesses these keys of one unbounded route. Returns the share of them that the busiest route then has.
fn busiest_share(name: &str, keys: impl Iterator<Item = usize>) -> f64 {
    let engine = engine(THRESHOLD, 1);
    engine.apply_snapshot(1, &[route(1, "", None, 1)]).unwrap();
    let keys = Vec::from_iter(keys.take(ACCESSES).map(key));
    let mut accessor = engine.accessor();
    for key in &keys {
        assert_eq!(accessor.record(key).unwrap().group(), 1);
    }
    let starts = starts(&engine);
    let mut loads = vec![0; starts.len()];
    for key in &keys {
        loads[starts.partition_point(|start| start[..] <= key[..]) - 1] += 1;
    }
    assert!(
        !loads[1..].contains(&0),
        "only the first route may be unused"
    );
    let share = f64::from(*loads.iter().max().unwrap()) / keys.len() as f64;
    println!(
        "{name}: {} routes, the busiest has {:.1} %",
        starts.len(),
        100.0 * share
    );
    share
}

#[test]
fn uniform_load_is_divided_in_any_order() {
    let mut random = ChaCha8Rng::seed_from_u64(1);
    let drawn = std::iter::repeat_with(|| random.random_range(0..1_000));
    assert!(busiest_share("random", drawn) <= 0.1);
    // These periods divide the threshold, so it is always the same key that reaches it.
    for count in [10, 100, 1_000] {
        assert!(busiest_share("ascending", (0..count).cycle()) <= 0.1);
        assert!(busiest_share("descending", (0..count).rev().cycle()) <= 0.1);
    }
}

#[test]
fn skewed_load_is_divided_down_to_its_hottest_key() {
    let mut random = ChaCha8Rng::seed_from_u64(1);
    // Zipf's law, under which the first of about 1,000 keys has a tenth of the accesses.
    let ranks = std::iter::repeat_with(|| 1_024_f64.powf(random.random()) as usize);
    let scattered = ranks.map(|rank| rank * 389 % 1_024);
    assert!(busiest_share("Zipf", scattered) <= 0.11);
}

#[test]
fn one_hot_key_causes_one_split() {
    let engine = engine(2, 1);
    engine.apply_snapshot(1, &[route(1, "a", None, 1)]).unwrap();
    let mut accessor = engine.accessor();
    for _ in 0..100 {
        accessor.record(b"k");
    }
    assert_eq!(starts(&engine), ["a", "k"]);
}
