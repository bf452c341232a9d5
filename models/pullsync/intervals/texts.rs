//! Texts that no set writes today, and what parsing them must yield (spec 4).

use concord_model_harness::world::{Violation, require};
use concord_pullsync::IntervalSet;
use concord_pullsync::interval::ParseError::{self, *};

use super::EXACT;
use super::checked::deserialized;

const NO_START: Result<&str, ParseError> = Err(Start { field: 0 });

/// A text, the result of `decode`, and the result of serde, which refuses ranges that are not canonical.
type Case = (
    &'static str,
    Result<&'static str, ParseError>,
    Option<&'static str>,
);

#[rustfmt::skip]
const CASES: &[Case] = &[
    ("0A;00B,Z", Ok("a;b,z"), Some("a;b,z")),
    ("1;7,9;3,6", Ok("1;3,9"), None),
    ("1;3,4;5,6", Ok("1;3,6"), None),
    ("5;4,6", Ok("5;5,6"), None),
    ("0;2,3w5e11264sgsf;0,0", Ok("0;0,0;2,3w5e11264sgsf"), None),
    ("", NO_START, None),
    ("+1", NO_START, None),
    ("3w5e11264sgsg", NO_START, None),
    ("1;", Err(TooShort { field: 1 }), None),
    ("1;,2", Err(RangeStart { field: 1 }), None),
    ("1;2,3,4", Err(RangeEnd { field: 1 }), None),
    ("1;2,zzzzzzzzzzzzz", Err(RangeEnd { field: 1 }), None),
    ("1;2,2;5,4;x", Err(Inverted { field: 2 }), None),
    // These are compact lists: an intact one, one that is cut off, and one that passes the highest number.
    ("\x01\x01\x02\x03\0\0", NO_START, Some("1;3,6;8,8")),
    ("\x01\x01\x02", NO_START, None),
    ("\x01\x7f\x7f\x7f\x7f\x7f\x7f\x7f\x7f\x7f\x7f\x0f\x01\0", NO_START, None),
    // These are bitmaps: an intact one, two that begin below their start limits, and three that are cut off.
    ("\x02\0\x01\x02\x05\0\0\0\0\0\0\0\x40\0\0\0\0\0\0\0", NO_START, Some("0;1q,1s;1u,1u;1z,1z")),
    ("\x02\x3f\x01\x02\x05\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0", NO_START, None),
    ("\x02\x01\0\0\x05\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0", NO_START, None),
    ("\x02\0\0\0\x05\0\0\0\0\0\0\0\0", NO_START, None),
    ("\x02\0\0\0\x05\0\0\0\0\0\0\0", NO_START, None),
    ("\x02\0\0\0", NO_START, None),
    // These bitmaps begin in the highest word. The second has a further one.
    ("\x02\0\x7f\x7f\x7f\x7f\x7f\x7f\x7f\x7f\x7f\x0f\0\x01\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0", NO_START, Some("0;3w5e11264sgqo,3w5e11264sgqo")),
    ("\x02\0\x7f\x7f\x7f\x7f\x7f\x7f\x7f\x7f\x7f\x0f\0\x01\0\0\0\0\0\0\0\x01\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0", NO_START, None),
];

pub(super) fn check() -> Result<(), Violation> {
    for &(text, by_decode, by_serde) in CASES {
        let parsed = (
            IntervalSet::decode(text.as_bytes()).map(|set| set.encode()),
            deserialized(text).map(|set| set.encode()),
        );
        let expected = (by_decode.map(str::to_owned), by_serde.map(str::to_owned));
        require!(
            EXACT,
            parsed == expected,
            "`decode` and serde read the text {text:?} as {parsed:?}, expected {expected:?}"
        );
    }
    Ok(())
}
