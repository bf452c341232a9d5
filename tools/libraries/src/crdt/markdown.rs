//! Renders the section on searched CRDTs in `reports/libraries.md`.

use std::fmt::{self, Write as _};

use concord::crdt::Report;

use super::findings::Finding;
use super::survey::{Row, WALKS};
use crate::SEARCHED_CRDTS;
use crate::plain::Reads;

const MANIFEST: &str = include_str!("../../Cargo.toml");

/// A row with its report, and the result of its plain program.
pub struct Checked {
    pub row: Row,
    pub report: Report,
    pub reads: Option<Reads>,
}

/// Returns the version that the manifest pins.
fn version(library: &str) -> &'static str {
    let mut lines = MANIFEST.lines();
    let line = lines.find(|line| line.split(' ').next() == Some(library));
    let pinned = line.and_then(|line| line.split_once("\"=")?.1.split('"').next());
    pinned.expect("every surveyed library is pinned")
}

pub fn write(out: &mut String, checked: &[Checked]) -> fmt::Result {
    let mut findings: Vec<&Finding> = Vec::new();
    for (finding, _) in checked.iter().filter_map(|it| it.row.finding) {
        if findings.iter().all(|known| known.title != finding.title) {
            findings.push(finding);
        }
    }
    let arguable = findings.iter().filter(|it| it.objection.is_some()).count();
    writeln!(
        out,
        "{SEARCHED_CRDTS}
[`concord::crdt`](../docs/use/code/data-type.md) checked the Rust releases below, and found {} violations, {arguable} of them arguable.
This command generates this section and the other three sections on Rust libraries:

    cargo run --release --manifest-path tools/libraries/Cargo.toml

The [glue](../tools/libraries/src/glue) offers every insert, delete, put, move or mark that is valid in the current value,
on two keys or set members. Types of `crdts` are checked only under the networks that they document. Text with marks, lists
with further operations and trees of `automerge` and `loro` start with one item.

\"Holds\" covers every execution within the bounds, and {WALKS} random walks of up to 32 operations. It is no proof beyond
that. Each violation is confirmed by a [program](../tools/libraries/src/plain) that uses only the library. A counterexample
has the fewest possible operations.

| library | type | network | replicas × operations | further steps | verdict |
|---|---|---|---|---|---|",
        findings.len()
    )?;
    for checked in checked {
        write_row(out, checked, &findings)?;
    }
    for (number, finding) in (1..).zip(findings) {
        write_finding(out, number, finding, checked)?;
    }
    Ok(())
}

fn write_row(out: &mut String, checked: &Checked, findings: &[&Finding]) -> fmt::Result {
    let Checked { row, report, .. } = checked;
    let verdict = match row.finding.zip(report.violation()) {
        None => "holds".to_owned(),
        Some(((finding, _), violation)) => {
            let number = 1 + findings
                .iter()
                .take_while(|it| it.title != finding.title)
                .count();
            let arguable = finding.objection.map_or("", |_| ", arguable");
            let heals = if violation.heals() == Some(true) {
                "heals"
            } else {
                "does not heal"
            };
            let (operations, steps) = (
                violation.operations(),
                violation.counterexample().steps.len(),
            );
            format!(
                "**[finding {number}](#finding-{number})**{arguable}: {operations} operations, {steps} steps; {heals}"
            )
        }
    };
    let (library, version) = (row.library, version(row.library));
    let (replicas, operations) = (row.replicas, row.operations);
    writeln!(
        out,
        "| {library} {version} | {} | {} | {replicas} × {operations} | {} | {verdict} |",
        row.data_type, row.delivery, row.extras
    )
}

fn write_finding(
    out: &mut String,
    number: usize,
    finding: &Finding,
    checked: &[Checked],
) -> fmt::Result {
    writeln!(
        out,
        "\n### Finding {number}\n\n**{}.** {}\n",
        finding.title, finding.description
    )?;
    writeln!(out, "Contract: {}\n", finding.contract)?;
    if let Some(objection) = finding.objection {
        writeln!(out, "Arguable: {objection}\n")?;
    }
    let is_this = |it: &&Checked| it.row.finding.is_some_and(|it| it.0.title == finding.title);
    let rows = || checked.iter().filter(is_this);
    if let Some(violation) = rows().find_map(|it| it.report.violation()) {
        writeln!(out, "```text\n{violation}\n```\n")?;
    }
    writeln!(
        out,
        "| plain program | reads | after a further sync |\n|---|---|---|"
    )?;
    for ((_, (name, _)), reads) in rows().filter_map(|it| it.row.finding.zip(it.reads.as_ref())) {
        let [before, after] = [&reads.before, &reads.after].map(|pair| pair.join("` and `"));
        writeln!(out, "| `{name}` | `{before}` | `{after}` |")?;
    }
    Ok(())
}
