//! History variables for the properties of nodes on one store.

use std::sync::Arc;

use bytes::Bytes;
use concord_catalog::delta::Change;
use concord_catalog::machine::StateLayout as _;
use concord_catalog::store::Memory;
use concord_catalog::{Engine, Level, Route, Store as _, codec, keys};
use concord_checker::cluster::letter;
use concord_checker::processes::{Part, Parts};
use concord_model_harness::violation::{braced, describe, joined};
use serde::Serialize;
use stateright::semantics::{ConsistencyTester as _, LinearizabilityTester};

use super::oracle::{Op, Raw, Ret, Sequential};
use super::state::State;
use crate::display;
use crate::oracle::{is_disjoint, owner_in};

/// The keys whose owners the properties compare.
pub(super) const PROBES: [&[u8]; 3] = [b"", b"a", b"b"];

/// A kind of safety violation.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) enum Wrong {
    /// A commit changed the version by an amount other than 1.
    VersionStep,
    /// A table was not built from its predecessor, or a save was refused without a competing commit.
    LostSave,
    /// A commit's timestamp was not above all earlier ones.
    CommitTs,
    /// A snapshot returned the table of another version.
    TornSnapshot,
    /// A retired route id was used again.
    ReusedId,
    /// The next-id counter decreased, or is not above all route ids.
    Counter,
    /// A committed table has overlapping routes.
    Overlap,
    /// A split changed the owner of a key.
    Coverage,
    /// An engine's version decreased.
    EngineVersion,
    /// The catalog could not be read, or a read missed the last commit.
    Unreadable,
    /// A bootstrap failed because another node bootstrapped first.
    Bootstrap,
    /// A durable split was reported as failed only because the engine had a newer version.
    DurableSplit,
    /// A delta does not turn the previous table into the next.
    Delta,
    /// A version in the delta log has no delta.
    DeltaGap,
    /// A bootstrap saved a table without routes.
    EmptySeed,
}

impl Wrong {
    /// Returns the name of the violated property.
    pub(super) const fn property(self) -> &'static str {
        match self {
            Self::VersionStep => "version_steps_by_one",
            Self::LostSave => "no_lost_save",
            Self::CommitTs => "commit_ts_increases",
            Self::TornSnapshot => "snapshot_is_atomic",
            Self::ReusedId => "ids_never_reused",
            Self::Counter => "counter_above_ids",
            Self::EngineVersion => "engine_version_monotone",
            Self::Unreadable => "crash_leaves_readable_catalog",
            Self::Coverage => "split_preserves_coverage",
            Self::Bootstrap => "bootstrap_agrees",
            Self::DurableSplit => "durable_split_succeeds",
            Self::Delta => "deltas_compose",
            Self::DeltaGap => "delta_log_contiguous",
            Self::EmptySeed => "seed_has_routes",
            Self::Overlap => "table_disjoint_ordered",
        }
    }
}

/// Records a violation in a history if the condition is true. The format arguments describe it.
macro_rules! wrong {
    ($history:expr, $wrong:ident, $($rest:tt)+) => {{
        let wrong = $crate::nodes::history::Wrong::$wrong;
        let is_wrong = concord_model_harness::violation::violates!(wrong.property(), $($rest)+);
        $history.note_wrong(wrong, is_wrong);
    }};
}
pub(super) use wrong;

/// The name of the linearizability property, whose cause lists the clients' calls and results.
pub(super) const LINEARIZABLE: &str = "saves_linearizable";

/// A situation that a `sometimes` property looks for.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) enum Met {
    /// A write from outside the catalog occurred between preparing a save and applying it.
    WriteWithin,
    /// A save or split was refused because of a competing commit.
    Refused,
    /// A committed split found that its node's engine already had a newer version.
    NewerEngine,
    /// A watcher read a version that its engine had already passed.
    StaleSync,
    /// A save was refused because its routes overlap.
    OverlapRefused,
    /// A save was refused because it reused a retired route id.
    RetiredRefused,
    /// A fenced route was split.
    FencedSplit,
    /// A node crashed between the steps of a save or split.
    CrashWithin,
    /// An engine's version fell.
    WentBack,
    /// A bootstrap ended without a catalog.
    LeftUnwritten,
    /// A split that is durable was reported as failed (H15).
    SplitFailed,
    /// Two syncs of one node in a row failed in the same way (H16).
    SyncFails,
}

/// The history variables. Sets are bit masks.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub(super) struct History {
    wrong: Part<u32>,
    /// The [`Met`] situations of the last step.
    met: Part<u32>,
    /// The committed tables, indexed by version minus 1.
    pub(super) tables: Part<Arc<Vec<Arc<Vec<Route>>>>>,
    /// The route ids that were ever stored.
    ids: Part<u64>,
    /// The catalog's records after the newest commit.
    pub(super) last: Part<Arc<Raw>>,
    last_ts: Part<u64>,
    /// The version of each node's engine, or 0 if the node is down.
    engines: Part<Arc<Vec<u64>>>,
    tester: Part<Option<Arc<Tester>>>,
}

/// The calls and results of the clients.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(transparent)]
struct Tester {
    calls: LinearizabilityTester<u16, Sequential>,
    /// One entry for each crash of a client's node. The client goes on as a new thread, and its call stays open.
    #[serde(skip)]
    interrupted: Vec<u8>,
}

impl Tester {
    fn thread(&self, client: u8) -> u16 {
        let crashes = self.interrupted.iter().filter(|it| **it == client).count();
        u16::from_le_bytes([client, crashes as u8])
    }
}

/// The assumptions under which a client prepared its commit.
pub(super) struct Intent<'a> {
    /// The version that the client expects to replace.
    pub(super) expected: u64,
    /// The table that the client read.
    pub(super) base: &'a [Route],
    /// Whether the commit is a split.
    pub(super) splits: bool,
}

impl History {
    pub(super) fn new(nodes: usize) -> Self {
        Self {
            engines: Part::new(Arc::new(vec![0; nodes])),
            ..Self::default()
        }
    }

    pub(super) fn parts(&mut self, parts: &mut Parts<'_>) {
        parts.add(&mut self.wrong).add(&mut self.met);
        parts.add(&mut self.tables).add(&mut self.ids);
        parts.add(&mut self.last).add(&mut self.last_ts);
        parts.add(&mut self.engines).add(&mut self.tester);
    }

    /// Starts recording calls and results for the linearizability tester.
    pub(super) fn record(&mut self) {
        let now = Sequential {
            version: self.last.version,
            routes: self.last.routes.clone(),
        };
        *self.tester = Some(Arc::new(Tester {
            calls: LinearizabilityTester::new(now),
            interrupted: Vec::new(),
        }));
    }

    /// Clears the [`Met`] flags of the last step, because keeping them would multiply the states.
    pub(super) fn begin_step(&mut self) {
        self.met.set(0);
    }

    pub(super) fn is_wrong(&self, what: Wrong) -> bool {
        *self.wrong & (1 << what as u32) != 0
    }

    pub(super) fn has_met(&self, what: Met) -> bool {
        *self.met & (1 << what as u32) != 0
    }

    pub(super) fn note_wrong(&mut self, what: Wrong, is_wrong: bool) {
        if is_wrong {
            *self.wrong |= 1 << what as u32;
        }
    }

    pub(super) fn note_met(&mut self, what: Met, is_met: bool) {
        if is_met {
            *self.met |= 1 << what as u32;
        }
    }

    /// Checks the change that a node's step made to the store. `intent` is `None` for a bootstrap, which expects an
    /// empty catalog.
    pub(super) fn wrote(&mut self, last: &State, next: &State, intent: Option<&Intent<'_>>) {
        if std::ptr::eq(last.store(), next.store()) {
            return;
        }
        let store = next.store();
        let ts = store.latest_commit_ts(keys::VERSION).unwrap_or(None);
        if ts == last.store().latest_commit_ts(keys::VERSION).unwrap_or(None) {
            return;
        }
        let before = Arc::clone(&self.last);
        let after = Raw::read(store);
        let ts = ts.unwrap_or(0);
        wrong!(
            self,
            VersionStep,
            after.version != before.version + 1,
            "the commit after version {} should be version {}, but the store has version {}",
            before.version,
            before.version + 1,
            after.version
        );
        wrong!(
            self,
            CommitTs,
            ts <= *self.last_ts,
            "version {} should commit after the store's timestamp {}, but commits at timestamp {ts}",
            after.version,
            *self.last_ts
        );
        *self.last_ts = ts.max(*self.last_ts);
        let old = &before.routes[..];
        let new = &after.routes[..];
        let (expected, base) = intent.map_or((0, &[][..]), |it| (it.expected, it.base));
        wrong!(
            self,
            LostSave,
            expected != before.version || base != old,
            "version {} {} is lost: a change of version {expected} {} should be refused, but overwrites it",
            before.version,
            display::table(old),
            display::table(base)
        );
        wrong!(
            self,
            EmptySeed,
            intent.is_none() && new.is_empty(),
            "the bootstrap should leave the catalog unwritten, but saves version {} without routes",
            after.version
        );
        if intent.is_some_and(|intent| intent.splits) {
            for key in PROBES {
                let [was, is] = [old, new].map(|table| owner_in(table, key));
                wrong!(
                    self,
                    Coverage,
                    was != is,
                    "the split should leave key {} with {}, but gives it to {}",
                    display::key(key),
                    display::owner(was),
                    display::owner(is)
                );
            }
        }
        self.note_ids(&before, &after, old, new);
        wrong!(
            self,
            Overlap,
            !is_disjoint(new),
            "version {} should be refused because its routes overlap, but the store commits {}",
            after.version,
            display::table(new)
        );
        if next.settings().level == Level::Two {
            self.note_deltas(next, old, &after, new);
        }
        let at = after.version.saturating_sub(1) as usize;
        let tables = Arc::make_mut(&mut self.tables);
        tables.resize_with(at, Arc::default);
        tables.push(Arc::new(new.to_vec()));
        *self.last = Arc::new(after);
    }

    fn note_ids(&mut self, before: &Raw, after: &Raw, old: &[Route], new: &[Route]) {
        let bit = |route: &Route| 1u64.checked_shl(route.id as u32).unwrap_or(0);
        let came = new
            .iter()
            .filter(|route| old.iter().all(|known| known.id != route.id));
        let came = came.fold(0, |ids, route| ids | bit(route));
        wrong!(
            self,
            ReusedId,
            came & *self.ids != 0,
            "version {} should be refused because it reuses the retired ids {}, but the store commits {}",
            after.version,
            braced(
                (0..64)
                    .filter(|id| (came & *self.ids) >> id & 1 == 1)
                    .map(|id| format!("#{id}"))
            ),
            display::table(new)
        );
        *self.ids |= came;
        let largest = 64 - u64::from(self.ids.leading_zeros());
        let counter = after.next_id.unwrap_or(0);
        let fell = counter < before.next_id.unwrap_or(0);
        wrong!(
            self,
            Counter,
            fell || counter < largest,
            "after version {}, the next route id should be at least {}, but is {counter}",
            after.version,
            largest.max(before.next_id.unwrap_or(0))
        );
    }

    fn note_deltas(&mut self, next: &State, old: &[Route], after: &Raw, new: &[Route]) {
        let store = next.store();
        let floor = get(store, keys::DELTA_FLOOR);
        let floor = floor
            .and_then(|raw| codec::decode_delta_floor(&raw).ok())
            .unwrap_or(0);
        let versions = || floor.max(1)..=after.version;
        let is_missing = |version| get(store, &keys::delta(version)).is_none();
        wrong!(
            self,
            DeltaGap,
            floor == 0,
            "the store has version {}, but its delta log does not record its oldest version",
            after.version
        );
        wrong!(
            self,
            DeltaGap,
            versions().any(is_missing),
            "the delta log should have a delta for each version from {} to {}, but lacks that of version {}",
            versions().start(),
            after.version,
            joined(versions().filter(|version| is_missing(*version)), ", ")
        );
        let Some(record) = get(store, &keys::delta(after.version)) else {
            return;
        };
        let mut table = old.to_vec();
        match codec::decode_delta(&record, next.settings()) {
            Ok(delta) => delta
                .changes
                .iter()
                .for_each(|change| replay(&mut table, change)),
            Err(error) => wrong!(
                self,
                Delta,
                true,
                "the delta of version {} cannot be decoded: {error}",
                after.version
            ),
        }
        let mut new = new.to_vec();
        table.sort();
        new.sort();
        wrong!(
            self,
            Delta,
            table != new,
            "the delta of version {} yields {}, but that version was committed with {}",
            after.version,
            display::table(&table),
            display::table(&new)
        );
    }

    /// Checks a snapshot against the table that was committed as its version.
    pub(super) fn read(&mut self, version: u64, routes: &[Route]) {
        let table = self.table(version).unwrap_or_default();
        wrong!(
            self,
            TornSnapshot,
            table != routes,
            "the client reads version {version} with the routes {}, but that version was committed with {}",
            display::table(routes),
            display::table(table)
        );
    }

    /// Returns the table committed as `version`, or `None` if there is none.
    pub(super) fn table(&self, version: u64) -> Option<&[Route]> {
        let at = version.checked_sub(1)? as usize;
        self.tables.get(at).map(|table| table.as_slice())
    }

    /// Records the new version of a node's engine and checks that it did not decrease. `None` means that the node
    /// crashed.
    pub(super) fn engine(&mut self, node: u8, version: Option<u64>) {
        let engines = Arc::make_mut(&mut self.engines);
        let was = std::mem::replace(&mut engines[usize::from(node)], version.unwrap_or(0));
        wrong!(
            self,
            EngineVersion,
            version.is_some_and(|is| is < was),
            "{} should stay at version {was} or later, but falls to version {}",
            letter(node),
            version.unwrap_or(0)
        );
    }

    /// Records a write from outside the catalog, whose timestamp counts as committed.
    pub(super) fn foreign(&mut self, next: &State) {
        let ts = next.store().last_commit_ts().unwrap_or(0);
        *self.last_ts = ts.max(*self.last_ts);
        *self.last = Arc::new(Raw::read(next.store()));
    }

    /// Forgets the commits that a rollback of the store undid.
    pub(super) fn rolled_back(&mut self, next: &State) {
        *self.last = Arc::new(Raw::read(next.store()));
        Arc::make_mut(&mut self.tables).truncate(self.last.version as usize);
        *self.last_ts = next.store().last_commit_ts().unwrap_or(0);
    }

    pub(super) fn invoked(&mut self, client: u8, op: Op) {
        if let Some(tester) = &mut *self.tester {
            if let Op::Save { expected, .. } = &op {
                describe(Some(LINEARIZABLE), &|| {
                    format!("client {client} begins a save on version {expected}")
                });
            }
            let thread = tester.thread(client);
            // An error makes the history inconsistent.
            let _ = Arc::make_mut(tester).calls.on_invoke(thread, op);
        }
    }

    /// Records that the client's node crashed, so that the outcome of its open call is unknown.
    pub(super) fn interrupted(&mut self, client: u8) {
        if let Some(tester) = &mut *self.tester {
            Arc::make_mut(tester).interrupted.push(client);
        }
    }

    pub(super) fn returned(&mut self, client: u8, ret: Ret) {
        if let Some(tester) = &mut *self.tester {
            describe(Some(LINEARIZABLE), &|| match &ret {
                Ret::Saved(version) => format!("client {client} saves version {version}"),
                Ret::Refused => format!("client {client} is refused"),
                Ret::Snapshot(version, routes) => format!(
                    "client {client} reads version {version} {}",
                    display::table(routes)
                ),
            });
            let thread = tester.thread(client);
            let _ = Arc::make_mut(tester).calls.on_return(thread, ret);
        }
    }

    pub(super) fn is_linearizable(&self) -> bool {
        self.tester
            .as_ref()
            .is_none_or(|tester| tester.calls.is_consistent())
    }
}

/// Applies one change of a delta to a list of routes.
fn replay(table: &mut Vec<Route>, change: &Change) {
    table.retain(|route| route.id != change.route_id);
    table.extend(change.route.clone());
}

/// Returns whether each of [`PROBES`] has the same owner in the engine and in `table`.
pub(super) fn mirrors(engine: &Engine, table: &[Route]) -> bool {
    PROBES.iter().all(|key| {
        let ours = engine.lookup(key).map(|route| (route.group, route.state));
        ours == owner_in(table, key)
    })
}

/// Returns the newest value of a key, whatever the store's last commit timestamp is.
pub(super) fn get(store: &Memory, key: &[u8]) -> Option<Bytes> {
    store.get_at(key, u64::MAX).ok()
}
