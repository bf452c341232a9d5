//! Tests of damage detection, salvage and rebuilding, on files with tables of every layout.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};

use redb::backends::InMemoryBackend;
use redb::{
    Durability, ReadTransaction, ReadableTable as _, StorageBackend as _, TableDefinition,
    TableHandle as _, WriteTransaction,
};
use tempfile::TempDir;
use xxhash_rust::xxh3::xxh3_128;

use super::deferred::DeferredWrites;
use super::file::{self, Kind, begin};
use super::monitor::Monitor;
use super::pages::{HEADER_SIZE, Header, PAGE_SIZE, SLOTS, Tree};
use super::rebuild::rebuild;
use super::salvage::{Gap, Salvage};
use super::schema::Flaw;
use crate::error::Error;
use crate::integrity::verify;

const TEXTS: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("texts");
const NUMBERS: TableDefinition<'_, u64, u64> = TableDefinition::new("numbers");

/// The number of records in each table, enough for branch pages.
const RECORDS: u64 = 400;

type Texts = BTreeMap<Vec<u8>, Vec<u8>>;

/// A kind of file without a cache, so that every read reaches the disk.
struct Sample;

impl Kind for Sample {
    type Opened = (Texts, Vec<(u64, u64)>);

    fn format(&self) -> String {
        "concord/1 sample".to_owned()
    }

    fn cache(&self) -> usize {
        0
    }

    fn make(&self, to: &WriteTransaction) -> Result<(), redb::Error> {
        to.open_table(TEXTS)?;
        to.open_table(NUMBERS)?;
        Ok(())
    }

    fn read(&self, from: &ReadTransaction) -> Result<Self::Opened, Flaw> {
        let (mut texts, mut numbers) = Self::Opened::default();
        for record in from.open_table(TEXTS)?.iter()? {
            let (key, value) = record?;
            texts.insert(key.value().to_vec(), value.value().to_vec());
        }
        for record in from.open_table(NUMBERS)?.iter()? {
            let (key, value) = record?;
            numbers.push((key.value(), value.value()));
        }
        Ok((texts, numbers))
    }
}

fn write(redb: &redb::Database, numbers: std::ops::Range<u64>) {
    let transaction = begin(redb, Durability::Immediate).expect("a transaction");
    let mut texts = transaction.open_table(TEXTS).expect("a table");
    let mut squares = transaction.open_table(NUMBERS).expect("a table");
    for number in numbers {
        // Some values span several pages.
        let len = if number % 100 == 7 { 9000 } else { 40 };
        let key = format!("key {number:04}");
        let value = vec![number as u8 | 1; len];
        texts.insert(key.as_bytes(), &*value).expect("room");
        squares.insert(number, number * number).expect("room");
    }
    drop((texts, squares));
    transaction.commit().expect("the disk works");
}

struct Fixture {
    _folder: TempDir,
    path: PathBuf,
    /// The file as a kill after its last commit leaves it.
    bytes: Vec<u8>,
    content: <Sample as Kind>::Opened,
}

/// Returns a stored file, and the database that still has it open.
fn open_fixture() -> (Fixture, file::Opened<<Sample as Kind>::Opened>) {
    let folder = tempfile::tempdir().expect("a directory");
    let path = folder.path().join("store");
    let opened = file::open(&path, &Sample).expect("a new file");
    write(&opened.redb, 0..RECORDS - 1);
    write(&opened.redb, RECORDS - 1..RECORDS);
    let fixture = Fixture {
        bytes: fs::read(&path).expect("a file"),
        content: file::read("store", &opened.redb, &Sample).expect("an intact file"),
        path,
        _folder: folder,
    };
    (fixture, opened)
}

fn overwrite(path: &Path, offset: usize, bytes: &[u8]) {
    let mut file = File::options().write(true).open(path).expect("a file");
    file.seek(SeekFrom::Start(offset as u64))
        .expect("an offset");
    file.write_all(bytes).expect("room");
}

impl Fixture {
    fn closed() -> Self {
        open_fixture().0
    }

    /// Stores the file with some bits flipped, and returns its bytes.
    fn flip(&self, offset: usize, bits: u8) -> Vec<u8> {
        let mut bytes = self.bytes.clone();
        bytes[offset] ^= bits;
        fs::write(&self.path, &bytes).expect("room");
        bytes
    }

    /// Returns an offset near the start of each page that was ever written.
    fn page_offsets(&self) -> impl Iterator<Item = usize> {
        let offsets = (PAGE_SIZE..self.bytes.len()).step_by(PAGE_SIZE);
        offsets
            .filter(|offset| self.bytes[*offset] != 0)
            .map(|offset| offset + 9)
    }

    fn offset_of(&self, text: &[u8]) -> usize {
        let mut windows = self.bytes.windows(text.len());
        windows
            .position(|found| found == text)
            .expect("a stored text")
    }

    /// Rebuilds the file, and returns the gaps of the table of texts and the events.
    fn rebuild(&self, refusal: Option<&str>) -> Result<(Vec<Gap>, Vec<String>), Error> {
        let cause = file::open(&self.path, &Sample).err().expect("a refusal");
        let events = RefCell::new(Vec::new());
        let mut gaps = Vec::new();
        rebuild(
            &self.path,
            &Sample,
            cause,
            &|event| events.borrow_mut().push(event.to_string()),
            &mut |old, to| {
                gaps = old.copy(TEXTS, to)?;
                old.copy(NUMBERS, to)?;
                refusal.map_or(Ok(()), |reason| Err(Flaw::Record(reason.to_owned())))
            },
        )?;
        Ok((gaps, events.into_inner()))
    }

    fn files(&self) -> usize {
        fs::read_dir(file::folder_of(&self.path))
            .expect("a directory")
            .count()
    }
}

fn is_in_gap(gaps: &[Gap], key: &[u8]) -> bool {
    gaps.iter().any(|gap| {
        gap.after.as_deref().is_none_or(|after| after < key)
            && gap.before.as_deref().is_none_or(|before| key < before)
    })
}

#[test]
#[ignore = "long"]
fn flipped_header_bit_is_harmless_or_refused() {
    let fixture = Fixture::closed();
    let mut refused = 0;
    for offset in 0..HEADER_SIZE {
        // The slots have checksums, so one bit of each byte stands for all.
        for bit in if offset < 32 { 0..8 } else { 0..1 } {
            let bytes = fixture.flip(offset, 1 << bit);
            let verdict = verify(&fixture.path).expect("a verdict");
            match file::open(&fixture.path, &Sample) {
                Ok(opened) => {
                    assert!(opened.data == fixture.content, "byte {offset}, bit {bit}");
                    assert_eq!(verdict.damages, []);
                }
                Err(Error::Damaged { .. } | Error::NotADatabase { .. }) => {
                    assert!(fs::read(&fixture.path).expect("a file") == bytes);
                    assert_ne!(verdict.damages, []);
                    refused += 1;
                }
                Err(error) => panic!("byte {offset}, bit {bit}: {error}"),
            }
        }
    }
    assert!(refused >= SLOTS[0].len());
}

#[test]
fn salvage_returns_each_record_or_a_gap_around_it() {
    let fixture = Fixture::closed();
    let mut partial_losses = 0;
    for offset in fixture.page_offsets() {
        fixture.flip(offset, 16);
        let salvage = Salvage::open_shared(&fixture.path).expect("a database");
        let mut intact = Texts::new();
        let visited = salvage.visit(TEXTS.name(), &mut |key, value| {
            assert_eq!(fixture.content.0[key], value);
            intact
                .insert(key.to_vec(), value.to_vec())
                .map_or(Ok(()), Err)
        });
        let gaps = visited.expect("no key is visited twice");
        for key in fixture.content.0.keys() {
            assert_ne!(
                intact.contains_key(key),
                is_in_gap(&gaps, key),
                "byte {offset}"
            );
        }
        partial_losses += usize::from(!gaps.is_empty() && !intact.is_empty());
        let (_, damages) = salvage.survey();
        drop(salvage);
        assert_eq!(
            file::open(&fixture.path, &Sample).is_ok(),
            damages.is_empty()
        );
        assert!(
            damages
                .iter()
                .all(|damage| damage.bytes.contains(&(offset as u64)))
        );
    }
    assert!(partial_losses >= 10);
}

#[test]
fn open_database_detects_damaged_misplaced_and_missing_pages() {
    type Injection = fn(&Fixture, usize);
    let injections: [Injection; 4] = [
        |fixture, offset| overwrite(&fixture.path, offset, b"K"),
        |fixture, offset| overwrite(&fixture.path, offset / 512 * 512, &[0; 512]),
        |fixture, offset| {
            let other = fixture.offset_of(b"key 0020key 0021") / PAGE_SIZE * PAGE_SIZE;
            let page = &fixture.bytes[other..other + PAGE_SIZE];
            overwrite(&fixture.path, offset / PAGE_SIZE * PAGE_SIZE, page);
        },
        |fixture, offset| fs::write(&fixture.path, &fixture.bytes[..offset]).expect("room"),
    ];
    for inject in injections {
        let (fixture, opened) = open_fixture();
        let (sender, reports) = std::sync::mpsc::channel();
        let report = move |damage: &_| sender.send(Clone::clone(damage)).expect("a receiver");
        opened.monitor.on_damage(report);
        inject(&fixture, fixture.offset_of(b"key 0250key 0251"));
        for _ in 0..2 {
            let read = file::read("store", &opened.redb, &Sample);
            assert!(matches!(read, Err(Error::Damaged { .. })));
        }
        assert_eq!(reports.try_iter().count(), 1);
    }
}

#[test]
fn open_database_detects_a_lost_write() {
    let (fixture, opened) = open_fixture();
    write(&opened.redb, RECORDS..RECORDS + 1);
    overwrite(&fixture.path, PAGE_SIZE, &fixture.bytes[PAGE_SIZE..]);
    assert!(file::read("store", &opened.redb, &Sample).is_err());
    assert!(opened.monitor.damage().is_some());
}

#[test]
fn discarded_commit_is_reported() {
    let (fixture, opened) = open_fixture();
    write(&opened.redb, RECORDS..RECORDS + 1);
    let later = fs::read(&fixture.path).expect("a file");
    drop(opened);
    let reopened = file::open(&fixture.path, &Sample).expect("an intact file");
    assert_eq!(reopened.monitor.torn_tail(), None);
    drop(reopened);
    // Of the last commit, only its slot reached the disk.
    fs::write(&fixture.path, &fixture.bytes).expect("room");
    overwrite(
        &fixture.path,
        SLOTS[0].start,
        &later[SLOTS[0].start..HEADER_SIZE],
    );
    let verdict = verify(&fixture.path).expect("a verdict");
    assert!(verdict.torn_tail.is_some(), "{verdict:?}");
    assert_eq!(
        (verdict.records, verdict.damages),
        (2 * RECORDS + 1, vec![])
    );
    let reopened = file::open(&fixture.path, &Sample).expect("the previous commit");
    assert!(reopened.data == fixture.content);
    assert!(reopened.monitor.torn_tail().is_some());
}

#[test]
fn rebuild_keeps_intact_records_and_the_damaged_file() {
    let fixture = Fixture::closed();
    let interrupted = fixture.path.with_file_name(".concord-rebuild-store");
    fs::write(interrupted, "left by a crash").expect("room");
    for number in 1..3 {
        let damaged = fixture.flip(fixture.offset_of(b"key 0250key 0251"), number);
        let (gaps, events) = fixture.rebuild(None).expect("a repair");
        assert!(
            events[0].contains("table \"texts\" between \"key 02"),
            "{events:?}"
        );
        let evidence = fixture.path.with_extension(format!("damaged.{number}"));
        assert!(fs::read(evidence).expect("the evidence") == damaged);
        let mut expected = fixture.content.clone();
        expected.0.retain(|key, _| !is_in_gap(&gaps, key));
        assert!(
            file::open(&fixture.path, &Sample)
                .expect("an intact file")
                .data
                == expected
        );
    }
    assert_eq!(fixture.files(), 3);
}

#[test]
fn refused_rebuild_changes_nothing() {
    let fixture = Fixture::closed();
    let damaged = fixture.flip(fixture.offset_of(b"key 0250key 0251"), 1);
    let refusal = fixture
        .rebuild(Some("no peer has it"))
        .expect_err("a refusal");
    assert!(refusal.to_string().contains("no peer has it"));
    assert!(fs::read(&fixture.path).expect("a file") == damaged);
    assert_eq!(fixture.files(), 1);
}

#[test]
fn rebuild_never_replaces_a_foreign_file() {
    let fixture = Fixture::closed();
    for content in [&b""[..], b"re", b"notes", &[7; 4 * PAGE_SIZE]] {
        fs::write(&fixture.path, content).expect("room");
        assert!(matches!(
            fixture.rebuild(None),
            Err(Error::NotADatabase { .. })
        ));
        assert_eq!(fs::read(&fixture.path).expect("a file"), content);
    }
}

/// NFS grants an exclusive lock only on a descriptor that is open for writing.
#[cfg(target_os = "linux")]
#[test]
fn rebuild_locks_a_descriptor_that_is_open_for_writing() {
    let fixture = Fixture::closed();
    fixture.flip(0, 1);
    let path = fixture.path.canonicalize().expect("a file");
    let cause = file::open(&path, &Sample).err().expect("a refusal");
    let mut access_modes = Vec::new();
    let rebuilt = rebuild(&path, &Sample, cause, &|_| {}, &mut |_, _| {
        assert!(matches!(
            Salvage::open_shared(&path),
            Err(Error::InUse { .. })
        ));
        for entry in fs::read_dir("/proc/self/fd").expect("procfs").flatten() {
            if fs::read_link(entry.path()).is_ok_and(|target| target == path) {
                let info = Path::new("/proc/self/fdinfo").join(entry.file_name());
                let info = fs::read_to_string(info).expect("procfs");
                let flags = info.lines().find_map(|line| line.strip_prefix("flags:"));
                let flags = u32::from_str_radix(flags.expect("flags").trim(), 8).expect("octal");
                access_modes.push(flags & rustix::fs::OFlags::RWMODE.bits());
            }
        }
        Ok(())
    });
    rebuilt.expect("a repair");
    assert_eq!(access_modes, [rustix::fs::OFlags::RDWR.bits()]);
}

/// Returns a file in which one commit slot is intact, but has the given format version.
fn with_version(file: &[u8], slot: usize, version: u8) -> Vec<u8> {
    let mut bytes = file.to_vec();
    let (fields, checksum) = bytes[SLOTS[slot].clone()]
        .split_last_chunk_mut()
        .expect("a slot");
    fields[0] = version;
    *checksum = xxh3_128(fields).to_le_bytes();
    bytes
}

#[test]
fn unknown_page_format_is_refused_and_never_repaired() {
    let fixture = Fixture::closed();
    for (slot, version) in [(0, 2), (1, 2), (0, 4), (1, 4)] {
        // The magic number, the page size, and padding.
        for damaged in [0, 13, 10] {
            let mut bytes = with_version(&fixture.bytes, slot, version);
            bytes[damaged] ^= 1;
            fs::write(&fixture.path, &bytes).expect("room");
            let mut refusals = vec![
                fixture.rebuild(None).expect_err("a refusal").to_string(),
                verify(&fixture.path).expect_err("no verdict").to_string(),
            ];
            if damaged > 0 {
                refusals.extend(
                    file::open(&fixture.path, &Sample)
                        .err()
                        .map(|it| it.to_string()),
                );
            }
            let expected = format!("holds redb file format {version}, expected redb file format 3");
            for refusal in refusals {
                assert!(refusal.contains(&expected), "{refusal}");
            }
            assert!(fs::read(&fixture.path).expect("a file") == bytes);
            assert_eq!(fixture.files(), 1);
        }
    }
}

#[test]
fn header_of_an_unknown_page_format_is_not_written() {
    let header = &Fixture::closed().bytes[..HEADER_SIZE];
    let storage = DeferredWrites::new(InMemoryBackend::new(), None, Monitor::new("memory"));
    let storage = storage.expect("memory does not fail");
    storage.write(0, header).expect("a known format");
    let refusal = storage
        .write(0, &with_version(header, 1, 4))
        .expect_err("a refusal");
    assert_eq!(
        io::Error::from(refusal).to_string(),
        "redb writes file format 4, expected 3"
    );
    assert_eq!(storage.current_header().expect("a header").0, header);
}

#[test]
fn fuzz_pages() {
    let fixture = Fixture::closed();
    let header = Header(*fixture.bytes.first_chunk().expect("a header"));
    let root = header
        .newest()
        .and_then(|commit| commit.tables)
        .expect("tables");
    let start = root.bytes().start as usize;
    let branch = fixture
        .page_offsets()
        .find(|offset| fixture.bytes[offset - 9] == 2);
    let samples = [start, branch.expect("a branch") - 9].map(|at| &fixture.bytes[at..at + 1024]);
    crate::fuzzer(samples).run(|bytes| {
        let defined = Tree::of_table(bytes).and_then(|tree| tree.decode(root, bytes));
        let decoded = Tree::default().decode(root, bytes).or(defined);
        decoded.is_some() || bytes == samples[1]
    });
}
