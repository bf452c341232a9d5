//! Tests requests and their answers, including when either side exits.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::explore::{explore, reach};

use super::shell::Unanswered;
use super::small_node::{Core, Request, own};
use super::{joined, node, routine};

#[test]
fn two_callers_each_get_their_own_answer() {
    reach("causal: two callers", 5_100, Some(2), || {
        let (shell, owner) = node(1);
        let callers = [(); 2].map(|()| routine(&shell, |shell| shell.ask(Request::Submit)));
        drop(shell);
        let core = own(owner);
        assert_eq!(core.submitted, 2);
        let answers = callers.map(joined);
        assert!(answers == [Ok(1), Ok(2)] || answers == [Ok(2), Ok(1)]);
        answers == [Ok(2), Ok(1)]
    });
}

/// A caller may continue without waiting for answers, and its requests are served in order.
#[test]
fn requests_of_one_caller_stay_in_order() {
    explore("causal: one caller", 800, Some(3), || {
        let (shell, owner) = node(1);
        let caller = routine(&shell, |shell| {
            let tickets = [(); 2].map(|()| {
                let (answer, ticket) = super::shell::answer();
                shell.post(Request::Submit(answer)).expect("it is open");
                ticket
            });
            tickets.map(|ticket| ticket.wait())
        });
        drop(shell);
        own(owner);
        assert_eq!(joined(caller), [Ok(1), Ok(2)]);
    });
}

#[test]
fn request_racing_with_close_is_rejected_or_answered() {
    let refused = Arc::new(AtomicBool::new(false));
    let seen = Arc::clone(&refused);
    reach(
        "causal: a request and the close",
        4_500,
        Some(3),
        move || {
            let (shell, owner) = node(1);
            let caller = routine(&shell, |shell| shell.ask(Request::Submit));
            let closer = routine(&shell, |shell| shell.close());
            let core = own(owner);
            joined(closer);
            let answer = joined(caller);
            let done = match answer {
                Ok(1) => 1,
                Err(Unanswered::Refused) => 0,
                _ => panic!("{answer:?}"),
            };
            assert_eq!(core.submitted, done);
            seen.fetch_or(done == 0, Ordering::Relaxed);
            done == 1
        },
    );
    assert!(refused.load(Ordering::Relaxed), "never refused");
}

/// A full request queue blocks callers only until the node closes.
#[test]
fn close_rejects_a_caller_blocked_on_a_full_queue() {
    explore("causal: a full queue and the close", 190, Some(3), || {
        let (shell, owner) = node(1);
        let (answer, first) = super::shell::answer();
        shell.post(Request::Submit(answer)).expect("it is open");
        let caller = routine(&shell, |shell| shell.ask(Request::Submit));
        let closer = routine(&shell, |shell| shell.close());
        joined(closer);
        let core = own(owner);
        assert_eq!(first.wait(), Ok(1), "it was posted before");
        assert_eq!(core.submitted, 1);
        assert_eq!(joined(caller), Err(Unanswered::Refused));
    });
}

/// The failing step sends no answer, as after a failed write.
#[test]
fn owner_failure_unblocks_all_callers() {
    reach("causal: the owner's end", 9_900, Some(3), || {
        let (shell, owner) = node(1);
        let callers = [(); 2].map(|()| routine(&shell, |shell| shell.ask(Request::Submit)));
        assert_eq!(
            owner.serve(|_| Err("a failed write")),
            Err("a failed write")
        );
        let answers = callers.map(joined);
        assert!(answers.contains(&Err(Unanswered::Abandoned)));
        assert!(answers.iter().all(Result::is_err), "{answers:?}");
        answers.contains(&Err(Unanswered::Refused))
    });
}

#[test]
fn request_with_a_dropped_ticket_is_still_served() {
    explore("causal: a dropped ticket", 3_800, None, || {
        let (shell, owner) = node(1);
        let caller = routine(&shell, |shell| {
            let (answer, ticket) = super::shell::answer();
            shell.post(Request::Submit(answer)).expect("it is open");
            drop(ticket);
        });
        drop(shell);
        let submitted = 1;
        assert_eq!(
            own(owner),
            Core {
                submitted,
                ..Core::default()
            }
        );
        joined(caller);
    });
}
