//! Tests that no store acknowledges a write after it was removed, moved, replaced or overwritten.

#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::fmt::Display;
use std::fs::{self, File, Permissions};
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::Path;
use std::time::SystemTime;

use common::damage::contents;
use concord_adapters::catalog::MvccStore;
use concord_adapters::causal::{DurableReplica, Folder};
use concord_adapters::pullsync::ChunkStore;
use concord_adapters::{Durability, Offline, SharedCounter};
use concord_catalog::Store as _;
use concord_causal::{FramedRequest, Group, Node, Settings};
use concord_pullsync::{Address, Chunk, Mode, Storage as _, chunk};

const CACHE: usize = 1 << 20;

#[derive(Clone, Copy, Debug)]
enum Change {
    Remove,
    Move,
    Replace,
    MoveParent,
    /// Moves the store, and leaves a symbolic link to it. A restart still finds it.
    Link,
    /// Reads each file, links it, and changes its time and mode, as backup programs do.
    Touch,
}

impl Change {
    /// Changes a file or a directory, and returns the cause that the next write must fail with.
    fn apply(self, store: &Path) -> Option<&'static str> {
        let parent = store.parent().unwrap();
        let moved = parent.join("moved");
        match self {
            Self::Remove if store.is_dir() => fs::remove_dir_all(store).unwrap(),
            Self::Remove => fs::remove_file(store).unwrap(),
            Self::Move => fs::rename(store, moved).unwrap(),
            Self::MoveParent => fs::rename(parent, parent.with_extension("old")).unwrap(),
            Self::Replace => {
                fs::rename(store, &moved).unwrap();
                copy(&moved, store);
                return Some("the store was replaced");
            }
            Self::Link => {
                fs::rename(store, &moved).unwrap();
                symlink(moved, store).unwrap();
                return None;
            }
            Self::Touch => {
                for (number, (file, _)) in contents(store).iter().enumerate() {
                    fs::hard_link(file, parent.join(number.to_string())).unwrap();
                    fs::set_permissions(file, Permissions::from_mode(0o640)).unwrap();
                    let opened = File::open(file).unwrap();
                    opened.set_modified(SystemTime::UNIX_EPOCH).unwrap();
                }
                return None;
            }
        }
        Some("the store was removed or moved")
    }
}

fn copy(from: &Path, to: &Path) {
    if from.is_file() {
        fs::copy(from, to).unwrap();
        return;
    }
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let name = entry.unwrap().file_name();
        copy(&from.join(&name), &to.join(name));
    }
}

/// Applies each change to a new and to a reopened store, between the writes with the numbers 2 and 3. Then tries a backup.
fn assert_notices_changes<S, T, E: Display>(
    open: impl Fn(&Path) -> S,
    write: impl Fn(&mut S, u8) -> Result<T, E>,
) {
    use Change::*;
    for change in [Remove, Move, Replace, MoveParent, Link, Touch] {
        for is_reopened in [false, true] {
            let home = tempfile::tempdir().unwrap();
            fs::create_dir(home.path().join("data")).unwrap();
            let path = home.path().join("data/store");
            if is_reopened {
                drop(open(&path));
            }
            let mut store = open(&path);
            let mut error_of = |number| write(&mut store, number).err().map(|it| it.to_string());
            assert_eq!(error_of(2), None);
            let cause = change.apply(&path);
            let error = error_of(3);
            match cause {
                Some(cause) => assert!(
                    error.as_ref().is_some_and(|error| error.contains(cause)),
                    "{change:?}: {error:?}"
                ),
                None => assert_eq!(error, None),
            }
        }
    }
    assert_notices_a_backup(open, write);
}

/// Copies a backup over an open store, which must then refuse a write and leave the backup's bytes as they are.
fn assert_notices_a_backup<S, T, E: Display>(
    open: impl Fn(&Path) -> S,
    write: impl Fn(&mut S, u8) -> Result<T, E>,
) {
    for is_snapshot in [false, true] {
        let home = tempfile::tempdir().unwrap();
        let [path, backup] = ["store", "backup"].map(|name| home.path().join(name));
        let mut store = open(&path);
        assert!(write(&mut store, 1).is_ok());
        // A snapshot differs least from the open store: only by one record of its log or journal.
        if is_snapshot {
            copy(&path, &backup);
        } else {
            drop(store);
            copy(&path, &backup);
            store = open(&path);
        }
        assert!(write(&mut store, 2).is_ok());
        copy(&backup, &path);
        let restored = contents(&path);
        let error = write(&mut store, 3).err().unwrap().to_string();
        assert!(error.contains("the store was overwritten"), "{error}");
        drop(store);
        assert!(contents(&path) == restored);
    }
}

#[test]
fn counter_refuses_a_commit() {
    assert_notices_changes(
        |path| SharedCounter::open(path, "a", Offline, Durability::OnDemand).unwrap(),
        |counter, _| {
            counter.writer().increment("k")?;
            counter.commit()
        },
    );
}

#[test]
fn catalog_refuses_a_put() {
    assert_notices_changes(
        |path| MvccStore::open(path, CACHE).unwrap(),
        |store, number| store.put_at("key".into(), "value".into(), number.into(), 0),
    );
}

#[test]
fn chunk_store_refuses_a_new_and_a_repeated_upload() {
    for is_repeated in [false, true] {
        assert_notices_changes(
            |path| ChunkStore::open(path, Address([1; 32]), CACHE).unwrap(),
            |store, number| {
                let payload = if is_repeated { number.min(2) } else { number };
                let (address, data) = chunk::new(&[payload]).unwrap();
                let chunk = Chunk {
                    address,
                    data,
                    stamp: vec![7; 97].into(),
                };
                store.put(Mode::Upload, &[chunk])
            },
        );
    }
}

fn open_replica(path: &Path) -> DurableReplica<Folder> {
    let settings = Settings::new(Group::new(["a".into(), "b".into()]).unwrap(), Node(0));
    DurableReplica::open(Folder::open(path).unwrap(), settings.into(), None).unwrap()
}

fn create(number: u8) -> FramedRequest {
    FramedRequest::Create {
        user: "u".into(),
        mailbox: number.to_string().into(),
        tag: number.to_string().into(),
    }
}

#[test]
fn causal_replica_refuses_a_submit() {
    assert_notices_changes(open_replica, |replica, number| {
        replica.submit(&create(number)).map(Result::unwrap)
    });
}

#[test]
fn closing_changes_no_backup_that_was_copied_over_the_store() {
    let home = tempfile::tempdir().unwrap();
    let [live, backup] = ["live", "backup"].map(|name| home.path().join(name));
    fs::create_dir(&live).unwrap();
    let open = || {
        let counter = live.join("counter");
        let counter = SharedCounter::open(counter, "a", Offline, Durability::OnDemand).unwrap();
        counter.writer().increment("k").unwrap();
        counter.commit().unwrap();
        (counter, open_replica(&live.join("causal")))
    };
    drop(open());
    copy(&live, &backup);
    let (counter, mut replica) = open();
    replica.submit(&create(1)).unwrap().unwrap();
    copy(&backup, &live);
    let restored = contents(&live);
    drop(counter);
    assert!(replica.close().is_err());
    assert!(contents(&live) == restored);
}

#[test]
fn causal_replica_changes_no_file_of_a_directory_that_replaced_its_own() {
    let home = tempfile::tempdir().unwrap();
    let path = home.path().join("store");
    let files = || {
        let entries = fs::read_dir(&path).unwrap().map(|it| it.unwrap().path());
        Vec::from_iter(entries.map(|file| (fs::read(&file).unwrap(), file)))
    };
    // The journal is opened at the first submit, and the checkpoint of a shutdown creates files.
    for has_submitted in [false, true] {
        let mut replica = open_replica(&path);
        if has_submitted {
            replica.submit(&create(1)).unwrap().unwrap();
        }
        let cause = Change::Replace.apply(&path).unwrap();
        let before = files();
        let error = if has_submitted {
            replica.close().unwrap_err()
        } else {
            replica.submit(&create(1)).unwrap_err()
        };
        assert!(error.to_string().contains(cause), "{error}");
        assert_eq!(files(), before);
        fs::remove_dir_all(home.path().join("moved")).unwrap();
    }
}
