//! Prints the meaning and the remedy of each restriction, for `check -v`.

use std::collections::BTreeSet;
use std::mem::discriminant;

use concord_search::restriction::Restriction;

/// Returns the lines that explain these restrictions. Those that differ only in their values share one explanation.
pub(super) fn explain<'a>(restrictions: impl Iterator<Item = &'a Restriction>) -> Vec<String> {
    let sorted = Vec::from_iter(BTreeSet::from_iter(restrictions));
    let mut lines = Vec::new();
    for group in sorted.chunk_by(|one, other| discriminant(*one) == discriminant(*other)) {
        if let Some((meaning, remedy)) = group[0].meaning().zip(group[0].remedy()) {
            let texts = group.iter().map(|it| format!("restriction: {it}"));
            lines.extend(BTreeSet::from_iter(texts));
            lines.push(format!("  meaning: {meaning}"));
            lines.push(format!("  remedy: {remedy}"));
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_kind_shares_an_explanation_and_free_text_has_none() {
        let restrictions = [
            Restriction::FreshCharacters { max: 7 },
            Restriction::from("no restarts"),
            Restriction::FreshCharacters { max: 5 },
            Restriction::FreshCharacters { max: 7 },
        ];
        let expected = [
            "restriction: at most 5 fresh characters",
            "restriction: at most 7 fresh characters",
            "  meaning: No walk inserts more items than that.",
            "  remedy: Set `unicode`.",
        ];
        assert_eq!(explain(restrictions.iter()), expected);
    }
}
