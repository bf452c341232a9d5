//! Pins the models, their bounds, properties and variants, so that a change of any of them shows in review.

use std::collections::BTreeMap;

use concord::models::SYSTEMS;
use concord_checker::registry::{DECLARED, ListedModel, Listing, Status, Variant};
use concord_search::model::Bounds;
use serde_json::Value;

/// Formats the bounds for which `is_shown` returns true.
fn bounds_text(bounds: &Bounds, is_shown: impl Fn(&str, &Value) -> bool) -> String {
    let shown = bounds.iter().filter(|(name, value)| is_shown(name, value));
    let texts: Vec<_> = shown
        .map(|(name, value)| format!(" {name}={value}"))
        .collect();
    texts.concat().replace('"', "")
}

/// Returns a line with the model's nonzero quick bounds, and with the full bounds that differ from the quick ones.
fn model_line(model: &ListedModel) -> String {
    let quick = &model.bounds["quick"];
    let nonzero = bounds_text(quick, |_, value| value != 0);
    let larger = bounds_text(&model.bounds["full"], |name, value| {
        quick.get(name) != Some(value)
    });
    format!("{}{nonzero}; full:{larger}", model.name)
}

/// Returns a line for each kind of property and each fairness assumption, with the properties that have both.
fn property_lines(model: &ListedModel) -> Vec<String> {
    let mut groups: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for property in &model.properties {
        let mut group = format!("{:?}", property.kind);
        if let Some(fairness) = &property.fairness {
            let weak = fairness.weak.join(" ");
            let strong = fairness.strong.join(" ");
            group += &format!(" (weak: {weak}; strong: {strong})");
        }
        groups.entry(group).or_default().push(property.name);
    }
    let lines = groups.iter();
    lines
        .map(|(group, names)| format!("  {group}: {}", names.join(" ")))
        .collect()
}

fn variant_line(variant: &Variant) -> String {
    let mut line = format!(
        "  @{} violates {}",
        variant.name,
        variant.violates.join(" ")
    );
    let upstream = match variant.status {
        Some(Status::Present) => "; present upstream",
        Some(Status::Fixed) => "; fixed upstream",
        None => "",
    };
    line += upstream;
    for id in variant.ids {
        line += &format!(" {id}");
    }
    line
}

#[test]
fn model_list_matches_snapshot() {
    let mut lines = Vec::new();
    for system in Listing::of(SYSTEMS, DECLARED).systems {
        for model in &system.models {
            lines.push(model_line(model));
            lines.extend(property_lines(model));
            lines.extend(model.faults.iter().map(variant_line));
        }
        let absent: Vec<_> = system
            .not_expressible
            .iter()
            .map(|defect| defect.id)
            .collect();
        lines.push(format!(
            "{} cannot express {}",
            system.name,
            absent.join(" ")
        ));
    }
    insta::with_settings!({ snapshot_path => "snapshots", prepend_module_to_snapshot => false, omit_expression => true }, {
        insta::assert_snapshot!("list", lines.join("\n"));
    });
}
