//! Seeded keys of several shapes. No key is a prefix of another, because `blart` could not store both.

use std::collections::BTreeSet;

use bytes::Bytes;
use rand::RngExt as _;
use rand::seq::SliceRandom as _;
use rand_chacha::ChaCha8Rng;

pub(super) type Shape = fn(&mut ChaCha8Rng) -> String;

pub(super) const SHAPES: [(&str, Shape); 3] = [("UUIDs", uuid), ("paths", path), ("URLs", url)];

/// Returns different keys in a random order.
pub(super) fn distinct(shape: Shape, count: usize, random: &mut ChaCha8Rng) -> Vec<Bytes> {
    let mut keys = BTreeSet::new();
    while keys.len() < count {
        keys.insert(shape(random));
    }
    let mut keys = Vec::from_iter(keys);
    keys.shuffle(random);
    // Copies lie in memory in the order in which they are used.
    keys.iter()
        .map(|key| Bytes::copy_from_slice(key.as_bytes()))
        .collect()
}

/// Returns a rank below `count`, with a probability that is about inversely proportional to it.
pub(super) fn zipf(count: usize, random: &mut ChaCha8Rng) -> usize {
    ((count + 1) as f64).powf(random.random()) as usize - 1
}

fn uuid(random: &mut ChaCha8Rng) -> String {
    let mut text = format!("{:032x}", random.random::<u128>());
    for at in [8, 13, 18, 23] {
        text.insert(at, '-');
    }
    text
}

/// One to six directories, of which a few hold most of the files.
fn path(random: &mut ChaCha8Rng) -> String {
    const NAMES: [&str; 12] = [
        "home",
        "projects",
        "src",
        "node_modules",
        "a",
        "documentation",
        "lib",
        "2026",
        "customer-uploads",
        "tmp",
        "v2",
        "images",
    ];
    let depth = random.random_range(1..=6);
    let directories = Vec::from_iter((0..depth).map(|_| NAMES[zipf(NAMES.len(), random)]));
    format!(
        "/{}/{}.dat",
        directories.join("/"),
        random.random_range(0..1_000_000)
    )
}

/// About 110 bytes, in which long constant parts separate the varying ones.
fn url(random: &mut ChaCha8Rng) -> String {
    let region = ["us-east-1", "eu-central-1", "ap-southeast-2"][zipf(3, random)];
    let account = zipf(5_000, random);
    let object = random.random::<u64>();
    format!(
        "https://storage.{region}.example.com/api/v2/accounts/{account}/buckets/default/objects/{object:016x}?alt=media"
    )
}
