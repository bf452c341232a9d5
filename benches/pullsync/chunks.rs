//! Benchmarks the validation of both kinds of chunks.

use std::hint::black_box;

use bytes::Bytes;
use concord_pullsync::Address;
use concord_pullsync::chunk::{self, Kind};
use criterion::{BenchmarkId, Throughput};
use k256::ecdsa::SigningKey;
use sha3::{Digest as _, Keccak256};

use crate::Criterion;

/// Returns a chunk whose address is the hash of a payload of `length` bytes.
fn content_addressed(length: usize) -> (Address, Bytes) {
    // No byte is zero, because validation need not hash a payload's padding of zeros.
    let payload = Vec::from_iter((1..=251).cycle().take(length));
    chunk::new(&payload).expect("it is no longer than a chunk")
}

/// Returns a signed chunk that wraps a content-addressed one.
fn single_owner(length: usize) -> (Address, Bytes) {
    let id = [1; 32];
    let (wrapped_address, wrapped_data) = content_addressed(length);
    // The owner signs the id and the wrapped address in Ethereum's format, whose recovery byte starts at 27.
    let signed = Keccak256::digest([id, wrapped_address.0].concat());
    let message = Keccak256::digest([b"\x19Ethereum Signed Message:\n32", &signed[..]].concat());
    let key = SigningKey::from_slice(&[7; 32]).expect("it is a valid key");
    let (signature, recovery) = key.sign_prehash_recoverable(&message);
    let recovery = 27 + recovery.to_byte();
    let data = [&id, &signature.to_bytes()[..], &[recovery], &wrapped_data].concat();
    let address = chunk::Soc::parse(&data).expect("it was signed").address;
    (address, data.into())
}

pub(crate) fn validated(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("pullsync/validation");
    group.throughput(Throughput::Elements(1));
    for length in [100, 4096] {
        for (name, (address, data), kind) in [
            ("content-addressed", content_addressed(length), Kind::Cac),
            ("single-owner", single_owner(length), Kind::Soc),
        ] {
            let validate = || chunk::kind(black_box(&address.0), black_box(&data));
            assert_eq!(validate(), kind);
            group.bench_function(BenchmarkId::new(name, length), |b| b.iter(validate));
        }
    }
    group.finish();
}
