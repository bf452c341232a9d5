//! A store with the nodes that share it, as one value.

use std::sync::Arc;

use serde::Serialize;

use super::engine::Engine;
use super::message::{Input, Output};
use super::step::StateLayout;
use super::store::Memory;
use super::strategy::Settings;
use super::task::Task;
use crate::machine::Machine;
use crate::map::SortedMap;

/// A store in memory, nodes, and what they are doing. What a step leaves alone is shared with the state
/// before it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct State {
    settings: Settings,
    store: Arc<Memory>,
    checkpoint: Option<Arc<Memory>>,
    /// None is down.
    nodes: Vec<Option<Arc<Node>>>,
}

/// A running node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Node {
    /// What it routes by.
    pub engine: Arc<Engine>,
    /// What it is doing, by the name that the driver gave.
    pub tasks: SortedMap<u8, Task>,
}

impl State {
    /// An empty store, and so many nodes that are down.
    pub fn new(settings: Settings, nodes: u8) -> Self {
        Self {
            settings,
            store: Arc::new(Memory::new(settings.strategies)),
            checkpoint: None,
            nodes: vec![None; usize::from(nodes)],
        }
    }

    /// The store.
    pub fn store(&self) -> &Memory {
        &self.store
    }

    /// What a rollback goes back to.
    pub fn checkpoint(&self) -> Option<&Memory> {
        self.checkpoint.as_deref()
    }

    /// What store and nodes are set to.
    pub const fn settings(&self) -> &Settings {
        &self.settings
    }

    /// A node; none if it is down.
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
