//! Reads, writes and compares the stored instruction counts per operation.

use std::collections::BTreeMap;
use std::fmt;

use anyhow::{Context, Result};

/// The percentage by which a count may change. The same sources, compiler and processor type give identical counts, so
/// this only absorbs small changes in code layout that unrelated functions cause.
pub(crate) const TOLERANCE: f64 = 2.0;

/// The instruction counts of all functions, and the platform on which they were measured.
#[derive(Debug, PartialEq)]
pub(crate) struct Figures {
    /// Compiler and processor.
    pub(crate) platform: String,
    pub(crate) counts: BTreeMap<String, f64>,
}

/// A function whose instruction count changed.
#[derive(Debug, PartialEq)]
pub(crate) struct Change {
    name: String,
    /// The previous count, or `None` for a new function.
    before: Option<f64>,
    now: f64,
}

impl Figures {
    pub(crate) fn new(platform: String) -> Self {
        Self {
            platform,
            counts: BTreeMap::new(),
        }
    }

    /// Parses the figures file: the platform, then one line per function.
    pub(crate) fn parse(text: &str) -> Result<Self> {
        let mut lines = text.lines();
        let mut figures = Self::new(lines.next().unwrap_or_default().to_owned());
        for line in lines {
            let entry = line.split_once(' ').and_then(|(name, count)| {
                let count = count.trim().parse().ok()?;
                Some((name.to_owned(), count))
            });
            figures
                .counts
                .extend([entry.with_context(|| format!("`{line}` is no name with a number"))?]);
        }
        Ok(figures)
    }

    /// Updates the stored counts with those in `now`.
    pub(crate) fn accept(&mut self, now: Self) {
        self.platform = now.platform;
        self.counts.extend(now.counts);
    }

    /// Returns the counts in `now` that differ by more than the tolerance.
    pub(crate) fn changes(&self, now: &Self) -> Vec<Change> {
        let changes = now.counts.iter().map(|(name, now)| Change {
            name: name.clone(),
            before: self.counts.get(name).copied(),
            now: *now,
        });
        changes
            .filter(|change| !change.is_within(TOLERANCE))
            .collect()
    }
}

impl fmt::Display for Figures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", self.platform)?;
        for (name, count) in &self.counts {
            writeln!(f, "{name:20} {count:10.1}")?;
        }
        Ok(())
    }
}

impl Change {
    fn percent(&self) -> Option<f64> {
        self.before.map(|before| 100.0 * (self.now / before - 1.0))
    }

    fn is_within(&self, tolerance: f64) -> bool {
        self.percent()
            .is_some_and(|percent| percent.abs() <= tolerance)
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { name, before, now } = self;
        match (before, self.percent()) {
            (Some(before), Some(percent)) => {
                write!(
                    f,
                    "{name}: {before:.1} instructions before, {now:.1} now ({percent:+.1} %)"
                )
            }
            _ => write!(f, "{name}: {now:.1} instructions, and no figure of before"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn figures(counts: &[(&str, f64)]) -> Figures {
        let counts = counts
            .iter()
            .map(|(name, count)| ((*name).to_owned(), *count));
        Figures {
            platform: "rustc 1, x86_64".into(),
            counts: counts.collect(),
        }
    }

    fn told(before: &[(&str, f64)], now: &[(&str, f64)]) -> Vec<String> {
        let changes = figures(before).changes(&figures(now));
        changes.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn figures_round_trip_through_text() {
        let kept = figures(&[("counter/read", 12.5), ("catalog/lookup", 1234.0)]);
        assert_eq!(Figures::parse(&kept.to_string()).ok(), Some(kept));
        assert!(Figures::parse("rustc 1\ncounter/read\n").is_err());
        assert!(Figures::parse("rustc 1\ncounter/read fast\n").is_err());
    }

    #[test]
    fn increases_and_decreases_are_reported() {
        let before = [("add", 100.0), ("get", 100.0), ("put", 100.0)];
        let now = [("add", 110.0), ("get", 101.9), ("put", 90.0)];
        assert_eq!(
            told(&before, &now),
            [
                "add: 100.0 instructions before, 110.0 now (+10.0 %)",
                "put: 100.0 instructions before, 90.0 now (-10.0 %)",
            ]
        );
        assert!(told(&before, &before).is_empty());
    }

    #[test]
    fn new_function_is_reported_until_accepted() {
        let new = [("add", 7.0)];
        assert_eq!(
            told(&[], &new),
            ["add: 7.0 instructions, and no figure of before"]
        );
        let mut kept = figures(&[("get", 3.0)]);
        kept.accept(figures(&new));
        assert_eq!(kept, figures(&[("add", 7.0), ("get", 3.0)]));
    }
}
