//! Numbers of varying length in ASCII, for compact forms that serde must be able to read as a string.
//!
//! A number has six bits in each byte, the lowest first, and a seventh in every byte but its last. Stored forms depend
//! on this encoding.

const DIGIT_BITS: u32 = 6;
const MORE: u8 = 1 << DIGIT_BITS;

/// Appends a number.
#[inline]
pub fn push_number(bytes: &mut Vec<u8>, mut number: u64) {
    while number >= u64::from(MORE) {
        bytes.push((number as u8 % MORE) | MORE);
        number >>= DIGIT_BITS;
    }
    bytes.push(number as u8);
}

/// Removes a number from the start of `rest`. Returns `None` if it is cut off, is not ASCII, or exceeds 64 bits.
#[inline]
pub fn take_number(rest: &mut &[u8]) -> Option<u64> {
    let mut number = 0;
    let mut shift = 0;
    loop {
        let byte = *rest.split_off_first()?;
        number |= u64::from(byte % MORE) << shift;
        if byte < MORE {
            // The eleventh digit has room for only four bits.
            return (shift < 60 || byte < 16).then_some(number);
        }
        shift += DIGIT_BITS;
        if !byte.is_ascii() || shift >= u64::BITS {
            return None;
        }
    }
}
