//! Checks a replicated type under each network assumption, and tabulates the verdicts.

use std::fmt::{self, Debug, Display};

use concord_search::model::Verdict;
use concord_search::readable::counted;
use serde::{Serialize, Serializer};
use serde_json::{Value, json};

use super::bounds::Delivery;
use super::model::ConvergenceModel;
use super::report::Report;
use super::run::{Settings, run};

/// An assumption about the network: its delivery order, and whether it duplicates messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize)]
#[non_exhaustive]
pub struct Network {
    pub delivery: Delivery,
    /// Whether a message may arrive more than once.
    pub duplicates: bool,
}

impl Network {
    /// Returns whether this network allows every execution that `other` allows.
    fn includes(self, other: Network) -> bool {
        let rank = |network: Network| Delivery::ALL.iter().position(|it| *it == network.delivery);
        rank(self) >= rank(other) && self.duplicates >= other.duplicates
    }
}

impl Display for Network {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let duplicates = if self.duplicates { "with" } else { "no" };
        f.pad(&format!("{}, {duplicates} duplicates", self.delivery))
    }
}

/// The reports on a replicated type under each network assumption.
/// [`Convergence::networks`](super::Convergence::networks) returns it.
///
/// It displays as a table. It serializes with the fields `name`, `replicas`, `rows` and `weakest`. A row has the
/// `delivery` and `duplicates` of its network, `sufficient`, [`unchecked`](NetworkTable::unchecked), and the `verdict`,
/// `summary`, `exhaustive`, `sampled`, `violation`, `restrictions`, `omissions` and `cuts` of its [`Report`].
///
/// ```
/// # fn print(table: concord_checker::crdt::NetworkTable) -> serde_json::Result<()> {
/// for (network, report) in table.rows() {
///     println!("{network} & {:?} & {}", report.verdict(), table.is_sufficient(*network));
/// }
/// println!("{}", serde_json::to_string(&table)?);
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct NetworkTable {
    rows: Vec<(Network, Report)>,
    specifications: Vec<&'static str>,
    /// The networks under which the specifications hold, but not in the states that they usually skip.
    with_gaps: Vec<Network>,
}

impl NetworkTable {
    pub(super) fn new(model: &ConvergenceModel, settings: &Settings) -> Self {
        let orders = match model.bounds.delivery {
            Delivery::Never => &[Delivery::Never],
            _ => &Delivery::ALL[..3],
        };
        let runs = 2 * orders.len() as u32;
        let mut rows = Vec::new();
        let mut with_gaps = Vec::new();
        for (delivery, duplicates) in orders.iter().flat_map(|it| [(*it, false), (*it, true)]) {
            let mut model = model.clone();
            model.bounds.delivery = delivery;
            model.bounds.duplicates = usize::from(duplicates) * model.bounds.duplicates.max(1);
            model.bounds.has_default_duplicates &= !duplicates;
            let network = Network {
                delivery,
                duplicates,
            };
            let (report, skips_states) = run_row(&model, settings, runs);
            with_gaps.extend(skips_states.then_some(network));
            rows.push((network, report));
        }
        // Within its part of the work, one row can miss an execution that another row found.
        let found = Vec::from_iter(rows.iter().map(|(_, report)| report.clone()));
        for (network, report) in &mut rows {
            let applies = |it: &&Report| {
                it.violation()
                    .is_some_and(|it| network.includes(it.network()))
            };
            if let (None, Some(other)) = (report.violation(), found.iter().find(applies)) {
                report.violations.extend(other.violation().cloned());
                report.run.error = None;
            }
        }
        NetworkTable {
            rows,
            specifications: skipping(model),
            with_gaps,
        }
    }

    /// Returns each network with its report, strongest first.
    #[must_use]
    pub fn rows(&self) -> &[(Network, Report)] {
        &self.rows
    }

    /// Returns the specifications that a network's report has checked only in some states.
    ///
    /// A specification skips a replica that lacks a dependency, and the operations that such a replica applies. If one
    /// does not pass in these states, all count as unchecked under that network, although its report can hold.
    ///
    /// The specifications [`counter`](super::spec::counter), [`list`](super::spec::list()) and
    /// [`non_interleaving`](super::spec::non_interleaving) are never unchecked. They define a value only for a causally
    /// closed set of operations, and skip no such set.
    #[must_use]
    pub fn unchecked(&self, network: Network) -> &[&'static str] {
        if self.with_gaps.iter().any(|other| network.includes(*other)) {
            &self.specifications
        } else {
            &[]
        }
    }

    /// Returns whether the type holds under a network, and no property is [unchecked](NetworkTable::unchecked) there.
    #[must_use]
    pub fn is_sufficient(&self, network: Network) -> bool {
        let holds = |(other, report): &(Network, Report)| *other == network && report.holds();
        self.rows.iter().any(holds) && self.unchecked(network).is_empty()
    }

    /// Returns the weakest [sufficient](NetworkTable::is_sufficient) networks. There can be several, because tolerating
    /// reordering and tolerating duplicates are independent.
    #[must_use]
    pub fn weakest(&self) -> Vec<Network> {
        let networks = self.rows.iter().map(|(network, _)| *network);
        let holding = networks.filter(|network| self.is_sufficient(*network));
        let has_weaker = |it: &Network| holding.clone().any(|o| o != *it && o.includes(*it));
        holding.clone().filter(|it| !has_weaker(it)).collect()
    }

    fn row_json(&self, network: Network, report: &Report) -> Value {
        let violation = report.violation().map(|violation| {
            let steps = violation.counterexample().steps.iter();
            json!({
                "property": violation.property(),
                "operations": violation.operations(),
                "steps": Vec::from_iter(steps.map(|step| &step.text)),
                "values": violation.values(),
            })
        });
        json!({
            "delivery": network.delivery,
            "duplicates": network.duplicates,
            "sufficient": self.is_sufficient(network),
            "unchecked": self.unchecked(network),
            "verdict": report.verdict(),
            "summary": report.summary(),
            "exhaustive": report.exhaustive(),
            "sampled": report.sampled(),
            "violation": violation,
            "restrictions": report.restrictions(),
            "omissions": report.omissions(),
            "cuts": report.cuts(),
        })
    }
}

/// Returns the specifications that may skip a state in which they are meant to hold. The others are built in, and define
/// a value for exactly the states in which they are checked.
fn skipping(model: &ConvergenceModel) -> Vec<&'static str> {
    let skipping = model.specifications.iter().filter(|it| it.uses_visibility);
    skipping.map(|it| it.name).collect()
}

/// Returns the report under one network, and whether it holds only because the specifications skip some states.
fn run_row(model: &ConvergenceModel, settings: &Settings, runs: u32) -> (Report, bool) {
    if skipping(model).is_empty() || !model.bounds.delivery.has_gaps() {
        return (run(model, settings, runs), false);
    }
    let mut stricter = model.clone();
    stricter.bounds.checks_gaps = true;
    let everywhere = run(&stricter, settings, runs);
    if everywhere.holds() && everywhere.omissions().is_empty() {
        return (everywhere, false);
    }
    // A specification promises nothing in the further states, so its failure or panic there is no violation.
    let report = run(model, settings, runs);
    let agrees = everywhere.holds() && everywhere.omissions() == report.omissions();
    let skips_states = report.holds() && !agrees;
    (report, skips_states)
}

impl Serialize for NetworkTable {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let first = &self.rows[0].1;
        let rows = self.rows.iter();
        let table = json!({
            "name": first.run.model,
            "replicas": first.bounds.replicas,
            "rows": Vec::from_iter(rows.map(|(network, report)| self.row_json(*network, report))),
            "weakest": self.weakest(),
        });
        table.serialize(serializer)
    }
}

impl Display for NetworkTable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let first = &self.rows[0].1;
        let replicas = counted(first.bounds.replicas, "replica");
        writeln!(f, "{} ({replicas})", first.run.model)?;
        for (network, report) in &self.rows {
            writeln!(f, "  {network:<35} {}", report.summary())?;
            let unchecked = self.unchecked(*network).join(", ");
            if report.holds() && !unchecked.is_empty() {
                writeln!(
                    f,
                    "    not sufficient: {unchecked} skipped replicas that lack a dependency; an invariant covers them"
                )?;
            }
            report.write_caveats(f, "    ")?;
        }
        let weakest = self.weakest();
        for (_, report) in self
            .rows
            .iter()
            .filter(|(network, _)| weakest.contains(network))
        {
            writeln!(f, "restrictions: {}", report.restrictions().join("; "))?;
            if let Some(sampling) = report.sampling() {
                writeln!(f, "sampled: {sampling}")?;
            }
        }
        let weakest = Vec::from_iter(weakest.iter().map(Network::to_string));
        match first.verdict() {
            _ if !weakest.is_empty() => writeln!(f, "weakest network: {}", weakest.join("; or ")),
            Verdict::Violated => writeln!(f, "the type tolerates none of these networks"),
            _ => writeln!(
                f,
                "the type was not shown to tolerate any of these networks"
            ),
        }
    }
}

impl Debug for NetworkTable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Display::fmt(self, f)
    }
}
