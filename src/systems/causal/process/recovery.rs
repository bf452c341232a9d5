//! Reads a replica's directory without changing it: verifies every file, and salvages what is intact (spec 6.11).

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use concord_base::media::is_media_error;

use super::checkpoint::{self, CheckpointError, Header};
use super::directory::Directory;
use super::encoding::Reader;
use super::error::{Damage, Error};
use super::layout::{self, CHECKPOINT, CLOCK};
use super::reader::{Scan, path};
use super::writer::{clock_text, parse_clock};
use super::{Parameters, migration};
use crate::replica::Store;
use crate::replica::journal::{self, Contents, Format};
use crate::{Clock, Settings};

/// The origin of a recovered store.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Source {
    /// No node has used the directory.
    Unused,
    /// The store was converted from the files of storage format 1 or 2.
    Migrated,
    /// The store was read from a checkpoint and a journal, or from their intact parts.
    Files,
}

/// The bytes of a write that a crash interrupted.
#[derive(Debug)]
pub struct TornTail {
    pub location: Damage,
    pub bytes: Bytes,
}

/// The contents of a directory.
#[derive(Debug)]
pub struct Recovered {
    pub source: Source,
    pub store: Store,
    /// The checkpoint's header. After damage, it has the pending repair and a generation above that of every file.
    pub header: Header,
    /// The generation and the contents of each journal that was read, in ascending order.
    pub journals: Vec<(u64, Contents)>,
    pub checkpoint_bytes: u64,
    /// The number of intact checkpoints, journal entries and log records.
    pub records: u64,
    /// Whether the files can be used as they are. A journal's updates may not be durable after a kill or a failed sync.
    pub is_clean: bool,
    pub damages: Vec<Damage>,
    /// Whether the damage may have destroyed messages.
    pub has_loss: bool,
    pub torn: Vec<TornTail>,
    /// The label of the last journal that was read.
    pub(super) label: Bytes,
    pub(super) settings: Arc<Settings>,
    pub(super) parameters: Parameters,
}

impl TornTail {
    /// Describes the bytes from `offset` to the end of a torn write. `file` is a path.
    pub(super) fn new(file: String, offset: u64, bytes: Bytes, records: String) -> Self {
        let cause = if bytes.is_empty() {
            "the end of the file is missing"
        } else {
            "incomplete entry"
        };
        let location = Damage {
            file,
            bytes: offset..offset + bytes.len() as u64,
            cause: cause.to_owned(),
            records,
        };
        Self { location, bytes }
    }
}

impl Recovered {
    /// Ends a pending repair, so that the process waits for no lost message.
    pub fn end_repair(&mut self) {
        if self.header.repair.take().is_some() {
            self.is_clean = false;
        }
    }
}

/// Reads a directory of any storage format.
///
/// # Errors
/// If a file cannot be accessed, or belongs to another node or a later release. Damage is no error.
pub fn recover(
    directory: &mut impl Directory,
    settings: &Arc<Settings>,
    parameters: Parameters,
) -> Result<Recovered, Error> {
    let mut recovery = Recovery::new(directory, settings, parameters)?;
    recovery.run()?;
    Ok(recovery.found)
}

/// Returns the label of a journal, which is a copy of its checkpoint's header.
pub fn label(journal: &[u8]) -> Option<&[u8]> {
    Some(&journal[Format::detect(journal).body(journal, 0)?])
}

/// Returns whether a journal of any format holds more than a new one does.
pub(super) fn has_updates(journal: &[u8]) -> bool {
    !Format::detect(journal).scan(journal).bodies.is_empty()
}

struct Recovery<'a, D> {
    scan: Scan<'a, D>,
    names: Vec<String>,
    found: Recovered,
}

/// The description of the records in a checkpoint.
pub const CHECKPOINT_RECORDS: &str = "all messages up to the last checkpoint";

impl<'a, D: Directory> Recovery<'a, D> {
    fn new(
        directory: &'a mut D,
        settings: &'a Arc<Settings>,
        parameters: Parameters,
    ) -> Result<Self, Error> {
        let store = Store::initial(settings).map_err(|source| Error::InitialClock {
            directory: directory.name(),
            source,
        })?;
        let store = store.with_parameters(parameters);
        let mut scan = Scan::new(directory, settings);
        Ok(Self {
            names: scan.files()?,
            scan,
            found: Recovered {
                source: Source::Files,
                store,
                header: Header::UNUSED,
                journals: Vec::new(),
                checkpoint_bytes: 0,
                records: 0,
                is_clean: false,
                damages: Vec::new(),
                has_loss: false,
                torn: Vec::new(),
                label: Bytes::new(),
                settings: Arc::clone(settings),
                parameters,
            },
        })
    }

    fn run(&mut self) -> Result<(), Error> {
        let file = match self.read(CHECKPOINT)? {
            Ok(file) => file,
            Err(_) if !self.has(CHECKPOINT) && self.scan.check_unused().is_ok() => {
                self.found.source = Source::Unused;
                return Ok(());
            }
            Err(cause) => return self.lose_checkpoint(0, cause),
        };
        self.found.checkpoint_bytes = file.len() as u64;
        let settings = self.scan.settings;
        let error = match checkpoint::open_first_version(&file, settings) {
            Ok(Some((generation, body))) => return self.migrate(generation, body),
            Ok(None) => match checkpoint::decode_store(&file, settings) {
                Ok((header, store)) => return self.resume(header, store),
                Err(error) => error,
            },
            Err(error) => error,
        };
        match error {
            CheckpointError::Damaged(flaw) => self.lose_checkpoint(file.len(), flaw.found),
            error => Err(self.scan.unusable(error)),
        }
    }

    /// Continues from an intact checkpoint of storage format 1 or 2.
    fn migrate(&mut self, generation: u64, body: Reader<'_>) -> Result<(), Error> {
        let migrated = match migration::read(&mut self.scan, generation, body) {
            Err(Error::Damaged {
                file,
                offset,
                found,
                expected,
            }) => {
                self.found.has_loss = true;
                self.found.damages.push(Damage {
                    file,
                    bytes: offset..offset,
                    cause: format!("{found}, expected {expected}"),
                    records: "all messages, since storage formats 1 and 2 cannot be read in part"
                        .to_owned(),
                });
                return self.salvage();
            }
            result => result?,
        };
        let found = &mut self.found;
        found.source = Source::Migrated;
        found.header.generation = generation;
        found.store = migrated.store.with_parameters(found.parameters);
        found.records = migrated.records;
        found.torn = migrated.torn;
        let floor = self.read_clock()?;
        if journal::shortfall(&self.found.store, &floor) > 0 {
            let len = self.found.checkpoint_bytes;
            self.lose(
                CHECKPOINT,
                0..len,
                format!("older than {CLOCK}"),
                CHECKPOINT_RECORDS,
            );
            self.raise_floor(&floor);
            self.begin_repair(None);
        }
        Ok(())
    }

    /// Continues from an intact checkpoint.
    fn resume(&mut self, header: Header, store: Store) -> Result<(), Error> {
        let generation = header.generation;
        let format = header.journal;
        self.found.header = header;
        self.found.store = store.with_parameters(self.found.parameters);
        self.found.records = 1;
        self.check_clock()?;
        self.replay(generation, Some(format))?;
        for later in self.journals().into_iter().filter(|it| *it > generation) {
            // An interrupted checkpoint leaves a later journal, but one without updates.
            let name = layout::journal(later);
            if (self.read(&name)?).is_ok_and(|bytes| has_updates(&bytes)) {
                let len = self.found.checkpoint_bytes;
                self.lose(
                    CHECKPOINT,
                    0..len,
                    format!("older than {name}"),
                    CHECKPOINT_RECORDS,
                );
                self.replay(later, None)?;
            }
        }
        let found = &mut self.found;
        found.is_clean = format != Format::Plain
            && found.records == 1
            && found.damages.is_empty()
            && found.torn.is_empty()
            && self.names.iter().any(|name| name == CLOCK)
            && layout::leftovers(self.names.clone(), generation).is_empty();
        if found.has_loss {
            // Decoding again is cheaper than copying the store at every start.
            let file = self.read(CHECKPOINT)?.unwrap_or_default();
            let checkpoint = checkpoint::decode_store(&file, self.scan.settings);
            self.begin_repair(checkpoint.ok().map(|(_, store)| store));
        }
        Ok(())
    }

    /// Continues without a checkpoint, from the journals and the clock file.
    fn lose_checkpoint(&mut self, len: usize, cause: String) -> Result<(), Error> {
        self.lose(CHECKPOINT, 0..len as u64, cause, CHECKPOINT_RECORDS);
        self.salvage()
    }

    fn salvage(&mut self) -> Result<(), Error> {
        for generation in self.journals() {
            // A journal of storage format 1 or 2 holds no updates.
            if !self.has(&layout::send_log(generation)) {
                self.replay(generation, None)?;
            }
        }
        let floor = self.read_clock()?;
        self.raise_floor(&floor);
        self.begin_repair(None);
        Ok(())
    }

    /// Applies the valid entries of a journal. Without a `format`, the journal's checkpoint is lost.
    fn replay(&mut self, generation: u64, format: Option<Format>) -> Result<(), Error> {
        let name = layout::journal(generation);
        let bytes = match self.read(&name)? {
            Ok(bytes) => bytes,
            Err(cause) => {
                self.lose(&name, 0..0, cause, "all updates since the checkpoint");
                return Ok(());
            }
        };
        let settings = self.scan.settings;
        if format.is_none()
            && let Some(label) = label(&bytes)
        {
            match checkpoint::decode_label(label, settings) {
                Ok(header) => {
                    self.found.header.cluster = header.cluster;
                    header.repair.inspect(|floor| self.raise_floor(floor));
                }
                Err(error @ CheckpointError::Other(..)) => return Err(self.scan.unusable(error)),
                Err(_) => {}
            }
        }
        let format = format.unwrap_or_else(|| Format::detect(&bytes));
        let label = format.body(&bytes, 0).unwrap_or_default();
        self.found.label = Bytes::copy_from_slice(&bytes[label]);
        let contents = format.replay(&bytes, &mut self.found.store, settings);
        self.found.records += contents.bodies.len() as u64;
        for gap in &contents.gaps {
            let before = gap.preceding;
            let after = contents.bodies.len().saturating_sub(before);
            let records = format!("the updates between {before} earlier and {after} later ones");
            let range = gap.bytes.start as u64..gap.bytes.end as u64;
            if gap.is_torn {
                let file = path(self.scan.directory, &name);
                let torn = bytes.slice(gap.bytes.clone());
                self.found
                    .torn
                    .push(TornTail::new(file, range.start, torn, records));
            } else {
                self.lose(&name, range, "no valid entry".to_owned(), &records);
            }
        }
        self.found.journals.push((generation, contents));
        Ok(())
    }

    /// Returns the clock of the last checkpoint according to the clock file.
    fn read_clock(&mut self) -> Result<Clock, Error> {
        let file = self.read(CLOCK)?.unwrap_or_default();
        Ok(parse_clock(&self.scan.settings.group, &file))
    }

    /// Compares the clock file with the checkpoint, from which it is derived.
    fn check_clock(&mut self) -> Result<(), Error> {
        let generation = self.found.header.generation;
        let expected = clock_text(&self.scan.settings.group, self.found.store.clock());
        // A checkpoint replaces the clock file before it removes the files of the previous generation.
        let mut generations = self.names.iter().filter_map(|it| layout::generation_of(it));
        if generations.any(|it| it < generation) || (generation == 1 && !self.has(CLOCK)) {
            return Ok(());
        }
        let (len, cause) = match self.read(CLOCK)? {
            Ok(file) if file == expected => return Ok(()),
            Ok(file) => (file.len(), "differs from the checkpoint".to_owned()),
            Err(cause) => (0, cause),
        };
        let damage = self.locate(CLOCK, 0..len as u64, cause, "no message");
        self.found.damages.push(damage);
        Ok(())
    }

    /// Records that messages must be fetched from peers. `checkpoint` is the store without its journal, if intact.
    fn begin_repair(&mut self, checkpoint: Option<Store>) {
        let settings = self.scan.settings;
        let checkpoint = checkpoint.unwrap_or_else(|| Store::new(settings));
        let floor = journal::clock_before_damage(settings, &checkpoint, &self.found.store);
        self.raise_floor(&floor);
        let generations = self.names.iter().filter_map(|it| layout::generation_of(it));
        let header = &mut self.found.header;
        header.generation = generations.fold(header.generation.max(1), u64::max);
    }

    fn raise_floor(&mut self, floor: &Clock) {
        let repair = self
            .found
            .header
            .repair
            .get_or_insert_with(|| floor.clone());
        repair.merge(floor);
    }

    /// Reads a file. The inner error says why its content is lost.
    fn read(&mut self, name: &str) -> Result<Result<Bytes, String>, Error> {
        match self.scan.read(name) {
            Ok(file) => Ok(file
                .map(Bytes::from)
                .ok_or_else(|| "no such file".to_owned())),
            Err(Error::Unchanged { source, .. }) if is_media_error(&source) => {
                Ok(Err(source.to_string()))
            }
            Err(error) => Err(error),
        }
    }

    fn has(&self, name: &str) -> bool {
        self.names.iter().any(|it| it == name)
    }

    /// Returns the generations that have a journal, in ascending order.
    fn journals(&self) -> Vec<u64> {
        let generations = self.names.iter().filter_map(|name| {
            layout::generation_of(name).filter(|it| *name == layout::journal(*it))
        });
        let mut generations: Vec<u64> = generations.collect();
        generations.sort_unstable();
        generations
    }

    fn locate(&self, name: &str, bytes: Range<u64>, cause: String, records: &str) -> Damage {
        Damage {
            file: path(self.scan.directory, name),
            bytes,
            cause,
            records: records.to_owned(),
        }
    }

    fn lose(&mut self, name: &str, bytes: Range<u64>, cause: String, records: &str) {
        let damage = self.locate(name, bytes, cause, records);
        self.found.damages.push(damage);
        self.found.has_loss = true;
    }
}
