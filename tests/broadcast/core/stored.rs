//! Tests the serialized forms of the values that an inbox returns.

use common::formats::{Format, assert_loads_as};
use common::{assert_round_trip, cases};
use concord_broadcast::call::Reason;
use concord_broadcast::{Counts, Dequeued, Receipt, Stop};
use proptest::prelude::*;
use serde::Serialize;

/// Favors the limits of JavaScript's and TOML's integers.
fn number() -> impl Strategy<Value = u64> {
    let limits = vec![0, (1 << 53) - 1, (1 << 53) + 1, 1 << 63, u64::MAX];
    prop_oneof![prop::sample::select(limits), any::<u64>()]
}

fn message() -> impl Strategy<Value = Option<String>> {
    let texts = prop_oneof![Just(String::new()), ".{1,8}", Just("é".repeat(5_000))];
    prop::option::of(texts)
}

proptest! {
    #![proptest_config(cases(100))]

    #[test]
    fn message_survives_every_format(message in message(), missed in number()) {
        let taken = Dequeued { message, missed };
        assert_loads_as(&taken, &taken);
    }

    #[test]
    fn counts_survive_every_format(mut marks in prop::array::uniform4(number())) {
        marks.sort_unstable();
        let counts = Counts {
            received: marks[3],
            returned: marks[2] - marks[1],
            dropped: marks[1] - marks[0],
            rejected: marks[0],
        };
        assert_loads_as(&counts, &counts);
    }
}

#[test]
fn receipts_and_stops_survive_every_format() {
    use Receipt::{DroppedOldest, Queued, Rejected};
    for receipt in [Queued, DroppedOldest, Rejected] {
        assert_loads_as(&receipt, &receipt);
    }
    let [cancelled, expired] = [Reason::Cancelled, Reason::Expired].map(Stop::Caller);
    for stop in [cancelled, expired, Stop::Ended] {
        assert_loads_as(&stop, &stop);
    }
}

#[test]
fn counts_of_more_outcomes_than_messages_are_refused() {
    for (received, each) in [(2, 1), (u64::MAX, u64::MAX)] {
        let counts = Counts {
            received,
            returned: each,
            dropped: each,
            rejected: each,
        };
        for format in Format::ALL {
            assert!(format.reload::<Counts>(&counts).is_err(), "{format:?}");
        }
        let error = Format::Json
            .reload::<Counts>(&counts)
            .expect_err("see above");
        let cause = format!("but only {received} were received");
        assert!(error.to_string().contains(&cause), "{error}");
    }
}

#[test]
fn stored_form_is_stable() {
    let taken = assert_round_trip(&Dequeued {
        message: 'b',
        missed: 1,
    });
    let stored = serde_json::to_string(&taken).expect("it serializes");
    insta::assert_snapshot!(stored, @r#"{"message":"b","missed":1}"#);
}

#[test]
fn form_of_release_0_1_4_loads() {
    /// That release's definition.
    #[derive(Serialize)]
    #[serde(rename = "Dequeued")]
    struct Earlier {
        message: char,
        missed: u64,
    }
    let message = 'b';
    for format in Format::ALL {
        let missed = match format {
            // These could not hold a larger number.
            Format::JavaScript | Format::Toml => 1 << 53,
            _ => u64::MAX,
        };
        let loaded = format.reload::<Dequeued<char>>(&Earlier { message, missed });
        assert_eq!(
            loaded.ok(),
            Some(Dequeued { message, missed }),
            "{format:?}"
        );
    }
}
