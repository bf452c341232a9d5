//! Tests messages whose addresses are decoded into typed values.

use bytes::Bytes;
use common::cases;
use concord_pullsync as core;
use concord_pullsync::Address;
use concord_pullsync::message::Protocol;
use concord_pullsync::space::Delivery;
use concord_pullsync::wire::{InconsistentHashLength, Message, protocol_id};
use proptest::prelude::*;

use super::any_message;

proptest! {
    #![proptest_config(cases(1_000))]

    /// Converting to typed addresses and back preserves a message, except for malformed addresses.
    #[test]
    fn typed_conversion_round_trips(message in any_message()) {
        match message.clone().typed() {
            Ok(typed) => {
                let again = Message::untyped(typed.clone());
                match (&message, &again) {
                    (Message::Delivery { address, .. }, Message::Delivery { address: theirs, .. })
                        if address.len() != 32 => prop_assert!(theirs.is_empty()),
                    _ => prop_assert_eq!(&again, &message),
                }
                prop_assert_eq!(again.typed(), Ok(typed));
            }
            Err(InconsistentHashLength(length)) => {
                let Message::Offer { hashes, .. } = message else {
                    panic!("only offers have hashes");
                };
                prop_assert_eq!(hashes.len(), length);
                prop_assert_ne!(length % 32, 0);
            }
        }
    }
}

#[test]
fn offer_hashes_split_into_32_byte_addresses() {
    let hashes: Bytes = [[1; 32], [2; 32]].concat().into();
    let offer = |hashes| Message::Offer {
        topmost: 2,
        hashes,
        fingerprints: vec![7, 8],
    };
    let typed = core::Message::Offer {
        topmost: 2,
        hashes: vec![Address([1; 32]), Address([2; 32])],
        fingerprints: vec![7, 8],
    };
    assert_eq!(offer(hashes.clone()).typed(), Ok(typed));
    for length in [1, 31, 33, 63] {
        let error = offer(hashes.slice(..length)).typed().unwrap_err();
        assert_eq!(error, InconsistentHashLength(length));
        assert_eq!(error.code(), "inconsistent_hash_length");
    }
}

#[test]
fn wrong_length_address_becomes_none() {
    for length in [0, 31, 33] {
        let message = Message::Delivery {
            address: vec![1; length].into(),
            data: Bytes::new(),
            stamp: Bytes::new(),
            stamps: Vec::new(),
        };
        let typed = core::Message::Delivery(Delivery {
            address: None,
            data: Bytes::new(),
            stamp: Bytes::new(),
            stamps: Vec::new(),
        });
        assert_eq!(message.typed(), Ok(typed), "{length} bytes");
    }
}

#[test]
fn protocol_ids_match_the_spec() {
    let ids = [Protocol::Pullsync, Protocol::Cursors, Protocol::Cancel].map(protocol_id);
    let expected = [
        "/penguin/pullsync/1.0.0/pullsync",
        "/penguin/pullsync/1.0.0/cursors",
        "/penguin/pullsync/1.0.0/cancel",
    ];
    assert_eq!(ids, expected);
}
