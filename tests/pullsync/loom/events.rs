//! The events that reach the driver while other tasks step the core (spec 7 and 9).

use crate::explore::explore;
use crate::small_streams::{
    BIN, SmallDriver, SmallSpace, VALID_FINGERPRINT, chunk, connect, give, node,
};
use crate::tasks::{finish, poll_once};

use super::epoch::Epoch;
use super::message::Failure;
use super::process::{Connection, Opening};
use super::seals::{Pulling, exchanged, opened, pulling};
use super::shell::{Action, Event};
use super::{Arc, Message, PEER, Space as _, joined, routine};

fn next(driver: &mut SmallDriver) -> Event<SmallSpace> {
    finish(driver.event()).0.expect("the node is open")
}

fn opening(driver: &mut SmallDriver) -> Opening<SmallSpace> {
    match next(driver) {
        Event::Open(opening) => opening,
        other => panic!("{other:?}"),
    }
}

#[test]
fn driver_learns_of_a_chunk_and_then_of_its_exchange() {
    explore("pullsync: delivery, driver", 11, Some(2), || {
        let Pulling {
            shell,
            mut driver,
            hist: (mut reader, mut writer),
            live: _live,
        } = pulling();
        let hashes = vec![chunk(0).address];
        let offer = Message::Offer {
            topmost: 2,
            hashes: hashes.clone(),
            fingerprints: vec![VALID_FINGERPRINT],
        };
        give(&mut reader, offer).expect("nobody stops it");
        assert!(matches!(finish(writer.action()).0, Some(Action::Send(_))));
        let reading = routine(&shell, move |_| {
            give(&mut reader, Message::Delivery(chunk(0).into()))
        });
        assert_eq!(next(&mut driver), Event::Received { addresses: hashes });
        assert_eq!(exchanged(&mut driver), Ok(2));
        opening(&mut driver);
        assert_eq!(joined(reading), Ok(()));
    });
}

#[test]
fn a_higher_depth_stops_both_workers() {
    explore("pullsync: depth, driver", 12, Some(2), || {
        let Pulling {
            shell,
            mut driver,
            hist: _hist,
            live: _live,
        } = pulling();
        let caller = routine(&shell, |shell| shell.set_depth(BIN + 1));
        for _ in 0..2 {
            assert_eq!(exchanged(&mut driver), Err(Failure::Stopped));
            opening(&mut driver);
        }
        assert_eq!(joined(caller), Ok(()));
    });
}

/// The first stream for the cursors does not open, and the second one yields too few.
#[test]
fn failed_fetches_are_reported_and_retried() {
    explore("pullsync: retry, driver", 9, Some(2), || {
        let (shell, mut driver) = node(1, 0);
        let shell = Arc::new(shell);
        connect(&shell, PEER).expect("the node is open");
        shell
            .unopened(opening(&mut driver))
            .expect("the node is open");
        assert_eq!(poll_once(driver.event()), None);
        let timer = routine(&shell, |shell| shell.retry());
        let (mut reader, _writer) = opened(&shell, &mut driver, 0);
        assert_eq!(joined(timer), Ok(()));
        give(&mut reader, Message::Ack { cursors: vec![0] }).expect("nobody stops it");
        assert!(matches!(next(&mut driver), Event::Failed(_)));
    });
}

#[test]
fn driver_is_warned_of_a_clone() {
    explore("pullsync: clone, driver", 4, Some(1), || {
        let (shell, mut driver) = node(1, 0);
        let shell = Arc::new(shell);
        connect(&shell, PEER).expect("the node is open");
        opening(&mut driver);
        let cursors = vec![0; usize::from(BIN) + 1];
        let epochs = vec![Epoch {
            id: 1,
            cursors: cursors.clone(),
        }];
        let clone = Connection::identify(PEER, 1, Message::ack(cursors.clone(), epochs));
        let connecting = routine(&shell, |shell| {
            shell.connected(clone.expect("it is an answer"))
        });
        // The later process has the overlay, and the earlier one an alias.
        assert_eq!(opening(&mut driver).peer, PEER);
        let (mut fetch, _writer) = opened(&shell, &mut driver, 0);
        assert_eq!(joined(connecting), Ok(()));
        give(&mut fetch, Message::Ack { cursors }).expect("nobody stops it");
        let _live = opened(&shell, &mut driver, 1);
        let alias = SmallSpace::alias(&PEER, 1);
        assert_eq!(next(&mut driver), Event::Cloned { peer: PEER, alias });
    });
}
