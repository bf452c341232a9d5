//! A replica's directory with damaged files (spec 6.11).

use std::fs;

use common::{seed, sized};
use concord_adapters::causal::{Directory as _, DurableReplica, Folder, Options, StoreError};
use concord_adapters::integrity::{Event, OnDamage, VerifyError, verify};
use concord_causal::Node;
use concord_causal::replica::journal::{END, Format};
use concord_causal::replica::{Replica, Store};
use concord_causal::trace::Look;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::{create, start};
use crate::group::settings;
use crate::migration::saved;
use crate::sim::{Loss, Sim, crash_images};

type Opened = Result<DurableReplica<Sim>, StoreError>;

/// Opens a directory. Also returns the text of its events.
fn open(directory: &Sim, on_damage: OnDamage, cluster: Option<&str>) -> (Opened, String) {
    let mut options = Options::default();
    options.on_damage = on_damage;
    options.cluster = cluster.map(|name| name.parse().unwrap());
    let mut events = String::new();
    let report = |event: Event<'_>| events += &format!("{event}\n");
    let opened =
        DurableReplica::open_with(directory.clone(), settings("a"), None, &options, report);
    (opened, events)
}

fn refusing(directory: &Sim) -> Opened {
    open(directory, OnDamage::Refuse, None).0
}

/// Returns the directory of a killed node with 3 messages in its checkpoint and `journaled` more in `journal.2`, and a
/// peer that has them all.
fn killed(journaled: usize) -> (Sim, Replica) {
    let directory = Sim::default();
    let mut peer = start("b", None, 1);
    for numbers in [0..3, 3..3 + journaled] {
        let mut node = open(&directory, OnDamage::Refuse, Some("blue")).0.unwrap();
        for number in numbers {
            node.submit(&create(&format!("M{number}")))
                .unwrap()
                .unwrap();
        }
        peer.receive(node.replica().offer(Node(1))).unwrap();
    }
    (directory.after(Loss::Process), peer)
}

fn fetch(node: &mut DurableReplica<Sim>, peer: &mut Replica) {
    let mut next = Some(node.replica().probe(Node(1)));
    while let Some(request) = next {
        let reply = peer.receive(request).unwrap().1.unwrap();
        next = node.step(|it| it.receive(reply)).unwrap().unwrap();
    }
}

fn changed(directory: &Sim, file: &str, change: impl FnOnce(&mut Vec<u8>)) -> Sim {
    let directory = directory.after(Loss::Process);
    let mut content = directory.content(file).unwrap();
    change(&mut content);
    directory.put(file, &content);
    directory.clone().sync(file).unwrap();
    directory.clone().sync_names().unwrap();
    directory.after(Loss::Power)
}

fn held(store: &Store) -> usize {
    store.set(&"u".into()).len() + store.waiting().count()
}

/// Rewrites a directory from [`killed`] in storage format 3, whose checkpoint has version 2.
fn downgraded(directory: &Sim) -> Sim {
    let old = changed(directory, "checkpoint", |file| {
        let cluster = file.windows(4).position(|it| it == b"blue").unwrap();
        file.drain(cluster - 16..cluster + 5);
        file["concord causal checkpoint ".len()] = b'2';
        file.truncate(file.len() - 4);
        file.extend(crc32fast::hash(file).to_be_bytes());
    });
    changed(&old, "journal.2", |file| {
        let bodies = Format::detect(file).scan(file).bodies.into_iter();
        let entries = bodies.map(|body| {
            let body = &file[body];
            let len = (body.len() as u64).to_be_bytes();
            [&len[..], &crc32fast::hash(body).to_be_bytes(), body].concat()
        });
        *file = entries.flatten().collect();
    })
}

#[test]
#[ignore = "long"]
fn every_flipped_byte_is_refused_or_repaired() {
    let (current, peer) = killed(3);
    for (directory, file) in [
        (&current, "journal.2"),
        (&current, "checkpoint"),
        (&current, "clock"),
        (&downgraded(&current), "journal.2"),
    ] {
        // A damaged end mark loses nothing, and counts as torn.
        let has_mark = file == "journal.2" && std::ptr::eq(directory, &current);
        for offset in 0..directory.content(file).unwrap().len() - usize::from(has_mark) {
            let damaged = changed(directory, file, |it| it[offset] ^= 1 << (offset % 8));
            let error = refusing(&damaged)
                .map(drop)
                .expect_err(&format!("{file} at {offset}"));
            assert!(
                error.to_string().contains(&format!("{file}: damaged")),
                "{error}"
            );
            assert!(damaged.operations().is_empty());
            let content = damaged.content(file);
            let (node, events) = open(&damaged, OnDamage::Repair, None);
            let mut node = node.unwrap();
            assert!(events.contains(&format!("{file}: damaged")), "{events}");
            assert_eq!(damaged.content(&format!("damaged.1.{file}")), content);
            assert_eq!(node.is_repairing(), file != "clock");
            assert_eq!(node.cluster().is_some(), std::ptr::eq(directory, &current));
            let survivors = if file == "checkpoint" { 3 } else { 5 };
            assert!(
                held(node.replica().store()) >= survivors,
                "{file} at {offset}"
            );
            fetch(&mut node, &mut peer.clone());
            assert_eq!(node.finish_repair().unwrap(), 0);
            assert_eq!(node.replica().store().sets(), peer.store().sets());
        }
    }
}

#[test]
fn damaged_sectors_never_lose_a_message_silently() {
    let mut rng = ChaCha8Rng::seed_from_u64(seed());
    let (directory, peer) = killed(30);
    let journal = directory.content("journal.2").unwrap();
    let foreign = killed(30).0.content("journal.2").unwrap();
    let sectors = journal.len() / 512;
    for round in 0..sized(100, 400) {
        let [to, from] = [(); 2].map(|()| 512 * rng.random_range(0..sectors));
        let damaged = changed(&directory, "journal.2", |file| match round % 4 {
            0 => file[to..to + 512].fill(0),
            1 => file.copy_within(from..from + 512, to),
            2 => file[to..to + 512].copy_from_slice(&foreign[to..to + 512]),
            _ => file.truncate(to + rng.random_range(0..512)),
        });
        let content = damaged.content("journal.2").unwrap();
        let (node, events) = open(&damaged, OnDamage::Repair, None);
        let mut node = node.unwrap();
        let is_reported = events.contains("damaged") || events.contains("discarded");
        assert_eq!(is_reported, content != journal, "round {round}: {events}");
        assert!(round % 4 == 3 || held(node.replica().store()) >= 33 - 7);
        fetch(&mut node, &mut peer.clone());
        assert_eq!(node.replica().store().sets(), peer.store().sets());
    }
}

#[test]
fn journal_that_lacks_an_acknowledged_byte_is_damaged() {
    let (directory, _) = killed(3);
    // The last byte is the end mark.
    for len in 0..directory.content("journal.2").unwrap().len() - 1 {
        // With an end mark, the journal looks as if later appends had never reached the disk.
        for end in [None, Some(END)] {
            let cut = changed(&directory, "journal.2", |file| {
                file.truncate(len);
                file.extend(end);
            });
            assert!(
                matches!(refusing(&cut), Err(StoreError::Damaged { .. })),
                "{len} bytes, then {end:?}"
            );
        }
    }
}

#[test]
fn missing_emptied_or_outdated_files_are_damage() {
    let (directory, _) = killed(1);
    for file in ["checkpoint", "journal.2", "clock"] {
        let removed = directory.after(Loss::Process);
        removed.clone().remove(file).unwrap();
        for damaged in [removed, changed(&directory, file, Vec::clear)] {
            assert!(
                matches!(refusing(&damaged), Err(StoreError::Damaged { .. })),
                "{file}"
            );
        }
    }
    let later = directory.after(Loss::Process);
    refusing(&later)
        .unwrap()
        .submit(&create("N"))
        .unwrap()
        .unwrap();
    directory.put("journal.3", &later.content("journal.3").unwrap());
    let (node, events) = open(&directory, OnDamage::AcceptLoss, None);
    assert!(events.contains("older than journal.3"), "{events}");
    assert_eq!(held(node.unwrap().replica().store()), 5);
}

#[test]
fn torn_tail_is_reported_and_kept() {
    // The power failure undoes the mark, so the last entry looks as if its sync had not ended.
    let current = killed(2).0.after(Loss::Power);
    for directory in [downgraded(&current), current] {
        let torn = changed(&directory, "journal.2", |file| {
            file.truncate(file.len() - 5)
        });
        let journal = torn.content("journal.2").unwrap();
        let (node, events) = open(&torn, OnDamage::Refuse, None);
        assert!(events.contains("discarded"), "{events}");
        assert_eq!(held(node.unwrap().replica().store()), 4);
        let kept = torn.content("discarded.1").unwrap();
        assert!(!kept.is_empty() && journal.ends_with(&kept));
    }
}

/// A power failure may persist the sectors of unsynced entries in any order.
#[test]
fn hole_in_unsynced_entries_is_not_damage() {
    let (directory, peer) = killed(0);
    let mut node = refusing(&directory).unwrap();
    node.step(|it| it.receive(peer.probe(Node(0))))
        .unwrap()
        .unwrap();
    let synced = directory
        .after(Loss::Power)
        .content("journal.2")
        .unwrap()
        .len();
    let padding = "x".repeat(512 - synced);
    // Each report is shorter than a sector, so several are needed to cover one.
    let mut peer = peer;
    while directory.content("journal.2").unwrap().len() < 512 {
        peer.submit(&create(&format!("{padding}{:?}", peer.store().clock())))
            .unwrap();
        node.step(|it| it.receive(peer.probe(Node(0))))
            .unwrap()
            .unwrap();
    }
    node.submit(&create("N")).unwrap().unwrap();
    let hole = |directory: &Sim| {
        changed(&directory.after(Loss::Power), "journal.2", |file| {
            file[synced - 1] = END;
            file[synced..512].fill(0);
        })
    };
    let (opened, events) = open(&hole(&directory), OnDamage::Refuse, None);
    assert!(events.contains("discarded"), "{events}");
    assert_eq!(held(opened.unwrap().replica().store()), 4);
    // The next entry proves that the sector was durable.
    node.submit(&create("O")).unwrap().unwrap();
    assert!(refusing(&hole(&directory)).is_err());
}

#[test]
fn migration_from_format_3_survives_every_crash() {
    let old = downgraded(&killed(2).0);
    let migrated = old.after(Loss::Process);
    refusing(&migrated).unwrap();
    assert!(
        migrated
            .content("checkpoint")
            .unwrap()
            .starts_with(b"concord causal checkpoint 3\n")
    );
    for image in crash_images(&old, &migrated) {
        let (node, events) = open(&image, OnDamage::Refuse, None);
        assert_eq!((held(node.unwrap().replica().store()), &*events), (5, ""));
    }
}

#[test]
fn repair_stays_pending_through_every_crash() {
    let (directory, _) = killed(2);
    let damaged = changed(&directory, "journal.2", |file| {
        let first = Format::detect(file).scan(file).bodies[0].start;
        file[first] ^= 1;
    });
    let rebuilt = damaged.after(Loss::Process);
    open(&rebuilt, OnDamage::Repair, None).0.unwrap();
    for image in crash_images(&damaged, &rebuilt) {
        let mut node = open(&image, OnDamage::Repair, None).0.unwrap();
        assert_eq!(
            (node.finish_repair().unwrap(), held(node.replica().store())),
            (2, 4)
        );
        let files = image.clone().files().unwrap();
        assert!(
            files
                .iter()
                .any(|it| image.content(it) == damaged.content("journal.2"))
        );
    }
    let (node, events) = open(&rebuilt, OnDamage::AcceptLoss, None);
    assert!(!node.unwrap().is_repairing() && events.contains("repaired"));
    assert!(
        !refusing(&rebuilt.after(Loss::Power))
            .unwrap()
            .is_repairing()
    );
}

#[test]
fn cluster_name_is_stored_and_enforced() {
    let (directory, _) = killed(0);
    let error = open(&directory, OnDamage::AcceptLoss, Some("green"))
        .0
        .unwrap_err();
    assert!(matches!(error, StoreError::Cluster { .. }), "{error}");
    assert!(directory.operations().is_empty());
    assert_eq!(
        refusing(&directory).unwrap().cluster().unwrap().as_str(),
        "blue"
    );
}

#[test]
fn verify_checks_every_format_without_a_change() {
    let (current, _) = killed(2);
    for (directory, journal) in [
        (saved("format2", "b"), "journal.1"),
        (downgraded(&current), "journal.2"),
        (current, "journal.2"),
    ] {
        for file in [None, Some(journal), Some("checkpoint")] {
            let folder = tempfile::tempdir().unwrap();
            let names = directory.clone().files().unwrap();
            for name in &names {
                let mut content = directory.content(name).unwrap();
                if file == Some(name) {
                    content[7] ^= 4;
                }
                fs::write(folder.path().join(name), content).unwrap();
            }
            let verification = verify(folder.path()).unwrap();
            let damaged = verification
                .damages
                .iter()
                .map(|it| it.file.rsplit('/').next().unwrap());
            assert_eq!(Vec::from_iter(damaged), file.as_slice());
            assert_eq!(fs::read_dir(folder.path()).unwrap().count(), names.len());
        }
    }
    let folder = tempfile::tempdir().unwrap();
    let error = || match verify(folder.path()) {
        Err(VerifyError::Directory(error)) => error,
        other => panic!("{other:?}"),
    };
    assert!(matches!(error(), StoreError::NotANode { .. }));
    let _running = Folder::open(folder.path()).unwrap();
    assert!(matches!(error(), StoreError::InUse { .. }));
}

#[test]
fn replica_answers_no_query_after_a_failed_sync() {
    let (directory, _) = killed(0);
    let mut node = refusing(&directory).unwrap();
    directory.fail_after(0);
    assert!(matches!(
        node.submit(&create("O")),
        Err(StoreError::Write { .. })
    ));
    // The query needs no write, but it would reveal the message that is not durable.
    assert!(matches!(
        node.look(&Look::Clock),
        Err(StoreError::Stopped { .. })
    ));
}
