//! The calls that `--bound calls` adds to a workload.

use concord_systems::pullsync::Chunk;

use super::{Call, X, Y, Z};

/// The addresses of the synced bin that no workload or forgery uses.
const UNUSED: [u8; 10] = [0x15, 0x16, 0x18, 0x1a, 0x1b, 0x1c, 0x1d, 0x1e, 0x1f, 0x10];

/// The maximum number of `Ask` calls in one client's program.
const MAX_ASKS: usize = 4;

/// Returns `call` adapted to repetition `round` of a client's program: an upload gets a new address, a removal targets
/// an existing chunk, and a request gets its own stream.
pub(super) fn repeated(call: &Call, round: usize) -> Call {
    let mut call = call.clone();
    match &mut call {
        Call::Put(_, Chunk { address, .. }) => *address = renamed(*address, round),
        Call::Delete(address) | Call::Evict(address) => {
            // Initial chunks are not uploaded again, so the previous round's upload is removed.
            *address = match [X.address, Y.address].contains(address) {
                true => renamed(Z.address, round.saturating_sub(1)),
                false => renamed(*address, round),
            };
        }
        Call::Ask { nth, .. } => *nth = nth.wrapping_add((round * MAX_ASKS) as u8),
        _ => {}
    }
    call
}

/// Returns the address that replaces `address` in a round. `Z` takes unused addresses from the
/// front, and a workload's other upload from the back. A bin has 16 addresses, so they recur after
/// ten new chunks.
fn renamed(address: u8, round: usize) -> u8 {
    let Some(index) = round.checked_sub(1) else {
        return address;
    };
    let index = index % UNUSED.len();
    match address == Z.address {
        true => UNUSED[index],
        false => UNUSED[UNUSED.len() - 1 - index],
    }
}
