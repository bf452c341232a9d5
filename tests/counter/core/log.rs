//! The write-ahead log (CTR-34, CTR-35) on a file in memory: its format, its cost and its recovery.

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

use std::convert::Infallible;
use std::ops::Range;

use common::{seed, sized};
use concord_counter::transfer::Replay;
use concord_counter::wal::{self, Checkpoint, Recovered, Wal};
use fuzzer::Fuzzer;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

const LAYOUT: wal::Config = wal::Config::STORE;
const DATABASE_LEN: usize = 8192;
const ID: u64 = u64::from_le_bytes(*b"<log id>");

/// A file in memory that records its writes and counts its syncs.
#[derive(Default)]
struct Memory {
    bytes: Vec<u8>,
    writes: Vec<Range<u64>>,
    syncs: usize,
}

impl wal::File for Memory {
    type Error = Infallible;

    fn size(&self) -> Result<u64, Infallible> {
        Ok(self.bytes.len() as u64)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), Infallible> {
        let stored = self.bytes.get(offset as usize..).unwrap_or_default();
        let len = stored.len().min(out.len());
        out.fill(0);
        out[..len].copy_from_slice(&stored[..len]);
        Ok(())
    }

    fn write(&mut self, offset: u64, data: &[u8]) -> Result<(), Infallible> {
        let end = offset as usize + data.len();
        self.bytes.resize(self.bytes.len().max(end), 0);
        self.bytes[offset as usize..end].copy_from_slice(data);
        self.writes.push(offset..end as u64);
        Ok(())
    }

    fn write_durably(&mut self, offset: u64, data: &[u8]) -> Result<(), Infallible> {
        self.write(offset, data)?;
        self.sync()
    }

    fn zero(&mut self, range: Range<u64>) -> Result<(), Infallible> {
        self.bytes[range.start as usize..range.end as usize].fill(0);
        Ok(())
    }

    fn set_size(&mut self, size: u64) -> Result<(), Infallible> {
        self.bytes.resize(size as usize, 0);
        Ok(())
    }

    fn sync(&mut self) -> Result<(), Infallible> {
        self.syncs += 1;
        Ok(())
    }
}

fn new_log() -> (Wal, Memory) {
    let mut file = Memory {
        bytes: vec![0; DATABASE_LEN],
        ..Memory::default()
    };
    let Ok(wal) = Wal::create(&mut file, LAYOUT, ID);
    (wal, file)
}

fn recover(file: &Memory, folded: u64) -> Recovered {
    let Ok(wal) = Wal::open(file, LAYOUT);
    let Ok(recovered) = Recovered::read(file, LAYOUT, wal.as_ref(), Checkpoint { id: ID, folded });
    recovered
}

/// Stores that a crash left must open in later releases.
#[test]
fn file_layout_is_stable() {
    let (mut wal, mut file) = new_log();
    let Ok(()) = wal.append(&mut file, b"abc");
    let with_checksum = |numbers: [u64; 3], payload: &[u8]| {
        let fields = [numbers.map(u64::to_le_bytes).as_flattened(), payload].concat();
        [
            &fields[..],
            &xxhash_rust::xxh3::xxh3_64(&fields).to_le_bytes(),
        ]
        .concat()
    };
    let mut expected = vec![0; DATABASE_LEN + (64 << 10)];
    for (offset, part) in [
        (512, with_checksum([ID, 8192, 8192], b"")),
        (1024, with_checksum([ID, 8192, 8192], b"")),
        (1536, with_checksum([ID, 0, 1], b"")),
        (8192, with_checksum([ID, 1, 3], b"abc")),
    ] {
        expected[offset..offset + part.len()].copy_from_slice(&part);
    }
    assert!(file.bytes == expected);
    let Ok(()) = wal.remove(&mut file);
    assert_eq!(file.bytes.len(), DATABASE_LEN);
    assert_eq!(file.bytes[..1536], [0; 1536]);
    assert_eq!(Wal::open(&file, LAYOUT), Ok(None));
}

#[test]
fn append_is_one_sync_and_grows_the_area_in_pages() {
    let (mut wal, mut file) = new_log();
    let start = DATABASE_LEN as u64;
    let mut append = |len: usize| {
        (file.writes, file.syncs) = (Vec::new(), 0);
        let Ok(()) = wal.append(&mut file, &vec![1; len - 32]);
        assert_eq!(file.syncs, 1);
        assert_eq!(file.writes.pop(), Some(1536..1568), "the mark");
        let record = file.writes.pop().unwrap();
        assert!(
            file.writes
                .iter()
                .all(|zeros| zeros.end - zeros.start == 4096)
        );
        (record.start - start..record.end - start, file.writes.len())
    };
    assert_eq!(append(100), (0..65_536, 16));
    assert_eq!(append(65_436), (100..65_536, 0));
    assert_eq!(append(40), (65_536..131_072, 16));
    assert_eq!(wal.unfolded_bytes(), 65_576);
}

#[test]
fn record_takes_a_gap_of_exactly_its_size() {
    let (mut wal, mut file) = new_log();
    let Ok(()) = wal.append(&mut file, b"one");
    wal.begin_fold();
    let Ok(()) = wal.append(&mut file, b"two");
    wal.end_fold();
    let Ok(()) = wal.append(&mut file, b"new");
    assert_eq!(file.bytes[DATABASE_LEN + 24..][..3], *b"new");
}

#[test]
fn area_moves_only_if_the_database_reaches_into_it() {
    let (mut wal, mut file) = new_log();
    // Each change writes two anchors. New bytes of the database and a moved area take one more sync each.
    for (len, start, syncs) in [(4096, 8192, 2), (8192, 8192, 3), (20_480, 20_480, 5)] {
        file.syncs = 0;
        let Ok(()) = wal.resize_database(&mut file, len);
        assert_eq!((wal.database_len(), wal.area()), (len, start..start));
        assert_eq!((file.bytes.len() as u64, file.syncs), (start, syncs));
    }
}

#[test]
fn long_move_syncs_after_every_3_mib_and_keeps_the_records() {
    let (mut wal, mut file) = new_log();
    let payload = vec![7; 3 << 20];
    let Ok(()) = wal.append(&mut file, &payload);
    file.syncs = 0;
    let Ok(()) = wal.resize_database(&mut file, 20_480);
    // Any move takes six: for the copy, for the zeros, and for two anchors after each.
    assert_eq!(file.syncs, 6 + 1);
    assert!(recover(&file, 0).unfolded().eq([&payload[..]]));
}

#[test]
fn records_that_are_appended_during_a_move_are_found_from_either_anchor() {
    let (mut wal, mut file) = new_log();
    let payloads = [b"one", b"two", b"six", b"ten"];
    let Ok(()) = wal.append(&mut file, payloads[0]);
    let Ok(mut resize) = wal.begin_resize(&mut file, 20_480);
    let Ok(()) = wal.append(&mut file, payloads[1]);
    assert!(
        recover(&file, 0)
            .unfolded()
            .eq(payloads.into_iter().take(2))
    );
    let Ok(()) = resize.run(&mut file);
    let Ok(()) = wal.append(&mut file, payloads[2]);
    wal.end_resize(&resize);
    file.bytes[4096..20_480].fill(0xdb);
    let Ok(()) = wal.append(&mut file, payloads[3]);
    assert!(recover(&file, 0).unfolded().eq(payloads));
    assert_eq!(wal.unfolded_bytes(), 4 * 35);
    // The copied part takes records again.
    assert_eq!(
        file.bytes[wal.area().start as usize + 35 + 24..][..3],
        *b"ten"
    );
}

#[test]
fn anchor_that_recovery_would_use_is_replaced_last() {
    let (_, mut file) = new_log();
    assert_eq!(file.writes, [1024..1056, 512..544]);
    file.bytes[512] ^= 1;
    file.writes.clear();
    let Ok(Some(mut wal)) = Wal::open(&file, LAYOUT) else {
        panic!("one anchor is intact");
    };
    let Ok(()) = wal.adopt(&mut file);
    let Ok(()) = wal.remove(&mut file);
    assert_eq!(file.writes, [512..544, 1024..1056, 1024..1056, 512..544]);
}

#[test]
fn records_survive_folds_and_moves_in_bounded_space() {
    let rng = &mut ChaCha8Rng::seed_from_u64(seed());
    let (mut wal, mut file) = new_log();
    let mut payloads: Vec<Vec<u8>> = Vec::new();
    let mut folded = 0;
    let mut folding = None;
    let mut max_bytes = 0;
    let bytes = |payloads: &[Vec<u8>]| payloads.iter().map(|p| p.len() as u64 + 32).sum::<u64>();
    for step in 0..sized(300, 1_200) {
        match (rng.random_range(0..12), folding) {
            (0, None) => folding = Some(wal.begin_fold().folded),
            (1..=3, Some(last)) => {
                wal.end_fold();
                (folded, folding) = (last, None);
            }
            (4, Some(_)) => {
                let old = wal.database_len() as usize;
                let new = 4096 * rng.random_range(1..40);
                let Ok(()) = wal.resize_database(&mut file, new as u64);
                assert!(file.bytes[old.min(new)..new].iter().all(|byte| *byte == 0));
                file.bytes[4096..new].fill(0xdb);
            }
            _ => {
                payloads.push(vec![step as u8; rng.random_range(0..3000)]);
                let Ok(()) = wal.append(&mut file, payloads.last().unwrap());
            }
        }
        let since = folding.unwrap_or(folded) as usize;
        assert_eq!(wal.unfolded_bytes(), bytes(&payloads[since..]));
        max_bytes = max_bytes.max(bytes(&payloads[folded as usize..]));
        if step % 10 == 0 {
            let recovered = recover(&file, folded);
            assert!(
                recovered.unfolded().eq(&payloads[folded as usize..]),
                "seed {}",
                seed()
            );
            assert_eq!((recovered.lost(), recovered.torn()), (0, None));
            assert_eq!(recovered.checkpoint().folded, payloads.len() as u64);
        }
    }
    let area = wal.area();
    assert!(
        area.end - area.start <= max_bytes + LAYOUT.growth + 20_000,
        "seed {}",
        seed()
    );
}

#[test]
fn bad_last_record_is_torn_unless_it_was_marked() {
    let (mut wal, mut file) = new_log();
    let Ok(()) = wal.append(&mut file, b"one");
    let first_page = file.bytes[..4096].to_vec();
    let Ok(()) = wal.append(&mut file, b"two");
    let second = DATABASE_LEN + 35;
    file.bytes[second + 25] ^= 1;
    assert_eq!(
        (recover(&file, 0).lost(), recover(&file, 0).torn()),
        (1, None)
    );
    file.bytes[..4096].copy_from_slice(&first_page);
    let recovered = recover(&file, 1);
    assert_eq!(recovered.lost(), 0);
    assert_eq!(recovered.torn(), Some(second as u64..second as u64 + 24));
    assert!(recovered.all().eq([b"one"]) && recovered.unfolded().next().is_none());
}

#[test]
fn mark_of_another_log_or_in_another_sector_is_ignored() {
    let (mut wal, mut file) = new_log();
    let Ok(()) = wal.append(&mut file, b"one");
    let other = Checkpoint { id: 7, folded: 0 };
    let Ok(recovered) = Recovered::read(&file, LAYOUT, None, other);
    assert_eq!(recovered.lost(), 0);
    file.bytes.copy_within(1536..2048, 512);
    let Ok(found) = Wal::open(&file, LAYOUT);
    assert_eq!(found.unwrap().area(), wal.area());
    assert!(recover(&file, 0).unfolded().eq([b"one"]));
}

#[test]
fn records_without_an_anchor_are_found_but_count_as_damage() {
    let (mut wal, mut file) = new_log();
    let Ok(()) = wal.append(&mut file, b"one");
    assert_eq!(recover(&file, 0).damage(), None);
    file.bytes[..4096].fill(0);
    file.bytes.resize(1 << 20, 0);
    let recovered = recover(&file, 0);
    assert!(recovered.unfolded().eq([b"one"]));
    assert_eq!(
        (recovered.lost(), recovered.damage()),
        (0, Some(0..1 << 20))
    );
    assert_eq!(recover(&file, 1).damage(), None);
}

#[test]
fn fuzz_log_area() {
    let (mut wal, mut file) = new_log();
    let payloads = [&b"one"[..], b"", b"<log id>three"];
    for payload in payloads {
        let Ok(()) = wal.append(&mut file, payload);
    }
    Fuzzer::new([&file.bytes[DATABASE_LEN..][..112]]).run(|area| {
        let bytes = [&file.bytes[..DATABASE_LEN], area].concat();
        let recovered = recover(
            &Memory {
                bytes,
                ..Memory::default()
            },
            0,
        );
        let intact = Vec::from_iter(recovered.unfolded());
        assert!(intact.iter().all(|payload| payloads.contains(payload)));
        assert_eq!(recovered.lost() as usize + intact.len(), payloads.len());
        recovered.lost() == 0
    });
}

#[test]
fn fuzz_record_payloads() {
    let action: &[u8] = b"\x04\x05local";
    let own = b"\x03\x03a/0\0\0\x03key\x02\x02\x01\x02\x01n\x02\x02\x02\x01\0\x02\x02";
    Fuzzer::new([action, own]).run(|payload| Replay::decode([payload]).is_some());
}

#[test]
fn unsynced_records_cost_no_sync_and_count_up_to_the_first_gap() {
    const RECORD: usize = 33;
    let (mut wal, mut file) = new_log();
    let syncs = file.syncs;
    for payload in [b"1", b"2", b"3"] {
        let Ok(()) = wal.append_unsynced(&mut file, payload);
    }
    assert_eq!(file.syncs, syncs);
    // Stores that a crash left must open in later releases.
    let sequence = |record: usize| {
        u64::from_le_bytes(
            *file.bytes[DATABASE_LEN + record * RECORD + 8..]
                .first_chunk()
                .unwrap(),
        )
    };
    assert_eq!([0, 1, 2].map(sequence), [1, 1 << 63 | 2, 1 << 63 | 3]);
    // Returns the recovered payloads and the number of lost ones, after a record was torn.
    let without = |file: &Memory, record: usize| {
        let mut bytes = file.bytes.clone();
        bytes[DATABASE_LEN + record * RECORD + 24] ^= 0xff;
        let recovered = recover(
            &Memory {
                bytes,
                ..Memory::default()
            },
            0,
        );
        let payloads: Vec<u8> = recovered.unfolded().flatten().copied().collect();
        let missing = file.bytes[DATABASE_LEN..]
            .chunks(RECORD)
            .take_while(|record| record[0] != 0)
            .count()
            - payloads.len();
        assert_eq!(recovered.lost() + recovered.discarded(), missing as u64);
        assert_eq!(recovered.torn().is_some(), recovered.discarded() > 0);
        (String::from_utf8(payloads).unwrap(), recovered.lost())
    };
    let assert_outcomes = |file: &Memory, expected: &[(&str, u64)]| {
        for (record, (payloads, lost)) in expected.iter().enumerate() {
            assert_eq!(
                without(file, record),
                ((*payloads).to_owned(), *lost),
                "record {record}"
            );
        }
    };
    assert_outcomes(&file, &[("", 0), ("1", 0), ("12", 0), ("123", 0)]);

    let truncated = Memory {
        bytes: file.bytes[..DATABASE_LEN].to_vec(),
        ..Memory::default()
    };
    let recovered = recover(&truncated, 0);
    assert_eq!((recovered.discarded(), recovered.damage()), (3, None));
    assert!(recovered.torn().is_some());

    // A record that was appended during a sync is not covered by it.
    let end = wal.unsynced().unwrap();
    let Ok(()) = wal.append_unsynced(&mut file, b"4");
    let Ok(()) = wal.note_synced(
        &mut file,
        Checkpoint {
            id: ID + 1,
            folded: 4,
        },
    );
    let Ok(()) = wal.note_synced(&mut file, end);
    let Ok(()) = wal.note_synced(&mut file, Checkpoint { folded: 1, ..end });
    assert_outcomes(&file, &[("234", 1), ("134", 1), ("124", 1), ("123", 0)]);

    let Ok(()) = wal.append(&mut file, b"5");
    assert_eq!((file.syncs, wal.unsynced()), (syncs + 1, None));
    assert_eq!(without(&file, 3), ("1235".to_owned(), 1));
}
