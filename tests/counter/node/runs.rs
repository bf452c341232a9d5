//! Commits of many keys, which a file keeps as sorted runs.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use common::{seed, sized};
use concord_adapters::{CounterTables, Database, Durability, Offline, SharedCounter};
use concord_counter::transfer::{Config, Version};
use concord_counter::{Direction, Generation};
use concord_merkle::driver::Backend as _;
use rand::seq::index::sample;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use redb::backends::InMemoryBackend;
use redb::{BackendError, ReadableDatabase, StorageBackend, TableDefinition};

use super::durability::NODE;
use crate::simulated::{self, Crashes, Flush};

type Store = Database<CounterTables>;

fn name(key: usize) -> String {
    format!("/LIKES/t{key}")
}

fn open(file: &Path) -> SharedCounter {
    SharedCounter::open(file, NODE, Offline, Durability::OnDemand).expect("it is intact")
}

fn on(store: Store, rng: &mut ChaCha8Rng) -> SharedCounter {
    let config = Config::new(NODE, Generation(rng.random()));
    // In the smallest cache, every commit is folded.
    SharedCounter::on(store, config, Durability::OnDemand, 1).expect("it has been read")
}

/// Increments each key once, and returns whether the commit succeeded.
fn commit(counter: &SharedCounter, keys: impl IntoIterator<Item = usize>) -> bool {
    for key in keys {
        counter.handle(&name(key), Direction::Incr).add_one();
    }
    counter.commit().is_ok()
}

fn values(counter: &SharedCounter, keys: usize) -> Vec<u64> {
    (0..keys).map(|key| counter.read(&name(key))).collect()
}

#[test]
#[ignore = "long"]
fn commits_of_any_size_are_read_after_restart_and_by_peers() {
    const KEYS: usize = 200;
    let mut rng = ChaCha8Rng::seed_from_u64(seed());
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("a");
    let mut expected = vec![0; KEYS];
    for life in 0..4 {
        let counter = SharedCounter::resume(&file, NODE, Offline, Durability::OnDemand);
        let counter = counter.expect("it is intact");
        assert_eq!(
            values(&counter, KEYS),
            expected,
            "seed {}, life {life}",
            seed()
        );
        for changed in [5, 40, 40, 5, 40, 60, 40] {
            let keys = sample(&mut rng, KEYS, changed).into_iter();
            assert!(commit(&counter, keys.inspect(|key| expected[*key] += 1)));
        }
    }
    let (counter, peer) = (open(&file), open(&folder.path().join("b")));
    let entries = counter.snapshot().expect("it is intact");
    peer.merge(entries).expect("the disk has room");
    assert_eq!(values(&peer, KEYS), expected, "seed {}", seed());
}

#[test]
fn commits_are_atomic_under_power_loss() {
    const KEYS: usize = 100;
    let mut inside = 0;
    for seed in seed()..seed() + sized(3, 15) {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let mut acknowledged = 0;
        let found = |counter: &SharedCounter, acknowledged| {
            let found = counter.read(&name(0));
            assert!(
                found == acknowledged || found == acknowledged + 1,
                "seed {seed}"
            );
            assert_eq!(values(counter, KEYS), [found; KEYS], "seed {seed}");
            found
        };
        let open = |disk| Store::with_backend("simulated", disk);
        let crashes = &mut Crashes::default();
        let last = simulated::lives(rng, Flush::Kept, 1..400, crashes, open, |store, rng| {
            let counter = on(store, rng);
            acknowledged = found(&counter, acknowledged);
            while commit(&counter, 0..KEYS) {
                acknowledged += 1;
            }
            inside += 1;
            Ok(())
        });
        let last = last.unwrap_or_else(|error| panic!("seed {seed}: {error}"));
        found(&on(last, rng), acknowledged);
    }
    assert!(inside >= sized(1, 15), "{inside} crashes within a commit");
}

/// Counts the bytes that are written.
#[derive(Debug, Default)]
struct Metered(InMemoryBackend, Arc<AtomicUsize>);

impl StorageBackend for Metered {
    fn len(&self) -> Result<u64, BackendError> {
        self.0.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        self.0.read(offset, out)
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.0.set_len(len)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        self.0.sync_data()
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        self.1.fetch_add(data.len(), Ordering::Relaxed);
        self.0.write(offset, data)
    }
}

#[test]
#[ignore = "long"]
fn write_volume_of_a_fold_is_independent_of_stored_keys() {
    let [few, many] = [300, 30_000].map(|keys| {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed());
        let disk = Metered::default();
        let written = Arc::clone(&disk.1);
        let mut store = Store::with_backend("metered", disk).expect("it is new");
        let mut fold = |total, keys: Vec<usize>| {
            let version = Version {
                priority: total,
                total,
            };
            let entry = |key| {
                (
                    format!("/STATS/incr{}/{NODE}/{:032}", name(key), 0),
                    version,
                )
            };
            let entries = keys.into_iter().map(entry).collect();
            store
                .write_last(&entries)
                .and_then(|()| store.sync())
                .expect("memory takes it");
        };
        fold(1, (0..keys).collect());
        written.store(0, Ordering::Relaxed);
        for total in 2..12 {
            fold(total, sample(rng, keys, 200).into_vec());
        }
        written.load(Ordering::Relaxed)
    });
    assert!(
        2 * many < 3 * few,
        "seed {}: {few} and {many} bytes",
        seed()
    );
}

/// An earlier release would silently miss the counts in runs, or take their compressed chunks for damage.
#[test]
fn format_string_marks_files_with_runs() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("a");
    let format_after = |keys| -> Result<String, redb::Error> {
        assert!(commit(&open(&file), 0..keys));
        let database = redb::Database::open(&file)?;
        let meta = TableDefinition::<&str, &[u8]>::new("meta");
        let format = database
            .begin_read()?
            .open_table(meta)?
            .get_owned("format")?;
        Ok(String::from_utf8_lossy(format.expect("it has one").value()).into_owned())
    };
    let formats = [31, 32, 32].map(|keys| format_after(keys).expect("it is intact"));
    let plain = "concord/1 replicated store, text/sha-256, pruned, with actions";
    let with_runs = &format!("{plain}, with compressed runs");
    assert_eq!(formats, [plain, with_runs, with_runs]);
}
