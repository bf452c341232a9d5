//! Replays statistics traces on the database.

use std::fs;
use std::io::Cursor;
use std::path::Path;

use concord_adapters::{CounterTables, Database, Error, StatsTables};
use concord_merkle as merkle;
use concord_merkle::driver::Backend;
use concord_merkle::{Memory, value};
use concord_stats::Stat;
use concord_stats::disk::{Change, Disk, Write};
use concord_stats::replay::{Ids, replay_against, replay_on};
use concord_trace::Reference;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use rand_chacha::ChaCha8Rng;

use crate::reopening::Reopening;
use crate::simulated::{Records, Simulated, check_failed_syncs};

type Tables = StatsTables<Ids>;

#[test]
fn database_replay_matches_in_memory_replay() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../traces");
    let mut traces = 0;
    for file in fs::read_dir(folder).expect("the folder of traces is there") {
        let file = file.expect("the folder of traces can be read").path();
        if file
            .extension()
            .is_some_and(|extension| extension == "jsonl")
        {
            let trace = fs::read_to_string(&file).expect("traces are text");
            let in_memory = replay_against(Cursor::new(&trace), Reference::Upstream)
                .expect("reading from memory does not fail");
            let folder = tempfile::tempdir().expect("a folder");
            let disk = |name: &str| Ok::<_, Error>(Reopening::<Tables>::new(folder.path(), name));
            let stored = replay_on(Cursor::new(&trace), Reference::Upstream, disk);
            let stored = stored.expect("reading from memory does not fail");
            assert_eq!(stored, in_memory, "{}", file.display());
            traces += 1;
        }
    }
    assert!(traces > 0, "no trace was found");
}

fn writes() -> impl Strategy<Value = Vec<Write<Ids>>> {
    let id = || prop::sample::select(vec!["", "t1", "t2", "a/b", "\u{e9}"]).prop_map(Into::into);
    let change = prop_oneof![
        (id(), id()).prop_map(|(a, b)| Change::Like(a, b)),
        (id(), id()).prop_map(|(a, b)| Change::Unlike(a, b)),
        (id(), id()).prop_map(|(a, b)| Change::Retweet(a, b)),
        (id(), id()).prop_map(|(a, b)| Change::Unretweet(a, b)),
        (id(), id(), prop::option::of(id())).prop_map(|(a, b, c)| Change::Reply(a, b, c)),
        (id(), id()).prop_map(|(a, b)| Change::DeleteReply(a, b)),
        (prop::sample::select(&Stat::ALL), id(), any::<u64>())
            .prop_map(|(stat, id, value)| Change::Counter(stat, id, value)),
    ];
    let local = prop::collection::vec(change, 0..4).prop_map(Write::Local);
    let store = (id(), any::<u64>()).prop_map(|(key, priority)| {
        let value = value::encode(priority);
        Write::Store(merkle::Write::Entry(key, merkle::Entry { priority, value }))
    });
    prop::collection::vec(prop_oneof![3 => local, 1 => store], 0..40)
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: RngSeed::Fixed(1),
        ..ProptestConfig::with_cases(24)
    })]

    #[test]
    fn database_matches_in_memory_backend(writes in writes(), wipe_after in 0_usize..80) {
        let folder = tempfile::tempdir().expect("a folder");
        let mut node = Reopening::<Tables>::new(folder.path(), "a");
        let mut memory = Memory::<Disk<Ids>>::default();
        for (at, write) in writes.iter().enumerate() {
            node.write(write).expect("it can be written");
            memory.write(write).expect("memory does not fail");
            if at == wipe_after {
                node.wipe().expect("it can be wiped");
                Backend::<_, Write<Ids>>::wipe(&mut memory).expect("memory does not fail");
            }
        }
        node.sync().expect("it can be flushed");
        let expected: Disk<Ids> =
            Backend::<_, Write<Ids>>::load(&mut memory).expect("memory does not fail");
        prop_assert_eq!(node.load().expect("it can be read"), expected);
    }
}

#[test]
fn the_database_of_a_counter_is_refused() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("counter.redb");
    let made = Database::<CounterTables>::open(&file).expect("a new file");
    drop(made);
    let error = Database::<Tables>::open(&file).expect_err("the other system");
    assert!(matches!(error, Error::OtherFormat { .. }), "{error}");
}

/// A database in which each record is the counter of one tweet.
struct Counters(Database<Tables>);

impl Records for Counters {
    fn open(disk: Simulated, _: &mut ChaCha8Rng) -> Result<Self, String> {
        let database = Database::with_backend("simulated", disk);
        database.map(Self).map_err(|error| error.to_string())
    }

    fn insert(&mut self, id: u8) -> bool {
        let change = Change::Counter(Stat::ALL[0], id.to_string().into(), 1);
        let written = self.0.write(&Write::Local(vec![change]));
        written.and_then(|()| self.0.sync()).is_ok()
    }

    fn contains(&mut self, id: u8) -> Option<bool> {
        let counters = self.0.load().ok()?.local.counters;
        Some(
            counters
                .get(&(Stat::ALL[0], id.to_string().into()))
                .is_some(),
        )
    }
}

#[test]
fn synced_counters_survive_failed_syncs() {
    check_failed_syncs::<Counters>();
}
