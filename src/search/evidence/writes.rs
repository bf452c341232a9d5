//! Records the calls that a `Hash` makes to its hasher.

use std::hash::Hasher;

use super::Examined;

/// One call to a hasher.
#[derive(Debug, PartialEq)]
pub(super) enum Write {
    /// An `isize`, which is how an enum without a `repr` writes its variant.
    Discriminant(isize),
    /// A length, or a field of this type.
    Usize(usize),
    /// A field of this type, or an `Ordering`.
    I8(i8),
    Signed(i128),
    Unsigned(u128),
    /// A string, or all elements of a slice of integers. It is never empty.
    Bytes(Vec<u8>),
}

impl Write {
    /// Returns whether this writes the integer whose `Debug` text is `digits`.
    pub(super) fn is_integer(&self, digits: &str) -> bool {
        match *self {
            Write::Usize(number) => digits.parse() == Ok(number),
            Write::I8(number) => digits.parse() == Ok(number),
            Write::Signed(number) => digits.parse() == Ok(number),
            Write::Unsigned(number) => digits.parse() == Ok(number),
            // If an `isize` counted, the discriminant of a first variant would pass for its omitted field of 0.
            Write::Discriminant(_) | Write::Bytes(_) => false,
        }
    }
}

/// Returns the writes of the state's `Hash`, in order.
pub(super) fn record(state: &dyn Examined) -> Vec<Write> {
    let mut recorder = Recorder(Vec::new());
    state.hash_into(&mut recorder);
    recorder.0
}

struct Recorder(Vec<Write>);

macro_rules! record_as {
    ($variant:ident: $($method:ident($integer:ty)),+) => {$(
        fn $method(&mut self, number: $integer) {
            self.0.push(Write::$variant(number.into()));
        }
    )+};
}

impl Hasher for Recorder {
    record_as!(Discriminant: write_isize(isize));
    record_as!(Usize: write_usize(usize));
    record_as!(I8: write_i8(i8));
    record_as!(Signed: write_i16(i16), write_i32(i32), write_i64(i64), write_i128(i128));
    record_as!(Unsigned: write_u8(u8), write_u16(u16), write_u32(u32), write_u64(u64), write_u128(u128));

    fn write(&mut self, bytes: &[u8]) {
        // The text `[]` does not say whether its elements are integers, and so whether an empty write is due.
        if !bytes.is_empty() {
            self.0.push(Write::Bytes(bytes.to_vec()));
        }
    }

    fn finish(&self) -> u64 {
        0
    }
}
