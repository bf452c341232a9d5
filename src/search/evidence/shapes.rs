//! Notices the states that are worth examining, because their `Hash` does something new.
//!
//! A shape is a few consecutive kinds of write. Each discriminant is a kind of its own, and so are the lengths 0 and 1,
//! so the first state with a variant, or with a first or second element in a collection, usually has a new shape. It has
//! none if other fields have already made the same writes in the same order.

use std::hash::{Hash, Hasher};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};

const INDEX_BITS: u32 = 16;

/// A lossy set of shapes. It stays sparse, so a search reads few of its cache lines and few shapes share a flag.
pub(super) struct Shapes {
    flags: Box<[AtomicBool; 1 << INDEX_BITS]>,
    len: AtomicUsize,
}

impl Default for Shapes {
    fn default() -> Self {
        Shapes {
            flags: Box::new([const { AtomicBool::new(false) }; _]),
            len: AtomicUsize::new(0),
        }
    }
}

impl Shapes {
    /// Inserts the shapes of a state, and returns whether any was new.
    #[inline]
    pub(super) fn insert<S: Hash + ?Sized>(&self, state: &S) -> bool {
        // Nearly all states have only known shapes, so the first pass only reads, and does not branch on the flags.
        let mut is_known = true;
        let mut hasher = self.hasher(|flag| is_known &= flag.load(Relaxed));
        state.hash(&mut hasher);
        hasher.push(EDGE);
        !is_known && self.set_flags(&|mut hasher| state.hash(&mut hasher))
    }

    /// Returns whether this call set a flag. If another thread was faster, that thread examines its own state.
    #[cold]
    fn set_flags(&self, hash: &dyn Fn(&mut dyn Hasher)) -> bool {
        let mut added = 0;
        let mut hasher = self.hasher(|flag| added += usize::from(!flag.swap(true, Relaxed)));
        hash(&mut hasher);
        hasher.push(EDGE);
        self.len.fetch_add(added, Relaxed);
        added > 0
    }

    #[inline]
    fn hasher<F: FnMut(&AtomicBool)>(&self, visit: F) -> ShapeHasher<'_, F> {
        // Many enums in a row have millions of combinations. Shorter shapes then bound the number of examinations, and
        // still notice a new discriminant.
        let writes_per_shape = match self.len.load(Relaxed) {
            ..3072 => 5,
            3072..4096 => 3,
            4096..5120 => 2,
            _ => 1,
        };
        ShapeHasher {
            flags: &self.flags,
            kinds: EDGE.into(),
            multiplier: 0x9e37_79b9_7f4a_7c15 << (64 - 8 * writes_per_shape),
            visit,
        }
    }
}

/// The kind that stands for the start and the end of a state.
const EDGE: u8 = 1;
const BYTES: u8 = 2;
/// A `usize` has three kinds, from this one on: for 0, for 1, and for more.
const FIRST_USIZE: u8 = 3;
/// Integers of other types have a kind for each size, from this one on.
const FIRST_INTEGER: u8 = 6;
const FIRST_DISCRIMINANT: u8 = 11;

/// A hasher that passes the flag of each shape to `visit`.
struct ShapeHasher<'a, F> {
    flags: &'a [AtomicBool; 1 << INDEX_BITS],
    /// The kinds of the latest writes, one in each byte.
    kinds: u64,
    /// Hashes a shape. Its trailing zeros shift the kinds that are too old out of the product.
    multiplier: u64,
    visit: F,
}

impl<F: FnMut(&AtomicBool)> ShapeHasher<'_, F> {
    #[inline(always)]
    fn push(&mut self, kind: u8) {
        self.kinds = self.kinds << 8 | u64::from(kind);
        let index = self.kinds.wrapping_mul(self.multiplier) >> (64 - INDEX_BITS);
        (self.visit)(&self.flags[index as usize]);
    }
}

macro_rules! push_size {
    ($($method:ident($integer:ty)),+) => {$(
        #[inline(always)]
        fn $method(&mut self, _: $integer) {
            self.push(FIRST_INTEGER + size_of::<$integer>().ilog2() as u8);
        }
    )+};
}

impl<F: FnMut(&AtomicBool)> Hasher for ShapeHasher<'_, F> {
    push_size! { write_u8(u8), write_u16(u16), write_u32(u32), write_u64(u64), write_u128(u128) }

    #[inline(always)]
    fn write_usize(&mut self, number: usize) {
        self.push(FIRST_USIZE + number.min(2) as u8);
    }

    #[inline(always)]
    fn write_isize(&mut self, discriminant: isize) {
        self.push(FIRST_DISCRIMINANT.wrapping_add(discriminant as u8));
    }

    #[inline(always)]
    fn write(&mut self, _: &[u8]) {
        self.push(BYTES);
    }

    fn finish(&self) -> u64 {
        0
    }
}
