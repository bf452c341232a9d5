//! Tests that a caller holds nothing that others need while it hands over a request. Upstream holds a lock (D14, D15).

use crate::explore::explore;

use super::shell::answer;
use super::small_node::{Core, Request, own};
use super::{joined, node, routine};

/// Runs a submit, a delivery, and another submit while the request queue is full.
#[test]
fn concurrent_operations_and_delivery_terminate() {
    explore("causal: handing over", 6_100, Some(2), || {
        let (shell, owner) = node(1);
        let (first, first_ticket) = answer();
        shell.post(Request::Submit(first)).expect("it is open");
        let receiver = routine(&shell, |shell| shell.ask(Request::Receive));
        let caller = routine(&shell, |shell| shell.ask(Request::Submit));
        drop(shell);
        assert_eq!(own(owner).submitted, 2);
        assert_eq!(first_ticket.wait(), Ok(1));
        assert_eq!(joined(caller), Ok(2));
        assert_eq!(joined(receiver), Ok(1));
    });
}

/// The client sends the content of its operation only once it has seen a delivery.
#[test]
fn slow_client_does_not_block_others() {
    explore("causal: a slow client", 1_500, Some(2), || {
        let (shell, owner) = node(2);
        let (content, awaited) = answer();
        let session = routine(&shell, |shell| {
            shell.ask(|answer| {
                awaited.wait().expect("the client sends it");
                Request::Submit(answer)
            })
        });
        let client = routine(&shell, |shell| {
            let delivered = shell.ask(Request::Receive);
            content.give(());
            delivered
        });
        drop(shell);
        let expected = Core {
            submitted: 1,
            delivered: 1,
            ..Core::default()
        };
        assert_eq!(own(owner), expected);
        assert_eq!((joined(session), joined(client)), (Ok(1), Ok(1)));
    });
}
