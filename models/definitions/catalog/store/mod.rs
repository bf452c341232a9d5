//! A model of the in-memory MVCC store: two clients write, scan and compact in any order.

mod display;
pub mod oracle;

use bytes::Bytes;
use concord_systems::catalog::store::{CommitAt, KeyRange, Memory, Mutation, Op};
use concord_systems::catalog::strategy::{
    Batch, Compaction, Conflicts, Expiry, LastCommit, ReadGuard, Rollback, ScanEnd, Strategies,
};
use concord_systems::catalog::{Error, Store};
use serde::{Deserialize, Serialize};
use stateright::Model;

use crate::checker::{self, Bound, Bounds, Checkable, Mark, MarkKind, Stated};
use crate::comparisons::comparison;
use crate::documented_model;
use crate::predicates::flagged;
use crate::registry::{Budget, Precompiled, Status, VariantOf};
use crate::violation::{always, holds, violates};

use display::Answer;
use oracle::History;

const CLIENTS: usize = 2;
const CLIENT_NAMES: [&str; CLIENTS] = ["p", "q"];

/// The value that each client writes.
const VALUES: [Bytes; CLIENTS] = [Bytes::from_static(b"p"), Bytes::from_static(b"q")];

/// The two keys that clients write. Bounded scans exclude the second.
const KEYS: [Bytes; 2] = [Bytes::from_static(b"a"), Bytes::from_static(b"b")];
const KEY_NAMES: [&str; 2] = ["a", "b"];

/// The exclusive upper bound of the timestamps of single writes, compactions and reads. Batches may commit above it.
const TIMES: u64 = 4;

const UNBOUNDED: KeyRange<'_> = KeyRange::ALL;
const BOUNDED: KeyRange<'_> = KeyRange::new(b"a", Some(b"b"));

/// The settings and bounds of the model `catalog/store`.
#[derive(Debug)]
struct Stores {
    strategies: Strategies,
    /// The maximum number of calls that modify the store.
    changes: u8,
}

/// The model's state: the store, its reference and the observations.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
struct Process {
    store: Memory,
    history: History,
    checkpoint: Option<(Memory, History)>,
    /// For each client: the start timestamp of its open batch, which is the last commit timestamp that it read.
    begun: [Option<u64>; CLIENTS],
    left: u8,
    seen: Seen,
}

/// Flags for the violations and witnesses that the calls so far have produced.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize)]
struct Seen {
    /// A batch was only partially written.
    torn: bool,
    /// A batch returned a different result than in the reference store.
    misjudged: bool,
    /// A scan returned a key outside its range.
    beyond: bool,
    /// A read below the minimum retained timestamp was not refused.
    unguarded: bool,
    /// A read returned a wrong result, or a call failed that must succeed.
    wrong: bool,
    /// A batch was refused because its second mutation has an unknown kind.
    unknown_refused: bool,
    /// A batch was refused for a write conflict.
    conflict_refused: bool,
}

/// An action of the store model. Keys and clients are given by index.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Action {
    Put(u8, u64),
    /// Puts the first key at this timestamp, with a value that expires one timestamp later.
    PutExpiring(u64),
    /// Deletes the first key at this timestamp.
    Delete(u64),
    /// A client begins a batch by reading the last commit timestamp.
    Begin(u8),
    /// A client commits the batch that it began.
    Apply(u8, Kind),
    Compact(u64),
    Retain(u64),
    Checkpoint,
    Rollback,
    /// Scans the range from the first key to the second at this timestamp, in both directions.
    Scan(u64),
    /// Runs every kind of read on both keys at this timestamp.
    Read(u64),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Kind {
    PutBoth,
    DeleteFirst,
    PutFirstAndUnknown,
}

impl Kind {
    const ALL: [Self; 3] = [Self::PutBoth, Self::DeleteFirst, Self::PutFirstAndUnknown];

    fn batch(self, value: &Bytes) -> Vec<Mutation> {
        let [first, second] = KEYS;
        match self {
            Self::PutBoth => KEYS.map(|key| Mutation::put(key, value.clone())).to_vec(),
            Self::DeleteFirst => vec![Mutation::delete(first)],
            Self::PutFirstAndUnknown => {
                let unknown = Mutation::new(second, Op::Unknown);
                vec![Mutation::put(first, value.clone()), unknown]
            }
        }
    }
}

impl Process {
    /// Flags a violation if a call that must always succeed has failed.
    fn accepts(&mut self, call: &str, result: Result<(), Error>) {
        if let Err(error) = result {
            self.seen.wrong |=
                violates!("reads_match_the_history", true, "a {call} fails: {error}");
        }
    }

    fn put(&mut self, key: u8, ts: u64, expire_at: u64) {
        let (key, [value, _]) = (&KEYS[usize::from(key)], VALUES);
        self.history.put(key, &value, ts, expire_at);
        let put = self.store.put_at(key.clone(), value, ts, expire_at);
        self.accepts("put", put);
    }

    fn delete(&mut self, ts: u64) {
        let [key, _] = KEYS;
        self.history.delete(&key, ts);
        let deleted = self.store.delete_at(key, ts);
        self.accepts("delete", deleted);
    }

    fn apply(&mut self, client: u8, kind: Kind, start_ts: u64) {
        let batch = kind.batch(&VALUES[usize::from(client)]);
        let before = self.store.clone();
        let at = CommitAt::After(0);
        let applied = self.store.apply(&batch, start_ts, at);
        let expected = self.history.commit(&batch, start_ts, at);
        let is_whole = match &applied {
            Ok(ts) => batch.iter().all(|mutation| {
                let latest = self.store.latest_commit_ts(&mutation.key);
                latest == Ok(Some(*ts))
            }),
            Err(_) => self.store == before,
        };
        let applied = code(applied);
        self.seen.torn |= violates!(
            "batches_are_atomic",
            !is_whole,
            "a batch returns {}, but takes the store from {} to {}",
            applied.text(),
            display::summary(&before),
            display::summary(&self.store)
        );
        self.seen.unknown_refused |= expected == Err("unknown_op");
        self.seen.conflict_refused |= expected == Err("write_conflict");
        self.seen.misjudged |= violates!(
            "conflicts_are_found",
            applied != expected,
            "a batch begun at timestamp {start_ts} on {} returns {}, expected {}",
            display::summary(&before),
            applied.text(),
            expected.text()
        );
    }

    fn compact(&mut self, ts: u64) {
        self.history.compact(ts);
        let compacted = self.store.compact(ts);
        self.accepts("compaction", compacted);
    }

    fn retain(&mut self, ts: u64) {
        self.history.set_min_retained_ts(ts);
        let retained = self.store.set_min_retained_ts(ts);
        self.accepts("retention", retained);
    }

    fn save(&mut self) {
        match self.store.checkpoint() {
            Ok(store) => self.checkpoint = Some((store, self.history.clone())),
            Err(error) => self.accepts("checkpoint", Err(error)),
        }
    }

    fn roll_back(&mut self) {
        if let Some((store, history)) = &self.checkpoint {
            self.history.clone_from(history);
            let rolled_back = self.store.rollback(store);
            self.accepts("rollback", rolled_back);
        }
    }

    fn scan(&mut self, ts: u64) {
        let expected = self
            .history
            .scan(BOUNDED.start, BOUNDED.end, usize::MAX, ts);
        let mut scanned = code(self.store.scan_at(BOUNDED, usize::MAX, ts));
        if let Ok(pairs) = &mut scanned {
            self.seen.beyond |= violates!(
                "scans_are_half_open",
                pairs.iter().any(|pair| pair.key != KEYS[0]),
                "a scan of [a,b) returns {}, expected {}",
                pairs.text(),
                expected.text()
            );
            pairs.retain(|pair| pair.key == KEYS[0]);
        }
        self.judge(("a scan of", "[a,b)", ts), scanned, expected);
        let expected = self.history.reverse_scan(BOUNDED.start, BOUNDED.end, 1, ts);
        let scanned = code(self.store.reverse_scan_at(BOUNDED, 1, ts));
        self.judge(("a reverse scan of", "[a,b)", ts), scanned, expected);
    }

    fn read(&mut self, ts: u64) {
        for (key, name) in KEYS.into_iter().zip(KEY_NAMES) {
            let found = code(self.store.get_at(&key, ts));
            self.judge(("a get of", name, ts), found, self.history.get(&key, ts));
            let found = code(self.store.exists_at(&key, ts));
            let expected = self.history.exists(&key, ts);
            self.judge(("an existence check of", name, ts), found, expected);
            let latest = code(self.store.latest_commit_ts(&key));
            let expected = Ok(self.history.latest_commit_ts(&key));
            self.judge(("a latest-commit query for", name, ts), latest, expected);
        }
        for limit in [1, 2] {
            let found = code(self.store.scan_at(UNBOUNDED, limit, ts));
            let expected = self.history.scan(b"", None, limit, ts);
            self.judge(("a scan of", "all keys", ts), found, expected);
            let found = code(self.store.reverse_scan_at(UNBOUNDED, limit, ts));
            let expected = self.history.reverse_scan(b"", None, limit, ts);
            self.judge(("a reverse scan of", "all keys", ts), found, expected);
        }
    }

    fn judge<T: PartialEq + Answer>(
        &mut self,
        (read, keys, ts): (&str, &str, u64),
        found: Result<T, &'static str>,
        expected: Result<T, &'static str>,
    ) {
        let (property, flag) = match expected {
            Err("read_ts_compacted") => ("read_guard", &mut self.seen.unguarded),
            _ => ("reads_match_the_history", &mut self.seen.wrong),
        };
        *flag |= violates!(
            property,
            found != expected,
            "{read} {keys} at {} returns {}, expected {}",
            ts.text(),
            found.text(),
            expected.text()
        );
    }

    fn numbers_match(&self) -> bool {
        let [last, retained] = [self.store.last_commit_ts(), self.store.min_retained_ts()];
        holds!(
            last == Ok(self.history.last_commit_ts()),
            "the last commit is at {}, expected {}",
            code(last.clone()).text(),
            self.history.last_commit_ts().text()
        ) && holds!(
            retained == Ok(self.history.min_retained_ts()),
            "versions are retained from {}, expected {}",
            code(retained.clone()).text(),
            self.history.min_retained_ts().text()
        )
    }
}

fn code<T>(answer: Result<T, Error>) -> Result<T, &'static str> {
    answer.map_err(|error| error.code())
}

impl Model for Stores {
    type State = Process;
    type Action = Action;

    fn init_states(&self) -> Vec<Process> {
        vec![Process {
            store: Memory::with_defects(self.strategies),
            history: History::default(),
            checkpoint: None,
            begun: [None; CLIENTS],
            left: self.changes,
            seen: Seen::default(),
        }]
    }

    fn actions(&self, process: &Process, actions: &mut Vec<Action>) {
        let (keys, clients) = (0..KEYS.len() as u8, 0..CLIENTS as u8);
        if process.left > 0 {
            for ts in 0..TIMES {
                actions.extend(keys.clone().map(|key| Action::Put(key, ts)));
            }
            actions.extend((1..TIMES).map(Action::PutExpiring));
            actions.extend((1..TIMES).map(Action::Delete));
            actions.extend((1..TIMES).map(Action::Compact));
            actions.push(Action::Retain(TIMES / 2));
            let differs = |(store, _): &(Memory, History)| *store != process.store;
            match &process.checkpoint {
                None => actions.push(Action::Checkpoint),
                Some(saved) if differs(saved) => actions.push(Action::Rollback),
                Some(_) => {}
            }
        }
        for client in clients {
            match process.begun[usize::from(client)] {
                None if process.left > 0 => actions.push(Action::Begin(client)),
                Some(_) if process.left > 0 => {
                    actions.extend(Kind::ALL.map(|kind| Action::Apply(client, kind)));
                }
                None | Some(_) => {}
            }
        }
        actions.extend((0..TIMES).chain([u64::MAX]).map(Action::Scan));
        actions.extend((0..TIMES).chain([u64::MAX]).map(Action::Read));
    }

    fn next_state(&self, last: &Process, action: Action) -> Option<Process> {
        let mut process = last.clone();
        let is_change = !matches!(action, Action::Begin(_) | Action::Scan(_) | Action::Read(_));
        process.left -= u8::from(is_change);
        match action {
            Action::Put(key, ts) => process.put(key, ts, 0),
            Action::PutExpiring(ts) => process.put(0, ts, ts + 1),
            Action::Delete(ts) => process.delete(ts),
            Action::Begin(client) => {
                let read = Some(last.history.last_commit_ts());
                process.begun[usize::from(client)] = read;
            }
            Action::Apply(client, kind) => {
                let start_ts = process.begun[usize::from(client)].take()?;
                process.apply(client, kind, start_ts);
            }
            Action::Compact(ts) => process.compact(ts),
            Action::Retain(ts) => process.retain(ts),
            Action::Checkpoint => process.save(),
            Action::Rollback => process.roll_back(),
            Action::Scan(ts) => process.scan(ts),
            Action::Read(ts) => process.read(ts),
        }
        Some(process)
    }
}

type Claim = crate::checker::Claim<Stores>;

impl Checkable for Stores {
    fn bounds(&self) -> Bounds {
        checker::bounds([
            ("clients", CLIENTS),
            ("keys", KEYS.len()),
            ("timestamps", TIMES as usize),
            ("changes", self.changes.into()),
        ])
    }

    fn kinds(&self) -> Vec<&'static str> {
        vec![
            "put",
            "put_expiring",
            "delete",
            "begin",
            "apply",
            "apply_unknown",
            "compact",
            "retain",
            "checkpoint",
            "rollback",
            "scan",
            "read",
        ]
    }

    fn kind_of(&self, action: &Action) -> &'static str {
        match action {
            Action::Put(..) => "put",
            Action::PutExpiring(_) => "put_expiring",
            Action::Delete(_) => "delete",
            Action::Begin(_) => "begin",
            Action::Apply(_, Kind::PutFirstAndUnknown) => "apply_unknown",
            Action::Apply(..) => "apply",
            Action::Compact(_) => "compact",
            Action::Retain(_) => "retain",
            Action::Checkpoint => "checkpoint",
            Action::Rollback => "rollback",
            Action::Scan(_) => "scan",
            Action::Read(_) => "read",
        }
    }

    fn describe(&self, action: &Action) -> String {
        let key = |key: &u8| KEY_NAMES[usize::from(*key)];
        let client = |client: &u8| CLIENT_NAMES[usize::from(*client)];
        match action {
            Action::Put(at, ts) => format!("put {} at {ts}", key(at)),
            Action::PutExpiring(ts) => format!("put a at {ts} to expire at {}", ts + 1),
            Action::Delete(ts) => format!("delete a at {ts}"),
            Action::Begin(who) => format!("{} begins a batch", client(who)),
            Action::Apply(who, Kind::PutBoth) => format!("{} puts a and b", client(who)),
            Action::Apply(who, Kind::DeleteFirst) => format!("{} deletes a", client(who)),
            Action::Apply(who, Kind::PutFirstAndUnknown) => {
                format!("{} puts a and merges b", client(who))
            }
            Action::Compact(ts) => format!("compact up to {ts}"),
            Action::Retain(ts) => format!("retain from {ts}"),
            Action::Checkpoint => String::from("checkpoint"),
            Action::Rollback => String::from("roll back"),
            Action::Scan(ts) => format!("scan from a to b at {}", ts.text()),
            Action::Read(ts) => format!("read all at {}", ts.text()),
        }
    }

    fn displayed(&self, process: &Process) -> serde_json::Value {
        display::process(process)
    }

    fn mark(&self, action: &Action) -> Option<Mark> {
        let client = |client: &u8| CLIENT_NAMES[usize::from(*client)].to_string();
        Some(match action {
            Action::Begin(who) => Mark::new(MarkKind::Local, client(who)),
            Action::Apply(who, _) => {
                let batch = Mark::new(MarkKind::Answer, "store");
                batch.from(client(who)).saying("batch")
            }
            _ => Mark::new(MarkKind::Local, "store"),
        })
    }

    fn changeable(&mut self) -> Vec<(&'static str, Bound<'_>)> {
        vec![("changes", Bound::number(&mut self.changes))]
    }

    fn claims(&self) -> Vec<Claim> {
        checker::claims(properties(self))
    }
}

/// Returns the model without seeded bugs.
fn correct(budget: Budget) -> Stores {
    let changes = match budget {
        Budget::Quick => 3,
        Budget::Full => 4,
    };
    Stores {
        strategies: Strategies::CORRECT,
        changes,
    }
}

fn properties(_: &Stores) -> Vec<Stated<Stores>> {
    vec![
        always!("batches_are_atomic", |_, process| !process.seen.torn)
            .stated(
                "A successful batch is written completely at one timestamp. A failed batch \
                 changes nothing, not even the last commit timestamp.",
            )
            .witness("unknown_refused"),
        always!("conflicts_are_found", |_, process| !process.seen.misjudged)
            .stated(
                "A batch is refused if one of its keys was written after it began, or if a \
                 mutation has an unknown kind. Otherwise it commits at the expected timestamp.",
            )
            .witness("conflict_refused"),
        always!("scans_are_half_open", |_, process| !process.seen.beyond)
            .stated("A scan returns only keys within its range, which excludes the end key.")
            .witness("end_is_visible"),
        always!("read_guard", |_, process| !process.seen.unguarded)
            .stated(
                "A read below the minimum retained timestamp is refused. Reads at timestamp 0 and \
                 at the maximum timestamp are exempt.",
            )
            .witness("old_reads_are_refused"),
        always!("reads_match_the_history", |_, process| !process.seen.wrong)
            .stated(comparison!(
                "Gets, forward and reverse scans, and latest-commit queries return the same \
                 results as a reference store, also after compaction, rollback and expiry."
            ))
            .witness("expired_over_older"),
        always!("numbers_match_the_history", |_, process| {
            process.numbers_match()
        })
        .stated(
            "The last commit timestamp and the minimum retained timestamp each equal the highest \
             value that was set, ignoring calls that a rollback undid.",
        )
        .witness("written_below_the_last_commit"),
        flagged!(seen.unknown_refused)
            .stated("A batch was refused because its second mutation has an unknown kind."),
        flagged!(seen.conflict_refused)
            .stated("A batch was refused because one of its keys was written after it began."),
        Claim::sometimes("end_is_visible", |_, process| {
            process.history.get(&KEYS[1], TIMES - 1).is_ok()
        })
        .stated("The exclusive end key of the bounded scans has a visible value."),
        Claim::sometimes("old_reads_are_refused", |_, process| {
            process.history.get(&KEYS[0], 1) == Err("read_ts_compacted")
        })
        .stated("A read at an old timestamp is refused as compacted."),
        Claim::sometimes("expired_over_older", |_, process| {
            process.history.hides_by_expiry(&KEYS[0], TIMES - 1)
        })
        .stated("An expired version of a key hides an older version."),
        Claim::sometimes("written_below_the_last_commit", |_, process| {
            let latest = process.history.latest_commit_ts(&KEYS[0]);
            latest.is_some_and(|latest| latest < process.history.last_commit_ts())
        })
        .stated("The newest version of a key is older than the last commit timestamp."),
    ]
}

type Variant = VariantOf<Stores>;

fn variants() -> Vec<Variant> {
    use Status::{Fixed, Present};
    vec![
        Variant::upstream(
            "upstream",
            &["D6", "D7"],
            &["batches_are_atomic", "scans_are_half_open"],
            Present,
            "The upstream store in the studied version, with all its defects.",
            |model| {
                model.strategies.batch = Batch::Half;
                model.strategies.scan_end = ScanEnd::Included;
            },
        ),
        Variant::upstream(
            "half_batch",
            &["D6"],
            &["batches_are_atomic"],
            Present,
            "A batch validates each mutation as it writes it, so the mutations before an invalid \
             one stay written.",
            |model| model.strategies.batch = Batch::Half,
        ),
        Variant::upstream(
            "inclusive_scan",
            &["D7"],
            &["scans_are_half_open"],
            Fixed,
            "A forward scan includes its end key.",
            |model| model.strategies.scan_end = ScanEnd::Included,
        ),
        Variant::mutant(
            "older_dropped",
            &["reads_match_the_history"],
            "Compaction drops every version up to its timestamp, including the newest one, which \
             must stay readable.",
            |model| model.strategies.compaction = Compaction::Older,
        ),
        Variant::mutant(
            "expired_uncovers",
            &["reads_match_the_history"],
            "When a version expires, an older version of the key becomes visible again.",
            |model| model.strategies.expiry = Expiry::Uncovers,
        ),
        Variant::mutant(
            "old_reads_answered",
            &["read_guard"],
            "Reads below the minimum retained timestamp are answered from the remaining versions \
             instead of refused.",
            |model| model.strategies.read_guard = ReadGuard::Answers,
        ),
        Variant::mutant(
            "tombstones_overlooked",
            &["conflicts_are_found"],
            "A deletion after the start of a batch is not detected as a write conflict.",
            |model| model.strategies.conflicts = Conflicts::Values,
        ),
        Variant::mutant(
            "last_commit_replaced",
            &["numbers_match_the_history"],
            "A put or deletion overwrites the last commit timestamp, even with a smaller value.",
            |model| model.strategies.last_commit = LastCommit::Replaced,
        ),
        Variant::mutant(
            "numbers_not_rolled_back",
            &["numbers_match_the_history"],
            "A rollback restores the versions, but not the last commit timestamp or the minimum \
             retained timestamp.",
            |model| model.strategies.rollback = Rollback::Versions,
        ),
    ]
}

/// Returns the model `catalog/store`.
pub fn model() -> Precompiled<impl Checkable> {
    documented_model("catalog/store", correct, properties, variants())
}
