//! Tests that a split's reads from the database do not grow with the table.

#[path = "../core/durable/split_reads.rs"]
mod split_reads;
#[path = "../core/durable/watched.rs"]
mod watched;

use concord_adapters::catalog::MvccStore;

use split_reads::assert_split_reads_are_bounded;

#[test]
fn split_reads_are_independent_of_table_size() {
    let folder = tempfile::tempdir().unwrap();
    assert_split_reads_are_bounded(|level, count| {
        let file = folder.path().join(format!("{level:?}-{count}"));
        MvccStore::open(file, 1 << 20).unwrap()
    });
}
