//! Inputs that no correct peer produces within a model: malformed updates, the messages of other releases, an initial
//! clock, the last sequence number, and the envelopes of the transport.

use std::sync::Arc;

use concord_base::proto::{put_bytes, put_varint};
use concord_causal::framed::{self, Fragment, Msg};
use concord_causal::process::Parameters;
use concord_causal::replica::transfer::{self, MAX_WINDOW};
use concord_causal::replica::{Replica, Store, Update};
use concord_causal::{Clock, FramedRequest, Group, Name, Node, Settings, SubmitError};
use concord_model_harness::world::{Violation, require};

use super::disk::Disk;
use super::ledger::{Ledger, ids_text};
use super::network::Packet;
use super::process::{Driver, rejected};
use super::properties::{
    CAUSAL_DELIVERY, CLOCK_IS_DELIVERED, CODEC_ROUND_TRIP, MATCHES_OR_SET, NO_POISON, STAMP_UNIQUE,
};
use super::recovery::recover;

const MAX_SEQ: u64 = u32::MAX as u64;
/// No process has this incarnation or a higher one.
const UNUSED: u64 = 1 << 60;

/// Encodes an `Id` as the field `number`. Spec 6.9 lists the fields.
fn id(number: u32, member: &str, incarnation: u64, seq: u64) -> Vec<u8> {
    let mut fields = delimited(1, member.as_bytes());
    fields.push(0x11);
    fields.extend(incarnation.to_le_bytes());
    put_varint(3, seq, &mut fields);
    delimited(number, &fields)
}

/// Encodes an update whose snapshot has one range of messages.
fn span(member: &str, incarnation: u64, first: u64, last: u64, parents: Vec<u8>) -> Vec<u8> {
    let mut fields = id(1, member, incarnation, first);
    put_varint(2, last, &mut fields);
    fields.extend(parents);
    delimited(4, &delimited(1, &fields))
}

/// Encodes an update with a message whose clock has these entries.
fn message(sender: &str, clock: &[(&str, u32)]) -> Vec<u8> {
    let mut message = Msg {
        replica: sender.into(),
        ..Msg::default()
    };
    for (name, seq) in clock {
        message.vclock.insert((*name).into(), *seq);
    }
    delimited(3, &message.encode())
}

/// Appends each kind of invalid field to a valid update, and checks that a copy of the replica rejects the whole.
pub(super) fn check_malformed(replica: &Replica, valid: &[u8]) -> Result<(), Violation> {
    let Settings { group, me, .. } = replica.settings();
    let child = |member, first, parent| {
        [
            span("a", UNUSED, 1, 2, vec![]),
            span(member, UNUSED + 1, first, 9, id(3, "a", UNUSED, parent)),
        ]
        .concat()
    };
    let mut cases = vec![
        ("an unknown kind", vec![0x08, 9]),
        ("an unknown sender", delimited(2, &delimited(1, b"z"))),
        (
            "the receiver as its sender",
            delimited(2, &delimited(1, group.name(*me).as_bytes())),
        ),
        ("a stranger's head", delimited(2, &id(2, "z", 1, 1))),
        ("a head with the number 0", delimited(2, &id(2, "a", 1, 0))),
        ("an undecodable message", delimited(3, &[7])),
        ("a stranger's message", message("z", &[("a", 1)])),
        (
            "a stranger's clock entry",
            message("a", &[("a", 1), ("z", 1)]),
        ),
        ("a message without a number", message("a", &[("b", 1)])),
        ("an empty range", span("a", UNUSED, 2, 1, vec![])),
        (
            "a number beyond 32 bits",
            span("a", UNUSED, 1, MAX_SEQ + 1, vec![]),
        ),
        ("an undelivered parent", child("a", 4, 3)),
        ("a parent that is not earlier", child("a", 2, 2)),
        ("a parent of another member", child("b", 3, 2)),
        (
            "an undelivered add",
            delimited(4, &delimited(2, &id(4, "a", UNUSED, 1))),
        ),
    ];
    if let Some(head) = replica.store().heads().first() {
        let moved = span(
            group.name(head.member),
            head.incarnation,
            head.seq + 1,
            head.seq + 1,
            vec![],
        );
        cases.push(("another start of a known incarnation", moved));
    }
    let mut copy = replica.clone();
    for (case, field) in cases {
        let result = Update::from_bytes(&[valid, &field].concat().into())
            .and_then(|update| copy.receive(update));
        require!(
            NO_POISON,
            result.is_err() && copy == *replica,
            "an update with {case} is accepted or takes effect"
        );
    }
    Ok(())
}

/// Checks that a packet is refused without its window, and that a flipped bit in its piece yields no message.
pub(super) fn check_packet(receiver: &Driver, valid: &Packet) -> Result<(), Violation> {
    require!(
        NO_POISON,
        transfer::Packet::from_bytes(&valid.sent.update().to_bytes()).is_err(),
        "an update without a window is accepted"
    );
    if !valid.sent.has_piece() {
        return Ok(());
    }
    // The piece is the last field.
    let mut wire = valid.wire.to_vec();
    *wire.last_mut().expect("the piece is not empty") ^= 2;
    let packet = transfer::Packet::from_bytes(&wire.into()).map_err(rejected)?;
    let mut replica = receiver.replica().clone();
    let mut transfers = receiver.transfers.clone();
    // An incomplete part is no error yet, and the report beside it takes effect.
    _ = transfers.receive(&mut replica, packet, MAX_WINDOW);
    let (before, after) = (receiver.replica().store(), replica.store());
    require!(
        NO_POISON,
        before.heads() == after.heads() && before.waiting().eq(after.waiting()),
        "a part is applied although it differs from its digest"
    );
    Ok(())
}

/// Checks a fixed sample of the inputs that need only new replicas.
pub(super) fn check_rare_inputs() -> Result<(), Violation> {
    for names in [&["a"][..], &["a", "b", "a"], &["a", ""], &["a", "b|"]] {
        let group = Group::new(names.iter().map(Name::new));
        require!(NO_POISON, group.is_err(), "the group {names:?} is accepted");
    }
    let group = Vec::from_iter(crate::settings(3, 0).map(|it| Arc::new(it.of_replica())));
    check_envelopes()?;
    check_overflow(&group[0])?;
    check_initial_clock(&group[0])?;
    check_other_layouts(&group)
}

/// Checks that the transport's envelopes are read as they were written, whatever the number of digits of their sizes.
fn check_envelopes() -> Result<(), Violation> {
    for (size, is_last) in [(0, true), (1, false), (127, true), (20_000, false)] {
        let bytes = vec![7; size as usize].into();
        let fragment = Fragment { bytes, is_last };
        let frame = framed::frame(&fragment.encode());
        let read =
            framed::first_frame(&frame).and_then(|(body, _)| Fragment::decode(&frame.slice(body)));
        let name = framed::decode_cluster(&framed::encode_cluster(&fragment.bytes));
        let status = framed::decode_confirmation(&framed::encode_confirmation(size));
        require!(
            CODEC_ROUND_TRIP,
            name == Ok(Some(fragment.bytes.clone()))
                && read == Ok(Some(fragment))
                && status == Ok(size),
            "a fragment or a cluster name of {size} bytes, or the status {size}, is not read as it was written"
        );
    }
    Ok(())
}

/// Checks that a member continues from the group's initial clock, whose messages no peer needs. Its numbers take
/// several bytes on the wire.
fn check_initial_clock(settings: &Settings) -> Result<(), Violation> {
    let starting_at = |entries: &[u64]| Settings {
        initial: Clock::from_entries(entries.iter().copied()),
        ..settings.clone()
    };
    require!(
        CLOCK_IS_DELIVERED,
        Store::initial(&starting_at(&[1])).is_err(),
        "the initial clock of a smaller group is accepted"
    );
    let settings = Arc::new(starting_at(&[200, 0, 70_000]));
    let mut reader = Store::initial(&settings).map_err(rejected)?;
    let mut replica = Replica::new(Arc::clone(&settings), reader.clone(), 1);
    let (submitted, commit) = (replica.submit(&FramedRequest::Send(Box::default())))
        .map_err(|error| Violation::new(&STAMP_UNIQUE, error))?;
    let expected = Clock::from_entries([201, 0, 70_000]);
    let acked = replica.store().acked(&settings, Node(1));
    require!(
        CLOCK_IS_DELIVERED,
        submitted.clock == expected && acked == 200,
        "the first message after the clock [200, 0, 70000] has {:?}, and a peer is credited with {acked}",
        submitted.clock
    );
    for record in commit.update.messages() {
        Update::from_bytes(&delimited(3, record).into())
            .and_then(|update| reader.apply(&settings, &update))
            .map_err(rejected)?;
    }
    require!(
        CLOCK_IS_DELIVERED,
        *reader.clock() == expected,
        "a message with the clock {expected:?} leads to {:?} once it is decoded",
        reader.clock()
    );
    Ok(())
}

/// Checks that a chain of messages is delivered in order however it arrives, if they have an unknown field, or only the
/// vector clock of an earlier release (spec 6.10).
fn check_other_layouts(group: &[Arc<Settings>]) -> Result<(), Violation> {
    let mut writers =
        [0, 1].map(|me| Replica::new(Arc::clone(&group[me]), Store::new(&group[me]), 1));
    let (mut extended, mut earlier) = (Vec::new(), Vec::new());
    for writer in [1, 0, 0, 1] {
        let (_, commit) = (writers[writer].submit(&FramedRequest::Send(Box::default())))
            .map_err(|error| Violation::new(&MATCHES_OR_SET, error))?;
        for record in commit.update.messages() {
            let unknown = delimited(14, b"");
            extended.push([record, &unknown[..]].concat());
            let message = Msg::decode(record).map_err(|error| rejected(error.into()))?;
            // Only some get the unknown field, since each layout has its own decoder.
            earlier.push([&message.encode()[..], &unknown.repeat(writer)].concat());
        }
        writers[1 - writer].apply(commit.update).map_err(rejected)?;
    }
    for (records, incarnation) in [(&extended, 1), (&earlier, 0)] {
        for list_capacity in [0, Parameters::NODE.list_capacity] {
            let parameters = Parameters {
                list_capacity,
                ..Parameters::NODE
            };
            let empty = recover(
                &Ledger::default(),
                &mut Disk::default(),
                &group[2],
                parameters,
            )?;
            // The digits of a number in base 4 are the messages that arrive, which may repeat.
            for order in (0..256).map(|number| [0, 2, 4, 6].map(|shift| number >> shift & 3)) {
                let mut store = empty.store.clone();
                for index in order {
                    Update::from_bytes(&delimited(3, &records[index]).into())
                        .and_then(|update| store.apply(&group[2], &update))
                        .map_err(rejected)?;
                }
                let ready = (0..).take_while(|index| order.contains(index)).count();
                require!(
                    CAUSAL_DELIVERY,
                    store.clock().entries().iter().sum::<u64>() == ready as u64
                        && store.heads().iter().all(|id| id.incarnation == incarnation),
                    "the messages {order:?} of a chain in another layout lead to {}, expected {ready} messages",
                    ids_text(store.heads())
                );
            }
        }
    }
    Ok(())
}

/// Checks that a new replica of this member can use and store the last sequence number, but no further one.
fn check_overflow(settings: &Arc<Settings>) -> Result<(), Violation> {
    let mut replica = Replica::new(Arc::clone(settings), Store::new(settings), 1);
    let history = span(
        settings.group.name(settings.me),
        UNUSED,
        1,
        MAX_SEQ - 1,
        vec![],
    );
    Update::from_bytes(&history.into())
        .and_then(|update| replica.apply(update))
        .map_err(rejected)?;
    for expected in [Ok(MAX_SEQ), Err(SubmitError::ClockOverflow(MAX_SEQ))] {
        let result = replica
            .submit(&FramedRequest::Send(Box::default()))
            .map(|(submitted, _)| submitted.seq);
        require!(
            STAMP_UNIQUE,
            result == expected,
            "a submit returns {result:?}, expected {expected:?}"
        );
    }
    Store::from_bytes(settings, &replica.store().to_bytes(settings).into()).map_err(rejected)?;
    Ok(())
}

/// Encodes a length-delimited field.
fn delimited(number: u32, payload: &[u8]) -> Vec<u8> {
    let mut field = Vec::new();
    put_bytes(number, payload, &mut field);
    field
}
