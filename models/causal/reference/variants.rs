//! The open defects of upstream's causal broadcast, as variants. Each removes a remedy.

use std::sync::Arc;

use Status::Present;
use concord_causal::replay::Profile;
use concord_causal::replay::strategy::{
    Absent, ClockSave, DeliveredEntries, DeliveryOrder, Duplicates, Identity, Malformed,
    Membership, Overflow, Sending, Strategies, SubmitOrder, TornTail, WaitingEntry,
};
use concord_checker::cluster::{ClientProgram, Faults, Timers};
use concord_checker::registry::{Status, VariantOf};

use super::calls::{append, create, expunge, foreign, garbage, store};
use super::properties::Cluster;
use super::protocol::Call;
use crate::settings;

type Variant = VariantOf<Cluster>;

/// Replaces the fault budgets with a single crash.
fn allow_one_crash(cluster: &mut Cluster) {
    cluster.bounds.faults = Faults::default();
    cluster.bounds.faults.crashes = 1;
}

/// Changes every node's strategies, and enables the crash points that correct nodes do not have.
fn choose(cluster: &mut Cluster, change: impl Fn(&mut Strategies)) {
    cluster.bounds.never = &[];
    for settings in &mut cluster.protocol.settings {
        change(&mut Arc::make_mut(settings).strategies);
    }
}

/// Returns the variants of `causal/framed`.
pub(super) fn all() -> Vec<Variant> {
    vec![
        Variant::upstream(
            "upstream",
            &["D1", "D2", "D5", "D6", "D8", "D17", "D27", "D28"],
            &[
                "exactly_once",
                "no_gap",
                "no_loss",
                "log_drains",
                "no_poison",
                "convergence",
                "codec_round_trip",
            ],
            Present,
            "The upstream version with the framed protocol, with all its defects.",
            |cluster| choose(cluster, |how| *how = Strategies::UPSTREAM),
        ),
        Variant::upstream(
            "keep_torn_tail",
            &["D8"],
            &["no_loss", "no_poison"],
            Present,
            "Recovery keeps a torn frame in the log, and later frames are appended to it.",
            |cluster| choose(cluster, |how| how.torn_tail = TornTail::Kept),
        ),
        Variant::upstream(
            "skip_does_not_advance",
            &["D16"],
            &["progress"],
            Present,
            "The scan of the receive log loops forever on a message that is not yet deliverable.",
            |cluster| {
                choose(cluster, |how| {
                    how.waiting_entry = WaitingEntry::LookedAtForever
                });
                cluster.bounds.faults = Faults::default();
            },
        ),
        Variant::upstream(
            "never_truncate",
            &["D17"],
            &["log_drains"],
            Present,
            "Delivered messages are never removed from the receive log.",
            |cluster| {
                choose(cluster, |how| {
                    how.delivered_entries = DeliveredEntries::Kept
                })
            },
        ),
        Variant::upstream(
            "remove_by_tag",
            &["D27", "D28"],
            &["convergence"],
            Present,
            "An add is identified only by its tag, and tags are reused.",
            |cluster| {
                choose(cluster, |how| how.identity = Identity::Tag);
                cluster.bounds.faults = Faults::default();
                let stores = [
                    create("M", "t1"),
                    append("M", "t"),
                    store("M", "t", "s"),
                    store("M", "s", "t"),
                ];
                let expunges = [expunge("M", "t", "t2")];
                cluster.bounds.clients = ClientProgram::of(&[(0, &stores), (1, &expunges)]);
            },
        ),
        Variant::upstream(
            "absent_is_fatal",
            &["D29"],
            &["no_poison"],
            Present,
            "Removing an element that was already removed halts the node.",
            |cluster| {
                choose(cluster, |how| how.absent = Absent::Fatal);
                let first = [create("M", "t1"), expunge("M", "t1", "t2")];
                let second = [expunge("M", "t1", "t3")];
                cluster.bounds.clients = ClientProgram::of(&[(0, &first), (1, &second)]);
            },
        ),
        Variant::upstream(
            "dup_equal_only",
            &["D1"],
            &["log_drains"],
            Present,
            "A duplicate that is older than the last message delivered from its sender is never \
             purged from the receive log.",
            |cluster| {
                choose(cluster, |how| how.duplicates = Duplicates::EqualOnly);
                cluster.bounds.timers = Timers::Anytime;
            },
        ),
        Variant::upstream(
            "clock_before_log",
            &["D2"],
            &["no_gap", "stamp_unique", "eventual_delivery"],
            Present,
            "The sender persists its clock before the message, so a crash in between skips a \
             sequence number.",
            |cluster| {
                choose(cluster, |how| how.submit_order = SubmitOrder::ClockFirst);
                allow_one_crash(cluster);
            },
        ),
        Variant::upstream(
            "apply_before_clock",
            &["D5"],
            &["exactly_once", "clock_is_delivered"],
            Present,
            "A delivery persists its effect before the clock, so a crash in between applies the \
             message twice.",
            |cluster| {
                choose(cluster, |how| {
                    how.delivery_order = DeliveryOrder::EffectFirst
                });
                cluster.bounds.faults.crashes = 1;
            },
        ),
        Variant::upstream(
            "fatal_payload",
            &["D6"],
            &["no_poison"],
            Present,
            "Received bytes are stored without validation. An undecodable record halts the node \
             when it is applied, and again after every restart.",
            |cluster| {
                choose(cluster, |how| how.malformed = Malformed::Fatal);
                call(cluster, 2, garbage());
            },
        ),
        Variant::upstream(
            "clock_overwritten",
            &["D10"],
            &["clock_monotone"],
            Present,
            "The clock file is overwritten in place, so a crash can truncate it.",
            |cluster| {
                choose(cluster, |how| how.clock_save = ClockSave::InPlace);
                allow_one_crash(cluster);
                // The truncation removes the last member's entry.
                let (first, last) = (create("M", "t1"), create("N", "t2"));
                cluster.bounds.clients = ClientProgram::of(&[(0, &[first]), (2, &[last])]);
            },
        ),
        Variant::upstream(
            "in_turn",
            &["D12"],
            &["flush_offers_all"],
            Present,
            "Peers are flushed in a fixed order, so a peer that never confirms blocks all later \
             peers.",
            |cluster| choose(cluster, |how| how.sending = Sending::InTurn),
        ),
        Variant::upstream(
            "wrap_clock",
            &["D18"],
            &["exactly_once", "eventual_delivery"],
            Present,
            "A clock entry wraps around to 0 after its maximum value.",
            |cluster| {
                cluster.bounds.faults = Faults {
                    duplicates: 1,
                    ..Faults::default()
                };
                let nodes = settings(cluster.bounds.replicas, Profile::Framed.largest() - 1);
                cluster.protocol.settings = nodes.map(Arc::new).collect();
                choose(cluster, |how| how.overflow = Overflow::Wraps);
            },
        ),
        Variant::upstream(
            "effect_before_log",
            &["D31"],
            &["convergence"],
            Present,
            "A local operation is persisted before its message, so after a crash in between no \
             peer ever receives it.",
            |cluster| {
                choose(cluster, |how| how.submit_order = SubmitOrder::StateFirst);
                allow_one_crash(cluster);
            },
        ),
        Variant::upstream(
            "unchecked_membership",
            &["D33"],
            &["log_drains"],
            Present,
            "A message whose clock names a non-member is stored, and stays in the receive log \
             forever.",
            |cluster| {
                choose(cluster, |how| how.membership = Membership::Unchecked);
                cluster.bounds.faults = Faults::default();
                call(cluster, 2, foreign());
            },
        ),
        Variant::mutant(
            "unfair",
            &["eventual_delivery", "progress"],
            "The correct code without fairness: messages may never arrive, and nodes may never \
             restart.",
            |cluster| {
                choose(cluster, |_| {});
                cluster.protocol.fair = false;
                allow_one_crash(cluster);
            },
        ),
    ]
}

/// Adds a client that makes one call to this node.
fn call(cluster: &mut Cluster, node: usize, call: Call) {
    let calls = vec![call];
    cluster.bounds.clients.push(ClientProgram { node, calls });
}
