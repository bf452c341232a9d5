//! `concord verify`: checks a stopped store.

use std::path::PathBuf;

use anyhow::{Result, anyhow};
use clap::Args;
use concord_cli::options::Format;
use concord_cli::{Console, exit};
use serde_json::{Value, json};

use crate::adapters::integrity::{Damage, Verification, verify};

const EXAMPLES: &str = "\
Examples:
  concord verify a.redb     the store of a counter, a pullsync node or a catalog
  concord verify a          the directory of a causal node

Exit codes: 0 if the store is intact, 1 if it is damaged, 2 if PATH is not a store or is in use.";

/// Check a stopped store for damage, without changing it.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Verify {
    /// Database file or node directory.
    path: PathBuf,

    /// Output format. `json` prints one `concord.verify/1` document.
    #[arg(long, value_enum, default_value_t, help_heading = "Output")]
    format: Format,
}

impl Verify {
    pub(super) fn run(self, console: &mut Console<'_>) -> Result<u8> {
        // The message already includes its source.
        let verification = verify(&self.path).map_err(|error| anyhow!("{error}"))?;
        if self.format == Format::Json {
            console.print_document(&document(&verification))?;
        } else {
            console.print(self.text(&verification))?;
        }
        if verification.damages.is_empty() {
            Ok(exit::HOLDS)
        } else {
            Ok(exit::VIOLATED)
        }
    }

    fn text(&self, verification: &Verification) -> String {
        let mut text = String::new();
        for damage in &verification.damages {
            text += &format!("{damage}\n");
        }
        if let Some(Damage { file, bytes, .. }) = &verification.torn_tail {
            text += &format!(
                "{file}: bytes {bytes:?}: an incomplete last write, which the next start discards\n"
            );
        }
        let verdict = if verification.damages.is_empty() {
            "intact"
        } else {
            "damaged"
        };
        let Verification { kind, records, .. } = verification;
        let path = self.path.display();
        let kind = kind.escape_debug();
        text + &format!("{path}: {verdict} ({kind} store, intact records: {records})\n")
    }
}

fn document(verification: &Verification) -> Value {
    let part = |damage: &Damage| {
        json!({
            "file": damage.file,
            "start": damage.bytes.start,
            "end": damage.bytes.end,
            "cause": damage.cause,
            "records": damage.records,
        })
    };
    json!({
        "schema": "concord.verify/1",
        "intact": verification.damages.is_empty(),
        "kind": verification.kind,
        "records": verification.records,
        "damages": Vec::from_iter(verification.damages.iter().map(part)),
        "torn_tail": verification.torn_tail.as_ref().map(part),
    })
}
