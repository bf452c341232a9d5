//! Registers a model in two crates, so that only its search is optimized.

use std::sync::Arc;

use concord_search::model::{Checkable, SearchCode};

use super::named::Named;
use super::{Budget, VariantOf};
use crate::engine::check::Check;

/// A named model whose search code is compiled, but whose other code is not yet.
///
/// Rust optimizes generic code at the level of the crate that instantiates it. Most of the code that the checker
/// instantiates for a model runs rarely: it applies bounds, and it saves, replays and displays counterexamples. With
/// many model types, create this value in an optimized crate, and convert it to a [`Named`] model in an unoptimized
/// one. The search runs on type-erased states, which compiles faster. It is slower, except for memoized models such as
/// clusters, and its results are the same as with [`model_with`](super::model_with).
///
/// Start each check with [`Check::precompiled`](crate::Check::precompiled) instead of `Check::declared`. In a crate
/// with `opt-level = 0`, convert each value with `into()`.
pub struct Precompiled<M: Checkable> {
    name: &'static str,
    check: Box<dyn Fn(Budget) -> Check<M> + Send + Sync>,
    variants: Vec<VariantOf<M>>,
    code: fn() -> SearchCode<M>,
}

impl<M: Checkable> Precompiled<M> {
    /// Names a check that is built on demand for a budget. `check` should start with [`Check::precompiled`].
    pub fn new(
        name: &'static str,
        check: impl Fn(Budget) -> Check<M> + Send + Sync + 'static,
        variants: Vec<VariantOf<M>>,
    ) -> Self {
        Precompiled {
            name,
            check: Box::new(check),
            variants,
            code: SearchCode::erased,
        }
    }

    /// Returns the model that `derive` makes of this one, under the same name and without variants.
    pub fn map<N: Checkable>(
        self,
        derive: impl Fn(Check<M>) -> Check<N> + Send + Sync + 'static,
    ) -> Precompiled<N> {
        let check = self.check;
        Precompiled::new(self.name, move |budget| derive(check(budget)), Vec::new())
    }

    /// Also compiles the search loop for the model's state type, as [`model_with`](super::model_with) does.
    #[must_use]
    pub fn with_typed_search(self) -> Self {
        Precompiled {
            code: SearchCode::typed,
            ..self
        }
    }
}

impl<M: Checkable> From<Precompiled<M>> for Named {
    fn from(model: Precompiled<M>) -> Self {
        let build = model.check;
        let check = move |budget| {
            let mut check = build(budget);
            check.definition().complete();
            check
        };
        Named::on_demand(model.name, Arc::new(check), model.variants, model.code)
    }
}
