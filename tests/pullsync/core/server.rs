//! Tests the cases of handlers that neither the models nor `traces/serving.rs` cover (spec 8).

use bytes::Bytes;
use concord_pullsync::epoch::Epoch;
use concord_pullsync::error::{HandlerError, PageError};
use concord_pullsync::limits::MAX;
use concord_pullsync::server::{Canceled, HandlerState, Opened, Ranged, Server};
use concord_pullsync::store::{Placed, Scan, Timer, Tombstone};
use concord_pullsync::{Chunk, Disk, IntervalSet, Mode, Small, Space, Storage, StoreError};

use crate::small::{chunk, holding};

/// A handler is named by its stream.
type Name = (u8, u32);

const A: Name = (7, 1);
const B: Name = (7, 2);
const C: Name = (8, 1);

fn server() -> Server<Small> {
    Server::new(2, 2)
}

const OPENED: Opened<Small> = Opened {
    canceled: false,
    replaced: None,
};

const NOTED: Canceled<Small> = Canceled {
    canceled: None,
    pending: true,
};

fn ended(name: Name) -> Canceled<Small> {
    Canceled {
        canceled: Some(name),
        pending: false,
    }
}

fn offered(topmost: u64, hashes: &[u8]) -> Result<Ranged<Small>, HandlerError> {
    let hashes = hashes.to_vec();
    Ok(Ranged::Offered { topmost, hashes })
}

fn registered(server: &Server<Small>) -> Vec<(u8, u32, Name)> {
    let all = server.registered();
    all.map(|((peer, ruid), stream)| (*peer, *ruid, *stream))
        .collect()
}

/// Returns a server with one handler in each state: A open, B waiting and C offered.
fn busy(disk: &Disk<Small>) -> Server<Small> {
    let mut server = server();
    for (name, ruid) in [(A, 1), (B, 2), (C, 1)] {
        assert_eq!(server.open(name, name.0, ruid), Ok(OPENED));
    }
    let waiting = server.range(disk, B, (2, 1, MAX), Timer::Fired);
    assert_eq!(waiting, Ok(Ranged::Waiting { found: 0 }));
    assert_eq!(
        server.range(disk, C, (1, 1, 2), Timer::Pending),
        offered(2, &[0x11, 0x12])
    );
    server
}

fn two() -> Disk<Small> {
    holding(&[0x11, 0x12])
}

#[test]
fn a_vector_that_is_too_short_finishes_the_handler() {
    let disk = holding(&[1, 2, 3, 4, 5, 6, 7, 8, 9]);
    let mut server = Server::new(9, 2);
    server.open(A, 7, 5).unwrap();
    server.range(&disk, A, (0, 1, 9), Timer::Pending).unwrap();
    let ending = server.want(&disk, A, &[0xff]);
    assert!(matches!(ending, Err(HandlerError::InvalidLength(_))));
    assert_eq!(registered(&server), []);
    let again = server.want(&disk, A, &[0xff, 1]);
    assert_eq!(again, Err(HandlerError::Finished));
}

/// A disk whose reads all fail.
pub(crate) struct Unreadable;

fn unreadable<T>() -> Result<T, StoreError> {
    Err(StoreError::Failed("unreadable".into()))
}

impl<S: Space> Storage<S> for Unreadable {
    fn has(&self, _: &S::Address) -> Result<bool, StoreError> {
        unreadable()
    }
    fn chunk(&self, _: &S::Address) -> Result<Option<Chunk<S>>, StoreError> {
        unreadable()
    }
    fn is_upload(&self, _: &S::Address) -> Result<bool, StoreError> {
        unreadable()
    }
    fn scan(&self, _: u8, _: u64, _: u64, _: usize) -> Result<Scan<S>, StoreError> {
        unreadable()
    }
    fn cursors(&self) -> Result<Vec<u64>, StoreError> {
        unreadable()
    }
    fn put(&mut self, _: Mode, _: &[Chunk<S>]) -> Result<Vec<Placed>, StoreError> {
        unreadable()
    }
    fn evict(&mut self, _: &S::Address) -> Result<bool, StoreError> {
        unreadable()
    }
    fn tombstone(&self, _: &S::Address) -> Result<Option<Tombstone<S>>, StoreError> {
        unreadable()
    }
    fn delete(&mut self, _: &S::Address) -> Result<bool, StoreError> {
        unreadable()
    }
    fn intervals(&self, _: &S::Peer, _: u8) -> Result<Option<IntervalSet>, StoreError> {
        unreadable()
    }
    fn set_intervals(&mut self, _: &S::Peer, _: u8, _: &IntervalSet) -> Result<(), StoreError> {
        unreadable()
    }
    fn reset_intervals(&mut self, _: Option<&S::Peer>, _: Option<u8>) -> Result<u64, StoreError> {
        unreadable()
    }
    fn other_stamps(&self, _: &S::Address) -> Result<Vec<S::Stamp>, StoreError> {
        unreadable()
    }
    fn epochs(&self) -> Result<Vec<Epoch>, StoreError> {
        unreadable()
    }
    fn epoch_met(&self, _: &S::Peer) -> Result<Option<u64>, StoreError> {
        unreadable()
    }
    fn meet_epoch(&mut self, _: &S::Peer, _: Option<u64>) -> Result<(), StoreError> {
        unreadable()
    }
    fn remove_intervals(&mut self, _: &S::Peer, _: u8) -> Result<bool, StoreError> {
        unreadable()
    }
}

#[test]
fn a_storage_that_fails_finishes_the_handler() {
    let failure = || HandlerError::Page(PageError::Store(StoreError::Failed("unreadable".into())));
    let mut server = busy(&two());
    assert_eq!(
        server.range(&Unreadable, A, (1, 1, 2), Timer::Pending),
        Err(failure())
    );
    assert_eq!(server.poll(&Unreadable, B, Timer::Pending), Err(failure()));
    assert_eq!(server.want(&Unreadable, C, &[1]), Err(failure()));
    assert_eq!(registered(&server), []);
    let states = server.handlers().map(|(_, handler)| &handler.state);
    assert!(
        states
            .into_iter()
            .all(|state| *state == HandlerState::Finished)
    );
}

#[test]
fn a_handler_of_the_same_key_is_cancelled_and_replaced() {
    let disk = two();
    let mut server = server();
    server.open(A, 7, 5).unwrap();
    let opened = Opened {
        canceled: false,
        replaced: Some(A),
    };
    assert_eq!(server.open(B, 7, 5), Ok(opened));
    assert_eq!(registered(&server), [(7, 5, B)]);
    let ranged = server.range(&disk, A, (1, 1, 2), Timer::Pending);
    assert_eq!(ranged, Err(HandlerError::Canceled));
    server.forget(A);
    assert_eq!(registered(&server), [(7, 5, B)]);
    assert_eq!(server.cancel(7, 5), ended(B));
}

#[test]
fn equal_ruids_of_two_peers_do_not_collide() {
    let mut server = server();
    assert_eq!(server.open(A, 7, 5), Ok(OPENED));
    assert_eq!(server.open(C, 8, 5), Ok(OPENED));
    assert_eq!(registered(&server), [(7, 5, A), (8, 5, C)]);
    assert_eq!(server.cancel(9, 5), NOTED);
    assert_eq!(server.cancel(8, 5), ended(C));
    assert_eq!(registered(&server), [(7, 5, A)]);
}

#[test]
fn a_want_that_comes_early_is_kept() {
    let disk = two();
    let mut server = server();
    server.open(A, 7, 5).unwrap();
    server.early_want(A, Bytes::from_static(&[2]));
    server.early_want(A, Bytes::from_static(&[1]));
    server.range(&disk, A, (1, 1, 2), Timer::Pending).unwrap();
    let early = server.handler(&A).unwrap().early.clone().unwrap();
    let ending = server.want(&disk, A, &early).unwrap();
    assert_eq!(ending.deliveries, [chunk(0x12)]);
    assert_eq!(server.handler(&A).unwrap().early, None);
}
