//! A node together with its in-memory disk, as a state machine.

use std::cell::Cell;
use std::sync::Arc;

use concord_base::machine::Machine;
use serde::Serialize;

use super::message::{Input, Output};
use super::node::{Host, Node, Settings};
use super::space::Space;
use super::store::{Disk, Failing, Recording, Write};

/// A node with its disk. Outputs include the disk writes. Each write is synced before later outputs, unless it only
/// updates an interval set or a peer's epoch.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub struct State<S: Space> {
    node: Node<S>,
    disk: Disk<S>,
    failing: Option<Failing>,
}

impl<S: Space> State<S> {
    /// Starts a node without peers on `disk`.
    pub fn new(settings: Arc<Settings<S>>, disk: Disk<S>) -> Self {
        Self {
            node: Node::new(settings),
            disk,
            failing: None,
        }
    }

    /// Returns the node's volatile state.
    pub const fn node(&self) -> &Node<S> {
        &self.node
    }

    /// Returns the disk with all writes applied.
    pub const fn disk(&self) -> &Disk<S> {
        &self.disk
    }

    /// Makes the next put or scan fail.
    pub const fn fail_next(&mut self, failing: Failing) {
        self.failing = Some(failing);
    }
}

impl<S: Space> Machine for State<S> {
    type Input = Input<S>;
    type Output = Output<S>;

    fn step(&mut self, input: Input<S>, outputs: &mut Vec<Output<S>>) {
        let failing = Cell::new(self.failing);
        let mut recorded = RecordingHost {
            storage: Recording {
                disk: &mut self.disk,
                writes: &mut Vec::new(),
                failing: &failing,
            },
            outputs,
        };
        self.node.take(&mut recorded, input);
        recorded.tell_writes();
        self.failing = failing.get();
    }
}

/// A step environment that interleaves the disk's writes with the outputs, in the order of occurrence.
struct RecordingHost<'a, S: Space> {
    storage: Recording<'a, S>,
    outputs: &'a mut Vec<Output<S>>,
}

impl<S: Space> RecordingHost<'_, S> {
    /// Emits the recorded writes, and a sync if peers can observe them. Peers see the pull index, so its changes must
    /// be durable first. A lost seal only repeats a request, and a peer's epoch is lost only together with the ranges
    /// sealed in it.
    fn tell_writes(&mut self) {
        let told = |write: &Write<S>| {
            !matches!(write, Write::SetIntervals { .. } | Write::MeetEpoch { .. })
        };
        let syncs = self.storage.writes.iter().any(told);
        let writes = self.storage.writes.drain(..).map(Output::Write);
        self.outputs.extend(writes);
        self.outputs.extend(syncs.then_some(Output::Sync));
    }
}

impl<'a, S: Space> Host<S> for RecordingHost<'a, S> {
    type Storage = Recording<'a, S>;

    fn storage(&mut self) -> &mut Self::Storage {
        &mut self.storage
    }

    fn emit(&mut self, output: Output<S>) {
        self.tell_writes();
        self.outputs.push(output);
    }
}
