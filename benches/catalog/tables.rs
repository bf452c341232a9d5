//! Generates keys and route tables.

use std::collections::BTreeSet;

use bytes::Bytes;
use concord_catalog::Route;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

/// Returns a key of the form `/tenant/N/user/M`. Such keys share long prefixes.
fn random_key(random: &mut ChaCha8Rng) -> Bytes {
    let tenant = random.random_range(0..1_000_u32);
    let user = random.random_range(0..1_000_000_000_u32);
    format!("/tenant/{tenant:05}/user/{user:09}").into()
}

/// Returns `count` random keys to look up.
pub(crate) fn keys(count: usize) -> Vec<Bytes> {
    let mut random = ChaCha8Rng::seed_from_u64(2);
    (0..count).map(|_| random_key(&mut random)).collect()
}

/// Returns `count` routes that cover all keys. Each belongs to a group of its own.
pub(crate) fn routes(count: usize) -> Vec<Route> {
    let mut random = ChaCha8Rng::seed_from_u64(1);
    let mut starts = BTreeSet::from([Bytes::new()]);
    while starts.len() < count {
        starts.insert(random_key(&mut random));
    }
    let mut ends = starts.iter().skip(1).cloned();
    let numbered = (1..).zip(&starts);
    numbered
        .map(|(id, start)| Route::new(id, start.clone(), ends.next(), id))
        .collect()
}
