//! Variants of a chain. Each removes a fix, replaces a step or raises a fault budget.

use std::sync::Arc;

use concord_systems::pullsync::Mode;
use concord_systems::pullsync::store::Failing;
use concord_systems::pullsync::strategy::{
    Again, BinCheck, CancelDeadline, Collected, Content, Cursor, EarlyCancel, Epochs, Eviction,
    FailedScan, FailedWorker, Gone, Inside, Keys, LiveRetry, LostDatabase, Numbers, Pages, Partial,
    Presence, RangeCheck, Ranges, Repeats, Restamped, Returning, Sealing, SecondClose, Solicited,
    Stamps, Strategies, Syncing, Topmost, Unopened, Unregister, WrongLength, ZeroAddress,
};

use crate::cluster::{ClientProgram, Faults, Timers};
use crate::registry::{Status, VariantOf};
use crate::subset;

use super::Forgery;
use super::properties::Cluster;
use super::protocol::Call;
use super::{BAD, EXPIRE, FORGERIES, RESTAMPED, W, X, Y, Z, upload};

use Status::{Fixed, Present};

type Variant = VariantOf<Cluster>;

/// Changes every node's strategies.
fn choose(cluster: &mut Cluster, change: impl Fn(&mut Strategies)) {
    for settings in &mut cluster.protocol.settings {
        change(&mut Arc::make_mut(settings).strategies);
    }
}

fn unfair() -> Variant {
    Variant::mutant(
        "unfair",
        &[
            "cancel_ends_server",
            "hist_terminates",
            "eventual_replication",
            "chain_replication",
        ],
        "The correct code without fairness: messages may never arrive, and nodes may never retry.",
        |cluster| {
            cluster.protocol.fair = false;
            cluster.bounds.timers = Timers::Anytime;
            cluster.protocol.held.clear();
            only(cluster, &[(0, &[upload(Z)]), (1, &[EXPIRE])]);
        },
    )
}

fn content_unchecked() -> Variant {
    Variant::mutant(
        "content_unchecked",
        &["only_valid_stored"],
        "The puller stores delivered chunks without validating their content.",
        |cluster| {
            choose(cluster, |how| how.content = Content::Unchecked);
            forged(cluster, &[Forgery::InvalidChunk]);
        },
    )
}

/// Returns the variants of `pullsync/cancels`.
pub(super) fn cancels() -> Vec<Variant> {
    vec![
        Variant::upstream(
            "shared_ruids",
            &["D24"],
            &["cancel_scoped", "cancel_ends_server", "no_leaked_handler"],
            Fixed,
            "The server registers requests by request ID without the peer, so one peer can \
             overwrite or cancel another's request.",
            |cluster| {
                choose(cluster, |how| how.keys = Keys::Shared);
                // The ruid of the last node's first live exchange.
                let ask = ask(0, 0x803, 1, 4, u64::MAX);
                only(cluster, &[(0, &[ask]), (2, &[EXPIRE])]);
            },
        ),
        Variant::upstream(
            "unregister_by_key",
            &["D25"],
            &["registry_exact"],
            Present,
            "A finished handler removes the registry entry with its key, even if a newer handler \
             owns the entry.",
            |cluster| {
                choose(cluster, |how| how.unregister = Unregister::Key);
                let calls = [ask(0, 7, 1, 4, u64::MAX), ask(1, 7, 1, 4, u64::MAX)];
                only(cluster, &[(0, &calls)]);
            },
        ),
        Variant::upstream(
            "early_cancel_forgotten",
            &["D26"],
            &["cancel_ends_server"],
            Present,
            "The server ignores a cancel that arrives before its request.",
            |cluster| {
                choose(cluster, |how| how.early_cancel = EarlyCancel::Forgotten);
                only(cluster, &[(1, &[EXPIRE])]);
            },
        ),
        Variant::upstream(
            "cancel_expired",
            &["D27"],
            &["cancel_ends_server"],
            Fixed,
            "A cancel uses the expired deadline of its exchange, so it never reaches the server.",
            |cluster| {
                choose(cluster, |how| {
                    how.cancel_deadline = CancelDeadline::OfExchange
                });
                only(cluster, &[(1, &[EXPIRE])]);
            },
        ),
        Variant::upstream(
            "cancel_unsent_ruid",
            &["D28"],
            &["cancels_own_failures"],
            Fixed,
            "If a stream cannot be opened, the puller cancels request ID 0, which it never sent.",
            |cluster| {
                choose(cluster, |how| how.unopened = Unopened::ZeroCanceled);
                only(cluster, &[(1, &[Call::Unreachable])]);
            },
        ),
        Variant::upstream(
            "bin_truncated",
            &["D22"],
            &["requests_checked"],
            Present,
            "The server truncates a request's bin number to eight bits.",
            |cluster| {
                choose(cluster, |how| how.bin = BinCheck::Truncated);
                only(cluster, &[(0, &[ask(0, 7, 257, 1, 2)])]);
            },
        ),
        Variant::upstream(
            "range_unchecked",
            &["D23"],
            &["requests_checked", "topmost_backed"],
            Present,
            "The server answers an inverted range with an empty page, and treats an upper bound \
             of 0 as unbounded.",
            |cluster| {
                choose(cluster, |how| how.range = RangeCheck::Served);
                only(cluster, &[(0, &[ask(0, 7, 1, 5, 3)])]);
            },
        ),
        Variant::upstream(
            "second_close",
            &["D33"],
            &["never_halts"],
            Present,
            "Closing a node twice halts it.",
            |cluster| {
                choose(cluster, |how| how.second_close = SecondClose::Fatal);
                only(cluster, &[(1, &[Call::Close, Call::Close])]);
            },
        ),
        Variant::upstream(
            "seal_read_early",
            &["D35"],
            &["no_lost_seal", "intervals_grow"],
            Fixed,
            "A worker updates the copy of the interval set that it read when its exchange began, \
             and overwrites concurrent updates.",
            |cluster| {
                choose(cluster, |how| how.sealing = Sealing::ReadEarly);
                only(cluster, &[(0, &[upload(Z)])]);
            },
        ),
        Variant::upstream(
            "failed_worker_stays",
            &["D36"],
            &["eventual_replication"],
            Fixed,
            "A failed worker is not restarted while its bin is active.",
            |cluster| {
                choose(cluster, |how| how.failed_worker = FailedWorker::LeftAlone);
                only(cluster, &[]);
                cluster.bounds.faults.damages = 1;
            },
        ),
        Variant::upstream(
            "live_retry_from_one",
            &["D44"],
            &["requests_missing_only"],
            Fixed,
            "After a failure, the live worker requests everything from bin ID 1 again.",
            |cluster| {
                choose(cluster, |how| how.live_retry = LiveRetry::One);
                only(cluster, &[(1, &[EXPIRE])]);
            },
        ),
        Variant::mutant(
            "handlers_outlive_peers",
            &["no_leaked_handler"],
            "Request handlers keep running after their peer disconnects.",
            |cluster| {
                choose(cluster, |how| how.gone = Gone::LeftRunning);
                only(cluster, &[]);
                cluster.bounds.faults.crashes = 1;
            },
        ),
        unfair(),
    ]
}

/// Returns the variants of `pullsync/restarts`.
pub(super) fn restarts() -> Vec<Variant> {
    vec![
        Variant::upstream(
            "upstream",
            &["D30", "D35", "D36"],
            &[
                "cursors_monotone",
                "no_lost_seal",
                "hist_terminates",
                "eventual_replication",
            ],
            Present,
            "The upstream version, with all its defects.",
            |cluster| {
                choose(cluster, |how| *how = Strategies::UPSTREAM);
                only(
                    cluster,
                    &[(0, &[upload(Z), Call::Delete(Z.address)]), (1, &[EXPIRE])],
                );
            },
        ),
        Variant::upstream(
            "inside_kept",
            &["D1"],
            &["intervals_normal"],
            Present,
            "An interval set keeps a nested range as a separate entry, and outdated cursors \
             produce such ranges.",
            |cluster| {
                choose(cluster, |how| how.intervals.inside = Inside::Kept);
                choose(cluster, |how| how.ranges = Ranges::ByCursor);
                // The live worker passes the cursor, and restarts from the cursor after its timeout.
                let uploads = [Y, Z, W].map(upload);
                only(cluster, &[(0, &uploads), (1, &[EXPIRE])]);
                cluster.protocol.held.truncate(1);
                cluster.bounds.replicas = 2;
                limit(cluster, 1);
            },
        ),
        Variant::upstream(
            "surviving_cursor",
            &["D30"],
            &["cursors_monotone", "hist_terminates"],
            Present,
            "A bin's cursor is the highest bin ID still stored, so it decreases when that chunk \
             is deleted.",
            |cluster| {
                choose(cluster, |how| how.cursor = Cursor::Surviving);
                only(cluster, &[(0, &[upload(Z), Call::Delete(Z.address)])]);
            },
        ),
        Variant::upstream(
            "nothing_delivered",
            &["D29"],
            &["delivers_the_rest"],
            Fixed,
            "If one wanted chunk was deleted after the offer, the server delivers no chunks.",
            |cluster| {
                choose(cluster, |how| how.collected = Collected::NothingDelivered);
                only(cluster, &[(0, &[Call::Delete(X.address)])]);
            },
        ),
        Variant::upstream(
            "failed_scan_complete",
            &["D31"],
            &["topmost_backed"],
            Present,
            "The server offers the result of a failed index scan as a complete page.",
            |cluster| {
                choose(cluster, |how| how.failed_scan = FailedScan::Complete);
                only(cluster, &[(0, &[Call::Refuse(Failing::Scan)])]);
            },
        ),
        Variant::upstream(
            "partial_sealed",
            &["D43"],
            &["sealed_implies_present", "failed_exchange_seals_nothing"],
            Fixed,
            "The puller seals a page's whole range although only some of its chunks arrived.",
            |cluster| {
                choose(cluster, |how| how.partial = Partial::Sealed);
                only(cluster, &[]);
                cluster.bounds.faults.damages = 1;
            },
        ),
        Variant::upstream(
            "lost_database_kept",
            &["D40"],
            &["eventual_replication"],
            Fixed,
            "The puller keeps its interval sets when a peer loses its store, although they extend \
             beyond the peer's new cursor.",
            |cluster| {
                choose(cluster, |how| how.lost_database = LostDatabase::Kept);
                cluster.protocol.held.clear();
                only(cluster, &[(0, &[upload(X), upload(Y), upload(Z)])]);
                cluster.bounds.faults.crashes = 1;
                cluster.bounds.faults.data_losses = 1;
            },
        ),
        Variant::upstream(
            "ranges_by_cursor",
            &["D42"],
            &["requests_missing_only"],
            Present,
            "The historical worker requests up to the peer's cursor and the live worker from \
             there on, even if those bin IDs are already sealed.",
            |cluster| {
                choose(cluster, |how| how.ranges = Ranges::ByCursor);
                only(cluster, &[(0, &[upload(Z)]), (1, &[EXPIRE])]);
            },
        ),
        Variant::mutant(
            "told_before_synced",
            &["eventual_replication", "chain_replication"],
            "Puts and deletions become visible to peers before they are synced to disk.",
            |cluster| choose(cluster, |how| how.syncing = Syncing::Later),
        ),
        Variant::mutant(
            "numbered_again",
            &["stored_once"],
            "Storing a chunk again gives it a second bin ID.",
            |cluster| {
                choose(cluster, |how| how.again = Again::Numbered);
                only(cluster, &[(0, &[upload(Z), upload(Z)])]);
            },
        ),
        Variant::mutant(
            "numbers_reused",
            &["binid_monotone"],
            "The next bin ID follows the highest one still stored, so the IDs of deleted chunks \
             are reused.",
            |cluster| {
                choose(cluster, |how| how.numbers = Numbers::AfterSurviving);
                only(cluster, &[(0, &[Call::Delete(Y.address), upload(Z)])]);
            },
        ),
        Variant::mutant(
            "one_more",
            &["page_limit"],
            "An offer has one hash more than the page limit.",
            |cluster| {
                choose(cluster, |how| how.pages = Pages::OneMore);
                only(cluster, &[(0, &[upload(Z)])]);
            },
        ),
        unfair(),
    ]
}

/// Returns the variants of `pullsync/neighbours`.
pub(super) fn neighbours() -> Vec<Variant> {
    vec![
        Variant::upstream(
            "stamp_fatal_first",
            &["D17"],
            &["eventual_replication"],
            Fixed,
            "A chunk with an unverifiable stamp fails the whole exchange. Here, it is the first \
             chunk of its page.",
            |cluster| {
                choose(cluster, |how| how.stamps = Stamps::Fatal);
                only(cluster, &[]);
                cluster.protocol.held = vec![(0, Mode::Upload, BAD), (0, Mode::Upload, X)];
            },
        ),
        Variant::upstream(
            "stamp_fatal_last",
            &["D17"],
            &["eventual_replication"],
            Fixed,
            "A chunk with an unverifiable stamp fails the whole exchange if it is last in its \
             page. Here, it follows a valid chunk.",
            |cluster| {
                choose(cluster, |how| how.stamps = Stamps::FatalIfLast);
                only(cluster, &[]);
            },
        ),
        Variant::upstream(
            "stamp_fatal_only",
            &["D17"],
            &["eventual_replication"],
            Fixed,
            "A chunk with an unverifiable stamp fails the whole exchange if it is last in its \
             page. Here, it is the only chunk.",
            |cluster| {
                choose(cluster, |how| how.stamps = Stamps::FatalIfLast);
                only(cluster, &[]);
                cluster.protocol.held = vec![(0, Mode::Upload, BAD)];
            },
        ),
        Variant::upstream(
            "cached_is_present",
            &["D20"],
            &["chain_replication", "sealed_implies_present"],
            Fixed,
            "The puller does not request a chunk that it has only cached, so the chunk never \
             enters its pull index.",
            |cluster| {
                choose(cluster, |how| how.presence = Presence::Data);
                only(cluster, &[]);
            },
        ),
        Variant::upstream(
            "cursors_kept",
            &["D37"],
            &["cursors_asked_anew"],
            Fixed,
            "The puller keeps a dropped peer's cursors, and reuses them when the peer returns.",
            |cluster| {
                choose(cluster, |how| how.returning = Returning::Kept);
                only(cluster, &[(1, &[Call::Drop, Call::Return])]);
            },
        ),
        Variant::upstream(
            "eviction_without_reset",
            &["D41"],
            &["eventual_replication"],
            Fixed,
            "Evicting a chunk does not reset the interval sets, so the chunk is never fetched \
             again.",
            |cluster| {
                choose(cluster, |how| how.eviction = Eviction::Kept);
                only(cluster, &[(1, &[Call::Evict(X.address)])]);
                cluster.protocol.held = vec![(0, Mode::Upload, X)];
            },
        ),
        content_unchecked(),
        unfair(),
    ]
}

/// Returns the variants of `pullsync/stores`.
pub(super) fn stores() -> Vec<Variant> {
    vec![
        Variant::mutant(
            "epochs_ignored",
            &["eventual_replication"],
            "The puller ignores epochs, so it detects a lost or restored store only while that \
             store's cursor is below the sealed bin IDs.",
            |cluster| {
                choose(cluster, |how| how.epochs = Epochs::Ignored);
                cluster.protocol.held = vec![(0, Mode::Upload, X)];
                let uploads = [Y, Z].map(upload);
                cluster.bounds.clients = ClientProgram::of(&[(0, &uploads)]);
            },
        ),
        Variant::mutant(
            "stamp_kept",
            &["eventual_replication", "chain_replication"],
            "A chunk that is uploaded again keeps its old stamp.",
            |cluster| {
                choose(cluster, |how| how.restamped = Restamped::Ignored);
                only(cluster, &[(0, &[upload(RESTAMPED)])]);
            },
        ),
        Variant::mutant(
            "number_kept",
            &["eventual_replication", "chain_replication"],
            "A chunk that is uploaded again gets the new stamp, but keeps its old bin ID.",
            |cluster| {
                choose(cluster, |how| how.restamped = Restamped::InPlace);
                only(cluster, &[(0, &[upload(RESTAMPED)])]);
            },
        ),
        unfair(),
    ]
}

/// Returns the variants of `pullsync/forgeries`.
pub(super) fn forgeries() -> Vec<Variant> {
    vec![
        Variant::upstream(
            "repeats_wanted",
            &["D13"],
            &["fetched_once"],
            Present,
            "The puller requests a chunk once for each time that an offer lists it.",
            |cluster| {
                choose(cluster, |how| how.repeats = Repeats::EachTime);
                forged(cluster, &[Forgery::RepeatedHash]);
            },
        ),
        Variant::upstream(
            "zero_wanted",
            &["D14"],
            &["wanted_subset_offered"],
            Present,
            "The puller requests the all-zero hash if it is offered.",
            |cluster| {
                choose(cluster, |how| how.zero = ZeroAddress::Wanted);
                forged(cluster, &[Forgery::ZeroHash]);
            },
        ),
        Variant::upstream(
            "topmost_unchecked",
            &["D15"],
            &["topmost_backed"],
            Present,
            "The puller accepts an offer whose highest bin ID (topmost) is outside the requested \
             range.",
            |cluster| {
                choose(cluster, |how| how.topmost = Topmost::Unchecked);
                forged(cluster, &[Forgery::TopmostBelow, Forgery::TopmostAbove]);
            },
        ),
        Variant::upstream(
            "topmost_max",
            &["D16"],
            &["topmost_never_max"],
            Fixed,
            "The puller accepts an offer whose highest bin ID (topmost) is 2^64 - 1.",
            |cluster| {
                choose(cluster, |how| how.topmost = Topmost::MaxAllowed);
                forged(cluster, &[Forgery::TopmostMax]);
            },
        ),
        Variant::upstream(
            "short_cursors_kept",
            &["D38"],
            &["eventual_replication"],
            Present,
            "The puller keeps a cursor list of the wrong length, and never asks that peer again.",
            |cluster| {
                choose(cluster, |how| how.wrong_length = WrongLength::Kept);
                forged(cluster, &[Forgery::ShortCursors]);
            },
        ),
        content_unchecked(),
        Variant::mutant(
            "unsolicited_accepted",
            &["deliveries_subset_wanted"],
            "The puller stores delivered chunks that it did not request.",
            |cluster| {
                choose(cluster, |how| how.solicited = Solicited::Unchecked);
                forged(cluster, &[Forgery::Unsolicited]);
            },
        ),
        unfair(),
    ]
}

/// Returns the variants of `pullsync/uploaders`.
pub(super) fn uploaders() -> Vec<Variant> {
    let violations: &[(&str, &[&str])] = &[
        ("numbered_again", &["stored_once"]),
        ("numbers_reused", &["binid_monotone"]),
        ("partial_sealed", &["sealed_implies_present"]),
        ("repeats_wanted", &["fetched_once"]),
    ];
    let mut variants = subset::variants(restarts(), violations);
    variants.extend(subset::variants(forgeries(), violations));
    variants.push(unfair().violating(&["eventual_replication", "chain_replication"]));
    variants
}

/// Returns the variants of `pullsync/ruids`.
pub(super) fn ruids() -> Vec<Variant> {
    let violations: &[(&str, &[&str])] = &[
        ("shared_ruids", &["cancel_scoped", "no_leaked_handler"]),
        ("unregister_by_key", &["registry_exact"]),
    ];
    subset::variants(cancels(), violations)
}

/// Returns the variants of `pullsync/requests`.
pub(super) fn requests() -> Vec<Variant> {
    let violations: &[(&str, &[&str])] = &[
        ("cancel_unsent_ruid", &["cancels_own_failures"]),
        ("bin_truncated", &["requests_checked"]),
        ("second_close", &["never_halts"]),
        ("failed_scan_complete", &["topmost_backed"]),
    ];
    let mut variants = subset::variants(cancels(), violations);
    variants.extend(subset::variants(restarts(), violations));
    variants
}

/// Returns the variants of `pullsync/removals`.
pub(super) fn removals() -> Vec<Variant> {
    let violations: &[(&str, &[&str])] = &[
        ("surviving_cursor", &["cursors_monotone", "hist_terminates"]),
        ("eviction_without_reset", &["eventual_replication"]),
    ];
    let mut variants = subset::variants(restarts(), violations);
    variants.extend(subset::variants(neighbours(), violations));
    variants.push(unfair().violating(&["hist_terminates", "eventual_replication"]));
    variants
}

/// Returns the variants of `pullsync/network`.
pub(super) fn network() -> Vec<Variant> {
    let violations: &[(&str, &[&str])] = &[
        ("failed_worker_stays", &["eventual_replication"]),
        ("handlers_outlive_peers", &["no_leaked_handler"]),
        ("seal_read_early", &["no_lost_seal"]),
        ("numbered_again", &["stored_once"]),
    ];
    let all = [cancels(), restarts(), stores()].into_iter().flatten();
    let mut variants = subset::variants(all.collect(), violations);
    variants.push(Variant::mutant(
        "partial_sealed",
        &["sealed_implies_present"],
        "The puller seals a page's whole range although only some of its chunks arrived.",
        |cluster| {
            choose(cluster, |how| how.partial = Partial::Sealed);
            only(cluster, &[]);
            limit(cluster, 2);
            cluster.protocol.held.push((0, Mode::Upload, Y));
            cluster.bounds.faults.damages = 1;
            cluster.bounds.never = &[];
        },
    ));
    variants.push(unfair().violating(&["eventual_replication"]));
    variants
}

/// Replaces the workload, and removes all faults.
fn only(cluster: &mut Cluster, clients: &[(usize, &[Call])]) {
    cluster.bounds.clients = ClientProgram::of(clients);
    cluster.bounds.faults = Faults::default();
}

/// Allows one forged message and no other fault.
fn forged(cluster: &mut Cluster, kinds: &'static [Forgery]) {
    assert!(kinds.iter().all(|kind| FORGERIES.contains(kind)));
    only(cluster, &[]);
    cluster.bounds.faults.damages = 1;
    cluster.protocol.forgeries = kinds;
}

fn limit(cluster: &mut Cluster, max_page: usize) {
    for settings in &mut cluster.protocol.settings {
        Arc::make_mut(settings).max_page = max_page;
    }
}

/// Returns a call in which the first node's client requests a range from the middle node.
pub(super) fn ask(nth: u8, ruid: u32, bin: i32, from: u64, until: u64) -> Call {
    Call::Ask {
        to: 1,
        nth,
        ruid,
        bin,
        from,
        until,
    }
}
