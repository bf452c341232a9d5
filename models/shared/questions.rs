//! The description of a subject that users' questions need.

use concord_checker::registry::{Named, Precompiled};
use concord_search::model::Checkable;

use crate::entry::sampled;
use crate::view::model::{self, Properties};
use crate::view::{Event, Observable, Reading};
use crate::world::walks::Sample;

/// The models, the faults and the fairness of a subject.
#[derive(Clone)]
pub struct Subject<R> {
    /// Returns the search and the walks.
    pub models: fn(&Properties<R>) -> [Named; 2],
    /// Each event that a property may have to rule out, with the budgets of the search that allow it.
    pub faults: &'static [(Event, &'static [&'static str])],
    /// Each budget whose fault needs another bound, with that bound and its least value.
    pub needs: &'static [(&'static str, &'static str, u64)],
    pub fairness: &'static str,
}

/// Returns the search and the walks of a subject, with the user's properties.
pub fn named<R: Reading>(
    search: Precompiled<impl Observable<Reading = R>>,
    Sample { model, walks }: Sample<impl Observable<Reading = R>>,
    properties: &Properties<R>,
) -> [Named; 2] {
    let search = Named::from(observed(search, properties.clone()));
    let model = observed(model, properties.clone());
    [
        search.with_summary("Searches a small cluster of the current core with faults."),
        sampled(Sample { model, walks }),
    ]
}

fn observed<M: Observable>(
    model: Precompiled<M>,
    properties: Properties<M::Reading>,
) -> Precompiled<impl Checkable> {
    model.map(move |check| model::check(check, properties.clone()))
}
