//! Checks the project's architecture rules that neither the compiler nor Clippy can enforce.

use std::fs;
use std::path::{Path, PathBuf};

use concord::systems;
use concord_checker::cluster::{Protocol, State};
use concord_stats_models as stats;

/// The crates in `src/systems`.
const CORES: [&str; 8] = [
    "base",
    "broadcast",
    "catalog",
    "causal",
    "counter",
    "merkle",
    "pullsync",
    "stats",
];

fn root(folder: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(folder)
}

/// Returns the path and text of every Rust file below `folder`.
fn sources(folder: &Path) -> Vec<(PathBuf, String)> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).expect("the folder exists") {
        let path = entry.expect("it can be read").path();
        if path.is_dir() {
            // The starters are templates, the bugs are patches, and the items of proofs stand in for those of a core.
            if !["starters", "bugs", "proofs"]
                .iter()
                .any(|it| path.ends_with(it))
            {
                found.extend(sources(&path));
            }
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = fs::read_to_string(&path).expect("sources are text");
            found.push((path, text));
        }
    }
    assert!(!found.is_empty(), "{} holds no source", folder.display());
    found
}

/// Returns the machine of node 0 in a cluster state.
fn machine_of<P: Protocol>(state: &State<P>) -> Option<&P::Machine> {
    state.machine(0)
}

/// Asserts, by compiling, that the nodes of each model run the real core.
#[test]
fn the_state_of_each_model_holds_the_core() {
    type Stats = systems::stats::replay::State<systems::stats::space::Small>;
    let statistics: fn(&State<stats::Stats>) -> Option<&Stats> = machine_of;
    let _ = statistics;
}

/// Oracles may import a system's data types, but none of its helpers, codecs, merges or orderings.
#[test]
fn oracles_import_only_data_types() {
    const DATA: &[&str] = &[
        "Change",
        "CommitAt",
        "Delta",
        "Direction",
        "EngineRoute",
        "Mutation",
        "Route",
        "RouteState",
        "Small",
        "SmallKey",
        "Disk",
        "Op",
        "Returns",
        "Stat",
        "Action",
        "Contents",
        "Message",
        "Name",
        "Operation",
        "Operation as Framed",
        "Pair",
        "Set",
        "Sets",
        "Triple",
    ];
    let oracles = sources(&root("models"));
    let oracles = oracles
        .iter()
        .filter(|(path, _)| path.ends_with("oracle.rs"));
    let mut seen = 0;
    for (path, text) in oracles {
        seen += 1;
        for line in text.lines().filter(|line| {
            CORES
                .iter()
                .any(|core| line.starts_with(&format!("use concord_{core}::")))
        }) {
            let names = line.rsplit("::").next().unwrap_or_default();
            let names = names.trim_matches(['{', '}', ';', ' ']);
            for name in names
                .split(',')
                .map(|name| name.trim_matches(['{', '}', ';', ' ']))
            {
                assert!(DATA.contains(&name), "{}: {name}", path.display());
            }
        }
        for call in [
            ".apply(",
            ".outranks(",
            "norm(",
            "decode(",
            "encode(",
            ".step(",
        ] {
            assert!(!text.contains(call), "{}: {call}", path.display());
        }
    }
    assert!(seen >= 2, "{seen} oracles");
}

/// Loom explores the shells unmodified, so they must import concurrency primitives only from `crate::sync`.
#[test]
fn shells_import_no_concurrency_primitives_directly() {
    let systems = root("src/systems");
    let mut seen = 0;
    for (path, text) in sources(&systems) {
        let place = path.strip_prefix(&systems).expect("it is below");
        let mut parts = place.components().map(|part| part.as_os_str());
        if !parts.any(|part| part == "shell.rs" || part == "shell") {
            continue;
        }
        seen += 1;
        for name in [
            "std::sync",
            "std::thread",
            "core::sync",
            "parking_lot",
            "loom",
        ] {
            assert!(!text.contains(name), "{}: {name}", path.display());
        }
    }
    assert!(seen > 0, "no shell was read");
}

/// Cargo enforces the order of the checker's crates. This test covers the folders of the top one.
#[test]
fn checker_folders_import_only_from_lower_layers() {
    const LAYERS: [&str; 7] = [
        "cluster",
        "graph",
        "engine",
        "actors",
        "processes",
        "crdt",
        "registry",
    ];
    // `compat` is imported only to re-export its items under their old paths.
    const SHARED: [&str; 3] = ["compat", "Check", "Path"];
    for (at, layer) in LAYERS.iter().enumerate() {
        let folder = root("src/checker").join(layer);
        for (path, text) in sources(&folder) {
            let file = path.strip_prefix(&folder).expect("it is below");
            if file.to_string_lossy().starts_with("tests") {
                continue;
            }
            let code = text.lines().filter(|line| !line.trim().starts_with("//"));
            for import in code.flat_map(|line| line.split("crate::").skip(1)) {
                let mut allowed = LAYERS[..=at].iter().chain(&SHARED);
                assert!(
                    allowed.any(|lower| import.starts_with(lower)),
                    "{}: crate::{import}",
                    path.display()
                );
            }
        }
    }
}

/// A search sees a model only as a `Frontier`, and the simulator sees neither a model nor its types.
#[test]
fn searches_and_simulator_do_not_import_the_model() {
    // These adapt a model, or take one as an argument.
    const ABOVE: [&str; 7] = [
        "counterexample",
        "model",
        "walk",
        "breadth_first.rs",
        "diagnostics.rs",
        "lookahead/attempt.rs",
        "lookahead/mod.rs",
    ];
    let folder = root("src/search");
    for (path, text) in sources(&folder) {
        let file = path.strip_prefix(&folder).expect("it is below");
        if ABOVE.iter().any(|above| file.starts_with(above)) {
            continue;
        }
        for line in text.lines().filter(|line| !line.trim().starts_with("//")) {
            let is_import = line.contains("crate::model") || line.contains("super::model");
            assert!(!is_import, "{}: {line}", path.display());
        }
    }
}

#[test]
fn checker_packages_depend_on_no_system() {
    for package in [
        "src/trace",
        "src/checker",
        "src/search",
        "src/addons/logs",
        "src/addons/distributed",
        "src/cli",
        "src/node",
        "src/prove",
    ] {
        let manifest = fs::read_to_string(root(package).join("Cargo.toml")).expect("it exists");
        for system in ["models", "adapters"].iter().chain(&CORES) {
            let system = format!("concord-{system}");
            let mut words = manifest.split([' ', '.', '\n', '"']);
            assert!(
                !words.any(|word| word == system),
                "{package} depends on {system}"
            );
        }
    }
}

/// Every public item, except fields and variants, needs a doc comment.
#[test]
fn every_public_item_is_documented() {
    const ITEMS: &[&str] = &[
        "async fn", "const", "const fn", "enum", "fn", "static", "struct", "trait", "type",
    ];
    let mut seen = 0;
    for folder in ["src", "models"] {
        for (path, text) in sources(&root(folder)) {
            let lines: Vec<&str> = text.lines().map(str::trim).collect();
            for (at, line) in lines.iter().enumerate() {
                let item = line.strip_prefix("pub ").unwrap_or_default();
                let is_item = ITEMS
                    .iter()
                    .any(|kind| item.starts_with(&format!("{kind} ")));
                if !is_item || item.contains('$') {
                    continue;
                }
                seen += 1;
                let above = lines[..at].iter().rev();
                let mut above = above.take_while(|line| !line.is_empty() && !line.ends_with('{'));
                let is_described = above.any(|line| line.starts_with("///"));
                assert!(is_described, "{}:{}: {line}", path.display(), at + 1);
            }
        }
    }
    assert!(seen > 1000, "{seen} items");
}
