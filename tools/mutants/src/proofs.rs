//! `--proofs`: tests the prover's soundness on mutants of the proved texts. None that fails natively may be proved.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, iter};

use anyhow::{Context, Result, ensure};

use crate::build::{self, Folders};
use crate::mutants::{self, Mutant};
use crate::process::{End, Program};
use crate::systems::{self, System};
use crate::{copy, parallel};

const PROOFS: &System = &System {
    name: "proofs",
    judges: &[],
};

const SURVIVED: &str = "proved, and passes natively";

const DRIVER: &str = include_str!("driver.rs");
const PROOF_CRATES: [&str; 4] = [
    "models/catalog/proofs",
    "models/causal/proofs",
    "models/counter/proofs",
    "models/pullsync/proofs",
];
const TIMEOUT: Duration = Duration::from_secs(60);

/// Evaluates `count` mutants for each seed, of the files below `paths` if there are any. Prints the results, and returns whether the prover was sound.
pub(crate) fn run(
    folders: &Folders,
    paths: &[PathBuf],
    seeds: &[u64],
    count: usize,
    jobs: NonZeroUsize,
) -> Result<bool> {
    let (folders, mut all) = prepare(folders)?;
    all.retain(|mutant| paths.is_empty() || paths.iter().any(|path| mutant.file.starts_with(path)));
    let arguments = vec![
        "build",
        "--package",
        "concord-proofs",
        "--example",
        "driver",
    ];
    // A provable module can call only what it imports. The padding keeps the positions of compile errors.
    let imported = |text: &str| text.replace("crate::mutant::is(", "is_mutant        (");
    let (programs, unviable) = build::compile(&folders, &all, "test", &[arguments], imported)?;
    let driver = programs.get("driver").context("cargo built no driver")?;
    let run = |arguments, mutant| {
        Program {
            file: driver,
            arguments,
            folders: &folders,
            mutant,
            is_full: false,
            timeout: TIMEOUT,
            stop: None,
        }
        .run()
    };

    let names = Vec::from_iter(run(Vec::new(), None)?.output.lines().map(str::to_owned));
    let reached = parallel::each(jobs, &names, |name| {
        let ended = run(vec![name.clone()], None)?;
        ensure!(
            ended.output == "inductive\nproved\n",
            "{name} is not proved: {}{}",
            ended.output,
            ended.errors
        );
        Ok(ended.reached)
    })?;
    let numbers = BTreeMap::from_iter(
        all.iter()
            .enumerate()
            .map(|(number, mutant)| (mutant.id.clone(), number)),
    );
    all.retain(|mutant| !unviable.contains(&numbers[&mutant.id]));
    seeds
        .iter()
        .for_each(|seed| mutants::draw(&mut all, *seed, count));
    let viable = all.len();
    all.retain(|mutant| !mutant.seeds.is_empty());

    let results = parallel::each(jobs, &all, |mutant| {
        let number = numbers[&mutant.id];
        let mut result = "not reached by a proof";
        for (name, _) in names
            .iter()
            .zip(&reached)
            .filter(|(_, reached)| reached.contains(&number))
        {
            let ended = run(vec![name.clone()], Some(number))?;
            result = classify(&ended.output, ended.end);
            if result != SURVIVED {
                break;
            }
        }
        println!("{result}: {mutant}");
        Ok(result)
    })?;
    println!("\n{} of {viable} mutants, seeds {seeds:?}", all.len());
    for result in BTreeSet::from_iter(&results) {
        println!(
            "{:>5}  {result}",
            results.iter().filter(|other| *other == result).count()
        );
    }
    Ok(!results.iter().any(|result| result.starts_with("UNSOUND")))
}

/// Describes the result of a mutant, given the driver's output.
fn classify(output: &str, end: End) -> &'static str {
    match &Vec::from_iter(output.lines())[..] {
        _ if output.contains("form differ") => "UNSOUND: the two forms differ",
        ["inductive", "proved", ..] => SURVIVED,
        [_, error] if error.contains("contradictory") => "contradictory precondition",
        ["inductive", ..] => "UNSOUND: proved by the solver, but not by the whole run",
        ["open", "violated"] => "not proved, and fails natively",
        ["open", "not inductive"] => "not inductive",
        _ if end == End::Timeout => "not proved: timeout",
        _ => "not proved: unknown",
    }
}

/// Copies the workspace with the driver, without variants, and with the switch imported into every proved text.
/// Returns the folders for that copy, and the mutants of those texts.
fn prepare(folders: &Folders) -> Result<(Folders, Vec<Mutant>)> {
    const TEXT: &str = "\nprovable!(";
    const IMPORT: &str = " use crate::mutant::is_mutant;";
    let mut changed = BTreeMap::from([(
        PathBuf::from("models/proofs/examples/driver.rs"),
        DRIVER.to_owned(),
    )]);
    let mut texts = BTreeMap::new();
    for folder in ["examples/textbook/library", "src/systems"]
        .into_iter()
        .chain(PROOF_CRATES)
    {
        let mut files = Vec::new();
        systems::collect(&folders.root, Path::new(folder), &mut files)?;
        for file in files {
            let mut source = without_variants(&fs::read_to_string(folders.root.join(&file))?);
            if folder == "src/systems" {
                if !source.contains(TEXT) {
                    continue;
                }
                // A `const fn` could not call the switch.
                source = source.replace("            pub const fn", "            pub fn");
                source += "use crate::mutant::is_mutant;\n";
                let starts = source.match_indices(TEXT).map(|(start, _)| start);
                let ranges = starts.map(|start| Some(start..start + source[start..].find("\n);")?));
                let ranges = ranges
                    .collect::<Option<_>>()
                    .context("expected the end of `provable!`")?;
                texts.insert(file.clone(), ranges);
            } else {
                source = source.replace("prelude::*;", &format!("prelude::*;{IMPORT}"));
            }
            if folder.starts_with("examples") {
                texts.insert(file.clone(), Vec::from_iter(iter::once(0..source.len())));
            } else if file.ends_with("proofs/lib.rs") {
                let subject = folder.split('/').nth(1).unwrap_or_default();
                source += &format!("pub use concord_{subject}::mutant;\n");
            }
            changed.insert(file, source);
        }
    }
    let work = folders.work.join("proofs");
    let prepared = Folders {
        root: work.join("prepared"),
        work,
    };
    copy::copy(&folders.root, &prepared.root, &changed)?;
    let mut all = mutants::of_files(&prepared.root, PROOFS, texts.keys().cloned().collect())?;
    all.retain(|mutant| {
        texts[&mutant.file]
            .iter()
            .any(|text| text.contains(&mutant.place.range.start))
    });
    Ok((prepared, all))
}

/// Removes the `#[variant]` attributes, whose code would no longer be found. Lines keep their numbers.
fn without_variants(source: &str) -> String {
    let mut parts = source.split("#[variant(");
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |text, part| {
        let (attribute, rest) = part.split_once("})]").unwrap_or((part, ""));
        text + &"\n".repeat(attribute.matches('\n').count()) + rest
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proof_that_the_whole_run_does_not_confirm_is_unsound() {
        for (output, is_unsound) in [
            ("inductive\nviolated\nwarning: a bug\n", true),
            ("inductive\n", true),
            (
                "open\nerror: the native and the symbolic form differ on f()\n",
                true,
            ),
            ("inductive\nproved\n", false),
            ("open\nviolated\n", false),
        ] {
            assert_eq!(
                classify(output, End::Code(0)).starts_with("UNSOUND"),
                is_unsound,
                "{output}"
            );
        }
    }

    #[test]
    fn variants_are_removed_without_moving_lines() {
        let source = "a\n#[variant(x, \"y\",\n{ 1 } => { 2 })]\nmod b {}";
        assert_eq!(without_variants(source), "a\n\n\nmod b {}");
    }
}
