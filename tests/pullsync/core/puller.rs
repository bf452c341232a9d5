//! Tests the puller at the largest cursor, and against two defects of upstream (spec 9).

use concord_pullsync::puller::{Changed, Puller, Range, Start, Worker, WorkerState};
use concord_pullsync::{Disk, IntervalSet, Neighbour, Small, Storage as _};

use Worker::{Hist, Live};

type Net = Small<4>;

const MAX: u64 = u64::MAX;

/// A puller with three bins to sync, and its disk.
struct Rig {
    puller: Puller<Net>,
    disk: Disk<Net>,
}

impl Rig {
    fn new() -> Self {
        Self {
            puller: Puller::new(4),
            disk: Disk::of(0),
        }
    }

    /// Returns a puller that tracks peer 7 at depth 2, with cursors 5 and 9 in bins 2 and 3.
    fn tracking() -> (Self, Vec<Start<Net>>) {
        let mut rig = Self::new();
        rig.change(2, &[(7, 2)]);
        let start = rig.cursors(7, &[1, 2, 5, 9]);
        (rig, start)
    }

    fn change(&mut self, depth: u8, peers: &[(u8, u8)]) -> Changed<Net> {
        let peers = peers.iter();
        let peers: Vec<_> = peers
            .map(|(peer, order)| neighbour(*peer, *order))
            .collect();
        let before = self.disk.clone();
        let changed = self.puller.change(&self.disk, depth, &peers).unwrap();
        assert_eq!(self.disk, before, "a change writes nothing");
        changed
    }

    /// Delivers cursors that must reset nothing, and returns the workers to start.
    fn cursors(&mut self, peer: u8, cursors: &[u64]) -> Vec<Start<Net>> {
        let arrived = self
            .puller
            .cursors(&mut self.disk, peer, Some(cursors), &[]);
        let arrived = arrived.unwrap();
        assert_eq!(arrived.reset, [0; 0]);
        arrived.start
    }

    fn sealed(&mut self, peer: u8, bin: u8, ranges: &[(u64, u64)]) {
        let mut set = IntervalSet::new(1);
        for (from, to) in ranges {
            set.add(*from, *to).unwrap();
        }
        self.disk.set_intervals(&peer, bin, &set).unwrap();
    }

    fn set(&self, peer: u8, bin: u8) -> Option<String> {
        let set = self.disk.intervals(&peer, bin).unwrap();
        set.map(|set| set.encode())
    }

    fn states(&self, peer: u8, bin: u8) -> [Option<WorkerState>; 2] {
        [Hist, Live].map(|worker| self.puller.worker(&peer, bin, worker))
    }
}

const fn neighbour(peer: u8, order: u8) -> Neighbour<Net> {
    Neighbour { peer, order }
}

const fn start(bin: u8, worker: Worker, from: u64, to: u64) -> Start<Net> {
    let range = Range { from, to };
    Start {
        peer: 7,
        bin,
        worker,
        range,
    }
}

#[test]
fn maximum_cursor_starts_no_live_worker() {
    let mut rig = Rig::new();
    rig.change(3, &[(7, 3)]);
    assert_eq!(rig.cursors(7, &[0, 0, 0, MAX]), [start(3, Hist, 1, MAX)]);
    assert_eq!(rig.states(7, 3)[1], Some(WorkerState::Finished));
}

/// Covers defect D37 of the specification.
#[test]
fn a_dropped_peer_is_asked_for_its_cursors_again() {
    let (mut rig, _) = Rig::tracking();
    rig.sealed(7, 3, &[(1, 4)]);
    let far = rig.change(3, &[(7, 2)]);
    assert_eq!((far.drop, far.stop), (vec![7], vec![]));
    assert_eq!(rig.puller.tracked().count(), 0);
    assert_eq!(rig.set(7, 3).as_deref(), Some("1;1,4"), "its sets stay");
    let back = rig.change(3, &[(7, 3)]);
    assert_eq!((back.fetch, back.start), (vec![7], vec![]));
    let starts = rig.cursors(7, &[0, 0, 0, 20]);
    assert_eq!(starts, [start(3, Hist, 5, 20), start(3, Live, 21, MAX)]);
}

/// Covers defect D45 of the specification.
#[test]
fn bin_reset_does_not_match_bins_by_prefix() {
    let mut disk = Disk::<Small>::of(0);
    let mut puller = Puller::<Small>::new(32);
    let near = Neighbour { peer: 7, order: 31 };
    puller.change(&disk, 31, &[near]).unwrap();
    let mut set = IntervalSet::new(1);
    set.add(1, 4).unwrap();
    for bin in [1, 10, 19] {
        disk.set_intervals(&7, bin, &set).unwrap();
    }
    let mut cursors = vec![4; 32];
    cursors[1] = 3;
    let arrived = puller.cursors(&mut disk, 7, Some(&cursors), &[]).unwrap();
    assert_eq!(arrived.reset, [1]);
    assert_eq!(disk.intervals(&7, 1), Ok(None));
    for bin in [10, 19] {
        assert!(disk.intervals(&7, bin).unwrap().is_some(), "bin {bin}");
    }
}
