//! The dense form of an interval set: a bitmap over a window of numbers. Adding a range only sets bits. Summary bitmaps
//! let searches skip full and empty words.

use std::iter;

use super::list::Range;

/// The number of bits in a word.
const WORD: usize = u64::BITS as usize;

/// The maximum average number of words per range at which a set becomes a bitmap. A range in a list takes two words.
const DENSE: usize = 4;

/// The maximum average number of words per range at which a set stays a bitmap.
const SPARSE: usize = 2 * DENSE;

/// An interval set as a bitmap over a window of numbers. All numbers from the start limit to the window are members.
#[derive(Clone)]
pub(super) struct Bits {
    /// The set's start limit, below which numbers are ignored.
    start: u64,
    /// The number that bit 0 represents, a multiple of [`WORD`]. If it is above the start limit, it is in the set.
    base: u64,
    /// The bitmap. Its last word is nonzero.
    words: Vec<u64>,
    /// One bit per word, set if the word is not empty.
    taken: Vec<u64>,
    /// One bit per word, set if the word is not full.
    lacking: Vec<u64>,
    /// The number of ranges.
    count: usize,
}

impl Bits {
    /// Returns a zeroed bitmap sized for `count` ranges from `first` to `last`, or `None` if they are too sparse.
    pub(super) fn around(start: u64, [first, last]: [Range; 2], count: usize) -> Option<Self> {
        let from = if first.0 == start { first.1 } else { start };
        let base = from - from % WORD as u64;
        let words = (last.1 - base) / WORD as u64 + 1;
        if words > (DENSE * count) as u64 {
            return None;
        }
        let mut bits = Self {
            start,
            base,
            words: Vec::new(),
            taken: Vec::new(),
            lacking: Vec::new(),
            count: usize::from(base > start),
        };
        bits.resize(words as usize);
        Some(bits)
    }

    fn resize(&mut self, words: usize) {
        self.words.resize(words, 0);
        let marks = words.div_ceil(WORD);
        self.taken.resize(marks, 0);
        self.lacking.resize(marks, u64::MAX);
    }

    /// Checks that the range count and the summary bitmaps match the bitmap.
    #[cfg(test)]
    pub(super) fn held(&self) -> Result<(), String> {
        let mut marked = self.clone();
        marked.mark_all();
        let is_marked = (&marked.taken, &marked.lacking) == (&self.taken, &self.lacking);
        let count = self.ranges().count();
        let is_counted = count == self.count && count == marked.count;
        if !is_marked || !is_counted || self.is_sparse() || self.words.last() == Some(&0) {
            let (words, counted) = (self.words.len(), self.count);
            return Err(format!(
                "{words} words, {counted} ranges counted, {count} found"
            ));
        }
        Ok(())
    }

    /// Returns the number of ranges.
    pub(super) fn count(&self) -> usize {
        self.count
    }

    /// Returns whether the ranges are too sparse for a bitmap.
    pub(super) fn is_sparse(&self) -> bool {
        self.words.len() > SPARSE * self.count
    }

    /// Returns the end of the last range.
    pub(super) fn last(&self) -> u64 {
        let behind = self.words.last().map_or(0, |word| word.leading_zeros());
        self.base + (WORD * self.words.len() - 1) as u64 - u64::from(behind)
    }

    pub(super) fn contains(&self, number: u64) -> bool {
        match number.checked_sub(self.base) {
            Some(at) if at / (WORD as u64) < self.words.len() as u64 => self.has(at as usize),
            Some(_) => false,
            None => number >= self.start,
        }
    }

    /// Returns the first gap at or above `from`, which must be at least the start limit.
    pub(super) fn gap(&self, from: u64) -> Option<(u64, Option<u64>)> {
        let at = from.saturating_sub(self.base);
        if at / WORD as u64 >= self.words.len() as u64 {
            return Some((from, None));
        }
        let missing = self.missing(at as usize);
        // There is no gap if the window ends at `u64::MAX`.
        let start = self.base.checked_add(missing as u64)?;
        let behind = self.present(missing);
        Some((start, behind.map(|behind| self.base + behind as u64 - 1)))
    }

    /// Returns the ranges in ascending order.
    pub(super) fn ranges(&self) -> impl Iterator<Item = Range> + '_ {
        let mut behind = 0;
        iter::from_fn(move || {
            let first = self.present(behind)?;
            behind = self.missing(first);
            let from = match first {
                0 => self.start,
                _ => self.base + first as u64,
            };
            Some((from, self.base + (behind - 1) as u64))
        })
    }

    /// Adds `from..=to`, which must not be below the start limit. Returns false, and changes nothing, if the window
    /// would become sparse. O(1) for a short range, otherwise linear in the words filled.
    pub(super) fn add(&mut self, from: u64, to: u64) -> bool {
        let Some(last) = to.checked_sub(self.base) else {
            return true;
        };
        if !self.reach(last / WORD as u64 + 1, self.count) {
            return false;
        }
        let (first, last) = (from.saturating_sub(self.base) as usize, last as usize);
        if last - first < WORD - 2 {
            self.add_short(first, last);
        } else {
            self.add_long(first, last);
        }
        true
    }

    /// Adds the numbers of `other` from the start limit on. Returns false, and changes nothing, if the window would
    /// become sparse. O(words).
    pub(super) fn merge(&mut self, other: &Self) -> bool {
        let word = WORD as u64;
        let skipped = (self.base.saturating_sub(other.base) / word) as usize;
        let others = other.words.get(skipped..).unwrap_or_default();
        let at = other.base.saturating_sub(self.base) / word;
        let count = self.count + other.count;
        if !others.is_empty() && !self.reach(at + others.len() as u64, count) {
            return false;
        }
        // Add the part of `other` between its start limit and its window.
        if other.base > other.start.max(self.start) {
            self.add(other.start.max(self.start), other.base - 1);
        }
        let own = self.words.iter_mut().skip(at as usize);
        own.zip(others).for_each(|(own, other)| *own |= other);
        if let Some(below) = self.start.checked_sub(self.base) {
            self.words[0] &= u64::MAX << below;
        }
        self.mark_all();
        true
    }

    /// Grows the window to at least `words` words. Returns false if that would be sparse for `count` ranges.
    #[inline]
    fn reach(&mut self, words: u64, count: usize) -> bool {
        if words > self.words.len() as u64 {
            if words > (SPARSE * count) as u64 {
                return false;
            }
            self.resize(words as usize);
        }
        true
    }

    /// Adds a range shorter than a word. Branch-free, because the existing bits are unpredictable.
    fn add_short(&mut self, first: usize, last: usize) {
        let added = !(u64::MAX << (last - first + 1));
        let (at, shift) = (first / WORD, first % WORD);
        let next = self.words.get(at + 1).copied().unwrap_or(0);
        // The existing bits of the range and of the number after it.
        let held = self.words[at] >> shift | next << 1 << (WORD - 1 - shift);
        let held = held & (added << 1 | 1);
        let before = u64::from(self.has_before(first));
        let starts = held & !(held << 1 | before);
        self.count = self.count + 1 - before as usize - starts.count_ones() as usize;
        self.fill(at, added << shift);
        let rest = added >> 1 >> (WORD - 1 - shift);
        if rest != 0 {
            self.fill(at + 1, rest);
        }
    }

    /// Adds a range of any length, gap by gap.
    fn add_long(&mut self, first: usize, last: usize) {
        let mut from = self.missing(first);
        while from <= last {
            let behind = self.present(from);
            let to = behind.map_or(last, |behind| last.min(behind - 1));
            let touched = [self.has_before(from), behind == Some(to + 1)];
            self.count = self.count + 1 - touched.map(usize::from).iter().sum::<usize>();
            for at in from / WORD..=to / WORD {
                let above = u64::MAX << from.saturating_sub(at * WORD);
                let below = u64::MAX >> ((at + 1) * WORD - 1).saturating_sub(to);
                self.fill(at, above & below);
            }
            from = self.missing(to);
        }
    }

    #[inline]
    fn fill(&mut self, at: usize, bits: u64) {
        self.words[at] |= bits;
        self.taken[at / WORD] |= 1 << (at % WORD);
        if self.words[at] == u64::MAX {
            self.lacking[at / WORD] &= !(1 << (at % WORD));
        }
    }

    /// Recomputes the range count and the summary bitmaps.
    fn mark_all(&mut self) {
        let mut count = usize::from(self.base > self.start);
        let mut before = count as u64;
        let marks = self.taken.iter_mut().zip(&mut self.lacking);
        for (words, (taken, lacking)) in self.words.chunks(WORD).zip(marks) {
            (*taken, *lacking) = (0, u64::MAX);
            for (at, word) in words.iter().enumerate() {
                count += (word & !(word << 1 | before)).count_ones() as usize;
                before = word >> (WORD - 1);
                *taken |= u64::from(*word != 0) << at;
                *lacking ^= u64::from(*word == u64::MAX) << at;
            }
        }
        self.count = count;
    }

    #[inline]
    fn has(&self, at: usize) -> bool {
        self.words[at / WORD] >> (at % WORD) & 1 != 0
    }

    #[inline]
    fn has_before(&self, at: usize) -> bool {
        match at.checked_sub(1) {
            Some(before) => self.has(before),
            None => self.base > self.start,
        }
    }

    /// Returns the first set bit at or after `at`.
    #[inline]
    fn present(&self, at: usize) -> Option<usize> {
        let rest = self.words.get(at / WORD)? >> (at % WORD);
        if rest != 0 {
            return Some(at + rest.trailing_zeros() as usize);
        }
        let word = first_mark(&self.taken, at / WORD + 1)?;
        Some(word * WORD + self.words[word].trailing_zeros() as usize)
    }

    /// Returns the first unset bit at or after `at`. All bits beyond the window are unset.
    #[inline]
    fn missing(&self, at: usize) -> usize {
        let rest = !self.words[at / WORD] >> (at % WORD);
        if rest != 0 {
            return at + rest.trailing_zeros() as usize;
        }
        let word = first_mark(&self.lacking, at / WORD + 1).unwrap_or(self.words.len());
        let word_there = self.words.get(word).copied().unwrap_or(0);
        word * WORD + word_there.trailing_ones() as usize
    }
}

/// Returns the first set bit of a summary bitmap at or after `at`.
fn first_mark(marks: &[u64], at: usize) -> Option<usize> {
    let rest = marks.get(at / WORD)? >> (at % WORD);
    if rest != 0 {
        return Some(at + rest.trailing_zeros() as usize);
    }
    let behind = at / WORD + 1;
    let further = marks[behind..].iter().position(|marks| *marks != 0)?;
    let word = behind + further;
    Some(word * WORD + marks[word].trailing_zeros() as usize)
}
