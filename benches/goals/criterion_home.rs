//! Locates criterion's results.

use std::env;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

/// Returns the directory that criterion uses for the project in the current folder.
pub fn directory() -> PathBuf {
    find(Path::new("."), |name| env::var_os(name))
}

/// Tries criterion's candidate locations in its order.
fn find(project: &Path, variable: impl Fn(&str) -> Option<OsString>) -> PathBuf {
    if let Some(home) = variable("CRITERION_HOME") {
        return home.into();
    }
    let target = variable("CARGO_TARGET_DIR").map(PathBuf::from);
    // Cargo passes its own path to the programs that it runs.
    let cargo = || variable("CARGO").unwrap_or_else(|| "cargo".into());
    let target = target.or_else(|| configured(project, cargo()));
    target.unwrap_or_else(|| "target".into()).join("criterion")
}

/// Returns Cargo's metadata, which names the configured target directory. Returns `None` outside a project or without
/// Cargo.
fn configured(project: &Path, cargo: OsString) -> Option<PathBuf> {
    let output = Command::new(cargo)
        .args(["metadata", "--no-deps", "--format-version", "1"])
        .current_dir(project)
        // The caller has ruled this variable out.
        .env_remove("CARGO_TARGET_DIR")
        .output()
        .ok()?;
    let metadata: Value = serde_json::from_slice(&output.stdout).ok()?;
    Some(metadata["target_directory"].as_str()?.into())
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a test may panic")]
mod tests {
    use std::fs;

    use super::*;

    const HOME: (&str, &str) = ("CRITERION_HOME", "/results");
    const TARGET: (&str, &str) = ("CARGO_TARGET_DIR", "built");

    fn found(project: &Path, variables: &[(&str, &str)]) -> PathBuf {
        find(project, |name| {
            let set = variables.iter().find(|(known, _)| *known == name);
            set.map(|(_, value)| value.into())
        })
    }

    #[test]
    fn environment_variables_take_precedence() {
        let nowhere = Path::new("/nowhere");
        assert_eq!(found(nowhere, &[HOME, TARGET]), Path::new("/results"));
        assert_eq!(found(nowhere, &[TARGET]), Path::new("built/criterion"));
        assert_eq!(found(nowhere, &[]), Path::new("target/criterion"));
    }

    #[test]
    fn a_configured_target_directory_is_found() {
        let folder = tempfile::tempdir().unwrap();
        let project = folder.path().canonicalize().unwrap();
        let write = |name: &str, text: &str| {
            let file = project.join(name);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file, text).unwrap();
        };
        write(
            "Cargo.toml",
            "[package]\nname = \"one\"\nedition = \"2024\"\n\n[workspace]\n",
        );
        write("src/lib.rs", "");
        write(
            ".cargo/config.toml",
            "[build]\ntarget-dir = \"elsewhere\"\n",
        );
        assert_eq!(found(&project, &[]), project.join("elsewhere/criterion"));
    }
}
