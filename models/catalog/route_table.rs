//! `catalog/route_table`: every short sequence of changes of a `RouteTable`, beside a list of ranges.

use std::fmt::{self, Display};
use std::ops::Range;

use concord_catalog::{Route, RouteState, RouteTable};
use concord_checker::registry::Precompiled;
use concord_model_harness::lockstep::{self, Comparison, Pair, SeededBug, compare};
use concord_model_harness::story;
use concord_model_harness::violation::braced;
use concord_search::model::Checkable;
use concord_search::readable;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Returns the model `catalog/route_table`.
pub fn model() -> Precompiled<impl Checkable> {
    lockstep::model::<Tables>()
}

/// The keys of the calls. A key is one byte.
const KEYS: Range<u8> = b'l'..b'r';
/// In the reference, the end of a route that has none.
const UNBOUNDED: u8 = u8::MAX;

const EMPTY: &str = "with no route";
/// With their gaps, these routes almost fill one leaf of the table's tree.
const FULL_LEAF: &str = "with 31 routes";
const TWO_LEAVES: &str = "with 32 routes";

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Action {
    Insert { start: u8, end: u8 },
    Split(u8),
    Merge(u8),
    Move(u8),
    Fence(u8),
    Remove(u8),
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize)]
struct Row {
    start: u8,
    end: u8,
    group: u64,
    state: RouteState,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
struct Tables {
    table: RouteTable,
    /// The reference, in the order of the keys.
    rows: Vec<Row>,
    largest_id: u64,
    /// Whether the caller builds the table anew from its routes before each change.
    is_rebuilt: bool,
}

impl Row {
    /// Returns a route as it is inserted: active, and in group 1. Only a move assigns another group, which is 2.
    const fn new(start: u8, end: u8) -> Self {
        Self {
            start,
            end,
            group: 1,
            state: RouteState::Active,
        }
    }

    fn of(route: &Route) -> Self {
        Self {
            start: route.start[0],
            end: route.end.as_ref().map_or(UNBOUNDED, |end| end[0]),
            group: route.group,
            state: route.state,
        }
    }

    const fn overlaps(self, start: u8, end: u8) -> bool {
        self.start < end && start < self.end
    }
}

impl Display for Row {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} group {}", range(self.start, self.end), self.group)?;
        if self.state != RouteState::Active {
            write!(f, " {:?}", self.state)?;
        }
        Ok(())
    }
}

impl Tables {
    /// Formats the routes that the calls can reach.
    fn route_texts(&self) -> impl Iterator<Item = String> {
        let routes = self.table.overlapping([KEYS.start]..[KEYS.end]);
        routes.map(|route| format!("#{} {}", route.id, Row::of(route)))
    }

    /// Applies a change to the table, and returns the ids of its new routes, or `None` if it is refused.
    fn change_table(&mut self, action: Action) -> Option<Vec<u64>> {
        let table = &mut self.table;
        Some(match action {
            Action::Insert { start, end } if end == UNBOUNDED => {
                vec![table.insert([start].., 1).ok()?.id]
            }
            Action::Insert { start, end } => vec![table.insert([start]..[end], 1).ok()?.id],
            Action::Split(key) => table.split([key]).ok()?.map(|route| route.id).into(),
            Action::Merge(key) => vec![table.merge([key]).ok()?.id],
            Action::Move(key) => table.set_group([key], 2).ok().map(|_| Vec::new())?,
            Action::Fence(key) => {
                table.set_state([key], RouteState::WriteFenced).ok()?;
                Vec::new()
            }
            Action::Remove(key) => table.remove([key]).map(|_| Vec::new())?,
        })
    }

    /// Applies a change to the reference, or returns `None` if it must be refused.
    fn change_rows(&mut self, action: Action) -> Option<()> {
        let rows = &mut self.rows;
        let owner = |key| rows.iter().position(|row| row.overlaps(key, key + 1));
        match action {
            Action::Insert { start, end } => {
                if rows.iter().any(|row| row.overlaps(start, end)) {
                    return None;
                }
                let at = rows.partition_point(|row| row.start < start);
                rows.insert(at, Row::new(start, end));
            }
            Action::Split(key) => {
                let at = owner(key).filter(|at| rows[*at].start < key)?;
                rows.insert(at, rows[at]);
                rows[at].end = key;
                rows[at + 1].start = key;
            }
            Action::Merge(key) => {
                // A merge joins the two routes that meet at `key`. Keys are single bytes, so the left one owns `key - 1`.
                let left = owner(key - 1)?;
                let right = owner(key)?;
                let is_alike =
                    rows[left].group == rows[right].group && rows[left].state == rows[right].state;
                if left == right || !is_alike {
                    return None;
                }
                rows[left].end = rows.remove(right).end;
            }
            Action::Move(key) => {
                let at = owner(key)?;
                rows[at].group = 2;
            }
            Action::Fence(key) => {
                let at = owner(key)?;
                rows[at].state = RouteState::WriteFenced;
            }
            Action::Remove(key) => _ = rows.remove(owner(key)?),
        }
        Some(())
    }
}

impl Pair for Tables {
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
    const SETUPS: &[&str] = &[EMPTY, FULL_LEAF, TWO_LEAVES];
    const KINDS: &[&str] = &["insert", "split", "merge", "move", "fence", "remove"];
    const STEPS: u8 = 3;
    const RESTRICTIONS: &[&str] = &[
        "a key is one byte, and the calls use a few adjacent keys",
        "each new route belongs to group 1, and a route can move only to group 2",
        "a route is either active or fenced",
    ];

    fn new(setup: &str, is_rebuilt: bool) -> Self {
        let mut tables = Self {
            table: RouteTable::new(Vec::new()).expect("no routes are valid"),
            rows: Vec::new(),
            largest_id: 0,
            is_rebuilt,
        };
        let routes = match setup {
            FULL_LEAF => 31,
            TWO_LEAVES => 32,
            _ => 0,
        };
        // The middle of the table, where its leaf divides, lies among the keys of the calls.
        for start in (47..).step_by(4).take(routes) {
            let end = start + 2;
            let inserted = tables.step(Action::Insert { start, end });
            inserted.expect("the ranges are disjoint");
        }
        tables
    }

    fn actions(&self) -> Vec<Action> {
        let mut actions = Vec::new();
        for start in KEYS {
            let ends = (start + 1..KEYS.end).chain([UNBOUNDED]);
            actions.extend(ends.map(|end| Action::Insert { start, end }));
            let changes = [
                Action::Split,
                Action::Merge,
                Action::Move,
                Action::Fence,
                Action::Remove,
            ];
            actions.extend(changes.map(|change| change(start)));
        }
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
        }
    }

    fn step(&mut self, action: Action) -> Comparison {
        if self.is_rebuilt {
            let routes = self.table.routes().cloned().collect();
            self.table = RouteTable::new(routes).expect("the routes of a table are valid");
        }
        let new_ids = self.change_table(action);
        let is_valid = self.change_rows(action).is_some();
        if new_ids.is_none() {
            story::outcome(&"but the call is refused");
        }
        compare!("the call", new_ids.is_some(), is_valid, |is_accepted| {
            if *is_accepted {
                "accepted it"
            } else {
                "refused it"
            }
            .to_owned()
        });
        for id in new_ids.into_iter().flatten() {
            let largest = self.largest_id;
            let id_text = |is_new: &bool| {
                if *is_new {
                    format!("an id above #{largest}, the largest so far")
                } else {
                    format!("#{id}")
                }
            };
            compare!("the id of the new route", id > largest, true, id_text);
            self.largest_id = id;
        }

        let routes = Vec::from_iter(self.table.routes().map(Row::of));
        compare!("the routes", routes, self.rows, braced);
        compare!(
            "the number of routes",
            self.table.routes().len(),
            self.rows.len()
        );
        for key in KEYS {
            let expected = |end| self.rows.iter().filter(move |row| row.overlaps(key, end));
            let owner = self.table.lookup([key]).map(Row::of);
            let name = char::from(key);
            compare!(
                format!("the routes of key {name}"),
                owner.as_ref(),
                expected(key + 1).next(),
                |row| braced(*row)
            );
            let found = Vec::from_iter(self.table.overlapping([key]..=[key + 2]).map(Row::of));
            let expected = Vec::from_iter(expected(key + 3).copied());
            compare!(
                format!("the routes of the three keys from {name}"),
                found,
                expected,
                braced
            );
        }
        Ok(())
    }

    fn is_witness(&self) -> bool {
        self.largest_id > 0 && self.table.routes().all(|it| it.id < self.largest_id)
    }

    fn describe_setup(setup: &str) -> String {
        format!("caller creates a table {setup}")
    }

    fn describe(action: &Action) -> String {
        match *action {
            Action::Insert { start, end } => {
                format!("caller inserts the route {}", range(start, end))
            }
            Action::Split(key) => format!("caller splits the route at key {}", char::from(key)),
            Action::Merge(key) => format!(
                "caller merges the routes that meet at key {}",
                char::from(key)
            ),
            Action::Move(key) => format!(
                "caller moves the route of key {} to group 2",
                char::from(key)
            ),
            Action::Fence(key) => format!("caller fences the route of key {}", char::from(key)),
            Action::Remove(key) => format!("caller removes the route of key {}", char::from(key)),
        }
    }

    fn views(&self) -> Vec<(String, String)> {
        vec![("caller".to_owned(), braced(self.route_texts()))]
    }

    fn displayed(&self) -> Value {
        readable::parts([("routes", self.route_texts().collect())])
    }
}

fn range(start: u8, end: u8) -> String {
    match end {
        UNBOUNDED => format!("[{},∞)", char::from(start)),
        _ => format!("[{},{})", char::from(start), char::from(end)),
    }
}
