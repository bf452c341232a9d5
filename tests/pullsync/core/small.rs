//! Nodes whose addresses are numbers: the upper half of an address is its bin.

use concord_pullsync::store::Timer;
use concord_pullsync::{Chunk, Disk, Mode, Small, SmallData, Storage as _, StoreError};
use proptest::prelude::*;

pub(crate) fn chunk(address: u8) -> Chunk<Small> {
    Chunk {
        address,
        data: SmallData::Valid,
        stamp: true,
    }
}

pub(crate) fn timer() -> impl Strategy<Value = Timer> {
    prop_oneof![Just(Timer::Pending), Just(Timer::Fired)]
}

/// Says of every chunk that the puller lacks it.
pub(crate) fn lacks<A>(_: &A) -> Result<bool, StoreError> {
    Ok(false)
}

/// A disk to which chunks were uploaded, one after the other.
pub(crate) fn holding(addresses: &[u8]) -> Disk<Small> {
    let mut disk = Disk::of(1);
    for address in addresses {
        disk.put(Mode::Upload, &[chunk(*address)]).unwrap();
    }
    disk
}
