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
        "The correct chain on connections and nodes that owe nothing.",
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
        "Chunks are stored that are not valid.",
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
            "The ruids of all peers share a table: one overwrites another, and anybody cancels it.",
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
            "A handler that ends unregisters whatever stands under its key.",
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
            "A cancel that comes before the registration is forgotten.",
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
            "A cancel is sent under the deadline of the exchange, which has passed.",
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
            "If the stream cannot be opened, ruid 0 is cancelled.",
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
            "Of the bin in a request the lowest eight bits are taken.",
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
            "An inverted range is served as an empty page, and an end of 0 as none.",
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
            "A second close ends the node.",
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
            "A worker adds to the set as it was when its exchange began.",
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
            "A worker that failed is not started again while its bin is active.",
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
            "After a failure live asks from 1 on.",
            |cluster| {
                choose(cluster, |how| how.live_retry = LiveRetry::One);
                only(cluster, &[(1, &[EXPIRE])]);
            },
        ),
        Variant::mutant(
            "handlers_outlive_peers",
            &["no_leaked_handler"],
            "Handlers of a peer that is gone go on.",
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
            "The version that was studied, with no remedy.",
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
            "A range that lies inside another is kept beside it, and old cursors lead to such \
             ranges.",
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
            "The cursor is the highest number that survives.",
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
            "If a wanted chunk vanished since the offer, nothing is delivered.",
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
            "An index iteration that fails is a page that is complete.",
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
            "A page of which a part arrived is sealed.",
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
            "Sets that reach beyond the cursor of a peer that starts over stay.",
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
            "Hist asks up to the cursor and live from the cursor on, whatever is sealed.",
            |cluster| {
                choose(cluster, |how| how.ranges = Ranges::ByCursor);
                only(cluster, &[(0, &[upload(Z)]), (1, &[EXPIRE])]);
            },
        ),
        Variant::mutant(
            "told_before_synced",
            &["eventual_replication", "chain_replication"],
            "Puts and deletions are synced some time after others heard of them.",
            |cluster| choose(cluster, |how| how.syncing = Syncing::Later),
        ),
        Variant::mutant(
            "numbered_again",
            &["stored_once"],
            "A chunk that is put again gets another number beside the one it has.",
            |cluster| {
                choose(cluster, |how| how.again = Again::Numbered);
                only(cluster, &[(0, &[upload(Z), upload(Z)])]);
            },
        ),
        Variant::mutant(
            "numbers_reused",
            &["binid_monotone"],
            "The next number is the one after the highest that survives.",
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
            "A chunk whose stamp is not verifiable ends the exchange; it is the first of its page.",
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
            "A chunk whose stamp is not verifiable ends the exchange if it is the last of its \
             page, which it is.",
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
            "A chunk whose stamp is not verifiable ends the exchange if it is the last of its \
             page; it is the only one.",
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
            "A cached chunk counts as present.",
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
            "The cursors of a peer that was dropped are kept.",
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
            "Sets stay that vouch for chunks that the node evicts.",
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
            "That a store was lost or set back is noticed only while it has fewer numbers than its peer \
             has sealed.",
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
            "A chunk that is uploaded again keeps the stamp that it had.",
            |cluster| {
                choose(cluster, |how| how.restamped = Restamped::Ignored);
                only(cluster, &[(0, &[upload(RESTAMPED)])]);
            },
        ),
        Variant::mutant(
            "number_kept",
            &["eventual_replication", "chain_replication"],
            "A chunk that is uploaded again takes the new stamp under the number that it had.",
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
            "A hash that an offer repeats is wanted each time.",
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
            "The zero hash is wanted.",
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
            "The topmost of an offer may lie outside the range.",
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
            "The topmost of an offer may be the largest number.",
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
            "A list of cursors of the wrong length is kept, and the peer never asked again.",
            |cluster| {
                choose(cluster, |how| how.wrong_length = WrongLength::Kept);
                forged(cluster, &[Forgery::ShortCursors]);
            },
        ),
        content_unchecked(),
        Variant::mutant(
            "unsolicited_accepted",
            &["deliveries_subset_wanted"],
            "Chunks are stored that were not wanted.",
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

/// Replaces the workload, and removes all faults.
fn only(cluster: &mut Cluster, clients: &[(usize, &[Call])]) {
    cluster.bounds.clients = ClientProgram::of(clients);
    cluster.bounds.faults = Faults::default();
}

/// Allows one forged message and no other fault.
fn forged(cluster: &mut Cluster, kinds: &'static [Forgery]) {
    debug_assert!(kinds.iter().all(|kind| FORGERIES.contains(kind)));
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
