//! The files of a starter, adapted to the project that surrounds its folder.
//!
//! The libraries are copies of the files in `packages`, so a starter works whichever way concord was installed.

use std::fs;
use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use concord_cli::Console;
use serde_json::Value;

use super::source::Source;
use super::{Language, manifest};

/// A file of a starter. Its name is relative to the starter's folder.
#[derive(Clone)]
pub(super) struct StarterFile {
    pub(super) name: String,
    pub(super) text: String,
}

/// Embeds a file under a name. The path is relative to the package's root.
macro_rules! embedded {
    ($name:expr, $path:literal) => {
        StarterFile {
            name: $name.to_owned(),
            text: include_str!(concat!("../../../", $path)).to_owned(),
        }
    };
}

pub(super) struct Starter {
    pub(super) language: Language,
    /// The counter, which users replace by their own node.
    node: StarterFile,
    /// The files that the node needs in order to run.
    libraries: Vec<StarterFile>,
    /// The test and its helper. A Rust node contains its tests.
    pub(super) tests: Vec<StarterFile>,
    /// The command that runs the node.
    pub(super) command: String,
    pub(super) test_command: &'static str,
}

impl Starter {
    pub(super) fn new(language: Language, folder: &Path) -> Self {
        match language {
            Language::Python => Self {
                language,
                node: embedded!("node.py", "src/commands/starters/python/node.py"),
                libraries: vec![embedded!(
                    "concord_node.py",
                    "packages/python/concord_node/__init__.py"
                )],
                tests: vec![
                    embedded!(
                        "concord_check.py",
                        "packages/python/concord_check/__init__.py"
                    ),
                    embedded!(
                        python_test_name(folder),
                        "src/commands/starters/python/test_node.py"
                    ),
                ],
                command: "python3 node.py".to_owned(),
                test_command: "pytest",
            },
            Language::Javascript => Self::javascript(folder),
            Language::Go => Self::go(folder),
            Language::Rust => Self {
                language,
                node: embedded!("src/main.rs", "src/commands/starters/rust/main.rs"),
                libraries: Vec::new(),
                tests: Vec::new(),
                command: "cargo run".to_owned(),
                test_command: "cargo test",
            },
        }
    }

    fn javascript(folder: &Path) -> Self {
        // The files are CommonJS, which needs its own extension in a package of ES modules.
        let extension = if has_es_modules(folder) {
            ".cjs"
        } else {
            ".js"
        };
        let adapt = |file: StarterFile| StarterFile {
            name: file.name.replace(".js", extension),
            text: file
                .text
                .replace("node.js\"", &format!("node{extension}\""))
                .replace("check.js\"", &format!("check{extension}\"")),
        };
        Self {
            language: Language::Javascript,
            node: adapt(embedded!(
                "node.js",
                "src/commands/starters/javascript/node.js"
            )),
            libraries: vec![adapt(embedded!(
                "concord_node.js",
                "packages/javascript/concord_node.js"
            ))],
            tests: vec![
                adapt(embedded!(
                    "concord_check.js",
                    "packages/javascript/concord_check.js"
                )),
                adapt(embedded!(
                    "node.test.js",
                    "src/commands/starters/javascript/node.test.js"
                )),
            ],
            command: format!("node node{extension}"),
            test_command: "node --test",
        }
    }

    fn go(folder: &Path) -> Self {
        // The copies join the node's package, so that they need no import path.
        let in_main = |file: StarterFile, package: &str| StarterFile {
            text: file.text.replacen(package, "package main", 1),
            ..file
        };
        let library = embedded!("concord_node.go", "packages/go/concord_node.go");
        let helper = embedded!("concord_check_test.go", "packages/go/concordtest/check.go");
        let mut libraries = vec![in_main(library, "package concord")];
        // A module of its own could not import the packages that are to be checked.
        if !is_in_go_module_with_generics(folder) {
            libraries.push(embedded!("go.mod", "src/commands/starters/go/go.mod"));
        }
        Self {
            language: Language::Go,
            node: embedded!("node.go", "src/commands/starters/go/node.go"),
            libraries,
            tests: vec![
                in_main(helper, "package concordtest"),
                embedded!("node_test.go", "src/commands/starters/go/node_test.go"),
            ],
            command: "go run .".to_owned(),
            test_command: "go test",
        }
    }

    /// Returns whether a folder already has this starter, or a node that has grown from it.
    pub(super) fn exists_in(&self, folder: &Path) -> bool {
        let node = fs::read(folder.join(&self.node.name)).unwrap_or_default();
        let node = String::from_utf8_lossy(&node);
        let has_scenario = folder.join("scenario.toml").is_file();
        match self.language {
            Language::Python | Language::Javascript => has_scenario && node.contains("concord"),
            Language::Go => has_scenario && node.contains("NewNode["),
            Language::Rust => node.contains("concord::"),
        }
    }

    /// Returns the files that a check needs.
    pub(super) fn project(
        &self,
        folder: &Path,
        source: &Source,
        has_bug: bool,
        console: &mut Console<'_>,
    ) -> Result<Vec<StarterFile>> {
        if self.language == Language::Go {
            if is_in_go_module_with_generics(folder) {
                refuse_go_package(folder)?;
            } else if folder.ancestors().any(|it| it.join("go.work").is_file()) {
                console.warning("the starter is a new module in a Go workspace, so run `go work use .` in its folder");
            }
        }
        let mut node = self.node.clone();
        if has_bug {
            node.text = with_bug(&node.text).context("the starter marks no bug")?;
        }
        let settings = match self.language {
            Language::Rust => StarterFile {
                name: "Cargo.toml".to_owned(),
                text: manifest::for_starter(folder, source, console)?,
            },
            _ => embedded!("scenario.toml", "src/commands/starters/scenario.toml"),
        };
        Ok([self.libraries.clone(), vec![node, settings]].concat())
    }
}

/// Names the test after its folder, because pytest refuses two test files with one name.
fn python_test_name(folder: &Path) -> String {
    let name = folder.file_name().unwrap_or_default().to_string_lossy();
    format!(
        "test_concord_{}.py",
        name.replace(|c: char| !c.is_ascii_alphanumeric(), "_")
    )
}

/// Makes the change that a counter's comment suggests, and rewrites the comment so that it describes the fix.
fn with_bug(counter: &str) -> Option<String> {
    let (before, rest) = counter.split_once("For a first counterexample, change ")?;
    let (change, after) = rest.split_once(" in the next line.")?;
    let (correct, wrong) = change.split_once(" to ")?;
    let after = after.replacen(correct.trim_matches('`'), wrong.trim_matches('`'), 1);
    Some(format!(
        "{before}To fix the seeded bug, change {wrong} to {correct} in the next line.{after}"
    ))
}

/// Reads the nearest file of this name in a folder or its ancestors. A file that is not text counts as empty.
fn read_nearest(folder: &Path, name: &str) -> String {
    let bytes = folder
        .ancestors()
        .find_map(|it| fs::read(it.join(name)).ok());
    concord_trace::read_text(bytes.as_deref().unwrap_or_default()).unwrap_or_default()
}

/// Returns whether Node.js reads the `.js` files of a folder as ES modules.
fn has_es_modules(folder: &Path) -> bool {
    let package = serde_json::from_str::<Value>(&read_nearest(folder, "package.json"));
    package.is_ok_and(|package| package["type"] == "module")
}

/// The library needs generics, which a module has from `go 1.18` on.
fn is_in_go_module_with_generics(folder: &Path) -> bool {
    let module = read_nearest(folder, "go.mod");
    let minor_version = module.lines().find_map(|line| {
        let version = line.trim().strip_prefix("go")?.trim().strip_prefix("1.")?;
        version
            .split(|c: char| !c.is_ascii_digit())
            .next()?
            .parse::<u32>()
            .ok()
    });
    minor_version.is_some_and(|minor| minor >= 18)
}

/// Fails if the folder has Go files, which would stop compiling beside a second `package main`.
fn refuse_go_package(folder: &Path) -> Result<()> {
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        ensure!(
            entry
                .path()
                .extension()
                .is_none_or(|extension| extension != "go"),
            "{} exists, so nothing was written; the node is a program, so name a new folder in the module",
            entry.path().display()
        );
    }
    Ok(())
}
