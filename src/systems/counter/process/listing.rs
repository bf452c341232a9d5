//! Lists the counters of a node in pages, each of which takes bounded time.

use std::ops::Range;

use super::{Process, Result, Store};
use crate::Generation;
use crate::transfer::{Listing, Sweep};

/// The progress of a listing. Positions in the cache apply only to the generation that has returned them.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Cursor {
    /// No page has been returned yet.
    Start,
    /// All counters are cached, and those at these positions remain.
    Cached(Generation, Range<u32>),
    /// The table lacks some counters until this sweep has ended.
    Publishing(Generation, Sweep),
    /// The counters from this cursor of [`Listing::read`] on remain.
    Stored(String),
}

/// Some of a node's counters. A page can be empty even if others follow.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Page {
    /// The counters' keys without the leading slash.
    pub paths: Vec<String>,
    /// The cursor of the next page, unless this is the last.
    pub next: Option<Cursor>,
}

impl<S: Store> Process<S> {
    /// Returns a page of about `count` counters. The pages together list every counter that had counts before the first.
    pub fn list(&mut self, cursor: &Cursor, count: usize) -> Result<Page, S> {
        self.ensure_running()?;
        let current = self.replica.config().generation;
        let has_all = self.staging.cache().has_all();
        match cursor {
            Cursor::Cached(generation, positions) if *generation == current && has_all => {
                Ok(self.list_cached(positions.clone(), count))
            }
            Cursor::Publishing(generation, end) if *generation == current => {
                self.list_after(*end, count)
            }
            Cursor::Stored(position) => self.list_stored(position, count),
            // After the first eviction, or after the store was opened again, a listing of the cache begins anew.
            _ if has_all => {
                let positions = self.staging.cache().positions();
                Ok(self.list_cached(positions, count))
            }
            _ => {
                let end = self.staging.cache().sweep_end();
                let mut page = self.list_after(end, count)?;
                // The sweep does not cover the counts of a transaction in progress.
                page.paths
                    .extend(self.staging.cache().new_paths().map(str::to_owned));
                Ok(page)
            }
        }
    }

    fn list_cached(&self, mut positions: Range<u32>, count: usize) -> Page {
        let paths = self.staging.cache().list(&mut positions, count);
        let generation = self.replica.config().generation;
        let next = (!positions.is_empty()).then_some(Cursor::Cached(generation, positions));
        Page { paths, next }
    }

    /// Advances a sweep. Returns the first page of the table once it has ended, and an empty page until then.
    fn list_after(&mut self, end: Sweep, count: usize) -> Result<Page, S> {
        self.publish_slice()?;
        if self.staging.cache().has_swept(end) {
            return self.list_stored("", count);
        }
        self.throttle()?;
        Ok(Page {
            paths: Vec::new(),
            next: Some(Cursor::Publishing(self.replica.config().generation, end)),
        })
    }

    fn list_stored(&self, position: &str, count: usize) -> Result<Page, S> {
        let Listing { paths, next } = self.check(Listing::read(&self.storage, position, count))?;
        let next = next.map(Cursor::Stored);
        Ok(Page { paths, next })
    }
}
