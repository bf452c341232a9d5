//! A decoder for the header and the B-tree pages of redb's file format 3, as its design document specifies them.
//!
//! redb can only accept or reject a whole file. This decoder finds out which pages are intact. Each reference to a page
//! includes the page's checksum, so a page is verified before any of its content is used.

use std::ops::Range;

use xxhash_rust::xxh3::xxh3_128;

/// The version of redb's file format that this module decodes. It is the first byte of a commit slot.
pub(super) const VERSION: u8 = 3;

pub(super) const PAGE_SIZE: usize = 4096;

/// First bytes of every redb file.
pub(super) const MAGIC: [u8; 9] = *b"redb\x1a\x0a\xa9\x0d\x0a";

pub(super) const HEADER_SIZE: usize = 320;

/// The offset of the header's flags.
const FLAGS: usize = MAGIC.len();

/// The flag that selects the slot of the current commit.
const PRIMARY: u8 = 1;

/// The flag that says that the current commit was complete before it became current.
const TWO_PHASE_COMMIT: u8 = 4;

/// The positions of the two commit slots.
pub(super) const SLOTS: [Range<usize>; 2] = [64..192, 192..HEADER_SIZE];

/// The position of the page size, of the size of a region's header, and of the number of pages in a region.
const GEOMETRY: Range<usize> = 12..24;

const REGION_PAGES: u32 = 1 << 20;

const LEAF: u8 = 1;
const BRANCH: u8 = 2;

/// The first bytes of a file, which may be damaged.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Header(pub(super) [u8; HEADER_SIZE]);

/// An intact commit slot.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Commit {
    pub(super) slot: usize,
    transaction: u64,
    /// The root of the tree that maps table names to their [`Tree`]s.
    pub(super) tables: Option<PageRef>,
    /// Like `tables`, for the tables in which redb keeps track of free pages.
    pub(super) system_tables: Option<PageRef>,
}

impl Header {
    /// Returns the commit in a slot, unless the slot is damaged.
    pub(super) fn commit(&self, slot: usize) -> Option<Commit> {
        let (fields, checksum) = self.0[SLOTS[slot].clone()].split_last_chunk()?;
        (xxh3_128(fields) == u128::from_le_bytes(*checksum)).then_some(Commit {
            slot,
            transaction: u64::from_le_bytes(bytes_at(fields, 104)?),
            tables: PageRef::root(fields[1], &fields[8..]),
            system_tables: PageRef::root(fields[2], &fields[40..]),
        })
    }

    /// Returns the format version of an intact commit slot, if it is not [`VERSION`].
    pub(super) fn unknown_version(&self) -> Option<u8> {
        let intact = (0..SLOTS.len()).filter(|slot| self.commit(*slot).is_some());
        let mut versions = intact.map(|slot| self.0[SLOTS[slot].start]);
        versions.find(|version| *version != VERSION)
    }

    pub(super) fn primary_slot(&self) -> usize {
        usize::from(self.0[FLAGS] & PRIMARY)
    }

    /// Returns the latest commit whose slot is intact.
    pub(super) fn newest(&self) -> Option<Commit> {
        let primary = self.primary_slot();
        let commits = [1 - primary, primary].map(|slot| self.commit(slot));
        let commits = commits.into_iter().flatten();
        commits.max_by_key(|commit| commit.transaction)
    }

    /// Returns the commit before the newest one, unless its slot is damaged.
    pub(super) fn previous(&self) -> Option<Commit> {
        self.commit(1 - self.newest()?.slot)
    }

    /// Returns whether the flags show that the pages of the newest commit were synced successfully.
    pub(super) fn is_newest_synced(&self) -> bool {
        self.corrected().0[FLAGS] & TWO_PHASE_COMMIT != 0
    }

    /// Returns whether the slot of a complete commit is damaged, as opposed to torn by a crash.
    pub(super) fn has_lost_commit(&self) -> bool {
        let was_complete = self.0[FLAGS] & TWO_PHASE_COMMIT != 0;
        self.newest().is_none() || (was_complete && self.commit(self.primary_slot()).is_none())
    }

    /// Returns whether the fields that are equal in all files of concord are intact. No checksum covers them.
    pub(super) fn has_intact_constants(&self) -> bool {
        let geometry = [PAGE_SIZE as u32, 0, REGION_PAGES].map(u32::to_le_bytes);
        self.0.starts_with(&MAGIC) && self.0[GEOMETRY] == *geometry.as_flattened()
    }

    /// Returns the header with which redb opens the newest commit that is intact.
    ///
    /// No checksum covers the flags, and one flipped bit would otherwise restore the previous commit silently.
    pub(super) fn corrected(&self) -> Self {
        let mut corrected = self.clone();
        let primary = self.primary_slot();
        match self.newest() {
            // Without the second flag, redb falls back to the other commit if a crash tore this one.
            Some(newest) if newest.slot != primary => {
                corrected.0[FLAGS] = (self.0[FLAGS] ^ PRIMARY) & !TWO_PHASE_COMMIT;
            }
            Some(_) if self.commit(1 - primary).is_none() => {
                // redb would reject a damaged version number even in the unused slot.
                let slot = SLOTS[primary].clone();
                corrected.0.copy_within(slot, SLOTS[1 - primary].start);
            }
            _ => {}
        }
        corrected
    }
}

/// The location and the expected checksum of a page.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct PageRef {
    number: u64,
    checksum: u128,
}

impl PageRef {
    fn root(is_present: u8, bytes: &[u8]) -> Option<Self> {
        (is_present != 0).then_some(Self {
            number: u64::from_le_bytes(bytes_at(bytes, 0)?),
            checksum: u128::from_le_bytes(bytes_at(bytes, 8)?),
        })
    }

    /// Returns the page's position in the file.
    pub(super) fn bytes(self) -> Range<u64> {
        const MASK: u64 = REGION_PAGES as u64 - 1;
        let order = self.number >> 59;
        let index = self.number & (MASK >> order);
        let region = (self.number >> 20) & MASK;
        // The header takes the first page.
        let first = 1 + region * u64::from(REGION_PAGES) + (index << order);
        first * PAGE_SIZE as u64..(first + (1 << order)) * PAGE_SIZE as u64
    }
}

/// A B-tree: its root, and the sizes of its keys and values if these are fixed.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Tree {
    pub(super) root: Option<PageRef>,
    key_size: Option<usize>,
    value_size: Option<usize>,
}

/// The content of a verified page.
pub(super) enum Page<'a> {
    Leaf(Vec<(&'a [u8], &'a [u8])>),
    /// Each child but the last has the keys up to the one at its position.
    Branch {
        keys: Vec<&'a [u8]>,
        children: Vec<PageRef>,
    },
}

impl Tree {
    /// Returns the tree that maps table names to their definitions.
    pub(super) fn of_tables(root: Option<PageRef>) -> Self {
        Self {
            root,
            ..Self::default()
        }
    }

    /// Decodes the definition of a table.
    pub(super) fn of_table(definition: &[u8]) -> Option<Self> {
        let size = |at: usize| {
            let size = u32::from_le_bytes(bytes_at(definition, at + 1)?);
            Some((definition[at] != 0).then_some(size as usize))
        };
        Some(Self {
            key_size: size(42)?,
            value_size: size(47)?,
            root: PageRef::root(definition[9], &definition[10..]),
        })
    }

    /// Decodes a page of this tree. Returns `None` unless it has the expected checksum.
    pub(super) fn decode(self, expected: PageRef, page: &[u8]) -> Option<Page<'_>> {
        let count = usize::from(u16::from_le_bytes(bytes_at(page, 2)?));
        let (end, decoded) = match page[0] {
            LEAF => self.leaf(page, count)?,
            BRANCH => self.branch(page, count)?,
            _ => return None,
        };
        (xxh3_128(page.get(..end)?) == expected.checksum).then_some(decoded)
    }

    fn leaf(self, page: &[u8], count: usize) -> Option<(usize, Page<'_>)> {
        let value_ends = 4 + ends_size(self.key_size, count);
        let start = value_ends + ends_size(self.value_size, count);
        let (keys, start) = items(page, count, self.key_size, 4, start)?;
        let (values, end) = items(page, count, self.value_size, value_ends, start)?;
        Some((end, Page::Leaf(keys.into_iter().zip(values).collect())))
    }

    fn branch(self, page: &[u8], count: usize) -> Option<(usize, Page<'_>)> {
        let numbers = 8 + 16 * (count + 1);
        let key_ends = numbers + 8 * (count + 1);
        let start = key_ends + ends_size(self.key_size, count);
        let (keys, end) = items(page, count, self.key_size, key_ends, start)?;
        let children = (0..=count).map(|child| {
            Some(PageRef {
                number: u64::from_le_bytes(bytes_at(page, numbers + 8 * child)?),
                checksum: u128::from_le_bytes(bytes_at(page, 8 + 16 * child)?),
            })
        });
        let children = children.collect::<Option<_>>()?;
        Some((end, Page::Branch { keys, children }))
    }
}

/// Returns the value of `key` if the page looks like a leaf whose keys and values vary in size. No checksum is verified.
pub(super) fn unverified_value<'a>(page: &'a [u8], key: &[u8]) -> Option<&'a [u8]> {
    let count = usize::from(u16::from_le_bytes(bytes_at(page, 2)?));
    if page[0] != LEAF {
        return None;
    }
    let (_, Page::Leaf(records)) = Tree::default().leaf(page, count)? else {
        return None;
    };
    let record = records.into_iter().find(|record| record.0 == key);
    record.map(|(_, value)| value)
}

/// Returns the size of the array of end offsets, which items of a fixed size do not have.
fn ends_size(fixed_size: Option<usize>, count: usize) -> usize {
    fixed_size.map_or(4 * count, |_| 0)
}

/// Returns `count` consecutive items from offset `start` on, and their end. `ends` is the offset of their end offsets.
fn items(
    page: &[u8],
    count: usize,
    fixed_size: Option<usize>,
    ends: usize,
    mut start: usize,
) -> Option<(Vec<&[u8]>, usize)> {
    let mut items = Vec::new();
    for index in 0..count {
        let end = match fixed_size {
            Some(size) => start.checked_add(size)?,
            None => u32::from_le_bytes(bytes_at(page, ends + 4 * index)?) as usize,
        };
        items.push(page.get(start..end)?);
        start = end;
    }
    Some((items, start))
}

fn bytes_at<const N: usize>(bytes: &[u8], offset: usize) -> Option<[u8; N]> {
    bytes.get(offset..)?.first_chunk().copied()
}
