//! A document of nested texts, lists and maps, as an editor uses it: with transactions, batches, undo and redo.

pub mod automerge;
mod document;
pub mod loro;
pub mod yrs;

use concord::crdt::{Convergence, Replicated};
use serde::Deserialize;

pub use document::{Change, Edit, Kind, Value};

/// The encoded updates of one or more transactions.
pub type Updates = Vec<Vec<u8>>;

/// A part of a library's interface that the walks use.
#[derive(Clone, Copy, PartialEq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Feature {
    Undo,
    /// A seeded mistake: the updates of undo and redo are not sent.
    UnsentUndo,
    Transactions,
    Batches,
    GarbageCollection,
    Unicode,
}

/// A library's document with one root container.
pub trait Editor: Sized + 'static {
    fn new(index: usize, root: Kind, features: &[Feature]) -> Self;
    fn read(&self) -> Value;
    /// Applies the edits in one transaction.
    fn edit(&mut self, edits: &[Edit]) -> Updates;
    fn receive(&mut self, updates: &Updates);
    fn merge(updates: Updates) -> Updates;
    /// Returns the whole document.
    fn save(&self) -> Vec<u8>;

    /// Returns those of `Undo` and `Redo` that are possible.
    fn history(&self) -> Vec<Op> {
        Vec::new()
    }

    /// Applies an operation of the [history](Editor::history).
    fn revert(&mut self, _: &Op) -> Updates {
        Vec::new()
    }

    fn collect(&mut self) {}

    /// Loads a saved document into a new one.
    fn load(&mut self, saved: Vec<u8>) {
        self.receive(&vec![saved]);
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Op<E = Edit> {
    Edit(E),
    Undo,
    Redo,
}

impl<E> Op<E> {
    pub fn history(can_undo: bool, can_redo: bool) -> Vec<Self> {
        let ops = [can_undo.then_some(Op::Undo), can_redo.then_some(Op::Redo)];
        ops.into_iter().flatten().collect()
    }
}

pub struct Replica<E> {
    index: usize,
    editor: E,
    sends_undo: bool,
    /// The open transaction. The libraries' own transactions borrow the document, so its edits wait for the commit.
    draft: Option<Draft>,
}

struct Draft {
    value: Value,
    edits: Vec<Edit>,
}

impl<E: Editor> Replica<E> {
    fn begin(&mut self) {
        let value = self.editor.read();
        self.draft = Some(Draft {
            value,
            edits: Vec::new(),
        });
    }

    fn commit(&mut self) -> Option<Updates> {
        let Draft { value, edits } = self.draft.take()?;
        let updates = self.editor.edit(&edits);
        let read = self.editor.read();
        assert!(
            read == value,
            "local edits have the wrong effect: {read:?} instead of {value:?}"
        );
        Some(updates)
    }
}

impl<E: Editor> Replicated for Replica<E> {
    type Op = Op;
    type Message = Updates;
    type Value = Value;

    fn ops(&self, fresh: char) -> Vec<Op> {
        let mut ops = Vec::from_iter(self.value().edits(fresh).into_iter().map(Op::Edit));
        if self.draft.is_none() {
            ops.extend(self.editor.history());
        }
        ops
    }

    fn apply(&mut self, op: &Op) -> Option<Updates> {
        let Op::Edit(edit) = op else {
            let updates = self.editor.revert(op);
            return Some(if self.sends_undo { updates } else { Vec::new() });
        };
        let Some(draft) = &mut self.draft else {
            self.begin();
            self.apply(op);
            return self.commit();
        };
        draft.value.apply(edit);
        draft.edits.push(edit.clone());
        None
    }

    fn receive(&mut self, updates: &Updates) {
        self.editor.receive(updates);
    }

    fn value(&self) -> Value {
        let draft = self.draft.as_ref();
        draft.map_or_else(|| self.editor.read(), |draft| draft.value.clone())
    }
}

/// `syncs` is the number of merged documents, and `reloads` that of saving and loading, which clears the undo stack.
pub fn check<E: Editor>(
    root: Kind,
    features: &[Feature],
    syncs: usize,
    reloads: usize,
) -> Convergence<Replica<E>> {
    let owned = features.to_vec();
    let new = move |index| Replica {
        index,
        editor: E::new(index, root, &owned),
        sends_undo: !owned.contains(&Feature::UnsentUndo),
        draft: None,
    };
    let save = |replica: &Replica<E>| vec![replica.editor.save()];
    let mut check =
        Convergence::new(new.clone())
            .merges(syncs, save)
            .reloads(reloads, move |old| {
                let mut replica = new(old.index);
                replica.editor.load(old.editor.save());
                replica
            });
    if features.contains(&Feature::Transactions) {
        check = check.transactions(Replica::begin, Replica::commit);
    }
    if features.contains(&Feature::Batches) {
        check = check
            .batches(|messages| E::merge(messages.iter().copied().flatten().cloned().collect()));
    }
    if features.contains(&Feature::GarbageCollection) {
        check = check.garbage_collection(|replica| replica.editor.collect());
    }
    check
}
