//! Tests the store contract (spec 5) on the database.

mod database;
mod guard;
mod sequences;
mod threads;

#[path = "../../core/store/calls.rs"]
mod calls;
#[path = "../../core/store/facts.rs"]
#[macro_use]
mod facts;
#[path = "../../core/store/subject.rs"]
mod subject;

use concord_adapters::catalog::MvccStore;
use tempfile::TempDir;

use crate::simulated::{Flush, Simulated};
use subject::Subject;

/// A cache size of a few database pages.
const CACHE: usize = 1 << 16;

/// The database in a file.
struct OnFile {
    store: Option<MvccStore>,
    folder: TempDir,
}

impl Subject for OnFile {
    type Store = MvccStore;

    fn new() -> Self {
        let mut subject = Self {
            store: None,
            folder: tempfile::tempdir().expect("a folder"),
        };
        subject.reopen();
        subject
    }

    fn store(&mut self) -> &mut MvccStore {
        self.store.as_mut().expect("it is always opened again")
    }

    fn reopen(&mut self) {
        if let Some(store) = self.store.take() {
            store.close().expect("nothing failed");
        }
        let file = self.folder.path().join("versions.redb");
        self.store = Some(MvccStore::open(file, CACHE).expect("it opens"));
    }
}

/// The database on a simulated disk that loses unflushed writes at each reopening.
struct OnSimulated {
    store: Option<MvccStore>,
    disk: Simulated,
}

impl Subject for OnSimulated {
    type Store = MvccStore;

    fn new() -> Self {
        let disk = Simulated::new(Vec::new(), u64::MAX, Flush::Kept);
        let mut subject = Self { store: None, disk };
        subject.open();
        subject
    }

    fn store(&mut self) -> &mut MvccStore {
        self.store.as_mut().expect("it is always opened again")
    }

    fn reopen(&mut self) {
        self.disk.crash();
        let flushed = self.disk.flushed();
        self.disk = Simulated::new(flushed, u64::MAX, Flush::Kept);
        self.open();
    }
}

impl OnSimulated {
    fn open(&mut self) {
        let opened = MvccStore::with_backend("simulated", self.disk.clone(), CACHE);
        self.store = Some(opened.expect("it opens"));
    }
}

conformance!(file: OnFile);
conformance!(simulated_disk: OnSimulated);
