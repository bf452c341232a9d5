//! Finds the source that a new Rust project gets concord from.
//!
//! Cargo builds a git or registry installation in its cache, which it may clean at any time and which other machines
//! lack. A project therefore names the original source, which `cargo install` records in `.crates.toml`.

use std::path::{self, Path};
use std::{env, fs};

use anyhow::{Result, ensure};
use concord_cli::Console;
use serde_json::to_string as quoted; // A JSON string is also a TOML string.

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// A dependency on concord, as text for a manifest.
pub(super) struct Dependency {
    /// The keys that name the source.
    pub(super) source: String,
    /// A `[patch]` table, or nothing.
    pub(super) patches: String,
}

impl Dependency {
    /// Returns a dependency on the sources that this program was built from.
    pub(super) fn on_own_sources(console: &mut Console<'_>) -> Result<Self> {
        let built_from = Path::new(env!("CARGO_MANIFEST_DIR"));
        let Some(cargo_home) = cargo_home(built_from) else {
            return Self::on_folder(built_from);
        };
        let program = env::current_exe().and_then(fs::canonicalize);
        let program = program.unwrap_or_default();
        // The second root covers a program that was copied out of the default one.
        let roots = program.ancestors().nth(2).into_iter().chain([cargo_home]);
        let records = roots.filter_map(|root| fs::read_to_string(root.join(".crates.toml")).ok());
        if let Some(source) = installed_source(&String::from_iter(records), built_from) {
            let patches = String::new();
            return Ok(Self { source, patches });
        }
        let dependency = Self::on_folder(built_from)?;
        console.warning(
            "Cargo has no record of this installation, so the project depends on a folder in Cargo's cache; \
             name a lasting one with --sources",
        );
        Ok(dependency)
    }

    /// Returns a dependency on a checkout or an unpacked package.
    pub(super) fn on_folder(folder: &Path) -> Result<Self> {
        let folder = path::absolute(folder)?;
        ensure!(
            folder.join("Cargo.toml").is_file(),
            "concord's sources are not in {}; name their folder with --sources",
            folder.display()
        );
        Ok(Self {
            source: format!("path = {}", quoted(&folder)?),
            patches: patches(&folder)?,
        })
    }
}

/// Returns Cargo's home directory, if `sources` is in its cache.
fn cargo_home(sources: &Path) -> Option<&Path> {
    let cache = sources.ancestors().nth(2)?;
    let is_cache = cache.ends_with("git/checkouts") || cache.ends_with("registry/src");
    cache.ancestors().nth(2).filter(|_| is_cache)
}

/// Returns the dependency keys for the installation in `records` that was built in the cache folder `built_from`.
///
/// A record is a line such as `"concord 1.0.0 (git+URL?branch=main#COMMIT)" = ["concord"]`.
fn installed_source(records: &str, built_from: &Path) -> Option<String> {
    // Cargo names a checkout by its abbreviated commit, and an unpacked package by its name and version.
    let folder = built_from.file_name()?.to_str()?;
    let prefix = format!("\"concord {VERSION} (");
    records.lines().find_map(|line| {
        let (source, _) = line.strip_prefix(&prefix)?.rsplit_once(")\"")?;
        match source.split_once('+')? {
            ("git", location) => {
                let (url, commit) = location.rsplit_once('#')?;
                let url = manifest_url(url.split('?').next()?)?;
                let keys = format!("git = {url}, rev = \"{commit}\"");
                commit.starts_with(folder).then_some(keys)
            }
            _ if folder != format!("concord-{VERSION}") => None,
            ("registry", "https://github.com/rust-lang/crates.io-index")
            | ("sparse", "https://index.crates.io/") => Some(format!("version = \"{VERSION}\"")),
            ("registry" | "sparse", _) => {
                let index = manifest_url(source.trim_start_matches("registry+"))?;
                Some(format!("version = \"{VERSION}\", registry-index = {index}"))
            }
            _ => None,
        }
    })
}

/// Quotes a URL without its HTTP credentials, since a manifest is usually committed.
fn manifest_url(url: &str) -> Option<String> {
    let (scheme, rest) = url.split_once("://")?;
    let start = match rest.split('/').next()?.rfind('@') {
        Some(at_sign) if scheme.contains("http") => at_sign + 1,
        _ => 0,
    };
    quoted(&format!("{scheme}://{}", &rest[start..])).ok()
}

/// Returns a `[patch]` table if `sources` is an unpacked package, which looks for concord's other packages in a registry.
/// The table names the ones that were unpacked beside it.
fn patches(sources: &Path) -> Result<String> {
    if !sources.join("Cargo.toml.orig").is_file() {
        return Ok(String::new());
    }
    let patch = |name: &str| -> Result<String> {
        let path = quoted(&sources.with_file_name(format!("concord-{name}-{VERSION}")))?;
        Ok(format!("concord-{name} = {{ path = {path} }}\n"))
    };
    let mut table = "\n[patch.crates-io]\n".to_owned();
    for name in [
        "checker",
        "conformance",
        "counterexample",
        "history",
        "node",
        "search",
        "trace",
    ] {
        table += &patch(name)?;
    }
    // Cargo warns about unused patches.
    table += "# Uncomment these if you enable further features of concord.\n";
    for name in [
        "adapters",
        "cli",
        "distributed",
        "foreign",
        "model-definitions",
        "models",
        "proofs",
        "prove",
        "prove-macros",
        "scale",
        "systems",
    ] {
        table += &format!("# {}", patch(name)?);
    }
    Ok(table)
}

#[cfg(test)]
mod tests {
    use super::*;

    const CHECKOUT: &str = "/cargo/git/checkouts/concord-0f3a/abc1234";

    fn keys(source: &str, built_from: &str) -> Option<String> {
        let records = format!(
            "[v1]\n\"concord-other {VERSION} (git+https://other/x#abc1234)\" = [\"other\"]\n\
             \"concord {VERSION} ({source})\" = [\"concord\"]\n"
        );
        installed_source(&records, Path::new(built_from))
    }

    #[test]
    fn only_folders_in_the_cache_have_a_cargo_home() {
        for folder in [CHECKOUT, "/cargo/registry/src/index-19/concord-1.0.0"] {
            assert_eq!(cargo_home(Path::new(folder)), Some(Path::new("/cargo")));
        }
        for folder in ["/", "/home/me/git/concord", "/home/me/src/a/concord"] {
            assert_eq!(cargo_home(Path::new(folder)), None);
        }
    }

    #[test]
    fn git_install_becomes_url_and_revision_without_credentials() {
        for (recorded, url) in [
            ("file:///a@b/(c)", "file:///a@b/(c)"),
            ("https://host/concord?branch=main", "https://host/concord"),
            ("https://me:token@host/concord", "https://host/concord"),
            ("ssh://git@host/concord.git", "ssh://git@host/concord.git"),
        ] {
            assert_eq!(
                keys(&format!("git+{recorded}#abc1234ff"), CHECKOUT),
                Some(format!("git = \"{url}\", rev = \"abc1234ff\""))
            );
        }
    }

    #[test]
    fn registry_install_becomes_a_version() {
        let package = format!("/cargo/registry/src/index-19/concord-{VERSION}");
        for (recorded, index) in [
            ("registry+https://github.com/rust-lang/crates.io-index", ""),
            ("sparse+https://index.crates.io/", ""),
            ("registry+https://h/i", ", registry-index = \"https://h/i\""),
            (
                "sparse+http://h/",
                ", registry-index = \"sparse+http://h/\"",
            ),
        ] {
            let expected = format!("version = \"{VERSION}\"{index}");
            assert_eq!(keys(recorded, &package), Some(expected));
        }
    }

    #[test]
    fn records_of_other_builds_are_ignored() {
        for recorded in [
            "git+https://host/concord#0000000ff",
            "git+https://host/concord",
            "sparse+https://index.crates.io/",
            "path+file:///concord",
            "",
        ] {
            assert_eq!(keys(recorded, CHECKOUT), None, "{recorded}");
        }
    }

    #[test]
    fn fuzz_install_records() {
        let record = format!("\"concord {VERSION} (git+https://a:b@c/d?tag=e#abc1234ff)\" = []");
        fuzzer::Fuzzer::new([record])
            .run_text(|text| installed_source(text, Path::new(CHECKOUT)).is_some());
    }
}
