//! Generates `reports/requirements.md`, which maps each requirement of the specifications to its evidence.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use concord::models::{SYSTEMS, walks};
use concord_checker::registry::{Property, Subject, System};

use crate::reports::assert_up_to_date;

const HEADING: &str = "# Requirements

Each row is an invariant or a liveness requirement of a specification. It gives the first sentence of the statement;
the specification has the rest, the assumptions, and the sections and rules that a statement cites.

The other columns name the searched models of the current core, the properties of `SYSTEM/walks`, the files of loom tests,
the proofs, and the searched models of other cores.
A search counts only if it reaches a witness of the property, and a proof covers only the functions that it names.
An empty cell means that there is no such evidence.

`INSTA_UPDATE=always cargo test --workspace --test registry requirements::` writes this file.
";

/// The files of loom tests, as `SUBJECT/NAME`, with the requirements that they assert.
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

/// The statements of the requirements whose rows only refer to another place.
const STATED_ELSEWHERE: &[(&str, &str)] = &[
    (
        "STA-S9",
        "replicas that merged the same set of blocks since their last total loss have equal entries (CTR-S1)",
    ),
    (
        "STA-S10",
        "bumps of one (tweet, stat) never change the read of a different one (CTR-S11)",
    ),
    (
        "STA-L1",
        "eventually all replicas have equal entries and equal reads (CTR-L1)",
    ),
    (
        "composed_1",
        "each committed key belonged to the committing group at the observed version (13.7)",
    ),
    (
        "composed_1a",
        "each committed key also belonged to the committing group at the version that was current on the judging engine when the commit was applied (13.7)",
    ),
];

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

struct Requirement {
    id: String,
    statement: String,
}

/// Returns the requirements of a specification: the rows with an id such as `CTR-S1`, and the names that begin a row or
/// an item in its section on invariants.
fn requirements(system: &System) -> Vec<Requirement> {
    let text = fs::read_to_string(root().join(format!("docs/spec/{}.md", system.name)))
        .expect("it has a spec");
    // An item of a list continues on indented lines.
    let text = text.replace("\n  ", " ");
    let mut found = Vec::new();
    let mut is_in_section = false;
    for line in text.lines() {
        if line.starts_with("## ") {
            is_in_section = line.ends_with("Invariants") || line.ends_with("Properties");
        }
        let cells: Vec<&str> = if let Some(row) = line.strip_prefix("| ") {
            row.trim_end_matches('|').split(" | ").collect()
        } else if let Some(item) = line.strip_prefix("- ") {
            item.splitn(2, ':').collect()
        } else {
            continue;
        };
        let head = cells[0].trim();
        if starts_with_id(head) {
            // A name lies between the id and the statement.
            found.push(requirement(head, cells.get(2).copied()));
        } else if is_in_section {
            for name in head.split('`').skip(1).step_by(2) {
                found.push(requirement(name, cells.get(1).copied()));
            }
        }
    }
    found
}

/// Returns whether a text begins with an id such as `CTR-S1`.
fn starts_with_id(text: &str) -> bool {
    matches!(
        text.as_bytes(),
        [_, _, _, b'-', b'S' | b'L', b'0'..=b'9', ..]
    )
}

/// Makes a requirement whose statement fits into a table's cell.
fn requirement(id: &str, text: Option<&str>) -> Requirement {
    let text = match STATED_ELSEWHERE.iter().find(|row| row.0 == id) {
        Some(row) => row.1,
        None => text.unwrap_or_default(),
    };
    let text = without_links(text.trim());
    let sentence = first_sentence(&text);
    Requirement {
        id: id.to_owned(),
        // The bars in a row are already escaped, but those in an item are not.
        statement: sentence.replace("\\|", "|").replace('|', "\\|"),
    }
}

/// Returns the text before the first period that precedes a space or the end, and is no part of an ellipsis.
fn first_sentence(text: &str) -> &str {
    for (at, _) in text.match_indices(". ") {
        if !text[..at].ends_with('.') {
            return &text[..at];
        }
    }
    text.strip_suffix('.').unwrap_or(text)
}

/// Replaces each link by its label, because its target is relative to the specification.
fn without_links(text: &str) -> String {
    let mut plain = String::new();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once("](") {
        let (prose, label) = before.rsplit_once('[').expect("a link begins");
        plain.push_str(prose);
        plain.push_str(label);
        rest = after.split_once(')').expect("a link ends").1;
    }
    plain.push_str(rest);
    plain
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
    let mut text = "| requirement | statement | searches | walks | loom | proofs | other cores |\n|---|---|---|---|---|---|---|\n".to_owned();
    for Requirement { id, statement } in requirements(system) {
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
            "| `{id}` | {statement} | {} |",
            cells.map(|names| names.join(", ")).join(" | ")
        )
        .expect("a string grows");
    }
    text
}

#[test]
fn every_requirement_has_a_property_and_a_row_in_the_report_at_full_size() {
    let mut text = HEADING.to_owned();
    let mut unchecked = Vec::new();
    for system in SYSTEMS {
        let name = system.name;
        let rows = table(system, &mut unchecked);
        text += &format!("\n## [{name}](../docs/spec/{name}.md)\n\n{rows}");
    }
    text += "\n## Without a property on a current core\n\n";
    for (ids, reason) in EXEMPT {
        text += &format!("- {}: {reason}\n", ids.replace(' ', ", "));
    }
    assert_up_to_date("requirements.md", &text);
    let mut exempt = Vec::from_iter(EXEMPT.iter().flat_map(|(ids, _)| ids.split(' ')));
    exempt.sort_unstable();
    unchecked.sort();
    assert_eq!(unchecked, exempt);
}

#[test]
fn listed_loom_tests_proofs_and_requirements_exist_at_full_size() {
    let known = Vec::from_iter(SYSTEMS.iter().flat_map(requirements));
    for id in LOOM
        .iter()
        .chain(PROOFS)
        .flat_map(|(_, ids)| ids.split(' '))
    {
        assert!(known.iter().any(|known| known.id == id), "{id}");
    }
    for (name, _) in LOOM {
        let file = format!("tests/{}.rs", name.replace('/', "/loom/"));
        assert!(root().join(file).is_file(), "{name}");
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
