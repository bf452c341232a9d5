//! The way of each published message through an `Inbox`.

use std::num::NonZeroU64;

use concord_broadcast::{Inbox, Receipt};
use concord_cases::sample_each;

fn main() {
    concord_cases::main(&[("broadcast/message", pass_on)]);
}

fn pass_on() {
    let inbox = Inbox::with_capacity(const { NonZeroU64::new(128).expect("it is not 0") });
    sample_each(&[7_u64; 1_000], 25, |message| {
        assert_eq!(inbox.receive(*message), Receipt::Queued);
        assert!(matches!(inbox.try_take(), Ok(Some(_))));
    });
}
