//! Seeded bugs: mishandled topmost IDs and stamps (D15 to D17), and accepted unsolicited chunks.

use crate::error::ExchangeError;
use crate::limits::MAX;
use crate::strategy::{Solicited, Stamps, Topmost};

/// Returns whether a seeded bug accepts an offer's `topmost` ID that the correct check rejects (D15, D16).
pub(crate) const fn accepts(topmost: u64, how: Topmost) -> bool {
    match how {
        Topmost::Checked => false,
        Topmost::Unchecked => topmost != MAX,
        Topmost::MaxAllowed => true,
    }
}

/// Returns the index of the outstanding chunk that a seeded bug mistakes an unsolicited chunk for.
pub(super) fn any_other<A>(outstanding: &[A], how: Solicited) -> Option<usize> {
    (how == Solicited::Unchecked && !outstanding.is_empty()).then_some(0)
}

/// Fails the exchange for an unverifiable stamp (D17). `left` is the number of deliveries still expected.
pub(super) fn refuse_stamp(left: usize, how: Stamps) -> Result<(), ExchangeError> {
    match how {
        Stamps::Fatal => Err(ExchangeError::InvalidStamp),
        Stamps::FatalIfLast if left == 0 => Err(ExchangeError::InvalidStamp),
        Stamps::LeftOut | Stamps::FatalIfLast => Ok(()),
    }
}
