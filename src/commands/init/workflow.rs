//! The GitHub workflow that checks a starter.

use std::path::{Path, PathBuf};

use anyhow::Result;
use concord_cli::Console;
use concord_cli::shell::quote;
use serde_json::to_string as quoted; // A JSON string is also a YAML string.

use super::Language;
use super::source::{Source, VERSION};
use super::starter::Starter;

/// The folder of the user's repository that holds concord's packages, if they have no known URL.
const VENDOR: &str = "./vendor";

/// Returns the path and the text of the workflow for a starter in `folder`.
pub(super) fn for_starter(
    starter: &Starter,
    folder: &Path,
    source: &Source,
    console: &mut Console<'_>,
) -> Result<(PathBuf, String)> {
    // GitHub reads workflows only at the root of a repository.
    let root = folder.ancestors().find(|it| it.join(".git").exists());
    let root = root.unwrap_or(folder);
    let mut name = "concord".to_owned();
    let mut relative = ".".to_owned();
    for part in folder.strip_prefix(root)? {
        let part = part.to_string_lossy();
        name += &format!(
            "-{}",
            part.replace(|c: char| !c.is_alphanumeric() && c != '-', "_")
        );
        relative += &format!("/{part}");
    }
    let text = match starter.language {
        Language::Python => for_node(starter, "python", "\"3.x\"", source, console)?,
        Language::Javascript => for_node(starter, "node", "lts/*", source, console)?,
        Language::Go => for_node(starter, "go", "stable", source, console)?,
        Language::Rust => {
            if matches!(source, Source::Folder(_) | Source::Cache(_)) {
                console.warning("the workflow cannot build a project that depends on a folder outside its repository; name a git URL with --sources");
            }
            include_str!("../starters/workflows/rust.yml").to_owned()
        }
    };
    let text = text.replace("@FOLDER@", &literal(&relative)?);
    let path = root.join(".github").join("workflows").join(name + ".yml");
    Ok((path, text))
}

/// `runtime` is the language's name in the action that installs it.
fn for_node(
    starter: &Starter,
    runtime: &str,
    version: &str,
    source: &Source,
    console: &mut Console<'_>,
) -> Result<String> {
    let setup = format!(
        "actions/setup-{runtime}@v7\n        with:\n          {runtime}-version: {version}"
    );
    let install = install_command(starter.language, source, console)?;
    Ok(include_str!("../starters/workflows/node.yml")
        .replace("@SETUP@", &setup)
        .replace("@NODE@", &starter.command)
        .replace("@INSTALL@", &literal(&install)?))
}

/// Returns the command that installs the light build on GitHub's runner for x86-64 Linux.
fn install_command(
    language: Language,
    source: &Source,
    console: &mut Console<'_>,
) -> Result<String> {
    let location = match source {
        Source::Release(repository) => format!("{repository}/releases/download/v{VERSION}"),
        Source::Git { url, commit } => {
            let url = quote(url);
            let revision = commit.as_ref().map(|commit| format!(" --rev {commit}"));
            let revision = revision.unwrap_or_default();
            return Ok(format!(
                "cargo install --locked --no-default-features --features cli --git {url}{revision} concord"
            ));
        }
        Source::Folder(_) | Source::Cache(_) | Source::Registry(_) | Source::Unknown => {
            console.warning(format_args!(
                "this build has no download address, so the workflow installs concord's packages from {VENDOR} in your \
                 repository; commit the files that it names, or replace the folder by their URL"
            ));
            VENDOR.to_owned()
        }
    };
    let wheel = format!(
        "{location}/concord_check-{VERSION}-py3-none-manylinux2014_x86_64.manylinux_2_17_x86_64.whl"
    );
    Ok(match language {
        Language::Python => format!("pip install {wheel}"),
        // From version 12 on, npm refuses a URL without this flag.
        Language::Javascript => format!(
            "npm install --global --allow-remote=all {location}/concord-check-{VERSION}.tgz {location}/concord-check-linux-x64-{VERSION}.tgz"
        ),
        Language::Go | Language::Rust => format!("pipx install {wheel}"),
    })
}

/// Quotes text for YAML, and keeps GitHub from evaluating a part of it as an expression.
fn literal(text: &str) -> Result<String> {
    Ok(quoted(&text.replace("${{", "${{ '${{' }}"))?)
}
