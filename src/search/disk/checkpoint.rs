//! The checkpoint's manifest, which identifies the search and records the valid length of its two logs.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Read as _, Write as _};
use std::path::Path;
use std::sync::OnceLock;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use xxhash_rust::xxh3::Xxh3;

use super::SearchError;
use super::log::Extent;
use crate::bfs::{Explored, SearchContext};
use crate::digest::digest;
use crate::fairness::Instance;
use crate::fingerprint::Hashing;
use crate::notes::Notes;
use crate::readable::escape;
use crate::signature::Signature;

const NAME: &str = "checkpoint.json";
const SCHEMA: &str = "concord.checkpoint/1";

/// The model and settings that identify a search. A checkpoint or a peer process must have equal ones.
pub struct Identity {
    /// The model's registered name, including its variant.
    pub model: String,
    /// The name that the model has in its `Check`.
    pub name: String,
    pub bounds: Value,
    pub hashing: Hashing,
    pub is_exact: bool,
    pub trusts_hash: bool,
    /// A digest of the properties, the initial states and their transitions.
    pub digest: String,
    /// The process's index and the number of processes, in a distributed search.
    pub process: Option<String>,
}

/// The counters and results that a checkpoint stores in its manifest, because its log files do not contain them.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SavedProgress {
    pub(crate) actions: Vec<u64>,
    pub(crate) found: Vec<Option<u32>>,
    /// The action instance of each fairness label, or `None` without liveness properties.
    pub instances: Option<Vec<Option<Instance>>>,
    pub sums: Sums,
    pub signature: Signature,
    #[serde(rename = "notes")]
    cut: u64,
    kinds: BTreeMap<u16, String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    facts: Option<String>,
    /// The reason why the states' `Hash` has failed its test. A resumed search may not meet such a state again.
    #[serde(skip_serializing_if = "Option::is_none")]
    doubt: Option<String>,
}

/// Checksums over state fingerprints, which verify that recomputed states equal the ones originally found.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct Sums {
    /// The sum of the fingerprints of the current layer's unexpanded states.
    pub current: u64,
    /// The sum of the fingerprints of the next layer.
    pub next: u64,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Checkpoint {
    pub(super) known: Extent,
    pub(super) journal: Extent,
    pub(super) standing: SavedProgress,
    /// The sequence number of this checkpoint, from 1.
    pub(super) saves: u64,
    /// The previous checkpoint, kept because another process may be one save behind.
    pub(super) before: Option<Box<Checkpoint>>,
}

impl SavedProgress {
    /// Captures the progress of a search for a checkpoint.
    pub fn of(
        explored: &Explored,
        instances: Vec<Option<Instance>>,
        sums: Sums,
        signature: Signature,
        setting: &SearchContext<'_>,
    ) -> Self {
        let notes = setting.notes;
        SavedProgress {
            actions: explored.actions.clone(),
            found: explored.found.clone(),
            instances: explored.edges.is_some().then_some(instances),
            sums,
            signature,
            cut: explored.cut,
            facts: notes.export_facts(),
            kinds: notes.lock().kinds.clone(),
            doubt: setting.identifier.doubt().map(str::to_owned),
        }
    }

    /// Copies the saved counts and findings into a resumed search.
    pub fn restore(self, explored: &mut Explored, setting: &SearchContext<'_>) {
        if let Some(why) = self.doubt {
            setting.identifier.distrust(why);
        }
        let notes = setting.notes;
        notes.lock().merge(&Notes { kinds: self.kinds });
        notes.import_facts(self.facts);
        explored.cut = self.cut;
        explored.transitions = self.actions.iter().sum();
        explored.actions = self.actions;
        explored.found = self.found;
    }
}

impl Identity {
    /// Returns the identity of one process of a distributed search.
    pub fn of_process(self, index: usize, count: usize) -> Self {
        Identity {
            process: Some(format!("{index} of {count}")),
            ..self
        }
    }

    /// Returns the name of the search's checkpoint directory.
    pub(super) fn directory(&self) -> String {
        let is_plain = |c: char| c.is_alphanumeric() || "@_".contains(c);
        escape::file_stem(&self.model.replace(|c| !is_plain(c), "-"))
    }

    /// Returns the fields that a checkpoint must match, the most informative first.
    pub fn fields(&self) -> Result<[(&'static str, Value); 12], SearchError> {
        let program = program().map_err(SearchError::io("the file of this program"))?;
        Ok([
            ("schema", SCHEMA.into()),
            ("version", env!("CARGO_PKG_VERSION").into()),
            ("model", self.model.as_str().into()),
            ("bounds", self.bounds.clone()),
            ("program", program.into()),
            ("name", self.name.as_str().into()),
            ("fingerprint_seed", self.hashing.seed.into()),
            ("fingerprint_bits", self.hashing.bits().into()),
            ("exact", self.is_exact.into()),
            ("trust_hash", self.trusts_hash.into()),
            ("digest", self.digest.as_str().into()),
            ("process", self.process.clone().into()),
        ])
    }
}

/// Returns the digest of the running executable. Only an equal executable guarantees unchanged transitions and
/// predicates.
fn program() -> io::Result<&'static str> {
    static DIGEST: OnceLock<String> = OnceLock::new();
    if let Some(digest) = DIGEST.get() {
        return Ok(digest);
    }
    let mut program = File::open(std::env::current_exe()?)?;
    // SHA-256 would take a second for an unoptimized executable.
    let mut sum = Xxh3::new();
    let mut buffer = vec![0; 1 << 16];
    while let read @ 1.. = program.read(&mut buffer)? {
        sum.update(&buffer[..read]);
    }
    Ok(DIGEST.get_or_init(|| format!("{:016x}", sum.digest())))
}

impl Checkpoint {
    /// Reads the checkpoint in `directory`, if there is one.
    pub(super) fn read(directory: &Path, identity: &Identity) -> Result<Option<Self>, SearchError> {
        let fields = identity.fields()?;
        let path = directory.join(NAME);
        let text = match fs::read(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            read => read.map_err(SearchError::io(&path))?,
        };
        let damaged = |error| SearchError::damaged(&path, error);
        let document: Value = serde_json::from_slice(&text).map_err(damaged)?;
        if let Some((what, expected)) = fields.iter().find(|(name, value)| document[name] != *value)
        {
            return Err(SearchError::Foreign {
                path: directory.to_owned(),
                what: (*what).to_owned(),
                found: document[what].to_string(),
                expected: expected.to_string(),
            });
        }
        let checkpoint = Self::deserialize(&document).map_err(damaged)?;
        if document["checksum"] != digest(&checkpoint) {
            return Err(SearchError::damaged(path, "its checksum is wrong"));
        }
        Ok(Some(checkpoint))
    }

    /// Reverts `directory` to the previous checkpoint, because the logs are about to be overwritten.
    pub(super) fn take_back(
        self,
        directory: &Path,
        identity: &Identity,
    ) -> io::Result<Option<Self>> {
        match &self.before {
            Some(before) => before.write(directory, identity)?,
            None => fs::remove_file(directory.join(NAME))?,
        }
        Ok(self.before.map(|before| *before))
    }

    /// Atomically replaces the checkpoint in `directory`. The logs are valid for both the old and the new one.
    pub(super) fn write(&self, directory: &Path, identity: &Identity) -> io::Result<()> {
        let mut document = serde_json::to_value(self)?;
        document["checksum"] = digest(self).into();
        for (name, value) in identity.fields().map_err(io::Error::other)? {
            document[name] = value;
        }
        let draft = directory.join(NAME).with_extension("new");
        let mut file = super::folder::create(&draft)?;
        file.write_all(format!("{document:#}\n").as_bytes())?;
        file.sync_all()?;
        fs::rename(draft, directory.join(NAME))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fuzz_documents() {
        let identity = Identity {
            model: "system/model".to_owned(),
            name: "model".to_owned(),
            bounds: Value::Null,
            hashing: Hashing::default(),
            is_exact: false,
            trusts_hash: false,
            digest: "00".to_owned(),
            process: None,
        };
        let original = Checkpoint {
            known: Extent::default(),
            journal: Extent::default(),
            standing: SavedProgress {
                actions: vec![3, 4],
                found: vec![Some(1), None],
                instances: None,
                sums: Sums::default(),
                signature: Signature::default(),
                cut: 0,
                facts: None,
                doubt: None,
                kinds: [(1, "send".to_owned())].into(),
            },
            saves: 1,
            before: None,
        };
        let directory = tempfile::tempdir().unwrap();
        original.write(directory.path(), &identity).unwrap();
        let path = directory.path().join(NAME);
        let fuzzer = fuzzer::Fuzzer::new([fs::read(&path).unwrap()]);
        fuzzer.rounds(200).run(|bytes| {
            // Some file systems flush a file that is overwritten.
            fs::remove_file(&path).unwrap();
            fs::write(&path, bytes).unwrap();
            Checkpoint::read(directory.path(), &identity)
                .map(|found| assert_eq!(digest(&found.unwrap()), digest(&original)))
                .is_ok()
        });
    }
}
