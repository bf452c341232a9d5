//! Read access to the stored entries.

use std::convert::Infallible;
use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

use concord_base::map::SortedMap;

use super::entries::{Entries, Version};

/// A callback that receives each entry of a scan, and returns `Break` to stop the scan.
pub type Visitor<'a> = dyn FnMut(&str, Version) -> ControlFlow<()> + 'a;

/// Read access to a replica's stored entries, with every earlier [`Update`](super::Update) applied.
pub trait Table {
    /// The error of a failed read of the entries.
    type Error;

    /// Visits the entries whose keys are at least `first`, in ascending order.
    ///
    /// # Errors
    /// If the entries cannot be read.
    fn scan(&self, first: &str, visit: &mut Visitor<'_>) -> Result<(), Self::Error>;

    /// Like [`Table::scan`] from the `prefix` of a counter, or from [one of an action](super::Action::lookup_prefix).
    /// Entries that have another such prefix may be missing or outdated.
    fn scan_counter(&self, prefix: &str, visit: &mut Visitor<'_>) -> Result<(), Self::Error> {
        self.scan(prefix, visit)
    }

    /// Returns the number of entries that a lookup skips before it starts a new scan, which costs about as much.
    #[doc(hidden)]
    fn max_skipped(&self) -> usize {
        32
    }
}

impl Table for SortedMap<Arc<str>, Version> {
    type Error = Infallible;

    fn scan(&self, first: &str, visit: &mut Visitor<'_>) -> Result<(), Infallible> {
        let mut entries = self.iter_within(Bound::Included(first), Bound::Unbounded);
        let _ = entries.try_for_each(|(key, version)| visit(key, *version));
        Ok(())
    }
}

/// Returns the stored version of each key of `wanted`, or the default version where there is none.
pub(super) fn lookup<T: Table>(table: &T, wanted: &Entries) -> Result<Entries, T::Error> {
    let mut found = Entries::default();
    continue_lookup(table, wanted, usize::MAX, &mut found)?;
    Ok(found)
}

/// Appends the next results of a [`lookup`] to `found`, with at most `max_scans` scans.
pub(super) fn continue_lookup<T: Table>(
    table: &T,
    wanted: &Entries,
    max_scans: usize,
    found: &mut Entries,
) -> Result<(), T::Error> {
    let mut scans = 0;
    let mut has_more = true;
    while has_more && found.len() < wanted.len() {
        if scans == max_scans {
            return Ok(());
        }
        scans += 1;
        has_more = false;
        let mut skipped = 0;
        table.scan(wanted.key(found.len()), &mut |key, version| {
            skipped += 1;
            while found.len() < wanted.len() && wanted.key(found.len()) <= key {
                let next = wanted.key(found.len());
                found.push(
                    next,
                    if next == key {
                        version
                    } else {
                        Version::default()
                    },
                );
                skipped = 0;
            }
            has_more = skipped > table.max_skipped() || found.len() == wanted.len();
            if has_more {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        })?;
    }
    while found.len() < wanted.len() {
        found.push(wanted.key(found.len()), Version::default());
    }
    Ok(())
}

/// Returns the entries whose keys begin with one of the keys of `prefixes`.
pub(super) fn lookup_prefixes<T: Table>(
    table: &T,
    prefixes: &Entries,
) -> Result<Entries, T::Error> {
    let mut found = Entries::default();
    let mut rest = prefixes.iter().map(|(prefix, _)| prefix).peekable();
    let mut has_more = true;
    while has_more && let Some(&first) = rest.peek() {
        has_more = false;
        let mut skipped = 0;
        table.scan(first, &mut |key, version| {
            let is_passed = |prefix: &&str| *prefix < key && !key.starts_with(prefix);
            while rest.next_if(is_passed).is_some() {}
            match rest.peek() {
                None => return ControlFlow::Break(()),
                Some(prefix) if key.starts_with(prefix) => {
                    found.push(key, version);
                    skipped = 0;
                }
                Some(_) => skipped += 1,
            }
            has_more = skipped > table.max_skipped();
            if has_more {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        })?;
    }
    Ok(found)
}

/// Appends the entries from `first` to `last`, inclusive, to `page` until it takes `max_bytes`. Returns the key of the
/// first entry that did not fit, if any. An empty page always takes one entry.
pub(super) fn fill_page<T: Table>(
    table: &T,
    first: &str,
    last: Option<&str>,
    max_bytes: usize,
    page: &mut Entries,
) -> Result<Option<String>, T::Error> {
    let mut next = None;
    table.scan(first, &mut |key, version| {
        if last.is_some_and(|last| key > last) {
            return ControlFlow::Break(());
        }
        if !page.is_empty() && page.bytes() >= max_bytes {
            next = Some(key.to_owned());
            return ControlFlow::Break(());
        }
        page.push(key, version);
        ControlFlow::Continue(())
    })?;
    Ok(next)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::super::entries::tests::reference;
    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(fuzzer::sized(24, 256)))]

        #[test]
        fn lookup_finds_dense_and_sparse_keys(stored in reference(), wanted in reference(), step in 1..50_usize) {
            let table: SortedMap<Arc<str>, Version> = stored.iter().map(|(key, version)| (key.as_str().into(), *version)).collect();
            let wanted: Entries = wanted.into_iter().step_by(step).collect();
            let expected = wanted.iter().map(|(key, _)| (key, stored.get(key).copied().unwrap_or_default()));
            prop_assert_eq!(lookup(&table, &wanted), Ok(expected.collect()));
        }

        #[test]
        fn lookup_finds_dense_and_sparse_prefixes(prefixes in prop::collection::vec("[0-9]{1,3}", 0..8)) {
            let keys = || (0..500).map(|number| (number.to_string(), Version::default()));
            let table: SortedMap<Arc<str>, Version> = keys().map(|(key, version)| (key.into(), version)).collect();
            let expected = keys().filter(|(key, _)| prefixes.iter().any(|prefix| key.starts_with(prefix)));
            let wanted = prefixes.iter().map(|prefix| (prefix, Version::default())).collect();
            prop_assert_eq!(lookup_prefixes(&table, &wanted), Ok(expected.collect()));
        }
    }
}
