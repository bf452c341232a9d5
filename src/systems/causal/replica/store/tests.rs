//! Compares the store's fast paths with its general ones.

use std::hash::BuildHasher as _;

use fuzzer::Fuzzer;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;
use crate::replica::canonical;
use crate::replica::waiting::Queued as _;
use crate::{Group, framed};

/// Returns the settings of member 0 of four.
fn settings() -> Settings {
    Settings::new(
        Group::new(["a", "ab", "b", "c"].map(Name::new)).unwrap(),
        Node(0),
    )
}

fn id(member: u16, incarnation: u64, seq: u64) -> MessageId {
    MessageId::new((Node(member), incarnation), seq)
}

fn message(id: MessageId, past: &[MessageId]) -> Message {
    Message::new(&settings(), id, past, framed::Msg::default())
}

/// Returns the forms by which the checker identifies a state.
fn forms(value: &(impl std::hash::Hash + std::fmt::Debug + Serialize)) -> (u64, String, String) {
    let hash = foldhash::fast::FixedState::default().hash_one(value);
    (
        hash,
        format!("{value:?}"),
        serde_json::to_string(value).unwrap(),
    )
}

#[test]
fn canonical_decoder_accepts_written_records_and_matches_the_general_one() {
    let settings = settings();
    let payload = framed::Msg {
        operation: "store".into(),
        store: Some(framed::Store {
            add_content: "mail".into(),
            ..Default::default()
        }),
        ..Default::default()
    };
    let forked = [
        id(0, 0, 1),
        id(1, 7, 2),
        id(1, 8, 300),
        id(3, 9, u32::MAX.into()),
    ];
    let full = Message::new(&settings, id(1, 8, 301), &forked, payload).record;
    let plain = framed::Msg::decode(&full).unwrap().encode();
    let samples = [full, plain, message(id(3, 0, 1), &[]).record];
    let accepts = |settings: &Settings, record: &[u8]| {
        let Some(message) = canonical::decode(settings, record) else {
            return false;
        };
        assert_eq!(Ok(message), Message::decode_any(settings, record));
        true
    };
    Fuzzer::new(&samples).run(|record| accepts(&settings, record));
    // Random damage rarely makes a length end exactly at a later field.
    for at in 0..samples[0].len() {
        let mut record = samples[0].to_vec();
        for byte in 0..0x80 {
            record[at] = byte;
            accepts(&settings, &record);
        }
    }
}

#[test]
fn cursor_and_id_list_do_not_change_the_identity_of_a_state() {
    let ids = vec![id(2, 1, 1), id(1, 1, 1)];
    let fresh = message(id(3, 1, 1), &ids);
    let mut waiting = fresh.clone();
    let mut history = History::empty(4);
    history.append(ids[0], &[]);
    assert_eq!(waiting.awaited(&history), Some(ids[1]));
    assert_eq!((forms(&waiting), &waiting), (forms(&fresh), &fresh));
    assert_eq!(forms(&IdList::from(ids.clone())), forms(&ids));
}

#[test]
fn snapshot_releases_a_long_queue() {
    let settings = settings();
    let [mut ours, mut theirs] = [(); 2].map(|()| Store::new(&settings));
    theirs.submit(&settings, message(id(1, 1, 1), &[]));
    for seq in 2..=100 {
        ours.submit(&settings, message(id(1, 1, seq), &[id(1, 1, seq - 1)]));
    }
    let mut update = Update::of_messages(Vec::new());
    update.0.snapshot = Some(theirs.snapshot.encode(&settings.group));
    let (_, delivered) = ours.apply(&settings, &update).unwrap();
    assert_eq!(delivered.len(), 99);
}

#[test]
fn trimming_needs_no_walk_after_restarts_a_fork_or_a_merge() {
    let [old, restarted, newest, forked] = [id(1, 1, 1), id(1, 2, 2), id(1, 3, 3), id(1, 4, 1)];
    let merge = vec![message(forked, &[]), message(newest, &[forked, restarted])];
    for (later, reported, kept) in [
        (vec![], vec![old], 1),
        (vec![message(newest, &[restarted])], vec![restarted], 1),
        (merge, vec![newest], 0),
    ] {
        let mut store = Store::new(&settings());
        for message in [message(old, &[]), message(restarted, &[old])]
            .into_iter()
            .chain(later)
        {
            store.submit(&settings(), message);
        }
        let mut kept_after = |new: Option<Message>, heads: Vec<MessageId>| {
            if let Some(message) = new {
                store.submit(&settings(), message);
            }
            for peer in &mut store.peers[1..] {
                peer.heads = heads.clone().into();
            }
            assert!(store.trim_by_incarnation(&settings()), "{heads:?}");
            store.logged().count()
        };
        assert_eq!(kept_after(None, reported), kept);
        assert_eq!(kept_after(None, vec![restarted, newest]), 0);
        let branch = id(1, 5, 1);
        assert_eq!(
            kept_after(Some(message(branch, &[])), vec![branch, restarted]),
            0
        );
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: fuzzer::sized(200, 1_000),
        rng_seed: RngSeed::Fixed(fuzzer::seed()),
        ..ProptestConfig::default()
    })]

    /// Histories fork and merge anywhere. Reports are unsorted, go backwards, and may name messages that do not exist.
    #[test]
    fn trimming_by_incarnation_matches_trimming_by_peer(
        steps in vec((0..12_u8, 0..6_u16, vec((0..8_usize, 0..40_u64), 0..4)), 1..40),
    ) {
        let settings = settings();
        let seed = fuzzer::seed();
        let mut store = Store::new(&settings);
        let mut sent: Vec<MessageId> = Vec::new();
        for (incarnation, (kind, choice, picks)) in (1..).zip(steps) {
            let picked = picks.iter().filter_map(|(age, seq)| {
                let id = *sent.iter().nth_back(*age)?;
                Some(if *seq < 6 { MessageId { seq: seq + 1, ..id } } else { id })
            });
            let picked: Vec<_> = picked.collect();
            let history = &store.snapshot.history;
            if kind < 6 {
                let past = if kind == 0 { &picked } else { history.heads() };
                let id = match picked.first() {
                    Some(old) if kind > 2 => history.next(old.member, old.incarnation),
                    _ => {
                        let own = past.iter().filter(|id| id.member.0 == choice % 2);
                        id(choice % 2, incarnation, own.map(|id| id.seq).max().unwrap_or(0) + 1)
                    }
                };
                sent.push(id);
                store.submit(&settings, message(id, past));
                continue;
            }
            for (origin, span) in history.spans() {
                let mut missing = history.missing(picked.iter().copied()).into_iter();
                let from = missing.find(|from| from.origin() == origin);
                let expected = from.map_or(0, |from| span.last + 1 - from.seq);
                let theirs = picked.iter().copied().filter(|id| id.member == origin.0);
                let count = history.count_missing(origin, theirs);
                prop_assert_eq!(count.unwrap_or(expected), expected, "seed {}", seed);
            }
            let peer = &mut store.peers[usize::from(1 + choice % 3)];
            match kind {
                6 | 7 => peer.confirmed = picked.into(),
                _ => peer.heads = picked.into(),
            }
            let mut expected = store.clone();
            expected.trim_by_peer(&settings);
            store.trim(&settings);
            prop_assert_eq!(&store, &expected, "seed {}", seed);
        }
    }
}
