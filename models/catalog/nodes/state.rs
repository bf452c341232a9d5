//! Holds the store and its nodes in separate [`Part`]s, so that a memoized step depends only on the node that takes it.

use std::sync::Arc;

use concord_catalog::Settings;
use concord_catalog::machine::{Node, StateLayout};
use concord_catalog::store::Memory;
use concord_checker::processes::{Part, Parts};
use serde::Serialize;

/// The store and its nodes, split into [`Part`]s. It runs the code of [`concord_catalog::machine::State`], and has the
/// same `Debug` and JSON forms.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct State {
    settings: Settings,
    store: Part<Arc<Memory>>,
    checkpoint: Part<Option<Arc<Memory>>>,
    nodes: Vec<Part<Option<Arc<Node>>>>,
}

impl State {
    /// Returns a state with an empty store, in which all nodes are down.
    pub(super) fn new(settings: Settings, nodes: usize) -> Self {
        State {
            settings,
            store: Part::default(),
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
