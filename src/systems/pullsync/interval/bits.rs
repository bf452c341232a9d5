//! The dense form of an interval set: a bitmap over a window of numbers. A change only flips bits. Summary bitmaps let
//! searches skip full and empty words.

use std::{iter, ops};

use super::list::Range;

/// The number of bits in a word.
pub(super) const WORD: usize = u64::BITS as usize;

/// The maximum average number of words per range at which a set becomes a bitmap. A range in a list takes two words.
const DENSE: usize = 4;

/// The maximum average number of words per range at which a set stays a bitmap.
const SPARSE: usize = 2 * DENSE;

/// A set as a bitmap over a window of numbers.
#[derive(Clone)]
pub(super) struct Bits {
    /// The numbers in `floor..base` are members without having bits, so that a long first range takes no memory.
    floor: u64,
    /// The number that bit 0 represents, a multiple of [`WORD`].
    base: u64,
    words: Vec<u64>,
    /// One bit per word, set if the word is not empty.
    taken: Vec<u64>,
    /// One bit per word, set if the word is not full.
    lacking: Vec<u64>,
    /// The number of ranges.
    count: usize,
    /// The number of words that were written since the window was built.
    pub(super) changes: usize,
}

impl Bits {
    /// Returns an empty window for `count` ranges, from the range `first` to the number `last`, or `None` if they are
    /// too sparse. `start` is the set's start limit.
    pub(super) fn around(start: u64, first: Range, last: u64, count: usize) -> Option<Self> {
        let is_long = first.1 - first.0 > last - first.1;
        let from = if is_long { first.1 } else { first.0 };
        if (last - from) / WORD as u64 >= (DENSE * count) as u64 {
            return None;
        }
        // A window only grows upwards, so it begins with some room below.
        let from = from.saturating_sub((last - from) / 4).max(start);
        let base = from - from % WORD as u64;
        let mut bits = Self::empty(first.0.min(base), base);
        bits.resize((last - base) as usize / WORD + 1);
        Some(bits)
    }

    /// Returns the set of `floor..base` and of the bits of `words`, which begin at `base`. Returns `None` if there is no
    /// word, or a number lies outside `start..=u64::MAX`. O(words).
    pub(super) fn of(start: u64, floor: u64, base: u64, words: Vec<u64>) -> Option<Self> {
        let lowest_bit = u64::from(words.first()?.trailing_zeros()).min(WORD as u64 - 1);
        base.checked_add((WORD * words.len() - 1) as u64)?;
        if floor < base && floor < start || base + lowest_bit < start {
            return None;
        }
        let mut bits = Self::empty(floor, base);
        bits.words = words;
        bits.resize(bits.words.len());
        // This counts the ranges, and builds the summaries.
        bits.overlay(start, iter::empty());
        Some(bits)
    }

    fn empty(floor: u64, base: u64) -> Self {
        Self {
            floor,
            base,
            words: Vec::new(),
            taken: Vec::new(),
            lacking: Vec::new(),
            count: usize::from(floor < base),
            changes: 0,
        }
    }

    /// Returns the words that hold `from..=to`, which must lie in the window.
    pub(super) fn words(&self, from: u64, to: u64) -> &[u64] {
        &self.words[self.word_of(from)..=self.word_of(to)]
    }

    /// Adds the numbers from `start` on that `others` have in their windows and in this one. O(words).
    pub(super) fn overlay<'a>(&mut self, start: u64, others: impl Iterator<Item = &'a Self>) {
        for other in others {
            let (ours, theirs) = (self.shared(other), other.shared(self));
            let pairs = self.words[ours].iter_mut().zip(&other.words[theirs]);
            pairs.for_each(|(ours, theirs)| *ours |= theirs);
        }
        self.words[0] &= u64::MAX << start.saturating_sub(self.base);

        // A range begins at each member that follows a missing number.
        let firsts = |word: u64, carry: u64| (word & !(word << 1 | carry)).count_ones() as usize;
        let pairs = self.words.iter().zip(&self.words[1..]);
        let later = pairs.map(|(before, word)| firsts(*word, before >> (WORD - 1)));
        let carry = self.carry(0);
        self.count = carry as usize + firsts(self.words[0], carry) + later.sum::<usize>();
        for (at, words) in self.words.chunks(WORD).enumerate() {
            // The fold starts from `uniform`, so that the words beyond the window are marked as empty and not full.
            let marks = |uniform: u64| {
                let differing = words.iter().map(|word| u64::from(*word != uniform));
                differing.rfold(uniform, |marks, differs| marks << 1 | differs)
            };
            (self.taken[at], self.lacking[at]) = (marks(0), marks(u64::MAX));
        }
    }

    /// Returns whether both bitmaps have the same bits where their windows overlap.
    pub(super) fn agrees_with(&self, other: &Self) -> bool {
        self.words[self.shared(other)] == other.words[other.shared(self)]
    }

    /// Returns the first number of the window.
    pub(super) fn base(&self) -> u64 {
        self.base
    }

    /// Returns whether the changes since the window was built have paid for building another.
    pub(super) fn is_amortized(&self) -> bool {
        self.changes >= self.count / 8
    }

    /// Returns the number of ranges.
    pub(super) fn count(&self) -> usize {
        self.count
    }

    /// Counts the members, modulo 2^64. O(words).
    pub(super) fn size(&self) -> u64 {
        let ones = self.words.iter().map(|word| u64::from(word.count_ones()));
        (self.base - self.floor).wrapping_add(ones.sum())
    }

    /// Returns whether the ranges are too sparse for a bitmap.
    pub(super) fn is_sparse(&self) -> bool {
        self.words.len() > SPARSE * self.count
    }

    /// Returns the greatest member in the window.
    pub(super) fn last(&self) -> Option<u64> {
        let marks = self.taken.iter().rposition(|marks| *marks != 0)?;
        let at = marks * WORD + self.taken[marks].ilog2() as usize;
        Some(self.base + (at * WORD) as u64 + u64::from(self.words[at].ilog2()))
    }

    #[inline]
    pub(super) fn contains(&self, number: u64) -> bool {
        if number < self.base {
            return number >= self.floor;
        }
        let word = self.words.get(self.word_of(number));
        word.is_some_and(|word| word >> (number % WORD as u64) & 1 != 0)
    }

    /// Returns the ranges in ascending order. Numbers outside `from..=to` may be left out.
    #[inline]
    pub(super) fn runs(&self, from: u64, to: u64) -> Runs<'_> {
        let words = self.words.get(..=self.word_of(to)).unwrap_or(&self.words);
        let (read, offset, edges, carry) = if from.max(self.floor) < self.base {
            // The numbers below the window act as a word before the first, with one edge.
            (0, self.floor, 1, 1)
        } else {
            let (at, from) = (self.word_of(from), from.max(self.base));
            let bit = from % WORD as u64;
            let word = words.get(at).map_or(0, |word| word >> bit << bit);
            (at + 1, from - bit, word ^ word << 1, word >> (WORD - 1))
        };
        Runs {
            bits: self,
            words,
            read,
            offset,
            edges,
            carry,
        }
    }

    /// Adds `from..=to`, and returns how many numbers are new. Returns `None`, and changes nothing, if the range begins
    /// too low or would make the window sparse.
    #[inline]
    pub(super) fn add(&mut self, from: u64, to: u64) -> Option<u64> {
        if from < self.floor {
            return None;
        }
        let Some(last) = to.checked_sub(self.base) else {
            return Some(0);
        };
        if self.word_of(to) == self.words.len() {
            if last / WORD as u64 >= (SPARSE * self.count) as u64 {
                return None;
            }
            self.resize(last as usize / WORD + 1);
        }
        Some(self.fill(from.saturating_sub(self.base), last, true))
    }

    /// Removes `from..=to`, and returns how many numbers that were. Returns `None`, and changes nothing, if some of
    /// them have no bits.
    pub(super) fn remove(&mut self, from: u64, to: u64) -> Option<u64> {
        if from.max(self.floor) < self.base && to >= self.floor {
            return None;
        }
        if to < self.base || self.word_of(from) == self.words.len() {
            return Some(0);
        }
        let last = (to - self.base).min((WORD * self.words.len() - 1) as u64);
        Some(self.fill(from.saturating_sub(self.base), last, false))
    }

    /// Sets the bits `first..=last` to `value`, and returns how many have changed.
    #[inline(always)]
    fn fill(&mut self, first: u64, last: u64, value: bool) -> u64 {
        let (first, last) = (first as usize, last as usize);
        let (mut at, end) = (first / WORD, last / WORD);
        let mut mask = u64::MAX << (first % WORD);
        let mut changed = 0;
        while at < end {
            changed += self.fill_word(at, mask, value);
            mask = u64::MAX;
            at = self.skip(at + 1, end, value);
        }
        mask &= u64::MAX >> (WORD - 1 - last % WORD);
        changed + self.fill_word(end, mask, value)
    }

    /// Sets the bits of `mask` in one word to `value`, and returns how many have changed.
    #[inline(always)]
    fn fill_word(&mut self, at: usize, mask: u64, value: bool) -> u64 {
        let old = self.words[at];
        let new = if value { old | mask } else { old & !mask };
        self.words[at] = new;
        self.changes = self.changes.saturating_add(1);
        let mark = |marks: &mut [u64], is_set: bool| {
            let marks = &mut marks[at / WORD];
            *marks = *marks & !(1 << (at % WORD)) | u64::from(is_set) << (at % WORD);
        };
        mark(&mut self.taken, new != 0);
        mark(&mut self.lacking, new != u64::MAX);

        // A set has as many ranges as it has members, less its pairs of adjacent members.
        let carry = self.carry(at);
        let pairs = |word: u64| word & (word << 1 | carry);
        let next = self.words.get(at + 1).map_or(0, |next| next & 1);
        let last_pair = (old ^ new) >> (WORD - 1) & next;
        let pairs = (pairs(old) ^ pairs(new)).count_ones() as usize + last_pair as usize;
        let members = (old ^ new).count_ones() as usize;
        self.count = if value {
            self.count + members - pairs
        } else {
            self.count + pairs - members
        };
        members as u64
    }

    /// Returns the first word in `at..end` whose bits do not all equal `value`, or else `end`.
    #[inline]
    fn skip(&self, mut at: usize, end: usize, value: bool) -> usize {
        let marks = if value { &self.lacking } else { &self.taken };
        while at < end {
            match marks[at / WORD] >> (at % WORD) {
                0 => at = (at / WORD + 1) * WORD,
                rest => return end.min(at + rest.trailing_zeros() as usize),
            }
        }
        end
    }

    /// Returns the bit of the number just before a word.
    #[inline]
    fn carry(&self, at: usize) -> u64 {
        match at.checked_sub(1) {
            Some(before) => self.words[before] >> (WORD - 1),
            None => u64::from(self.floor < self.base),
        }
    }

    /// Returns the index of a number's word: 0 below the window, and the number of words above it.
    #[inline]
    fn word_of(&self, number: u64) -> usize {
        let at = number.saturating_sub(self.base) / WORD as u64;
        at.min(self.words.len() as u64) as usize
    }

    /// Returns the indices of the words that are also in the window of `other`.
    fn shared(&self, other: &Self) -> ops::Range<usize> {
        let first = self.word_of(other.base);
        let theirs = other.words.len() - other.word_of(self.base);
        first..self.words.len().min(first + theirs)
    }

    fn resize(&mut self, words: usize) {
        self.words.resize(words, 0);
        let marks = words.div_ceil(WORD);
        self.taken.resize(marks, 0);
        self.lacking.resize(marks, u64::MAX);
    }

    /// Checks that the summary bitmaps match the words.
    #[cfg(test)]
    pub(super) fn is_marked(&self) -> bool {
        self.words.iter().enumerate().all(|(at, word)| {
            let mark = |marks: &[u64]| marks[at / WORD] >> (at % WORD) & 1 != 0;
            (mark(&self.taken), mark(&self.lacking)) == (*word != 0, *word != u64::MAX)
        })
    }
}

/// An iterator over the ranges of a bitmap. It visits the *edges*: the bits that differ from the bit before them.
#[derive(Clone)]
pub(super) struct Runs<'a> {
    bits: &'a Bits,
    /// The words up to the last one of interest.
    words: &'a [u64],
    /// The index of the word after the current one.
    read: usize,
    /// The number that bit 0 of the current word represents.
    offset: u64,
    /// The edges in the current word that are still to come.
    edges: u64,
    /// The last bit of the current word.
    carry: u64,
}

impl Runs<'_> {
    #[inline(always)]
    fn next_edge(&mut self) -> Option<u64> {
        while self.edges == 0 {
            let word = *self.words.get(self.read)?;
            self.offset = self.bits.base + (WORD * self.read) as u64;
            self.edges = word ^ (word << 1 | self.carry);
            self.carry = word >> (WORD - 1);
            self.read += 1;
            if self.edges == 0 {
                self.read = self.bits.skip(self.read, self.words.len(), word != 0);
            }
        }
        let edge = self.offset + u64::from(self.edges.trailing_zeros());
        self.edges &= self.edges - 1;
        Some(edge)
    }
}

impl Iterator for Runs<'_> {
    type Item = Range;

    #[inline(always)]
    fn next(&mut self) -> Option<Range> {
        let from = self.next_edge()?;
        let to = match self.next_edge() {
            Some(behind) => behind - 1,
            None => self.bits.base + (WORD * self.words.len() - 1) as u64,
        };
        Some((from, to))
    }
}
