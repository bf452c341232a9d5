//! Compares route splits on a store that is large enough to keep a summary of its routes with a scan of all route
//! records.

use std::sync::Arc;

use bytes::Bytes;
use concord_systems::catalog::codec::encode_route;
use concord_systems::catalog::durable::Split;
use concord_systems::catalog::store::summary::TableId;
use concord_systems::catalog::store::{CommitAt, Memory, Mutation, Op};
use concord_systems::catalog::strategy::{Children, Fixes, Strategies};
use concord_systems::catalog::{
    Engine, EngineOptions, Error, Level, Route, RouteState, Settings, SplitPlan, Store as _,
    durable, keys,
};
use serde::{Deserialize, Serialize};

use super::display;
use crate::checker::Checkable;
use crate::comparisons::comparison;
use crate::lockstep::{Comparison, Pair, SeededBug, compare};
use crate::registry::Precompiled;

/// Returns the model `catalog/large_store`.
#[inline]
pub fn model() -> Precompiled<impl Checkable> {
    crate::lockstep::model::<LargeStore>()
}

/// The maximum number of recent splits in a store's route summary.
const REMEMBERED: u8 = 64;

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Action {
    /// The node under test splits the first route.
    Split,
    /// Another node splits the first route this number of times.
    RemoteSplits(u8),
    /// A foreign writer commits a batch that resembles a split of the first route.
    Imitate(Difference),
    /// A foreign writer changes the group of the first route.
    Move,
    Access,
    Register,
}

/// The way in which a foreign batch differs from a split.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Difference {
    Gap,
    Shorter,
    OtherParent,
    ReusedId,
    EqualIds,
    Expiring,
    LevelTwo,
    Backdated,
}

impl Difference {
    const fn text(self) -> &'static str {
        match self {
            Self::Gap => "a gap between the children",
            Self::Shorter => "a right child that ends too early",
            Self::OtherParent => "a wrong parent id",
            Self::ReusedId => "a reused route id",
            Self::EqualIds => "one id for both children",
            Self::Expiring => "a record that expires",
            Self::LevelTwo => "a record of level 2",
            Self::Backdated => "an old commit timestamp",
        }
    }
}

/// The state of `catalog/large_store`. A cloned store forgets which engines follow it, so the state holds only the
/// actions, and each step replays them.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct LargeStore {
    settings: Settings,
    history: Vec<Action>,
    /// The number of splits that the summary reports.
    summarized: usize,
}

struct World {
    settings: Settings,
    store: Memory,
    engine: Engine,
    /// The id of the route table after the initial split.
    origin: Option<TableId>,
    /// The splits since `origin`, or `None` once another change has happened.
    splits: Option<Vec<Arc<[Route; 2]>>>,
    is_sound: bool,
    largest_id: u64,
}

fn key(byte: u8) -> Bytes {
    vec![byte].into()
}

/// Turns an unexpected error into a mismatch.
fn ok<T>(result: Result<T, Error>) -> Result<T, String> {
    result.map_err(|error| error.to_string())
}

fn record(route: &Route) -> Result<Bytes, String> {
    let level = if route.split_at.is_none() {
        Level::One
    } else {
        Level::Two
    };
    ok(encode_route(route, &Settings::strict(level)))
}

/// Splits off the last two one-byte keys of a route.
fn halves(parent: &Route, id: u64, split_at: Option<u64>) -> [Route; 2] {
    let middle = key(parent.end.as_ref().map_or(u8::MAX, |end| end[0]) - 2);
    let child = Route {
        id,
        parent: Some(parent.id),
        split_at,
        ..parent.clone()
    };
    [
        Route {
            end: Some(middle.clone()),
            ..child.clone()
        },
        Route {
            id: id + 1,
            start: middle,
            ..child
        },
    ]
}

fn split_text(result: &Result<Split, Error>) -> String {
    match result {
        Ok(split) => format!(
            "{} as version {} at timestamp {}",
            display::table(&[split.left.clone(), split.right.clone()]),
            split.version,
            split.commit_ts
        ),
        Err(error) => format!("the error {}", error.code()),
    }
}

impl World {
    fn new(settings: Settings) -> Result<Self, String> {
        static FILLER: [u8; 32] = [b'x'; 32];
        let route = Route {
            state: RouteState::WriteFenced,
            ..Route::new(1, key(1), Some(key(250)), 1)
        };
        let filler = (0..32).map(|at| Mutation::delete(Bytes::from_static(&FILLER[..=at])));
        let mut batch = Vec::from_iter(filler);
        batch.push(Mutation::put(keys::route(1), record(&route)?));
        let mut store = Memory::default();
        ok(store.apply(&batch, 0, CommitAt::After(0)))?;
        let engine = Engine::new(settings, EngineOptions::default()).with_fixes(Fixes::NONE);
        let mut world = Self {
            settings,
            store,
            engine,
            origin: None,
            splits: None,
            is_sound: true,
            largest_id: 1,
        };
        world.split(true)?;
        world.origin = ok(world.store.table_info(settings.level, 2, None))?.map(|info| info.id);
        world.splits = Some(Vec::new());
        Ok(world)
    }

    fn split(&mut self, is_local: bool) -> Comparison {
        let Self {
            store, settings, ..
        } = self;
        let table = match durable::snapshot(store, settings) {
            Ok(table) => table,
            Err(error) => {
                compare!(SplitPlan::prepare(store, settings, 0, 0, &[]), Err(error));
                return Ok(());
            }
        };
        let parent = table.routes.first().ok_or("the table is empty")?;
        let (commit_ts, version) = (table.read_ts + 1, table.version + 1);
        let split_at = (settings.level == Level::Two).then_some(commit_ts);
        let [left, right] = halves(parent, self.largest_id + 1, split_at);
        self.largest_id = right.id;
        if let Some(splits) = &mut self.splits {
            splits.push(Arc::new([left.clone(), right.clone()]));
        }
        self.splits
            .take_if(|splits| splits.len() > REMEMBERED.into());
        let routes = [&[left.clone(), right.clone()], &table.routes[1..]].concat();
        let mut remote = Engine::new(*settings, EngineOptions::default()).with_fixes(Fixes::NONE);
        let engine = if is_local {
            &mut self.engine
        } else {
            &mut remote
        };
        let mut expected = engine.clone();
        ok(expected.apply_snapshot(version, &routes))?;
        let plan = ok(SplitPlan::prepare(
            store,
            settings,
            table.version,
            parent.id,
            &right.start,
        ))?;
        compare!(
            "the result of a split",
            plan.apply(store, engine, settings),
            Ok(Split {
                commit_ts,
                left,
                right,
                version
            }),
            split_text
        );
        compare!("the engine after a split", *engine, expected, display::view);
        compare!(
            durable::next_route_id(store, settings),
            Ok(self.largest_id + 1)
        );
        Ok(())
    }

    fn imitate(&mut self, parent: &Route, last: u64, difference: Difference) -> Comparison {
        let [mut left, mut right] = halves(parent, self.largest_id + 1, None);
        let (mut expire_at, mut commit_ts) = (0, last + 1);
        match difference {
            Difference::Gap => right.start = key(right.start[0] + 1),
            Difference::Shorter => right.end = Some(key(right.start[0] + 1)),
            Difference::OtherParent => right.parent = None,
            Difference::ReusedId => left.id = self.largest_id,
            Difference::EqualIds => left.id = right.id,
            Difference::Expiring => expire_at = u64::MAX,
            Difference::LevelTwo => right.split_at = Some(1),
            Difference::Backdated => commit_ts = last,
        }
        self.largest_id = right.id;
        self.is_sound &=
            expire_at == 0 && (right.split_at.is_none() || self.settings.level == Level::Two);
        let batch = [
            Mutation::delete(keys::route(parent.id)),
            Mutation::put(keys::route(left.id), record(&left)?),
            Mutation::new(
                keys::route(right.id),
                Op::Put {
                    value: record(&right)?,
                    expire_at,
                },
            ),
        ];
        ok(self.store.apply(&batch, last, CommitAt::Exactly(commit_ts)))?;
        match (&mut self.splits, difference) {
            // The store does not compare the halves with their parent. The engine must.
            (Some(splits), Difference::Shorter | Difference::LevelTwo) => {
                splits.push(Arc::new([left, right]))
            }
            _ => self.splits = None,
        }
        Ok(())
    }

    fn apply(&mut self, action: Action) -> Comparison {
        match action {
            Action::Split => self.split(true)?,
            Action::RemoteSplits(count) => (0..count).try_for_each(|_| self.split(false))?,
            Action::Access => self.engine.record_access(&[249]),
            Action::Register => self.engine.update_route(key(251), None, 3),
            Action::Imitate(difference) => {
                let (first, last) = self.first_route()?;
                self.imitate(&first, last, difference)?;
            }
            Action::Move => {
                let (first, last) = self.first_route()?;
                let moved = Route { group: 2, ..first };
                ok(self
                    .store
                    .put_at(keys::route(moved.id), record(&moved)?, last + 1, 0))?;
                self.splits = None;
            }
        }
        Ok(())
    }

    /// Returns the first route and the last commit timestamp.
    fn first_route(&self) -> Result<(Route, u64), String> {
        let settings = Settings::strict(Level::Two);
        let table = ok(durable::snapshot(&self.store, &settings))?;
        let first = table.routes.into_iter().next();
        Ok((first.ok_or("the table is empty")?, table.read_ts))
    }

    fn observe(&self) -> Comparison {
        let Self {
            store, settings, ..
        } = self;
        let (first, last) = self.first_route()?;
        let splits_at = |ts| {
            ok(store.table_info(settings.level, ts, self.origin.as_ref()))
                .map(|info| info.map(|info| info.splits))
        };
        compare!(splits_at(last)?, self.is_sound.then(|| self.splits.clone()));
        compare!(splits_at(last + 1)?, None);
        if self.is_sound {
            let (route_id, version) = (first.id, ok(durable::version(store))?);
            let prepare =
                |version, key: &[u8]| SplitPlan::prepare(store, settings, version, route_id, key);
            compare!(
                prepare(0, &[2]),
                Err(Error::CatalogConflict { expected: 0 })
            );
            for edge in first.end.iter().chain([&first.start]) {
                compare!(
                    prepare(version, edge),
                    Err(Error::SplitKeyAtBoundary { route_id })
                );
            }
            for outside in [0, u8::MAX] {
                compare!(
                    prepare(version, &[outside]),
                    Err(Error::InvalidSplitKey { route_id })
                );
            }
        }
        Ok(())
    }
}

impl Pair for LargeStore {
    type Strategies = Strategies;
    type Action = Action;

    const NAME: &str = "catalog/large_store";
    const STATEMENT: &str = comparison!(
        "A split that uses the store's route summary returns the same result \
        and engine table as one that scans all routes. The summary lists exactly the splits \
        since the last change of another kind."
    );
    const WITNESS: (&str, &str) = (
        "splits_summarized",
        "The store's route summary lists several splits.",
    );
    const VARIANTS: &[SeededBug<Self::Strategies>] = &[SeededBug {
        name: "children_lose_state",
        statement: "The children of a split do not inherit the parent route's state.",
        seed: |strategies| strategies.children = Children::Active,
    }];
    const SETUPS: &[&str] = &["level_1", "level_2"];
    const KINDS: &[&str] = &["split", "foreign_write", "access", "register"];
    const STEPS: u8 = 2;
    const RESTRICTIONS: &[&str] = &[super::REVISION_ONE];

    fn new(setup: &str, strategies: Strategies) -> Self {
        let level = if setup == "level_1" {
            Level::One
        } else {
            Level::Two
        };
        let settings = Settings {
            strategies,
            ..Settings::strict(level)
        };
        Self {
            settings,
            history: Vec::new(),
            summarized: 0,
        }
    }

    fn actions(&self) -> Vec<Action> {
        use Difference::{
            Backdated, EqualIds, Expiring, Gap, LevelTwo, OtherParent, ReusedId, Shorter,
        };
        // This batch leaves a first route that is too short to split.
        if self.history.contains(&Action::Imitate(EqualIds)) {
            return Vec::new();
        }
        if self.history == [Action::RemoteSplits(REMEMBERED)] {
            return vec![Action::Split];
        }
        let mut actions = vec![
            Action::Split,
            Action::RemoteSplits(2),
            Action::Move,
            Action::Access,
            Action::Register,
        ];
        actions.extend(
            [
                Gap,
                Shorter,
                OtherParent,
                ReusedId,
                EqualIds,
                Expiring,
                LevelTwo,
                Backdated,
            ]
            .map(Action::Imitate),
        );
        actions.extend(
            self.history
                .is_empty()
                .then_some(Action::RemoteSplits(REMEMBERED)),
        );
        actions
    }

    fn kind(action: &Action) -> &'static str {
        match action {
            Action::Split | Action::RemoteSplits(_) => "split",
            Action::Imitate(_) | Action::Move => "foreign_write",
            Action::Access => "access",
            Action::Register => "register",
        }
    }

    fn step(&mut self, action: Action) -> Comparison {
        self.history.push(action);
        let mut world = World::new(self.settings)?;
        self.history
            .iter()
            .try_for_each(|action| world.apply(*action))?;
        self.summarized = world.splits.as_ref().map_or(0, Vec::len);
        world.observe()
    }

    fn describe_setup(setup: &str) -> String {
        let level = setup.replace('_', " ");
        format!("start at {level} with the write-fenced route #1, to be split before the next step")
    }

    fn describe(action: &Action) -> String {
        match action {
            Action::Split => "split the first route".to_owned(),
            Action::RemoteSplits(count) => {
                format!("another node splits the first route {count} times")
            }
            Action::Imitate(how) => {
                format!("a foreign writer imitates a split, with {}", how.text())
            }
            Action::Move => "a foreign writer moves the first route to group 2".to_owned(),
            Action::Access => "record an access".to_owned(),
            Action::Register => "register a route".to_owned(),
        }
    }

    fn displayed(&self) -> serde_json::Value {
        serde_json::json!({"operations": self.history.len(), "summarized splits": self.summarized})
    }

    fn is_witness(&self) -> bool {
        self.summarized > 1
    }
}
