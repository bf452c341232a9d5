//! Measures whether a peer's writes make the clients of a server with a periodic sync wait for a slow disk.

use std::fs;
use std::process::Command;
use std::thread::{self, sleep};
use std::time::Duration;

use super::server::{Server, new_folder};
use super::waits::time_increment;

const SAMPLES: usize = 400;

/// A library that adds 20 ms to every sync.
const SLOW_SYNCS: &str = "\
#include <sys/syscall.h>
#include <unistd.h>
int fsync(int file) { usleep(20000); return syscall(SYS_fsync, file); }
int fdatasync(int file) { usleep(20000); return syscall(SYS_fdatasync, file); }
";

/// Prints the latencies of a node, and those of a writable replica of Valkey.
pub(crate) fn table() {
    let folder = new_folder();
    fs::write(folder.path().join("slow.c"), SLOW_SYNCS).expect("a new file");
    let mut compiler = Command::new("cc");
    compiler
        .current_dir(&folder)
        .args(["-shared", "-fPIC", "-o", "slow.so", "slow.c"]);
    assert!(compiler.status().expect("cc is in PATH").success());
    println!(
        "| latency in ms, 20 ms syncs | idle peer | writing peer | ratio |\n|---|---:|---:|---:|"
    );
    let [node] = Server::cluster(&["--durability", "every=1000"]);
    for (name, peer) in [("concord", node), ("Valkey", Server::valkey("everysec"))] {
        let mut slow = peer.follower(peer.listen_address());
        slow.preload(&folder.path().join("slow.so"));
        slow.await_caught_up();
        // The idle peer gets requests too, so that the cores are equally busy.
        let idle = latencies(&slow, &peer, "PING");
        let writing = latencies(&slow, &peer, "INCR remote");
        assert!(slow.client().words("GET remote").is_string());
        for (statistic, rank) in [("median", SAMPLES / 2), ("p99", SAMPLES * 99 / 100)] {
            let ratio = writing[rank] / idle[rank];
            println!(
                "| {name}, {statistic} | {:.2} | {:.2} | {ratio:.1} |",
                idle[rank], writing[rank]
            );
        }
    }
}

/// Returns the ascending latencies of increments at `server`, while `peer` gets a request every millisecond.
fn latencies(server: &Server, peer: &Server, request: &str) -> Vec<f64> {
    thread::scope(|scope| {
        let sampler = scope.spawn(|| {
            let mut client = server.client();
            let mut samples = Vec::new();
            for _ in 0..SAMPLES {
                // Without a pause, nearly all samples would fall between the stalls.
                sleep(Duration::from_millis(10));
                samples.push(time_increment(&mut client));
            }
            samples.sort_by(f64::total_cmp);
            samples
        });
        let mut client = peer.client();
        while !sampler.is_finished() {
            client.words(request);
            sleep(Duration::from_millis(1));
        }
        sampler.join().expect("the server replies")
    })
}
