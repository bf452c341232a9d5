//! A nested document of `loro`, with its `UndoManager`.

use loro::{
    Container, ContainerType, ExportMode, LoroDoc, LoroResult, LoroValue, UndoManager,
    ValueOrContainer,
};

use super::{Change, Edit, Editor, Feature, Kind, Op, Updates, Value};
use crate::glue::loro::shallow_copy;
use crate::glue::{KEYS, item};

const ROOT: &str = "root";

pub struct Document {
    undo: Option<UndoManager>,
    doc: LoroDoc,
    kind: Kind,
}

impl Document {
    fn open(doc: LoroDoc, peer: u64, kind: Kind, has_undo: bool) -> Self {
        doc.set_peer_id(peer).unwrap();
        let undo = has_undo.then(|| UndoManager::new(&doc));
        Document { undo, doc, kind }
    }

    fn replace(&mut self, doc: LoroDoc) {
        *self = Document::open(doc, self.doc.peer_id(), self.kind, self.undo.is_some());
    }

    fn root(&self) -> Container {
        match self.kind {
            Kind::List => Container::List(self.doc.get_list(ROOT)),
            Kind::Map => Container::Map(self.doc.get_map(ROOT)),
            _ => Container::Text(self.doc.get_text(ROOT)),
        }
    }

    fn transact(&mut self, change: impl FnOnce(&mut Self)) -> Updates {
        let version = self.doc.oplog_vv();
        change(self);
        self.doc.commit();
        vec![self.doc.export(ExportMode::updates(&version)).unwrap()]
    }
}

impl Editor for Document {
    fn new(index: usize, root: Kind, features: &[Feature]) -> Self {
        Document::open(
            LoroDoc::new(),
            index as u64 + 1,
            root,
            features.contains(&Feature::Undo),
        )
    }

    fn read(&self) -> Value {
        read(ValueOrContainer::Container(self.root()))
    }

    fn edit(&mut self, edits: &[Edit]) -> Updates {
        self.transact(|document| {
            for edit in edits {
                let target = edit.path.iter().fold(document.root(), child);
                apply(&target, edit.change).unwrap();
            }
        })
    }

    fn receive(&mut self, updates: &Updates) {
        match &updates[..] {
            [update] => self.doc.import(update).unwrap(),
            _ => self.doc.import_batch(updates).unwrap(),
        };
    }

    fn merge(updates: Updates) -> Updates {
        updates
    }

    fn save(&self) -> Vec<u8> {
        self.doc.export(ExportMode::Snapshot).unwrap()
    }

    fn history(&self) -> Vec<Op> {
        let undo = self.undo.iter();
        undo.flat_map(|undo| Op::history(undo.can_undo(), undo.can_redo()))
            .collect()
    }

    fn revert(&mut self, op: &Op) -> Updates {
        self.transact(|document| {
            let undo = document.undo.as_mut().unwrap();
            let result = if *op == Op::Undo {
                undo.undo()
            } else {
                undo.redo()
            };
            result.unwrap();
        })
    }

    fn load(&mut self, saved: Vec<u8>) {
        // The undo manager starts afterwards, so that it sees no import of its own peer's operations.
        self.replace(LoroDoc::from_snapshot(&saved).unwrap());
    }

    fn collect(&mut self) {
        self.replace(shallow_copy(&self.doc));
    }
}

fn read(value: ValueOrContainer) -> Value {
    match value {
        ValueOrContainer::Value(LoroValue::String(text)) => Value::Item(item(&text)),
        ValueOrContainer::Container(Container::Text(text)) => {
            Value::Text(text.to_string().chars().collect())
        }
        ValueOrContainer::Container(Container::List(list)) => Value::List(
            (0..list.len())
                .map(|index| read(list.get(index).unwrap()))
                .collect(),
        ),
        ValueOrContainer::Container(Container::Map(map)) => {
            Value::map(|key| map.get(key).map(read))
        }
        other => panic!("no edit has written {other:?}"),
    }
}

fn child(parent: Container, step: &usize) -> Container {
    let child = match parent {
        Container::List(list) => list.get(*step),
        Container::Map(map) => map.get(KEYS[*step]),
        _ => None,
    };
    child.expect("the path exists").into_container().unwrap()
}

fn container(kind: Kind) -> Container {
    Container::new(match kind {
        Kind::List => ContainerType::List,
        Kind::Map => ContainerType::Map,
        _ => ContainerType::Text,
    })
}

fn apply(target: &Container, change: Change) -> LoroResult<()> {
    match (target, change) {
        (Container::Text(text), Change::Type(index, item)) => text.insert(index, &item.to_string()),
        (Container::Text(text), Change::Erase(start, count)) => text.delete(start, count),
        (Container::List(list), Change::Insert(index, Kind::Item(item))) => {
            list.insert(index, item.to_string())
        }
        (Container::List(list), Change::Insert(index, kind)) => {
            list.insert_container(index, container(kind)).map(drop)
        }
        (Container::List(list), Change::Delete(start, count)) => list.delete(start, count),
        (Container::Map(map), Change::Put(key, Kind::Item(item))) => {
            map.insert(KEYS[key], item.to_string())
        }
        (Container::Map(map), Change::Put(key, kind)) => {
            map.insert_container(KEYS[key], container(kind)).map(drop)
        }
        (Container::Map(map), Change::Remove(key)) => map.delete(KEYS[key]),
        _ => unreachable!("a change fits its container"),
    }
}
