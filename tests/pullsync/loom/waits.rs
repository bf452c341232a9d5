//! Tests blocked readers, and events.

use crate::explore::explore;
use crate::small_streams::{LIVE, actions, chunk, give, open, range, want};
use crate::tasks::{finish, poll_once};

use super::shell::Action;
use super::{Mode, PEER, RUID, accepted, joined, routine, server};

/// A peer sends its range and its `Want` at once, so the reader must wait until the offer is taken.
fn a_reader_ahead() {
    let shell = server(1, 1);
    let (mut reader, mut writer) = accepted(&shell, PEER, 0);
    let reading = routine(&shell, move |_| {
        open(&mut reader, RUID, range(1, 1))?;
        give(&mut reader, want())
    });
    let actions = actions(&mut writer);
    assert_eq!(joined(reading), Ok(()));
    let sent = actions
        .iter()
        .filter(|action| matches!(action, Action::Send(_)));
    assert_eq!((sent.count(), actions.last()), (2, Some(&Action::Finish)));
}

#[test]
fn reader_resumes_once_its_writer_is_idle() {
    explore("pullsync: a reader ahead", 330, Some(3), a_reader_ahead);
}

#[test]
fn disconnect_wakes_a_waiting_reader_and_writer() {
    explore("pullsync: a disconnect among waiting", 70, Some(2), || {
        let shell = server(1, 0);
        let (mut reader, mut writer) = accepted(&shell, PEER, 0);
        // The handles outlive their threads, since dropping one wakes the other.
        let reading = routine(&shell, move |_| {
            finish(reader.stopped());
            reader
        });
        let writing = routine(&shell, move |_| {
            assert_eq!(actions(&mut writer), []);
            writer
        });
        shell.disconnected(PEER, 0).expect("the node is open");
        drop((joined(reading), joined(writing)));
    });
}

/// The first chunk arms the idle timer, and the second fills the page.
#[test]
fn outputs_of_two_puts_keep_the_order_of_their_steps() {
    explore("pullsync: two puts", 5, Some(2), || {
        let shell = server(2, 0);
        let (mut reader, mut writer) = accepted(&shell, PEER, 0);
        open(&mut reader, RUID, range(1, LIVE)).expect("nobody stops it");
        let other = routine(&shell, |shell| shell.put(Mode::Upload, vec![chunk(0)]));
        shell
            .put(Mode::Upload, vec![chunk(1)])
            .expect("the node is open");
        joined(other).expect("the node is open");
        let actions = [(); 2].map(|()| finish(writer.action()).0);
        assert!(
            matches!(actions, [Some(Action::Arm), Some(Action::Send(_))]),
            "{actions:?}"
        );
    });
}

/// Each of two chunks restarts the idle timer, which the writer needs to hear only once.
#[test]
fn queued_timer_is_not_queued_again() {
    explore("pullsync: two timers", 25, Some(2), || {
        let shell = server(3, 0);
        let (mut reader, mut writer) = accepted(&shell, PEER, 0);
        open(&mut reader, RUID, range(1, LIVE)).expect("nobody stops it");
        let uploaders = [0, 1].map(|number| {
            routine(&shell, move |shell| {
                shell.put(Mode::Upload, vec![chunk(number)])
            })
        });
        for uploader in uploaders {
            joined(uploader).expect("the node is open");
        }
        assert_eq!(finish(writer.action()).0, Some(Action::Arm));
        assert_eq!(poll_once(writer.action()), None);
    });
}
