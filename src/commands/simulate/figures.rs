//! Renders the results of `simulate --replicas` as a table, a plot or JSON.

use std::fmt::{self, Display};

use concord_cli::exit;
use concord_cli::plot::{self, Axis, Diagram, Line};
use concord_cli::text::{BOLD, GREEN, RED, YELLOW, counted, grouped, seconds};
use serde::Serialize;

use crate::models::scale::{DEADLINE_MS, Outcome, Scenario, Verdict};

const COLUMNS: [&str; 7] = [
    "replicas",
    "convergence",
    "packets",
    "sent each",
    "stored each",
    "crashes",
    "dropped",
];

#[derive(Serialize)]
pub(super) struct Figures {
    schema: &'static str,
    system: &'static str,
    pub(super) runs: Vec<Run>,
    /// How the simulated replicas differ from nodes, if that affects the figures.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) restriction: Option<&'static str>,
}

#[derive(Clone, Copy, Serialize)]
pub(super) struct Run {
    #[serde(flatten)]
    pub(super) scenario: Scenario,
    #[serde(flatten)]
    pub(super) outcome: Outcome,
    /// Wall-clock time: the only figure that the seed does not determine.
    pub(super) seconds: f64,
}

impl Run {
    fn sent_each(&self) -> f64 {
        self.outcome.traffic.bytes as f64 / self.scenario.replicas as f64
    }

    fn stored_each(&self) -> f64 {
        self.outcome.storage_bytes as f64 / self.scenario.replicas as f64
    }

    /// Returns the plotted values, if the run converged: seconds to convergence, and bytes sent and stored per replica.
    fn plotted(&self) -> Option<[f64; 3]> {
        let Verdict::Converged { convergence_ms } = self.outcome.verdict else {
            return None;
        };
        Some([
            convergence_ms as f64 / 1e3,
            self.sent_each(),
            self.stored_each(),
        ])
    }

    fn cells(&self) -> [String; COLUMNS.len()] {
        let faults = self.outcome.faults;
        [
            grouped(self.scenario.replicas as u64),
            match self.outcome.verdict {
                Verdict::Converged { convergence_ms } => format!("{} ms", grouped(convergence_ms)),
                Verdict::NotConverged { differing } => {
                    format!("{} wrong", grouped(differing as u64))
                }
                Verdict::Stopped => "stopped".to_owned(),
            },
            grouped(self.outcome.traffic.packets),
            format!("{} B", grouped(self.sent_each().round() as u64)),
            format!("{} B", grouped(self.stored_each().round() as u64)),
            grouped(faults.crashes),
            grouped(faults.packets_lost + faults.packets_cut),
        ]
    }
}

impl Figures {
    pub(super) fn new(system: &'static str) -> Self {
        Self {
            schema: "concord.scale/1",
            system,
            runs: Vec::new(),
            restriction: None,
        }
    }

    pub(super) fn exit_code(&self) -> u8 {
        let mut code = exit::HOLDS;
        for run in &self.runs {
            match run.outcome.verdict {
                Verdict::Converged { .. } => {}
                Verdict::NotConverged { .. } => return exit::VIOLATED,
                Verdict::Stopped => code = exit::INCONCLUSIVE,
            }
        }
        code
    }

    pub(super) fn svg(&self) -> String {
        let titles = [
            "Simulated seconds to convergence",
            "Bytes sent per replica",
            "Bytes stored per replica",
        ];
        let name = format!("{}, by number of replicas", self.system);
        let diagrams = titles.into_iter().enumerate().map(|(at, title)| {
            let point = |run: &Run| Some((run.scenario.replicas as f64, run.plotted()?[at]));
            let points: Vec<_> = self.runs.iter().filter_map(point).collect();
            Diagram {
                title: title.to_owned(),
                x: Axis::fitting(points.iter().map(|point| point.0), abbreviated),
                y: Axis::fitting(points.iter().map(|point| point.1), abbreviated),
                guide: None,
                has_markers: true,
                lines: vec![Line {
                    name: name.clone(),
                    points,
                }],
            }
        });
        plot::svg(&name, &diagrams.collect::<Vec<_>>())
    }

    fn write_table(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut rows = vec![COLUMNS.map(str::to_owned)];
        rows.extend(self.runs.iter().map(Run::cells));
        for row in &rows {
            for (at, cell) in row.iter().enumerate() {
                let width = rows.iter().map(|row| row[at].len()).fold(0, usize::max);
                write!(f, "  {cell:>width$}")?;
            }
            writeln!(f)?;
        }
        Ok(())
    }
}

impl Display for Figures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(Run { scenario, .. }) = self.runs.first() else {
            return Ok(());
        };
        writeln!(
            f,
            "{BOLD}{}{BOLD:#}, seed {}: {}, {} % loss, {} % churn, {}",
            self.system,
            scenario.seed,
            counted(scenario.operations as usize, "operation"),
            scenario.loss,
            scenario.churn,
            counted(scenario.partitions as usize, "partition")
        )?;
        self.write_table(f)?;
        if let Some(restriction) = self.restriction {
            writeln!(f, "  {restriction}")?;
        }
        let (style, word) = match self.exit_code() {
            exit::HOLDS => (GREEN, "PASS"),
            exit::VIOLATED => {
                let deadline = DEADLINE_MS / 1_000;
                writeln!(
                    f,
                    "  wrong: replicas that differ from the acknowledged writes after {deadline} simulated seconds"
                )?;
                (RED, "FAIL")
            }
            _ => (YELLOW, "INCONCLUSIVE"),
        };
        writeln!(
            f,
            "{style}{word}{style:#}  {}, {} converged in {}",
            counted(self.runs.len(), "run"),
            self.runs.iter().filter_map(Run::plotted).count(),
            seconds(self.runs.iter().map(|run| run.seconds).sum())
        )
    }
}

/// Formats an axis label: `0.1`, `100`, `10k`, `1M`.
fn abbreviated(value: f64) -> String {
    match value {
        1e6.. => format!("{}M", value / 1e6),
        1e3.. => format!("{}k", value / 1e3),
        _ => value.to_string(),
    }
}
