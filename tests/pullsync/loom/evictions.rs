//! An eviction whose chunk changes after a peer has confirmed it (spec 3.5).

use crate::explore::{both_ways, fails};
use crate::small_streams::{SmallShell, VALID_FINGERPRINT, chunk};

use super::eviction::{Candidate, Eviction, outdated};
use super::{Chunk, Mode, SmallData, Storage, joined, routine, server};

/// Evicts a chunk while another version of it arrives. Returns whether the eviction has skipped it.
fn evict_and_pull(evict: fn(&SmallShell, Candidate<u8>) -> Vec<u8>) -> bool {
    let shell = server(1, 0);
    let new = chunk(0);
    let address = new.address;
    let data = SmallData::Invalid;
    let old = Chunk { data, ..new };
    shell.put(Mode::Sync, vec![old]).expect("the node is open");
    let eviction = shell.inspect(|_, disk| Eviction::new(disk, &[address]));
    let confirmed = eviction.expect("it does not fail").candidates().next();
    let pulling = routine(&shell, |shell| shell.put(Mode::Sync, vec![chunk(0)]));
    let skipped = evict(&shell, confirmed.expect("the chunk was pulled"));
    joined(pulling).expect("the node is open");
    let held = shell.inspect(|_, disk| disk.chunk(&address));
    assert_eq!(held, Ok(Some(new)), "an unconfirmed version is evicted");
    !skipped.is_empty()
}

#[test]
fn eviction_deletes_only_the_confirmed_version() {
    both_ways("pullsync: evict, put", 2, None, || {
        evict_and_pull(|shell, confirmed| shell.evict(&[confirmed]).expect("the node is open"))
    });
}

/// This driver compares the versions in one critical section, and deletes in another.
#[test]
fn comparing_before_the_lock_is_found() {
    let message = fails(|| {
        evict_and_pull(|shell, confirmed| {
            let skipped = shell.inspect(|_, disk| outdated(disk, &[confirmed]));
            let skipped = skipped.expect("it does not fail");
            if skipped.is_empty() {
                shell.delete(confirmed.address).expect("the node is open");
            }
            skipped
        })
    });
    assert!(message.contains("unconfirmed version"), "{message}");
}

/// The chunk is uploaded to the node after a peer has confirmed it.
#[test]
fn eviction_lists_a_chunk_that_has_become_an_upload() {
    both_ways("pullsync: evict, upload", 3, None, || {
        let shell = server(1, 0);
        let address = chunk(0).address;
        shell
            .put(Mode::Sync, vec![chunk(0)])
            .expect("the node is open");
        let uploading = routine(&shell, |shell| shell.put(Mode::Upload, vec![chunk(0)]));
        let confirmed = Candidate {
            address,
            fingerprint: VALID_FINGERPRINT,
        };
        let skipped = shell.evict(&[confirmed]).expect("the node is open");
        let was_first = joined(uploading).expect("the node is open")[0].exists;
        assert_eq!(skipped, Vec::from_iter(was_first.then_some(address)));
        assert_eq!(shell.delete(address), Ok(true));
        assert_eq!(shell.delete(address), Ok(false));
        was_first
    });
}
