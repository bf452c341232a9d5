//! Builds the workspace with all mutants compiled in, leaving out those that do not compile.

use std::collections::{BTreeMap, BTreeSet};
use std::env;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, bail};
use serde::Deserialize;

use crate::copy;
use crate::mutants::Mutant;
use crate::systems::{self, BASE, Subject};
use crate::write::{Written, write};

const SWITCH: &str = include_str!("switch.rs");

/// A constant overflow in one mutant must not fail the build of all.
const LINTS: &str = "#![allow(warnings, arithmetic_overflow, unconditional_panic)]\n";

/// The loom tests compile a shell again, so their root needs the switches too.
const LOOM_SWITCHES: &str = "#[path = \"../../../src/systems/base/mutant.rs\"]\nmod mutant;\n";

/// The package and the profile of `cargo concord`.
const MODELS_COMMAND: &str = "concord-models-command";
const FAST_BUILD: &str = "fast-build";

const FEATURES: &str = "concord/cli,concord/nodes,concord/distributed";

/// The directories of a mutation run.
#[derive(Debug)]
pub(crate) struct Folders {
    /// The workspace root.
    pub(crate) root: PathBuf,
    /// The working directory, inside the workspace's target directory.
    pub(crate) work: PathBuf,
}

impl Folders {
    /// Returns the directory of the workspace copy that contains the mutants.
    pub(crate) fn copy(&self) -> PathBuf {
        self.work.join("source")
    }
}

/// The results of the build.
#[derive(Debug)]
pub(crate) struct Built {
    pub(crate) command: PathBuf,
    /// The test programs, by the name of their target.
    pub(crate) tests: BTreeMap<String, PathBuf>,
    /// The numbers of mutants that do not compile.
    pub(crate) unviable: BTreeSet<usize>,
}

/// A line of cargo's JSON output.
#[derive(Deserialize)]
struct Line {
    message: Option<Message>,
    target: Option<Target>,
    executable: Option<PathBuf>,
}

#[derive(Deserialize)]
struct Target {
    name: String,
    kind: Vec<String>,
}

#[derive(Deserialize)]
struct Message {
    level: String,
    rendered: Option<String>,
    spans: Vec<Span>,
}

#[derive(Deserialize)]
struct Span {
    file_name: PathBuf,
    byte_start: usize,
    byte_end: usize,
    is_primary: bool,
}

/// Builds the command and the tests of `judges`. A mutant's number is its index in `mutants`.
pub(crate) fn build(
    folders: &Folders,
    mutants: &[Mutant],
    judges: &BTreeSet<&str>,
) -> Result<Built> {
    let cores = Vec::from_iter(crates(judges).map(|name| format!("concord-{name}")));
    let targets = Vec::from_iter(integration_tests(judges));
    let tests = Vec::from_iter(
        targets
            .iter()
            .map(|it| format!("concord-{}-tests", it.replace('_', "-"))),
    );
    let mut packages = vec!["-p", "concord"];
    packages.extend(
        cores
            .iter()
            .chain(&tests)
            .flat_map(|package| ["-p", package]),
    );
    // The proofs include the text of some cores, and cannot be built with switches in it.
    packages.extend(["--no-default-features", "--features", FEATURES]);

    // `cargo test` would build the command only for an integration test of its package, and those need the proofs.
    let mut command_and_tests = vec!["build", "--bin", "concord"];
    command_and_tests.extend(targets.iter().flat_map(|target| ["--test", target]));
    let unit_tests = vec!["test", "--no-run", "--lib"];
    // With equal packages, both commands resolve equal features and share their libraries.
    let commands =
        [command_and_tests, unit_tests].map(|targets| [targets, packages.clone()].concat());
    let (mut programs, unviable) = compile(folders, mutants, "test", &commands, str::to_owned)?;
    Ok(Built {
        command: programs
            .remove("concord")
            .context("cargo built no command")?,
        tests: programs,
        unviable,
    })
}

/// Like [`build`], but builds only the command behind `cargo concord`, and no tests.
pub(crate) fn build_without_tests(folders: &Folders, mutants: &[Mutant]) -> Result<Built> {
    let command = vec!["build", "-p", MODELS_COMMAND];
    let (mut programs, unviable) =
        compile(folders, mutants, FAST_BUILD, &[command], str::to_owned)?;
    Ok(Built {
        command: programs
            .remove(MODELS_COMMAND)
            .context("cargo built no command")?,
        tests: BTreeMap::new(),
        unviable,
    })
}

/// The commands behind `cargo concord` and `cargo plain`.
pub(crate) struct Models {
    pub(crate) command: PathBuf,
    pub(crate) plain: PathBuf,
}

/// Builds the commands that check the models of `checked`, from sources in which the `changed` files test this number of switches.
pub(crate) fn models(
    folders: &Folders,
    checked: &BTreeSet<&str>,
    mut changed: BTreeMap<PathBuf, String>,
    switches: usize,
) -> Result<Models> {
    for library in systems::libraries(&folders.root) {
        let text = match changed.remove(&library) {
            Some(text) => text,
            None => fs::read_to_string(folders.root.join(&library))?,
        };
        let text = [LINTS, &text, switch_declaration(&library)].concat();
        changed.insert(library, text);
    }
    for Subject { name, .. } in systems::subjects(checked) {
        let root = PathBuf::from_iter(["tests", name, "loom/main.rs"]);
        let text = fs::read_to_string(folders.root.join(&root))?;
        changed.insert(root, text + LOOM_SWITCHES);
    }
    // All crates depend on this number, so it should rarely change.
    changed.extend([switch_module(switches.next_multiple_of(1 << 14))]);
    copy::copy(&folders.root, &folders.copy(), &changed)?;
    let features = Vec::from_iter(checked.iter().map(|it| format!("{MODELS_COMMAND}/{it}")));
    let mut arguments = vec!["build", "-p", MODELS_COMMAND, "-p", "concord-plain-models"];
    arguments.push("--no-default-features");
    arguments.extend(features.iter().flat_map(|feature| ["--features", feature]));
    let mut programs = fast_build(folders, &arguments)?;
    let mut program = |name| {
        programs
            .remove(name)
            .with_context(|| format!("cargo built no {name}"))
    };
    Ok(Models {
        command: program(MODELS_COMMAND)?,
        plain: program("plain")?,
    })
}

/// Builds a subject's loom tests from the sources that [`models`] has written.
pub(crate) fn loom(folders: &Folders, subject: &str) -> Result<PathBuf> {
    let package = format!("concord-{subject}-loom");
    let mut programs = fast_build(
        folders,
        &["build", "--quiet", "-p", &package, "--test", "loom"],
    )?;
    programs.remove("loom").context("cargo built no loom tests")
}

fn fast_build(folders: &Folders, arguments: &[&str]) -> Result<BTreeMap<String, PathBuf>> {
    let (has_built, lines) = cargo(folders, FAST_BUILD, arguments)?;
    if !has_built {
        bail!("the build failed\n{}", rendered(&errors(&lines)));
    }
    Ok(programs(lines))
}

/// Returns the keys in [`Built::tests`] of the programs that have tests of `judges`.
pub(crate) fn test_targets(judges: &BTreeSet<&str>) -> Vec<String> {
    let unit = crates(judges).map(|name| format!("concord_{name}"));
    integration_tests(judges).chain(unit).collect()
}

/// Returns the test targets of the cores and the nodes of `judges`. The store of `merkle` has no node.
fn integration_tests(judges: &BTreeSet<&str>) -> impl Iterator<Item = String> {
    let nodes = judges.iter().filter(|judge| **judge != "merkle");
    let cores = judges.iter().map(|judge| (*judge).to_owned());
    cores.chain(nodes.map(|judge| format!("{judge}_node")))
}

/// Returns the folder names of the crates whose unit tests run.
fn crates<'a>(judges: &BTreeSet<&'a str>) -> impl Iterator<Item = &'a str> {
    judges.iter().copied().chain([BASE])
}

/// Runs cargo's `commands` until they succeed, on sources to which `edit` is applied. Returns the programs by the names of
/// their targets, and the numbers of the mutants that do not compile.
pub(crate) fn compile(
    folders: &Folders,
    mutants: &[Mutant],
    profile: &str,
    commands: &[Vec<&str>],
    edit: fn(&str) -> String,
) -> Result<(BTreeMap<String, PathBuf>, BTreeSet<usize>)> {
    let mut unviable = BTreeSet::new();
    loop {
        let written = write_copy(folders, mutants, &unviable, edit)?;
        let mut succeeded = true;
        let mut lines = Vec::new();
        for arguments in commands {
            let (has_built, output) = cargo(folders, profile, arguments)?;
            lines.extend(output);
            if !has_built {
                succeeded = false;
                break;
            }
        }
        if succeeded {
            return Ok((programs(lines), unviable));
        }
        let errors = errors(&lines);
        let blamed = errors.iter().filter_map(|error| blame(error, &written));
        let blamed: BTreeSet<_> = blamed.collect();
        if blamed.is_empty() {
            bail!("the build failed\n{}", rendered(&errors));
        }
        for number in &blamed {
            eprintln!("unviable: {}", mutants[*number]);
        }
        unviable.extend(blamed);
    }
}

/// Writes the copy of the workspace, and returns the files that contain mutants or declare their switch.
fn write_copy(
    folders: &Folders,
    mutants: &[Mutant],
    without: &BTreeSet<usize>,
    edit: fn(&str) -> String,
) -> Result<BTreeMap<PathBuf, Written>> {
    let libraries = systems::libraries(&folders.root);
    let mut by_file = BTreeMap::from_iter(libraries.iter().map(|file| (file, Vec::new())));
    for (number, mutant) in mutants.iter().enumerate() {
        if !without.contains(&number) {
            let file = by_file.entry(&mutant.file).or_default();
            file.push((number, &mutant.place));
        }
    }
    let mut written = BTreeMap::new();
    for (file, places) in by_file {
        let source = fs::read_to_string(folders.root.join(file))?;
        let mut mutated = write(&source, &places);
        if libraries.contains(file) {
            mutated.prepend(LINTS);
            mutated.text += switch_declaration(file);
        }
        written.insert(file.clone(), mutated);
    }
    let texts = written
        .iter()
        .map(|(file, written)| (file.clone(), edit(&written.text)));
    let mut changed: BTreeMap<_, _> = texts.collect();
    changed.extend([switch_module(mutants.len())]);
    copy::copy(&folders.root, &folders.copy(), &changed)?;
    Ok(written)
}

/// Returns the line with which a crate names the switches `crate::mutant`. All share those of the base crate.
fn switch_declaration(library: &Path) -> &'static str {
    if library.starts_with(Path::new(systems::FOLDER).join(BASE)) {
        "pub mod mutant;\n"
    } else {
        "pub use concord_base::mutant;\n"
    }
}

/// Returns the path and the text of the module with this number of switches.
fn switch_module(switches: usize) -> (PathBuf, String) {
    let file = Path::new(systems::FOLDER).join(BASE).join("mutant.rs");
    (
        file,
        format!("{SWITCH}\nconst MUTANTS: usize = {switches};\n"),
    )
}

fn errors(lines: &[Line]) -> Vec<&Message> {
    let messages = lines.iter().filter_map(|line| line.message.as_ref());
    messages
        .filter(|message| message.level == "error")
        .collect()
}

fn rendered(errors: &[&Message]) -> String {
    errors
        .iter()
        .filter_map(|error| error.rendered.as_deref())
        .collect()
}

/// Returns the mutant that caused a compile error: the innermost one around the first span that is inside a mutant, or
/// else one within a span, such as a literal that is no constant any more, or else the last one before a span, such as a
/// removed assignment.
fn blame(error: &Message, written: &BTreeMap<PathBuf, Written>) -> Option<usize> {
    let mut spans: Vec<_> = error.spans.iter().collect();
    spans.sort_by_key(|span| !span.is_primary);
    let around = spans.iter().find_map(|span| {
        let regions = &written.get(&span.file_name)?.regions;
        let around = regions
            .iter()
            .filter(|(_, region)| region.start <= span.byte_start && span.byte_end <= region.end);
        around.min_by_key(|(_, region)| region.len())
    });
    let within = || {
        spans.iter().rev().find_map(|span| {
            let regions = &written.get(&span.file_name)?.regions;
            regions
                .iter()
                .find(|(_, region)| span.byte_start <= region.start && region.end <= span.byte_end)
        })
    };
    let before = || {
        spans.iter().find_map(|span| {
            let regions = &written.get(&span.file_name)?.regions;
            let before = regions
                .iter()
                .filter(|(_, region)| region.end <= span.byte_start);
            before.max_by_key(|(_, region)| region.end)
        })
    };
    around
        .or_else(within)
        .or_else(before)
        .map(|(number, _)| *number)
}

/// Returns the executables that cargo built, by target name.
fn programs(lines: Vec<Line>) -> BTreeMap<String, PathBuf> {
    lines
        .into_iter()
        .filter_map(|line| Some((line.target?, line.executable?)))
        // The unit tests of the root library have the command's name.
        .filter(|(target, _)| target.name != "concord" || target.kind == ["bin"])
        .map(|(target, executable)| (target.name, executable))
        .collect()
}

fn cargo(folders: &Folders, profile: &str, arguments: &[&str]) -> Result<(bool, Vec<Line>)> {
    let cargo = env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let output = Command::new(cargo)
        .args(arguments)
        .args(["--profile", profile, "--message-format=json"])
        .current_dir(folders.copy())
        .env("CARGO_TARGET_DIR", folders.work.join("build"))
        .stderr(Stdio::inherit())
        .output()
        .context("cannot run cargo")?;
    let text = String::from_utf8_lossy(&output.stdout);
    let lines = text.lines().filter(|line| line.starts_with('{'));
    let lines = lines.map(serde_json::from_str).collect::<Result<_, _>>();
    let lines = lines.context("cannot read what cargo says")?;
    Ok((output.status.success(), lines))
}

/// Returns the root of the workspace that contains `from`.
pub(crate) fn workspace(from: &Path) -> Result<PathBuf> {
    let mut folders = from.ancestors();
    let root = folders.find(|folder| folder.join(systems::FOLDER).is_dir());
    let root = root.with_context(|| format!("{} is not in the workspace", from.display()))?;
    Ok(root.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the mutant that is blamed for an error at these byte ranges. The first range is the primary span.
    fn blamed(spans: &[(usize, usize)]) -> Option<usize> {
        let written = Written {
            text: String::new(),
            regions: vec![(0, 10..50), (1, 20..30), (2, 60..70)],
        };
        let spans = spans.iter().enumerate().map(|(at, (start, end))| Span {
            file_name: "a.rs".into(),
            byte_start: *start,
            byte_end: *end,
            is_primary: at == 0,
        });
        let error = Message {
            level: "error".to_owned(),
            rendered: None,
            spans: spans.collect(),
        };
        blame(&error, &BTreeMap::from([("a.rs".into(), written)]))
    }

    #[test]
    fn compile_error_is_blamed_on_the_nearest_mutant() {
        assert_eq!(blamed(&[(22, 25)]), Some(1), "the innermost around it");
        assert_eq!(
            blamed(&[(80, 85), (12, 14)]),
            Some(0),
            "one that it points to"
        );
        assert_eq!(blamed(&[(55, 75)]), Some(2), "one within it");
        assert_eq!(blamed(&[(55, 58)]), Some(0), "the last before it");
        assert_eq!(blamed(&[(2, 3)]), None, "there is none before the first");
    }
}
