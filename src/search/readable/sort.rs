//! A sort for code that builds reports, which is compiled only once.
//!
//! The standard sorts are compiled again for each closure and element type, at about 10 kB of machine code each.

use std::cmp::Ordering;

/// Returns the items in ascending order of their keys. Items with equal keys keep their order.
pub fn sorted_by_key<T, K: Ord>(
    items: impl IntoIterator<Item = T>,
    key: impl Fn(&T) -> K,
) -> Vec<T> {
    let (keys, mut items): (Vec<K>, Vec<Option<T>>) = items
        .into_iter()
        .map(|item| (key(&item), Some(item)))
        .unzip();
    let indices = sorted_indices(keys.len(), &|a, b| keys[a].cmp(&keys[b]));
    indices
        .into_iter()
        .filter_map(|index| items[index].take())
        .collect()
}

fn sorted_indices(count: usize, compare: &dyn Fn(usize, usize) -> Ordering) -> Vec<usize> {
    let mut indices = Vec::from_iter(0..count);
    indices.sort_by(|a, b| compare(*a, *b));
    indices
}
