//! The interval set that the two workers of a bin share (spec 9.4, 9.5).

use crate::explore::{both_ways, fails};
use crate::small_streams::{
    BIN, SmallDriver, SmallReader, SmallShell, SmallSpace, SmallWriter, connect, give, node,
};
use crate::sync::{Mutex, lock};
use crate::tasks::finish;

use super::message::{Failure, Protocol};
use super::shell::{Action, Event};
use super::{Arc, Message, PEER, Storage, joined, routine};

/// The cursor that the peer reports.
const CURSOR: u64 = 3;

/// A puller that has sealed 1 and whose two workers have requested more: `hist` from 2 to the cursor, and `live` beyond
/// it.
pub(super) struct Pulling {
    pub(super) shell: Arc<SmallShell>,
    pub(super) driver: SmallDriver,
    pub(super) hist: (SmallReader, SmallWriter),
    pub(super) live: (SmallReader, SmallWriter),
}

pub(super) fn pulling() -> Pulling {
    let (shell, mut driver) = node(1, 0);
    connect(&shell, PEER).expect("the node is open");
    let (mut fetch, writer) = opened(&shell, &mut driver, 0);
    let cursors = vec![CURSOR; usize::from(BIN) + 1];
    give(&mut fetch, Message::Ack { cursors }).expect("the stream is open");
    drop((fetch, writer));
    let (mut first, writer) = opened(&shell, &mut driver, 1);
    let live = opened(&shell, &mut driver, 2);
    give(&mut first, empty(1)).expect("the stream is open");
    drop((first, writer));
    assert_eq!(exchanged(&mut driver), Ok(1));
    let hist = opened(&shell, &mut driver, 3);
    assert_eq!(sealed(&shell), Some(vec![(1, 1)]));
    Pulling {
        shell: Arc::new(shell),
        driver,
        hist,
        live,
    }
}

/// Opens the driver's next stream, and consumes its first messages.
pub(super) fn opened(
    shell: &SmallShell,
    driver: &mut SmallDriver,
    stream: u32,
) -> (SmallReader, SmallWriter) {
    let Some(Event::Open(opening)) = finish(driver.event()).0 else {
        panic!("a stream is to be opened");
    };
    let opened = shell.opened(opening, (0, stream), stream);
    let (reader, mut writer) = opened.expect("the node is open");
    let messages = if opening.protocol() == Protocol::Cursors {
        1
    } else {
        2
    };
    for _ in 0..messages {
        let action = finish(writer.action()).0;
        assert!(matches!(action, Some(Action::Send(_))), "{action:?}");
    }
    (reader, writer)
}

/// Returns the result of the exchange that the driver reports next.
pub(super) fn exchanged(driver: &mut SmallDriver) -> Result<u64, Failure> {
    match finish(driver.event()).0 {
        Some(Event::Exchanged(exchanged)) => exchanged.result,
        other => panic!("{other:?}"),
    }
}

/// Returns an empty offer, which seals a range.
fn empty(topmost: u64) -> Message<SmallSpace> {
    let hashes = Vec::new();
    Message::Offer {
        topmost,
        hashes,
        fingerprints: Vec::new(),
    }
}

fn sealed(shell: &SmallShell) -> Option<Vec<(u64, u64)>> {
    shell.inspect(|_, disk| {
        let set = disk.intervals(&PEER, BIN).expect("it does not fail");
        set.map(|set| set.ranges().collect())
    })
}

/// Passes an offer to the shell. Both workers get the same flag.
type Receive = fn(&Mutex<bool>, &mut SmallReader, Message<SmallSpace>);

/// Lets both workers seal concurrently. Returns whether the live worker was first.
fn hist_and_live(receive: Receive) -> bool {
    let Pulling {
        shell,
        mut driver,
        mut hist,
        mut live,
    } = pulling();
    let topmost = CURSOR + 5;
    let flag = Arc::new(Mutex::new(false));
    let shared = Arc::clone(&flag);
    let first = routine(&shell, move |_| {
        receive(&shared, &mut hist.0, empty(CURSOR))
    });
    receive(&flag, &mut live.0, empty(topmost));
    joined(first);
    assert_eq!(sealed(&shell), Some(vec![(1, topmost)]), "lost");
    exchanged(&mut driver) == Ok(topmost)
}

#[test]
fn concurrent_seals_of_both_workers_are_kept() {
    both_ways("pullsync: seal, seal", 7, None, || {
        hist_and_live(|_, reader, offer| give(reader, offer).expect("nobody stops it"))
    });
}

/// This driver drops an offer that arrives while the other worker is sealing.
#[test]
fn lost_seal_is_found() {
    let message = fails(|| {
        hist_and_live(|is_busy, reader, offer| {
            let was_busy = std::mem::replace(&mut *lock(is_busy), true);
            if !was_busy {
                give(reader, offer).expect("nobody stops it");
                *lock(is_busy) = false;
            }
        })
    });
    assert!(message.contains("lost"), "{message}");
}

/// Seals a range while all sets are deleted. Returns whether the seal came first.
fn seal_and_reset() -> bool {
    let Pulling {
        shell,
        driver,
        mut hist,
        live,
    } = pulling();
    drop((driver, live));
    let sealing = routine(&shell, move |_| {
        let given = give(&mut hist.0, empty(CURSOR));
        (given.is_ok(), finish(hist.1.action()).0)
    });
    shell.evict(&[]).expect("the storage does not fail");
    let (_, last) = joined(sealing);
    assert_eq!(sealed(&shell), None, "it vouches for what was evicted");
    last == Some(Action::Finish)
}

#[test]
fn no_seal_outlives_a_reset() {
    both_ways("pullsync: seal, reset", 11, None, seal_and_reset);
}
