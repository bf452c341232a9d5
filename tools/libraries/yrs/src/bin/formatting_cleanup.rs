//! Two replicas exchange the updates of all their edits in causal order, and a character is bold at only one of them.
//!
//! Applying a remote update can remove formatting as a new local change. This program forwards only the updates of edits,
//! so the other replica never learns of that change.

use yrs::types::Attrs;
use yrs::types::text::YChange;
use yrs::{Doc, Text, Transact};
use yrs_findings::{deliver, edit};

/// Returns the runs of the document's text, each with its formatting.
fn runs(doc: &Doc) -> Vec<(String, Option<Box<Attrs>>)> {
    let text = doc.get_or_insert_text("root");
    let txn = doc.transact();
    let runs = text.diff(&txn, YChange::identity).into_iter();
    runs.map(|run| (run.insert.to_string(&txn), run.attributes))
        .collect()
}

fn main() {
    let [a, b] = [1, 2].map(Doc::with_client_id);
    let text_a = a.get_or_insert_text("root");
    let text_b = b.get_or_insert_text("root");
    let bold = Attrs::from([("bold".into(), true.into())]);

    // While a replaces the only character, b makes it bold.
    let a1 = edit(&a, |txn| text_a.insert(txn, 0, "a"));
    let a2 = edit(&a, |txn| text_a.remove_range(txn, 0, 1));
    let a3 = edit(&a, |txn| text_a.insert(txn, 0, "c"));
    deliver(&b, &[&a1]);
    let b1 = edit(&b, |txn| text_b.format(txn, 0, 1, bold.clone()));
    deliver(&a, &[&b1]);
    deliver(&b, &[&a2, &a3]);

    // The two reads should be equal.
    assert_eq!(runs(&a), [("c".to_owned(), Some(Box::new(bold)))]);
    assert_eq!(runs(&b), [("c".to_owned(), None)]);
    println!("reproduced: a character is bold at only one replica");
}
