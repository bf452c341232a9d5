//! Lists the branches of the cores and shells that neither a search nor a loom test takes, and compares them with the
//! list that gives a reason for each.

pub(crate) mod probes;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};

use crate::build::{self, Folders};
use crate::commands::Commands;
use crate::parallel;
use crate::systems::{self, FOLDER, Subject};
use crate::write::write;
use probes::Branch;

/// The list, relative to the root of the workspace.
const LIST: &str = "models/unreached.txt";

/// A source file with its branches.
struct File {
    /// The path within [`FOLDER`].
    name: PathBuf,
    subject: &'static str,
    /// The number of the first branch's switch.
    first: usize,
    branches: Vec<Branch>,
}

/// Measures the coverage of these subjects, and returns whether the list names exactly their unreached branches.
pub(crate) fn check(
    folders: &Folders,
    subjects: &[&'static Subject],
    jobs: NonZeroUsize,
) -> Result<bool> {
    let listed = listed(&fs::read_to_string(folders.root.join(LIST)).context(LIST)?)?;
    let (files, sources) = instrument(&folders.root, subjects)?;
    let switches = files.iter().map(|file| file.branches.len()).sum();
    let names = BTreeSet::from_iter(subjects.iter().map(|subject| subject.name));
    let commands = Commands::new(folders, build::models(folders, &names, sources, switches)?);
    let mut targets = Vec::new();
    for subject in subjects {
        targets.extend(commands.searches(subject.name)?);
        targets.push(Commands::loom(subject.name));
    }
    let reached = parallel::each(jobs, &targets, |target| commands.reached(target))?;
    let reached = BTreeSet::from_iter(reached.into_iter().flatten());

    let mut unreached = BTreeMap::new();
    for file in &files {
        unreached.extend(file.unreached(&reached));
    }
    let mut differences = 0;
    for (entry, line) in unreached
        .iter()
        .filter(|(entry, _)| !listed.contains(*entry))
    {
        println!("unreached at line {line}: {entry}");
        differences += 1;
    }
    let is_measured = |entry: &&String| {
        let mut crates = subjects.iter().flat_map(|subject| subject.crates);
        crates.any(|name| Path::new(entry).starts_with(name))
    };
    for entry in listed.iter().filter(is_measured) {
        if !unreached.contains_key(entry) {
            println!("listed, but reached or gone: {entry}");
            differences += 1;
        }
    }
    for name in names {
        let own = files.iter().filter(|file| file.subject == name);
        let numbers =
            Vec::from_iter(own.flat_map(|file| file.first..file.first + file.branches.len()));
        let taken = numbers
            .iter()
            .filter(|number| reached.contains(number))
            .count();
        println!("{name}: {taken} of {} branches are reached", numbers.len());
    }
    if differences > 0 {
        println!(
            "{differences} differences from {LIST}: reach each branch, or list it there with its reason"
        );
    }
    Ok(differences == 0)
}

/// Returns the files of these subjects, and their texts with a probe in each branch.
fn instrument(
    root: &Path,
    subjects: &[&'static Subject],
) -> Result<(Vec<File>, BTreeMap<PathBuf, String>)> {
    let mut files = Vec::new();
    let mut sources = BTreeMap::new();
    let mut first = 0;
    for subject in subjects {
        for path in systems::shipped_files(root, subject)? {
            let source = fs::read_to_string(root.join(&path))?;
            let parsed = syn::parse_file(&source)
                .with_context(|| format!("cannot parse {}", path.display()))?;
            let branches = probes::find(&source, &parsed);
            let probes = Vec::from_iter((first..).zip(branches.iter().map(|branch| &branch.probe)));
            let name = path.strip_prefix(FOLDER)?.to_owned();
            sources.insert(path, write(&source, &probes).text);
            let count = branches.len();
            files.push(File {
                name,
                subject: subject.name,
                first,
                branches,
            });
            first += count;
        }
    }
    Ok((files, sources))
}

impl File {
    /// Returns the list's entry for each outermost unreached branch, with its line. One entry stands for a file of
    /// which nothing runs.
    fn unreached(&self, reached: &BTreeSet<usize>) -> Vec<(String, usize)> {
        let numbered = (self.first..).zip(&self.branches);
        let missed = numbered.filter(|(number, _)| !reached.contains(number));
        let missed = Vec::from_iter(missed.map(|(_, branch)| branch));
        let file = self.name.display();
        if !missed.is_empty() && missed.len() == self.branches.len() {
            return vec![(file.to_string(), 1)];
        }
        let is_within = |inner: &Branch, outer: &Branch| {
            inner.scope != outer.scope
                && outer.scope.start <= inner.scope.start
                && inner.scope.end <= outer.scope.end
        };
        let outermost = missed
            .iter()
            .filter(|inner| !missed.iter().any(|outer| is_within(inner, outer)));
        outermost
            .map(|branch| (format!("{file}: {}", branch.name), branch.probe.line))
            .collect()
    }
}

/// Returns the entries of the list. Each of its paragraphs is a comment with a reason, followed by entries.
fn listed(text: &str) -> Result<BTreeSet<String>> {
    let mut entries = BTreeSet::new();
    let mut has_reason = false;
    for line in text.lines().map(str::trim) {
        if line.is_empty() || line.starts_with('#') {
            has_reason = !line.is_empty();
        } else {
            ensure!(has_reason, "{LIST} gives no reason for `{line}`");
            entries.insert(line.to_owned());
        }
    }
    Ok(entries)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOURCE: &str = "
        fn f(x: u8) { if x > 1 { if x > 2 { g() } } else if x > 0 { g() } match x { 0 => unreachable!(), _ => g() } }
        fn g() {}";

    /// Returns the entries of [`SOURCE`] if only the branches with these names are reached.
    fn unreached(reached: &[&str]) -> Vec<String> {
        let file = File {
            name: "a/b.rs".into(),
            subject: "a",
            first: 7,
            branches: probes::find(SOURCE, &syn::parse_file(SOURCE).expect("it is Rust")),
        };
        let numbered = (7..).zip(&file.branches);
        let reached = numbered.filter(|(_, branch)| reached.contains(&&*branch.name));
        let entries = file.unreached(&reached.map(|(number, _)| number).collect());
        entries.into_iter().map(|(entry, _)| entry).collect()
    }

    #[test]
    fn only_outermost_unreached_branches_are_entries() {
        assert_eq!(unreached(&[]), ["a/b.rs"]);
        assert_eq!(unreached(&["g"]), ["a/b.rs: f"]);
        assert_eq!(
            unreached(&["f", "g", "f: else of if x > 1", "f: if x > 0", "f: _ =>"]),
            ["a/b.rs: f: if x > 1", "a/b.rs: f: else of if x > 0"]
        );
    }

    #[test]
    fn entry_without_a_reason_is_refused() {
        let entries = listed("# A title.\n\n# Why.\na\nb\n").expect("both have a reason");
        assert_eq!(Vec::from_iter(entries), ["a", "b"]);
        assert!(listed("# Why.\na\n\nb\n").is_err());
    }
}
