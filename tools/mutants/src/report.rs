//! The report of a mutation run, as text and as JSON.

use std::fmt::{self, Display, Formatter};

use serde::Serialize;

use crate::judge::{Evidence, Judgement, Outcome};
use crate::mutants::Mutant;

/// The percentage of mutants that must be caught.
const CAUGHT: f64 = 95.0;
/// The percentage of mutants that must violate a property.
const CAUGHT_BY_PROPERTIES: f64 = 60.0;

/// The report, with the JSON schema `concord.mutants/1`.
#[derive(Debug, Serialize)]
pub(crate) struct Report {
    schema: &'static str,
    /// The first seed.
    seed: u64,
    seconds: f64,
    goal_met: bool,
    /// The totals of each system. A mutant counts once, even if several seeds sampled it.
    systems: Vec<Row>,
    seeds: Vec<Sample>,
    mutants: Vec<Entry>,
}

/// The totals of one seed.
#[derive(Debug, Serialize)]
struct Sample {
    seed: u64,
    #[serde(flatten)]
    total: Row,
}

/// The number of mutants with each outcome.
#[derive(Debug, Default, Serialize)]
struct Row {
    system: &'static str,
    /// The number of mutants that compile.
    mutants: usize,
    caught_by_models: usize,
    caught_by_tests: usize,
    missed: usize,
    /// Missed mutants that are listed as equivalent. They count against the score.
    equivalent: usize,
    // Each caught mutant counts in exactly one of the next seven fields.
    violated_properties: usize,
    panics: usize,
    unreached_witnesses: usize,
    changed_counts: usize,
    failed_tests: usize,
    escaped_variants: usize,
    timeouts: usize,
    unviable: usize,
}

#[derive(Debug, Serialize)]
struct Entry {
    id: String,
    system: &'static str,
    file: String,
    line: usize,
    column: usize,
    function: String,
    change: String,
    seeds: Vec<u64>,
    outcome: Outcome,
    evidence: Option<Evidence>,
    equivalent: bool,
    /// Whether any model or test executed the mutated code.
    reached: bool,
    found_by: Option<String>,
    found: Option<String>,
    seconds: f64,
}

impl Row {
    fn new<'a>(
        system: &'static str,
        judged: impl IntoIterator<Item = &'a (Mutant, Judgement)>,
    ) -> Self {
        let mut row = Row {
            system,
            ..Row::default()
        };
        for (mutant, judgement) in judged {
            row.add(mutant, judgement);
        }
        row
    }

    fn add(&mut self, mutant: &Mutant, judgement: &Judgement) {
        match judgement.outcome {
            Outcome::Unviable => {
                self.unviable += 1;
                return;
            }
            Outcome::CaughtByModels => self.caught_by_models += 1,
            Outcome::CaughtByTests => self.caught_by_tests += 1,
            Outcome::Missed => self.missed += 1,
        }
        self.mutants += 1;
        match judgement.finding.as_ref().map(|found| found.evidence) {
            Some(Evidence::ViolatedProperty) => self.violated_properties += 1,
            Some(Evidence::Panic) => self.panics += 1,
            Some(Evidence::UnreachedWitness) => self.unreached_witnesses += 1,
            Some(Evidence::ChangedCount) => self.changed_counts += 1,
            Some(Evidence::FailedTest) => self.failed_tests += 1,
            Some(Evidence::EscapedVariant) => self.escaped_variants += 1,
            Some(Evidence::Timeout) => self.timeouts += 1,
            None => self.equivalent += usize::from(mutant.is_equivalent),
        }
    }

    fn columns(&self) -> [(&'static str, String); 13] {
        [
            ("mutants", self.mutants.to_string()),
            ("property", self.violated_properties.to_string()),
            ("panic", self.panics.to_string()),
            ("witness", self.unreached_witnesses.to_string()),
            ("count", self.changed_counts.to_string()),
            ("test", self.failed_tests.to_string()),
            ("variant", self.escaped_variants.to_string()),
            ("timeout", self.timeouts.to_string()),
            ("missed", self.missed.to_string()),
            ("(equivalent)", self.equivalent.to_string()),
            ("% property", format!("{:.1}", self.by_properties())),
            ("% caught", format!("{:.1}", self.by_all())),
            ("unviable", self.unviable.to_string()),
        ]
    }

    fn percent(&self, caught: usize) -> f64 {
        100.0 * caught as f64 / self.mutants.max(1) as f64
    }

    fn by_properties(&self) -> f64 {
        self.percent(self.violated_properties)
    }

    fn by_all(&self) -> f64 {
        self.percent(self.caught_by_models + self.caught_by_tests)
    }
}

impl Report {
    pub(crate) fn new(judged: &[(Mutant, Judgement)], seeds: &[u64], seconds: f64) -> Self {
        let systems = judged.chunk_by(|(a, _), (b, _)| a.system.name == b.system.name);
        let mut systems: Vec<_> = systems
            .map(|judged| Row::new(judged[0].0.system.name, judged))
            .collect();
        let samples = seeds.iter().map(|&seed| {
            let drawn = judged
                .iter()
                .filter(|(mutant, _)| mutant.seeds.contains(&seed));
            Sample {
                seed,
                total: Row::new("all", drawn),
            }
        });
        let total = Row::new("all", judged);
        let goal_met = total.by_all() >= CAUGHT && total.by_properties() >= CAUGHT_BY_PROPERTIES;
        systems.push(total);
        Report {
            schema: "concord.mutants/1",
            seed: seeds[0],
            seeds: samples.collect(),
            seconds,
            goal_met,
            systems,
            mutants: judged.iter().map(entry).collect(),
        }
    }

    pub(crate) fn is_goal_met(&self) -> bool {
        self.goal_met
    }
}

fn entry((mutant, judgement): &(Mutant, Judgement)) -> Entry {
    let finding = judgement.finding.as_ref();
    Entry {
        id: mutant.id.clone(),
        system: mutant.system.name,
        file: mutant.file.display().to_string(),
        line: mutant.place.line,
        column: mutant.place.column,
        function: mutant.place.function.clone(),
        change: mutant.place.change.clone(),
        seeds: mutant.seeds.iter().copied().collect(),
        outcome: judgement.outcome,
        evidence: finding.map(|finding| finding.evidence),
        equivalent: mutant.is_equivalent,
        reached: judgement.is_reached,
        found_by: finding.map(|finding| finding.by.clone()),
        found: finding.map(|finding| finding.what.clone()),
        seconds: judgement.seconds,
    }
}

impl Display for Report {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let titles = Row::default().columns().map(|(title, _)| title);
        writeln!(f, "{:<12}  {}", "system", titles.join("  "))?;
        let systems = self.systems.iter().map(|row| (row.system.to_owned(), row));
        let seeds = self
            .seeds
            .iter()
            .map(|Sample { seed, total }| (format!("seed {seed}"), total));
        for (name, row) in systems.chain(seeds) {
            let cells = row
                .columns()
                .map(|(title, cell)| format!("{cell:>0$}", title.len()));
            writeln!(f, "{name:<12}  {}", cells.join("  "))?;
        }
        let missed = self
            .mutants
            .iter()
            .filter(|entry| entry.outcome == Outcome::Missed);
        for (at, entry) in missed.enumerate() {
            if at == 0 {
                writeln!(f, "\nmissed:")?;
            }
            let Entry {
                id,
                file,
                line,
                column,
                change,
                function,
                ..
            } = entry;
            let note = match (entry.equivalent, entry.reached) {
                (true, _) => " (equivalent)",
                (false, false) => " (never reached)",
                (false, true) => "",
            };
            writeln!(
                f,
                "  {id} {file}:{line}:{column}: {change} in {function}{note}"
            )?;
        }
        let verdict = if self.goal_met {
            "goal met"
        } else {
            "goal missed"
        };
        writeln!(
            f,
            "\n{verdict}: {CAUGHT} % caught, {CAUGHT_BY_PROPERTIES} % by a violated property; {:.0} s",
            self.seconds,
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::judge::Finding;
    use crate::places::Mutation;
    use crate::systems::SYSTEMS;

    fn judged(outcomes: &[(usize, Option<Evidence>)]) -> Vec<(Mutant, Judgement)> {
        let place = Mutation {
            function: "State::step".to_owned(),
            change: "delete !".to_owned(),
            line: 3,
            column: 7,
            range: 0..0,
            form: Vec::new(),
        };
        let mutant = Mutant {
            id: "0a1b2c3d".to_owned(),
            system: &SYSTEMS[0],
            file: "a.rs".into(),
            place,
            seeds: [1].into(),
            is_equivalent: false,
        };
        let each = outcomes.iter().flat_map(|(count, evidence)| {
            (0..*count).map(|_| {
                let finding = evidence.map(|evidence| Finding {
                    by: "a/b".to_owned(),
                    what: "fails".to_owned(),
                    evidence,
                });
                let judgement = Judgement {
                    outcome: evidence.map_or(Outcome::Missed, |_| Outcome::CaughtByModels),
                    finding,
                    is_reached: true,
                    seconds: 1.0,
                };
                (mutant.clone(), judgement)
            })
        });
        each.collect()
    }

    #[test]
    fn report_goal_requires_both_thresholds() {
        use Evidence::{
            ChangedCount, FailedTest, Panic, Timeout, UnreachedWitness, ViolatedProperty,
        };
        for weak in [Panic, UnreachedWitness, ChangedCount, FailedTest, Timeout] {
            for (violated, missed, is_met) in [(60, 5, true), (59, 0, false), (90, 6, false)] {
                let mut judged = judged(&[
                    (violated, Some(ViolatedProperty)),
                    (100 - violated - missed, Some(weak)),
                    (missed, None),
                ]);
                // Neither an equivalent nor an unviable mutant changes the score.
                judged[99].0.is_equivalent = true;
                judged.push((judged[0].0.clone(), Judgement::unviable()));
                let report = Report::new(&judged, &[1], 2.0);
                assert_eq!(report.is_goal_met(), is_met, "{report}");
            }
        }
    }

    #[test]
    fn a_mutant_counts_for_each_of_its_seeds_and_once_in_total() {
        let mut judged = judged(&[(3, None)]);
        judged[0].0.seeds.insert(2);
        let Report { systems, seeds, .. } = Report::new(&judged, &[1, 2], 2.0);
        let rows = [&systems[1], &seeds[0].total, &seeds[1].total];
        assert_eq!(rows.map(|row| row.missed), [3, 3, 1]);
    }

    #[test]
    fn missed_mutants_are_listed() {
        let judged = judged(&[(1, Some(Evidence::Panic)), (1, None)]);
        let text = Report::new(&judged, &[1], 2.0).to_string();
        let line = "\nmissed:\n  0a1b2c3d a.rs:3:7: delete ! in State::step\n";
        assert!(text.contains(line), "{text}");
    }
}
