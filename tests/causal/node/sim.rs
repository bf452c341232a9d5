//! An in-memory directory that records every operation, so that it can reproduce its state after a crash at any of
//! them.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::sync::{Arc, Mutex};

use common::sized;
use concord_adapters::causal::Directory;

/// At the small size, a write that is longer than this is torn at only this many places, instead of after every byte.
const MAX_TEARS: usize = 1_000;

/// A mutating file system operation.
#[derive(Clone, Debug)]
pub(crate) enum Operation {
    Create(String, Vec<u8>),
    Append(String, Vec<u8>),
    ReplaceStart(String, Vec<u8>),
    Cut(String, u64),
    Sync(String),
    Rename(String, String),
    Remove(String),
    SyncNames,
}

/// The data that a crash loses.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Loss {
    /// The process was killed; nothing is lost.
    Process,
    /// The machine lost power; unsynced changes are lost.
    Power,
    /// Like `Power`, but files keep their length, with zeros in place of the lost data.
    PowerOfGrownFiles,
}

/// A simulated directory, shared by its clones.
#[derive(Clone, Debug, Default)]
pub(crate) struct Sim(Arc<Mutex<State>>);

#[derive(Clone, Debug, Default)]
struct State {
    content: Content,
    operations: Vec<Operation>,
    /// The number of syncs that succeed before one fails, if any.
    syncs: Option<usize>,
}

/// The directory's contents. Names map to file numbers, because a rename moves a name to another file.
#[derive(Clone, Debug, Default)]
struct Content {
    names: BTreeMap<String, usize>,
    durable_names: BTreeMap<String, usize>,
    /// Whether a sync of the names failed, after which no sync writes them until they change again.
    are_names_forgotten: bool,
    files: Vec<File>,
}

#[derive(Clone, Debug, Default)]
struct File {
    bytes: Vec<u8>,
    durable: Vec<u8>,
    /// Whether a sync failed, after which the kernel considers the data written and no later sync writes it.
    is_forgotten: bool,
}

/// Returns the directories that a kill or a power loss at operation `at` can leave.
pub(crate) fn images(operations: &[Operation], at: usize) -> Vec<Sim> {
    let mut images = killed(operations, at);
    for loss in [Loss::Power, Loss::PowerOfGrownFiles] {
        images.push(content_at(operations, at).after(loss));
    }
    images
}

/// Returns the directories that a crash can leave while `start` changes into `end`.
pub(crate) fn crash_images(start: &Sim, end: &Sim) -> Vec<Sim> {
    let mut operations = Vec::new();
    for file in start.clone().files().unwrap() {
        let content = start.content(&file).unwrap();
        operations.extend([
            Operation::Create(file.clone(), content),
            Operation::Sync(file),
        ]);
    }
    operations.push(Operation::SyncNames);
    let first = operations.len();
    operations.extend(end.operations());
    (first..=operations.len())
        .flat_map(|at| images(&operations, at))
        .collect()
}

/// Returns the directories that a kill can leave before operation `at`, and within the bytes that it writes. At the small
/// size, a long write is torn at no more than [`MAX_TEARS`] places.
fn killed(operations: &[Operation], at: usize) -> Vec<Sim> {
    let content = content_at(operations, at);
    let mut images = vec![content.after(Loss::Process)];
    let (name, bytes) = match operations.get(at) {
        Some(Operation::Create(name, bytes) | Operation::Append(name, bytes)) => (name, bytes),
        _ => return images,
    };
    let stride = sized(bytes.len().div_ceil(MAX_TEARS).max(1), 1);
    for kept in (0..bytes.len()).step_by(stride) {
        let mut torn = content.clone();
        if let Operation::Create(..) = operations[at] {
            torn.create(name);
        }
        let appended = torn.append(name, &bytes[..kept]);
        appended.expect("as the whole one");
        images.push(torn.after(Loss::Process));
    }
    images
}

fn content_at(operations: &[Operation], at: usize) -> Content {
    let mut content = Content::default();
    for operation in &operations[..at] {
        content.perform(operation).expect("it was performed before");
    }
    content
}

impl Sim {
    /// Returns all operations so far.
    pub(crate) fn operations(&self) -> Vec<Operation> {
        self.0.lock().expect("no panic").operations.clone()
    }

    pub(crate) fn content(&self, file: &str) -> Option<Vec<u8>> {
        self.clone().read(file).expect("memory does not fail")
    }

    /// Replaces a file's contents without recording an operation.
    pub(crate) fn put(&self, file: &str, bytes: &[u8]) {
        let content = &mut self.0.lock().expect("no panic").content;
        content.create(file);
        content.append(file, bytes).expect("it was just made");
    }

    /// Returns the directory after a crash with this loss.
    pub(crate) fn after(&self, loss: Loss) -> Self {
        self.0.lock().expect("no panic").content.after(loss)
    }

    /// Returns whether the failure that [`Self::fail_after`] has scheduled is still to come.
    pub(crate) fn will_fail(&self) -> bool {
        self.0.lock().expect("no panic").syncs.is_some()
    }

    /// Makes a sync of a file or of the names fail after `syncs` successful ones.
    pub(crate) fn fail_after(&self, syncs: usize) {
        self.0.lock().expect("no panic").syncs = Some(syncs);
    }

    fn one(&self, operation: Operation) -> io::Result<()> {
        let mut state = self.0.lock().expect("no panic");
        if let (Operation::Sync(_) | Operation::SyncNames, Some(left)) =
            (&operation, &mut state.syncs)
        {
            if let Some(fewer) = left.checked_sub(1) {
                *left = fewer;
            } else {
                state.syncs = None;
                match &operation {
                    Operation::Sync(name) => state.content.file(name)?.is_forgotten = true,
                    _ => state.content.are_names_forgotten = true,
                }
                return Err(ErrorKind::StorageFull.into());
            }
        }
        state.content.perform(&operation)?;
        state.operations.push(operation);
        Ok(())
    }
}

impl Content {
    fn perform(&mut self, operation: &Operation) -> io::Result<()> {
        if let Operation::Create(..) | Operation::Rename(..) | Operation::Remove(_) = operation {
            self.are_names_forgotten = false;
        }
        match operation {
            Operation::Create(name, bytes) => {
                self.create(name);
                self.append(name, bytes)
            }
            Operation::Append(name, bytes) => self.append(name, bytes),
            Operation::ReplaceStart(name, bytes) => {
                self.file(name)?.bytes[..bytes.len()].copy_from_slice(bytes);
                Ok(())
            }
            Operation::Cut(name, len) => {
                let len = usize::try_from(*len).expect("files in memory are small");
                self.file(name)?.bytes.truncate(len);
                Ok(())
            }
            Operation::Sync(name) => {
                let file = self.file(name)?;
                if !file.is_forgotten {
                    file.durable.clone_from(&file.bytes);
                }
                Ok(())
            }
            Operation::Rename(from, to) => {
                let number = self.names.remove(from).ok_or(ErrorKind::NotFound)?;
                self.names.insert(to.clone(), number);
                Ok(())
            }
            Operation::Remove(name) => match self.names.remove(name) {
                Some(_) => Ok(()),
                None => Err(ErrorKind::NotFound.into()),
            },
            Operation::SyncNames => {
                if !self.are_names_forgotten {
                    self.durable_names.clone_from(&self.names);
                }
                Ok(())
            }
        }
    }

    fn create(&mut self, name: &str) {
        self.names.insert(name.to_owned(), self.files.len());
        self.files.push(File::default());
    }

    fn append(&mut self, name: &str, bytes: &[u8]) -> io::Result<()> {
        self.file(name)?.bytes.extend(bytes);
        Ok(())
    }

    fn file(&mut self, name: &str) -> io::Result<&mut File> {
        let number = self.names.get(name).ok_or(ErrorKind::NotFound)?;
        Ok(&mut self.files[*number])
    }

    /// Returns the directory that a restart finds after this loss.
    fn after(&self, loss: Loss) -> Sim {
        let mut content = self.clone();
        // After a kill, written data is readable but still not durable.
        if loss != Loss::Process {
            content.names.clone_from(&self.durable_names);
            for file in &mut content.files {
                let len = file.bytes.len();
                file.bytes.clone_from(&file.durable);
                if loss == Loss::PowerOfGrownFiles && file.bytes.len() < len {
                    file.bytes.resize(len, 0);
                }
                file.durable.clone_from(&file.bytes);
                file.is_forgotten = false;
            }
        }
        let operations = Vec::new();
        Sim(Arc::new(Mutex::new(State {
            content,
            operations,
            syncs: None,
        })))
    }
}

impl Directory for Sim {
    fn name(&self) -> String {
        String::from("memory")
    }

    fn files(&mut self) -> io::Result<Vec<String>> {
        let state = self.0.lock().expect("no panic");
        Ok(state.content.names.keys().cloned().collect())
    }

    fn read(&mut self, file: &str) -> io::Result<Option<Vec<u8>>> {
        let mut state = self.0.lock().expect("no panic");
        Ok(state.content.file(file).ok().map(|file| file.bytes.clone()))
    }

    fn create(&mut self, file: &str, content: &[u8]) -> io::Result<()> {
        self.one(Operation::Create(file.to_owned(), content.to_vec()))
    }

    fn append(&mut self, file: &str, bytes: &[u8]) -> io::Result<()> {
        self.one(Operation::Append(file.to_owned(), bytes.to_vec()))
    }

    fn replace_start(&mut self, file: &str, bytes: &[u8]) -> io::Result<()> {
        self.one(Operation::ReplaceStart(file.to_owned(), bytes.to_vec()))
    }

    fn cut(&mut self, file: &str, len: u64) -> io::Result<()> {
        self.one(Operation::Cut(file.to_owned(), len))
    }

    fn sync(&mut self, file: &str) -> io::Result<()> {
        self.one(Operation::Sync(file.to_owned()))
    }

    fn rename(&mut self, from: &str, to: &str) -> io::Result<()> {
        self.one(Operation::Rename(from.to_owned(), to.to_owned()))
    }

    fn remove(&mut self, file: &str) -> io::Result<()> {
        self.one(Operation::Remove(file.to_owned()))
    }

    fn sync_names(&mut self) -> io::Result<()> {
        self.one(Operation::SyncNames)
    }
}

/// Fails each sync of a process in turn, and each sync of its successor. A third process runs without a failure, and
/// then the power fails. `run` is a process: it pushes the number of messages after each result that promises them, and
/// stops at the first error.
pub(crate) fn check_failed_syncs(run: impl Fn(&Sim, &mut Vec<usize>) -> Option<()>) {
    // Returns whether each of the two failures occurred.
    let check = |failures: [usize; 2]| {
        let mut directory = Sim::default();
        let mut counts = Vec::new();
        let have_occurred = failures.map(|syncs| {
            directory.fail_after(syncs);
            let has_failed = run(&directory, &mut counts).is_none();
            assert_ne!(has_failed, directory.will_fail(), "{failures:?}");
            directory = directory.after(Loss::Process);
            // The power may also fail at once.
            let mut later = counts.clone();
            let recovered = run(&directory.after(Loss::Power), &mut later);
            assert!(
                recovered.is_some() && later.is_sorted(),
                "{failures:?}: {later:?}"
            );
            has_failed
        });
        assert!(run(&directory, &mut counts).is_some(), "{failures:?}");
        for loss in [Loss::Power, Loss::PowerOfGrownFiles] {
            let mut later = counts.clone();
            let recovered = run(&directory.after(loss), &mut later);
            assert!(
                recovered.is_some() && later.is_sorted(),
                "{failures:?}: {later:?}"
            );
        }
        have_occurred
    };
    for first in 0.. {
        let mut second = 0;
        while check([first, second]) == [true, true] {
            second += 1;
        }
        if second == 0 {
            assert!(first > 5, "only {first} syncs");
            break;
        }
    }
}
