//! Updates an engine to the durable table after a split (spec 7), leaving unaffected routes in place.

use std::hash::{Hash, Hasher};
use std::mem;
use std::sync::Arc;

use serde::{Serialize, Serializer};

use super::{Engine, EngineRoute, table};
use crate::derived::Derived;
use crate::error::Error;
use crate::route::Route;
use crate::store::summary::{Halves, TableId};

/// Identifies the durable table that an engine's route list equals, apart from access counts.
#[derive(Clone, Debug)]
pub(super) struct Origin {
    table: TableId,
    /// Whether any route's access count may be non-zero.
    has_loads: bool,
}

/// A route table from the store that the engine is about to validate and install. Equality compares the version and the
/// routes, not their representation.
#[derive(Clone, Debug)]
pub(crate) struct Next {
    version: u64,
    id: TableId,
    routes: Routes,
}

#[derive(Clone, Debug)]
enum Routes {
    Read(Vec<Route>),
    /// A table given as an earlier route list of the engine, which may have access counts, and the splits to apply.
    Split {
        before: Arc<Vec<EngineRoute>>,
        has_loads: bool,
        splits: Vec<Halves>,
    },
}

impl Next {
    /// Creates a table from routes in catalog order.
    pub(crate) const fn read(version: u64, routes: Vec<Route>, id: TableId) -> Self {
        let routes = Routes::Read(routes);
        Self {
            version,
            id,
            routes,
        }
    }

    /// Returns the table's routes, with all access counts at 0.
    fn list(&self) -> Vec<EngineRoute> {
        match &self.routes {
            Routes::Read(routes) => routes.iter().map(EngineRoute::from).collect(),
            Routes::Split { before, splits, .. } => {
                let mut list = before.as_ref().clone();
                change(&mut list, splits, true);
                list
            }
        }
    }
}

impl PartialEq for Next {
    fn eq(&self, other: &Self) -> bool {
        self.version == other.version && self.list() == other.list()
    }
}

impl Eq for Next {}

impl Hash for Next {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.version, self.list()).hash(state);
    }
}

impl Serialize for Next {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (self.version, self.list()).serialize(serializer)
    }
}

impl Engine {
    /// Returns the id of the durable table that the engine's routes equal, if known.
    pub(crate) fn table_id(&self) -> Option<&TableId> {
        self.origin.0.as_ref().map(|origin| &origin.table)
    }

    /// Returns the table that results from applying `splits` to the engine's routes, or `None` if they do not apply.
    pub(crate) fn after(&self, splits: Vec<Halves>, version: u64, id: &TableId) -> Option<Next> {
        let has_loads = self.origin.0.as_ref()?.has_loads;
        are_splits(&self.routes, &splits).then(|| Next {
            version,
            id: id.clone(),
            routes: Routes::Split {
                before: Arc::clone(&self.routes),
                has_loads,
                splits,
            },
        })
    }

    /// Installs `next`, with the same effect as [`Engine::apply_snapshot`] on its version and routes.
    pub(crate) fn take_over(&mut self, next: Next) -> Result<(), Error> {
        let Next {
            version,
            id,
            routes,
        } = next;
        if !self.is_news(version)? {
            return Ok(());
        }
        match routes {
            Routes::Read(routes) => self.apply_snapshot(version, &routes)?,
            Routes::Split {
                mut before,
                has_loads,
                splits,
            } => {
                // Drop this reference, so that an unshared list is changed in place.
                drop(mem::take(&mut self.routes));
                if !has_loads {
                    self.history.note_splits(&before, &splits);
                }
                change(Arc::make_mut(&mut before), &splits, has_loads);
                self.replace(version, before);
            }
        }
        self.origin = Derived::of(Origin {
            table: id,
            has_loads: false,
        });
        Ok(())
    }

    /// Marks that the routes' access counts may become non-zero.
    pub(super) fn loads_change(&mut self) {
        if let Some(origin) = &mut self.origin.0 {
            origin.has_loads = true;
        }
    }
}

/// Replaces each split route with its halves, and resets all access counts if `has_loads` is set.
fn change(list: &mut Vec<EngineRoute>, splits: &[Halves], has_loads: bool) {
    for halves in splits {
        table::split(list, halves);
    }
    if has_loads {
        list.iter_mut().for_each(|route| route.load = 0);
    }
}

/// Returns whether each split applies to a route of this table or to a half of an earlier split.
fn are_splits(routes: &[EngineRoute], splits: &[Halves]) -> bool {
    splits.iter().enumerate().all(|(at, halves)| {
        let [left, right] = halves.as_ref();
        let earlier = || splits[..at].iter().flat_map(|halves| halves.iter());
        let parent = match earlier().find(|half| Some(half.id) == left.parent) {
            Some(half) => Some((Some(half.id), &half.start, &half.end)),
            None => table::owner(routes, &left.start).map(|at| {
                let route = &routes[at];
                (Some(route.id), &route.start, &route.end)
            }),
        };
        parent == Some((left.parent, &left.start, &right.end))
            && earlier().all(|half| half.parent != left.parent)
    })
}
