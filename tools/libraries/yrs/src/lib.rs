//! Edits documents of `yrs`, and passes updates between them.

use yrs::updates::decoder::Decode;
use yrs::{Doc, Map, ReadTxn, Transact, TransactionMut, Update, WriteTxn};

/// Runs one transaction, and returns its update.
pub fn edit(doc: &Doc, change: impl FnOnce(&mut TransactionMut)) -> Vec<u8> {
    let mut txn = doc.transact_mut();
    change(&mut txn);
    txn.commit();
    txn.encode_update_v1()
}

/// Applies the updates in this order, each in a transaction of its own.
pub fn deliver(doc: &Doc, updates: &[&[u8]]) {
    for bytes in updates {
        let update = Update::decode_v1(bytes).unwrap();
        doc.transact_mut().apply_update(update).unwrap();
    }
}

/// Gives `to` the difference between the state of `from` and its own state vector.
pub fn sync(from: &Doc, to: &Doc) {
    let known = to.transact().state_vector();
    let difference = from.transact().encode_state_as_update_v1(&known);
    deliver(to, &[&difference]);
}

/// Sets a key of the document's map, and returns the update.
pub fn put(doc: &Doc, key: &str, value: &str) -> Vec<u8> {
    edit(doc, |txn| {
        txn.get_or_insert_map("root").insert(txn, key, value);
    })
}

/// Reads a key of the document's map.
pub fn get(doc: &Doc, key: &str) -> Option<String> {
    let map = doc.get_or_insert_map("root");
    let txn = doc.transact();
    Some(map.get(&txn, key)?.to_string(&txn))
}
