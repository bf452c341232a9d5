//! A store and the nodes that share it, as one state machine, in which a model or a test chooses every interleaving.

mod message;
mod step;

use std::sync::Arc;

use concord_base::machine::Machine;
use concord_base::map::SortedMap;
pub use message::{Input, Output, StoreCall};
use serde::Serialize;
pub use step::StateLayout;

use crate::engine::Engine;
use crate::settings::Settings;
use crate::store::Memory;
use crate::task::Task;

/// An in-memory store, its nodes and their operations in progress. A step shares unchanged parts with the previous
/// state.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct State {
    settings: Settings,
    store: Arc<Memory>,
    checkpoint: Option<Arc<Memory>>,
    /// The nodes; `None` while a node is down.
    nodes: Vec<Option<Arc<Node>>>,
}

/// A running node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Node {
    /// The node's routing table.
    pub engine: Arc<Engine>,
    /// The node's operations in progress, by the task number given in `Input::Begin`.
    pub tasks: SortedMap<u8, Task>,
}

impl State {
    /// Creates an empty store and `nodes` nodes, all down.
    pub fn new(settings: Settings, nodes: u8) -> Self {
        Self {
            settings,
            store: Arc::default(),
            checkpoint: None,
            nodes: vec![None; usize::from(nodes)],
        }
    }

    /// Returns the store.
    pub fn store(&self) -> &Memory {
        &self.store
    }

    /// Returns the settings of the store and the nodes.
    pub const fn settings(&self) -> &Settings {
        &self.settings
    }

    /// Returns a node, or `None` if it is down.
    pub fn node(&self, node: u8) -> Option<&Node> {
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
        self.nodes.get_mut(usize::from(node))
    }
}

impl Machine for State {
    type Input = Input;
    type Output = Output;

    fn step(&mut self, input: Input, outputs: &mut Vec<Output>) {
        self.apply(input, outputs);
    }
}
