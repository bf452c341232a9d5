//! Variants of causal. Each removes a fix, replaces a step or raises a fault budget.

use std::sync::Arc;

use concord_systems::causal::Profile;
use concord_systems::causal::strategy::{
    Absent, ClockSave, Confirmation, CreateEffect, DeleteEffect, DeliveredEntries, DeliveryOrder,
    Dependencies, Duplicates, Identity, Malformed, Membership, Overflow, Receivers, Removal,
    RenameContents, Representable, Sending, Stamping, Strategies, SubmitOrder, TornTail,
    WaitingEntry,
};

use crate::cluster::{ClientProgram, Faults, Timers};
use crate::registry::{Status, VariantOf};
use crate::subset;

use super::properties::Cluster;
use super::protocol::{Applies, Call};
use super::scenarios::create;
use super::{calls, group};

use Status::{Fixed, Present};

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

/// Returns the variants that both wire profiles share.
fn common(profile: Profile) -> Vec<Variant> {
    vec![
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
            move |cluster| {
                choose(cluster, |how| how.malformed = Malformed::Fatal);
                call(cluster, 2, garbage(profile));
            },
        ),
        Variant::upstream(
            "clock_overwritten",
            &["D10"],
            &["clock_monotone"],
            Present,
            "The clock file is overwritten in place, so a crash can truncate it.",
            move |cluster| {
                choose(cluster, |how| how.clock_save = ClockSave::InPlace);
                allow_one_crash(cluster);
                // The truncation removes the last member's entry.
                let (first, last) = (create(profile, "M", "t1"), create(profile, "N", "t2"));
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
            move |cluster| {
                let members = cluster.bounds.replicas;
                cluster.bounds.faults = Faults {
                    duplicates: 1,
                    ..Faults::default()
                };
                cluster.protocol.settings = group(profile, members, profile.largest() - 1).settings;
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
            move |cluster| {
                choose(cluster, |how| how.membership = Membership::Unchecked);
                cluster.bounds.faults = Faults::default();
                call(cluster, 2, foreign(profile));
            },
        ),
        Variant::mutant(
            "ignore_other_entries",
            &["causal_order"],
            "Delivery is only FIFO: a message does not wait for its dependencies from other \
             senders.",
            |cluster| choose(cluster, |how| how.dependencies = Dependencies::OwnOnly),
        ),
        Variant::mutant(
            "ack_ahead",
            &["no_loss", "ack_honest"],
            "A transfer is confirmed before it is synced.",
            |cluster| {
                choose(cluster, |how| how.confirmation = Confirmation::BeforeSync);
                cluster.bounds.faults.crashes = 1;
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

/// Returns the variants of `causal/text`.
pub(super) fn text() -> Vec<Variant> {
    use calls::text::{append, create, delete, rename};
    let mut variants = vec![
        Variant::upstream(
            "upstream",
            &["D1", "D2", "D3", "D5", "D6", "D7", "D20"],
            &[
                "exactly_once",
                "no_gap",
                "stamp_unique",
                "log_drains",
                "no_poison",
                "codec_round_trip",
            ],
            Fixed,
            "The upstream versions with the text protocol, with all their defects.",
            |cluster| choose(cluster, |how| *how = Strategies::UPSTREAM_TEXT),
        ),
        Variant::upstream(
            "restamp_on_resend",
            &["D3"],
            &["exactly_once"],
            Fixed,
            "Payloads get their sequence numbers only when they are sent, so after a crash they \
             are resent with new numbers.",
            |cluster| {
                choose(cluster, |how| how.stamping = Stamping::AtSend);
                allow_one_crash(cluster);
            },
        ),
        Variant::upstream(
            "write_is_ack",
            &["D4"],
            &["no_loss"],
            Fixed,
            "A message counts as stored by the peer as soon as it is written to the connection.",
            |cluster| choose(cluster, |how| how.confirmation = Confirmation::OnWrite),
        ),
        Variant::upstream(
            "keep_torn_tail",
            &["D7"],
            &["no_loss", "no_poison"],
            Fixed,
            "Recovery keeps a torn line in the log, and the next record is appended to it.",
            keep_torn_tail,
        ),
        Variant::upstream(
            "in_place_removal",
            &["D9"],
            &["no_poison"],
            Present,
            "Log entries are removed in place, so a crash before the file is truncated duplicates \
             the remaining entries.",
            |cluster| {
                choose(cluster, |how| how.removal = Removal::InPlace);
                cluster.protocol.applies = Applies::Anytime;
                cluster.bounds.timers = Timers::Anytime;
                allow_one_crash(cluster);
            },
        ),
        Variant::upstream(
            "shared_socket",
            &["D11"],
            &["eventual_delivery"],
            Fixed,
            "A node runs one receiver per peer. Each has its own clock, but all read from one \
             socket.",
            |cluster| {
                choose(cluster, |how| how.receivers = Receivers::PerPeer);
                cluster.bounds.faults = Faults::default();
            },
        ),
        Variant::upstream(
            "rename_wrong_list",
            &["D19"],
            &["no_poison"],
            Fixed,
            "Parsing a well-formed rename indexes the wrong list and panics.",
            |cluster| {
                choose(cluster, |how| how.rename = RenameContents::WrongList);
                let calls = [
                    create("M", "t1"),
                    append("M", "m", "t2"),
                    rename("M", "N", "t3", "t4"),
                ];
                cluster.bounds.clients = ClientProgram::of(&[(0, &calls)]);
            },
        ),
        Variant::upstream(
            "separators_unescaped",
            &["D20"],
            &["codec_round_trip"],
            Fixed,
            "Separator characters in names and payloads are sent without escaping or validation.",
            |cluster| {
                choose(cluster, |how| how.representable = Representable::Unchecked);
                call(cluster, 1, create("N", "t|4"));
            },
        ),
        Variant::upstream(
            "create_resets",
            &["D25"],
            &["convergence"],
            Fixed,
            "Creating a mailbox removes the mails that it already has.",
            |cluster| {
                choose(cluster, |how| how.create = CreateEffect::ResetsMails);
                cluster.bounds.faults = Faults::default();
                let appends = [create("M", "t1"), append("M", "m", "t2")];
                let creates = [create("M", "t3")];
                cluster.bounds.clients = ClientProgram::of(&[(0, &appends), (1, &creates)]);
            },
        ),
        Variant::upstream(
            "delete_drops_set",
            &["D26"],
            &["convergence"],
            Fixed,
            "Deleting a mailbox removes all its mails, including those that the sender had not \
             observed.",
            |cluster| {
                choose(cluster, |how| how.delete = DeleteEffect::DropsAll);
                cluster.bounds.faults = Faults::default();
                let deletes = [create("M", "t1"), delete("M")];
                let appends = [create("M", "t2"), append("M", "m", "t3")];
                cluster.bounds.clients = ClientProgram::of(&[(0, &deletes), (1, &appends)]);
            },
        ),
    ];
    variants.extend(common(Profile::Text));
    variants
}

/// Returns the variants of `causal/framed`.
pub(super) fn framed() -> Vec<Variant> {
    use calls::framed::{append, create, expunge, store};
    let mut variants = vec![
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
            |cluster| choose(cluster, |how| *how = Strategies::UPSTREAM_FRAMED),
        ),
        Variant::upstream(
            "keep_torn_tail",
            &["D8"],
            &["no_loss", "no_poison"],
            Present,
            "Recovery keeps a torn frame in the log, and later frames are appended to it.",
            keep_torn_tail,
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
    ];
    variants.extend(common(Profile::Framed));
    variants
}

/// Returns the variants of `causal/text_operations`: those of `causal/text` that concern OR-set operations.
pub(super) fn text_operations() -> Vec<Variant> {
    let broken: &[(&str, &[&str])] = &[
        ("rename_wrong_list", &["no_poison"]),
        ("separators_unescaped", &["codec_round_trip"]),
        ("create_resets", &["convergence", "exactly_once"]),
        ("delete_drops_set", &["convergence", "exactly_once"]),
    ];
    subset::variants(text(), broken)
}

/// Returns the variants of `causal/framed_operations`: those of `causal/framed` that concern OR-set operations.
pub(super) fn framed_operations() -> Vec<Variant> {
    let broken: &[(&str, &[&str])] = &[
        ("remove_by_tag", &["convergence"]),
        ("absent_is_fatal", &["no_poison"]),
    ];
    subset::variants(framed(), broken)
}

/// Returns the variants of the models with three writers.
pub(super) fn three_writers(profile: Profile) -> Vec<Variant> {
    let broken: &[(&str, &[&str])] = &[
        ("create_resets", &["convergence"]),
        ("remove_by_tag", &["convergence"]),
        (
            "apply_before_clock",
            &["exactly_once", "clock_is_delivered"],
        ),
        ("ignore_other_entries", &["causal_order"]),
        ("ack_ahead", &["no_loss", "ack_honest"]),
    ];
    let all = match profile {
        Profile::Text => text(),
        Profile::Framed => framed(),
    };
    let mut variants = subset::variants(all, broken);
    variants.push(Variant::mutant(
        "unfair",
        &["eventual_delivery"],
        "The correct code without fairness.",
        |cluster| cluster.protocol.fair = false,
    ));
    variants
}

/// Returns the variants of the models with input from outside the group.
pub(super) fn strangers(profile: Profile) -> Vec<Variant> {
    let broken: &[(&str, &[&str])] = &[
        ("fatal_payload", &["no_poison"]),
        ("unchecked_membership", &["log_drains"]),
    ];
    subset::variants(common(profile), broken)
}

fn keep_torn_tail(cluster: &mut Cluster) {
    choose(cluster, |how| how.torn_tail = TornTail::Kept);
}

/// Adds a client that makes one call to this node.
fn call(cluster: &mut Cluster, node: usize, call: Call) {
    let calls = vec![call];
    cluster.bounds.clients.push(ClientProgram { node, calls });
}

pub(super) fn garbage(profile: Profile) -> Call {
    match profile {
        Profile::Text => calls::text::garbage(),
        Profile::Framed => calls::framed::garbage(),
    }
}

/// Returns a call that injects a member's message whose clock names a non-member.
pub(super) fn foreign(profile: Profile) -> Call {
    match profile {
        Profile::Text => calls::text::line("a|a:1;z:1|x"),
        Profile::Framed => calls::framed::foreign(),
    }
}
