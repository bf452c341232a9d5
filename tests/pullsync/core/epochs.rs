//! Tests stores that are lost, rolled back and refilled, and the ranges that their peers consider synced (spec 3.2,
//! 9.2).

use std::collections::BTreeMap;

use common::cases;
use concord_pullsync::epoch::Epoch;
use concord_pullsync::limits::EPOCHS;
use concord_pullsync::puller::{Puller, seal};
use concord_pullsync::wire::{Kind, Message};
use concord_pullsync::{Chunk, Disk, Mode, Neighbour, Small, SmallData, Storage as _};
use proptest::prelude::*;

use super::wire::peer;

type Net = Small<2>;

const SERVER: u8 = 0;
const BIN: u8 = 1;

/// An action on a server's store, or a visit of its peer.
#[derive(Clone, Copy, Debug)]
enum Act {
    Put,
    Delete,
    /// Restarts the server.
    Restart,
    Copy,
    /// The store is replaced by a copy, or by an empty one.
    SetBack(Option<usize>),
    /// The peer connects and seals this many of the missing numbers.
    Connect(u64),
}

fn act() -> impl Strategy<Value = Act> {
    prop_oneof![
        8 => Just(Act::Put),
        1 => Just(Act::Delete),
        2 => Just(Act::Restart),
        2 => Just(Act::Copy),
        2 => prop::option::of(0..4_usize).prop_map(Act::SetBack),
        6 => (1..5_u64).prop_map(Act::Connect),
    ]
}

struct Pair {
    server: Disk<Net>,
    copies: Vec<Disk<Net>>,
    lives: u64,
    chunks: u8,
    puller: Puller<Net>,
    own: Disk<Net>,
    /// The chunk that each number had when it was sealed.
    sealed: BTreeMap<u64, Option<u8>>,
    /// Whether nothing was lost since the peer last connected.
    is_intact: bool,
}

impl Pair {
    fn new() -> Self {
        let mut server = Disk::of(SERVER);
        server.begin_epoch(1);
        Self {
            server,
            copies: Vec::new(),
            lives: 1,
            chunks: 0,
            puller: Puller::new(2),
            own: Disk::of(1),
            sealed: BTreeMap::new(),
            is_intact: true,
        }
    }

    fn start(&mut self) {
        self.lives += 1;
        self.server.begin_epoch(self.lives);
    }

    /// Returns the chunk with this number, unless it was deleted.
    fn entry(&self, number: u64) -> Option<u8> {
        let found = self.server.entries(BIN).find(|(id, _)| *id == number);
        found.map(|(_, address)| address)
    }

    fn act(&mut self, act: Act) -> Result<(), TestCaseError> {
        match act {
            Act::Put => {
                self.chunks = (self.chunks + 1) % 16;
                let chunk = Chunk {
                    address: BIN << 4 | self.chunks,
                    data: SmallData::Valid,
                    stamp: true,
                };
                self.server.put(Mode::Upload, &[chunk]).unwrap();
            }
            Act::Delete => {
                let first = self.server.entries(BIN).next();
                if let Some((_, address)) = first {
                    self.server.delete(&address).unwrap();
                }
            }
            Act::Restart => self.start(),
            Act::Copy => self.copies.push(self.server.clone()),
            Act::SetBack(copy) => {
                let copy = copy.and_then(|copy| self.copies.get(copy)).cloned();
                self.server = copy.unwrap_or_else(|| Disk::of(SERVER));
                self.is_intact = false;
                self.start();
            }
            Act::Connect(count) => self.connect(count)?,
        }
        Ok(())
    }

    fn connect(&mut self, count: u64) -> Result<(), TestCaseError> {
        let peers = [Neighbour {
            peer: SERVER,
            order: BIN,
        }];
        self.puller.change(&self.own, 0, &[]).unwrap();
        self.puller.change(&self.own, 0, &peers).unwrap();
        let (cursors, epochs) = (
            self.server.cursors().unwrap(),
            self.server.epochs().unwrap(),
        );
        let cursor = cursors[1];
        let puller = &mut self.puller;
        let arrived = puller.cursors(&mut self.own, SERVER, Some(&cursors), &epochs);
        let reset = arrived.unwrap().reset;
        prop_assert!(
            reset.is_empty() || !self.is_intact,
            "{:?} for a restart",
            reset
        );
        self.is_intact = true;
        let set = self.own.intervals(&SERVER, BIN).unwrap();
        let is_sealed = |number: &u64| set.as_ref().is_some_and(|set| set.contains(*number));
        self.sealed.retain(|number, _| is_sealed(number));
        for (number, then) in &self.sealed {
            let now = self.entry(*number);
            prop_assert!(
                now.is_none() || now == *then,
                "number {} was {:?} when it was sealed, and is {:?}",
                number,
                then,
                now
            );
        }
        let missing: Vec<u64> = (1..=cursor).filter(|number| !is_sealed(number)).collect();
        for number in missing.into_iter().take(count as usize) {
            seal(&mut self.own, &SERVER, BIN, number, number).unwrap();
            self.sealed.insert(number, self.entry(number));
        }
        Ok(())
    }
}

fn runs(acts: &[Act]) -> Result<(), TestCaseError> {
    let mut pair = Pair::new();
    acts.iter().try_for_each(|act| pair.act(*act))
}

proptest! {
    #![proptest_config(cases(2_000))]

    #[test]
    fn sealed_ids_never_refer_to_a_different_chunk(
        acts in prop::collection::vec(act(), 1..40)
    ) {
        runs(&acts)?;
    }
}

#[test]
fn refilled_store_is_noticed() {
    let acts = [
        Act::Put,
        Act::Connect(1),
        Act::SetBack(None),
        Act::Put,
        Act::Connect(1),
    ];
    runs(&acts).expect("it is noticed");
}

fn epoch(id: u64, cursor: u64) -> Epoch {
    let cursors = vec![0, cursor];
    Epoch { id, cursors }
}

/// Returns whether a peer that sealed 1..=5 resets its set on meeting a store with these epochs and 9 numbers.
fn resets(met: Option<u64>, epochs: &[Epoch]) -> bool {
    let mut puller = Puller::<Net>::new(2);
    let mut disk = Disk::of(1);
    seal(&mut disk, &SERVER, BIN, 1, 5).unwrap();
    disk.meet_epoch(&SERVER, met).unwrap();
    let (peer, order) = (SERVER, BIN);
    puller
        .change(&disk, 0, &[Neighbour { peer, order }])
        .unwrap();
    let arrived = puller.cursors(&mut disk, SERVER, Some(&[0, 9]), epochs);
    let latest = epochs.last().map(|epoch| epoch.id);
    assert_eq!(disk.epoch_met(&SERVER), Ok(latest));
    arrived.unwrap().reset == [BIN]
}

#[test]
fn following_epoch_determines_whether_intervals_reset() {
    let all = [epoch(7, 0), epoch(8, 5), epoch(9, 4)];
    assert!(!resets(Some(9), &all), "it goes on");
    assert!(resets(Some(8), &all), "only four of its numbers are there");
    assert!(!resets(Some(7), &all), "all of its numbers are there");
    assert!(resets(Some(6), &all), "it is not in the past of this store");
    assert!(
        resets(None, &all),
        "nobody knows in which epoch it was sealed"
    );
    assert!(!resets(None, &[]), "upstream tells its cursors only");
    assert!(
        !resets(Some(9), &[]),
        "likewise, and the epoch is forgotten"
    );
}

#[test]
fn a_store_keeps_its_latest_epochs() {
    let mut disk = Disk::<Net>::of(0);
    let most = EPOCHS as u64;
    (1..=most + 3).for_each(|id| disk.begin_epoch(id));
    let kept: Vec<u64> = disk
        .epochs()
        .unwrap()
        .iter()
        .map(|epoch| epoch.id)
        .collect();
    assert!(kept.into_iter().eq(4..=most + 3));
}

/// Checks the exact bytes that upstream sends and reads.
#[test]
fn ack_with_epochs_is_compatible_with_the_earlier_release() {
    let cursors = vec![3, 0, 300];
    let epochs = vec![epoch(300, 2), epoch(1, 0)];
    let earlier: &[u8] = b"\x0a\x04\x03\x00\xac\x02";
    let told: &[u8] = b"\x7a\x07\x08\xac\x02\x12\x02\x00\x02\x7a\x06\x08\x01\x12\x02\x00\x00";
    let with = Message::AckWithEpochs {
        cursors: cursors.clone(),
        epochs,
    };
    let without = Message::Ack { cursors };
    assert_eq!(without.encode(), earlier);
    assert_eq!(with.encode(), [earlier, told].concat());
    assert_eq!(with.encoded_len(), earlier.len() + told.len());
    assert_eq!(Message::decode(Kind::Ack, with.encode()), Ok(with.clone()));
    assert_eq!(peer::decode(Kind::Ack, &with.encode()), Ok(without.clone()));
    assert_eq!(
        Message::decode(Kind::Ack, without.encode()),
        Ok(without.clone())
    );
    let typed = with.clone().typed().expect("it has no addresses");
    assert_eq!(Message::untyped(typed), with);
    // A malformed value in the epochs field is ignored.
    for other in [
        b"\x7a\x00".as_slice(),
        b"\x78\x05",
        b"\x7a\x02\x08\x01",
        b"\x7a\x02\x12\x05",
    ] {
        let body = [earlier, other].concat();
        assert_eq!(Message::decode(Kind::Ack, body.into()), Ok(without.clone()));
    }
}
