//! An update stays pending after its predecessors have arrived, in text, arrays, XML fragments and maps.
//!
//! In each case, the author's read is right. The third replica has the same updates, and should read the same value.

use yrs::types::ToJson;
use yrs::{
    Array, Doc, GetString, Text, Transact, TransactionMut, WriteTxn, XmlFragment, XmlTextPrelim,
};
use yrs_findings::{deliver, edit, get, put};

/// Lets two authors insert four items at the front of a sequence. Returns an author that has all four updates, and a
/// third replica that has received them in reverse.
fn four_inserts(insert: fn(&mut TransactionMut, &str)) -> [Doc; 2] {
    let [a, b, c] = [1, 2, 3].map(Doc::with_client_id);
    let a1 = edit(&a, |txn| insert(txn, "a"));
    let b1 = edit(&b, |txn| insert(txn, "i"));
    deliver(&b, &[&a1]);
    let b2 = edit(&b, |txn| insert(txn, "j"));
    deliver(&a, &[&b2]);
    let a2 = edit(&a, |txn| insert(txn, "b"));
    deliver(&a, &[&b1]);
    deliver(&c, &[&a2, &b2, &b1, &a1]);
    [a, c]
}

fn text() {
    let docs = four_inserts(|txn, item| txn.get_or_insert_text("root").insert(txn, 0, item));
    let reads = docs.map(|doc| doc.get_or_insert_text("root").get_string(&doc.transact()));
    assert_eq!(reads, ["bjai", "ai"]);
}

fn array() {
    let docs = four_inserts(|txn, item| {
        txn.get_or_insert_array("root").insert(txn, 0, item);
    });
    let reads = docs.map(|doc| {
        let array = doc.get_or_insert_array("root");
        array.to_json(&doc.transact()).to_string()
    });
    assert_eq!(reads, ["[b, j, a, i]", "[a, i]"]);
}

fn xml_fragment() {
    let docs = four_inserts(|txn, item| {
        let fragment = txn.get_or_insert_xml_fragment("root");
        fragment.insert(txn, 0, XmlTextPrelim::new(item));
    });
    let reads = docs.map(|doc| {
        let fragment = doc.get_or_insert_xml_fragment("root");
        fragment.get_string(&doc.transact())
    });
    assert_eq!(reads, ["bjai", "ai"]);
}

fn map() {
    let [a, b, c] = [1, 2, 3].map(Doc::with_client_id);
    let a1 = put(&a, "x", "a");
    let a2 = put(&a, "y", "b");
    deliver(&b, &[&a1]);
    let b1 = put(&b, "x", "i");
    deliver(&a, &[&b1]);
    let a3 = put(&a, "x", "c");
    deliver(&c, &[&a3, &b1, &a2, &a1]);
    assert_eq!(get(&a, "x").as_deref(), Some("c"));
    assert_eq!(get(&c, "x"), None);
}

fn main() {
    text();
    array();
    xml_fragment();
    map();
    println!("reproduced: a replica that has received all updates does not show all of them");
}
