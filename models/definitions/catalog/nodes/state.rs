//! Holds the store and its nodes in separate [`Part`]s, so that a memoized step depends only on the node that takes it.

use std::fmt;
use std::sync::Arc;

use concord_systems::catalog::Settings;
use concord_systems::catalog::machine::{Node, StateLayout};
use concord_systems::catalog::store::Memory;
use concord_systems::catalog::strategy::Fixes;
use serde::Serialize;

use crate::processes::{Part, Parts};

/// The store and its nodes, split into [`Part`]s. It runs the code of [`concord_systems::catalog::machine::State`], and has the
/// same `Debug` and JSON forms.
#[derive(Clone, PartialEq, Eq, Hash, Serialize)]
pub(super) struct State {
    settings: Settings,
    #[serde(skip)]
    fixes: Fixes,
    store: Part<Arc<Memory>>,
    checkpoint: Part<Option<Arc<Memory>>>,
    nodes: Vec<Part<Option<Arc<Node>>>>,
}

/// Omits the fixes, because logs are compared with this text.
impl fmt::Debug for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("State")
            .field("settings", &self.settings)
            .field("store", &self.store)
            .field("checkpoint", &self.checkpoint)
            .field("nodes", &self.nodes)
            .finish()
    }
}

impl State {
    /// Returns a state with an empty store, in which all nodes are down.
    pub(super) fn new(settings: Settings, fixes: Fixes, nodes: usize) -> Self {
        State {
            settings,
            fixes,
            store: Part::new(Arc::new(Memory::with_defects(settings.strategies))),
            checkpoint: Part::default(),
            nodes: vec![Part::default(); nodes],
        }
    }

    pub(super) fn parts(&mut self, parts: &mut Parts<'_>) {
        parts.add(&mut self.store).add(&mut self.checkpoint);
        parts.add_all(&mut self.nodes);
    }

    pub(super) fn store(&self) -> &Memory {
        &self.store
    }

    pub(super) fn checkpoint(&self) -> Option<&Memory> {
        self.checkpoint.as_deref()
    }

    /// Returns a node, unless it is down.
    pub(super) fn node(&self, node: u8) -> Option<&Node> {
        self.nodes.get(usize::from(node))?.as_deref()
    }
}

impl StateLayout for State {
    fn settings(&self) -> &Settings {
        &self.settings
    }

    fn fixes(&self) -> Fixes {
        self.fixes
    }

    fn store_mut(&mut self) -> &mut Arc<Memory> {
        &mut self.store
    }

    fn checkpoint_mut(&mut self) -> &mut Option<Arc<Memory>> {
        &mut self.checkpoint
    }

    fn node_mut(&mut self, node: u8) -> Option<&mut Option<Arc<Node>>> {
        Some(self.nodes.get_mut(usize::from(node))?)
    }
}
