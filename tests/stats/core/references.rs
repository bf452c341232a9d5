//! Tests that traces are compared with the correct implementation, and that a divergence names upstream's defect.

use std::io::Cursor;

use common::notation::defects;
use concord_stats::replay::replay;

use crate::notation::{conforms, trace};

const LIKE: &str = "a like tweet=t user=u";
const RETWEET: &str = "a retweet tweet=t author=w by=u -> t";

#[test]
fn correct_reference_names_each_known_defect() {
    let run =
        |steps: &str| replay(Cursor::new(trace("documented", steps))).expect("memory can be read");
    for (id, steps, correct, upstream) in [
        ("T-2", format!("{LIKE} -> 1; a likes_count tweet=t fault=read"), "-> 1", "-> 0"),
        ("T-4", format!("{LIKE} defer=d -> 1; a like tweet=t user=v"), "! would_block", "-> 2"),
        (
            "T-5",
            "b start crdt=false -> null; b view tweet=t -> null; b crash -> null; b start crdt=true -> null; \
             b views_count tweet=t".to_owned(),
            "-> 1",
            "-> 0",
        ),
        ("T-7", format!("{RETWEET}; {RETWEET}; a retweets_count tweet=t"), "-> 1", "-> 2"),
        (
            "T-8",
            format!("{LIKE} -> 1; b start crdt=true -> null; b sync source=a -> 1; b like tweet=t user=v"),
            "-> 2",
            "-> 1",
        ),
        (
            "T-9",
            "a reply root=t parent=t id=r -> null; a delete_reply root=t parent=x id=r -> null; \
             a replies_count tweet=t".to_owned(),
            "-> 0",
            "-> 1",
        ),
        ("T-10", "a retweet tweet=t author=u by=u".to_owned(), "-> t", "-> RT:t"),
        ("T-13", format!("a like tweet=t user=v -> 1; {LIKE} fault=write ! write_failed; {LIKE}"), "-> 2", "-> 1"),
        (
            "T-18",
            "a put tweet=t/likes/x stat=likes value=5 -> null; a aggregate tweet=t stat=likes".to_owned(),
            "-> 0",
            "-> 5",
        ),
    ] {
        let steps = format!("a start crdt=true -> null; {steps}").replace(';', "\n");
        let replayed = run(&format!("{steps} {correct}"));
        assert!(replayed.conforms(), "{id}: {replayed:?}");
        let defective = format!("{steps} {upstream}");
        conforms(&defective);
        assert_eq!(defects(&run(&defective)), [id]);
    }
}
