//! Tests closing the node while routines wait, join and work (spec 8.4).

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use loom_support::process::own_process;

use crate::explore::{both_ways, explore};
use crate::small_streams::{
    LIVE, SmallDriver, SmallShell, SmallSpace, actions, chunk, connect, node, open, range,
};
use crate::tasks::finish;

use super::shell::{Action, Event};
use super::{
    Mode, PEER, Protocol, RUID, accepted, assert_registered, joined, routine, serve, server,
};

/// Closes the node while a handler's reader and writer are waiting.
#[test]
fn close_terminates_a_waiting_handler() {
    explore("pullsync: a close among waiting", 510, Some(2), || {
        let shell = server(1, 0);
        let (mut reader, mut writer) = accepted(&shell, PEER, 0);
        open(&mut reader, RUID, range(1, LIVE)).expect("nobody stops it");
        let reading = routine(&shell, move |_| {
            finish(reader.stopped());
        });
        let writing = routine(&shell, move |_| actions(&mut writer));
        shell.close();
        finish(shell.ended());
        assert_registered(&shell, &[]);
        assert_eq!(joined(writing), [Action::Reset]);
        joined(reading);
    });
}

/// Opens a handler while the node closes and is awaited. Returns whether the stream was accepted.
fn close_and_open() -> bool {
    let shell = server(1, 0);
    let over = Arc::new(AtomicBool::new(false));
    let handler = {
        let over = Arc::clone(&over);
        routine(&shell, move |shell| {
            let Ok(stream) = shell.accepted(PEER, (PEER, 0), Protocol::Pullsync) else {
                return None;
            };
            assert!(!over.load(Ordering::Relaxed), "joined after the end");
            Some(serve(stream, range(1, LIVE)))
        })
    };
    shell.close();
    finish(shell.ended());
    over.store(true, Ordering::Relaxed);
    assert_registered(&shell, &[]);
    let served = joined(handler);
    if let Some((actions, _)) = &served {
        // A stream without any traffic need not be reset.
        assert!(matches!(actions[..], [Action::Reset] | []), "{actions:?}");
    }
    served.is_some()
}

#[test]
fn no_routine_joins_after_shutdown_is_awaited() {
    both_ways("pullsync: close, open", 190, Some(3), close_and_open);
}

#[test]
fn storage_does_not_change_after_shutdown() {
    both_ways("pullsync: close, put", 12, Some(2), || {
        let shell = server(1, 0);
        let putting = routine(&shell, |shell| shell.put(Mode::Upload, vec![chunk(0)]));
        finish(shell.ended());
        let at_the_end = shell.inspect(|_, disk| disk.clone());
        let put = joined(putting);
        shell.inspect(|_, disk| assert_eq!(*disk, at_the_end));
        put.is_ok()
    });
}

/// Closes the node while a peer opens a stream and sends nothing.
fn close_and_accept() -> bool {
    let shell = server(1, 0);
    let silent = routine(&shell, |shell| {
        let accepted = shell.accepted(PEER, (PEER, 0), Protocol::Cursors);
        let Ok((mut reader, mut writer)) = accepted else {
            return false;
        };
        finish(reader.stopped());
        assert_eq!(actions(&mut writer), []);
        true
    });
    finish(shell.ended());
    joined(silent)
}

#[test]
fn idle_stream_ends_when_the_node_closes() {
    both_ways("pullsync: close, accept", 65, Some(3), close_and_accept);
}

/// As in the adapters, peer updates continue while the driver waits and two routines close the node.
#[test]
fn a_second_close_is_harmless_and_the_driver_ends() {
    own_process!();
    both_ways("pullsync: two closes", 9_200, Some(2), || {
        let (shell, driver) = node(1, 0);
        let shell = super::Arc::new(shell);
        let driving = routine(&shell, move |_| drive(driver));
        let closers = [(); 2].map(|()| {
            routine(&shell, |shell| {
                shell.close();
                finish(shell.ended());
                assert!(shell.join().is_err());
            })
        });
        let changed = connect(&shell, PEER);
        closers.into_iter().for_each(joined);
        let events = joined(driving);
        assert!(shell.put(Mode::Upload, vec![]).is_err());
        // A change after the close has no effect, and a change after the shutdown has completed is refused.
        assert!(
            events.is_empty()
                || matches!(events[..], [Event::Open(fetch)] if fetch.protocol() == Protocol::Cursors)
        );
        changed.is_ok()
    });
}

fn drive(mut driver: SmallDriver) -> Vec<Event<SmallSpace>> {
    let mut events = Vec::new();
    while let (Some(event), _) = finish(driver.event()) {
        events.push(event);
    }
    events
}

/// A routine that panics or is dropped ends its stream.
#[test]
fn a_dropped_reader_ends_its_handler() {
    explore("pullsync: a dropped reader", 1_000, None, || {
        let shell = server(1, 0);
        let (mut reader, mut writer) = accepted(&shell, PEER, 0);
        open(&mut reader, RUID, range(1, LIVE)).expect("nobody stops it");
        let writing = routine(&shell, move |_| actions(&mut writer));
        drop(reader);
        assert_eq!(joined(writing), [Action::Reset]);
        assert_registered(&shell, &[]);
        finish(shell.ended());
    });
}

/// Dropping the last reference closes the shell.
#[test]
fn a_dropped_shell_ends_its_routines() {
    explore("pullsync: a dropped shell", 130, Some(2), || {
        let (shell, driver) = node(1, 0);
        let (mut reader, mut writer) = accepted(&shell, PEER, 0);
        let driving = loom::thread::spawn(move || drive(driver));
        let reading = loom::thread::spawn(move || {
            finish(reader.stopped());
        });
        drop::<SmallShell>(shell);
        assert_eq!(actions(&mut writer), []);
        joined(reading);
        assert_eq!(joined(driving), []);
    });
}
