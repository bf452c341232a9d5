//! A replica's directory, with a crash at every operation of the file system.

use std::fs;

use bytes::Bytes;
use concord_adapters::causal::{Directory as _, DurableReplica, Folder, StoreError};
use concord_causal::replica::{Replica, Store};
use concord_causal::{Clock, FramedRequest, Node, Settings};

use super::{create, exchange, start};
use crate::assert_conforms;
use crate::group::settings;
use crate::sim::{self, Loss, Sim};

fn open(directory: &Sim) -> Result<DurableReplica<Sim>, StoreError> {
    DurableReplica::open(directory.clone(), settings("a"), None)
}

fn mailboxes(store: &Store) -> usize {
    store.set(&"u".into()).len()
}

/// The run submits, receives, restarts after a kill, and closes.
#[test]
#[ignore = "long"]
fn every_crash_keeps_the_acknowledged_messages() {
    let directory = Sim::default();
    let mut node = open(&directory).unwrap();
    node.submit(&create("zeroth")).unwrap().unwrap();
    // The number of operations after which each message was acknowledged.
    let mut acknowledged = vec![directory.operations().len()];
    node.submit(&create("first")).unwrap().unwrap();
    acknowledged.push(directory.operations().len());
    let mut b = start("b", None, 1);
    b.submit(&create("of b")).unwrap();
    node.step(|it| it.receive(b.offer(Node(0))))
        .unwrap()
        .unwrap();
    acknowledged.push(directory.operations().len());
    let mut node = open(&directory).unwrap();
    node.submit(&create("second")).unwrap().unwrap();
    acknowledged.push(directory.operations().len());
    node.close().unwrap();
    let mut files = directory.clone().files().unwrap();
    files.retain(|name| !name.starts_with("journal."));
    assert_eq!(files, ["checkpoint", "clock"]);
    assert_eq!(directory.content("clock").unwrap(), b"a:3;b:1;c:0");

    let operations = directory.operations();
    for at in acknowledged[0]..=operations.len() {
        let least = acknowledged.iter().filter(|end| **end <= at).count();
        for image in sim::images(&operations, at) {
            let found = mailboxes(open(&image).unwrap().replica().store());
            assert!(
                (least..=least + 1).contains(&found),
                "{found} at operation {at}"
            );
            // A message that was visible after the start survives a power failure.
            let again = open(&image.after(Loss::Power)).unwrap();
            assert_eq!(
                mailboxes(again.replica().store()),
                found,
                "at operation {at}"
            );
        }
    }
}

#[test]
fn a_new_directory_survives_every_crash() {
    let directory = Sim::default();
    open(&directory).unwrap();
    let operations = directory.operations();
    for at in 0..=operations.len() {
        for image in sim::images(&operations, at) {
            let node = open(&image).unwrap();
            assert_eq!(node.replica().store(), &Store::new(&settings("a")));
        }
    }
    directory.clone().remove("checkpoint").unwrap();
    assert!(matches!(open(&directory), Err(StoreError::Damaged { .. })));
}

/// After a failed sync of the names, a power loss can undo the first checkpoint and keep the journal of the second.
#[test]
fn two_empty_journals_without_a_checkpoint_are_a_new_directory() {
    let used = Sim::default();
    let mut node = open(&used).unwrap();
    let first = used.content("journal.1").unwrap();
    node.submit(&create("M")).unwrap().unwrap();
    node.close().unwrap();
    let second = used.content("journal.2").unwrap();
    for has_first in [true, false] {
        let directory = Sim::default();
        directory.put("journal.2", &second);
        // Without the first journal, a later checkpoint was durable, and is lost.
        if has_first {
            directory.put("journal.1", &first);
        }
        assert_eq!(open(&directory).is_ok(), has_first);
    }
}

/// Each sync of the first start fails in turn, and then each of a start after the directory was lost.
#[test]
fn the_trace_of_an_interrupted_first_start_conforms() {
    let folder = tempfile::tempdir().unwrap();
    for syncs in 0..6 {
        let trace = folder.path().join(format!("{syncs}.jsonl"));
        let open = |it: &Sim| DurableReplica::open(it.clone(), settings("a"), Some(&trace));
        for _ in 0..2 {
            let directory = Sim::default();
            directory.fail_after(syncs);
            let failed = open(&directory).is_err();
            assert!(failed || syncs > 0);
            let mut node = open(&directory.after(Loss::Process)).unwrap();
            node.submit(&create("M")).unwrap().unwrap();
        }
        assert_conforms(&trace, &format!("{syncs} syncs"));
    }
}

/// A power loss can leave the directory, the trace and its intent each as of another time.
#[test]
fn trace_conforms_after_a_power_loss() {
    let folder = tempfile::tempdir().unwrap();
    let [path, intent_path, kept] =
        ["t", "t.intent", "t.damaged.1"].map(|name| folder.path().join(name));
    let open = |sim: &Sim| DurableReplica::open(sim.clone(), settings("a"), Some(&path)).unwrap();
    let directory = Sim::default();
    let mut intents = vec![Vec::new()];
    let mut node = open(&directory);
    intents.push(fs::read(&intent_path).unwrap());
    node.submit(&create("é")).unwrap().unwrap();
    intents.push(fs::read(&intent_path).unwrap());
    let mut images = vec![directory.after(Loss::Power)];
    let mut b = start("b", None, 1);
    b.submit(&create("of b")).unwrap();
    node.step(|replica| replica.receive(b.offer(Node(0))))
        .unwrap()
        .unwrap();
    intents.push(fs::read(&intent_path).unwrap());
    images.push(directory.after(Loss::Power));
    node.close().unwrap();
    intents.push(fs::read(&intent_path).unwrap());
    images.push(directory);

    let whole = fs::read(&path).unwrap();
    let mut traces = vec![Vec::new(), vec![0; whole.len()]];
    for end in (0..whole.len()).filter(|at| whole[*at] == b'\n') {
        traces.extend([whole[..end].to_vec(), whole[..=end].to_vec()]);
        traces.push([&whole[..end - 9], &[0; 9], &whole[end..]].concat());
    }
    for trace in &traces {
        let lines = trace.iter().rposition(|byte| *byte == b'\n').unwrap_or(0);
        for intent in &intents {
            for image in &images {
                fs::write(&path, trace).unwrap();
                fs::write(&intent_path, intent).unwrap();
                open(&image.after(Loss::Power)).close().unwrap();
                assert_conforms(&path, &String::from_utf8_lossy(intent));
                if kept.exists() {
                    assert_eq!(&fs::read(&kept).unwrap(), trace);
                    fs::remove_file(&kept).unwrap();
                } else {
                    assert!(fs::read(&path).unwrap().starts_with(&trace[..lines]));
                }
            }
        }
    }
}

#[test]
fn a_failed_sync_stops_the_replica_and_is_rewritten() {
    let directory = Sim::default();
    let mut node = open(&directory).unwrap();
    directory.fail_after(0);
    assert!(matches!(
        node.submit(&create("M")),
        Err(StoreError::Write { .. })
    ));
    assert!(matches!(
        node.submit(&create("N")),
        Err(StoreError::Stopped { .. })
    ));
    let directory = directory.after(Loss::Process);
    open(&directory)
        .unwrap()
        .submit(&create("O"))
        .unwrap()
        .unwrap();
    let node = open(&directory.after(Loss::Power)).unwrap();
    assert_eq!(mailboxes(node.replica().store()), 2);
}

#[test]
fn replica_keeps_acknowledged_messages_after_failed_syncs() {
    for closes in [false, true] {
        sim::check_failed_syncs(|directory, counts| {
            let mut node = open(directory).ok()?;
            let found = mailboxes(node.replica().store());
            counts.push(found);
            for count in found + 1..found + 3 {
                node.submit(&create(&count.to_string())).ok()?.unwrap();
                counts.push(count);
            }
            if closes {
                node.close().ok()?;
            }
            Some(())
        });
    }
}

#[test]
fn corrupt_or_foreign_directory_is_rejected_unmodified() {
    let directory = Sim::default();
    let mut node = open(&directory).unwrap();
    for mailbox in ["M", "N"] {
        node.submit(&create(mailbox)).unwrap().unwrap();
    }
    for file in ["checkpoint", "journal.1"] {
        let damaged = directory.after(Loss::Process);
        let mut content = damaged.content(file).unwrap();
        content[40] ^= 1;
        damaged.put(file, &content);
        let error = open(&damaged).unwrap_err();
        assert!(
            matches!(&error, StoreError::Damaged { file: name, .. } if name.ends_with(file)),
            "{error}"
        );
        assert!(damaged.operations().is_empty());
    }
    let other = DurableReplica::open(directory.clone(), settings("b"), None);
    assert!(matches!(other, Err(StoreError::OtherNode { .. })));
}

/// A kill can come before or after the journal entry of a step whose line is missing from the trace, or torn.
#[test]
fn trace_conforms_after_a_kill_in_a_step() {
    let mut b = start("b", None, 1);
    b.submit(&create("of b")).unwrap();
    for is_submit in [true, false] {
        let folder = tempfile::tempdir().unwrap();
        let [path, intent_path] = ["t", "t.intent"].map(|name| folder.path().join(name));
        let open =
            |sim: &Sim| DurableReplica::open(sim.clone(), settings("a"), Some(&path)).unwrap();
        let directory = Sim::default();
        let mut node = open(&directory);
        let first = directory.operations().len();
        let step = fs::read(&path).unwrap().len();
        if is_submit {
            node.submit(&create("M")).unwrap().unwrap();
        } else {
            node.step(|it| it.receive(b.offer(Node(0))))
                .unwrap()
                .unwrap();
        }
        let [trace, intent] = [&path, &intent_path].map(|path| fs::read(path).unwrap());
        let operations = directory.operations();
        let images = (first..=operations.len()).flat_map(|at| sim::images(&operations, at));
        for (number, image) in images.enumerate() {
            fs::write(&path, &trace[..step + number % 2 * 9]).unwrap();
            fs::write(&intent_path, &intent).unwrap();
            open(&image).close().unwrap();
            assert_conforms(&path, &format!("image {number}"));
            assert!(!fs::read_to_string(&path).unwrap().contains("restore"));
        }
    }
}

#[test]
fn initial_clock_is_checked_before_a_file_is_created() {
    let open = |directory: &Sim, entries: &[u64]| {
        let settings = Settings {
            initial: Clock::from_entries(entries.to_vec()),
            ..Settings::clone(&settings("a"))
        };
        DurableReplica::open(directory.clone(), settings.into(), None)
    };
    let directory = Sim::default();
    for entries in [&[u64::MAX, 0, 0][..], &[1 << 32, 0, 0], &[0, 0]] {
        assert!(matches!(
            open(&directory, entries),
            Err(StoreError::InitialClock { .. })
        ));
        assert!(directory.operations().is_empty());
    }
    let submitted = open(&directory, &[7, 2, 0]).unwrap().submit(&create("M"));
    assert_eq!(submitted.unwrap().unwrap().clock.entries(), [8, 2, 0]);
}

#[test]
fn storage_size_is_bounded_under_load() {
    let directory = Sim::default();
    let mut node = open(&directory).unwrap();
    let mut peers = ["b", "c"].map(|name| start(name, None, 1));
    node.submit(&create("M")).unwrap().unwrap();
    let request = FramedRequest::Store {
        user: "u".into(),
        mailbox: "M".into(),
        rmv_tag: "t".into(),
        add_tag: "t".into(),
        content: Bytes::from(vec![7; 100_000]),
    };
    for _ in 0..60 {
        node.submit(&request).unwrap().unwrap();
        for peer in &mut peers {
            exchange(&mut Replica::clone(node.replica()), peer);
            node.step(|it| it.receive(peer.probe(Node(0))))
                .unwrap()
                .unwrap();
        }
        node.tidy().unwrap();
        let names = directory.clone().files().unwrap();
        let size: usize = names
            .iter()
            .flat_map(|name| directory.content(name))
            .map(|it| it.len())
            .sum();
        assert!(size < 2 << 20, "{size} bytes");
    }
}

#[test]
fn directory_is_locked_and_persists_across_reopening() {
    let folder = tempfile::tempdir().unwrap();
    let open = || {
        DurableReplica::open(
            Folder::open(folder.path().join("node"))?,
            settings("a"),
            None,
        )
    };
    let mut node = open().unwrap();
    assert!(matches!(open(), Err(StoreError::InUse { .. })));
    node.submit(&create("M")).unwrap().unwrap();
    let before = node.replica().store().clone();
    drop(node);
    assert_eq!(open().unwrap().replica().store(), &before);
}

#[cfg(unix)]
#[test]
fn new_files_are_not_written_through_links() -> Result<(), Box<dyn std::error::Error>> {
    use std::os::unix::fs::symlink;

    let home = tempfile::tempdir()?;
    let path = |name: &str| home.path().join(name);
    fs::create_dir(path("node"))?;
    // A lock in a temporary file system is missing after each boot.
    symlink(path("missing"), path("node/lock"))?;
    fs::write(path("notes"), "keep")?;
    symlink(path("notes"), path("node/new"))?;
    Folder::open(path("node"))?.create("new", b"text")?;
    symlink(path("notes"), path("trace.intent"))?;
    DurableReplica::open(Sim::default(), settings("a"), Some(&path("trace")))?
        .submit(&create("M"))??;
    assert_eq!(fs::read_to_string(path("notes"))?, "keep");
    Ok(())
}

#[cfg(unix)]
#[test]
fn log_that_was_moved_behind_a_link_still_grows() -> Result<(), Box<dyn std::error::Error>> {
    let home = tempfile::tempdir()?;
    let moved = home.path().join("moved");
    let mut folder = Folder::open(home.path().join("node"))?;
    fs::write(&moved, "a")?;
    std::os::unix::fs::symlink(&moved, folder.path().join("log"))?;
    folder.append("log", b"b")?;
    assert_eq!(fs::read_to_string(moved)?, "ab");
    Ok(())
}
