//! Tests replies that are split, limited and partly lost.

use common::formats::Format;
use common::{assert_distinct, assert_round_trip, cases, seed};
use concord_counter::{CounterDelta, CounterSummary, Generation, PnCounters, ReplyCursor};
use fuzzer::Fuzzer;
use proptest::prelude::*;
use rand::SeedableRng as _;
use rand_chacha::ChaCha8Rng;

const DATAGRAM: usize = 1_400;

fn replica(number: u8) -> PnCounters {
    PnCounters::new("n", Generation([number; 16]))
}

/// Returns a replica that has counted each of these pages, in another order than that of their keys.
fn with_pages(number: u8, pages: usize) -> PnCounters {
    let mut counters = replica(number);
    for page in 0..pages {
        count(&mut counters, page * 617 % pages);
    }
    counters
}

fn count(counters: &mut PnCounters, page: usize) {
    counters.increment(&format!("grün/{page}"), 1).unwrap();
}

/// Returns the whole reply of `from` to `to`.
fn parts(from: &PnCounters, to: &PnCounters, max_bytes: usize) -> Vec<CounterDelta> {
    Vec::from_iter(from.changes_in_parts(&to.summary(), max_bytes, &mut ReplyCursor::default()))
}

/// Returns a reply that is limited to one datagram.
fn limited(from: &PnCounters, to: &PnCounters, cursor: &mut ReplyCursor) -> CounterDelta {
    let first = from
        .changes_in_parts(&to.summary(), DATAGRAM, cursor)
        .next();
    first.unwrap_or_default()
}

/// Returns the greatest size of a message in the binary formats.
fn size(message: &impl serde::Serialize) -> usize {
    let formats = [
        Format::Bincode,
        Format::Postcard,
        Format::Cbor,
        Format::NamedMessagePack,
    ];
    let sizes = formats.map(|format| format.write(message).unwrap().len());
    sizes.into_iter().max().unwrap()
}

proptest! {
    #![proptest_config(cases(30))]

    #[test]
    fn parts_fit_their_limit_and_the_next_reply_has_exactly_the_lost_ones(
        pages in 1..300_usize,
        max_bytes in 150..1_000_usize,
        is_lost in prop::array::uniform8(any::<bool>()),
    ) {
        let mut a = with_pages(1, pages);
        a.merge(&with_pages(2, 50).snapshot());
        let mut b = replica(3);
        let mut lost = CounterDelta::default();
        let parts = parts(&a, &b, max_bytes);
        for (part, is_lost) in parts.iter().rev().zip(is_lost.into_iter().cycle()) {
            prop_assert!(size(part) <= max_bytes);
            if is_lost {
                lost.extend(part);
            } else {
                b.merge(part);
            }
        }
        prop_assert!(a.changes_since(&b.summary()).iter().eq(&lost));
    }
}

#[test]
fn collected_runs_of_a_reply_keep_what_they_cover() {
    let a = with_pages(1, 1_000);
    let mut b = replica(2);
    for _ in 0..5 {
        b.merge(&a.changes_since(&b.summary()).iter().take(200).collect());
    }
    assert_eq!(b.snapshot(), a.snapshot());
}

#[test]
fn summary_fits_a_datagram_after_any_losses_and_hides_none_of_them() {
    let mut a = with_pages(1, 3_000);
    a.merge(&with_pages(2, 3_000).snapshot());
    let mut b = replica(3);
    for part in parts(&a, &b, 200).iter().step_by(2) {
        b.merge(part);
    }
    assert!((1_000..=1_200).contains(&size(&b.summary())));
    b.merge(&a.changes_since(&b.summary()));
    assert_eq!(b.snapshot(), a.snapshot());
}

#[test]
fn limited_replies_bring_the_counts_behind_a_gap_that_nobody_can_fill() {
    let mut dead = with_pages(1, 1);
    let _lost = dead.take_changes();
    (1..1_000).for_each(|page| count(&mut dead, page));
    // Each of two peers has every other count.
    let changes = dead.take_changes();
    let peers = [2, 3].map(|number| {
        let mut peer = replica(number);
        peer.merge(&changes.iter().skip(number.into()).step_by(2).collect());
        peer
    });
    let mut follower = replica(4);
    let mut cursors = [ReplyCursor::default(), ReplyCursor::default()];
    for peer in [0, 1].repeat(10) {
        follower.merge(&limited(&peers[peer], &follower, &mut cursors[peer]));
    }
    assert!(follower.snapshot().iter().eq(changes.iter().skip(2)));
}

#[test]
fn busy_or_filtered_keys_do_not_keep_the_others_from_a_limited_reply() {
    let mut a = with_pages(1, 1_000);
    let mut b = replica(2);
    let mut cursor = ReplyCursor::default();
    for _ in 0..20 {
        (0..1_000).for_each(|page| count(&mut a, page));
        let mut part = limited(&a, &b, &mut cursor);
        part.retain(|entry| entry.key() >= "grün/9");
        b.merge(&part);
    }
    assert_eq!(b.len(), 111);
}

#[test]
fn ascending_new_keys_do_not_keep_the_others_from_a_limited_reply() {
    let mut a = with_pages(1, 1_000);
    let mut b = replica(2);
    let mut cursor = ReplyCursor::default();
    for round in 0..40 {
        if round == 20 {
            (0..1_000).for_each(|page| count(&mut a, page));
        }
        a.increment(&format!("time/{round:02}"), 1).unwrap();
        b.merge(&limited(&a, &b, &mut cursor));
    }
    assert_eq!(b.snapshot(), a.snapshot());
}

#[test]
fn link_that_always_loses_the_later_parts_still_brings_every_busy_key() {
    let mut a = with_pages(1, 1_000);
    let mut b = replica(2);
    let mut cursor = ReplyCursor::default();
    for _ in 0..40 {
        (0..1_000).for_each(|page| count(&mut a, page));
        let sent = Vec::from_iter(a.changes_in_parts(&b.summary(), DATAGRAM, &mut cursor));
        sent[..2].iter().for_each(|part| b.merge(part));
    }
    assert_eq!(b.len(), 1_000);
}

#[test]
fn summaries_fit_a_datagram_while_25_writers_are_fetched_at_once() {
    let mut peers =
        Vec::from_iter((1..=25).map(|it| (with_pages(9 * it, 300), ReplyCursor::default())));
    let mut follower = replica(0);
    for _ in 0..4 {
        for (peer, cursor) in &mut peers {
            assert!(size(&follower.summary()) <= DATAGRAM);
            follower.merge(&limited(peer, &follower, cursor));
        }
    }
    assert_eq!(follower.snapshot().len(), 25 * 300);
}

/// The middle replica relays, and is never complete while the first one counts.
#[test]
fn traffic_follows_the_changes_and_the_losses() {
    const PAGES: usize = 5_000;
    const CHANGES: usize = 200;
    let mut random = ChaCha8Rng::seed_from_u64(seed());
    let mut nodes = [with_pages(0, PAGES), replica(1), replica(2)];
    let mut sent = Vec::new();
    for round in 0..50 {
        for _ in (0..CHANGES).filter(|_| round < 40) {
            count(&mut nodes[0], random.random_range(0..PAGES));
        }
        for (from, to) in [(0, 1), (1, 2), (2, 1), (1, 0)] {
            for part in parts(&nodes[from], &nodes[to], 300) {
                sent.push((round, part.len()));
                if !random.random_bool(0.1) {
                    nodes[to].merge(&part);
                }
            }
        }
    }
    assert!(nodes.iter().all(|it| it.snapshot() == nodes[0].snapshot()));
    let steady = sent.iter().filter(|(round, _)| (20..40).contains(round));
    let for_each_link = steady.map(|(_, len)| len).sum::<usize>() / (2 * 20);
    assert!(
        for_each_link < CHANGES * 3 / 2,
        "{for_each_link} entries in a round"
    );
}

#[test]
fn replicas_with_different_summaries_are_not_equal() {
    let mut writer = replica(1);
    let [first, _lost, third] = [1, 2, 3].map(|page| {
        count(&mut writer, page);
        writer.take_changes()
    });
    let part = parts(&writer, &replica(2), 0).remove(2);
    let replicas = [[&first, &third], [&third, &first], [&first, &part]].map(|deltas| {
        let mut replica = replica(2);
        deltas.into_iter().for_each(|delta| replica.merge(delta));
        replica
    });
    assert!(
        replicas
            .iter()
            .all(|it| it.snapshot() == replicas[0].snapshot())
    );
    assert_distinct(&replicas.each_ref().map(PnCounters::summary));
    assert_distinct(&replicas);
}

#[test]
fn fuzz_packed_messages() {
    let a = with_pages(1, 20);
    let mut b = replica(2);
    let part = parts(&a, &b, 150).remove(1);
    b.merge(&part);
    Fuzzer::new([postcard::to_vec(&part).unwrap()]).run(|bytes| {
        let decoded = postcard::from_bytes::<CounterDelta>(bytes);
        decoded
            .map(|delta| b.clone().merge(&assert_round_trip(&delta)))
            .is_ok()
    });
    Fuzzer::new([postcard::to_vec(&b.summary()).unwrap()]).run(|bytes| {
        let decoded = postcard::from_bytes::<CounterSummary>(bytes);
        decoded
            .map(|it| {
                a.changes_in_parts(&assert_round_trip(&it), 150, &mut ReplyCursor::default())
                    .count()
            })
            .is_ok()
    });
}
