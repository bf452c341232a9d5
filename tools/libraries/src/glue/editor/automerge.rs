//! A nested document of `automerge`, which has neither undo nor garbage collection.

use automerge::transaction::{Transactable, Transaction};
use automerge::{ActorId, Automerge, AutomergeError, ObjId, ObjType, Prop, ROOT, ReadDoc};

use super::{Change, Edit, Editor, Feature, Kind, Updates, Value};
use crate::glue::{KEYS, item};

pub struct Document {
    doc: Automerge,
    root: ObjId,
}

impl Document {
    fn read_object(&self, id: &ObjId) -> Value {
        match self.doc.object_type(id).unwrap() {
            ObjType::Text => Value::Text(self.doc.text(id).unwrap().chars().collect()),
            ObjType::List => {
                let items = (0..self.doc.length(id))
                    .map(|index| self.read_child(id, index.into()).unwrap());
                Value::List(items.collect())
            }
            ObjType::Map | ObjType::Table => Value::map(|key| self.read_child(id, key.into())),
        }
    }

    fn read_child(&self, parent: &ObjId, prop: Prop) -> Option<Value> {
        let (value, id) = self.doc.get(parent, prop).unwrap()?;
        Some(
            value
                .as_str()
                .map_or_else(|| self.read_object(&id), |text| Value::Item(item(text))),
        )
    }
}

impl Editor for Document {
    fn new(index: usize, root: Kind, _: &[Feature]) -> Self {
        // All replicas make the same first change.
        let mut doc = Automerge::new().with_actor(ActorId::from([0]));
        let mut txn = doc.transaction();
        let root = txn.put_object(ROOT, "root", object_type(root)).unwrap();
        txn.commit();
        let doc = doc.with_actor(ActorId::from([index as u8 + 1]));
        Document { doc, root }
    }

    fn read(&self) -> Value {
        self.read_object(&self.root)
    }

    fn edit(&mut self, edits: &[Edit]) -> Updates {
        let heads = self.doc.get_heads();
        let mut txn = self.doc.transaction();
        for edit in edits {
            let target = edit.path.iter().fold(self.root.clone(), |parent, step| {
                child(&txn, &parent, *step)
            });
            apply(&mut txn, &target, edit.change).unwrap();
        }
        txn.commit();
        vec![self.doc.save_after(&heads)]
    }

    fn receive(&mut self, updates: &Updates) {
        for update in updates {
            self.doc.load_incremental(update).unwrap();
        }
    }

    fn merge(updates: Updates) -> Updates {
        vec![updates.concat()]
    }

    fn save(&self) -> Vec<u8> {
        self.doc.save()
    }
}

fn object_type(kind: Kind) -> ObjType {
    match kind {
        Kind::List => ObjType::List,
        Kind::Map => ObjType::Map,
        _ => ObjType::Text,
    }
}

fn child(txn: &Transaction, parent: &ObjId, step: usize) -> ObjId {
    let is_list = txn.object_type(parent).unwrap() == ObjType::List;
    let prop = if is_list {
        Prop::from(step)
    } else {
        Prop::from(KEYS[step])
    };
    txn.get(parent, prop).unwrap().expect("the path exists").1
}

fn apply(txn: &mut Transaction, id: &ObjId, change: Change) -> Result<(), AutomergeError> {
    match change {
        Change::Type(index, item) => txn.splice_text(id, index, 0, &item.to_string()),
        Change::Erase(start, count) => txn.splice_text(id, start, count as isize, ""),
        Change::Insert(index, Kind::Item(item)) => txn.insert(id, index, item.to_string()),
        Change::Insert(index, kind) => txn.insert_object(id, index, object_type(kind)).map(drop),
        Change::Delete(start, count) => (0..count).try_for_each(|_| txn.delete(id, start)),
        Change::Put(key, Kind::Item(item)) => txn.put(id, KEYS[key], item.to_string()),
        Change::Put(key, kind) => txn.put_object(id, KEYS[key], object_type(kind)).map(drop),
        Change::Remove(key) => txn.delete(id, KEYS[key]),
    }
}
