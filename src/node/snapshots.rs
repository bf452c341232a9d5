//! Stores the states of nodes, so that a step need not replay the earlier ones.

use std::fmt::Debug;
use std::hash::Hash;
use std::sync::Arc;

use concord_search::readable;
use foldhash::fast::RandomState;
use indexmap::IndexMap;

use crate::json::{Json, stable_hash};
use crate::step::{Snapshot, Status};

/// A way to save and restore nodes.
pub(crate) trait Snapshots<N>: Send {
    /// Records a node in its status. The node is restored from it if that sets [`Status::state`].
    fn save(&mut self, node: N, status: &mut Status);

    /// Returns the node that was saved in a status.
    fn restore(&self, status: &Status) -> N;
}

/// Returns the readable form of a node.
pub(crate) fn show<N: Debug>(node: &N) -> Json {
    Json::new(readable::unnamed(readable::lossless(|| readable::of(node))))
}

fn sorted_text(node: &dyn Debug) -> Option<Arc<str>> {
    let text = format!("{node:?}");
    let mut has_set = false;
    let sorted = readable::sort_sets(&text, &mut |_, _| has_set = true);
    (has_set && sorted != text).then(|| sorted.into())
}

/// The distinct nodes so far, each with its readable form and its [`Snapshot::sorted_text`].
pub(crate) struct Clones<N>(IndexMap<N, (Json, Option<Arc<str>>), RandomState>);

impl<N> Default for Clones<N> {
    fn default() -> Self {
        Clones(IndexMap::default())
    }
}

impl<N: Clone + Eq + Hash + Debug + Send> Snapshots<N> for Clones<N> {
    fn save(&mut self, node: N, status: &mut Status) {
        let hash = stable_hash(&node);
        // Both branches drop a node, so that a panic in its destructor fails every step that leads to this state.
        let index = if let Some(index) = self.0.get_index_of(&node) {
            drop(node);
            index
        } else {
            drop(N::clone(&node));
            let forms = (show(&node), sorted_text(&node));
            self.0.insert_full(node, forms).0
        };
        let (state, sorted_text) = self.0[index].clone();
        status.state = Some(state);
        status.snapshot = Some(Snapshot {
            index,
            hash,
            sorted_text,
        });
        status.key = None;
    }

    fn restore(&self, status: &Status) -> N {
        let snapshot = status.snapshot.as_ref().expect("`save` sets it");
        let (node, _) = self.0.get_index(snapshot.index).expect("none is removed");
        N::clone(node)
    }
}
