//! Verifies the directory of a stopped node without changing it.

use std::path::Path;
use std::sync::Arc;

use concord_causal::process::layout::{self, CHECKPOINT};
use concord_causal::process::recovery::{self, CHECKPOINT_RECORDS};
use concord_causal::process::{Directory, Parameters, checkpoint};

use super::directory::Folder;
use super::error::{StoreError, described};
use crate::integrity::{Damage, Verification};

/// Verifies a directory of any format. The verdict is that of a real start.
///
/// # Errors
/// If the directory is not that of a node, cannot be read, or is in use.
pub(crate) fn verify(directory: &Path) -> Result<Verification, StoreError> {
    let mut folder = Folder::open_shared(directory)?;
    let listed = folder.files();
    let mut journals = listed.map_err(|it| StoreError::unchanged(folder.name(), "listed", it))?;
    journals.retain(|name| layout::generation_of(name).is_some());
    let mut read = |name: &str| folder.read(name).ok().flatten().unwrap_or_default();
    let file = read(CHECKPOINT);
    let settings = checkpoint::verified(&file).ok();
    let settings = settings.and_then(checkpoint::settings_in).or_else(|| {
        let mut journals = journals.iter().map(|name| read(name));
        journals.find_map(|journal| checkpoint::settings_in(recovery::label(&journal)?))
    });
    let path = format!("{}/{CHECKPOINT}", folder.name());
    let mut verification = Verification {
        kind: "causal".to_owned(),
        ..Verification::default()
    };
    if let Some(settings) = settings {
        let found = recovery::recover(&mut folder, &Arc::new(settings), Parameters::NODE)?;
        verification.records = found.records;
        verification.damages = found.damages.iter().map(described).collect();
        verification.torn_tail = found.torn.first().map(|tail| described(&tail.location));
    } else if checkpoint::is_later_version(&file) {
        return Err(StoreError::LaterRelease { file: path });
    } else if !journals.is_empty() || checkpoint::has_magic(&file) {
        verification.damages.push(Damage {
            file: path,
            bytes: 0..file.len() as u64,
            cause: "no valid checkpoint".to_owned(),
            records: CHECKPOINT_RECORDS.to_owned(),
        });
    } else {
        let directory = folder.name();
        return Err(StoreError::NotANode { directory });
    }
    Ok(verification)
}
