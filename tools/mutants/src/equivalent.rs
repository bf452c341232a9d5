//! The list of equivalent mutants, which are known not to change behavior.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result, bail};

/// The path of the list, relative to the workspace root.
pub(crate) const FILE: &str = "tools/mutants/equivalent.txt";

/// Returns the reason why each listed mutant is equivalent, by mutant id.
pub(crate) fn read(root: &Path) -> Result<BTreeMap<String, String>> {
    let text = fs::read_to_string(root.join(FILE));
    parse(&text.with_context(|| format!("cannot read {FILE}"))?)
}

fn parse(text: &str) -> Result<BTreeMap<String, String>> {
    let mut equivalent = BTreeMap::new();
    for (at, line) in text.lines().enumerate() {
        let line = line.trim();
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        let at = at + 1;
        let Some((id, reason)) = line.split_once(' ') else {
            bail!("{FILE}:{at}: expected an id and a reason, found `{line}`");
        };
        let earlier = equivalent.insert(id.to_owned(), reason.trim().to_owned());
        if earlier.is_some() {
            bail!("{FILE}:{at}: {id} is noted twice");
        }
    }
    Ok(equivalent)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equivalent_mutant_notes_require_a_reason_and_unique_id() {
        let notes = parse("# why\n\n0a1b2c3d  the same set\n").expect("it is well-formed");
        assert_eq!(notes["0a1b2c3d"], "the same set");
        for (text, error) in [
            (
                "a\n",
                "equivalent.txt:1: expected an id and a reason, found `a`",
            ),
            ("a b\na c\n", "equivalent.txt:2: a is noted twice"),
        ] {
            let found = parse(text).expect_err("it is not").to_string();
            assert!(found.ends_with(error), "{found}");
        }
    }
}
