//! Checks a replicated type under each network assumption, and tabulates the verdicts.

use std::fmt::{self, Debug, Display};

use concord_search::model::Verdict;
use concord_search::readable::counted;

use super::bounds::Delivery;
use super::model::ConvergenceModel;
use super::report::Report;
use super::run::{Settings, run};

/// An assumption about the network: its delivery order, and whether it duplicates messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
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
#[derive(Clone)]
pub struct NetworkTable {
    rows: Vec<(Network, Report)>,
}

impl NetworkTable {
    pub(super) fn new(model: &ConvergenceModel, settings: &Settings) -> Self {
        let orders = match model.bounds.delivery {
            Delivery::Never => &[Delivery::Never],
            _ => &Delivery::ALL[..3],
        };
        let mut rows = Vec::new();
        for (delivery, duplicates) in orders.iter().flat_map(|it| [(*it, false), (*it, true)]) {
            let mut model = model.clone();
            model.bounds.delivery = delivery;
            model.bounds.duplicates = usize::from(duplicates) * model.bounds.duplicates.max(1);
            model.bounds.has_default_duplicates &= !duplicates;
            let network = Network {
                delivery,
                duplicates,
            };
            rows.push((network, run(&model, settings, 2 * orders.len() as u32)));
        }
        // Under a time budget, one row can miss an execution that another row found.
        let found = Vec::from_iter(rows.iter().map(|(_, report)| report.clone()));
        for (network, report) in &mut rows {
            let applies = |it: &&Report| {
                it.violation()
                    .is_some_and(|it| network.includes(it.network()))
            };
            if let (None, Some(other)) = (report.violation(), found.iter().find(applies)) {
                report.outcome = other.outcome.clone();
            }
        }
        NetworkTable { rows }
    }

    /// Returns each network with its report, strongest first.
    #[must_use]
    pub fn rows(&self) -> &[(Network, Report)] {
        &self.rows
    }

    /// Returns the weakest networks under which the type holds. There can be several, because tolerating reordering and
    /// tolerating duplicates are independent.
    #[must_use]
    pub fn weakest(&self) -> Vec<Network> {
        let holding = self.rows.iter().filter(|(_, report)| report.holds());
        let holding = holding.map(|(network, _)| *network);
        let has_weaker = |it: &Network| holding.clone().any(|o| o != *it && o.includes(*it));
        holding.clone().filter(|it| !has_weaker(it)).collect()
    }
}

impl Display for NetworkTable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let first = &self.rows[0].1;
        let replicas = counted(first.bounds.replicas, "replica");
        writeln!(f, "{} ({replicas})", first.name)?;
        for (network, report) in &self.rows {
            writeln!(f, "  {network:<35} {}", report.summary())?;
            report.write_caveats(f, "    ")?;
        }
        let weakest = self.weakest();
        for (_, report) in self
            .rows
            .iter()
            .filter(|(network, _)| weakest.contains(network))
        {
            writeln!(f, "restrictions: {}", report.restrictions().join("; "))?;
            if let Some(sampling) = &report.sampling {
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
