//! The actions of users on posts, and their reference: the history of all additions and removals (CTR-46 to CTR-48).

use std::sync::Arc;

use concord_counter::transfer::{Action, Version};
use concord_counter::{DataKey, Direction};
use concord_model_harness::story;
use concord_model_harness::world::Witnessed;

use super::Cluster;
use super::deployment::NAMES;
use super::node::{Node, delta};
use super::properties::{Outcome, ensure};
use super::reference::{Versions, store_key};
use super::store::Store;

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

impl Store {
    /// Returns a store in which an earlier release has recorded and counted the first action.
    pub(super) fn of_earlier_release(node: usize) -> Self {
        let mut store = Self::new();
        let writer = format!("/{}/{:032x}", NAMES[node], u64::MAX);
        let key = store_key(Direction::Incr, ACTIONS[0].1, &writer);
        let version = Version {
            priority: 1,
            total: 1,
        };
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
