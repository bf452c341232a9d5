//! `concord init`: writes a starter project.

mod manifest;
mod source;
mod starter;
mod workflow;

use std::env;
use std::fs::{self, File};
use std::io::Write as _;
use std::path::{self, Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use clap::{Args, ValueEnum};
use concord_cli::shell::quote;
use concord_cli::{Console, exit};
use concord_search::disk::folder::refuse_link;

use source::Source;
use starter::Starter;

/// Write a starter project: a replicated counter, with everything needed to check it. No file is overwritten.
///
/// The starter joins a Go module, or a Cargo workspace whose `members` match its folder. In a package of ES modules,
/// the JavaScript files end in `.cjs`. Nothing is written if a subfolder that the starter needs is a symbolic link.
#[derive(Args)]
pub(super) struct Init {
    /// The folder, which is created if it is missing.
    #[arg(value_name = "DIR")]
    directory: PathBuf,

    /// The language of the node. `rust` writes a Cargo project that depends on concord.
    #[arg(long, value_enum)]
    language: Language,

    /// Seed a bug in the counter, so that the first check prints a counterexample.
    #[arg(long)]
    bug: bool,

    /// Also write a test for pytest, `node --test` or `go test`. If the folder has a starter, add only the test.
    #[arg(long)]
    test: bool,

    /// Also write a GitHub workflow, at the root of the repository. If the folder has a starter, add only the workflow.
    #[arg(long)]
    ci: bool,

    /// For `rust` and --ci: the folder or git URL of concord's sources (by default, the folder, git revision or
    /// release that this program was installed from).
    #[arg(long, value_name = "DIR|URL")]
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

impl Init {
    pub(super) fn run(&self, program: &str, console: &mut Console<'_>) -> Result<u8> {
        ensure!(
            !self.directory.is_file(),
            "{} is a file; name the folder of the new project",
            self.directory.display()
        );
        let folder = resolved(&self.directory)?;
        let source = Source::find(self.sources.as_deref());
        let mut starter = Starter::new(self.language, &folder);
        let only_adds = (self.test || self.ci) && !self.bug && starter.exists_in(&folder);

        let mut files = Vec::new();
        if !only_adds {
            files = starter.project(&folder, &source, self.bug, console)?;
        }
        if self.test {
            files.append(&mut starter.tests);
        }
        let mut files: Vec<_> = files
            .into_iter()
            .map(|file| (self.directory.join(file.name), file.text))
            .collect();
        if self.ci {
            files.push(workflow::for_starter(&starter, &folder, &source, console)?);
        }
        write_new(&files, &self.directory, console)?;
        self.print_commands(program, &starter, console)?;
        Ok(exit::HOLDS)
    }

    fn print_commands(
        &self,
        program: &str,
        starter: &Starter,
        console: &mut Console<'_>,
    ) -> Result<()> {
        // npx extends PATH only while it runs.
        let is_under_npx = env::var_os("npm_command").is_some_and(|command| command == "exec");
        let launcher = if is_under_npx { "npx " } else { "" };
        let node = match self.language {
            // On Windows, `python3` usually only opens the app store.
            Language::Python if cfg!(windows) => "python node.py",
            _ => &starter.command,
        };
        let check = match self.language {
            Language::Rust => node.to_owned(),
            _ => format!("{launcher}{program} check --node \"{node}\" --scenario scenario.toml"),
        };
        let directory = quote(&self.directory.to_string_lossy());
        console.print(format_args!(
            "\nCheck it with:\n  cd {directory}\n  {check}\n"
        ))?;
        if self.test {
            console.print(format_args!(
                "or run its test:\n  {}\n",
                starter.test_command
            ))?;
        }
        Ok(())
    }
}

/// Returns the absolute path of a folder that may not exist yet, without links, so that its ancestors are the real ones.
fn resolved(folder: &Path) -> Result<PathBuf> {
    let folder = path::absolute(folder)?;
    for ancestor in folder.ancestors() {
        if let Ok(mut real) = fs::canonicalize(ancestor) {
            real.extend(folder.strip_prefix(ancestor)?);
            return Ok(real);
        }
    }
    Ok(folder)
}

/// Writes files, unless one of them exists or has a symbolic link as a folder. The user has named `directory`, so that
/// path may have links.
fn write_new(
    files: &[(PathBuf, String)],
    directory: &Path,
    console: &mut Console<'_>,
) -> Result<()> {
    for (path, _) in files {
        ensure!(
            path.symlink_metadata().is_err(),
            "{} exists, so nothing was written; name a new folder, and copy what you need from it",
            path.display()
        );
        for folder in path.ancestors().take_while(|it| *it != directory) {
            refuse_link(folder).context("nothing was written")?;
        }
    }
    for (path, text) in files {
        let write = || {
            path.parent().map(fs::create_dir_all).transpose()?;
            File::create_new(path)?.write_all(text.as_bytes())
        };
        write().with_context(|| format!("cannot write {}", path.display()))?;
        console.print(format_args!("wrote {}\n", path.display()))?;
    }
    Ok(())
}
