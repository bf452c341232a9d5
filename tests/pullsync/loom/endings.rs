//! Tasks that end while others wait for them (spec 8.1 and 8.4).

use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Waker};

use crate::explore::explore;
use crate::small_streams::{LIVE, actions, chunk, connect, give, open, range, want};
use crate::tasks::finish;

use super::error::Reason;
use super::shell::{Action, Refused, Stopped};
use super::{Message, Mode, PEER, RUID, accepted, assert_registered, joined, routine, server};

/// A peer sends its whole request, and closes its half before the chunk exists.
#[test]
fn handler_with_an_early_want_outlives_its_reader() {
    explore("pullsync: end of input, put", 23, Some(2), || {
        let shell = server(1, 0);
        let (mut reader, mut writer) = accepted(&shell, PEER, 0);
        open(&mut reader, RUID, range(1, LIVE)).expect("nobody stops it");
        give(&mut reader, want()).expect("nobody stops it");
        let uploader = routine(&shell, |shell| shell.put(Mode::Upload, vec![chunk(0)]));
        reader.ended(Reason::Eof);
        let actions = actions(&mut writer);
        joined(uploader).expect("the node is open");
        assert!(
            matches!(
                actions[..],
                [
                    Action::Send(Message::Offer { .. }),
                    Action::Send(Message::Delivery(_)),
                    Action::Finish
                ]
            ),
            "{actions:?}"
        );
    });
}

/// The core has no output for a stream that the peer has reset, so only the shell can end the other task.
#[test]
fn a_reset_that_one_task_notices_ends_the_other() {
    for is_reader_first in [false, true] {
        explore("pullsync: a reset by the peer", 28, Some(2), move || {
            let shell = server(1, 0);
            let (mut reader, mut writer) = accepted(&shell, PEER, 4);
            assert_eq!([reader.stream(), writer.stream()], [(PEER, 4); 2]);
            open(&mut reader, RUID, range(1, LIVE)).expect("nobody stops it");
            if is_reader_first {
                let writing = routine(&shell, move |_| actions(&mut writer));
                reader.ended(Reason::Reset);
                assert_eq!(joined(writing), []);
            } else {
                let reading = routine(&shell, move |_| {
                    finish(reader.stopped());
                    give(&mut reader, want())
                });
                writer.ended(Reason::Reset);
                assert_eq!(joined(reading), Err(Stopped));
            }
            assert_registered(&shell, &[]);
        });
    }
}

#[test]
fn a_dropped_writer_ends_its_handler() {
    explore("pullsync: a dropped writer", 44, Some(2), || {
        let shell = server(1, 1);
        let (mut reader, mut writer) = accepted(&shell, PEER, 0);
        open(&mut reader, RUID, range(1, 1)).expect("nobody stops it");
        let reading = routine(&shell, move |_| finish(reader.stopped()));
        assert!(matches!(finish(writer.action()).0, Some(Action::Send(_))));
        drop(writer);
        joined(reading);
        assert_registered(&shell, &[]);
    });
}

/// The peer has its answer, but stalls instead of closing its half.
#[test]
fn shutdown_stops_the_reader_of_a_finished_stream() {
    explore("pullsync: close after the last item", 2, Some(2), || {
        let shell = server(1, 1);
        let (mut reader, mut writer) = accepted(&shell, PEER, 0);
        open(&mut reader, RUID, range(1, 1)).expect("nobody stops it");
        assert!(matches!(finish(writer.action()).0, Some(Action::Send(_))));
        give(&mut reader, want()).expect("nobody stops it");
        assert_eq!(actions(&mut writer).last(), Some(&Action::Finish));
        let reading = routine(&shell, move |_| finish(reader.stopped()));
        let mut ended = shell.ended();
        let poll = Pin::new(&mut ended).poll(&mut Context::from_waker(Waker::noop()));
        assert!(poll.is_pending(), "the writer still runs");
        joined(reading);
        drop(writer);
        finish(ended);
    });
}

#[test]
fn shutdown_waits_for_a_member_and_then_refuses_every_call() {
    explore("pullsync: close, leave", 9, Some(2), || {
        let shell = server(1, 1);
        let member = shell.join().expect("the node is open");
        let mut ended = shell.ended();
        // Neither a repeated poll nor an earlier waker may cost a later one its wake-up.
        for _ in 0..2 {
            let poll = Pin::new(&mut ended).poll(&mut Context::from_waker(Waker::noop()));
            assert!(poll.is_pending());
        }
        let is_leaving = std::sync::Arc::new(AtomicBool::new(false));
        let flag = std::sync::Arc::clone(&is_leaving);
        let leaving = routine(&shell, move |_| {
            flag.store(true, Ordering::Relaxed);
            drop(member);
        });
        finish(ended);
        assert!(is_leaving.load(Ordering::Relaxed));
        joined(leaving);

        let results = [
            shell.set_depth(0),
            shell.retry(),
            shell.dialled_itself(0),
            shell.disconnected(PEER, 0),
            connect(&shell, PEER),
        ];
        assert_eq!(results, [Err(Refused); 5]);
        assert_eq!(shell.delete(chunk(0).address), Err(Refused.into()));
        assert_eq!(shell.evict(&[]), Err(Refused.into()));
        assert_eq!(shell.stop(), Ok(()));
    });
}
