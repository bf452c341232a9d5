//! `concord init`: writes a starter project.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::{self, Path, PathBuf};

use anyhow::{Context as _, Result, bail};
use clap::{Args, ValueEnum};
use concord_cli::{Console, exit};

use super::dependency::Dependency;

/// Write a starter project: a replicated counter, with everything needed to check it. No file is overwritten.
#[derive(Args)]
pub(super) struct Init {
    /// The folder, which is created if it is missing.
    #[arg(value_name = "DIR")]
    directory: PathBuf,

    /// The language of the node. `rust` writes a Cargo project that depends on concord.
    #[arg(long, value_enum)]
    language: Language,

    /// For `rust`: the folder of concord's sources (by default, the folder, git revision or release that this
    /// program was installed from).
    #[arg(long, value_name = "DIR")]
    sources: Option<PathBuf>,
}

#[derive(Clone, Copy, PartialEq, ValueEnum)]
enum Language {
    Python,
    #[value(alias = "js")]
    Javascript,
    Go,
    Rust,
}

macro_rules! starter {
    ($folder:literal: $($name:literal),+) => {
        vec![$(($name, include_str!(concat!("starters/", $folder, "/", $name)).to_owned())),+]
    };
}

impl Init {
    pub(super) fn run(&self, program: &str, console: &mut Console<'_>) -> Result<u8> {
        let (mut files, node) = match self.language {
            Language::Python => (
                starter!("python": "concord_node.py", "node.py"),
                "python3 node.py",
            ),
            Language::Javascript => (
                starter!("javascript": "concord_node.js", "node.js"),
                "node node.js",
            ),
            Language::Go => (
                starter!("go": "concord_node.go", "node.go", "go.mod"),
                "go run .",
            ),
            Language::Rust => (self.rust_files(console)?, ""),
        };
        let mut command = "cargo run".to_owned();
        if self.language != Language::Rust {
            files.extend(starter!(".": "scenario.toml"));
            command = format!("{program} check --node \"{node}\" --scenario scenario.toml");
        }
        if self.directory.is_file() {
            bail!(
                "{} is a file; name the folder of the new project",
                self.directory.display()
            );
        }
        for (name, _) in &files {
            let path = self.directory.join(name);
            if path.symlink_metadata().is_ok() {
                bail!(
                    "{} exists, so nothing was written; name a new folder, and copy what you need from it",
                    path.display()
                );
            }
        }
        for (name, text) in &files {
            let path = self.directory.join(name);
            let write = || {
                path.parent().map(fs::create_dir_all).transpose()?;
                File::create_new(&path)?.write_all(text.as_bytes())
            };
            write().with_context(|| format!("cannot write {}", path.display()))?;
            console.print(format_args!("wrote {}\n", path.display()))?;
        }
        let directory = self.directory.to_string_lossy();
        let directory = shlex::try_quote(&directory)?;
        console.print(format_args!(
            "\nCheck it with:\n  cd {directory}\n  {command}\n"
        ))?;
        Ok(exit::HOLDS)
    }

    fn rust_files(&self, console: &mut Console<'_>) -> Result<Vec<(&'static str, String)>> {
        let dependency = match &self.sources {
            Some(folder) => Dependency::on_folder(folder)?,
            None => Dependency::on_own_sources(console)?,
        };
        let manifest = include_str!("starters/rust/Cargo.toml.in")
            .replace("@NAME@", &package_name(&path::absolute(&self.directory)?))
            .replace("@SOURCE@", &dependency.source);
        Ok(vec![
            ("Cargo.toml", manifest + &dependency.patches),
            ("src/main.rs", include_str!("starters/rust/main.rs").into()),
        ])
    }
}

/// Names a package after its folder, as `cargo new` does. Names that Cargo would reject get a prefix.
fn package_name(folder: &Path) -> String {
    const RESERVED: [&str; 5] = ["build", "concord", "deps", "examples", "incremental"];
    let name = folder.file_name().unwrap_or_default().to_string_lossy();
    let name = name.replace(|c: char| !c.is_ascii_alphanumeric() && c != '_', "-");
    if name.starts_with(|c: char| c.is_ascii_alphabetic()) && !RESERVED.contains(&&*name) {
        return name;
    }
    format!("check-{name}").trim_end_matches('-').to_owned()
}
