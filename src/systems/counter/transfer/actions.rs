//! The actions of users, such as likes: an add-wins set that is made of entries, and so needs no protocol of its own
//! (CTR-46 to CTR-48).
//!
//! Each process that adds an action has a *tag* for it, whose priority is odd while that addition is live. A removal
//! makes the tags that its node has seen even, so an addition that it has not seen survives it.
//!
//! Each action also has *count entries*: sub-counters of its counter that differ by 1 while it has a live tag. Their
//! totals are functions of the tags, and only grow. Any number of nodes can therefore write them, and the action still
//! counts once. Reads need not know of actions, and neither do the nodes of earlier releases.

use std::collections::btree_map::{BTreeMap, Entry};
use std::ops::ControlFlow;

use concord_merkle::key::escape;

use super::entries::{Entries, Version};
use super::replica::{Merged, Replica};
use super::table::{self, Table};
use crate::keys::{self, Place, counter_of, place};
use crate::{DataKey, Direction};

/// The prefix of all tags. It sorts before the sub-counters, so a transfer sends a tag before its count entries.
const TAGS: &str = "/ACTIONS/";

/// The end of the keys of all tags and count entries: a generation that no process has, since any may write them.
const SHARED: &str = "/00000000000000000000616374696f6e";

/// Begins the adder of a *recorded* tag, which stands for an action that an earlier release has counted in a
/// sub-counter of its own. The name of that node follows. The total of a live one is the node's [`revision`] at the
/// migration, or 0 if the migration did not note that.
const RECORDED: char = '@';

/// The priority of a recorded tag that came from an outdated backup. It is not live, and takes back no count, because
/// the earlier release may have done that.
const VOID: u64 = 4;

/// Follows an id in the count entries that take back the counts of recorded tags. No escaped name ends like this.
const REFUNDED: &str = "%";

/// An action of a user, which counts once however often and wherever it is added.
///
/// ```
/// use concord_counter::process::{MemoryStore, Options, Process};
/// use concord_counter::shell::Live;
/// use concord_counter::transfer::{Action, Config};
/// use concord_counter::{DataKey, Direction, Generation};
///
/// let open = |name, generation| {
///     let options = Options::new(Config::new(name, Generation([generation; 16])));
///     Process::open(MemoryStore::default(), options, Live::new())
/// };
/// let (Ok(mut a), Ok(mut b)) = (open("a", 1), open("b", 2));
/// let likes = DataKey::new("likes/t1");
/// let like = Action::new(&["like", "t1", "alice"], likes.clone());
/// a.act(&like, Direction::Incr)?;
/// b.act(&like, Direction::Incr)?;
///
/// b.merge(a.snapshot()?)?;
/// let [increments, decrements] = b.sums(&likes)?;
/// assert_eq!(increments - decrements, 1);
/// # Ok::<(), concord_counter::process::Error<std::convert::Infallible>>(())
/// ```
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Action {
    id: String,
    counter: DataKey,
}

/// Returns whether a store key, or the name of its writer, is that of a tag or a count entry.
pub(super) fn is_shared(key: &str) -> bool {
    key.ends_with(SHARED)
}

/// Returns whether a store key is that of a tag, which is no sub-counter.
pub(crate) fn is_tag(key: &str) -> bool {
    key.starts_with(TAGS) && is_shared(key)
}

impl Action {
    /// Returns the action that these names identify, and that counts for `counter`.
    pub fn new(names: &[&str], counter: DataKey) -> Self {
        let names = names.iter().map(|name| escape(name).replace(':', "%3A"));
        Self {
            id: Vec::from_iter(names).join(":"),
            counter,
        }
    }

    /// Returns the counter for which the action counts.
    pub fn counter(&self) -> &DataKey {
        &self.counter
    }

    /// Returns the entries that a store lacks after a migration or a rebuild: the tags of the actions that an earlier
    /// release has `recorded` on `node`, and the count entries that follow from its other entries. O(entries).
    ///
    /// # Errors
    /// If the table cannot be read.
    pub fn missing_entries<T: Table>(
        table: &T,
        node: &str,
        recorded: &[Self],
    ) -> Result<Entries, T::Error> {
        let mut tags = Vec::new();
        // A counter can have many actions, and the search for its node reads all its entries.
        let mut recorded = Vec::from_iter(recorded);
        recorded.sort_by_key(|action| action.counter.as_str());
        for actions in recorded.chunk_by(|one, other| one.counter == other.counter) {
            let recorder = recorder(table, &actions[0].counter, node)?;
            let adder = format!("{RECORDED}{recorder}");
            let total = revision(table, &actions[0].counter, &recorder)?;
            let version = Version { priority: 1, total };
            tags.extend(actions.iter().map(|it| (it.tag(&adder), version)));
        }
        let mut missing = Entries::from_iter(tags);
        missing.retain_newer(&mut table::lookup(table, &missing)?.into_versions());
        missing.join(&implied(table, &missing)?);

        let mut cursor = Some(String::new());
        while let Some(first) = cursor {
            let mut page = Entries::default();
            cursor = table::fill_page(table, &first, None, 1 << 20, &mut page)?;
            let implied = implied(table, &page)?;
            if !implied.is_empty() {
                missing.join(&implied);
            }
        }
        Ok(missing)
    }

    /// Returns whether the action has a live recorded tag, which the entries of a peer could still show to be outdated.
    ///
    /// # Errors
    /// If the table cannot be read.
    pub fn may_be_outdated<T: Table>(&self, table: &T) -> Result<bool, T::Error> {
        let known = read(table, std::slice::from_ref(self))?;
        let mut tags = self.tags_of_id(&known);
        Ok(tags.any(|(key, _)| noted_revision(&known, key).is_some()))
    }

    /// Returns whether the action was added, and a removal has taken back each of its known additions.
    ///
    /// # Errors
    /// If the table cannot be read.
    pub fn is_taken_back<T: Table>(&self, table: &T) -> Result<bool, T::Error> {
        let known = read(table, std::slice::from_ref(self))?;
        let is_void = |key, priority| priority == VOID && writer_of(key).starts_with(RECORDED);
        let mut tags = self.tags_of_id(&known).peekable();
        let was_added = tags.peek().is_some();
        Ok(was_added && tags.all(|(key, priority)| !is_live(priority) && !is_void(key, priority)))
    }

    /// Returns the prefix by which the entry of an action is [looked up](Table::scan_counter): that of all tags of its
    /// id, or the whole key of a count entry. Returns `None` for any other store key.
    #[inline]
    pub fn lookup_prefix(key: &[u8]) -> Option<&[u8]> {
        let Some(tag) = key.strip_prefix(TAGS.as_bytes()) else {
            return key.ends_with(SHARED.as_bytes()).then_some(key);
        };
        let id_len = tag.iter().position(|byte| *byte == b'/')?;
        Some(&key[..=TAGS.len() + id_len])
    }

    /// Returns the action to which an entry belongs, if any.
    fn of_entry(key: &str) -> Option<Self> {
        let (rest, last) = key.strip_suffix(SHARED)?.rsplit_once('/')?;
        let (id, counter) = match rest.strip_prefix(TAGS) {
            Some(tag) => {
                let (id, path) = tag.split_once('/')?;
                (id, DataKey::new(path))
            }
            None => (last.trim_end_matches(REFUNDED), counter_of(key)?.1),
        };
        let id = id.to_owned();
        Some(Self { id, counter })
    }

    /// Returns the prefix of the tags of this id, whichever their counter.
    pub(super) fn tag_prefix(&self) -> String {
        format!("{TAGS}{}/", self.id)
    }

    fn tag(&self, adder: &str) -> String {
        format!("{TAGS}{}{}/{adder}{SHARED}", self.id, self.counter.as_str())
    }

    /// Returns the keys of the count entries: the additions, those that no longer count, the refunded ones, and the
    /// refunds that are undone because their tags are [`VOID`]. Release 0.2.0 refunds those too.
    fn count_keys(&self) -> [String; 4] {
        let key = |direction, suffix| {
            let prefix = keys::prefix(direction, &self.counter);
            format!("{prefix}{}{suffix}{SHARED}", self.id)
        };
        [
            key(Direction::Incr, ""),
            key(Direction::Decr, ""),
            key(Direction::Decr, REFUNDED),
            key(Direction::Incr, REFUNDED),
        ]
    }

    /// Returns the key and the priority of each tag of this id.
    fn tags_of_id<'a>(&self, known: &'a Entries) -> impl Iterator<Item = (&'a str, u64)> + use<'a> {
        let prefix = self.tag_prefix();
        let tags = known.iter_from(&prefix);
        tags.take_while(move |(key, _)| key.starts_with(&prefix))
            .map(|(key, version)| (key, version.priority))
    }

    /// Like [`Action::tags_of_id`], for this counter alone.
    fn tags<'a>(&self, known: &'a Entries) -> impl Iterator<Item = (&'a str, u64)> {
        self.tags_of_id(known)
            .filter(move |(key, _)| Self::of_entry(key).as_ref() == Some(self))
    }

    /// Returns the totals that the tags alone give the [count entries](Action::count_keys).
    fn totals_by_tags(&self, known: &Entries) -> [u64; 4] {
        let (mut additions, mut refunded, mut voided) = (0_u64, 0, 0);
        let (mut has_live, mut has_live_recorded) = (false, false);
        for (key, priority) in self.tags(known) {
            let adder = writer_of(key);
            if !adder.starts_with(RECORDED) {
                additions = additions.saturating_add(priority.div_ceil(2));
                has_live |= is_live(priority);
            } else if is_live(priority) {
                has_live_recorded = true;
            } else {
                refunded += 1;
                voided += u64::from(priority == VOID);
            }
        }
        // A refund can make the other tags count. It must then raise the first total, because the second cannot fall.
        let additions = additions.saturating_add(refunded);
        let counts = has_live && !has_live_recorded;
        [additions, additions - u64::from(counts), refunded, voided]
    }

    /// Returns the count entries that follow from the `known` entries, and are newer than these.
    fn newer_counts(&self, known: &Entries) -> Vec<(String, Version)> {
        let keys = self.count_keys();
        let stored = keys.each_ref().map(|key| version_in(known, key).total);
        let [added, cancelled, refunded, voided] = self.totals_by_tags(known);
        // Each of the first two entries bounds the other. So the action counts 0 or 1 even if only one has arrived.
        let added = added.max(stored[0]).max(stored[1]);
        let cancelled = cancelled.max(added.saturating_sub(1));
        let totals = keys.into_iter().zip([added, cancelled, refunded, voided]);
        let newer = totals.zip(stored).filter(|((_, new), old)| new > old);
        let version = |total| Version {
            priority: total,
            total,
        };
        newer.map(|((key, new), _)| (key, version(new))).collect()
    }

    /// Returns the tags that change if the process `adder` adds this action, or removes it.
    fn changed_tags(&self, known: &Entries, adder: &str, direction: Direction) -> Entries {
        let [added, cancelled, ..] = self.count_keys().map(|key| version_in(known, &key).total);
        let mut changed = Vec::new();
        if direction == Direction::Decr {
            let live = self.tags(known).filter(|(_, priority)| is_live(*priority));
            changed.extend(live.map(|(key, priority)| (key, priority.saturating_add(1))));
            if changed.is_empty() && added == cancelled {
                return Entries::default();
            }
        }
        // Count entries can be ahead of their tags, which may even be lost. The own tag makes up for those, or else the
        // new totals would not exceed the stored ones.
        let unseen = added.saturating_sub(self.totals_by_tags(known)[0]);
        let own = self.tag(adder);
        let old = version_in(known, &own).priority;
        let new = (old.div_ceil(2).saturating_add(unseen))
            .saturating_mul(2)
            .saturating_add(u64::from(direction == Direction::Incr));
        if new > old {
            changed.push((&own, new));
        }
        let changed = changed.into_iter();
        changed.map(|(key, new)| (key, tag_version(new))).collect()
    }
}

impl Replica {
    /// Adds an action or, with [`Direction::Decr`], removes it. The result is empty if there is nothing to remove.
    ///
    /// An id that is live for another counter stays with that counter, and is removed from it.
    ///
    /// # Errors
    /// If the table cannot be read.
    pub fn act<T: Table>(
        &mut self,
        action: &Action,
        direction: Direction,
        table: &T,
    ) -> Result<Merged, T::Error> {
        let given = std::slice::from_ref(action);
        let mut known = read(table, given)?;
        let live = action.tags_of_id(&known).filter(|tag| is_live(tag.1));
        let mut actions = Vec::from_iter(live.filter_map(|(key, _)| Action::of_entry(key)));
        actions.dedup();
        if direction == Direction::Incr {
            actions.truncate(1);
        }
        if actions.is_empty() {
            actions.push(action.clone());
        } else if actions != given {
            known = read(table, &actions)?;
        }

        // The generation comes first, so that no node name passes for the mark of a recorded tag.
        let adder = format!("{}{}", self.config.generation, self.config.node);
        let mut changed = Entries::default();
        for action in &actions {
            let voided = voided_tags(table, &known, std::slice::from_ref(action))?;
            let mut after = known.clone();
            after.join(&voided);
            let tags = action.changed_tags(&after, &adder, direction);
            if tags.is_empty() {
                continue;
            }
            changed.join(&voided);
            changed.join(&tags);
            after.join(&tags);
            changed.join(&action.newer_counts(&after).into_iter().collect());
        }
        let stored = known.join(&changed);
        Ok(self.merge(stored, changed, None))
    }
}

/// Adds the entries that follow from a merge of `entries` to these, and returns the added ones. One merge writes
/// both, so no crash and no reader finds a tag without its count.
pub(super) fn add_implied<T: Table>(entries: &mut Entries, table: &T) -> Result<Entries, T::Error> {
    let implied = implied(table, entries)?;
    if !implied.is_empty() {
        entries.join(&implied);
    }
    Ok(implied)
}

/// Returns the void tags and count entries that follow from the table and `entries` together, and that both lack.
fn implied<T: Table>(table: &T, entries: &Entries) -> Result<Entries, T::Error> {
    let actions = Vec::from_iter(entries.iter().filter_map(|(key, _)| Action::of_entry(key)));
    if actions.is_empty() {
        return Ok(Entries::default());
    }
    let mut known = read(table, &actions)?;
    known.join(entries);
    let voided = voided_tags(table, &known, &actions)?;
    known.join(&voided);
    let counts = actions.iter().flat_map(|it| it.newer_counts(&known));
    let mut implied: Entries = counts.collect();
    implied.join(&voided);
    Ok(implied)
}

/// Returns the [`VOID`] versions of the live recorded tags of these actions that are outdated: their node has since
/// taken back an action of their counter, and no entry says which.
fn voided_tags<T: Table>(
    table: &T,
    known: &Entries,
    actions: &[Action],
) -> Result<Entries, T::Error> {
    // A counter can have many actions, and each revision costs a search of the table.
    let mut revisions = BTreeMap::new();
    let mut voided = Vec::new();
    for action in actions {
        for (key, _) in action.tags(known) {
            let Some((node, noted)) = noted_revision(known, key) else {
                continue;
            };
            let current = match revisions.entry((&action.counter, node)) {
                Entry::Occupied(entry) => *entry.get(),
                Entry::Vacant(entry) => *entry.insert(revision(table, &action.counter, node)?),
            };
            if noted < current {
                voided.push((key, tag_version(VOID)));
            }
        }
    }
    Ok(voided.into_iter().collect())
}

/// Returns the stored count entries of these actions, and the tags of their ids.
fn read<T: Table>(table: &T, actions: &[Action]) -> Result<Entries, T::Error> {
    let prefixes = actions
        .iter()
        .flat_map(|action| action.count_keys().into_iter().chain([action.tag_prefix()]));
    let prefixes = prefixes.map(|prefix| (prefix, Version::default()));
    let prefixes: Entries = prefixes.collect();
    if actions.len() > 1 {
        return table::lookup_prefixes(table, &prefixes);
    }
    // A client's action is mostly new. The filters of a store then spare these scans all reads of its sorted runs.
    let mut found = Entries::default();
    for (prefix, _) in prefixes.iter() {
        table.scan_counter(prefix, &mut |key, version| {
            if !key.starts_with(prefix) {
                return ControlFlow::Break(());
            }
            found.push(key, version);
            ControlFlow::Continue(())
        })?;
    }
    Ok(found)
}

/// Returns the node that has counted the recorded actions of a counter. That is `node`, unless only others have counted
/// there: the store then had another name, and a second tag would refund one count twice.
fn recorder<T: Table>(table: &T, counter: &DataKey, node: &str) -> Result<String, T::Error> {
    let prefix = keys::prefix(Direction::Incr, counter);
    let mut found: Option<String> = None;
    table.scan(&prefix, &mut |key, _| {
        match place(&prefix, key) {
            Place::Outside => return ControlFlow::Break(()),
            Place::Own if !is_shared(key) => {
                let name = writer_of(key);
                if found.is_none() || name == node {
                    found = Some(name.to_owned());
                }
            }
            Place::Own | Place::Nested => {}
        }
        ControlFlow::Continue(())
    })?;
    Ok(found.unwrap_or_else(|| node.to_owned()))
}

/// Returns 1 more than the sum of a node's own decrements of a counter. An earlier release raised that sum whenever it
/// deleted the record of an action, so records are outdated if their store had a lower revision.
fn revision<T: Table>(table: &T, counter: &DataKey, node: &str) -> Result<u64, T::Error> {
    let prefix = keys::prefix(Direction::Decr, counter);
    let first = format!("{prefix}{node}/");
    let mut revision = 1_u64;
    table.scan(&first, &mut |key, version| {
        if !key.starts_with(&first) {
            return ControlFlow::Break(());
        }
        if matches!(place(&prefix, key), Place::Own) && !is_shared(key) {
            revision = revision.saturating_add(version.total);
        }
        ControlFlow::Continue(())
    })?;
    Ok(revision)
}

/// Returns the node and the [`revision`] of a live recorded tag, if it has one.
fn noted_revision<'a>(known: &Entries, tag: &'a str) -> Option<(&'a str, u64)> {
    let node = writer_of(tag).strip_prefix(RECORDED)?;
    let Version { priority, total } = version_in(known, tag);
    (is_live(priority) && total > 0).then_some((node, total))
}

/// Returns the node of a sub-counter, or the adder of a tag.
fn writer_of(key: &str) -> &str {
    key.rsplit('/').nth(1).unwrap_or_default()
}

fn version_in(entries: &Entries, key: &str) -> Version {
    let found = entries.iter_from(key).next().filter(|next| next.0 == key);
    found.map_or_else(Version::default, |(_, version)| version)
}

const fn tag_version(priority: u64) -> Version {
    Version { priority, total: 0 }
}

const fn is_live(priority: u64) -> bool {
    priority % 2 == 1
}
