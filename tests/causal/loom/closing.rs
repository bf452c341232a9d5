//! Tests closing the node, or the exit of its owner, while routines wait (D24).

use crate::explore::explore;

use super::shell::Unanswered;
use super::small_node::{Request, own, send};
use super::{joined, node, routine};

/// Closes the node while the owner and both senders may be blocked.
#[test]
fn close_terminates_all_routines() {
    explore("causal: a close among waiting", 6_600, Some(2), || {
        let (shell, owner) = node(1);
        let senders = [0, 1].map(|peer| routine(&shell, move |shell| send(shell, peer, u64::MAX)));
        let closer = routine(&shell, |shell| shell.close());
        own(owner);
        joined(closer);
        senders.into_iter().for_each(joined);
        assert_eq!(shell.ask(Request::Submit), Err(Unanswered::Refused));
    });
}

#[test]
fn dropping_the_owner_terminates_all_routines() {
    explore("causal: an end among waiting", 6_500, Some(3), || {
        let (shell, owner) = node(1);
        let senders = [0, 1].map(|peer| routine(&shell, move |shell| send(shell, peer, u64::MAX)));
        let caller = routine(&shell, |shell| shell.ask(Request::Submit));
        drop(owner);
        assert!(joined(caller).is_err());
        senders.into_iter().for_each(joined);
    });
}
