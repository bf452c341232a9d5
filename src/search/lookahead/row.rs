//! The encoding of an expanded state in the lookahead's graph.
//!
//! A row starts with twice the number of its transitions. If the state decides properties, one is added, and their
//! mask comes next. Groups of seven transitions follow: a byte
//! with one bit for each transition that is stored and one for whether another group follows, and then the stored
//! targets, relative to the source. A shortest path takes neither a self-loop nor a second transition to one target,
//! so these are not stored.

use crate::edges::{pop_varint, push_varint, unzigzag, zigzag};

const GROUP: usize = 7;
const CONTINUES: u8 = 1 << GROUP;
/// The number of preceding transitions that are searched for an equal target. It keeps encoding linear.
const WINDOW: usize = 16;

#[inline]
pub(super) fn encode(bytes: &mut Vec<u8>, node: u32, settles: u64, targets: &[u32]) {
    push_varint(bytes, 2 * targets.len() as u64 + u64::from(settles != 0));
    if settles != 0 {
        push_varint(bytes, settles);
    }
    let mut header = bytes.len();
    bytes.push(0);
    let mut first = 0;
    for (index, target) in targets.iter().enumerate() {
        if *target == node || targets[index.saturating_sub(WINDOW)..index].contains(target) {
            continue;
        }
        while index >= first + GROUP {
            bytes[header] |= CONTINUES;
            header = bytes.len();
            bytes.push(0);
            first += GROUP;
        }
        bytes[header] |= 1 << (index - first);
        push_varint(bytes, zigzag(*target, node).into());
    }
}

/// Returns the mask of the properties that the row's state decides.
#[inline]
pub(super) fn settles(mut row: &[u8]) -> u64 {
    pop_head(&mut row).1
}

/// Removes the number of transitions and the mask of the decided properties from the start of a row.
#[inline]
fn pop_head(row: &mut &[u8]) -> (u32, u64) {
    let head = pop_varint(row).unwrap_or(0);
    let settles = if head % 2 == 1 { pop_varint(row) } else { None };
    ((head / 2) as u32, settles.unwrap_or(0))
}

/// Calls `each` with the index and the target of every stored transition. Returns the number of all transitions.
#[inline]
pub(super) fn decode(mut row: &[u8], node: u32, mut each: impl FnMut(u32, u32)) -> u32 {
    let (count, _) = pop_head(&mut row);
    let mut first = 0;
    while let Some(header) = row.split_off_first() {
        let mut stored = header & !CONTINUES;
        while stored != 0
            && let Some(target) = pop_varint(&mut row)
        {
            each(first + stored.trailing_zeros(), unzigzag(target, node));
            stored &= stored - 1;
        }
        first += GROUP as u32;
        if header & CONTINUES == 0 {
            break;
        }
    }
    count
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn row_keeps_the_index_of_the_first_transition_to_each_other_node() {
        let mut targets = [9; 40];
        targets[..4].copy_from_slice(&[9, 10, 0, 10]);
        targets[21] = u32::MAX - 1;
        let mut bytes = Vec::new();
        encode(&mut bytes, 9, 1 << 63, &targets);
        encode(&mut bytes, 10, 0, &[1]);
        let mut stored = Vec::new();
        let end = decode(&bytes, 9, |index, target| stored.push((index, target)));
        assert_eq!(stored, [(1, 10), (2, 0), (21, u32::MAX - 1)]);
        assert_eq!((settles(&bytes), end), (1 << 63, 40));
    }
}
