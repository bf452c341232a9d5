//! The actions of users on posts, and their reference: the history of all additions and removals (CTR-46 to CTR-48).

use std::sync::Arc;

use concord_counter::process::MemoryStore;
use concord_counter::transfer::{Action, Entries, Version};
use concord_counter::{DataKey, Direction};
use concord_model_harness::story;
use concord_model_harness::world::Witnessed;

use super::Cluster;
use super::deployment::NAMES;
use super::node::{Node, delta};
use super::properties::{Outcome, ensure};
use super::reference::{Versions, store_key};
use super::store::Store;
use super::trials::version;

/// The counters of actions. The entries of the second lie between those of `k`.
pub(super) const POSTS: [&str; 2] = ["p", "k/q"];

/// The id and the counter of each action. The first and the last are one reply under two parents.
pub(super) const ACTIONS: [(&str, &str); 3] = [("u", POSTS[0]), ("v", POSTS[0]), ("u", POSTS[1])];

/// The end of the keys of tags and count entries.
pub(super) const SHARED: &str = "/00000000000000000000616374696f6e";

pub(super) fn action(number: usize) -> Action {
    let (id, post) = ACTIONS[number];
    Action::new(&[id], DataKey::new(post))
}

/// Returns the number of the action whose tag has this key, if it is one.
pub(super) fn tagged(key: &str) -> Option<usize> {
    let rest = key.strip_prefix("/ACTIONS/")?;
    let (rest, _adder) = rest.strip_suffix(SHARED)?.rsplit_once('/')?;
    let action = rest.split_once('/')?;
    ACTIONS.iter().position(|other| *other == action)
}

fn is_recorded(tag: &str) -> bool {
    tag.contains("/@")
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct Addition {
    action: usize,
    /// The tag that stands for it. A node has seen the addition if it has this version or a later one.
    tag: (Arc<str>, Version),
    is_removed: bool,
}

impl Addition {
    fn is_seen_by(&self, node: &Node) -> bool {
        !node.committed.lacks(&self.tag.0, self.tag.1)
    }
}

/// An observed-remove set, as one who sees all nodes knows it.
#[derive(Clone, PartialEq, Eq, Hash, Default)]
pub(super) struct History {
    additions: Vec<Addition>,
    /// The tags that any node has written, even if no disk has them any more.
    tags: Versions,
}

impl History {
    fn live(&mut self, id: &str) -> impl Iterator<Item = &mut Addition> {
        let additions = self.additions.iter_mut();
        additions.filter(move |it| ACTIONS[it.action].0 == id && !it.is_removed)
    }

    /// Notes the tags among `entries`. If they are `additions`, notes those that are new as such.
    fn note(&mut self, entries: &Versions, are_additions: bool) {
        for (key, version) in entries.iter_from("") {
            let Some(action) = tagged(key).filter(|_| self.tags.lacks(key, version)) else {
                continue;
            };
            self.tags.0.insert(key.into(), version);
            self.additions.extend(are_additions.then(|| Addition {
                action,
                tag: (key.into(), version),
                is_removed: false,
            }));
        }
    }

    /// Returns the amount by which an action must change its counter, beyond the counts of earlier releases.
    fn expected_count(&self, action: usize) -> i128 {
        let (mut recorded, mut live_recorded, mut has_live) = (0, 0, false);
        for addition in self.additions.iter().filter(|it| it.action == action) {
            has_live |= !addition.is_removed;
            if is_recorded(&addition.tag.0) {
                recorded += 1;
                live_recorded += i128::from(!addition.is_removed);
            }
        }
        live_recorded.max(has_live.into()) - recorded
    }

    /// Migrates a store that an earlier release or a rebuild has written.
    pub(super) fn migrate(&mut self, store: &mut Store, node: usize) -> Outcome {
        if !store.database.needs_migration {
            return Ok(());
        }
        if store.database.has_recorded_action {
            try_migration()?;
        }
        let recorded = Vec::from_iter(store.database.has_recorded_action.then(|| action(0)));
        let missing = Versions::of(&Action::missing_entries(store, NAMES[node], &recorded)?);
        let database = store.transaction()?;
        for (key, version) in missing.iter_from("") {
            database.entries.0.insert(key.into(), version);
        }
        database.needs_migration = false;
        database.has_recorded_action = false;
        self.note(&missing, true);
        Ok(())
    }
}

/// Returns the entry in which an earlier release on `node` has counted the first action once.
fn earlier_count(node: &str, direction: Direction) -> (String, Version) {
    let writer = format!("/{node}/{:032x}", u64::MAX);
    (store_key(direction, ACTIONS[0].1, &writer), version(1))
}

/// Migrates a store that several nodes have counted in, under its own name and under a new one (CTR-48).
fn try_migration() -> Outcome {
    let version = |priority, total| Version { priority, total };
    let entry = |direction, path, node: &str| {
        (
            store_key(direction, path, &format!("/{node}/{:032x}", 1)),
            version(2, 2),
        )
    };
    let tag = |id: &str, adder: &str| format!("/ACTIONS/{id}/p/{adder}{SHARED}");
    let stored = [
        entry(Direction::Incr, "p", "a"),
        entry(Direction::Incr, "p", "b"),
        entry(Direction::Incr, "p", "c"),
        entry(Direction::Decr, "p", "b"),
        // Other counters say nothing about the first action.
        entry(Direction::Incr, "p/0", "d"),
        entry(Direction::Decr, "p/b", "b"),
        entry(Direction::Incr, "q", "d"),
        // An upgraded peer has added the second action, whose count entries are missing.
        (tag("v", "c"), version(1, 0)),
        // Release 0.2.0 noted no revision, so this tag is never outdated.
        (tag("w", "@b"), version(1, 0)),
    ];
    let store = MemoryStore::from(Entries::from_iter(stored));
    let count = (
        store_key(Direction::Incr, "p", &format!("/v{SHARED}")),
        version(1, 1),
    );
    for (node, recorder, revision) in [("b", "@b", 3), ("d", "@a", 1)] {
        let Ok(missing) = Action::missing_entries(&store, node, &[action(0)]);
        let expected =
            Entries::from_iter([(tag("u", recorder), version(1, revision)), count.clone()]);
        ensure!(
            ACTIONS_COUNT_ONCE,
            missing == expected,
            "the migration of another store on {node} would write {missing:?}, expected {expected:?}"
        );
    }
    Ok(())
}

impl Store {
    /// Returns a store in which an earlier release has recorded and counted the first action.
    pub(super) fn of_earlier_release(node: usize) -> Self {
        let mut store = Self::new();
        let (key, version) = earlier_count(NAMES[node], Direction::Incr);
        store.database.entries.0.insert(key.into(), version);
        store.database.needs_migration = true;
        store.database.has_recorded_action = true;
        store
    }
}

impl Node {
    /// Returns the difference of the first two count entries of an action, and the total of the third.
    fn counts_of(&self, action: usize) -> (i128, i128) {
        let (id, post) = ACTIONS[action];
        let total = |direction, suffix: &str| {
            let key = store_key(direction, post, &["/", id, suffix, SHARED].concat());
            i128::from(self.committed.get(&key).total)
        };
        let count = total(Direction::Incr, "") - total(Direction::Decr, "");
        (count, total(Direction::Decr, "%"))
    }

    /// Returns the tags that have the id of an action.
    fn tags_of(&self, number: usize) -> impl Iterator<Item = (&str, Version)> {
        let has_id = move |other: usize| ACTIONS[other].0 == ACTIONS[number].0;
        let entries = self.committed.iter_from("");
        entries.filter(move |(key, _)| tagged(key).is_some_and(has_id))
    }

    /// Checks the facts by which a node confirms a repeated removal, or postpones one (CTR-48).
    pub(super) fn check_tags(&self) -> Outcome {
        for number in (0..ACTIONS.len()).filter(|_| self.deployment.has_actions()) {
            let action = action(number);
            let mut live = self
                .tags_of(number)
                .filter(|(_, it)| it.priority % 2 == 1)
                .peekable();
            let is_taken_back = live.peek().is_none() && self.tags_of(number).next().is_some();
            let expected = (is_taken_back, live.any(|(key, _)| is_recorded(key)));
            let found = (
                action.is_taken_back(&self.storage)?,
                action.may_be_outdated(&self.storage)?,
            );
            ensure!(
                ACTIONS_COUNT_ONCE,
                found == expected,
                "{} finds the action {} taken back and possibly outdated: {found:?}, expected {expected:?}",
                self.name(),
                ACTIONS[number].0
            );
        }
        Ok(())
    }

    /// If only recorded tags of the first action are live, lets a copy learn that their stores were outdated backups. The
    /// earlier release may have taken the action back, so only a new addition can be removed (CTR-48).
    fn try_outdated_backups(&self) -> Outcome {
        let live = Vec::from_iter(self.tags_of(0).filter(|(_, it)| it.priority % 2 == 1));
        let recorders = live
            .iter()
            .map(|(key, _)| key.split_once("/@")?.1.strip_suffix(SHARED));
        let Some(recorders) = recorders
            .collect::<Option<Vec<_>>>()
            .filter(|it| !it.is_empty())
        else {
            return Ok(());
        };
        let (mut copy, action) = (self.spare_copy(), action(0));
        let decrement = |node| earlier_count(node, Direction::Decr);
        copy.merge(recorders.into_iter().map(decrement).collect())?;

        let value = |copy: &mut Self| -> Outcome<i128> {
            let [increments, decrements] = copy.sums(action.counter())?;
            Ok(increments.cast_signed() - decrements.cast_signed())
        };
        let mut changes = Vec::new();
        for direction in [Direction::Decr, Direction::Incr, Direction::Decr] {
            let before = value(&mut copy)?;
            copy.act(&action, direction)?;
            changes.push(value(&mut copy)? - before);
        }
        ensure!(
            ACTIONS_COUNT_ONCE,
            changes == [0, 1, -1] && !action.is_taken_back(&copy.storage)?,
            "if its recorded action were outdated, a removal, an addition and a removal at {} would count {changes:?}",
            self.name()
        );
        Ok(())
    }
}

impl Cluster {
    /// Adds or removes an action at a node.
    pub(super) fn act(
        &mut self,
        index: usize,
        (number, direction): (usize, Direction),
        witnessed: &mut Witnessed,
    ) -> Outcome {
        let node = &mut *self.nodes[index];
        let (name, action) = (node.name(), action(number));
        let adds = direction == Direction::Incr;
        if !adds && node.replica.refuses_removal(&action) {
            ensure!(
                ACTIONS_COUNT_ONCE,
                node.replica.is_repairing(),
                "{name} refuses a removal, although it is not repairing"
            );
            story::outcome(&"but the call is refused during a repair");
            return Ok(());
        }
        if !adds && number == 0 {
            node.try_outdated_backups()?;
        }
        // A kill can end the call after its record is written, so the history learns its effect from a copy.
        let expected = Versions::of(&node.spare_copy().act(&action, direction)?);
        let history = &mut *self.history;
        let is_concurrent = history
            .live(ACTIONS[number].0)
            .any(|it| !it.is_seen_by(node));
        witnessed.record("concurrent_additions", adds && is_concurrent);
        if adds {
            let new = expected.beyond(&history.tags);
            ensure!(
                ACTIONS_COUNT_ONCE,
                new.0.keys().filter_map(|key| tagged(key)).count() == 1,
                "{name} should add the action under a new tag, but writes {expected:#}, which a concurrent removal can undo"
            );
        } else {
            witnessed.record("concurrent_removal", is_concurrent && !expected.is_empty());
            for addition in history.live(ACTIONS[number].0) {
                addition.is_removed = addition.is_seen_by(node);
                witnessed.record(
                    "recorded_action_removed",
                    addition.is_removed && is_recorded(&addition.tag.0),
                );
            }
        }
        history.note(&expected, adds);

        let changed = node.act(&action, direction)?;
        node.oracle.merge(&delta(&changed));
        node.observe_merge(&changed, &expected)?;
        ensure!(
            SINGLE_WRITER,
            node.storage.store.running.ticket.is_none(),
            "{name} changes an action, although a ticket lets another process resume its generation"
        );
        for action in expected.0.keys().filter_map(|key| tagged(key)) {
            let is_counted_earlier = node.committed.iter_from("").any(|(key, version)| {
                tagged(key) == Some(action) && is_recorded(key) && version.priority == 1
            });
            ensure!(
                ACTIONS_COUNT_ONCE,
                node.counts_of(action).0 == i128::from(adds && !is_counted_earlier),
                "{name} has written {expected}, but its count of the action does not show that"
            );
        }
        Ok(())
    }

    /// Checks the count of each action at a node.
    pub(super) fn check_actions(&self, index: usize) -> Outcome {
        let node = &self.nodes[index];
        if self.history.additions.is_empty() {
            return Ok(());
        }
        let unseen = self.history.tags.beyond(&node.committed);
        for (action, (id, post)) in ACTIONS.into_iter().enumerate() {
            let (count, refunded) = node.counts_of(action);
            ensure!(
                ACTIONS_COUNT_ONCE,
                matches!(count, 0 | 1),
                "{} counts the action {id} of /{post} {count} times, expected at most once",
                node.name()
            );
            let has_seen_all = unseen.0.keys().all(|key| tagged(key) != Some(action));
            let expected = self.history.expected_count(action);
            ensure!(
                ACTIONS_COUNT_ONCE,
                !has_seen_all || count - refunded == expected,
                "{} has seen every addition and removal of the action {id} of /{post}, and counts {} for it, expected {expected}",
                node.name(),
                count - refunded
            );
        }
        Ok(())
    }
}
