//! Reads, writes and compares the stored instruction counts per operation.

use std::collections::BTreeMap;
use std::fmt;

use anyhow::{Context, Result};

/// The percentage by which a count may change. The same sources, compiler and processor type give identical counts, so
/// this only absorbs small changes in code layout that unrelated functions cause.
pub(crate) const TOLERANCE: f64 = 2.0;

/// The instruction counts of all paths, and the platform on which they were measured.
pub(crate) struct Figures {
    /// Compiler and processor.
    pub(crate) platform: String,
    pub(crate) counts: BTreeMap<String, f64>,
}

impl Figures {
    /// Parses the figures file: the platform, then one line per path.
    pub(crate) fn parse(text: &str) -> Result<Self> {
        let mut lines = text.lines();
        let platform = lines.next().unwrap_or_default().to_owned();
        let mut counts = BTreeMap::new();
        for line in lines {
            let (name, count) = line.split_once(' ').unwrap_or((line, ""));
            let count = count.trim().parse();
            let count = count.with_context(|| format!("`{line}` is no name with a number"))?;
            counts.insert(name.to_owned(), count);
        }
        Ok(Self { platform, counts })
    }

    /// Describes how `now` differs from the stored count of `name`, unless it is within the tolerance.
    pub(crate) fn change(&self, name: &str, now: f64) -> Option<String> {
        let Some(before) = self.counts.get(name) else {
            return Some(format!(
                "{name}: {now:.1} instructions, and no stored count"
            ));
        };
        let percent = 100.0 * (now / before - 1.0);
        let text =
            format!("{name}: {before:.1} instructions before, {now:.1} now ({percent:+.1} %)");
        (percent.abs() > TOLERANCE).then_some(text)
    }
}

impl fmt::Display for Figures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", self.platform)?;
        for (name, count) in &self.counts {
            writeln!(f, "{name:23} {count:10.1}")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "rustc 1, x86_64\ncounter/plain/increment      100.0\n";

    #[test]
    fn figures_round_trip_through_text() {
        assert_eq!(Figures::parse(TEXT).unwrap().to_string(), TEXT);
        assert!(Figures::parse("rustc 1\ncounter/read\n").is_err());
        assert!(Figures::parse("rustc 1\ncounter/read fast\n").is_err());
    }

    #[test]
    fn increases_decreases_and_new_paths_are_reported() {
        let stored = Figures::parse(TEXT).unwrap();
        let change = |now| stored.change("counter/plain/increment", now);
        assert!(change(110.0).unwrap().contains("+10.0 %"));
        assert!(change(90.0).unwrap().contains("-10.0 %"));
        assert_eq!(change(101.9), None);
        assert!(stored.change("counter/plain/read", 100.0).is_some());
    }
}
