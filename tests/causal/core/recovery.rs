//! The writes that survive a crash, and those that recovery makes.

use concord_causal::replay::{CrashPoint, Disk, LogName, Output, State, Write};

use crate::driver::{PROFILES, settings};

fn append(log: LogName, bytes: &'static str) -> Write {
    let bytes = bytes.into();
    Write::Append { log, bytes }
}

#[test]
fn crash_point_applies_only_to_its_own_log() {
    use LogName::{Receive, Send};

    for (point, own, other, kept) in [
        (CrashPoint::SendTorn { bytes: 1 }, Send, Receive, "1"),
        (CrashPoint::SendAfterLog, Send, Receive, "12"),
        (CrashPoint::ReceiveTorn { bytes: 1 }, Receive, Send, "1"),
        (CrashPoint::ReceiveAfterLog, Receive, Send, "12"),
    ] {
        let outputs = [other, own, other].map(|log| Output::Write(append(log, "12")));
        assert_eq!(
            point.survivors(&outputs),
            [append(other, "12"), append(own, kept)],
            "{point:?}"
        );
    }
}

#[test]
fn recovery_syncs_exactly_if_it_writes() {
    for profile in PROFILES {
        let settings = settings(profile, &["a", "b"], 0);
        let recover = |disk| {
            let mut outputs = Vec::new();
            State::recover(settings.clone().into(), disk, &mut outputs)
                .expect("a tail is no error");
            outputs
        };
        assert_eq!(recover(Disk::new(&settings)), []);
        for log in [LogName::Send, LogName::Receive] {
            let mut torn = Disk::new(&settings);
            torn.apply(&append(log, "1"), &settings);
            assert_eq!(
                recover(torn),
                [Output::Write(Write::Cut { log }), Output::Sync]
            );
        }
    }
}
