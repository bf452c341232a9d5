//! Benchmarks a whole sync from one peer.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use concord_pullsync::limits::{BINS, MAX_PAGE, PENDING_CANCELS, STAMP_SIZE};
use concord_pullsync::{
    Address, Batches, Chunk, Disk, Input, Mode, Neighbour, Node, Output, Real, Settings,
    Storage as _, chunk,
};
use criterion::{BenchmarkId, Throughput};

use crate::Criterion;

const CHUNKS: usize = 1_000;
const OVERLAYS: [Address; 2] = [Address([0; 32]), Address([1; 32])];

/// Returns the disk of the first node, with chunks outside bin 0 whose payloads have `length` bytes.
fn filled(length: usize) -> Disk<Real> {
    let chunks = (0_u64..).filter_map(|number| {
        let payload = number.to_le_bytes().repeat(length / 8);
        let (address, data) = chunk::new(&payload).expect("it is no longer than a chunk");
        let stamp = Bytes::from_static(&[1; STAMP_SIZE]);
        (address.0[0] < 0x80).then_some(Chunk {
            address,
            data,
            stamp,
        })
    });
    let mut disk = Disk::of(OVERLAYS[0]);
    disk.put(Mode::Upload, &Vec::from_iter(chunks.take(CHUNKS)))
        .expect("a disk in memory");
    disk
}

/// Runs two nodes until they are silent, and returns the number of chunks that the second one has pulled.
fn sync(served: &Disk<Real>) -> usize {
    let mut disks = [served.clone(), Disk::of(OVERLAYS[1])];
    let mut nodes = OVERLAYS.map(|overlay| {
        Node::new(Settings {
            overlay,
            bins: BINS,
            max_page: MAX_PAGE,
            pending_cancels: PENDING_CANCELS,
            verifier: Batches(Arc::new(BTreeSet::from([[1; 32]]))),
        })
    });
    let mut inputs = VecDeque::from([0, 1].map(|node| {
        let peer = OVERLAYS[1 - node];
        let peers = vec![Neighbour { peer, order: 7 }];
        (node, Input::Change { depth: 0, peers })
    }));
    let mut outputs = Vec::new();
    let mut ruid = 0;
    while let Some((node, input)) = inputs.pop_front() {
        nodes[node].step(&mut disks[node], input, &mut outputs);
        for output in outputs.drain(..) {
            match output {
                Output::Send { stream, message } => {
                    inputs.push_back((1 - node, Input::Message { stream, message }));
                }
                Output::Open { peer, purpose } => {
                    ruid += 1;
                    let stream = u64::from(ruid);
                    let accepted = Input::Accepted {
                        peer: OVERLAYS[node],
                        stream,
                        protocol: purpose.protocol(),
                    };
                    let opened = Input::Opened {
                        peer,
                        purpose,
                        stream,
                        ruid,
                    };
                    inputs.extend([(1 - node, accepted), (node, opened)]);
                }
                _ => {}
            }
        }
    }
    disks[1].held().count()
}

pub(crate) fn synced(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("pullsync/sync");
    group.throughput(Throughput::Elements(CHUNKS as u64));
    for length in [4096, 64] {
        let served = filled(length);
        assert_eq!(sync(&served), CHUNKS);
        let id = BenchmarkId::from_parameter(format!("{CHUNKS} chunks of {length} bytes"));
        group.bench_function(id, |b| b.iter(|| sync(&served)));
    }
    group.finish();
}
