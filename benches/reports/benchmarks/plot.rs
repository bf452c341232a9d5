//! The chart of cost by data size, with one diagram per system.

use concord_cli::plot::{self, Axis, Diagram, Line};

use super::growth::{Growth, Operation};

const TITLE: &str = "Cost of each operation by data size, relative to the smallest size";

pub(super) fn svg(growth: &Growth) -> String {
    let diagrams = growth.areas.iter().map(|(area, operations)| Diagram {
        title: area.clone(),
        x: Axis {
            decades: 0..=3,
            label: |times| format!("× {times}"),
        },
        // An operation may also take less time on more data.
        y: Axis {
            decades: -1..=3,
            label: |cost| cost.to_string(),
        },
        // Linear growth.
        guide: Some([(1.0, 1.0), (1_000.0, 1_000.0)]),
        has_markers: false,
        lines: operations.iter().map(line).collect(),
    });
    plot::svg(TITLE, &diagrams.collect::<Vec<_>>())
}

fn line(operation: &Operation) -> Line {
    let points = operation.growth().map(|(times, cost)| (times as f64, cost));
    Line {
        name: operation.name.clone(),
        points: points.collect(),
    }
}
