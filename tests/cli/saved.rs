//! Tests that data stored by earlier releases still opens completely in the library. `tests/nodes/saved.rs` opens the
//! stores of nodes. `mappings` is from 0.1.3, and the other data here from the first release.

use std::collections::BTreeSet;
use std::fs;

use common::saved::{self, SAVED};
use concord::adapters::catalog::MvccStore;
use concord::adapters::pullsync::ChunkStore;
use concord::adapters::{Database, StatsTables};
use concord::advanced::processes::Part;
use concord::systems::catalog::delta::Delta;
use concord::systems::catalog::durable::{
    Changes, changes_since, delta_floor, next_route_id, routes_at, snapshot,
};
use concord::systems::catalog::store::KeyRange;
use concord::systems::catalog::{Level, Route, Store};
use concord::systems::counter::Generation;
use concord::systems::map::SortedMap;
use concord::systems::merkle::driver::Backend as _;
use concord::systems::merkle::value;
use concord::systems::pullsync::limits::{BINS, MAX};
use concord::systems::pullsync::{Address, Storage as _};
use concord::systems::{catalog, stats};
use data_encoding::HEXLOWER;
use serde_json::{Map, Value, json};
use sha3::{Digest as _, Sha3_256};
use tempfile::{TempDir, tempdir};

use crate::support::concord;

/// A cache size of at least one database page.
const CACHE: usize = 1 << 16;

/// Returns an unpacked copy of a saved folder, because opening writes to it, and the expected values by name.
pub(crate) fn copied(folder: &str) -> (TempDir, Map<String, Value>) {
    let copy = tempdir().unwrap();
    saved::unpack(folder, copy.path());
    let expected = fs::read(copy.path().join("expected.json")).unwrap();
    (copy, serde_json::from_slice(&expected).unwrap())
}

#[test]
fn saved_pullsync_stores_keep_chunks_and_intervals() {
    let (home, expected) = copied("pullsync/format1");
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
fn saved_stats_store_keeps_actions_and_counts() {
    let (home, expected) = copied("databases");
    let file = home.path().join("stats.redb");
    let mut database = Database::<StatsTables<stats::replay::Ids>>::open(file).unwrap();
    let stats::disk::Disk { local, store } = database.load().unwrap();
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
    json!([
        route.id,
        range.0,
        range.1,
        route.group,
        route.state,
        route.parent.unwrap_or(0),
        route.split_at.unwrap_or(0)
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
