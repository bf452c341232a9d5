//! Seeded damage to the files of a store, as a failing disk causes it.

use std::fmt;
use std::fs::{self, File};
use std::io::{Seek as _, SeekFrom, Write as _};
use std::ops::Range;
use std::path::{Path, PathBuf};

use rand::distr::Alphanumeric;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

const SECTOR_SIZES: [usize; 2] = [512, 4096];

/// The granularity at which a file's bytes count as used or unused.
const BLOCK_SIZE: usize = 64;

/// A kind of damage.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Kind {
    FlipBit,
    ZeroSector,
    Truncate,
    /// Copies one sector over another.
    MisplaceSector,
}

impl Kind {
    pub const ALL: [Self; 4] = [
        Self::FlipBit,
        Self::ZeroSector,
        Self::Truncate,
        Self::MisplaceSector,
    ];
}

/// A change that was made to a file.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Damage {
    pub kind: Kind,
    pub file: PathBuf,
    /// The bytes that were overwritten or cut off.
    pub bytes: Range<usize>,
}

impl fmt::Display for Damage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = self.file.file_name().unwrap_or_default().display();
        write!(f, "{:?} at {:?} of {name}", self.kind, self.bytes)
    }
}

/// Damages a file, or one of the files in a directory. Returns `None` if no file has a byte other than zero.
///
/// The seed and the file's contents determine the damage, which always changes the file. The change is made in place,
/// so a process that has the file open reads it. Copies of damaged stores, `*.damaged.N`, are spared.
pub fn inflict(path: &Path, seed: u64) -> Option<Damage> {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut files = contents(path);
    files.retain(|(file, bytes)| !is_evidence(path, file) && is_used(bytes));
    // Small files matter as much as large ones, but have fewer distinct places.
    let (file, bytes) = files
        .choose_weighted(&mut rng, |(_, bytes)| bytes.len().isqrt())
        .ok()?;
    let used_blocks: Vec<usize> = (0..bytes.len())
        .step_by(BLOCK_SIZE)
        .filter(|start| is_used(&bytes[aligned(*start, BLOCK_SIZE, bytes.len())]))
        .collect();
    let mut kind = *Kind::ALL.choose(&mut rng)?;
    loop {
        let position = choose_position(&mut rng, &used_blocks, bytes.len());
        let size = *SECTOR_SIZES.choose(&mut rng)?;
        let sector = aligned(position, size, bytes.len());
        let (start, replacement) = match kind {
            Kind::FlipBit => {
                let mask = 1 << rng.random_range(0..8);
                (position, vec![bytes[position] ^ mask])
            }
            Kind::ZeroSector => (sector.start, vec![0; sector.len()]),
            Kind::Truncate => {
                let length = *[position, sector.start].choose(&mut rng)?;
                return Some(truncate(file, length..bytes.len()));
            }
            Kind::MisplaceSector => {
                let source = choose_position(&mut rng, &used_blocks, bytes.len());
                let mut source = bytes[aligned(source, size, bytes.len())].to_vec();
                source.resize(sector.len(), 0);
                (sector.start, source)
            }
        };
        if !bytes[start..].starts_with(&replacement) {
            return Some(overwrite(kind, file, start, &replacement));
        }
        // A file may have too few distinct sectors to misplace one.
        if rng.random_ratio(1, 16) {
            kind = Kind::FlipBit;
        }
    }
}

/// Returns the path and the bytes of a file, or of all files under a directory, ordered by path.
pub fn contents(path: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let Ok(entries) = fs::read_dir(path) else {
        return Vec::from_iter(fs::read(path).ok().map(|bytes| (path.to_owned(), bytes)));
    };
    let mut paths: Vec<_> = entries.flatten().map(|entry| entry.path()).collect();
    paths.sort();
    paths.iter().flat_map(|path| contents(path)).collect()
}

/// Returns whether a file under `root` belongs to a copy that a repair has kept.
pub fn is_evidence(root: &Path, file: &Path) -> bool {
    let relative = file.strip_prefix(root).unwrap_or(file);
    relative.to_string_lossy().contains(".damaged.")
}

fn is_used(bytes: &[u8]) -> bool {
    // Comparing slices is fast in unoptimized builds too.
    let zeros = [0; BLOCK_SIZE];
    let mut blocks = bytes.chunks(BLOCK_SIZE);
    blocks.any(|block| !zeros.starts_with(block))
}

/// Returns a position that is mostly in use, and otherwise in the header or anywhere.
fn choose_position(rng: &mut ChaCha8Rng, used_blocks: &[usize], length: usize) -> usize {
    let range = match rng.random_range(0..10) {
        0 => aligned(0, SECTOR_SIZES[0], length),
        1 => 0..length,
        _ => {
            let block = used_blocks.choose(rng).expect("the file is in use");
            aligned(*block, BLOCK_SIZE, length)
        }
    };
    rng.random_range(range)
}

/// Returns the aligned range of `size` bytes around `position`, within a file of `length` bytes.
fn aligned(position: usize, size: usize, length: usize) -> Range<usize> {
    let start = position - position % size;
    start..length.min(start + size)
}

fn open(file: &Path) -> File {
    let opened = File::options().write(true).open(file);
    opened.expect("the file is writable")
}

fn truncate(file: &Path, bytes: Range<usize>) -> Damage {
    let truncated = open(file).set_len(bytes.start as u64);
    truncated.expect("the file is writable");
    Damage {
        kind: Kind::Truncate,
        file: file.to_owned(),
        bytes,
    }
}

fn overwrite(kind: Kind, file: &Path, start: usize, replacement: &[u8]) -> Damage {
    let mut opened = open(file);
    let written = opened
        .seek(SeekFrom::Start(start as u64))
        .and_then(|_| opened.write_all(replacement));
    written.expect("the file is writable");
    Damage {
        kind,
        file: file.to_owned(),
        bytes: start..start + replacement.len(),
    }
}

/// Returns random letters and digits. Compression leaves them as they are, so a test can find them in a store's file.
pub fn incompressible(seed: usize, length: usize) -> String {
    let mut random = ChaCha8Rng::seed_from_u64(seed as u64);
    (0..length)
        .map(|_| char::from(random.sample(Alphanumeric)))
        .collect()
}
