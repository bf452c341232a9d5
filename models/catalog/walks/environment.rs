//! Changes to the store from outside the catalog: clients' writes, compaction, backups and damage.

use bytes::Bytes;
use concord_catalog::delta::Delta;
use concord_catalog::machine::{Input, Output, StoreCall};
use concord_catalog::store::{Mutation, Op};
use concord_catalog::{Route, Store as _, durable};
use concord_model_harness::story;
use concord_search::model::MarkKind;

use super::action::Edit;
use super::cluster::{CLIENT, Cluster};
use super::generator::Generator;
use super::properties::{Checked, STORE_MATCHES, compare};
use super::reference::Outcome;
use super::reference::catalog::{WINDOW, children};
use super::reference::store::{
    Content, DELTAS, FLOOR, NEXT_ID, ROUTES, Record, VERSION, mutations, numbered,
};
use crate::steps::STORE;

/// Keys outside the catalog. The first two enclose its route records.
pub(super) const USER_KEYS: &[&[u8]] = &[b"!dist|route", b"!dist|route}", b"", b"k", b"k\0"];

impl Cluster {
    fn call_store(&mut self, call: StoreCall, expected: Outcome) -> Checked {
        let kind = match call {
            StoreCall::Checkpoint => MarkKind::Local,
            StoreCall::Rollback => MarkKind::Fault,
            _ => MarkKind::Write,
        };
        let actual = match self.feed(Input::Store(call)) {
            Some(Output::Stored(result)) => result.map_err(|error| error.code()),
            _ => Err("no result"),
        };
        match actual {
            Ok(()) => story::event(kind, &STORE),
            Err(code) => {
                story::event(MarkKind::Local, &STORE);
                story::outcome(&format_args!("but the call is refused ({code})"));
            }
        }
        compare!(
            STORE_MATCHES,
            actual,
            expected,
            "the result of the store call"
        );
        self.check_store()
    }

    fn next_ts(&self) -> u64 {
        self.core_ts().saturating_add(1)
    }

    pub(super) fn put(&mut self, record: Record, commit_ts: u64) -> Checked {
        let Mutation { key, op } = record.mutation();
        self.catalog.store.write(record, commit_ts);
        let call = match op {
            Op::Put { value, expire_at } => StoreCall::Put {
                key,
                value,
                commit_ts,
                expire_at,
            },
            _ => StoreCall::Delete { key, commit_ts },
        };
        self.call_store(call, Ok(()))
    }

    fn apply(&mut self, batch: Vec<Record>, start_ts: u64, commit_ts: u64) -> Checked {
        let call = StoreCall::Apply {
            mutations: mutations(&batch),
            start_ts,
            commit_ts,
        };
        let store = &mut self.catalog.store;
        if batch
            .iter()
            .any(|record| store.latest_ts(&record.key) > Some(start_ts))
        {
            return self.call_store(call, Err("write_conflict"));
        }
        store.last_ts = store.last_ts.max(commit_ts);
        for record in batch {
            store.write(record, commit_ts);
        }
        self.call_store(call, Ok(()))
    }

    pub(super) fn write_user_keys(&mut self, random: &mut Generator) -> Checked {
        let next = self.next_ts();
        let is_last = self.config.has_hazardous_clients() && random.one_in(80);
        let ts = if is_last {
            u64::MAX - 1
        } else {
            random.near(&[next, next.saturating_add(4)]).max(1)
        };
        let mut batch = Vec::new();
        for value in 0..random.below(4) {
            let key = Bytes::from_static(random.pick(USER_KEYS));
            batch.push(match random.below(3) {
                0 => Record::tombstone(key),
                1 => Record::number(key, ts ^ value as u64),
                _ => Record {
                    expire_at: random.near(&[ts.saturating_add(3)]),
                    ..Record::number(key, ts)
                },
            });
        }
        story::at_once(MarkKind::Message, &CLIENT, &STORE, &"other keys");
        if let [record] = &batch[..] {
            return self.put(record.clone(), ts);
        }
        self.apply(batch, random.near(&[next]), ts)?;
        self.fill()
    }

    /// Submits a batch whose second mutation has an unknown kind (D6).
    pub(super) fn write_unknown(&mut self) -> Checked {
        let mutations = vec![
            Record::number("k".into(), 1).mutation(),
            Mutation::new("l".into(), Op::Unknown),
        ];
        let call = StoreCall::Apply {
            mutations,
            start_ts: u64::MAX,
            commit_ts: self.next_ts(),
        };
        self.call_store(call, Err("unknown_op"))
    }

    /// Writes enough keys that the store keeps a summary of its routes.
    pub(super) fn fill(&mut self) -> Checked {
        if let Ok(Some(_)) = self.core.store().latest_commit_ts(&numbered(b"z", 0)) {
            return Ok(());
        }
        // Only a read at timestamp 0 can show whether a compaction drops versions, because it is not guarded (spec 5.2).
        self.put(Record::number(numbered(b"z", 0), 0), 0)?;
        let batch = (0..30).map(|at| Record::tombstone(numbered(b"z", at)));
        self.apply(batch.collect(), 0, self.next_ts())
    }

    pub(super) fn compact(&mut self, random: &mut Generator) -> Checked {
        // A compaction past the newest commit stops the catalog until a client writes (H12).
        let is_excessive = self.config.has_hazardous_clients() && random.one_in(4);
        let last_ts = self.core_ts();
        let min_ts = random.near(&[last_ts, last_ts / 2]);
        self.compact_to(if is_excessive {
            min_ts
        } else {
            min_ts.min(last_ts)
        })
    }

    pub(super) fn compact_to(&mut self, min_ts: u64) -> Checked {
        self.catalog.store.compact(min_ts);
        self.call_store(StoreCall::Compact { min_ts }, Ok(()))?;
        self.check_records(0)?;
        self.check_records(self.catalog.store.retained_ts)
    }

    pub(super) fn checkpoint(&mut self) -> Checked {
        self.backup = Some(self.catalog.store.clone());
        self.call_store(StoreCall::Checkpoint, Ok(()))
    }

    pub(super) fn roll_back(&mut self) -> Checked {
        self.catalog.store = self.backup.clone().expect("there is a backup");
        self.original = None;
        self.call_store(StoreCall::Rollback, Ok(()))
    }

    /// Raises the version, usually so far that the next commits delete the oldest deltas one by one.
    pub(super) fn skip_versions(&mut self, random: &mut Generator) -> Checked {
        let floor = durable::delta_floor(self.core.store(), self.core_ts()).unwrap_or(0);
        let distance = match random.below(40) {
            _ if self.config.audience.is_ordinary => 0,
            0 => 2 * WINDOW,
            1..=8 => 0,
            _ => WINDOW,
        };
        let version = random
            .near(&[floor.saturating_add(distance)])
            .max(self.table.version.saturating_add(1));
        self.put_version(version)
    }

    pub(super) fn put_version(&mut self, version: u64) -> Checked {
        story::event(MarkKind::Fault, &STORE);
        story::outcome(&format_args!("to {version}"));
        self.put(Record::number(VERSION.into(), version), self.next_ts())
    }

    pub(super) fn damage(&mut self, random: &mut Generator) -> Checked {
        story::event(MarkKind::Fault, &STORE);
        let mut record = self.foreign_record(random);
        let next = self.next_ts();
        let key = record.key.clone();
        let mut bytes = record.bytes.to_vec();
        match random.below(8) {
            0 | 1 => record = Record::tombstone(key.clone()),
            2 => record.expire_at = random.near(&[next.saturating_add(3)]),
            3 => {
                match random.below(3) {
                    // Only later codec versions allow trailing bytes.
                    0 if bytes[0] < 3 => bytes.push(0),
                    1 => bytes[0] = 0,
                    _ => bytes.truncate(random.below(bytes.len())),
                }
                record = Record::new(key.clone(), bytes, Content::Malformed);
            }
            _ => {}
        }
        self.original = Some(self.stored_record(key));
        let ts = if random.one_in(2) {
            random.near(&[next - 1]).max(1)
        } else {
            next
        };
        if random.one_in(2) {
            self.put(record, ts)
        } else {
            self.apply(vec![record], next, ts)
        }
    }

    /// Returns the core's newest record under a key, with the meaning that the reference gives it.
    fn stored_record(&self, key: Bytes) -> Record {
        let Ok(bytes) = self.core.store().get_at(&key, u64::MAX) else {
            return Record::tombstone(key);
        };
        match self.catalog.store.get(&key, u64::MAX) {
            Ok(Some(record)) if record.bytes == bytes => record.clone(),
            _ => Record::new(key, bytes.into(), Content::Malformed),
        }
    }

    /// Returns a well-formed record for a reserved key, which need not fit its key or the other records.
    fn foreign_record(&self, random: &mut Generator) -> Record {
        let version = self.table.version;
        let level = self.catalog.level;
        let mut routes = vec![random.route(&self.table.routes)];
        let edit = random.pick(&[Edit::Change, Edit::Change, Edit::Divide, Edit::Invalidate]);
        random.edit(edit, &mut routes, self.next_id);
        let route = Record::route(&routes[0], random.pick(&[level, level, 1, 2, 3]));
        let extreme = if self.config.audience.is_ordinary {
            version
        } else {
            u64::MAX
        };
        match random.below(if level == 1 { 8 } else { 12 }) {
            0 => Record::number(VERSION.into(), random.near(&[version, version, extreme])),
            1 | 2 => Record::number(NEXT_ID.into(), random.near(&[2, self.next_id, extreme])),
            3 => {
                let longer = [&route.key[..], &[0]].concat().into();
                Record {
                    key: random.pick(&[numbered(ROUTES, self.next_id), ROUTES.into(), longer]),
                    ..route
                }
            }
            4..=7 => route,
            8 | 9 => Record::number(FLOOR.into(), random.near(&[version])),
            _ => Record {
                key: numbered(DELTAS, random.near(&[version])),
                ..Record::delta(Delta::new(0, Vec::new()))
            },
        }
    }

    /// Writes the records of a split that the store's summary must not trust: it either commits at the last timestamp, or
    /// gives a half the largest id in use.
    pub(super) fn imitate_split(
        &mut self,
        parent: &Route,
        key: Bytes,
        is_backdated: bool,
    ) -> Checked {
        let (left, ts) = match self.table.routes.iter().map(|route| route.id).max() {
            Some(largest) if !is_backdated => (largest, self.next_ts()),
            _ => (self.next_id, self.core_ts()),
        };
        let halves = children(parent, [left, self.next_id + 1], key);
        let mut batch = vec![Record::tombstone(numbered(ROUTES, parent.id))];
        batch.extend(halves.map(|half| Record::route(&half, self.catalog.level)));
        self.apply(batch, u64::MAX, ts)
    }

    /// Writes the record of a route again, so that it expires with the next commit.
    pub(super) fn expire(&mut self, route: &Route) -> Checked {
        story::event(MarkKind::Fault, &STORE);
        let ts = self.next_ts();
        let record = Record {
            expire_at: ts.saturating_add(1),
            ..Record::route(route, self.catalog.level)
        };
        self.put(record, ts)
    }

    pub(super) fn repair(&mut self) -> Checked {
        let original = self.original.take().expect("a record was changed");
        self.put(original, self.next_ts())
    }
}
