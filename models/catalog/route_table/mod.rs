//! `catalog/route_table`: every short sequence of calls on a `RouteTable`, beside a list of routes.

mod keys;
mod list;
mod tables;

use std::ops::Bound::{Excluded, Included, Unbounded};

use concord_catalog::{Route, RouteState, RouteTable};
use concord_checker::registry::Precompiled;
use concord_model_harness::lockstep::{self, Comparison, Pair, SeededBug};
use concord_model_harness::story;
use concord_model_harness::violation::braced;
use concord_search::model::Checkable;
use concord_search::readable;
use keys::{Keys, MANY, NAMES};
use list::{Change, Key};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tables::Tables;

use crate::display;

/// Returns the model `catalog/route_table`.
pub fn model() -> Precompiled<impl Checkable> {
    lockstep::model::<Caller>()
}

/// In an action, the end of a route that has none.
const UNBOUNDED: u8 = u8::MAX;

const EMPTY: &str = "with no route";
/// With their gaps, these routes almost fill one leaf of the table's tree.
const FULL_LEAF: &str = "with 31 routes";
const TWO_LEAVES: &str = "with 32 routes";
const SIMILAR_KEYS: &str = "with one route, for similar keys";
const LAST_IDS: &str = "with one route, and three unused ids";
const THREE_LEVELS: &str = "for thousands of keys";

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Action {
    Insert { start: u8, end: u8 },
    Split(u8),
    Merge(u8),
    Move(u8),
    Fence(u8),
    Remove(u8),
    Query,
    TryArguments,
    ShrinkAndGrow(Order),
}

/// The order in which a series of changes visits the [`MANY`] keys.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Order {
    Ascending,
    Descending,
    Scattered,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
struct Caller {
    tables: Tables,
    keys: Keys,
    /// Whether the caller builds the table anew from its routes before each step.
    is_rebuilt: bool,
}

impl Caller {
    /// Formats the routes that the calls can reach.
    fn route_texts(&self) -> impl Iterator<Item = String> {
        let keys = self.keys.get(NAMES.start)..=self.keys.get(NAMES.end - 1);
        let routes = self.tables.table.overlapping(keys);
        routes.map(display::route)
    }
}

/// Creates a table of the [`MANY`] keys, shrinks it, and lets it grow again. The checker would spend more time on
/// copying and hashing such a table than on its changes, so no state keeps it.
fn shrink_and_grow(order: Order) -> Comparison {
    /// A prime above the number of keys, whose multiples therefore visit each one.
    const STRIDE: usize = 7_919;
    let keys = Vec::from_iter(MANY.iter().map(Vec::as_slice));
    let ranges = (1..).zip(keys.array_windows());
    let ranges = ranges.filter(|(id, _)| id % 100 != 0);
    let routes =
        ranges.map(|(id, &[start, end])| Route::new(id, start.into(), Some(end.into()), 1));
    let mut tables = Tables::new(routes.collect());
    let count = keys.len() - 1;
    for is_growing in [false, true] {
        for step in 0..count {
            let at = match order {
                Order::Ascending => step,
                Order::Descending => count - 1 - step,
                Order::Scattered => step * STRIDE % count,
            };
            let key = keys[at];
            tables.change(if is_growing && tables.list.owner(key).is_some() {
                Change::Split(key)
            } else if is_growing {
                Change::Insert((Included(key), Excluded(keys[at + 1])), 1)
            } else if at % 16 == 1 {
                // The routes that remain keep their leaves from shrinking evenly.
                continue;
            } else if at % 400 < 200 {
                Change::Remove(key)
            } else {
                Change::Merge(key)
            })?;
            tables.compare_keys(&keys[at.saturating_sub(1)..=at + 1])?;
        }
        tables.compare_routes()?;
        tables.compare_keys(&keys)?;
        if !is_growing {
            tables.query(&Keys::Many.named())?;
        }
    }
    Ok(())
}

impl Pair for Caller {
    type Strategies = bool;
    type Action = Action;

    const NAME: &str = "catalog/route_table";
    const STATEMENT: &str = "A route table accepts the same changes as a list of disjoint ranges, finds the same \
                             routes, and gives each new route an id above all that it has had.";
    const WITNESS: (&str, &str) = (
        "largest_id_removed",
        "The route with the largest id was removed.",
    );
    const VARIANTS: &[SeededBug<bool>] = &[SeededBug {
        name: "rebuilt_from_routes",
        statement: "The caller keeps only the routes, and builds a new table from them for each change.",
        seed: |is_rebuilt| *is_rebuilt = true,
    }];
    const SETUPS: &[&str] = &[
        EMPTY,
        FULL_LEAF,
        TWO_LEAVES,
        SIMILAR_KEYS,
        LAST_IDS,
        THREE_LEVELS,
    ];
    const KINDS: &[&str] = &[
        "insert", "split", "merge", "move", "fence", "remove", "query", "series",
    ];
    const STEPS: u8 = 3;
    const RESTRICTIONS: &[&str] = &[
        "the calls use six keys, and a table of thousands of routes only shrinks and grows in a fixed sample of three orders",
        "only the last change of a small table has any group, state and kind of range",
    ];

    fn new(setup: &str, is_rebuilt: bool) -> Result<Self, String> {
        let route =
            |id, start: Key, end: Option<Key>| Route::new(id, start.into(), end.map(Into::into), 1);
        let (keys, routes) = match setup {
            SIMILAR_KEYS => (Keys::Similar, vec![route(1, b"", None)]),
            LAST_IDS => {
                let route = Route {
                    state: RouteState::MigratingSource,
                    parent: Some(u64::MAX - 3),
                    split_at: Some(7),
                    ..route(5, b"\0", Some(b"abcdefh"))
                };
                (Keys::Similar, vec![route])
            }
            THREE_LEVELS => (Keys::Many, Vec::new()),
            _ => (Keys::Letters, Vec::new()),
        };
        let mut caller = Self {
            tables: Tables::new(routes),
            keys,
            is_rebuilt,
        };
        let insertions = match setup {
            FULL_LEAF => 31,
            TWO_LEAVES => 32,
            _ => 0,
        };
        // The middle of the table, where its leaf divides, lies among the keys of the calls.
        for start in (47..).step_by(4).take(insertions) {
            let end = start + 2;
            caller.step(Action::Insert { start, end })?;
        }
        Ok(caller)
    }

    fn actions(&self) -> Vec<Action> {
        use Action::{Fence, Merge, Move, Remove, Split};
        if self.keys == Keys::Many {
            let orders = [Order::Ascending, Order::Descending, Order::Scattered];
            return orders.map(Action::ShrinkAndGrow).into();
        }
        let mut actions = Vec::new();
        for start in NAMES {
            let ends = (start + 1..NAMES.end).chain([UNBOUNDED]);
            actions.extend(ends.map(|end| Action::Insert { start, end }));
            actions.extend([Split, Merge, Move, Fence, Remove].map(|change| change(start)));
        }
        actions.push(Action::Query);
        actions.extend((self.keys == Keys::Similar).then_some(Action::TryArguments));
        actions
    }

    fn kind(action: &Action) -> &'static str {
        match action {
            Action::Insert { .. } => "insert",
            Action::Split(_) => "split",
            Action::Merge(_) => "merge",
            Action::Move(_) => "move",
            Action::Fence(_) => "fence",
            Action::Remove(_) => "remove",
            Action::Query | Action::TryArguments => "query",
            Action::ShrinkAndGrow(_) => "series",
        }
    }

    fn step(&mut self, action: Action) -> Comparison {
        if self.is_rebuilt {
            let routes = self.tables.table.routes().cloned().collect();
            self.tables.table = RouteTable::new(routes).expect("the routes of a table are valid");
        }
        let keys = self.keys;
        let tables = &mut self.tables;
        match action {
            Action::Insert { start, end } => {
                let end = match end {
                    UNBOUNDED => Unbounded,
                    _ => Excluded(keys.get(end)),
                };
                tables.change(Change::Insert((Included(keys.get(start)), end), 1))
            }
            Action::Split(name) => tables.change(Change::Split(keys.get(name))),
            Action::Merge(name) => tables.change(Change::Merge(keys.get(name))),
            Action::Move(name) => tables.change(Change::SetGroup(keys.get(name), 2)),
            Action::Fence(name) => {
                tables.change(Change::SetState(keys.get(name), RouteState::WriteFenced))
            }
            Action::Remove(name) => tables.change(Change::Remove(keys.get(name))),
            Action::Query => tables.query(&keys.named()),
            Action::TryArguments => story::untold(|| tables.try_arguments(&keys.named())),
            Action::ShrinkAndGrow(order) => story::untold(|| shrink_and_grow(order)),
        }?;
        self.tables.compare_routes()?;
        self.tables.compare_keys(&keys.named())
    }

    fn is_witness(&self) -> bool {
        let Tables { table, list } = &self.tables;
        let is_used = |it: &Route| it.id.max(it.parent.unwrap_or(0)) == list.largest_id;
        list.largest_id > 0 && !table.routes().any(is_used)
    }

    fn describe_setup(setup: &str) -> String {
        format!("caller creates a table {setup}")
    }

    fn describe(action: &Action) -> String {
        text(*action, Keys::Letters)
    }

    fn describe_step(&self, action: &Action) -> String {
        text(*action, self.keys)
    }

    fn views(&self) -> Vec<(String, String)> {
        vec![("caller".to_owned(), braced(self.route_texts()))]
    }

    fn displayed(&self) -> Value {
        readable::parts([("routes", self.route_texts().collect())])
    }
}

fn text(action: Action, keys: Keys) -> String {
    let key = |name| display::key(keys.get(name));
    match action {
        Action::Insert { start, end } => {
            let end = (end != UNBOUNDED).then(|| keys.get(end));
            let range = display::range(keys.get(start), end);
            format!("caller inserts the route {range}")
        }
        Action::Split(name) => format!("caller splits the route at key {}", key(name)),
        Action::Merge(name) => format!("caller merges the routes that meet at key {}", key(name)),
        Action::Move(name) => format!("caller moves the route of key {} to group 2", key(name)),
        Action::Fence(name) => format!("caller fences the route of key {}", key(name)),
        Action::Remove(name) => format!("caller removes the route of key {}", key(name)),
        Action::Query => "caller queries, serializes and loads the table".to_owned(),
        Action::TryArguments => "caller tries other arguments on copies of the table".to_owned(),
        Action::ShrinkAndGrow(order) => {
            format!("caller shrinks and grows a large table in {order:?} order").to_lowercase()
        }
    }
}
