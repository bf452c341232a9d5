//! Handlers that open, finish and are cancelled under one key (spec 8.1, 8.3, 8.4).

use crate::explore::{both_ways, explore};
use crate::small_streams::{
    LIVE, SmallAction, SmallReader, SmallShell, SmallWriter, VALID_FINGERPRINT, actions, cancel,
    canceler, chunk, give, open, range, want,
};
use crate::tasks::{finish, poll_once};

use super::shell::Action;
use super::{
    Message, Mode, PEER, RUID, accepted, assert_registered, joined, routine, serve, server,
};

fn offer(topmost: u64, chunks: &[u8]) -> SmallAction {
    let hashes = chunks.iter().map(|number| chunk(*number).address).collect();
    Action::Send(Message::Offer {
        topmost,
        hashes,
        fingerprints: vec![VALID_FINGERPRINT; chunks.len()],
    })
}

fn is_delivery(action: &SmallAction) -> bool {
    matches!(action, Action::Send(Message::Delivery(_)))
}

/// Opens a handler that would wait forever, concurrently with its cancellation. Returns whether the cancel came first.
fn open_and_cancel() -> bool {
    let shell = server(1, 0);
    let canceling = canceler(&shell, PEER, 1);
    let stream = accepted(&shell, PEER, 0);
    let handler = routine(&shell, move |_| serve(stream, range(1, LIVE)));
    cancel(canceling, RUID);
    let (actions, stopped) = joined(handler);
    assert_eq!(actions, [Action::Reset]);
    assert_registered(&shell, &[]);
    shell.inspect(|process, _| assert!(process.node().server().pending(&PEER).is_empty()));
    stopped
}

#[test]
fn handler_ends_in_either_order_of_open_and_cancel() {
    both_ways("pullsync: open, cancel", 140, Some(3), open_and_cancel);
}

/// Sends a handler its `Want`, concurrently with its cancellation. Returns whether the handler finished.
fn finish_and_cancel() -> bool {
    let shell = server(1, 1);
    let canceling = canceler(&shell, PEER, 1);
    let (mut reader, mut writer) = offered(&shell);
    let handler = routine(&shell, move |_| {
        // The handler's actions show whether it was stopped.
        let _ = give(&mut reader, want());
        actions(&mut writer)
    });
    cancel(canceling, RUID);
    let actions = joined(handler);
    let finished = shell.inspect(|process, _| process.node().server().pending(&PEER) == [RUID]);
    match &actions[..] {
        [delivery, Action::Finish] if is_delivery(delivery) => assert!(finished),
        [Action::Reset] => assert!(!finished),
        _ => panic!("{actions:?}"),
    }
    assert_registered(&shell, &[]);
    finished
}

#[test]
fn handler_delivers_all_chunks_or_is_reset() {
    both_ways("pullsync: finish, cancel", 140, Some(3), finish_and_cancel);
}

/// Opens two handlers under one key, then cancels the key. Returns whether the second stream registered first.
fn open_twice() -> bool {
    let shell = server(1, 0);
    let canceling = canceler(&shell, PEER, 2);
    let streams = [0, 1].map(|stream| accepted(&shell, PEER, stream));
    let handlers = streams.map(|(mut reader, writer)| {
        routine(&shell, move |_| {
            // One of them may be stopped before it has its range.
            let _ = open(&mut reader, RUID, range(1, LIVE));
            (reader, writer)
        })
    });
    let mut handlers = handlers.map(joined);
    assert_registered(&shell, &[(PEER, RUID)]);
    let replaced = handlers
        .each_mut()
        .map(|(_, writer)| poll_once(writer.action()).is_some());
    cancel(canceling, RUID);
    let left = handlers.each_mut().map(|(_, writer)| actions(writer));
    let expected = replaced.map(|replaced| {
        if replaced {
            vec![]
        } else {
            vec![Action::Reset]
        }
    });
    assert_eq!(left, expected);
    assert!(replaced[0] != replaced[1], "{replaced:?}");
    replaced[1]
}

#[test]
fn the_later_of_two_handlers_replaces_the_other() {
    both_ways("pullsync: open, open", 100, Some(3), open_twice);
}

/// Finishes a handler while another opens under its key, then cancels the key. Returns whether the first handler
/// finished.
fn finish_and_replace() -> bool {
    let shell = server(1, 1);
    let canceling = canceler(&shell, PEER, 2);
    let mut first = offered(&shell);
    let finishing = routine(&shell, move |_| {
        let _ = give(&mut first.0, want());
        actions(&mut first.1)
    });
    let (mut reader, mut writer) = accepted(&shell, PEER, 1);
    open(&mut reader, RUID, range(2, LIVE)).expect("nobody stops it");
    cancel(canceling, RUID);
    assert_eq!(actions(&mut writer), [Action::Reset]);
    let finished = joined(finishing) != [Action::Reset];
    assert_registered(&shell, &[]);
    finished
}

#[test]
fn finished_handler_does_not_unregister_its_successor() {
    both_ways("pullsync: finish, open", 270, Some(3), finish_and_replace);
}

/// Two peers open handlers under one ruid, and each cancels its own.
fn two_peers() {
    let shell = server(1, 0);
    let peers = [PEER, PEER + 1].map(|peer| {
        let (mut reader, mut writer) = accepted(&shell, peer, 0);
        let canceling = canceler(&shell, peer, 1);
        routine(&shell, move |_| {
            open(&mut reader, RUID, range(1, LIVE)).expect("nobody else stops it");
            cancel(canceling, RUID);
            assert_eq!(actions(&mut writer), [Action::Reset]);
        })
    });
    peers.into_iter().for_each(joined);
    assert_registered(&shell, &[]);
}

#[test]
fn cancel_affects_only_handlers_of_the_same_peer() {
    explore("pullsync: two peers", 380, Some(2), two_peers);
}

/// Stores a chunk that completes a handler's page, concurrently with its cancellation. Returns whether the offer was
/// sent.
fn put_and_cancel() -> bool {
    let shell = server(1, 0);
    let canceling = canceler(&shell, PEER, 1);
    let (mut reader, mut writer) = accepted(&shell, PEER, 0);
    open(&mut reader, RUID, range(1, LIVE)).expect("nobody stops it");
    let handler = routine(&shell, move |_| actions(&mut writer));
    let uploader = routine(&shell, |shell| shell.put(Mode::Upload, vec![chunk(0)]));
    cancel(canceling, RUID);
    joined(uploader).expect("the node is open");
    let actions = joined(handler);
    let sent = actions.len() == 2;
    let expected = [offer(1, &[0]), Action::Reset];
    assert_eq!(actions, expected[usize::from(!sent)..]);
    assert_registered(&shell, &[]);
    sent
}

#[test]
fn a_waiting_handler_is_woken_by_chunk_and_cancel() {
    both_ways("pullsync: put, cancel", 1_800, Some(3), put_and_cancel);
}

/// Like `put_and_cancel`, but the page is incomplete and waits for its timer.
fn put_and_cancel_of_a_longer_page() -> bool {
    let shell = server(2, 0);
    let canceling = canceler(&shell, PEER, 1);
    let (mut reader, mut writer) = accepted(&shell, PEER, 0);
    open(&mut reader, RUID, range(1, LIVE)).expect("nobody stops it");
    let handler = routine(&shell, move |_| {
        let first = finish(writer.action()).0;
        if first == Some(Action::Arm) {
            writer.idle();
        }
        (first, actions(&mut writer))
    });
    let uploader = routine(&shell, |shell| shell.put(Mode::Upload, vec![chunk(0)]));
    cancel(canceling, RUID);
    joined(uploader).expect("the node is open");
    let (first, rest) = joined(handler);
    assert_registered(&shell, &[]);
    match (first, &rest[..]) {
        (Some(Action::Reset), []) | (Some(Action::Arm), [Action::Reset]) => false,
        (Some(Action::Arm), [sent, Action::Reset]) => {
            assert_eq!(*sent, offer(1, &[0]));
            true
        }
        other => panic!("{other:?}"),
    }
}

#[test]
fn idle_timer_racing_with_cancel_is_handled() {
    both_ways(
        "pullsync: put, idle, cancel",
        1_800,
        Some(3),
        put_and_cancel_of_a_longer_page,
    );
}

/// Sends a handler its `Want` while its peer disconnects. Returns whether the handler finished.
fn finish_and_disconnect() -> bool {
    let shell = server(1, 1);
    let (mut reader, mut writer) = offered(&shell);
    let handler = routine(&shell, move |_| {
        let _ = give(&mut reader, want());
        actions(&mut writer)
    });
    shell.disconnected(PEER, 0).expect("the node is open");
    let actions = joined(handler);
    match &actions[..] {
        [] => {}
        [delivery] | [delivery, Action::Finish] if is_delivery(delivery) => {}
        _ => panic!("{actions:?}"),
    }
    assert_registered(&shell, &[]);
    actions.last() == Some(&Action::Finish)
}

#[test]
fn peer_disconnect_ends_its_handler() {
    both_ways(
        "pullsync: finish, disconnect",
        17,
        Some(3),
        finish_and_disconnect,
    );
}

/// Cancels a handler while its reader and writer are both waiting.
fn cancel_of_waiting_halves() {
    let shell = server(1, 0);
    let canceling = canceler(&shell, PEER, 1);
    let (mut reader, mut writer) = accepted(&shell, PEER, 0);
    open(&mut reader, RUID, range(1, LIVE)).expect("nobody stops it");
    let reading = routine(&shell, move |_| {
        finish(reader.stopped());
        reader.expects()
    });
    let writing = routine(&shell, move |_| actions(&mut writer));
    cancel(canceling, RUID);
    assert_eq!(joined(writing), [Action::Reset]);
    assert_eq!(joined(reading), None);
    assert_registered(&shell, &[]);
}

#[test]
fn a_cancel_ends_both_routines_of_a_handler() {
    explore(
        "pullsync: a cancel among waiting",
        410,
        Some(2),
        cancel_of_waiting_halves,
    );
}

/// Cancels a handler whose writer is busy until the reader has ended.
fn cancel_while_the_writer_is_busy() {
    let shell = server(1, 0);
    let canceling = canceler(&shell, PEER, 1);
    let (mut reader, mut writer) = accepted(&shell, PEER, 0);
    open(&mut reader, RUID, range(1, LIVE)).expect("nobody stops it");
    let reading = routine(&shell, move |_| {
        finish(reader.stopped());
    });
    cancel(canceling, RUID);
    joined(reading);
    finish(writer.void());
    assert_eq!(actions(&mut writer), [Action::Reset]);
}

#[test]
fn a_cancel_ends_a_reader_whose_writer_is_busy() {
    explore(
        "pullsync: a cancel beside a busy writer",
        430,
        None,
        cancel_while_the_writer_is_busy,
    );
}

/// Returns a handler that has offered a page of one chunk.
fn offered(shell: &SmallShell) -> (SmallReader, SmallWriter) {
    let (mut reader, mut writer) = accepted(shell, PEER, 0);
    open(&mut reader, RUID, range(1, 1)).expect("nobody stops it");
    assert_eq!(finish(writer.action()).0, Some(offer(1, &[0])));
    (reader, writer)
}
