//! `concord init`: writes a starter project.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::{self, Path, PathBuf};

use anyhow::{Context as _, Result, bail, ensure};
use clap::{Args, ValueEnum};
use concord_cli::{Console, exit};

/// Write a starter project: a replicated counter, with everything needed to check it. No file is overwritten.
#[derive(Args)]
pub(super) struct Init {
    /// The folder, which is created if it is missing.
    #[arg(value_name = "DIR")]
    directory: PathBuf,

    /// The language of the node. `rust` writes a project for the CRDT API.
    #[arg(long, value_enum)]
    language: Language,

    /// For `rust`: the folder of concord's sources (by default, the one that this program was built from).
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
            Language::Rust => (self.rust_files()?, ""),
        };
        let mut command = "cargo run".to_owned();
        if self.language != Language::Rust {
            files.extend(starter!(".": "scenario.toml"));
            command = format!("{program} check --node \"{node}\" --scenario scenario.toml");
        }
        for (name, _) in &files {
            let path = self.directory.join(name);
            if path.symlink_metadata().is_ok() {
                bail!("{} exists, so nothing was written", path.display());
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

    fn rust_files(&self) -> Result<Vec<(&'static str, String)>> {
        let built_from = Path::new(env!("CARGO_MANIFEST_DIR"));
        let sources = path::absolute(self.sources.as_deref().unwrap_or(built_from))?;
        ensure!(
            sources.join("Cargo.toml").is_file(),
            "concord's sources are not in {}; name their folder with --sources",
            sources.display()
        );
        let manifest = include_str!("starters/rust/Cargo.toml.in").replace("@NAME@", "counter");
        // A JSON string is also a TOML string.
        let manifest = manifest.replace("@CONCORD@", &serde_json::to_string(&sources)?);
        let manifest = manifest + &patches(&sources)?;
        let main = include_str!("starters/rust/main.rs").to_owned();
        Ok(vec![("Cargo.toml", manifest), ("src/main.rs", main)])
    }
}

/// Returns a `[patch]` table if `sources` is an unpacked package, which looks for concord's other packages in a registry.
/// The table names the ones that were unpacked beside it.
fn patches(sources: &Path) -> Result<String> {
    if !sources.join("Cargo.toml.orig").is_file() {
        return Ok(String::new());
    }
    let patch = |name: &str| -> Result<String> {
        let folder = format!("concord-{name}-{}", env!("CARGO_PKG_VERSION"));
        let path = serde_json::to_string(&sources.with_file_name(folder))?;
        Ok(format!("concord-{name} = {{ path = {path} }}\n"))
    };
    let mut table = format!("\n[patch.crates-io]\n{}", patch("checker")?);
    // Cargo warns about unused patches.
    table += "# Uncomment these if you enable features of concord.\n";
    for name in ["adapters", "cli", "foreign", "models", "systems", "trace"] {
        table += &format!("# {}", patch(name)?);
    }
    Ok(table)
}
