//! A node's requests through the bounded cache of counters (CTR-36).

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

use std::collections::BTreeMap;
use std::fs;
use std::net::TcpListener;
use std::path::Path;
use std::thread;

use common::served::until;
use common::{seed, sized};
use concord_adapters::Durability;
use concord_adapters::counter::{self, Cursor, Limits, Node, Options, Requests};
use concord_adapters::peers::Peer;
use concord_counter::{DataKey, Direction};
use concord_stats::{Op, Returns};
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use tempfile::TempDir;

fn start(folder: &Path, name: &str, cache: usize, peer: Option<&Node>) -> Node {
    let peer = peer.map(|peer| {
        (
            "a".to_owned(),
            Peer::parse(&peer.address().to_string()).unwrap(),
        )
    });
    let config = counter::Config {
        name: name.to_owned(),
        store: folder.join(name),
        listener: TcpListener::bind("127.0.0.1:0").unwrap(),
        peers: peer.into_iter().collect(),
        identity: None,
        durability: Durability::OnDemand,
        limits: Limits::default(),
    };
    let mut options = Options::default();
    options.cache = Some(cache);
    options.resume = true;
    Node::start_with(config, options, |_| ()).unwrap()
}

/// Returns the sorted paths of all pages from `cursor` on.
fn list_from(requests: &Requests, cursor: Cursor) -> Vec<String> {
    let mut paths = Vec::new();
    let mut next = Some(cursor);
    while let Some(cursor) = next {
        let page = requests.list(&cursor, 10).unwrap();
        paths.extend(page.paths);
        next = page.next;
    }
    paths.sort();
    paths
}

#[test]
fn listing_publishes_in_slices_and_survives_the_first_eviction_and_a_restart() {
    let folder = TempDir::new().unwrap();
    let node = start(folder.path(), "a", 50_000, None);
    let mut requests = node.requests();
    let keys = Vec::from_iter((1000..1600).map(|key| key.to_string()));
    for key in &keys[..100] {
        requests.increment(key).unwrap();
    }
    assert_eq!(list_from(&requests, Cursor::Start), keys[..100]);
    let first = requests.list(&Cursor::Start, 10).unwrap();
    assert_eq!(first.paths, keys[..10]);
    let second = first.next.unwrap();
    let restarted = killed(folder.path(), "copy");
    assert_eq!(
        list_from(&restarted.requests(), second.clone()),
        keys[..100]
    );
    for key in &keys[100..] {
        requests.increment(key).unwrap();
    }
    let publishing = requests.list(&second, 10).unwrap().next.unwrap();
    assert!(matches!(publishing, Cursor::Publishing(..)));
    assert_eq!(list_from(&requests, publishing), keys);
    restarted.shutdown().unwrap();
    node.shutdown().unwrap();
}

#[test]
fn likes_match_a_map_across_folds_and_restarts() {
    let rng = &mut ChaCha8Rng::seed_from_u64(seed());
    let folder = TempDir::new().unwrap();
    let mut likes = BTreeMap::new();
    for _ in 0..2 {
        // With this memory, the entries of about 50 likes make a sorted run.
        let node = start(folder.path(), "a", 500_000, None);
        let posts = node.posts();
        let mut requests = node.requests();
        for _ in 0..sized(400, 4000) {
            let number = rng.random_range(0..300);
            let tweet = "post".into();
            let user = number.to_string().into();
            let is_liked = !likes.contains_key(&number) || rng.random();
            likes.insert(number, u64::from(is_liked));
            let op = if is_liked {
                Op::Like { tweet, user }
            } else {
                Op::Unlike { tweet, user }
            };
            let returned = requests.stage_action(&posts, op).unwrap();
            assert_eq!(returned, Returns::Count(likes.values().sum()));
        }
        node.shutdown().unwrap();
    }
}

#[test]
fn requests_match_a_map_across_evictions_folds_merges_and_restarts() {
    let rng = &mut ChaCha8Rng::seed_from_u64(seed());
    let folder = TempDir::new().unwrap();
    let mut expected: BTreeMap<String, i64> = BTreeMap::new();
    for cache in [10_000, 100_000, 10_000] {
        let a = start(folder.path(), "a", cache, None);
        let b = start(folder.path(), "b", cache, Some(&a));
        let mut requests = [a.requests(), b.requests()];
        let mut writer = a.counter().writer();
        for _ in 0..sized(100, 400) {
            let key = format!(
                "/{}/{}",
                rng.random_range(0..10),
                "x".repeat(rng.random_range(0..20))
            );
            let key = DataKey::new(&key).as_str().to_owned();
            let count = expected.entry(key.clone()).or_default();
            let requests = &mut requests[rng.random_range(0..2)];
            match rng.random_range(0..20) {
                0 => requests.commit().unwrap(),
                1 => drop(requests.read(&key).unwrap()),
                2 => writer.increment(&key).map(|()| *count += 1).unwrap(),
                3..6 => requests
                    .stage(Direction::Decr, &key, 2)
                    .map(|()| *count -= 2)
                    .unwrap(),
                _ => requests
                    .stage(Direction::Incr, &key, 3)
                    .map(|()| *count += 3)
                    .unwrap(),
            }
        }
        requests
            .iter()
            .for_each(|requests| requests.commit().unwrap());
        for requests in &requests {
            until(|| {
                let mut counts = expected.iter();
                let wrong = counts
                    .find(|(key, count)| requests.read(key).unwrap() as i64 != 0.max(**count));
                wrong.map_or(Ok(()), |wrong| Err(format!("seed {}: {wrong:?}", seed())))
            });
            until(|| {
                let mut listed = list_from(requests, Cursor::Start);
                listed.dedup();
                let counted = requests.count_counters().unwrap();
                (counted == listed.len() as u64)
                    .then_some(())
                    .ok_or(format!("seed {}: {counted} counters", seed()))
            });
        }
        drop((requests, writer));
        b.shutdown().unwrap();
        a.shutdown().unwrap();
    }
}

#[test]
fn threads_read_their_own_counts_while_others_commit_and_evict() {
    const THREADS: u64 = 3;
    const ROUNDS: u64 = 5;
    let folder = TempDir::new().unwrap();
    let node = start(folder.path(), "a", 20_000, None);
    thread::scope(|scope| {
        for thread in 0..THREADS {
            let mut requests = node.requests();
            let counter = node.counter();
            scope.spawn(move || {
                for (round, key) in
                    (1..=ROUNDS).flat_map(|round| (0..30).map(move |key| (round, key)))
                {
                    let own = format!("{thread}/{key}");
                    assert_eq!(
                        requests.stage_and_read(Direction::Incr, &own, 1).unwrap(),
                        i128::from(round)
                    );
                    requests
                        .stage(Direction::Incr, &format!("shared/{key}"), 1)
                        .unwrap();
                    // This moves a key into the in-memory counts while others stage it.
                    counter.read(&format!("shared/{}", key % 10));
                }
            });
        }
    });
    for key in (0..30).map(|key| format!("shared/{key}")) {
        let values = [
            node.requests().read(&key).unwrap(),
            node.counter().read(&key),
        ];
        assert_eq!(values, [THREADS * ROUNDS; 2]);
    }
    node.shutdown().unwrap();
}

#[test]
fn equal_nodes_reconnect_without_a_pass() {
    let folder = TempDir::new().unwrap();
    let a = start(folder.path(), "a", 1 << 20, None);
    let mut requests = a.requests();
    for (new_keys, has_pass) in [(100, true), (0, false), (1, true), (0, false)] {
        for key in 0..new_keys {
            requests.increment(&key.to_string()).unwrap();
        }
        requests.commit().unwrap();
        let b = start(folder.path(), "b", 1 << 20, Some(&a));
        until(|| {
            b.counter()
                .status()
                .is_complete
                .then_some(())
                .ok_or("incomplete".to_owned())
        });
        assert_eq!(b.traffic().heard() > 0, has_pass, "{new_keys} new keys");
        assert_eq!(b.counter().read("0"), requests.read("0").unwrap());
        b.shutdown().unwrap();
    }
    a.shutdown().unwrap();
}

/// Returns a node on a copy of a running node's store, which is what a kill would leave.
fn killed(folder: &Path, name: &str) -> Node {
    // A fold in progress could tear the copy.
    until(|| {
        let bytes = fs::read(folder.join("a")).unwrap();
        fs::write(folder.join(name), &bytes).unwrap();
        (bytes == fs::read(folder.join("a")).unwrap())
            .then_some(())
            .ok_or("the store changes".to_owned())
    });
    start(folder, name, 1 << 20, None)
}

#[test]
fn flushed_counts_survive_a_kill_across_evictions_and_checkpoints() {
    let rng = &mut ChaCha8Rng::seed_from_u64(seed());
    for cache in [50_000, 4 << 20] {
        let folder = TempDir::new().unwrap();
        let node = start(folder.path(), "a", cache, None);
        let mut requests = node.requests();
        let mut expected = [0; 300];
        let key = |number: usize| format!("{number}/{}", "x".repeat(400));
        for round in 0..sized(2, 4) {
            for _ in 0..rng.random_range(20..60) {
                for _ in 0..10 {
                    let number = rng.random_range(0..expected.len());
                    expected[number] += 1;
                    assert_eq!(
                        requests
                            .stage_and_read(Direction::Incr, &key(number), 1)
                            .unwrap(),
                        i128::from(expected[number])
                    );
                }
                requests.flush().unwrap();
            }
            let copy = killed(folder.path(), &format!("copy{round}"));
            let values = std::array::from_fn(|number| copy.requests().read(&key(number)).unwrap());
            assert_eq!(values, expected, "seed {}", seed());
            let counters = expected.iter().filter(|count| **count > 0).count() as u64;
            assert_eq!(
                [
                    requests.count_counters().unwrap(),
                    copy.requests().count_counters().unwrap()
                ],
                [counters; 2]
            );
            copy.shutdown().unwrap();
        }
        node.shutdown().unwrap();
    }
}

#[test]
fn transaction_is_neither_committed_in_part_nor_interrupted_by_a_merge() {
    let folder = TempDir::new().unwrap();
    let a = start(folder.path(), "a", 5_000, None);
    let b = start(folder.path(), "b", 5_000, Some(&a));
    let mut requests = a.requests();
    let stored = |name| {
        let copy = killed(folder.path(), name);
        let counters = copy.requests().count_counters().unwrap();
        copy.shutdown().unwrap();
        counters
    };
    until(|| {
        b.counter()
            .status()
            .is_complete
            .then_some(())
            .ok_or("incomplete".to_owned())
    });
    a.counter().atomically(&mut || {
        b.requests().increment("remote").unwrap();
        b.requests().commit().unwrap();
        until(|| {
            (a.traffic().entries_received() > 0)
                .then_some(())
                .ok_or("nothing has arrived".to_owned())
        });
        for key in 0..100 {
            requests
                .stage(Direction::Incr, &key.to_string(), 1)
                .unwrap();
        }
        // This stands for the timer of a periodic sync.
        a.counter().commit().unwrap();
        assert_eq!(stored("during"), 0);
        assert_eq!(requests.get("remote").unwrap(), None);
        assert_eq!(requests.count_counters().unwrap(), 100);
        assert_eq!(list_from(&requests, Cursor::Start).len(), 100);
        true
    });
    requests.flush().unwrap();
    until(|| {
        requests
            .get("remote")
            .unwrap()
            .ok_or("not merged".to_owned())
    });
    assert_eq!(stored("after"), 101);
    a.counter()
        .atomically(&mut || requests.stage(Direction::Incr, "part", 1).is_err());
    assert!(requests.flush().is_err() && a.shutdown().is_err());
    assert_eq!(stored("failed"), 101);
    b.shutdown().unwrap();
}
