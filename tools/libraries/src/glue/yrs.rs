//! Shared types of `yrs`.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::hash::Hash;

use concord::crdt::spec::{self, Edit, MapOp};
use concord::crdt::{Convergence, Replicated};
use yrs::types::Attrs;
use yrs::types::text::YChange;
use yrs::updates::decoder::Decode;
use yrs::{
    Any, Array, ArrayRef, Doc, GetString, Map, MapRef, ReadTxn, StateVector, Text, TextRef,
    Transact, Transaction, TransactionMut, Update, XmlFragment, XmlFragmentRef, XmlTextPrelim,
};

use super::{KEYS, RichOp, RichText, item};

const ROOT: &str = "root";

/// A root type of a document.
pub trait Root: 'static {
    type Op: Clone + Eq + Hash + Debug;
    type Value: Clone + Eq + Hash + Debug;

    fn of(doc: &Doc) -> Self;
    fn ops(&self, txn: &Transaction, fresh: char) -> Vec<Self::Op>;
    fn apply(&self, txn: &mut TransactionMut, op: &Self::Op);
    fn value(&self, txn: &Transaction) -> Self::Value;
}

pub struct Replica<T> {
    index: usize,
    doc: Doc,
    root: T,
}

impl<T: Root> Replica<T> {
    fn new(index: usize) -> Self {
        let doc = Doc::with_client_id(index as u64 + 1);
        let root = T::of(&doc);
        Replica { index, doc, root }
    }

    fn changes_since(&self, version: &StateVector) -> Vec<u8> {
        self.doc.transact().encode_state_as_update_v1(version)
    }
}

impl<T: Root> Replicated for Replica<T> {
    type Op = T::Op;
    type Message = Vec<u8>;
    type Value = T::Value;

    fn ops(&self, fresh: char) -> Vec<T::Op> {
        self.root.ops(&self.doc.transact(), fresh)
    }

    fn apply(&mut self, op: &T::Op) -> Option<Vec<u8>> {
        let mut txn = self.doc.transact_mut();
        self.root.apply(&mut txn, op);
        txn.commit();
        Some(txn.encode_update_v1())
    }

    fn receive(&mut self, update: &Vec<u8>) {
        let update = Update::decode_v1(update).unwrap();
        self.doc.transact_mut().apply_update(update).unwrap();
    }

    fn value(&self) -> T::Value {
        self.root.value(&self.doc.transact())
    }
}

/// `syncs` is the number of state-vector exchanges, and `reloads` that of saving and loading.
pub fn check<T: Root>(syncs: usize, reloads: usize) -> Convergence<Replica<T>> {
    let reload = |old: Replica<T>| {
        let mut new = Replica::new(old.index);
        new.receive(&old.changes_since(&StateVector::default()));
        new
    };
    Convergence::new(Replica::<T>::new)
        .deltas(syncs, |from, to| {
            from.changes_since(&to.doc.transact().state_vector())
        })
        .reloads(reloads, reload)
}

pub fn text(syncs: usize, reloads: usize) -> Convergence<Replica<TextRef>> {
    let check = check(syncs, reloads).satisfies(spec::list());
    check.satisfies(spec::non_interleaving())
}

pub fn rich_text(syncs: usize, reloads: usize) -> Convergence<Replica<Formatted>> {
    check(syncs, reloads).satisfies(RichText::list())
}

pub fn array(syncs: usize, reloads: usize) -> Convergence<Replica<ArrayRef>> {
    check(syncs, reloads).satisfies(spec::list())
}

pub fn xml(syncs: usize, reloads: usize) -> Convergence<Replica<XmlFragmentRef>> {
    check(syncs, reloads).satisfies(spec::list())
}

pub fn map(syncs: usize, reloads: usize) -> Convergence<Replica<MapRef>> {
    check(syncs, reloads).satisfies(spec::map())
}

impl Root for TextRef {
    type Op = Edit;
    type Value = String;

    fn of(doc: &Doc) -> Self {
        doc.get_or_insert_text(ROOT)
    }

    fn ops(&self, txn: &Transaction, fresh: char) -> Vec<Edit> {
        Edit::all(self.len(txn) as usize, fresh)
    }

    fn apply(&self, txn: &mut TransactionMut, edit: &Edit) {
        match *edit {
            Edit::Insert(index, item) => self.insert(txn, index as u32, &item.to_string()),
            Edit::Delete(index) => self.remove_range(txn, index as u32, 1),
        }
    }

    fn value(&self, txn: &Transaction) -> String {
        self.get_string(txn)
    }
}

/// Text with the attribute `bold`.
pub struct Formatted(TextRef);

impl Root for Formatted {
    type Op = RichOp;
    type Value = RichText;

    fn of(doc: &Doc) -> Self {
        Formatted(TextRef::of(doc))
    }

    fn ops(&self, txn: &Transaction, fresh: char) -> Vec<RichOp> {
        self.value(txn).ops(fresh)
    }

    fn apply(&self, txn: &mut TransactionMut, op: &RichOp) {
        let (start, end, bold) = match *op {
            RichOp::Edit(edit) => return Root::apply(&self.0, txn, &edit),
            RichOp::Mark(start, end) => (start, end, Any::Bool(true)),
            RichOp::Unmark(start, end) => (start, end, Any::Null),
        };
        let attributes = Attrs::from([("bold".into(), bold)]);
        (self.0).format(txn, start as u32, (end - start) as u32, attributes);
    }

    fn value(&self, txn: &Transaction) -> RichText {
        let mut items = Vec::new();
        for run in self.0.diff(txn, YChange::identity) {
            let bold = run.attributes.as_ref().and_then(|it| it.get("bold"));
            let is_bold = bold == Some(&Any::Bool(true));
            items.extend(run.insert.to_string(txn).chars().map(|it| (it, is_bold)));
        }
        RichText(items)
    }
}

impl Root for ArrayRef {
    type Op = Edit;
    type Value = String;

    fn of(doc: &Doc) -> Self {
        doc.get_or_insert_array(ROOT)
    }

    fn ops(&self, txn: &Transaction, fresh: char) -> Vec<Edit> {
        Edit::all(self.len(txn) as usize, fresh)
    }

    fn apply(&self, txn: &mut TransactionMut, edit: &Edit) {
        match *edit {
            Edit::Insert(index, item) => _ = self.insert(txn, index as u32, item.to_string()),
            Edit::Delete(index) => self.remove(txn, index as u32),
        }
    }

    fn value(&self, txn: &Transaction) -> String {
        self.iter(txn).map(|it| it.to_string(txn)).collect()
    }
}

impl Root for XmlFragmentRef {
    type Op = Edit;
    type Value = String;

    fn of(doc: &Doc) -> Self {
        doc.get_or_insert_xml_fragment(ROOT)
    }

    fn ops(&self, txn: &Transaction, fresh: char) -> Vec<Edit> {
        Edit::all(self.len(txn) as usize, fresh)
    }

    fn apply(&self, txn: &mut TransactionMut, edit: &Edit) {
        match *edit {
            Edit::Insert(index, item) => {
                self.insert(txn, index as u32, XmlTextPrelim::new(item));
            }
            Edit::Delete(index) => self.remove_range(txn, index as u32, 1),
        }
    }

    fn value(&self, txn: &Transaction) -> String {
        self.get_string(txn)
    }
}

impl Root for MapRef {
    type Op = MapOp<&'static str, char>;
    type Value = BTreeMap<&'static str, char>;

    fn of(doc: &Doc) -> Self {
        doc.get_or_insert_map(ROOT)
    }

    fn ops(&self, txn: &Transaction, fresh: char) -> Vec<Self::Op> {
        MapOp::all(KEYS, fresh, &self.value(txn))
    }

    fn apply(&self, txn: &mut TransactionMut, op: &Self::Op) {
        match *op {
            MapOp::Put(key, item) => _ = self.insert(txn, key, item.to_string()),
            MapOp::Remove(key) => _ = self.remove(txn, key),
        }
    }

    fn value(&self, txn: &Transaction) -> Self::Value {
        let entry = |key| Some((key, item(&self.get(txn, key)?.to_string(txn))));
        KEYS.into_iter().filter_map(entry).collect()
    }
}
