//! History variables for the properties of nodes on one store.

use std::sync::Arc;

use bytes::Bytes;
use concord_catalog::delta::Change;
use concord_catalog::machine::StateLayout as _;
use concord_catalog::store::Memory;
use concord_catalog::{Engine, Level, Route, Settings, Store as _, codec, durable, keys};
use concord_checker::processes::{Part, Parts};
use concord_model_harness::violation::{braced, joined};
use serde::Serialize;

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
    pub(super) last: Part<Arc<Records>>,
    last_ts: Part<u64>,
}

/// The contents of the catalog's records.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub(super) struct Records {
    /// The catalog's version, or 0 if there is no version record.
    pub(super) version: u64,
    pub(super) next_id: Option<u64>,
    /// The routes, or none if a record cannot be decoded.
    pub(super) routes: Vec<Route>,
}

impl Records {
    /// Reads the newest value of each record, whatever the store's last commit timestamp is.
    ///
    /// It trusts the core's decoders, because `catalog/sequences` compares them with a reference.
    pub(super) fn newest(store: &Memory, settings: &Settings) -> Self {
        let next_id = get(store, keys::NEXT_ROUTE_ID);
        Self {
            version: durable::version_at(store, u64::MAX).unwrap_or(0),
            next_id: next_id.and_then(|raw| codec::decode_next_route_id(&raw).ok()),
            routes: durable::routes_at(store, u64::MAX, settings).unwrap_or_default(),
        }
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
    pub(super) fn parts(&mut self, parts: &mut Parts<'_>) {
        parts.add(&mut self.wrong).add(&mut self.met);
        parts.add(&mut self.tables).add(&mut self.ids);
        parts.add(&mut self.last).add(&mut self.last_ts);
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
        // States share their store until a step writes to it.
        if std::ptr::eq(last.store(), next.store()) {
            return;
        }
        let store = next.store();
        // Every commit of the catalog writes the version record, so an unchanged timestamp there means no commit.
        let ts = store.latest_commit_ts(keys::VERSION).unwrap_or(None);
        if ts == last.store().latest_commit_ts(keys::VERSION).unwrap_or(None) {
            return;
        }
        let before = Arc::clone(&self.last);
        let after = Records::newest(store, next.settings());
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
        self.note_ids(&before, &after);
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

    /// Checks that a commit reuses no route id, and leaves the next id above every id that was ever stored.
    fn note_ids(&mut self, before: &Records, after: &Records) {
        let (old, new) = (&before.routes, &after.routes);
        // A set of ids is a mask with one bit for each id, so ids from 64 on are not tracked.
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
        // This is one more than the largest id that was ever stored, or 0 if there was none.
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

    /// Checks that the delta log has no gap after a commit, and that its newest delta turns `old` into `new`.
    fn note_deltas(&mut self, next: &State, old: &[Route], after: &Records, new: &[Route]) {
        let store = next.store();
        // The floor is the oldest version in the log. Versions start at 1, so 0 stands for a missing or unreadable floor.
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
        // A missing delta is a gap, which the checks above cover.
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

    /// Records a write from outside the catalog, whose timestamp counts as committed.
    pub(super) fn foreign(&mut self, next: &State) {
        let ts = next.store().last_commit_ts().unwrap_or(0);
        *self.last_ts = ts.max(*self.last_ts);
        *self.last = Arc::new(Records::newest(next.store(), next.settings()));
    }

    /// Forgets the commits that a rollback of the store undid.
    pub(super) fn rolled_back(&mut self, next: &State) {
        *self.last = Arc::new(Records::newest(next.store(), next.settings()));
        Arc::make_mut(&mut self.tables).truncate(self.last.version as usize);
        *self.last_ts = next.store().last_commit_ts().unwrap_or(0);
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
