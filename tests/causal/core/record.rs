//! Tests the parts of the reference core's state record that a trace cannot show or damage.

use std::sync::Arc;

use concord_base::machine::Machine as _;
use concord_causal::Clock;
use concord_causal::replay::{
    Input, RecoverError, Request, Sets, Settings, State, Strategies, TextRequest,
};

use crate::writes::node;

#[test]
fn empty_sets_are_removed() {
    let mut node = node(Strategies::CORRECT);
    let mut sets_after = |request| -> Sets {
        node.step(Input::Submit(Request::Text(request)), &mut Vec::new());
        Sets::clone(&node.disk().record.payload)
    };
    let with_mailbox = sets_after(TextRequest::Create {
        user: "u".into(),
        mailbox: "M".into(),
        tag: "t1".into(),
    });
    let with_mail = sets_after(TextRequest::Append {
        user: "u".into(),
        mailbox: "M".into(),
        value: "x".into(),
        tag: "t2".into(),
        contents: "1".into(),
    });
    assert_ne!(with_mail, with_mailbox);

    let without_mail = sets_after(TextRequest::Expunge {
        user: "u".into(),
        mailbox: "M".into(),
        value: "x".into(),
    });
    assert_eq!(without_mail, with_mailbox);
    let without_mailbox = sets_after(TextRequest::Delete {
        user: "u".into(),
        mailbox: "M".into(),
    });
    assert_eq!(without_mailbox, Sets::default());
}

#[test]
fn recovery_refuses_clocks_that_do_not_fit_the_group_or_the_profile() {
    let node = node(Strategies::CORRECT);
    let settings = Arc::new(Settings::clone(node.settings()));
    let recovery_error = |clock: &Clock, cursors: &Clock| {
        let mut disk = node.disk().clone();
        disk.record.clock = clock.clone();
        disk.record.cursors = cursors.clone();
        State::recover(Arc::clone(&settings), disk, &mut Vec::new()).err()
    };
    let largest = settings.profile.largest();
    let valid = Clock::from_entries([0, largest]);
    assert_eq!(recovery_error(&valid, &valid), None);

    let found = largest + 1;
    let too_large = RecoverError::Range { found, largest };
    let too_long = RecoverError::Members {
        found: 3,
        expected: 2,
    };
    for (invalid, error) in [
        (Clock::from_entries([0, found]), Some(too_large)),
        (Clock::zero(3), Some(too_long)),
    ] {
        assert_eq!(recovery_error(&invalid, &valid), error);
        assert_eq!(recovery_error(&valid, &invalid), error);
    }
}
