//! Containers of `loro`.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::hash::Hash;

use concord::crdt::spec::{self, Edit, MapOp};
use concord::crdt::{Convergence, Replicated};
use loro::{
    ExportMode, LoroDoc, LoroError, LoroMap, LoroMovableList, LoroResult, LoroText, LoroTree,
    LoroTreeError, LoroValue, TextDelta, TreeID, UndoManager,
};

use super::editor::{Feature, Op};
use super::{FIRST_ITEM, KEYS, RichOp, RichText, item};

const ROOT: &str = "root";

/// A root container of a document.
pub trait Root: 'static {
    type Op: Clone + Eq + Hash + Debug;
    type Value: Clone + Eq + Hash + Debug;
    /// The operation that all replicas start with. It leaves more of a small budget for concurrent operations.
    const INITIAL: Option<Self::Op> = None;

    fn of(doc: &LoroDoc) -> Self;
    fn ops(&self, fresh: char) -> Vec<Self::Op>;
    fn apply(&self, op: &Self::Op) -> LoroResult<()>;
    fn value(&self) -> Self::Value;
}

pub struct Replica<T> {
    doc: LoroDoc,
    root: T,
}

impl<T: Root> Replica<T> {
    fn new(doc: LoroDoc, peer: u64) -> Self {
        doc.set_peer_id(peer).unwrap();
        let root = T::of(&doc);
        Replica { doc, root }
    }
}

impl<T: Root> Replicated for Replica<T> {
    type Op = T::Op;
    type Message = Vec<u8>;
    type Value = T::Value;

    fn ops(&self, fresh: char) -> Vec<T::Op> {
        self.root.ops(fresh)
    }

    fn apply(&mut self, op: &T::Op) -> Option<Vec<u8>> {
        let version = self.doc.oplog_vv();
        self.root.apply(op).unwrap();
        self.doc.commit();
        Some(self.doc.export(ExportMode::updates(&version)).unwrap())
    }

    fn receive(&mut self, updates: &Vec<u8>) {
        self.doc.import(updates).unwrap();
    }

    fn value(&self) -> T::Value {
        self.root.value()
    }
}

/// `syncs` is the number of imported snapshots, and `reloads` that of saving and loading. A snapshot omits pending
/// updates, so both need causal delivery.
fn check<T: Root>(syncs: usize, reloads: usize) -> Convergence<Replica<T>> {
    let snapshot = |replica: &Replica<T>| replica.doc.export(ExportMode::Snapshot).unwrap();
    let reload = move |old: Replica<T>| {
        let doc = LoroDoc::from_snapshot(&snapshot(&old)).unwrap();
        Replica::new(doc, old.doc.peer_id())
    };
    Convergence::new(constructor())
        .merges(syncs, snapshot)
        .reloads(reloads, reload)
}

fn constructor<T: Root>() -> impl Fn(usize) -> Replica<T> {
    let initial = T::INITIAL.and_then(|op| Replica::<T>::new(LoroDoc::new(), 0).apply(&op));
    move |index| {
        let mut replica = Replica::new(LoroDoc::new(), index as u64 + 1);
        initial.iter().for_each(|update| replica.receive(update));
        replica
    }
}

/// A replica that may have an undo manager.
pub struct Undoable<T> {
    undo: Option<UndoManager>,
    replica: Replica<T>,
}

impl<T: Root> Replicated for Undoable<T> {
    type Op = Op<T::Op>;
    type Message = Vec<u8>;
    type Value = T::Value;

    fn ops(&self, fresh: char) -> Vec<Self::Op> {
        let edits = self.replica.ops(fresh).into_iter().map(Op::Edit);
        let history = self
            .undo
            .iter()
            .flat_map(|undo| Op::history(undo.can_undo(), undo.can_redo()));
        edits.chain(history).collect()
    }

    fn apply(&mut self, op: &Self::Op) -> Option<Vec<u8>> {
        let version = self.replica.doc.oplog_vv();
        let result = match op {
            Op::Edit(edit) => return self.replica.apply(edit),
            Op::Undo => self.undo.as_mut()?.undo(),
            Op::Redo => self.undo.as_mut()?.redo(),
        };
        // The inverse of a move can form a cycle with a remote move. The manager then changes nothing, as documented.
        if !matches!(
            result,
            Err(LoroError::TreeError(LoroTreeError::CyclicMoveError))
        ) {
            result.unwrap();
        }
        Some(
            self.replica
                .doc
                .export(ExportMode::updates(&version))
                .unwrap(),
        )
    }

    fn receive(&mut self, updates: &Vec<u8>) {
        self.replica.receive(updates);
    }

    fn value(&self) -> T::Value {
        self.replica.value()
    }
}

/// Returns the check of a container, with undo and shallow snapshots if they are among the features.
pub fn undoable<T: Root>(features: &[Feature], syncs: usize) -> Convergence<Undoable<T>> {
    let has_undo = features.contains(&Feature::Undo);
    let open = move |replica: Replica<T>| Undoable {
        undo: has_undo.then(|| UndoManager::new(&replica.doc)),
        replica,
    };
    let new = constructor();
    let check = Convergence::new(move |index| open(new(index))).merges(syncs, |undoable| {
        undoable.replica.doc.export(ExportMode::Snapshot).unwrap()
    });
    if !features.contains(&Feature::GarbageCollection) {
        return check;
    }
    check.garbage_collection(move |undoable| {
        let doc = &undoable.replica.doc;
        *undoable = open(Replica::new(shallow_copy(doc), doc.peer_id()));
    })
}

/// Returns a document without its history.
pub(super) fn shallow_copy(doc: &LoroDoc) -> LoroDoc {
    let snapshot = doc.export(ExportMode::shallow_snapshot(&doc.oplog_frontiers()));
    LoroDoc::from_snapshot(&snapshot.unwrap()).unwrap()
}

pub fn text(syncs: usize, reloads: usize) -> Convergence<Replica<LoroText>> {
    let check = check(syncs, reloads).satisfies(spec::list());
    check.satisfies(spec::non_interleaving())
}

pub fn rich_text(syncs: usize, reloads: usize) -> Convergence<Replica<MarkedText>> {
    check(syncs, reloads).satisfies(RichText::list())
}

pub fn movable_list(syncs: usize, reloads: usize) -> Convergence<Replica<LoroMovableList>> {
    check(syncs, reloads)
}

pub fn map(syncs: usize, reloads: usize) -> Convergence<Replica<LoroMap>> {
    check(syncs, reloads).satisfies(spec::map())
}

pub fn tree(syncs: usize, reloads: usize) -> Convergence<Replica<LoroTree>> {
    check(syncs, reloads)
}

fn item_of(value: &LoroValue) -> char {
    item(value.as_string().unwrap())
}

impl Root for LoroText {
    type Op = Edit;
    type Value = String;

    fn of(doc: &LoroDoc) -> Self {
        doc.get_text(ROOT)
    }

    fn ops(&self, fresh: char) -> Vec<Edit> {
        Edit::all(self.len_unicode(), fresh)
    }

    fn apply(&self, edit: &Edit) -> LoroResult<()> {
        match *edit {
            Edit::Insert(index, item) => self.insert(index, &item.to_string()),
            Edit::Delete(index) => self.delete(index, 1),
        }
    }

    fn value(&self) -> String {
        self.to_string()
    }
}

/// Text with the style `bold`, which expands at its end.
pub struct MarkedText(LoroText);

impl Root for MarkedText {
    type Op = RichOp;
    type Value = RichText;
    const INITIAL: Option<RichOp> = Some(RichOp::Edit(FIRST_ITEM));

    fn of(doc: &LoroDoc) -> Self {
        MarkedText(LoroText::of(doc))
    }

    fn ops(&self, fresh: char) -> Vec<RichOp> {
        self.value().ops(fresh)
    }

    fn apply(&self, op: &RichOp) -> LoroResult<()> {
        match *op {
            RichOp::Edit(edit) => Root::apply(&self.0, &edit),
            RichOp::Mark(start, end) => self.0.mark(start..end, "bold", true),
            RichOp::Unmark(start, end) => self.0.unmark(start..end, "bold"),
        }
    }

    fn value(&self) -> RichText {
        let mut items = Vec::new();
        for run in self.0.to_delta() {
            if let TextDelta::Insert { insert, attributes } = run {
                let bold = attributes.as_ref().and_then(|it| it.get("bold"));
                let is_bold = bold == Some(&LoroValue::Bool(true));
                items.extend(insert.chars().map(|it| (it, is_bold)));
            }
        }
        RichText(items)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ListOp {
    Edit(Edit),
    Set(usize, char),
    Move(usize, usize),
}

impl Root for LoroMovableList {
    type Op = ListOp;
    type Value = String;
    const INITIAL: Option<ListOp> = Some(ListOp::Edit(FIRST_ITEM));

    fn of(doc: &LoroDoc) -> Self {
        doc.get_movable_list(ROOT)
    }

    fn ops(&self, fresh: char) -> Vec<ListOp> {
        let len = self.len();
        let mut ops = Vec::from_iter(Edit::all(len, fresh).into_iter().map(ListOp::Edit));
        for from in 0..len {
            ops.push(ListOp::Set(from, fresh));
            ops.extend(
                (0..len)
                    .filter(|to| *to != from)
                    .map(|to| ListOp::Move(from, to)),
            );
        }
        ops
    }

    fn apply(&self, op: &ListOp) -> LoroResult<()> {
        match *op {
            ListOp::Edit(Edit::Insert(index, item)) => self.insert(index, item.to_string()),
            ListOp::Edit(Edit::Delete(index)) => self.delete(index, 1),
            ListOp::Set(index, item) => self.set(index, item.to_string()),
            ListOp::Move(from, to) => self.mov(from, to),
        }
    }

    fn value(&self) -> String {
        self.to_vec().iter().map(item_of).collect()
    }
}

impl Root for LoroMap {
    type Op = MapOp<&'static str, char>;
    type Value = BTreeMap<&'static str, char>;

    fn of(doc: &LoroDoc) -> Self {
        doc.get_map(ROOT)
    }

    fn ops(&self, fresh: char) -> Vec<Self::Op> {
        MapOp::all(KEYS, fresh, &self.value())
    }

    fn apply(&self, op: &Self::Op) -> LoroResult<()> {
        match *op {
            MapOp::Put(key, item) => self.insert(key, item.to_string()),
            MapOp::Remove(key) => self.delete(key),
        }
    }

    fn value(&self) -> Self::Value {
        let entry = |key| Some((key, item_of(&self.get(key)?.get_deep_value())));
        KEYS.into_iter().filter_map(entry).collect()
    }
}

/// Nodes are numbered in preorder, from 1. The number 0 is the top level.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum TreeOp {
    CreateUnder(usize),
    Delete(usize),
    MoveUnder(usize, usize),
}

/// Returns a node and its descendants in preorder.
fn subtree(tree: &LoroTree, node: Option<TreeID>) -> Vec<Option<TreeID>> {
    let children = tree.children(node).unwrap_or_default().into_iter();
    let below = children.flat_map(|child| subtree(tree, Some(child)));
    [node].into_iter().chain(below).collect()
}

fn outline(tree: &LoroTree, node: Option<TreeID>) -> String {
    let children = tree.children(node).unwrap_or_default().into_iter();
    let texts = children.map(|child| format!("{child}({})", outline(tree, Some(child))));
    Vec::from_iter(texts).join(" ")
}

impl Root for LoroTree {
    type Op = TreeOp;
    type Value = String;
    const INITIAL: Option<TreeOp> = Some(TreeOp::CreateUnder(0));

    fn of(doc: &LoroDoc) -> Self {
        doc.get_tree(ROOT)
    }

    fn ops(&self, _: char) -> Vec<TreeOp> {
        let nodes = subtree(self, None);
        let mut ops = Vec::from_iter((0..nodes.len()).map(TreeOp::CreateUnder));
        for node in 1..nodes.len() {
            let descendants = node..node + subtree(self, nodes[node]).len();
            let parents = (0..nodes.len()).filter(|parent| !descendants.contains(parent));
            ops.push(TreeOp::Delete(node));
            ops.extend(parents.map(|parent| TreeOp::MoveUnder(node, parent)));
        }
        ops
    }

    fn apply(&self, op: &TreeOp) -> LoroResult<()> {
        let nodes = subtree(self, None);
        match *op {
            TreeOp::CreateUnder(parent) => self.create(nodes[parent]).map(drop),
            TreeOp::Delete(node) => self.delete(nodes[node].unwrap()),
            TreeOp::MoveUnder(node, parent) => self.mov(nodes[node].unwrap(), nodes[parent]),
        }
    }

    fn value(&self) -> String {
        outline(self, None)
    }
}
