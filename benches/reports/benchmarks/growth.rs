//! The cost of operations by data size, from criterion groups whose name ends in `/growth`. Each function is an
//! operation, and its parameter is the data size.

use std::collections::BTreeMap;
use std::fmt::{self, Write as _};

use super::{Group, Timing, nanoseconds, ratio};

const SUFFIX: &str = "/growth";

/// The reported data sizes, as multiples of the smallest.
const TIMES: [u64; 4] = [1, 10, 100, 1_000];

/// The measured cost of every operation at each data size.
#[derive(Default)]
pub(super) struct Growth {
    pub(super) areas: BTreeMap<String, Vec<Operation>>,
}

pub(super) struct Operation {
    pub(super) name: String,
    smallest: u64,
    /// The cost in nanoseconds, by multiple of the smallest size.
    costs: BTreeMap<u64, f64>,
}

impl Growth {
    /// Removes the growth groups from `groups`, and collects their costs.
    pub(super) fn take(groups: &mut BTreeMap<Group, BTreeMap<String, Timing>>) -> Self {
        let mut growth = Self::default();
        let taken = groups.extract_if(.., |group, _| group.size().is_some());
        // By area and operation, the cost at each size.
        let mut sizes: BTreeMap<(String, String), BTreeMap<u64, f64>> = BTreeMap::new();
        for (group, functions) in taken {
            let Some((area, size)) = group.size() else {
                continue;
            };
            for (name, timing) in functions {
                let costs = sizes.entry((area.to_owned(), name)).or_default();
                costs.insert(size, timing.each());
            }
        }
        for ((area, name), costs) in sizes {
            let Some(smallest) = costs.keys().next().copied() else {
                continue;
            };
            let costs = costs
                .into_iter()
                .map(|(size, cost)| (size / smallest, cost));
            growth.areas.entry(area).or_default().push(Operation {
                name,
                smallest,
                costs: costs.collect(),
            });
        }
        growth
    }

    pub(super) fn write(&self, plot: &str, out: &mut String) -> fmt::Result {
        if self.areas.is_empty() {
            return Ok(());
        }
        writeln!(
            out,
            "\n## Growth\n\n\
             The cost of each operation at the smallest data size (in the unit that its name gives), and at 10,\n\
             100 and 1000 times that size. `growth` is the last cost divided by the first. The dotted line is\n\
             linear growth.\n\n\
             ![Cost by size of all operations, in a diagram for each system]({plot})\n"
        )?;
        let headings = TIMES.map(|times| format!(" × {times} |")).concat();
        writeln!(
            out,
            "| system | operation | smallest |{headings} growth |\n|---|---|---:|{}---:|",
            "---:|".repeat(TIMES.len())
        )?;
        for (area, operations) in &self.areas {
            for operation in operations {
                let Operation { name, smallest, .. } = operation;
                write!(out, "| {area} | {name} | {smallest} |")?;
                for times in TIMES {
                    let cost = operation.costs.get(&times).copied();
                    write!(out, " {} |", cost.map(nanoseconds).unwrap_or_default())?;
                }
                let growth = operation.growth().last().map(|(_, growth)| ratio(growth));
                writeln!(out, " {} |", growth.unwrap_or_default())?;
            }
        }
        Ok(())
    }
}

impl Operation {
    /// Returns each size multiple with its cost relative to the cost at the smallest size.
    pub(super) fn growth(&self) -> impl Iterator<Item = (u64, f64)> {
        let smallest = self.costs.get(&1).copied().unwrap_or(f64::NAN);
        self.costs
            .iter()
            .map(move |(times, cost)| (*times, cost / smallest))
    }
}

impl Group {
    /// Returns the area and the data size, if this is a growth group.
    fn size(&self) -> Option<(&str, u64)> {
        let size = self.parameter.as_ref()?.parse().ok()?;
        Some((self.name.strip_suffix(SUFFIX)?, size))
    }
}

#[cfg(test)]
mod tests {
    use super::super::plot;
    use super::*;

    fn measured(name: &str, parameter: &str, median: f64) -> (Group, BTreeMap<String, Timing>) {
        let group = Group {
            name: name.into(),
            parameter: Some(parameter.into()),
        };
        let timing = Timing {
            median,
            elements: Some(10),
        };
        (group, BTreeMap::from([("add, by keys".into(), timing)]))
    }

    #[test]
    fn growth_table_has_a_column_for_each_size_factor() {
        let mut groups = BTreeMap::from([
            measured("counter/growth", "10000", 4_000.0),
            measured("counter/growth", "100", 1_000.0),
            measured("counter/growth", "1000", 2_000.0),
            measured("counter/read", "1000", 1.0),
            measured("a/growth", "not a size", 1.0),
        ]);
        let growth = Growth::take(&mut groups);
        assert_eq!(groups.len(), 2);

        let mut page = String::new();
        growth.write("growth.svg", &mut page).expect("a string");
        let row = "| counter | add, by keys | 100 | 100 ns | 200 ns | 400 ns |  | 4.00 |";
        assert!(page.contains(row), "{page}");
    }

    #[test]
    fn growth_plot_has_a_line_for_each_operation() {
        let sizes = [("1", 10.0), ("10", 10.0), ("100", 100.0), ("1000", 1e9)];
        let groups = sizes.map(|(size, median)| measured("a & b/growth", size, median));
        let svg = plot::svg(&Growth::take(&mut groups.into()));
        // The cost is constant, then tenfold, then beyond the axis.
        let line = "points='46.0,191.5 116.0,191.5 186.0,139.0 256.0,34.0'";
        assert!(svg.contains(line), "{svg}");
        assert!(svg.contains("a &amp; b"), "{svg}");
    }
}
