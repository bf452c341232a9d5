//! Calls each method of a `RouteTable`, and compares its result with the reference's.

use std::hash::{BuildHasher as _, RandomState};
use std::ops::Bound::{Excluded, Included, Unbounded};

use bytes::Bytes;
use concord_catalog::{Route, RouteTable, TableError};
use concord_model_harness::lockstep::{Comparison, compare};
use concord_model_harness::story;
use concord_model_harness::violation::braced;
use serde::Serialize;

use super::list::{Change, Key, KeyRange, List, owns};
use crate::display;
use crate::oracle::route_flaw;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct Tables {
    pub(super) table: RouteTable,
    #[serde(skip)]
    pub(super) list: List,
}

impl Tables {
    pub(super) fn new(routes: Vec<Route>) -> Self {
        Tables {
            list: List::new(routes.iter()),
            table: RouteTable::new(routes).expect("the routes of a set-up are valid"),
        }
    }

    fn change_table(&mut self, change: Change) -> Result<Vec<Route>, TableError> {
        let table = &mut self.table;
        let route = match change {
            Change::Insert(range, group) => table.insert::<Key>(range, group)?.clone(),
            Change::Split(key) => return Ok(table.split(key)?.map(Route::clone).into()),
            Change::Merge(key) => table.merge(key)?.clone(),
            Change::SetGroup(key, group) => table.set_group(key, group)?.clone(),
            Change::SetState(key, state) => table.set_state(key, state)?.clone(),
            Change::Remove(key) => table.remove(key).ok_or(TableError::NoOwner(key.into()))?,
        };
        Ok(vec![route])
    }

    /// Makes a change, and compares its result.
    pub(super) fn change(&mut self, change: Change) -> Comparison {
        let routes = match self.change_table(change) {
            Ok(routes) => routes,
            Err(error) if self.list.justifies(change, &error) => {
                story::outcome(&"but the call is refused");
                return Ok(());
            }
            Err(error) => return Err(format!("{change:?} is refused, but not because {error}")),
        };
        if let Change::Insert(..) | Change::Split(_) | Change::Merge(_) = change {
            let mut largest = self.list.largest_id;
            for Route { id, .. } in &routes {
                let id_text = |is_new: &bool| {
                    if *is_new {
                        format!("an id above #{largest}, the largest so far")
                    } else {
                        format!("#{id}")
                    }
                };
                compare!("the id of the new route", *id > largest, true, id_text);
                largest = *id;
            }
        }
        let ids = [routes[0].id, routes[routes.len() - 1].id];
        let text = |it: &Option<Vec<_>>| it.as_deref().map_or("a refusal".into(), display::table);
        let expected = self.list.change(change, ids);
        compare!(format!("{change:?}"), Some(routes), expected, text);
        Ok(())
    }

    pub(super) fn compare_routes(&self) -> Comparison {
        let mut routes = self.table.routes();
        for (left, expected) in (1..=self.list.routes().len()).rev().zip(self.list.routes()) {
            compare!("the number of routes left", routes.len(), left);
            let text = |route: &Option<&Route>| braced(route.map(display::route));
            compare!("the next route", routes.next(), Some(expected), text);
        }
        compare!("the end", (routes.len(), routes.next()), (0, None));
        Ok(())
    }

    /// Looks up each of these ascending keys, and then their whole range.
    pub(super) fn compare_keys(&self, keys: &[Key]) -> Comparison {
        for key in keys {
            compare!(
                format!("the route of key {}", display::key(key)),
                self.table.lookup(key),
                self.list.owner(key),
                |route| braced(route.map(display::route))
            );
        }
        self.compare_range((Included(keys[0]), Excluded(keys[keys.len() - 1])))
    }

    fn compare_range(&self, range: KeyRange) -> Comparison {
        compare!(
            format!("the routes in {range:?}"),
            Vec::from_iter(self.table.overlapping::<Key>(range)),
            self.list.overlapping(range),
            |routes| braced(routes.iter().copied().map(display::route))
        );
        Ok(())
    }

    /// Calls the methods that change nothing, with every range of these keys.
    pub(super) fn query(&self, keys: &[Key]) -> Comparison {
        ranges(keys).try_for_each(|range| self.compare_range(range))?;
        let mut visited = Vec::new();
        self.table.routes().for_each(|route| visited.push(route));
        compare!(visited, Vec::from_iter(self.list.routes()));

        let mut stored = Vec::from_iter(self.list.routes().cloned());
        let has_largest_id = List::new(stored.iter()).largest_id == self.list.largest_id;
        let is_equal = RouteTable::new(stored.clone()).is_ok_and(|new| new == self.table);
        compare!("equality with a new table", is_equal, has_largest_id);
        stored.extend((!has_largest_id).then(|| tombstone(self.list.largest_id)));
        let text = json(&self.table);
        compare!("the serialized table", text, json(&stored));
        let loaded = serde_json::from_str::<RouteTable>(&text).ok();
        compare!("the loaded table", loaded.as_ref(), Some(&self.table));
        let hasher = RandomState::new();
        let is_hashed_alike = hasher.hash_one(loaded) == hasher.hash_one(Some(&self.table));
        compare!(is_hashed_alike, true);
        Ok(())
    }

    /// Tries each valid and invalid argument on a copy, and creates tables from damaged lists of the routes.
    pub(super) fn try_arguments(&self, keys: &[Key]) -> Comparison {
        let mut changes = Vec::from_iter(ranges(keys).map(|range| Change::Insert(range, 3)));
        for &key in keys {
            changes.push(Change::Insert((Included(key), Included(key)), 0));
            changes.extend([0, u64::MAX].map(|group| Change::SetGroup(key, group)));
            changes.extend((0..=4).map(|state| Change::SetState(key, state.into())));
        }
        for change in changes {
            let mut copy = self.clone();
            copy.change(change)?;
            copy.compare_routes()?;
            copy.compare_keys(keys)?;
            compare!(copy.table == self.table, copy.list == self.list);
        }
        let text = format!("{:?}", self.table);
        let is_printed = |route| text.contains(&format!("{route:?}"));
        compare!(self.list.routes().all(is_printed), true);

        let mut routes = Vec::from_iter(self.list.routes().cloned());
        routes.reverse();
        let damages: [fn(&mut Route, &Route); 8] = [
            |route, _| route.id = 0,
            |route, other| route.id = other.id,
            |route, _| route.group = 0,
            |route, _| route.state = 4.into(),
            |route, other| route.start = other.start.clone(),
            |route, other| route.end = Some(other.start.clone()),
            |route, other| route.end = Some([&other.start[..], b"\0"].concat().into()),
            |route, _| route.end = None,
        ];
        for at in 0..routes.len() {
            for damage in damages {
                let mut damaged = routes.clone();
                damage(&mut damaged[at], &routes[0]);
                compare_creation(&damaged)?;
            }
        }
        let largest = List::new(routes.iter()).largest_id;
        routes.push(tombstone(largest));
        let loaded = serde_json::from_str::<RouteTable>(&json(&routes));
        compare!("a table whose removed id is in use", loaded.ok(), None);
        Ok(())
    }
}

/// Creates a table from routes that may be invalid, and loads one from their list.
fn compare_creation(routes: &[Route]) -> Comparison {
    let created = RouteTable::new(routes.to_vec());
    let are_valid = routes.iter().all(|route| route_flaw(route).is_none());
    let conflicts = |a: &Route, b: &Route| a.id == b.id || owns(a, &b.start);
    let is_alone = |a: &Route| routes.iter().filter(|b| conflicts(a, b)).count() == 1;
    let names = |error: &TableError, route: &Route| {
        routes.contains(route) && error.to_string().contains(&format!("route {} (", route.id))
    };
    let is_right = match &created {
        Ok(table) => {
            let table = table.clone();
            let list = List::new(routes.iter());
            Tables { table, list }.compare_routes()?;
            are_valid && routes.iter().all(is_alone)
        }
        Err(error @ TableError::Overlap { left, right }) => {
            left != right && owns(left, &right.start) && names(error, left) && names(error, right)
        }
        Err(error @ TableError::DuplicateId { left, right }) => {
            left.id == right.id && left.start < right.start && names(error, left)
        }
        Err(error) => matches!(error, TableError::Invalid(_)) && !are_valid,
    };
    if !is_right {
        let routes = display::table(routes);
        return Err(format!("a table of {routes} should not be {created:?}"));
    }
    let loaded = serde_json::from_str::<RouteTable>(&json(&routes));
    compare!("the loaded table", loaded.ok(), created.ok());
    Ok(())
}

/// Returns the ranges with every kind of bound at these keys. Some are empty or inverted.
fn ranges(keys: &[Key]) -> impl Iterator<Item = KeyRange> {
    let bounds = || {
        let at_keys = keys.iter().flat_map(|key| [Included(*key), Excluded(*key)]);
        at_keys.chain([Unbounded])
    };
    bounds().flat_map(move |start| bounds().map(move |end| (start, end)))
}

/// Returns the last entry of a serialized table that has lost the route with its largest id.
fn tombstone(id: u64) -> Route {
    Route::new(id, Bytes::new(), Some(Bytes::new()), 0)
}

fn json(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("a list of routes has no map")
}
