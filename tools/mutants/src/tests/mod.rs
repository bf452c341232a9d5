//! Mutates a sample program in every way, compiles it once, and checks that each mutant changes its behavior.

use std::collections::BTreeSet;
use std::env;
use std::fs;
use std::path::Path;
use std::process::Command;

use crate::places::{self, Mutation};
use crate::write::write;

const SAMPLE: &str = include_str!("sample.rs");

fn places_of(source: &str) -> Vec<Mutation> {
    let file = syn::parse_file(source).expect("it is Rust");
    places::find(source, &file, &places::constants(&file))
}

/// Returns the program's output with this mutant enabled.
fn output(program: &Path, mutant: Option<usize>) -> String {
    let mut command = Command::new(program);
    command.env_remove("CONCORD_MUTANT");
    if let Some(mutant) = mutant {
        command.env("CONCORD_MUTANT", mutant.to_string());
    }
    let output = command.output().expect("it runs");
    String::from_utf8_lossy(&output.stdout).into_owned() + &output.status.to_string()
}

#[test]
fn every_mutation_kind_is_generated_and_can_be_enabled() {
    let places = places_of(SAMPLE);
    let changes: BTreeSet<_> = places.iter().map(|place| place.change.as_str()).collect();
    for change in [
        "replace < with <=",
        "replace > with >=",
        "replace == with !=",
        "replace || with &&",
        "replace += with -=",
        "replace 2 with 1",
        "replace true with false",
        "replace LIMIT with LIMIT + 1",
        "delete !",
        "delete self.open = true;",
        "delete self.list.push(next);",
        "delete self.check()?;",
        "delete for _ in 0..2 { self.sum += 1; }",
        "delete match arm Kind::Plain",
        "delete match arm Kind::Marked(mark)",
        "delete match arm Kind::Other",
        "replace match guard mark > LIMIT with true",
        "replace condition !self.open with false",
        "replace condition let Some(next) = next && next < 2 with false",
    ] {
        assert!(
            changes.contains(change),
            "{change} is not among {changes:#?}"
        );
    }
    assert!(
        places
            .iter()
            .all(|place| place.function != "State::evaluated")
    );

    let numbered: Vec<_> = places.iter().enumerate().collect();
    let written = write(SAMPLE, &numbered).text;
    let switch = include_str!("../switch.rs");
    let switch = format!("{switch}\nconst MUTANTS: usize = {};\n", places.len());
    let folder = tempfile::tempdir().expect("a folder is created");
    let source = folder.path().join("main.rs");
    fs::write(&source, written).expect("it is written");
    fs::write(folder.path().join("mutant.rs"), switch).expect("it is written");
    let program = folder.path().join("sample");
    let compiler = env::var_os("RUSTC").unwrap_or_else(|| "rustc".into());
    let mut compile = Command::new(compiler);
    compile.args(["--edition", "2024", "--cap-lints", "allow", "-o"]);
    let compiled = compile
        .arg(&program)
        .arg(&source)
        .output()
        .expect("it runs");
    assert!(
        compiled.status.success(),
        "{}",
        String::from_utf8_lossy(&compiled.stderr)
    );

    let original = output(&program, None);
    let in_core = numbered
        .iter()
        .filter(|(_, place)| place.function.starts_with("State::"));
    for (number, place) in in_core {
        let changed = output(&program, Some(*number));
        let Mutation { change, line, .. } = place;
        assert_ne!(changed, original, "sample.rs:{line}: {change}");
    }
}

#[test]
fn writing_without_mutants_preserves_the_source() {
    assert_eq!(write(SAMPLE, &[]).text, SAMPLE);
}

#[test]
fn capacity_arguments_are_not_mutated() {
    let places = places_of("fn f() { g(Vec::with_capacity(2 + 3), (h)(7)) }");
    let changes = Vec::from_iter(places.iter().map(|place| place.change.as_str()));
    assert_eq!(changes, ["replace 7 with 6"]);
}
