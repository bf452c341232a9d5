//! Lists and samples mutants, with ids that stay stable when the surrounding code changes.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display};
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use data_encoding::HEXLOWER;
use sha2::{Digest, Sha256};

use crate::places::{self, Mutation};
use crate::systems::{self, System};

/// One small change to the source of a core.
#[derive(Clone, Debug)]
pub(crate) struct Mutant {
    /// An id derived from the file, function and change, but not from the line number.
    pub(crate) id: String,
    pub(crate) system: &'static System,
    /// The source file, relative to the workspace root.
    pub(crate) file: PathBuf,
    pub(crate) place: Mutation,
    /// The seeds that drew this mutant.
    pub(crate) seeds: BTreeSet<u64>,
    /// Whether `equivalent.txt` lists this mutant.
    pub(crate) is_equivalent: bool,
}

impl Display for Mutant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Mutation {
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

/// Returns every mutant of a core.
pub(crate) fn all(root: &Path, system: &'static System) -> Result<Vec<Mutant>> {
    of_files(root, system, systems::files(root, system)?)
}

/// Returns every mutant of these files.
pub(crate) fn of_files(
    root: &Path,
    system: &'static System,
    files: Vec<PathBuf>,
) -> Result<Vec<Mutant>> {
    let mut sources = Vec::new();
    let mut constants = BTreeSet::new();
    for file in files {
        let source = fs::read_to_string(root.join(&file));
        let source = source.with_context(|| format!("cannot read {}", file.display()))?;
        let parsed = syn::parse_file(&source);
        let parsed = parsed.with_context(|| format!("cannot parse {}", file.display()))?;
        constants.extend(places::constants(&parsed));
        sources.push((file, source, parsed));
    }
    let mut mutants = Vec::new();
    for (file, source, parsed) in sources {
        // Identical changes in one function are distinguished by their order.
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

/// Returns a digest of eight digits, which is enough for a few thousand mutants.
fn digest(text: &str) -> String {
    HEXLOWER.encode(&Sha256::digest(text.as_bytes())[..4])
}
