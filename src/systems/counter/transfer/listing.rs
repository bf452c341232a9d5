//! Lists the stored counters, page by page.

use std::ops::ControlFlow;

use super::table::Table;
use crate::Direction;
use crate::keys::{prefix_of, push_prefix};

/// The total length of the keys at which a page is full, in bytes.
pub(super) const MAX_BYTES: usize = 1 << 16;

/// Some of the stored counters.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Listing {
    /// The counters' keys without the leading slash, in ascending order.
    pub paths: Vec<String>,
    /// The cursor of the next page, if there is one.
    pub next: Option<String>,
}

impl Listing {
    /// Returns the page at `cursor`, which is empty for the first one. It has up to `count` counters of each direction.
    ///
    /// The pages together list every counter that was stored before the first. A counter whose key is a prefix of
    /// another's path may be on several.
    ///
    /// # Errors
    /// If the table cannot be read.
    pub fn read<T: Table>(table: &T, cursor: &str, count: usize) -> Result<Self, T::Error> {
        let (mut found, next_incr) = scan(table, Direction::Incr, cursor, count)?;
        let (decremented, next_decr) = scan(table, Direction::Decr, cursor, count)?;
        found.extend(decremented);
        let next = next_incr.into_iter().chain(next_decr).min();
        found.retain(|position| next.as_ref().is_none_or(|next| position < next));
        let mut paths = Vec::from_iter(found.iter().map(|position| path(position).to_owned()));
        paths.sort_unstable();
        paths.dedup();
        Ok(Self { paths, next })
    }

    /// Returns the number of stored counters. O(entries).
    ///
    /// # Errors
    /// If the table cannot be read.
    pub fn count<T: Table>(table: &T, page_len: usize) -> Result<u64, T::Error> {
        let mut count = 0;
        // The counters of earlier pages that enclose the cursor. Only these can be listed again.
        let mut enclosing: Vec<String> = Vec::new();
        let mut cursor = Some(String::new());
        while let Some(current) = cursor {
            let Self { mut paths, next } = Self::read(table, &current, page_len)?;
            paths.retain(|path| !enclosing.contains(path));
            count += paths.len() as u64;
            enclosing.append(&mut paths);
            enclosing.retain(|path| next.as_ref().is_some_and(|next| next.starts_with(path)));
            cursor = next;
        }
        Ok(count)
    }
}

/// Returns the path of a counter from the position of one of its entries.
fn path(position: &str) -> &str {
    let prefix = prefix_of(position).unwrap_or_default();
    prefix.strip_suffix('/').unwrap_or_default()
}

/// Returns the position of the first entry of each counter on the page, and the cursor after it. A position is a store
/// key without the direction's prefix, so that it applies to both directions.
fn scan<T: Table>(
    table: &T,
    direction: Direction,
    cursor: &str,
    count: usize,
) -> Result<(Vec<String>, Option<String>), T::Error> {
    let mut root = String::new();
    push_prefix(direction, "", &mut root);
    let mut found: Vec<String> = Vec::new();
    let mut bytes = 0;
    let mut next = None;
    table.scan(&format!("{root}{cursor}"), &mut |key, _| {
        let Some(position) = key.strip_prefix(&root) else {
            return ControlFlow::Break(());
        };
        if let Some(last) = found.last() {
            if path(last) == path(position) {
                return ControlFlow::Continue(());
            }
            if found.len() >= count || bytes >= MAX_BYTES {
                // The counter's prefix keeps its entries of the other direction off this page.
                let prefix = prefix_of(position).filter(|prefix| *prefix > last.as_str());
                next = Some(prefix.unwrap_or(position).to_owned());
                return ControlFlow::Break(());
            }
        }
        bytes += position.len();
        found.push(position.to_owned());
        ControlFlow::Continue(())
    })?;
    Ok((found, next))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::super::{Memtable, Version};
    use super::*;

    /// Returns the pages of a table with an entry for each direction, path and node.
    fn pages(entries: &[(bool, String, String)], count: usize) -> Vec<Vec<String>> {
        let keys = entries.iter().map(|(is_incr, path, node)| {
            let mut key = String::new();
            let directions = [Direction::Decr, Direction::Incr];
            push_prefix(directions[usize::from(*is_incr)], path, &mut key);
            (format!("{key}{node}/0"), Version::default())
        });
        let mut table = Memtable::default();
        table.insert(keys.collect());
        let paths: BTreeSet<&String> = entries.iter().map(|(_, path, _)| path).collect();
        assert_eq!(Listing::count(&table, count), Ok(paths.len() as u64));
        let mut pages = Vec::new();
        let mut cursor = Some(String::new());
        while let Some(current) = cursor {
            let Ok(page) = Listing::read(&table, &current, count);
            assert!(page.next.as_ref().is_none_or(|next| *next > current));
            pages.push(page.paths);
            cursor = page.next;
        }
        pages
    }

    fn entries(path: &'static str) -> impl Strategy<Value = Vec<(bool, String, String)>> {
        prop::collection::vec((any::<bool>(), path, "[abc]"), 0..30)
    }

    proptest! {
        #[test]
        fn pages_list_every_nested_counter(entries in entries("|[abc](/[abc]){0,2}|a!"), count in 1..5_usize) {
            let listed: BTreeSet<String> = pages(&entries, count).into_iter().flatten().collect();
            prop_assert_eq!(listed, entries.into_iter().map(|(_, path, _)| path).collect());
        }

        #[test]
        fn pages_list_flat_counters_once(entries in entries("[a-f!]{1,2}"), count in 1..5_usize) {
            let pages = pages(&entries, count);
            prop_assert!(pages.iter().all(|page| page.len() <= 2 * count));
            prop_assert!(pages[..pages.len() - 1].iter().all(|page| page.len() >= count));
            let mut listed = pages.concat();
            listed.sort();
            let expected: BTreeSet<String> = entries.into_iter().map(|(_, path, _)| path).collect();
            prop_assert_eq!(listed, Vec::from_iter(expected));
        }
    }

    #[test]
    fn long_keys_end_a_page_early() {
        let path = |letter: &str| letter.repeat(MAX_BYTES / 2 - "/a/0".len());
        let entries = ["a", "b", "c"].map(|letter| (true, path(letter), "a".to_owned()));
        assert_eq!(
            Vec::from_iter(pages(&entries, 10).iter().map(Vec::len)),
            [2, 1]
        );
    }
}
