//! The manifest of the Rust starter.

use std::fs;
use std::path::Path;

use anyhow::Result;
use concord_cli::Console;
use wildmatch::WildMatch;

use super::source::Source;

const PACKAGE: &str = include_str!("../starters/rust/Cargo.toml.in");
/// The tables that Cargo accepts only at the root of a workspace.
const PROFILES: &str = include_str!("../starters/rust/profiles.toml");

pub(super) fn for_starter(
    folder: &Path,
    source: &Source,
    console: &mut Console<'_>,
) -> Result<String> {
    let dependency = source.dependency(console)?;
    let package = PACKAGE
        .replace("@NAME@", &package_name(folder))
        .replace("@SOURCE@", &dependency.keys);
    let patches = dependency.patches;
    let Some(root) = folder
        .ancestors()
        .skip(1)
        .find(|root| has_member(root, folder) == Some(true))
    else {
        return Ok(format!(
            "{package}\n{PROFILES}\n# Keeps this project out of any enclosing workspace.\n[workspace]\n{patches}"
        ));
    };
    console.warning(format_args!(
        "the project joins a workspace, so merge these settings into {}:\n{PROFILES}{patches}",
        root.join("Cargo.toml").display()
    ));
    Ok(package)
}

/// Returns whether the workspace in `root` counts a folder as its member, or `None` if there is no such workspace.
fn has_member(root: &Path, folder: &Path) -> Option<bool> {
    let manifest: toml::Table = fs::read_to_string(root.join("Cargo.toml"))
        .ok()?
        .parse()
        .ok()?;
    let workspace = manifest.get("workspace")?;
    let paths = |key: &str| {
        let list = workspace.get(key).and_then(toml::Value::as_array);
        list.into_iter()
            .flatten()
            .filter_map(toml::Value::as_str)
            .map(|path| Path::new(path.trim_start_matches("./")))
    };
    let relative = folder.strip_prefix(root).ok()?;
    let matches = |pattern: &Path| {
        let mut parts = pattern.iter().zip(relative);
        pattern.iter().count() == relative.iter().count()
            && parts.all(|(glob, name)| {
                WildMatch::new(&glob.to_string_lossy()).matches(&name.to_string_lossy())
            })
    };
    let is_excluded = paths("exclude").any(|path| relative.starts_with(path));
    Some(paths("members").any(matches) && !is_excluded)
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
