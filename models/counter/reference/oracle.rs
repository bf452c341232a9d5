//! The oracle for reads: recomputes sums from the entries, independently of the counter's own queries.

use concord_counter::Direction;
use concord_counter::replay::Small;
use concord_merkle::Disk;

/// Returns the sum of a counter's increments or decrements.
pub(super) fn sum(disk: &Disk<Small>, direction: Direction, key: u8) -> u64 {
    let mut sum = 0_u64;
    for (full, entry) in disk.entries.iter() {
        if full.direction == direction && full.key == key {
            sum = sum.wrapping_add(entry.value);
        }
    }
    sum
}
