//! Tests that no call disables the catalog of a database (spec 5.4).

use concord_adapters::catalog::MvccStore;
use concord_catalog::codec::encode_number;
use concord_catalog::durable::snapshot;
use concord_catalog::store::{CommitAt, Mutation};
use concord_catalog::{Error, Level, Route, SavePlan, Settings, Store, keys};
use redb::TableDefinition;

use super::subject::{Subject as _, exactly, key};
use super::{OnFile, OnSimulated};

const SETTINGS: Settings = Settings::strict(Level::Two);

fn prepare(store: &MvccStore, expected: u64) -> Result<SavePlan, Error> {
    let routes = vec![Route::new(1, key("a"), None, 7 + expected)];
    SavePlan::prepare(store, &SETTINGS, expected, routes)
}

fn save(store: &mut MvccStore, expected: u64) -> Result<u64, Error> {
    Ok(prepare(store, expected)?.apply(store, &SETTINGS)?.version)
}

#[test]
fn compaction_ends_at_the_last_commit() {
    let mut subject = OnSimulated::new();
    save(subject.store(), 0).unwrap();
    subject.store().compact(u64::MAX).unwrap();
    subject.reopen();
    assert_eq!(save(subject.store(), 1), Ok(2));
    assert_eq!(subject.store().min_retained_ts(), Ok(1));
}

#[test]
fn store_that_was_compacted_beyond_its_last_commit_works_again() {
    let mut subject = OnFile::new();
    save(subject.store(), 0).unwrap();
    subject.store.take().unwrap().close().unwrap();
    let raw = redb::Database::open(subject.folder.path().join("versions.redb")).unwrap();
    let to = raw.begin_write().unwrap();
    let numbers = to.open_table(TableDefinition::<&str, u64>::new("numbers"));
    numbers
        .unwrap()
        .insert("min_retained_ts", u64::MAX)
        .unwrap();
    to.commit().unwrap();
    drop(raw);

    subject.reopen();
    assert_eq!(save(subject.store(), 1), Ok(2));
    assert_eq!(subject.store().min_retained_ts(), Ok(1));
}

#[test]
fn raw_write_of_a_reserved_key_is_refused() {
    let mut subject = OnSimulated::new();
    let store = subject.store();
    save(store, 0).unwrap();
    let before = snapshot(store, &SETTINGS);
    let refused = Err(Error::ReservedKey { index: 0 });
    let numbers =
        [keys::VERSION, keys::NEXT_ROUTE_ID, keys::DELTA_FLOOR].map(bytes::Bytes::from_static);
    let others = [keys::route(1), keys::delta(1), key("!dist|route|stray")];
    for reserved in numbers.into_iter().chain(others) {
        assert_eq!(store.put_at(reserved.clone(), key("?"), 2, 0), refused);
        assert_eq!(store.delete_at(reserved.clone(), 2), refused);
        let batch = [Mutation::put(reserved, encode_number(9))];
        assert_eq!(
            store.apply(&batch, 1, CommitAt::After(0)).map(drop),
            refused
        );
    }
    let plan = prepare(store, 1).unwrap();
    assert_eq!(exactly(store, plan.mutations(), 1, 1).map(drop), refused);
    assert_eq!(snapshot(store, &SETTINGS), before);
    assert_eq!(exactly(store, plan.mutations(), 1, 2), Ok(2));
}

#[test]
fn largest_accepted_timestamp_leaves_room_for_saves() {
    let mut subject = OnSimulated::new();
    let store = subject.store();
    let refused = store.put_at(key("a"), key("x"), u64::MAX, 0);
    let Err(Error::TimestampTooLarge { largest, .. }) = refused else {
        panic!("{refused:?}");
    };
    store.put_at(key("a"), key("x"), largest, 0).unwrap();
    assert_eq!([save(store, 0), save(store, 1)], [Ok(1), Ok(2)]);
}
