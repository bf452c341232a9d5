//! Tests the `==` and `Hash` of a log, by which models tell the states of the reference core apart.

use common::assert_distinct;
use concord_causal::replay::{Log, Profile};

#[test]
fn logs_differ_by_records_and_tail() {
    let files = ["", "a", "b", "a\n", "b\n", "a\nb", "a\nb\n"];
    assert_distinct(&files.map(|file| Log::read(Profile::Text, file.into())));
}
