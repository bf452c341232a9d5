//! Mutants: places with a name that stays when the code around them changes.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display};
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use data_encoding::HEXLOWER;
use sha2::{Digest, Sha256};

use crate::places::{self, Place};
use crate::systems::{self, System};

/// A change to one place of a core.
#[derive(Clone, Debug)]
pub(crate) struct Mutant {
    /// Follows from file, function and change, and not from the line.
    pub(crate) id: String,
    pub(crate) system: &'static System,
    /// Relative to the workspace.
    pub(crate) file: PathBuf,
    pub(crate) place: Place,
    /// The seeds that drew this mutant.
    pub(crate) seeds: BTreeSet<u64>,
    /// Whether `equivalent.txt` lists this mutant.
    pub(crate) is_equivalent: bool,
}

impl Display for Mutant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Place {
            function,
            change,
            line,
            column,
            ..
        } = &self.place;
        let file = self.file.display();
        write!(f, "{file}:{line}:{column}: {change} in {function}")
    }
}

/// Every mutant of a core.
pub(crate) fn all(root: &Path, system: &'static System) -> Result<Vec<Mutant>> {
    let mut sources = Vec::new();
    let mut constants = BTreeSet::new();
    for file in systems::files(root, system)? {
        let source = fs::read_to_string(root.join(&file));
        let source = source.with_context(|| format!("cannot read {}", file.display()))?;
        let parsed = syn::parse_file(&source);
        let parsed = parsed.with_context(|| format!("cannot parse {}", file.display()))?;
        constants.extend(places::constants(&parsed));
        sources.push((file, source, parsed));
    }
    let mut mutants = Vec::new();
    for (file, source, parsed) in sources {
        // Equal changes in one function are told apart by their order.
        let mut equals: BTreeMap<String, usize> = BTreeMap::new();
        for place in places::find(&source, &parsed, &constants) {
            let code = &source[place.range.clone()];
            let what = format!(
                "{}\n{}\n{}\n{code}",
                file.display(),
                place.function,
                place.change
            );
            let before = equals.entry(what.clone()).or_default();
            let id = digest(&format!("{what}\n{before}"));
            *before += 1;
            mutants.push(Mutant {
                id,
                system,
                file: file.clone(),
                place,
                seeds: BTreeSet::new(),
                is_equivalent: false,
            });
        }
    }
    Ok(mutants)
}

/// Marks `count` of `mutants` as drawn by `seed`. Each has its own rank, so a code change moves few of them.
pub(crate) fn draw(mutants: &mut [Mutant], seed: u64, count: usize) {
    mutants.sort_by_cached_key(|mutant| digest(&format!("{seed} {}", mutant.id)));
    for mutant in mutants.iter_mut().take(count) {
        mutant.seeds.insert(seed);
    }
}

/// Eight digits are enough for the few thousand places there are.
fn digest(text: &str) -> String {
    HEXLOWER.encode(&Sha256::digest(text.as_bytes())[..4])
}
