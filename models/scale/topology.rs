//! The random graph that connects the replicas.

use rand::seq::SliceRandom as _;
use rand_chacha::ChaCha8Rng;

/// Returns the numbers below `count` in random order.
pub(super) fn permutation(count: usize, rng: &mut ChaCha8Rng) -> Vec<usize> {
    let mut order: Vec<usize> = (0..count).collect();
    order.shuffle(rng);
    order
}

/// Returns each replica's neighbours on two random rings. The first ring connects the graph, and the second makes its
/// diameter logarithmic.
pub(super) fn neighbours(replicas: usize, rng: &mut ChaCha8Rng) -> Vec<Vec<usize>> {
    let mut neighbours = vec![Vec::new(); replicas];
    for _ in 0..2 {
        let ring = permutation(replicas, rng);
        for (&one, &next) in ring.iter().zip(ring.iter().cycle().skip(1)) {
            if !neighbours[one].contains(&next) {
                neighbours[one].push(next);
                neighbours[next].push(one);
            }
        }
    }
    neighbours
}
