//! The document that makes two logs a checkpoint: whose they are, and how much of them counts.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read as _, Write as _};
use std::path::Path;
use std::sync::OnceLock;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use super::DiskError;
use super::log::Extent;
use crate::checker::counterexample::{Origin, digest, first_digits};
use crate::checker::edges::Instance;
use crate::checker::plan::Plan;
use crate::checker::{Bounds, Checkable};

const NAME: &str = "checkpoint.json";
const SCHEMA: &str = "concord.checkpoint/1";

/// Which search it is.
pub(crate) struct Identity {
    /// With its variant.
    model: String,
    bounds: Bounds,
    /// Of the claims, the initial states and the steps out of these.
    digest: String,
}

/// How far a search has come, beside what its logs say.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Standing {
    pub(super) actions: Vec<u64>,
    pub(super) found: Vec<Option<u32>>,
    /// None without liveness.
    pub(super) instances: Option<Vec<Option<Instance>>>,
    pub(super) sums: Sums,
    /// See [`Checkable::notes`].
    pub(super) notes: u64,
}

/// Sums of fingerprints, which show whether the states that are computed again are those that were found.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(super) struct Sums {
    /// Of the states of the current layer that are not expanded.
    pub(super) current: u64,
    /// Of the next layer.
    pub(super) next: u64,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Checkpoint {
    pub(super) known: Extent,
    pub(super) journal: Extent,
    pub(super) standing: Standing,
}

impl Identity {
    pub(crate) fn of<M: Checkable>(plan: &Plan<'_, M>, origin: &Origin<'_>) -> Self {
        let mut first = Vec::new();
        for state in plan.initial() {
            first.push(plan.model.representative(&state).is_some().into());
            first.push(plan.fingerprint(&state));
            plan.steps(&state, &mut Vec::new(), |_, next| {
                first.push(plan.fingerprint(&next))
            });
        }
        let claims = plan.claims.iter();
        let claims = claims.map(|claim| {
            (
                claim.name,
                claim.goal.kind(),
                claim.fairness.weak,
                claim.fairness.strong,
            )
        });
        Identity {
            model: format!("{}@{}", origin.model, origin.variant),
            bounds: plan.model.bounds(),
            digest: digest(&(claims.collect::<Vec<_>>(), &plan.kinds, first)),
        }
    }

    /// The name of its directory.
    pub(super) fn directory(&self) -> String {
        let is_plain = |c: char| c.is_alphanumeric() || "@_".contains(c);
        self.model.replace(|c| !is_plain(c), "-")
    }

    /// What a checkpoint must agree in, the most telling first.
    fn fields(&self) -> io::Result<[(&'static str, Value); 6]> {
        Ok([
            ("schema", SCHEMA.into()),
            ("version", env!("CARGO_PKG_VERSION").into()),
            ("model", self.model.as_str().into()),
            ("bounds", self.bounds.clone().into()),
            ("program", program()?.into()),
            ("digest", self.digest.as_str().into()),
        ])
    }
}

/// The digest of the running program. Nothing less tells that no step and no predicate has changed.
fn program() -> io::Result<&'static str> {
    static DIGEST: OnceLock<String> = OnceLock::new();
    if let Some(digest) = DIGEST.get() {
        return Ok(digest);
    }
    let mut program = File::open(std::env::current_exe()?)?;
    let (mut sum, mut buffer) = (Sha256::new(), vec![0; 1 << 16]);
    while let read @ 1.. = program.read(&mut buffer)? {
        sum.update(&buffer[..read]);
    }
    Ok(DIGEST.get_or_init(|| first_digits(&sum.finalize())))
}

impl Checkpoint {
    /// The one in this directory, if there is one.
    pub(super) fn read(directory: &Path, identity: &Identity) -> Result<Option<Self>, DiskError> {
        let fields = identity
            .fields()
            .map_err(DiskError::io("the file of this program"))?;
        let path = directory.join(NAME);
        let text = match fs::read(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            read => read.map_err(DiskError::io(&path))?,
        };
        let damaged = |error| DiskError::damaged(&path, error);
        let document: Value = serde_json::from_slice(&text).map_err(damaged)?;
        if let Some((what, expected)) = fields.iter().find(|(name, value)| document[name] != *value)
        {
            return Err(DiskError::Foreign {
                path: directory.to_owned(),
                what: (*what).to_owned(),
                found: document[what].to_string(),
                expected: expected.to_string(),
            });
        }
        let checkpoint = Self::deserialize(&document).map_err(damaged)?;
        if document["checksum"] != digest(&checkpoint) {
            return Err(DiskError::damaged(path, "its checksum is wrong"));
        }
        Ok(Some(checkpoint))
    }

    /// Replaces the one in this directory. A crash leaves one of both, and the logs have what either needs.
    pub(super) fn write(&self, directory: &Path, identity: &Identity) -> io::Result<()> {
        let mut document = serde_json::to_value(self)?;
        document["checksum"] = digest(self).into();
        for (name, value) in identity.fields()? {
            document[name] = value;
        }
        let draft = directory.join(NAME).with_extension("new");
        let mut file = File::create(&draft)?;
        file.write_all(format!("{document:#}\n").as_bytes())?;
        file.sync_all()?;
        fs::rename(draft, directory.join(NAME))
    }
}
