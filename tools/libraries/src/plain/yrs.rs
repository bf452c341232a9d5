//! Findings in `yrs`.

use yrs::types::text::YChange;
use yrs::types::{Attrs, ToJson};
use yrs::updates::decoder::Decode;
use yrs::{
    Array, Doc, GetString, Map, ReadTxn, Text, Transact, TransactionMut, Update, WriteTxn,
    XmlFragment, XmlTextPrelim,
};

use super::Reads;

fn docs() -> [Doc; 3] {
    [1, 2, 3].map(Doc::with_client_id)
}

/// Runs one transaction, and returns its update.
fn update(doc: &Doc, change: impl FnOnce(&mut TransactionMut)) -> Vec<u8> {
    let mut txn = doc.transact_mut();
    change(&mut txn);
    txn.commit();
    txn.encode_update_v1()
}

fn deliver(doc: &Doc, updates: &[&[u8]]) {
    for bytes in updates {
        let update = Update::decode_v1(bytes).unwrap();
        doc.transact_mut().apply_update(update).unwrap();
    }
}

fn sync(from: &Doc, to: &mut Doc) {
    let known = to.transact().state_vector();
    deliver(to, &[&from.transact().encode_state_as_update_v1(&known)]);
}

/// Two authors insert four items at the front. The third replica receives them in the order 4, 3, 2, 1.
fn four_inserts(insert: fn(&mut TransactionMut, &str), read: fn(&Doc) -> String) -> Reads {
    let [a, b, c] = docs();
    let a1 = update(&a, |txn| insert(txn, "a"));
    let b1 = update(&b, |txn| insert(txn, "i"));
    deliver(&b, &[&a1]);
    let b2 = update(&b, |txn| insert(txn, "j"));
    deliver(&a, &[&b2]);
    let a2 = update(&a, |txn| insert(txn, "b"));
    deliver(&c, &[&a2, &b2, &b1, &a1]);
    deliver(&a, &[&b1]);
    Reads::of([a, c], read, sync)
}

pub fn pending_text() -> Reads {
    four_inserts(
        |txn, item| txn.get_or_insert_text("root").insert(txn, 0, item),
        |doc| doc.get_or_insert_text("root").get_string(&doc.transact()),
    )
}

pub fn pending_array() -> Reads {
    four_inserts(
        |txn, item| _ = txn.get_or_insert_array("root").insert(txn, 0, item),
        |doc| (doc.get_or_insert_array("root").to_json(&doc.transact())).to_string(),
    )
}

pub fn pending_xml() -> Reads {
    four_inserts(
        |txn, item| {
            let fragment = txn.get_or_insert_xml_fragment("root");
            fragment.insert(txn, 0, XmlTextPrelim::new(item));
        },
        |doc| (doc.get_or_insert_xml_fragment("root")).get_string(&doc.transact()),
    )
}

fn put(doc: &Doc, key: &str, item: &str) -> Vec<u8> {
    update(doc, |txn| {
        _ = txn.get_or_insert_map("root").insert(txn, key, item)
    })
}

fn read_map(doc: &Doc) -> [Option<String>; 2] {
    let (map, txn) = (doc.get_or_insert_map("root"), doc.transact());
    ["x", "y"].map(|key| Some(map.get(&txn, key)?.to_string(&txn)))
}

pub fn pending_map() -> Reads {
    let [a, b, c] = docs();
    let (a1, a2) = (put(&a, "x", "a"), put(&a, "y", "b"));
    deliver(&b, &[&a1]);
    let b1 = put(&b, "x", "i");
    deliver(&a, &[&b1]);
    let a3 = put(&a, "x", "c");
    deliver(&c, &[&a3, &b1, &a2, &a1]);
    Reads::of([a, c], read_map, sync)
}

pub fn difference_after_gap() -> Reads {
    let [a, mut b, c] = docs();
    let (a1, a2) = (put(&a, "x", "a"), put(&a, "y", "b"));
    deliver(&b, &[&a1]);
    deliver(&c, &[&a2]);
    sync(&c, &mut b);
    Reads::of([a, b], read_map, sync)
}

pub fn formatting_cleanup() -> Reads {
    let [a, b, _] = docs();
    let (at_a, at_b) = (a.get_or_insert_text("root"), b.get_or_insert_text("root"));
    let a1 = update(&a, |txn| at_a.insert(txn, 0, "a"));
    let a2 = update(&a, |txn| at_a.remove_range(txn, 0, 1));
    let a3 = update(&a, |txn| at_a.insert(txn, 0, "c"));
    deliver(&b, &[&a1]);
    let bold = Attrs::from([("bold".into(), true.into())]);
    let b1 = update(&b, |txn| at_b.format(txn, 0, 1, bold));
    deliver(&a, &[&b1]);
    deliver(&b, &[&a2, &a3]);
    let runs = |doc: &Doc| {
        let (text, txn) = (doc.get_or_insert_text("root"), doc.transact());
        let runs = text.diff(&txn, YChange::identity).into_iter();
        Vec::from_iter(runs.map(|run| (run.insert.to_string(&txn), run.attributes)))
    };
    Reads::of([a, b], runs, sync)
}
