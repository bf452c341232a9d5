//! Tests the puller's side of one exchange with real chunks, the largest numbers and a failing store (spec 7).

use bytes::Bytes;
use concord_pullsync::error::ExchangeError;
use concord_pullsync::exchange::Exchange;
use concord_pullsync::limits::MAX;
use concord_pullsync::space::Delivery;
use concord_pullsync::{Address, Batches, Real, Small, StoreError, chunk as bmt};

use crate::small::lacks;

fn open(from: u64, to: u64) -> Exchange<Small> {
    Exchange::open(1, from, to, 9).unwrap().0
}

/// An offer's `topmost` is the last id that it covers. `MAX` is refused even inside the range, because the next request
/// would then start at 0 (D16).
#[test]
fn topmost_must_be_in_range_and_below_the_maximum() {
    for (from, to) in [(10, 20), (1, MAX), (MAX, MAX), (0, 3)] {
        for topmost in [0, 1, 3, 9, 10, 15, 20, 21, 1000, MAX - 1, MAX] {
            let refused = ExchangeError::TopmostOutOfRange { topmost, from, to };
            let is_inside = from <= topmost && topmost <= to && topmost != MAX;
            for hashes in [&[][..], &[0x11], &[0]] {
                let mut exchange = open(from, to);
                let answer = exchange.offer(topmost, hashes, lacks);
                assert_eq!(answer == Err(refused.clone()), !is_inside);
                assert!(is_inside || exchange.is_ended());
            }
        }
    }
}

#[test]
fn a_store_that_fails_ends_the_exchange() {
    let mut exchange = open(1, 9);
    let failure = StoreError::Failed("no disk".into());
    let answer = exchange.offer(9, &[0x11], |_| Err(failure.clone()));
    assert_eq!(answer, Err(ExchangeError::Store(failure)));
    assert!(exchange.is_ended());
}

#[test]
fn exchange_validates_real_chunks_and_stamps() {
    let batch = [5; 32];
    let verifier = Batches(std::sync::Arc::new([batch].into()));
    let stamp = |first: u8| Bytes::from([&[first; 32][..], &[0; 65]].concat());
    let (foo, foo_data) = bmt::new(b"foo").unwrap();
    let (bar, bar_data) = bmt::new(b"bar").unwrap();
    let run = |data: &Bytes, stamp: Bytes| {
        let (mut exchange, _) = Exchange::<Real>::open(0, 1, 2, 9).unwrap();
        let answer = exchange.offer(2, &[foo, bar], |_| Ok(false));
        assert_eq!(answer.unwrap().want.unwrap().bytes(), [0b11]);
        let delivery = Delivery {
            address: Some(foo),
            data: data.clone(),
            stamp,
            stamps: Vec::new(),
        };
        exchange.delivery(delivery, lacks, &verifier)
    };
    assert!(!run(&foo_data, stamp(5)).unwrap().rejected);
    assert!(run(&foo_data, stamp(6)).unwrap().rejected);
    assert!(run(&foo_data, stamp(5).slice(..96)).unwrap().rejected);
    assert_eq!(run(&bar_data, stamp(5)), Err(ExchangeError::InvalidChunk));
    let (mut exchange, _) = Exchange::<Real>::open(0, 1, 2, 9).unwrap();
    let answer = exchange.offer(2, &[foo, Address::default()], |_| Ok(false));
    assert_eq!(answer, Err(ExchangeError::ZeroAddress(1)));
}
