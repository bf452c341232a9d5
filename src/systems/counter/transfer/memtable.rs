//! The entries that are in the log but not yet in the database, as in an LSM tree.

use std::convert::Infallible;
use std::ops::ControlFlow;

use super::entries::{Entries, Version};
use super::table::{Table, Visitor};

/// A set of entries that grows by sorted batches. An insertion costs O(log n) copies per entry, amortized.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Memtable {
    /// Each run has more than twice as many entries as the next. A key can be in several.
    runs: Vec<Entries>,
}

impl Memtable {
    /// Joins `entries` into the set.
    pub fn insert(&mut self, mut entries: Entries) {
        while let Some(mut last) = self.runs.pop_if(|last| last.len() <= 2 * entries.len()) {
            last.join(&entries);
            entries = last;
        }
        if !entries.is_empty() {
            self.runs.push(entries);
        }
    }

    /// Returns the approximate size in memory.
    pub fn bytes(&self) -> usize {
        self.runs.iter().map(Entries::bytes).sum()
    }

    /// Returns the entries whose keys are at least `first`, in ascending order.
    pub fn iter_from(&self, first: &str) -> impl Iterator<Item = (&str, Version)> + use<'_> {
        let runs = self.runs.iter();
        let mut cursors: Vec<_> = runs.map(|run| run.iter_from(first).peekable()).collect();
        std::iter::from_fn(move || {
            let heads = cursors.iter_mut().filter_map(|cursor| cursor.peek());
            let key = heads.map(|(key, _)| *key).min()?;
            let cursors = cursors.iter_mut();
            cursors
                .filter_map(|cursor| cursor.next_if(|(next, _)| *next == key))
                .max_by_key(|(_, version)| *version)
        })
    }

    /// Visits the join of these entries and those of `base`, like [`Table::scan`].
    ///
    /// # Errors
    /// If `base` cannot be read.
    pub fn scan_over<E>(
        &self,
        base: impl FnOnce(&mut Visitor<'_>) -> Result<(), E>,
        first: &str,
        visit: &mut Visitor<'_>,
    ) -> Result<(), E> {
        let mut newer = self.iter_from(first).peekable();
        let mut flow = ControlFlow::Continue(());
        let mut visit_through = |key: &str, mut version: Version| {
            while let Some((next, new)) = newer.next_if(|(next, _)| *next <= key) {
                if next == key {
                    version = version.join(new);
                } else {
                    visit(next, new)?;
                }
            }
            visit(key, version)
        };
        base(&mut |key, version| {
            flow = visit_through(key, version);
            flow
        })?;
        if flow.is_continue() {
            let _ = newer.try_for_each(|(key, version)| visit(key, version));
        }
        Ok(())
    }
}

impl Table for Memtable {
    type Error = Infallible;

    fn scan(&self, first: &str, visit: &mut Visitor<'_>) -> Result<(), Infallible> {
        self.scan_over(|_| Ok(()), first, visit)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::super::entries::tests::reference;
    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(fuzzer::sized(8, 64)))]

        #[test]
        fn scan_visits_the_join_until_it_is_stopped(
            stored in reference(),
            batches in prop::collection::vec(reference(), 0..5),
            first in "|/STATS/(incr|decr)/k(/a/0|)",
            limit in 1..200_usize,
        ) {
            let mut base = Memtable::default();
            base.insert(Entries::from_iter(stored.clone()));
            let mut memtable = Memtable::default();
            for batch in &batches {
                memtable.insert(Entries::from_iter(batch.clone()));
                prop_assert!(memtable.runs.is_sorted_by(|older, newer| older.len() > 2 * newer.len()));
                prop_assert!(memtable.runs.iter().all(|run| !run.is_empty()));
            }
            let mut visited = Vec::new();
            let Ok(()) = memtable.scan_over(|visit| base.scan(&first, visit), &first, &mut |key, version| {
                visited.push((key.to_owned(), version));
                if visited.len() < limit { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
            });
            let joined: Entries = stored.into_iter().chain(batches.into_iter().flatten()).collect();
            let expected = joined.iter().filter(|(key, _)| *key >= first.as_str()).take(limit);
            prop_assert!(expected.eq(visited.iter().map(|(key, version)| (key.as_str(), *version))));
        }
    }
}
