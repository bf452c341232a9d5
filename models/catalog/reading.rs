//! The reading of a catalog node.

use std::fmt::{self, Display};
use std::sync::Arc;

use concord_catalog::Engine;
use concord_catalog::engine::EngineRoute;
use concord_model_harness::view::Reader;

use crate::display::view;

/// A node of the catalog, whose engine holds a copy of the table. It has no routes before its first start. A
/// record of its size is one route.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Catalog(Option<Arc<Engine>>);

/// Records the engine of a node, or that it is down.
pub(crate) fn record(nodes: &mut Reader<'_, Catalog>, node: u8, engine: Option<&Arc<Engine>>) {
    // A crash and a start are always separate steps, so all processes can share a number.
    let reading = nodes.node(node.into(), engine.map(|_| 0));
    if let Some(engine) = engine {
        reading.0 = Some(Arc::clone(engine));
        nodes.set_size(node.into(), engine.routes().len());
    }
}

impl Catalog {
    /// Returns the version of the table, or 0 if the engine has not loaded the catalog.
    #[must_use]
    pub fn version(&self) -> u64 {
        self.0.as_deref().map_or(0, Engine::version)
    }

    /// Returns the routes, sorted by their first keys.
    #[must_use]
    pub fn routes(&self) -> &[EngineRoute] {
        self.0.as_deref().map_or(&[], Engine::routes)
    }

    /// Returns the group that the engine names as the owner of a key.
    #[must_use]
    pub fn owner(&self, key: &[u8]) -> Option<u64> {
        Some(self.0.as_ref()?.lookup(key)?.group)
    }
}

impl Display for Catalog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.as_deref().map_or_else(String::new, view))
    }
}
