//! Measures the longest wait of one client while a server does somebody else's work.

use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use common::resp::{Client, encode};

use super::MIB;
use super::server::{Server, key};
use super::sizes::DURABILITIES;

/// Gives work to a server that has this many keys.
type Work = fn(&Server, u64);

/// The rows, in the order in which they run. Listings and new peers cost most while all keys have recent counts.
const ROWS: [(&str, Work); 16] = [
    ("nothing", |_, _| sleep(Duration::from_secs(1))),
    ("filling", count_all),
    ("the first `SCAN`", |server, _| repeat(server, "SCAN 0", 1)),
    ("counting all keys again", count_all),
    ("`DBSIZE`", |server, keys| {
        assert_eq!(server.client().words("DBSIZE"), keys)
    }),
    ("a full `SCAN`", |server, keys| {
        assert!(scan(server, "*") >= keys)
    }),
    ("a full `SCAN` with `MATCH`", |server, _| {
        assert_eq!(scan(server, "*0*x"), 0)
    }),
    ("`SCAN` with `COUNT 100000`", |server, _| {
        repeat(server, "SCAN 0 COUNT 100000", 1)
    }),
    ("100 pipelined `SCAN`s", |server, _| {
        repeat(server, "SCAN 0 COUNT 1000", 100)
    }),
    ("`INFO`", |server, _| repeat(server, "INFO", 1)),
    ("`MGET` of 30,000 keys", |server, keys| {
        read(server, "MGET", 0, keys)
    }),
    ("`EXISTS` of 30,000 keys", |server, keys| {
        read(server, "EXISTS", keys / 4, keys)
    }),
    ("`EXEC` of 100,000 counts", |server, keys| {
        transact(
            server,
            increments(keys).skip(keys as usize / 2).take(100_000),
        )
    }),
    ("`EXEC` of `DBSIZE` and `SCAN`", |server, _| {
        transact(
            server,
            [encode(&["DBSIZE"]), encode(&["SCAN", "0"])].into_iter(),
        )
    }),
    ("counting all keys a third time", count_all),
    ("a peer joining", |server, _| {
        server.follower(server.listen_address()).await_caught_up()
    }),
];

/// Prints the longest waits, with a sync before each reply and with a periodic one.
pub(crate) fn tables(keys: u64) {
    // The first cache holds all keys, and the second about a quarter of them.
    let caches = [
        (keys * 162 * MIB / 1_000_000).max(256 * MIB),
        keys * 38 * MIB / 1_000_000,
    ];
    for [durability, sync] in &DURABILITIES[..2] {
        let [within, beyond] = caches.map(|cache| {
            let [node] =
                Server::cluster(&["--durability", durability, "--cache", &cache.to_string()]);
            column(&node, keys)
        });
        let valkey = column(&Server::valkey(sync), keys);
        println!(
            "| longest wait in ms, {keys} keys, `{durability}` | within the cache | beyond it | Valkey |\n|---|---:|---:|---:|"
        );
        for (row, (name, _)) in ROWS.iter().enumerate() {
            println!(
                "| {name} | {:.1} | {:.1} | {:.1} |",
                within[row], beyond[row], valkey[row]
            );
        }
    }
}

/// Returns the longest wait for an increment during each row's work, in milliseconds.
fn column(server: &Server, keys: u64) -> [f64; ROWS.len()] {
    let mut client = server.client();
    // The first write creates the log.
    time_increment(&mut client);
    let mut longest = [0.0; ROWS.len()];
    for ((_, work), longest) in ROWS.iter().zip(&mut longest) {
        thread::scope(|scope| {
            let worker = scope.spawn(|| {
                work(server, keys);
                // A stall just after the last reply belongs to this work too.
                sleep(Duration::from_millis(100));
            });
            while !worker.is_finished() {
                *longest = time_increment(&mut client).max(*longest);
                sleep(Duration::from_micros(500));
            }
        });
    }
    longest
}

/// Returns the latency of one increment, in milliseconds.
pub(crate) fn time_increment(client: &mut Client) -> f64 {
    let begun = Instant::now();
    assert!(client.call(&["INCR", &key(0)]).is_u64());
    1e3 * begun.elapsed().as_secs_f64()
}

/// Returns the key at an index of a permutation that scatters neighbors over the store.
fn scattered_key(index: u64, keys: u64) -> String {
    key(index * 2_654_435_761 % keys)
}

fn increments(keys: u64) -> impl Iterator<Item = Vec<u8>> {
    (0..keys).map(move |index| encode(&["INCR", &scattered_key(index, keys)]))
}

fn count_all(server: &Server, keys: u64) {
    pipeline(&mut server.client(), increments(keys));
}

/// Sends requests a thousand at a time, and checks that they succeed.
fn pipeline(client: &mut Client, requests: impl Iterator<Item = Vec<u8>>) {
    let mut requests = requests.peekable();
    while requests.peek().is_some() {
        let batch = Vec::from_iter(requests.by_ref().take(1000));
        client.send(&batch.concat()).expect("the server reads");
        for _ in batch {
            let reply = client.reply().expect("the server replies");
            assert!(reply["error"].is_null(), "{reply}");
        }
    }
}

fn repeat(server: &Server, words: &str, count: usize) {
    let request = encode(&Vec::from_iter(words.split(' ')));
    pipeline(&mut server.client(), std::iter::repeat_n(request, count));
}

/// Reads about as many keys as fit into one request.
fn read(server: &Server, command: &str, first: u64, keys: u64) {
    let names = Vec::from_iter((first..first + 30_000).map(|index| scattered_key(index, keys)));
    repeat(server, &format!("{command} {}", names.join(" ")), 1);
}

fn transact(server: &Server, requests: impl Iterator<Item = Vec<u8>>) {
    let mut client = server.client();
    assert_eq!(client.words("MULTI"), "OK");
    pipeline(&mut client, requests);
    assert!(client.words("EXEC").is_array());
}

/// Returns the number of keys that a full scan lists.
fn scan(server: &Server, pattern: &str) -> u64 {
    let mut client = server.client();
    let mut cursor = "0".to_owned();
    let mut found = 0;
    loop {
        let page = client.call(&["SCAN", &cursor, "MATCH", pattern, "COUNT", "1000"]);
        found += page[1].as_array().expect("a list of keys").len() as u64;
        cursor = page[0].as_str().expect("a cursor").to_owned();
        if cursor == "0" {
            return found;
        }
    }
}
