//! Objects of `automerge`.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::hash::Hash;
use std::marker::PhantomData;

use automerge::marks::{ExpandMark, Mark};
use automerge::sync::{self, SyncDoc};
use automerge::transaction::{Transactable, Transaction};
use automerge::{ActorId, Automerge, AutomergeError, ObjId, ObjType, ROOT, ReadDoc, ScalarValue};
use concord::crdt::spec::{self, Edit, MapOp};
use concord::crdt::{Convergence, Replicated};

use super::{FIRST_ITEM, KEYS, RichOp, RichText, item};

/// A session that needs more rounds is reported as a panic.
const MAX_ROUNDS: usize = 10;

type Edited = Result<(), AutomergeError>;

/// A way to use one object of a document.
pub trait Object: 'static {
    type Op: Clone + Eq + Hash + Debug;
    type Value: Clone + Eq + Hash + Debug;
    const TYPE: ObjType;
    /// The operation that all replicas start with. It leaves more of a small budget for concurrent operations.
    const INITIAL: Option<Self::Op> = None;

    fn ops(value: &Self::Value, fresh: char) -> Vec<Self::Op>;
    fn apply(txn: &mut Transaction, id: &ObjId, op: &Self::Op) -> Edited;
    fn value(doc: &Automerge, id: &ObjId) -> Self::Value;
}

pub struct Replica<T> {
    doc: Automerge,
    id: ObjId,
    object: PhantomData<T>,
}

impl<T: Object> Replicated for Replica<T> {
    type Op = T::Op;
    type Message = Vec<u8>;
    type Value = T::Value;

    fn ops(&self, fresh: char) -> Vec<T::Op> {
        T::ops(&self.value(), fresh)
    }

    fn apply(&mut self, op: &T::Op) -> Option<Vec<u8>> {
        let heads = self.doc.get_heads();
        let mut txn = self.doc.transaction();
        T::apply(&mut txn, &self.id, op).unwrap();
        txn.commit();
        Some(self.doc.save_after(&heads))
    }

    fn receive(&mut self, changes: &Vec<u8>) {
        self.doc.load_incremental(changes).unwrap();
    }

    fn value(&self) -> T::Value {
        T::value(&self.doc, &self.id)
    }
}

/// `syncs` is the number of sessions of the sync protocol, and `reloads` that of saving and loading.
fn check<T: Object>(syncs: usize, reloads: usize) -> Convergence<Replica<T>> {
    // Replicas must share the change that creates the object.
    let mut base = Automerge::new().with_actor(ActorId::from([0]));
    let mut txn = base.transaction();
    let id = txn.put_object(ROOT, "object", T::TYPE).unwrap();
    if let Some(op) = T::INITIAL {
        T::apply(&mut txn, &id, &op).unwrap();
    }
    txn.commit();
    let new = move |index: usize| Replica {
        doc: base.clone().with_actor(ActorId::from([index as u8 + 1])),
        id: id.clone(),
        object: PhantomData,
    };
    let reload = |old: Replica<T>| {
        let doc = Automerge::load(&old.doc.save()).unwrap();
        let doc = doc.with_actor(old.doc.get_actor().clone());
        Replica { doc, ..old }
    };
    Convergence::new(new)
        .sessions(syncs, |one, other| session([&mut one.doc, &mut other.doc]))
        .reloads(reloads, reload)
}

fn session(docs: [&mut Automerge; 2]) {
    let mut states = [sync::State::new(), sync::State::new()];
    for _ in 0..MAX_ROUNDS {
        let mut is_quiet = true;
        for (from, to) in [(0, 1), (1, 0)] {
            if let Some(message) = docs[from].generate_sync_message(&mut states[from]) {
                let received = docs[to].receive_sync_message(&mut states[to], message);
                received.unwrap();
                is_quiet = false;
            }
        }
        if is_quiet {
            return;
        }
    }
    panic!("the sync protocol did not end within {MAX_ROUNDS} rounds");
}

pub fn text(syncs: usize, reloads: usize) -> Convergence<Replica<Text>> {
    let check = check(syncs, reloads).satisfies(spec::list());
    check.satisfies(spec::non_interleaving())
}

pub fn rich_text(syncs: usize, reloads: usize) -> Convergence<Replica<MarkedText>> {
    check(syncs, reloads).satisfies(RichText::list())
}

pub fn list(syncs: usize, reloads: usize) -> Convergence<Replica<List>> {
    check(syncs, reloads)
}

pub fn map(syncs: usize, reloads: usize) -> Convergence<Replica<Map>> {
    check(syncs, reloads).satisfies(spec::multi_value_map())
}

pub struct Text;

impl Object for Text {
    type Op = Edit;
    type Value = String;
    const TYPE: ObjType = ObjType::Text;

    fn ops(text: &String, fresh: char) -> Vec<Edit> {
        Edit::all(text.chars().count(), fresh)
    }

    fn apply(txn: &mut Transaction, id: &ObjId, edit: &Edit) -> Edited {
        match *edit {
            Edit::Insert(index, item) => txn.splice_text(id, index, 0, &item.to_string()),
            Edit::Delete(index) => txn.splice_text(id, index, 1, ""),
        }
    }

    fn value(doc: &Automerge, id: &ObjId) -> String {
        doc.text(id).unwrap()
    }
}

/// Text with the mark `bold`, which expands at its end.
pub struct MarkedText;

impl Object for MarkedText {
    type Op = RichOp;
    type Value = RichText;
    const TYPE: ObjType = ObjType::Text;
    const INITIAL: Option<RichOp> = Some(RichOp::Edit(FIRST_ITEM));

    fn ops(text: &RichText, fresh: char) -> Vec<RichOp> {
        text.ops(fresh)
    }

    fn apply(txn: &mut Transaction, id: &ObjId, op: &RichOp) -> Edited {
        match *op {
            RichOp::Edit(edit) => Text::apply(txn, id, &edit),
            RichOp::Mark(start, end) => {
                let mark = Mark::new("bold".to_owned(), true, start, end);
                txn.mark(id, mark, ExpandMark::After)
            }
            RichOp::Unmark(start, end) => txn.unmark(id, "bold", start, end, ExpandMark::After),
        }
    }

    fn value(doc: &Automerge, id: &ObjId) -> RichText {
        let marks = doc.marks(id).unwrap();
        let is_bold = |index| marks.iter().any(|it| (it.start..it.end).contains(&index));
        let text = Text::value(doc, id);
        RichText(text.chars().zip((0..).map(is_bold)).collect())
    }
}

/// A list of strings and counters. Its value has the conflicting values of each element.
pub struct List;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ListOp {
    Edit(Edit),
    Put(usize, char),
    PutCounter(usize),
    Increment(usize),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Element {
    Item(char),
    Counter(i64),
}

impl Object for List {
    type Op = ListOp;
    type Value = Vec<Vec<Element>>;
    const TYPE: ObjType = ObjType::List;
    const INITIAL: Option<ListOp> = Some(ListOp::Edit(FIRST_ITEM));

    fn ops(list: &Self::Value, fresh: char) -> Vec<ListOp> {
        let mut ops = Vec::from_iter(Edit::all(list.len(), fresh).into_iter().map(ListOp::Edit));
        for (index, values) in list.iter().enumerate() {
            ops.extend([ListOp::Put(index, fresh), ListOp::PutCounter(index)]);
            // The last value is the winner.
            if let Some(Element::Counter(_)) = values.last() {
                ops.push(ListOp::Increment(index));
            }
        }
        ops
    }

    fn apply(txn: &mut Transaction, id: &ObjId, op: &ListOp) -> Edited {
        match *op {
            ListOp::Edit(Edit::Insert(index, item)) => txn.insert(id, index, item.to_string()),
            ListOp::Edit(Edit::Delete(index)) => txn.delete(id, index),
            ListOp::Put(index, item) => txn.put(id, index, item.to_string()),
            ListOp::PutCounter(index) => txn.put(id, index, ScalarValue::counter(0)),
            ListOp::Increment(index) => txn.increment(id, index, 1),
        }
    }

    fn value(doc: &Automerge, id: &ObjId) -> Self::Value {
        let element = |(value, _): (automerge::Value, ObjId)| match value.as_str() {
            Some(text) => Element::Item(item(text)),
            None => Element::Counter(value.as_i64().unwrap()),
        };
        let values = |index| doc.get_all(id, index).unwrap().into_iter().map(element);
        (0..doc.length(id))
            .map(|index| values(index).collect())
            .collect()
    }
}

/// A map of strings. Its value has the conflicting values of each key.
pub struct Map;

impl Object for Map {
    type Op = MapOp<&'static str, char>;
    type Value = BTreeMap<&'static str, BTreeSet<char>>;
    const TYPE: ObjType = ObjType::Map;

    fn ops(map: &Self::Value, fresh: char) -> Vec<Self::Op> {
        MapOp::all(KEYS, fresh, map)
    }

    fn apply(txn: &mut Transaction, id: &ObjId, op: &Self::Op) -> Edited {
        match *op {
            MapOp::Put(key, item) => txn.put(id, key, item.to_string()),
            MapOp::Remove(key) => txn.delete(id, key),
        }
    }

    fn value(doc: &Automerge, id: &ObjId) -> Self::Value {
        let entry = |key| {
            let values = doc.get_all(id, key).unwrap().into_iter();
            let items = BTreeSet::from_iter(values.map(|it| item(it.0.as_str().unwrap())));
            (!items.is_empty()).then_some((key, items))
        };
        KEYS.into_iter().filter_map(entry).collect()
    }
}
