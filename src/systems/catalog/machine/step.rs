//! The catalog's transition function: how the store and the nodes handle each input.

use std::num::NonZeroU64;
use std::sync::Arc;

use concord_base::map::SortedMap;

use super::Node;
use super::message::{Input, Output, StoreCall};
use crate::durable::Step;
use crate::engine::{Engine, EngineOptions};
use crate::error::Error;
use crate::settings::Settings;
use crate::store::{CommitAt, Memory, Store};
use crate::task::Task;

/// Access to the fields of a [`State`](super::State), so that a model can store each one separately.
pub trait StateLayout: Sized {
    /// Returns the settings of the store and the nodes.
    fn settings(&self) -> &Settings;

    /// Returns the store.
    fn store_mut(&mut self) -> &mut Arc<Memory>;

    /// Returns the checkpoint of the store that a rollback restores, if any.
    fn checkpoint_mut(&mut self) -> &mut Option<Arc<Memory>>;

    /// Returns the slot of a node, which is empty while the node is down.
    fn node_mut(&mut self, node: u8) -> Option<&mut Option<Arc<Node>>>;

    /// Handles an input, as [`Machine::step`](concord_base::machine::Machine::step) does for a `State`.
    fn apply(&mut self, input: Input, outputs: &mut Vec<Output>) {
        match input {
            Input::Start {
                node,
                default_route,
                threshold,
            } => {
                let options = EngineOptions {
                    default_route,
                    split_threshold: NonZeroU64::new(threshold),
                    ..EngineOptions::default()
                };
                let engine = Engine::new(*self.settings(), options);
                if let Some(node @ None) = self.node_mut(node) {
                    *node = Some(Arc::new(Node {
                        engine: Arc::new(engine),
                        tasks: SortedMap::new(),
                    }));
                }
            }
            Input::Crash { node } => {
                if let Some(node) = self.node_mut(node) {
                    *node = None;
                }
            }
            Input::Begin { node, task, call } => {
                if let Some(node) = running(self, node)
                    && !node.tasks.contains(&task)
                {
                    node.tasks.insert(task, Task::new(call));
                }
            }
            Input::Advance { node, task } => advance(self, node, task, outputs),
            Input::Store(call) => outputs.extend(call_store(self, call).map(Output::Stored)),
            Input::UpdateRoute {
                node,
                start,
                end,
                group,
            } => {
                if let Some(node) = running(self, node) {
                    Arc::make_mut(&mut node.engine).update_route(start, end, group);
                }
            }
        }
    }
}

fn running(core: &mut impl StateLayout, node: u8) -> Option<&mut Node> {
    Some(Arc::make_mut(core.node_mut(node)?.as_mut()?))
}

fn advance(core: &mut impl StateLayout, at: u8, name: u8, outputs: &mut Vec<Output>) {
    // The node leaves its slot so that the store can be borrowed too.
    let Some(mut taken) = core.node_mut(at).and_then(Option::take) else {
        return;
    };
    let (node, settings) = (Arc::make_mut(&mut taken), *core.settings());
    if let Some(task) = node.tasks.remove(&name) {
        let engine = Arc::make_mut(&mut node.engine);
        match task.advance(core.store_mut(), engine, &settings) {
            Step::Next(task) => {
                node.tasks.insert(name, task);
            }
            Step::Done(result) => outputs.push(Output::Done {
                node: at,
                task: name,
                result,
            }),
        }
    }
    if let Some(slot) = core.node_mut(at) {
        *slot = Some(taken);
    }
}

/// Performs a direct call on the store, and returns its result; `None` for a rollback without a checkpoint.
fn call_store(core: &mut impl StateLayout, call: StoreCall) -> Option<Result<(), Error>> {
    let store = core.store_mut();
    Some(match call {
        StoreCall::Put {
            key,
            value,
            commit_ts,
            expire_at,
        } => store.put_at(key, value, commit_ts, expire_at),
        StoreCall::Delete { key, commit_ts } => store.delete_at(key, commit_ts),
        StoreCall::Apply {
            mutations,
            start_ts,
            commit_ts,
        } => {
            let at = CommitAt::Exactly(commit_ts);
            store.apply(&mutations, start_ts, at).map(|_| ())
        }
        StoreCall::Compact { min_ts } => store.compact(min_ts),
        StoreCall::Checkpoint => store.checkpoint().map(|checkpoint| {
            *core.checkpoint_mut() = Some(checkpoint);
        }),
        StoreCall::Rollback => {
            let checkpoint = core.checkpoint_mut().clone()?;
            core.store_mut().rollback(&checkpoint)
        }
    })
}
