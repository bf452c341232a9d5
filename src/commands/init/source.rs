//! Finds the source that a new project and its workflow get concord from.
//!
//! Cargo builds a git or registry installation in its cache, which it may clean at any time and which other machines
//! lack. A project therefore names the original source, which `cargo install` records in `.crates.toml`.

use std::path::{self, Path, PathBuf};
use std::{env, fs};

use anyhow::{Result, bail, ensure};
use concord_cli::Console;
use serde_json::to_string as quoted; // A JSON string is also a TOML string.

pub(super) const VERSION: &str = env!("CARGO_PKG_VERSION");
/// `concord` in the repository, and [`PACKAGED_NAME`] in a packaged crate.
const PACKAGE: &str = env!("CARGO_PKG_NAME");
const PACKAGED_NAME: &str = "concord-check";

/// How this program was built.
enum Build {
    /// For distribution. This is the URL of the repository that offers the release, or an empty string.
    Release(&'static str),
    /// By its user, in this folder.
    Local(&'static str),
}

/// A constant, so that a release does not even contain its builder's folder.
const BUILD: Build = match option_env!("CONCORD_RELEASE") {
    Some(repository) => Build::Release(repository),
    None => Build::Local(env!("CARGO_MANIFEST_DIR")),
};

pub(super) enum Source {
    /// A checkout or an unpacked package.
    Folder(PathBuf),
    /// A folder in Cargo's cache, of an installation that Cargo has no record of.
    Cache(PathBuf),
    Git {
        url: String,
        commit: Option<String>,
    },
    /// The index of a registry, or `None` for crates.io.
    Registry(Option<String>),
    /// The URL of a GitHub repository that has a tag and a release for this version.
    Release(&'static str),
    /// A release that was built without a repository.
    Unknown,
}

/// A dependency on concord, as text for a manifest.
pub(super) struct Dependency {
    /// The keys that name the source.
    pub(super) keys: String,
    /// A `[patch]` table, or nothing.
    pub(super) patches: String,
}

impl Source {
    /// Returns the folder or git URL that the user has named, or else the source of this program.
    pub(super) fn find(named: Option<&Path>) -> Self {
        if let Some(named) = named {
            return match named.to_str().and_then(without_credentials) {
                Some(url) => Self::Git { url, commit: None },
                None => Self::Folder(named.to_owned()),
            };
        }
        let built_from = match BUILD {
            Build::Release("") => return Self::Unknown,
            Build::Release(repository) => return Self::Release(repository),
            Build::Local(folder) => Path::new(folder),
        };
        let Some(cargo_home) = cargo_home(built_from) else {
            return Self::Folder(built_from.to_owned());
        };
        let program = env::current_exe().and_then(fs::canonicalize);
        let program = program.unwrap_or_default();
        // The second root covers a program that was copied out of the default one.
        let roots = program.ancestors().nth(2).into_iter().chain([cargo_home]);
        let records = roots.filter_map(|root| fs::read_to_string(root.join(".crates.toml")).ok());
        installed_source(&records.collect::<String>(), built_from)
            .unwrap_or_else(|| Self::Cache(built_from.to_owned()))
    }

    pub(super) fn dependency(&self, console: &mut Console<'_>) -> Result<Dependency> {
        if let Self::Cache(_) = self {
            console.warning(
                "Cargo has no record of this installation, so the project depends on a folder in Cargo's cache; \
                 name a lasting one with --sources",
            );
        }
        self.to_dependency()
    }

    fn to_dependency(&self) -> Result<Dependency> {
        let release = format!("package = \"{PACKAGE}\", version = \"{VERSION}\"");
        let keys = match self {
            Self::Folder(folder) | Self::Cache(folder) => {
                return folder_dependency(&path::absolute(folder)?);
            }
            Self::Git { url, commit: None } => format!("git = {}", quoted(url)?),
            Self::Git {
                url,
                commit: Some(commit),
            } => format!("git = {}, rev = \"{commit}\"", quoted(url)?),
            Self::Registry(None) => release,
            Self::Registry(Some(index)) => {
                format!("{release}, registry-index = {}", quoted(index)?)
            }
            Self::Release(url) => format!("git = {}, tag = \"v{VERSION}\"", quoted(url)?),
            Self::Unknown => bail!(
                "this build does not know where concord's sources are; name their folder or git URL with --sources"
            ),
        };
        let patches = String::new();
        Ok(Dependency { keys, patches })
    }
}

fn folder_dependency(folder: &Path) -> Result<Dependency> {
    let manifest = folder.join("Cargo.toml");
    ensure!(
        manifest.is_file(),
        "concord's sources are not in {}; name their folder or git URL with --sources",
        folder.display()
    );
    let mut keys = format!("path = {}", quoted(folder)?);
    if fs::read_to_string(manifest)?.contains(&format!("\nname = \"{PACKAGED_NAME}\"")) {
        keys += &format!(", package = \"{PACKAGED_NAME}\"");
    }
    let patches = patches(folder)?;
    Ok(Dependency { keys, patches })
}

/// Returns Cargo's home directory, if `sources` is in its cache.
fn cargo_home(sources: &Path) -> Option<&Path> {
    let cache = sources.ancestors().nth(2)?;
    let is_cache = cache.ends_with("git/checkouts") || cache.ends_with("registry/src");
    cache.ancestors().nth(2).filter(|_| is_cache)
}

/// Returns the source of the installation in `records` that was built in the cache folder `built_from`.
///
/// A record is a line such as `"concord 1.0.0 (git+URL?branch=main#COMMIT)" = ["concord"]`.
fn installed_source(records: &str, built_from: &Path) -> Option<Source> {
    // Cargo names a checkout by its abbreviated commit, and an unpacked package by its name and version.
    let folder = built_from.file_name()?.to_str()?;
    let prefix = format!("\"{PACKAGE} {VERSION} (");
    records.lines().find_map(|line| {
        let (source, _) = line.strip_prefix(&prefix)?.rsplit_once(")\"")?;
        match source.split_once('+')? {
            ("git", location) => {
                let (url, commit) = location.rsplit_once('#')?;
                let url = without_credentials(url.split('?').next()?)?;
                let is_this_build = commit.starts_with(folder);
                let commit = Some(commit.to_owned());
                is_this_build.then_some(Source::Git { url, commit })
            }
            _ if folder != format!("{PACKAGE}-{VERSION}") => None,
            ("registry", "https://github.com/rust-lang/crates.io-index")
            | ("sparse", "https://index.crates.io/") => Some(Source::Registry(None)),
            ("registry" | "sparse", _) => {
                let index = without_credentials(source.trim_start_matches("registry+"))?;
                Some(Source::Registry(Some(index)))
            }
            _ => None,
        }
    })
}

/// Removes the HTTP credentials of a URL, since manifests and workflows are committed. Returns `None` for other text.
fn without_credentials(url: &str) -> Option<String> {
    let (scheme, rest) = url.split_once("://")?;
    let start = match rest.split('/').next()?.rfind('@') {
        Some(at_sign) if scheme.contains("http") => at_sign + 1,
        _ => 0,
    };
    Some(format!("{scheme}://{}", &rest[start..]))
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
    for name in ["checker", "logs", "node", "search", "trace"] {
        table += &patch(name)?;
    }
    // Cargo warns about unused patches.
    table += "# Uncomment these if you enable further features of concord.\n";
    for name in [
        "adapters",
        "base",
        "broadcast",
        "broadcast-models",
        "catalog",
        "catalog-models",
        "catalog-proofs",
        "causal",
        "causal-models",
        "causal-proofs",
        "cli",
        "counter",
        "counter-models",
        "counter-proofs",
        "distributed",
        "merkle",
        "merkle-models",
        "model-harness",
        "models",
        "proofs",
        "prove",
        "prove-macros",
        "pullsync",
        "pullsync-models",
        "pullsync-proofs",
        "scale",
        "stats",
        "stats-models",
        "wal",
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
        let source = installed_source(&records, Path::new(built_from))?;
        Some(source.to_dependency().ok()?.keys)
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
            let expected = format!("package = \"concord\", version = \"{VERSION}\"{index}");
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
