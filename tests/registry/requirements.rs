//! Generates `reports/requirements.md`, which maps each requirement of the specifications to its evidence.

use std::fmt::Write as _;
use std::path::Path;
use std::{env, fs};

use concord::models::{SYSTEMS, walks};
use concord_checker::registry::{Property, Subject, System};

const REPORT: &str = "reports/requirements.md";
const HEADING: &str = "# Requirements

Each row is an invariant or a liveness requirement of a specification. The columns name the searched models of the
current core, the properties of `SYSTEM/walks`, the files of loom tests, the proofs, and the searched models of other
cores. A search counts only if it reaches a witness of the property, and a proof covers only the functions that it names.
An empty cell means that there is no such evidence.

`INSTA_UPDATE=always cargo test --workspace --test registry requirements::` writes this file.
";

/// The files below `tests/loom`, with the requirements that they assert.
const LOOM: &[(&str, &str)] = &[
    (
        "broadcast/cases",
        "BRC-S1 BRC-S2 BRC-S3 BRC-S4 BRC-S5 BRC-S6 BRC-S7 BRC-S8 BRC-S9 BRC-S10 BRC-S11 BRC-L1 BRC-L2 BRC-L3",
    ),
    ("broadcast/dropped", "BRC-L2"),
    ("catalog/accesses", "load_accounting"),
    ("catalog/snapshots", "engine_version_monotone"),
    ("catalog/splits", "no_double_split load_accounting"),
    ("causal/handover", "progress"),
    ("causal/wakes", "progress"),
    ("counter/commit", "CTR-S6"),
    ("counter/flushes", "CTR-S3 CTR-S5"),
    ("counter/reads", "CTR-S7 CTR-S9"),
    ("pullsync/closing", "no_leaked_handler"),
    (
        "pullsync/registry",
        "cancel_scoped cancel_ends_server registry_exact no_leaked_handler",
    ),
    ("pullsync/seals", "no_lost_seal"),
];

/// The proofs, with the requirements that they support.
const PROOFS: &[(&str, &str)] = &[
    ("catalog/find", "counter_above_ids"),
    (
        "catalog/split",
        "single_owner split_preserves_coverage ids_never_reused",
    ),
    ("causal/order", "causal_order exactly_once"),
    ("causal/orset", "convergence"),
    ("causal/queue", "exactly_once log_drains"),
    ("counter/entries", "CTR-S1 CTR-S11"),
    ("counter/keys", "CTR-S4 CTR-S11"),
    ("counter/versions", "CTR-S1 CTR-S17"),
    ("pullsync/add", "intervals_normal intervals_grow"),
    ("pullsync/limit", "intervals_normal intervals_grow"),
    ("pullsync/merge", "intervals_normal intervals_grow"),
];

const ONLY_BLOCKS: &str = "It concerns the blocks of upstream's design, which nodes do not have.";

/// The requirements that no model of a current core checks, with the reason.
const EXEMPT: &[(&str, &str)] = &[
    ("CTR-S12", ONLY_BLOCKS),
    ("CTR-S13", ONLY_BLOCKS),
    ("CTR-S16", ONLY_BLOCKS),
    (
        "CTR-L4",
        "It concerns calls that wait. A call of the current core is one step, so waiting is up to the shell and the adapter.",
    ),
];

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// Returns the ids of a specification: the first cells such as `CTR-S1`, and the names that begin a row or an item in
/// its section on invariants.
fn requirements(system: &System) -> Vec<String> {
    let text = fs::read_to_string(root().join(format!("docs/spec/{}.md", system.name)))
        .expect("it has a spec");
    let mut ids = Vec::new();
    let mut is_in_section = false;
    for line in text.lines() {
        if line.starts_with("## ") {
            is_in_section = line.ends_with("Invariants") || line.ends_with("Properties");
        }
        let Some(item) = line.strip_prefix("| ").or(line.strip_prefix("- ")) else {
            continue;
        };
        let head = item.split(['|', ':']).next().unwrap_or_default().trim();
        if matches!(
            head.as_bytes(),
            [_, _, _, b'-', b'S' | b'L', b'0'..=b'9', ..]
        ) {
            ids.push(head.to_owned());
        } else if is_in_section {
            ids.extend(head.split('`').skip(1).step_by(2).map(str::to_owned));
        }
    }
    ids
}

fn lists(ids: &str, id: &str) -> bool {
    ids.split(' ').any(|listed| listed == id)
}

/// Returns the properties of a model that check a requirement.
fn properties<'a>(model: &'a dyn Subject, id: &'a str) -> impl Iterator<Item = &'a Property> {
    let properties = model.properties().iter();
    properties.filter(move |property| lists(property.id.unwrap_or(property.name), id))
}

/// Returns the table of one system, and adds the requirements that its current core lacks to `unchecked`.
fn table(system: &System, unchecked: &mut Vec<String>) -> String {
    let prefix = format!("{}/", system.name);
    let sampled = walks(system);
    // `stats` has only one core.
    let (current, other): (Vec<_>, Vec<_>) = (system.models)()
        .into_iter()
        .partition(|model| sampled.is_none() || model.summary().contains("current core"));
    let mut text = "| requirement | searches | walks | loom | proofs | other cores |\n|---|---|---|---|---|---|\n".to_owned();
    for id in requirements(system) {
        let searches = |models: &[Box<dyn Subject>]| {
            let checking = models
                .iter()
                .filter(|model| properties(model.as_ref(), &id).any(|it| it.witness.is_some()));
            Vec::from_iter(checking.filter_map(|model| model.name().strip_prefix(&prefix)))
        };
        let listed = |rows: &[(&'static str, &str)]| {
            let checking = rows.iter().filter(|(_, ids)| lists(ids, &id));
            Vec::from_iter(checking.filter_map(|(name, _)| name.strip_prefix(&prefix)))
        };
        let walked = sampled.as_ref().map_or_else(Vec::new, |model| {
            properties(model, &id).map(|it| it.name).collect()
        });
        let cells = [
            searches(&current),
            walked,
            listed(LOOM),
            listed(PROOFS),
            searches(&other),
        ];
        if cells[..2].iter().all(Vec::is_empty) {
            unchecked.push(id.clone());
        }
        writeln!(
            text,
            "| `{id}` | {} |",
            cells.map(|names| names.join(", ")).join(" | ")
        )
        .expect("a string grows");
    }
    text
}

#[test]
fn every_requirement_has_a_property_and_a_row_in_the_report() {
    let mut text = HEADING.to_owned();
    let mut unchecked = Vec::new();
    for system in SYSTEMS {
        text += &format!("\n## {}\n\n{}", system.name, table(system, &mut unchecked));
    }
    text += "\n## Without a property on a current core\n\n";
    for (ids, reason) in EXEMPT {
        text += &format!("- {}: {reason}\n", ids.replace(' ', ", "));
    }
    if env::var("INSTA_UPDATE").is_ok_and(|mode| mode == "always") {
        fs::write(root().join(REPORT), &text).expect("the report is writable");
    }
    let mut exempt = Vec::from_iter(EXEMPT.iter().flat_map(|(ids, _)| ids.split(' ')));
    exempt.sort_unstable();
    unchecked.sort();
    assert_eq!(unchecked, exempt);
    let stored = fs::read_to_string(root().join(REPORT)).expect("the report is readable");
    assert!(
        stored.lines().eq(text.lines()),
        "{REPORT} is out of date; its heading says how to write it"
    );
}

#[test]
fn listed_loom_tests_proofs_and_requirements_exist() {
    let known = Vec::from_iter(SYSTEMS.iter().flat_map(requirements));
    for id in LOOM
        .iter()
        .chain(PROOFS)
        .flat_map(|(_, ids)| ids.split(' '))
    {
        assert!(known.iter().any(|known| known == id), "{id}");
    }
    for (name, _) in LOOM {
        assert!(
            root().join(format!("tests/loom/{name}.rs")).is_file(),
            "{name}"
        );
    }
    let proofs = Vec::from_iter(
        concord_proofs::proofs()
            .into_iter()
            .map(Box::<dyn Subject>::from),
    );
    for (name, _) in PROOFS {
        assert!(proofs.iter().any(|proof| proof.name() == *name), "{name}");
    }
}
