//! The open defects of upstream's counter, as variants. Each removes a remedy, or allows another fault.

use concord_checker::cluster::{ClientProgram, Faults};
use concord_checker::registry::Status::Present;
use concord_checker::registry::VariantOf;
use concord_counter::replay::{Lock, PublishFailure, Strategies};
use concord_merkle::strategy::{FirstFetch, Interruption, LocalWrite, Unreadable, WalkRoot};

use super::UP;
use super::properties::Cluster;
use super::protocol::Call;

type Variant = VariantOf<Cluster>;

/// Returns the variants of `counter/replicated`.
pub(super) fn replicated() -> Vec<Variant> {
    vec![
        upstream(&["C-2"], &["heads_cover", "convergence"]),
        Variant::upstream(
            "orphan_after_crash",
            &["C-2"],
            &["heads_cover", "convergence"],
            Present,
            "The entry, the processed mark and the head are written separately, so a crash after \
             the entry leaves an update that no peer ever sees.",
            |cluster| cluster.protocol.strategies.store.local_write = LocalWrite::Stepwise,
        ),
        Variant::upstream(
            "hole_forgotten",
            &["C-4"],
            &["heads_cover", "processed_closed"],
            Present,
            "A block with a missing ancestor does not become a head, so repair misses it and \
             clears the dirty flag.",
            |cluster| {
                cluster.protocol.strategies.store.walk_root = WalkRoot::OnContact;
                let_fetches_fail(cluster);
            },
        ),
        Variant::upstream(
            "walk_unmarked",
            &["C-5"],
            &["processed_closed"],
            Present,
            "A crash during a DAG walk does not leave the dirty flag set.",
            |cluster| cluster.protocol.strategies.store.interruption = Interruption::Unmarked,
        ),
        Variant::upstream(
            "foreign_write",
            &["C-12"],
            &["sub_counter_monotone", "no_invention"],
            Present,
            "A peer writes to another node's sub-counter, and replicas accept the write.",
            |cluster| {
                let forge = Call::Forge(0, 5);
                cluster.bounds.clients = ClientProgram::of(&[(0, &[UP, UP]), (1, &[forge])]);
            },
        ),
        Variant::upstream(
            "first_fetch_endless",
            &["C-14"],
            &["no_stall_at_b"],
            Present,
            "A replica without heads fetches an announced block with no timeout.",
            |cluster: &mut Cluster| {
                cluster.protocol.strategies.store.first_fetch = FirstFetch::Endless;
                // The fetch only stalls if the block is lost everywhere.
                cluster.bounds.faults = Faults {
                    crashes: 1,
                    data_losses: 1,
                    ..Faults::default()
                };
            },
        ),
        Variant::upstream(
            "unreadable_forgotten",
            &["C-15"],
            &["processed_closed", "convergence"],
            Present,
            "A parent block that cannot be decoded stays reserved and is never fetched again.",
            |cluster| {
                cluster.protocol.strategies.store.unreadable = Unreadable::Reserved;
                let_fetches_fail(cluster);
            },
        ),
        Variant::mutant(
            "unfair",
            &["convergence", "no_stall_at_a", "no_stall_at_b"],
            "The correct counter without fairness: messages may never arrive and timers may never \
             fire.",
            |cluster| cluster.protocol.fair = false,
        ),
    ]
}

/// Returns the variants of `counter/publication`.
pub(super) fn publication() -> Vec<Variant> {
    vec![
        upstream(&["C-1", "C-9"], &["ack_raises", "own_publication_only"]),
        Variant::upstream(
            "publish_failure_forgets",
            &["C-1"],
            &["ack_raises"],
            Present,
            "An update whose announcement fails is forgotten, so the next update writes the same \
             total.",
            |cluster| cluster.protocol.strategies.publish_failure = PublishFailure::ForgetsTotal,
        ),
        Variant::upstream(
            "lock_across_publication",
            &["C-9"],
            &["own_publication_only"],
            Present,
            "The mutex is held while an update is announced, so every other update waits for the \
             network.",
            |cluster| cluster.protocol.strategies.lock = Lock::AcrossPublication,
        ),
    ]
}

fn upstream(ids: &'static [&'static str], violates: &'static [&'static str]) -> Variant {
    Variant::upstream(
        "upstream",
        ids,
        violates,
        Present,
        "The counter with all upstream defects.",
        |cluster| cluster.protocol.strategies = Strategies::UPSTREAM,
    )
}

/// Lets b fetch a chain of three blocks, with one fetch that fails and one answer that is corrupt. The middle block has
/// its own key, so that the last one does not make up for its loss.
fn let_fetches_fail(cluster: &mut Cluster) {
    cluster.bounds.clients = ClientProgram::of(&[(0, &[UP, Call::Increment(1), UP])]);
    cluster.bounds.faults = Faults {
        failed_queries: 1,
        corrupt_answers: 1,
        ..Faults::default()
    };
}
