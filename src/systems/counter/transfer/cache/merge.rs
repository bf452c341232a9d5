//! The cache's part of a merge: it knows the stored versions of most entries, and adds the increases to its sums.
//!
//! A driver passes a message to [`Replica::receive_cached`], writes the changes, and then [raises](Cache::raise) the
//! sums. From the first step to the last, it must not fetch, evict or publish.

use std::ops::{ControlFlow, DerefMut};

use super::super::actions::{add_implied, is_shared};
use super::super::entries::{Entries, Version};
use super::super::message::{Message, Reply};
use super::super::record::Record;
use super::super::replica::{Merged, Origin, Replica};
use super::super::table::Table;
use super::{Cache, WrittenBy};
use crate::keys::{PATH_OFFSET, prefix_of, split_prefix};
use crate::{Direction, path};

/// The parsed store keys of some entries. They apply only to the cache that has returned them.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Keys {
    /// `None` stands for a key that belongs to no counter.
    keys: Vec<Option<Key>>,
    has_own: bool,
    has_actions: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct Key {
    direction: Direction,
    /// The path may not be in normal form. That needs a test only if no cached counter has it.
    path_len: usize,
    hash: u64,
    writer: WrittenBy,
    /// The position of the counter, if [`Cache::stored_versions`] has found it.
    position: Option<u32>,
}

impl Key {
    #[inline]
    fn path<'a>(&self, store_key: &'a str) -> &'a str {
        &store_key[PATH_OFFSET..PATH_OFFSET + self.path_len]
    }
}

/// Access to a cache that other threads may use between the steps of a merge.
pub trait LockCache {
    /// Returns the cache for one step.
    fn lock_cache(&mut self) -> impl DerefMut<Target = Cache>;
}

impl LockCache for &mut Cache {
    fn lock_cache(&mut self) -> impl DerefMut<Target = Cache> {
        &mut **self
    }
}

impl Replica {
    /// Like [`Replica::receive`], but searches the table only for the versions that the cache lacks. Pass the message's
    /// `keys` if they are already [parsed](Cache::parse).
    ///
    /// # Errors
    /// If the table cannot be read.
    pub fn receive_cached<T: Table>(
        &mut self,
        origin: Origin<'_>,
        mut message: Message,
        mut keys: Option<Keys>,
        mut cache: impl LockCache,
        table: &T,
    ) -> Result<(PendingMerge, Reply), T::Error> {
        let mut known = Vec::new();
        let mut implied = Entries::default();
        if let Message::Merge { entries, .. } = &mut message {
            let keys = keys.get_or_insert_with(|| cache.lock_cache().parse(entries));
            if keys.has_actions {
                implied = add_implied(entries, table)?;
            }
            let mut cache = cache.lock_cache();
            if !implied.is_empty() {
                *keys = cache.parse(entries);
            }
            known = cache.stored_versions(entries, keys);
        }
        // The cache is unlocked here, so that requests need not wait for the searches of the table.
        let (merged, reply) = self.receive_known(origin, message, known, table)?;
        // Unlike the other changes, these are news to the sender too.
        if !implied.is_empty() {
            self.enqueue(&implied, None);
        }
        let merge = cache.lock_cache().begin_merge(merged, keys, table)?;
        Ok((merge, reply))
    }
}

/// A merge that readers do not see yet. Write it, and then pass it to [`Cache::raise`].
#[derive(Debug)]
#[must_use]
pub struct PendingMerge {
    changed: Entries,
    /// The keys of the changed entries.
    keys: Keys,
    /// The version that each changed entry replaces.
    previous: Vec<Version>,
}

impl PendingMerge {
    /// Returns the entries that the merge changes.
    pub fn changed(&self) -> &Entries {
        &self.changed
    }

    /// Returns the number of remote commits that the changes stand for.
    pub fn commits(&self) -> u64 {
        self.changed.commits_since(&self.previous)
    }

    /// Like [`PendingMerge::changed`], without a copy.
    pub fn into_changed(self) -> Entries {
        self.changed
    }

    /// Returns the direction, the path and the increase modulo 2^64 of each changed entry that belongs to a counter.
    pub fn increases(&self) -> impl Iterator<Item = (Direction, &str, u64)> {
        let keys = self.keys.keys.iter().zip(self.changed().iter());
        keys.zip(&self.previous)
            .filter_map(|((key, (store_key, new)), old)| {
                let key = key.as_ref()?;
                let increase = new.total.wrapping_sub(old.total);
                Some((key.direction, key.path(store_key), increase))
            })
    }

    /// Returns the log record of the changed entries.
    pub fn record(&self) -> Record {
        self.keys.record(self.changed())
    }
}

impl Keys {
    /// Returns the log record of these entries. It names a writer only where that changes.
    pub(crate) fn record(&self, entries: &Entries) -> Record {
        let mut record = Record::default();
        let mut last_writer = "";
        let mut last_id = WrittenBy::Unlisted;
        for (key, (store_key, version)) in self.keys.iter().zip(entries.iter()) {
            let Some(key) = key else {
                record.push_entry(store_key, version);
                continue;
            };
            let path = key.path(store_key);
            // Only unlisted writers share an id, so the others need no comparison of names.
            if key.writer != last_id || last_id == WrittenBy::Unlisted {
                let writer = &store_key[PATH_OFFSET + path.len() + usize::from(!path.is_empty())..];
                if writer != last_writer {
                    record.push_writer(writer);
                }
                (last_writer, last_id) = (writer, key.writer);
            }
            record.push_count(key.direction, path.as_bytes(), version);
        }
        record
    }
}

impl Cache {
    /// Parses the keys of entries that are about to be merged.
    pub fn parse(&mut self, entries: &Entries) -> Keys {
        let mut last: Option<(&str, WrittenBy)> = None;
        let mut has_own = false;
        let mut has_actions = false;
        let keys = entries.iter().map(|(store_key, _)| {
            // Most entries have the writer of the one before.
            let repeated = last.and_then(|(name, writer)| {
                let prefix = store_key.strip_suffix(name)?;
                prefix.ends_with('/').then_some((prefix, writer))
            });
            let (prefix, writer) = repeated.or_else(|| {
                let prefix = prefix_of(store_key)?;
                let name = &store_key[prefix.len()..];
                let writer = self.writer_named(name);
                match writer {
                    WrittenBy::Own => has_own = true,
                    WrittenBy::Peer(id) => self.peer_versions.hear(id),
                    WrittenBy::Unlisted => has_actions |= is_shared(name),
                }
                last = Some((name, writer));
                Some((prefix, writer))
            })?;
            let (direction, path) = split_prefix(prefix)?;
            Some(Key {
                direction,
                path_len: path.len(),
                hash: self.slots.hash(path.as_bytes()),
                writer,
                position: None,
            })
        });
        Keys {
            keys: keys.collect(),
            has_own,
            has_actions,
        }
    }

    /// Returns whether the cache must publish its commits before these entries are merged (CTR-38): one of them is a
    /// version of this generation that the table lacks. A merge compares only with the table, so it would take that
    /// version for the counts of another process.
    pub fn must_publish_before(&self, entries: &Entries, keys: &Keys) -> bool {
        if !keys.has_own || self.unpublished_bytes == 0 {
            return false;
        }
        // In a cycle of peers, published versions return all the time. If they too forced a publication, each one would
        // cause the next, and commits would no longer be batched.
        let is_unpublished = |key: &Key, store_key, version: Version| {
            // An eviction publishes, so only a cached counter has unpublished versions.
            let position = self.find(key, store_key);
            position.is_some_and(|position| version > self.slots[position].published(key.direction))
        };
        let mut keys = keys.keys.iter().zip(entries.iter());
        keys.any(|(key, (store_key, version))| {
            key.is_some_and(|key| {
                key.writer == WrittenBy::Own && is_unpublished(&key, store_key, version)
            })
        })
    }

    /// Returns the entries that are worth [prefetching](Replica::prefetch), because the cache lacks their stored versions.
    pub fn unknown(&self, entries: &Entries, keys: &mut Keys) -> Entries {
        let is_known = |key: Key| match key.writer {
            WrittenBy::Own => !self.is_forked,
            WrittenBy::Peer(id) => self.peer_versions.is_complete(id),
            WrittenBy::Unlisted => false,
        };
        // The merge finds each counter anyway, and searches the table for any version that is missing after all.
        if self.has_all() && keys.keys.iter().all(|key| key.is_some_and(is_known)) {
            return Entries::default();
        }
        entries.unknown(&self.stored_versions(entries, keys))
    }

    /// Returns the table's version of each entry, where the cache knows it.
    pub fn stored_versions(&self, entries: &Entries, keys: &mut Keys) -> Vec<Option<Version>> {
        // In two short loops, the cache misses of neighboring entries overlap.
        for (key, (store_key, _)) in keys.keys.iter_mut().zip(entries.iter()) {
            if let Some(key) = key {
                key.position = self.find(key, store_key);
            }
        }
        let keys = keys.keys.iter().enumerate();
        let versions = keys.map(|(index, key)| {
            let key = key.as_ref()?;
            match key.position {
                Some(position) => self.stored_version(position, key),
                None => {
                    let path = key.path(entries.key(index));
                    let is_absent =
                        path::is_normal(path) && !self.may_be_stored(path)[key.direction as usize];
                    is_absent.then(Version::default)
                }
            }
        });
        versions.collect()
    }

    /// Returns the table's version of an entry of a cached counter, or `None` if the cache does not know it.
    #[inline(always)]
    fn stored_version(&self, position: u32, key: &Key) -> Option<Version> {
        let slot = &self.slots[position];
        match key.writer {
            WrittenBy::Own => (!self.is_forked).then(|| slot.published(key.direction)),
            _ if !slot.has_others(key.direction) => Some(Version::default()),
            WrittenBy::Peer(id) => self.peer_versions.get(position, id, key.direction),
            WrittenBy::Unlisted => None,
        }
    }

    #[inline(always)]
    fn find(&self, key: &Key, store_key: &str) -> Option<u32> {
        self.slots.find_hashed(key.hash, key.path(store_key))
    }

    /// Begins to apply a replica's merge, whose changes `table` must not have yet. `received` has the keys of all
    /// entries that were merged, if they are parsed.
    ///
    /// # Errors
    /// If the table cannot be read.
    pub fn begin_merge<T: Table>(
        &mut self,
        Merged { changed, previous }: Merged,
        received: Option<Keys>,
        table: &T,
    ) -> Result<PendingMerge, T::Error> {
        // The changes are a subset of the received entries, so equal numbers imply equal keys.
        let keys = received.filter(|keys| keys.keys.len() == changed.len());
        let keys = keys.unwrap_or_else(|| self.parse(&changed));
        self.count_new(&changed, &keys, &previous, table)?;
        Ok(PendingMerge {
            changed,
            keys,
            previous,
        })
    }

    /// Counts the uncached counters to which the `changed` entries give their first counts.
    fn count_new<T: Table>(
        &mut self,
        changed: &Entries,
        keys: &Keys,
        previous: &[Version],
        table: &T,
    ) -> Result<(), T::Error> {
        let mut paths = Vec::new();
        for (index, (key, old)) in keys.keys.iter().zip(previous).enumerate() {
            // An entry that had a total proves that its counter had counts. This spares most merges the reads of the table.
            let Some(key) = key.filter(|key| key.position.is_none() && old.total == 0) else {
                continue;
            };
            let (store_key, new) = changed.get(index);
            let path = key.path(store_key);
            if new.total > 0 && self.find(&key, store_key).is_none() && path::is_normal(path) {
                paths.push(path);
            }
        }
        paths.sort_unstable();
        paths.dedup();
        for path in paths {
            // The first count is enough, and a counter has an entry for each of its actions.
            let mut has_counts = false;
            self.scan_stored(path, table, &mut |_, version| {
                has_counts |= version.total > 0;
                if has_counts {
                    ControlFlow::Break(())
                } else {
                    ControlFlow::Continue(())
                }
            })?;
            self.total_counters += u64::from(!has_counts);
        }
        Ok(())
    }

    /// Adds a merge to the sums, once it is written.
    pub fn raise(&mut self, merge: &PendingMerge) {
        self.raise_entries(merge.changed(), &merge.keys, &merge.previous);
    }

    /// Records that the `changed` entries have replaced the `previous` versions in the table.
    fn raise_entries(&mut self, changed: &Entries, keys: &Keys, previous: &[Version]) {
        self.limit_peer_versions();
        let versions = changed.versions().iter().zip(previous);
        for (index, (key, (&new, old))) in keys.keys.iter().zip(versions).enumerate() {
            let Some(key) = key else {
                continue;
            };
            // An earlier entry may have brought the counter into the cache.
            let find = || self.find(key, changed.key(index));
            let cached = key.position.or_else(find);
            if old.total == 0 && new.total > 0 {
                self.total_counters +=
                    u64::from(cached.is_some_and(|position| self.slots[position].is_zero()));
            }
            let admit = || self.admit(key.direction, key.path(changed.key(index)));
            let Some(position) = cached.or_else(admit) else {
                continue;
            };
            self.slots.resize(position, |slot| {
                slot.replace_other(key.direction, old.total, new.total)
            });
            match key.writer {
                WrittenBy::Own => self.is_forked = true,
                WrittenBy::Peer(id) => self.peer_versions.set(position, id, key.direction, new),
                WrittenBy::Unlisted => {}
            }
        }
    }
}
