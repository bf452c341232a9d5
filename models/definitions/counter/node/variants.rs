//! The variants of the state-transfer models: plausible but wrong rules for transfer, resuming and repair.

use concord_systems::counter::transfer::Defect;

use super::{DriverBug, Faults, Transfer, three_entries};
use crate::registry::VariantOf;

type Variant = VariantOf<Transfer>;

const COUNTED: &[&str] = &["counted_exactly_once"];
const CONVERGENCE: &[&str] = &["convergence"];
const READS: &[&str] = &["reads_survive_damage"];
const REPAIR_ENDS: &[&str] = &["repair_ends", "convergence"];
const COMPLETE: &[&str] = &["complete_has_all"];

const UNFAIR: &str = "The correct counter without fairness: connections may stall forever.";

/// Returns a variant with a bug in the core. `adjust` changes its bounds.
fn bug(
    name: &'static str,
    violates: &'static [&'static str],
    statement: &'static str,
    defect: Defect,
    adjust: fn(&mut Transfer),
) -> Variant {
    Variant::mutant(name, violates, statement, move |model| {
        model.defect = Some(defect);
        adjust(model);
    })
}

fn without_faults(model: &mut Transfer) {
    model.faults = Faults::default();
}

fn three_increments(model: &mut Transfer) {
    model.calls = vec![(0, 0), (0, 1), (0, 0)];
    without_faults(model);
}

/// Replaces the cluster with two nodes, of which the first increments one key twice.
fn pair(model: &mut Transfer) {
    (model.nodes, model.stored, model.calls) = (2, 0, vec![(0, 0); 2]);
    model.has_coarse_ranges = false;
    without_faults(model);
}

/// Replaces the cluster with two nodes that store one entry each.
fn pair_with_entries(model: &mut Transfer) {
    (model.nodes, model.stored, model.calls) = (2, 1, vec![(0, 0), (1, 0)]);
}

fn unfair() -> Variant {
    Variant::mutant("unfair", CONVERGENCE, UNFAIR, |model| {
        model.is_fair = false;
        (model.stored, model.calls) = (0, vec![(0, 0)]);
        without_faults(model);
    })
}

fn unfair_repair() -> Variant {
    Variant::mutant("unfair", REPAIR_ENDS, UNFAIR, |model| {
        model.is_fair = false;
        pair_with_entries(model);
    })
}

fn reads_during_repair() -> Variant {
    bug(
        "reads_during_repair",
        READS,
        "A repairing node answers all reads from its intact entries.",
        Defect::ReadsDuringRepair,
        |_| {},
    )
}

fn state_overwrites() -> Variant {
    state_overwrites_after(0)
}

/// Returns the variant with this many disconnects. Nodes that have caught up need one to receive an older entry.
fn state_overwrites_after(disconnects: u8) -> Variant {
    let statement = "Received entries replace the stored ones, even if they are older.";
    Variant::mutant("state_overwrites", COUNTED, statement, move |model| {
        model.defect = Some(Defect::StateOverwrites);
        pair(model);
        model.faults.disconnects = disconnects;
    })
}

pub(super) fn transfer() -> Vec<Variant> {
    vec![
        state_overwrites(),
        bug(
            "digest_of_keys",
            CONVERGENCE,
            "The digest of a key range covers the keys but not their totals.",
            Defect::DigestOfKeys,
            |model| {
                pair(model);
                model.faults.disconnects = 1;
            },
        ),
        bug(
            "overflow_dropped",
            CONVERGENCE,
            "Changes that overflow a peer's queue are dropped, and no new transfer pass is \
             started.",
            Defect::OverflowDropped,
            three_increments,
        ),
        bug(
            "changes_during_pass_dropped",
            CONVERGENCE,
            "Changes are not queued during a transfer pass, even in key ranges that the pass has \
             already covered.",
            Defect::ChangesDuringPassDropped,
            three_increments,
        ),
        Variant::mutant(
            "echo_suppressed_by_name",
            CONVERGENCE,
            "Entries are never sent back to the node that they came from, although it may have \
             lost its disk since.",
            |model| {
                pair(model);
                model.faults.data_losses = 1;
                model.driver_bug = Some(DriverBug::PeersByName);
            },
        ),
        unfair(),
    ]
}

pub(super) fn reconnect() -> Vec<Variant> {
    vec![
        state_overwrites(),
        bug(
            "summary_omits_commits",
            CONVERGENCE,
            "A commit does not update the summary, so a new connection skips the pass that would \
             send it.",
            Defect::SummaryOmitsCommits,
            pair,
        ),
        bug(
            "complete_before_last_part",
            COMPLETE,
            "Every part of a large message reports the sender's depth, not only the last.",
            Defect::CompleteBeforeLastPart,
            |model| {
                model.has_coarse_ranges = false;
                without_faults(model);
            },
        ),
        bug(
            "stale_digests",
            CONVERGENCE,
            "A node keeps the digest of a coarse range although an entry in it has changed.",
            Defect::StaleDigests,
            |_| {},
        ),
        unfair(),
    ]
}

pub(super) fn mesh() -> Vec<Variant> {
    vec![
        state_overwrites_after(1),
        bug(
            "relays_everything",
            &["sent_once"],
            "A node relays every change, even to a peer that receives it from its writer.",
            Defect::SourcesIgnored,
            without_faults,
        ),
        bug(
            "lost_source_ignored",
            CONVERGENCE,
            "A node never sends the changes that it left to their writer, even if its peer loses \
             that writer.",
            Defect::LostSourceIgnored,
            |_| {},
        ),
        unfair(),
    ]
}

pub(super) fn breaks() -> Vec<Variant> {
    vec![Variant::mutant(
        "lost_message_skipped",
        &["complete_has_all", "convergence"],
        "A transfer continues after the message that was in flight when its connection ended.",
        |model| {
            model.calls.truncate(1);
            model.driver_bug = Some(DriverBug::LostMessageAcknowledged);
        },
    )]
}

pub(super) fn bypass() -> Vec<Variant> {
    vec![Variant::mutant(
        "slow_link_trusted",
        CONVERGENCE,
        "A writer stays a source as long as its connection is open, however slow it is.",
        |model| model.driver_bug = Some(DriverBug::LagIgnored),
    )]
}

pub(super) fn decrements() -> Vec<Variant> {
    vec![reads_during_repair()]
}

pub(super) fn restores() -> Vec<Variant> {
    vec![state_overwrites()]
}

pub(super) fn relay() -> Vec<Variant> {
    vec![
        state_overwrites(),
        bug(
            "no_relay",
            CONVERGENCE,
            "A node streams its own changes but does not relay those that it received.",
            Defect::NoRelay,
            |model| model.calls.truncate(1),
        ),
        bug(
            "complete_during_pass",
            COMPLETE,
            "A sender reports its completeness depth before its transfer pass has ended.",
            Defect::CompleteDuringPass,
            |model| (model.calls, model.stored, model.page_len) = (vec![(0, 0), (0, 1)], 2, 1),
        ),
        bug(
            "complete_by_neighbors",
            COMPLETE,
            "A node reports itself complete once it has the entries of its direct peers, which may \
             still be catching up.",
            Defect::CompleteByNeighbors,
            |model| model.calls.truncate(1),
        ),
        unfair(),
    ]
}

pub(super) fn backups() -> Vec<Variant> {
    vec![
        bug(
            "resume_unproved",
            COUNTED,
            "A node always resumes the generation recorded in its store, even if the store is a \
             restored backup.",
            Defect::ResumeUnproved,
            |model| model.faults.closes = 0,
        ),
        bug(
            "resume_after_close",
            COUNTED,
            "A node resumes the generation of any store that was closed gracefully, including a \
             restored copy.",
            Defect::ResumeAfterClose,
            |_| {},
        ),
        Variant::mutant(
            "ticket_reusable",
            COUNTED,
            "A resuming node checks the secret of its resume ticket but does not destroy it, so \
             the ticket can be reused.",
            |model| model.driver_bug = Some(DriverBug::SecretKept),
        ),
        bug(
            "resume_from_zero",
            COUNTED,
            "A node that resumes its generation restarts its totals at zero.",
            Defect::ResumeFromZero,
            |model| model.faults.restores = 0,
        ),
        unfair(),
    ]
}

pub(super) fn damage() -> Vec<Variant> {
    vec![
        Variant::mutant(
            "damage_trusted",
            COUNTED,
            "A running node does not verify the entries that it reads, so a flipped bit spreads to \
             its peers.",
            |model| {
                model.faults.closes = 0;
                model.driver_bug = Some(DriverBug::DamageTrusted);
            },
        ),
        bug(
            "rebuild_resumes",
            COUNTED,
            "A rebuilt store keeps its resume ticket, so the node counts a lost sub-counter from \
             zero under the same generation.",
            Defect::RebuildResumes,
            |_| {},
        ),
        reads_during_repair(),
        Variant::mutant(
            "repair_in_memory",
            READS,
            "The lost ranges are not stored, so a restart ends the repair.",
            |model| model.driver_bug = Some(DriverBug::RepairInMemory),
        ),
        unfair_repair(),
    ]
}

pub(super) fn repair() -> Vec<Variant> {
    vec![
        state_overwrites(),
        bug(
            "earlier_loss_forgotten",
            READS,
            "Damage during a repair replaces the lost ranges instead of adding to them.",
            Defect::EarlierLossForgotten,
            three_entries,
        ),
        bug(
            "repair_by_neighbors",
            READS,
            "A repair ends once the node has the entries of its direct peers, which may be \
             repairing too.",
            Defect::RepairByNeighbors,
            |model| (model.nodes, model.faulty_nodes, model.calls) = (3, 2, vec![(0, 0)]),
        ),
        bug(
            "silent_during_repair",
            REPAIR_ENDS,
            "A node sends nothing until its repair has ended, so two repairing nodes wait for each \
             other.",
            Defect::SilentDuringRepair,
            pair_with_entries,
        ),
        unfair_repair(),
    ]
}
