//! Tests that data stored by earlier releases still opens completely. `tests/cli/saved` holds their files and the values
//! that they read back (`expected.json`). `format5` is from 0.1.2, `mappings` from 0.1.3, and the rest from the first release.
//! Databases and long files are compressed with gzip.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;
use std::sync::Arc;

use concord::adapters::catalog::MvccStore;
use concord::adapters::causal::{Durable, DurableReplica, Folder};
use concord::adapters::pullsync::ChunkStore;
use concord::adapters::{Counter, Database, Durability, Offline, SharedCounter, StatsTables};
use concord::processes::Part;
use concord::systems::catalog::durable::{
    Changes, changes_since, delta_floor, next_route_id, routes_at, snapshot,
};
use concord::systems::catalog::{KeyRange, Level, Route, Store, delta::Delta};
use concord::systems::causal::trace::live::Look;
use concord::systems::causal::{self, Clock, Group, Name, Profile};
use concord::systems::counter::Generation;
use concord::systems::map::SortedMap;
use concord::systems::merkle::driver::Backend as _;
use concord::systems::merkle::value;
use concord::systems::pullsync::limits::{BINS, MAX};
use concord::systems::pullsync::{Address, Storage as _};
use concord::systems::replay::Answer;
use concord::systems::{catalog, stats};
use data_encoding::HEXLOWER;
use flate2::read::GzDecoder;
use serde_json::{Map, Value, json};
use sha3::{Digest as _, Sha3_256};
use tempfile::{TempDir, tempdir};

use crate::support::concord;

const SAVED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cli/saved");

/// A cache size of at least one database page.
const CACHE: usize = 1 << 16;

/// Returns an unpacked copy of a saved folder, because opening writes to it, and the expected values by name.
pub(crate) fn copied(folder: &str) -> (TempDir, Map<String, Value>) {
    let copy = tempdir().unwrap();
    copy_into(&Path::new(SAVED).join(folder), copy.path());
    let expected = fs::read(copy.path().join("expected.json")).unwrap();
    (copy, serde_json::from_slice(&expected).unwrap())
}

fn copy_into(from: &Path, to: &Path) {
    for entry in fs::read_dir(from).unwrap() {
        let from = entry.unwrap().path();
        let to = to.join(from.file_name().unwrap());
        if from.is_dir() {
            fs::create_dir(&to).unwrap();
            copy_into(&from, &to);
        } else if from.extension().is_some_and(|extension| extension == "gz") {
            let mut packed = GzDecoder::new(File::open(&from).unwrap());
            let mut unpacked = File::create(to.with_extension("")).unwrap();
            io::copy(&mut packed, &mut unpacked).unwrap();
        } else {
            let mut copy = File::create(to).unwrap();
            copy.write_all(&fs::read(from).unwrap()).unwrap();
        }
    }
}

/// Settings of the member `me` of the group a, b, c.
fn member(me: &str) -> Arc<causal::Settings> {
    let group = Group::new(["a", "b", "c"].map(Name::new)).unwrap();
    Arc::new(causal::Settings {
        profile: Profile::Framed,
        me: group.node(me).unwrap(),
        initial: Clock::zero(group.size()),
        group,
        strategies: causal::Strategies::CORRECT,
    })
}

/// Parses a read-only query, optionally followed by a user.
fn look(question: &str) -> Look {
    match question.split_once(' ').unwrap_or((question, "")) {
        ("clock", _) => Look::Clock,
        ("log", _) => Look::Log,
        ("send_log", _) => Look::SendLog,
        ("orset", user) => Look::Orset(user.into()),
        ("values", user) => Look::Values {
            user: user.into(),
            mailbox: None,
        },
        _ => panic!("{question} is no look"),
    }
}

#[test]
fn saved_causal_directories_and_traces_still_open() {
    for (how, migrates_at) in [("stopped", 1), ("killed", 1), ("stopped", 3), ("killed", 3)] {
        let (home, expected) = copied(&format!("causal/{how}"));
        for (name, answers) in &expected {
            let trace = home.path().join(format!("{name}.jsonl"));
            // Each format is opened twice, because the second time it reads its own files.
            for opening in 1..=migrates_at + 1 {
                let folder = Folder::open(home.path().join(name)).unwrap();
                let check = |ask: &mut dyn FnMut(&Look) -> Answer| {
                    for (question, answer) in answers.as_object().unwrap() {
                        let (found, answer) =
                            (ask(&look(question)), Answer::Returns(answer.clone()));
                        assert_eq!(found, answer, "{how} {name}, {question}, opening {opening}");
                    }
                };
                if opening < migrates_at {
                    let mut node = Durable::open(folder, member(name), Some(&trace)).unwrap();
                    check(&mut |look| node.look(look).unwrap());
                    node.close().unwrap();
                } else {
                    let mut node =
                        DurableReplica::open(folder, member(name), Some(&trace)).unwrap();
                    check(&mut |look| node.look(look).unwrap());
                    node.close().unwrap();
                }
            }
            let ran = concord(&["replay", "causal", trace.to_str().unwrap()], b"");
            assert_eq!(ran.code, 0, "{how} {name}: {ran:?}");
        }
    }
}

#[test]
fn saved_pullsync_stores_keep_chunks_and_intervals() {
    let (home, expected) = copied("pullsync");
    let address = |text: &Value| {
        let bytes = HEXLOWER.decode(text.as_str().unwrap().as_bytes());
        Address(bytes.unwrap().try_into().unwrap())
    };
    for (name, expected) in &expected {
        let file = home.path().join(format!("{name}.redb"));
        let store = ChunkStore::open(&file, address(&expected["overlay"]), CACHE).unwrap();
        // Cached chunks have no number.
        let cached = expected["cached"].as_array().unwrap();
        let mut chunks: BTreeSet<Address> = cached.iter().map(address).collect();
        for bin in 0..BINS {
            let numbered = store.scan(bin, 1, MAX, usize::MAX).unwrap().entries;
            chunks.extend(numbered.into_iter().map(|(_, address)| address));
        }
        let mut content = Sha3_256::new();
        for address in &chunks {
            let chunk = store.chunk(address).unwrap().unwrap();
            content.update(address.0);
            content.update(&chunk.data);
            content.update(&chunk.stamp);
        }
        let sets = store.sets().unwrap().into_iter();
        let sets = sets.map(|(peer, bin, set)| {
            json!({"peer": HEXLOWER.encode(&peer.0), "bin": bin, "set": set.encode()})
        });
        let found = json!({
            "overlay": expected["overlay"],
            "cached": cached,
            "chunks": store.held().unwrap(),
            "indexed": store.indexed().unwrap(),
            "cursors": store.cursors().unwrap(),
            "intervals": sets.collect::<Vec<_>>(),
            "synced": store.synced().unwrap(),
            "sha3_256": HEXLOWER.encode(&content.finalize()),
        });
        assert_eq!(&found, expected, "{name}");
    }
}

#[test]
fn saved_counter_stores_open_and_keep_counting() {
    let (home, expected) = copied("databases");
    let file = |name| home.path().join(name);
    let hex = |heads: Vec<[u8; 32]>| -> Vec<String> {
        heads.iter().map(|head| HEXLOWER.encode(head)).collect()
    };
    let counts = |name: &str| expected[name]["reads"].as_object().unwrap();

    let mut counter = Counter::open(file("counter.redb"), "a").unwrap();
    assert_eq!(json!(hex(counter.heads())), expected["counter"]["heads"]);
    for (key, count) in counts("counter") {
        assert_eq!(json!(counter.read(key).unwrap()), *count, "{key}");
    }
    counter.increment("/", &mut Offline).unwrap();
    assert_eq!(counter.read("/").unwrap(), 4);

    let file = file("shared.redb");
    let shared = SharedCounter::open(file, "a", Offline, Durability::EachIncrement).unwrap();
    assert_eq!(json!(hex(shared.heads())), expected["shared"]["heads"]);
    for (key, count) in counts("shared") {
        assert_eq!(json!(shared.read(key)), *count, "{key}");
    }
    shared.writer().increment("/").unwrap();
    assert_eq!(shared.read("/"), 4);
}

/// The nodes ran with `--durability on-demand`. The log of `killed` has flagged records, of which the last are unsynced.
#[test]
fn saved_counter_stores_of_format_5_keep_unsynced_counts() {
    let (home, expected) = copied("format5");
    for name in ["killed.redb", "stopped.redb"] {
        let file = home.path().join(name);
        let verified = concord(&["verify", file.to_str().unwrap()], b"");
        assert_eq!(verified.code, 0, "{verified:?}");
        let counter = SharedCounter::open(file, "a", Offline, Durability::EachIncrement).unwrap();
        for (key, count) in &expected {
            assert_eq!(json!(counter.read(key)), *count, "{name}: {key}");
        }
    }
}

#[test]
fn saved_stats_store_keeps_actions_and_counts() {
    let (home, expected) = copied("databases");
    let file = home.path().join("stats.redb");
    let mut database = Database::<StatsTables<stats::trace::Ids>>::open(file).unwrap();
    let stats::Disk { local, store } = database.load().unwrap();
    let counters = local.counters.iter();
    let counters = counters.map(|((stat, id), count)| json!([stat.segment(), id, count]));
    let entries = store.entries.iter();
    let entries = entries.map(|(key, entry)| (key.to_string(), json!(value::decode(&entry.value))));
    let found = json!({
        "likes": local.likes.keys().collect::<Vec<_>>(),
        "retweets": local.retweets.keys().collect::<Vec<_>>(),
        "replies": local.replies.keys().collect::<Vec<_>>(),
        "counters": counters.collect::<Vec<_>>(),
        "entries": entries.collect::<Map<_, _>>(),
        "blocks": store.blocks.len(),
        "heads": store.heads.len(),
        "dirty": store.dirty,
    });
    assert_eq!(found, expected["stats"]);
}

fn route(route: &Route) -> Value {
    let (start, end) = (&route.start, &route.end);
    let range = (
        HEXLOWER.encode(start),
        end.as_ref().map(|end| HEXLOWER.encode(end)),
    );
    let (state, parent, split_at) = (route.state, route.parent, route.split_at);
    json!([
        route.id,
        range.0,
        range.1,
        route.group,
        state,
        parent,
        split_at
    ])
}

fn delta(delta: &Delta) -> Value {
    let changes = delta.changes.iter();
    let changes = changes.map(|change| json!([change.route_id, change.route.as_ref().map(route)]));
    json!([delta.previous, delta.version, changes.collect::<Vec<_>>()])
}

#[test]
fn saved_catalogs_keep_tables_deltas_and_versions() {
    let (home, expected) = copied("databases");
    for (name, level) in [("catalog1", Level::One), ("catalog2", Level::Two)] {
        let settings = catalog::Settings::strict(level);
        let file = home.path().join(format!("{name}.redb"));
        let store = MvccStore::open(file, CACHE).unwrap();
        let (now, oldest) = (
            store.last_commit_ts().unwrap(),
            store.min_retained_ts().unwrap(),
        );
        let older = expected[name]["older_ts"].as_u64().unwrap();
        let users = KeyRange::new(b"user/", Some(b"user0"));
        let pairs = |ts| {
            let pairs = store.scan_at(users, usize::MAX, ts).unwrap().into_iter();
            let text = |key: &[u8]| String::from_utf8(key.to_vec()).unwrap();
            let pairs = pairs.map(|pair| (text(&pair.key), HEXLOWER.encode(&pair.value).into()));
            pairs.collect::<Map<String, Value>>()
        };
        let routes = |routes: Vec<Route>| routes.iter().map(route).collect::<Vec<_>>();
        let table = snapshot(&store, &settings).unwrap();
        let version = table.version;
        let mut found = json!({
            "version": version,
            "next_route_id": next_route_id(&store, &settings).unwrap(),
            "last_commit_ts": now,
            "min_retained_ts": oldest,
            "routes": routes(table.routes),
            "oldest_routes": routes(routes_at(&store, oldest, &settings).unwrap()),
            "pairs": pairs(now),
            "older_ts": older,
            "older_pairs": pairs(older),
        });
        if level == Level::Two {
            let changes = changes_since(&store, version - 5, 5, &settings).unwrap();
            let Changes::Deltas(deltas) = changes else {
                panic!("{changes:?} are no deltas");
            };
            found["deltas"] = deltas.iter().map(delta).collect();
            found["delta_floor"] = delta_floor(&store, now).unwrap().into();
        }
        assert_eq!(found, expected[name], "{name}");
        let compacted = store.scan_at(users, 1, oldest - 1);
        assert!(
            matches!(compacted, Err(catalog::Error::ReadTsCompacted { .. })),
            "{compacted:?}"
        );
    }
}

#[test]
fn saved_trace_still_conforms() {
    let trace = format!("{SAVED}/traces/catalog-splits2.jsonl.gz");
    let ran = concord(&["replay", "catalog", &trace], b"");
    assert_eq!(ran.code, 0, "{ran:?}");
    assert!(ran.output.contains("conforms, 60 steps"), "{ran:?}");
}

#[test]
fn saved_mappings_still_read_their_histories() {
    for (mapping, history) in [
        ("events.toml", "events.txt"),
        ("operations.toml", "operations.jsonl"),
    ] {
        let mapping = format!("{SAVED}/mappings/{mapping}");
        let history = format!("{SAVED}/mappings/{history}");
        let ran = concord(
            &["history", "--strict", "--mapping", &mapping, &history],
            b"",
        );
        assert_eq!(ran.code, 0, "{ran:?}");
    }
}

/// These types implement `Serialize` by hand, and users' saved states and actions can contain them.
#[test]
fn parts_of_saved_states_keep_their_json() {
    assert_eq!(json!(Address([0xab; 32])), json!("ab".repeat(32)));
    assert_eq!(json!(Generation([0xab; 16])), json!("ab".repeat(16)));
    let map = SortedMap::from_iter([(2_u64, 20_u64), (1, 10)]);
    assert_eq!(json!(map), json!([[1, 10], [2, 20]]));
    assert_eq!(json!(Part::new(7)), json!(7));
}
