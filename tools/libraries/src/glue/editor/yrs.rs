//! A nested document of `yrs`, with its `UndoManager`.

use std::sync::mpsc::{self, Receiver};

use yrs::undo;
use yrs::updates::decoder::Decode;
use yrs::{
    Any, Array, ArrayPrelim, Doc, GetString, In, Map, MapPrelim, Out, ReadTxn, StateVector, Text,
    TextPrelim, Transact, TransactionMut, UndoManager, Update,
};

use super::{Change, Edit, Editor, Feature, Kind, Op, Updates, Value};
use crate::glue::{KEYS, item};

const ROOT: &str = "root";
/// The origin of transactions that the undo manager does not track.
const UNTRACKED: &str = "untracked";

pub struct Document {
    undo: Option<UndoManager>,
    root: Out,
    doc: Doc,
    updates: Receiver<Vec<u8>>,
}

impl Editor for Document {
    fn new(index: usize, root: Kind, features: &[Feature]) -> Self {
        let mut options = yrs::Options::with_client_id(yrs::ClientID::new(index as u64 + 1));
        options.skip_gc = features.contains(&Feature::GarbageCollection);
        let doc = Doc::with_options(options);
        let root = match root {
            Kind::List => Out::YArray(doc.get_or_insert_array(ROOT)),
            Kind::Map => Out::YMap(doc.get_or_insert_map(ROOT)),
            _ => Out::YText(doc.get_or_insert_text(ROOT)),
        };
        let (sender, updates) = mpsc::channel();
        let observed = doc.observe_update_v1("outbox", move |txn, event| {
            if txn.origin() != Some(&UNTRACKED.into()) {
                _ = sender.send(event.update.clone());
            }
        });
        observed.unwrap();
        let undo = features
            .contains(&Feature::Undo)
            .then(|| undo_manager(&doc, &root));
        Document {
            undo,
            root,
            doc,
            updates,
        }
    }

    fn read(&self) -> Value {
        read(&self.root, &self.doc.transact())
    }

    fn edit(&mut self, edits: &[Edit]) -> Updates {
        let mut txn = self.doc.transact_mut();
        for edit in edits {
            let target = edit.path.iter().fold(self.root.clone(), |parent, step| {
                child(&parent, *step, &txn)
            });
            apply(&target, edit.change, &mut txn);
        }
        drop(txn);
        self.updates.try_iter().collect()
    }

    fn receive(&mut self, updates: &Updates) {
        for update in updates {
            let update = Update::decode_v1(update).unwrap();
            self.doc
                .transact_mut_with(UNTRACKED)
                .apply_update(update)
                .unwrap();
        }
    }

    fn merge(updates: Updates) -> Updates {
        vec![yrs::merge_updates_v1(updates).unwrap()]
    }

    fn save(&self) -> Vec<u8> {
        self.doc
            .transact()
            .encode_state_as_update_v1(&StateVector::default())
    }

    fn history(&self) -> Vec<Op> {
        let undo = self.undo.iter();
        undo.flat_map(|undo| Op::history(undo.can_undo(), undo.can_redo()))
            .collect()
    }

    fn revert(&mut self, op: &Op) -> Updates {
        let undo = self.undo.as_mut().unwrap();
        if *op == Op::Undo {
            undo.undo_blocking();
        } else {
            undo.redo_blocking();
        }
        self.updates.try_iter().collect()
    }

    fn collect(&mut self) {
        self.doc.transact_mut_with(UNTRACKED).gc(None);
    }
}

fn undo_manager(doc: &Doc, root: &Out) -> UndoManager {
    // Otherwise the real clock decides which transactions form one step.
    let mut undo = UndoManager::with_options(undo::Options {
        capture_timeout_millis: 0,
        ..undo::Options::default()
    });
    match root {
        Out::YArray(array) => undo.expand_scope(doc, array),
        Out::YMap(map) => undo.expand_scope(doc, map),
        Out::YText(text) => undo.expand_scope(doc, text),
        _ => unreachable!("the root is a container"),
    }
    undo
}

fn read(value: &Out, txn: &impl ReadTxn) -> Value {
    match value {
        Out::YText(text) => Value::Text(text.get_string(txn).chars().collect()),
        Out::YArray(array) => Value::List(array.iter(txn).map(|child| read(&child, txn)).collect()),
        Out::YMap(map) => Value::map(|key| Some(read(&map.get(txn, key)?, txn))),
        other => Value::Item(item(&other.clone().to_string(txn))),
    }
}

fn child(parent: &Out, step: usize, txn: &TransactionMut) -> Out {
    let child = match parent {
        Out::YArray(array) => array.get(txn, step as u32),
        Out::YMap(map) => map.get(txn, KEYS[step]),
        _ => None,
    };
    child.expect("the path exists")
}

fn prelim(kind: Kind) -> In {
    match kind {
        Kind::Item(item) => In::Any(Any::from(item.to_string())),
        Kind::Text => TextPrelim::new("").into(),
        Kind::List => ArrayPrelim::default().into(),
        Kind::Map => MapPrelim::default().into(),
    }
}

/// Returns the number of bytes in the first characters of a text. By default, yrs counts bytes.
fn offset(text: &str, characters: usize) -> u32 {
    text.chars()
        .take(characters)
        .map(char::len_utf8)
        .sum::<usize>() as u32
}

fn apply(target: &Out, change: Change, txn: &mut TransactionMut) {
    match (target, change) {
        (Out::YText(text), Change::Type(index, item)) => {
            let index = offset(&text.get_string(txn), index);
            text.insert(txn, index, &item.to_string());
        }
        (Out::YText(text), Change::Erase(start, count)) => {
            let [start, end] =
                [start, start + count].map(|index| offset(&text.get_string(txn), index));
            text.remove_range(txn, start, end - start);
        }
        (Out::YArray(array), Change::Insert(index, kind)) => {
            _ = array.insert(txn, index as u32, prelim(kind))
        }
        (Out::YArray(array), Change::Delete(start, count)) => {
            array.remove_range(txn, start as u32, count as u32)
        }
        (Out::YMap(map), Change::Put(key, kind)) => _ = map.insert(txn, KEYS[key], prelim(kind)),
        (Out::YMap(map), Change::Remove(key)) => _ = map.remove(txn, KEYS[key]),
        _ => unreachable!("a change fits its container"),
    }
}
