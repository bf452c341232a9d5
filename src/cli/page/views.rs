//! The table that compares the replicas' views of one state.

use concord_search::readable::edits;
use maud::{Html, html};

/// The maximum size of the table for a longest common subsequence. Beyond it, all tokens between the common prefix
/// and suffix are marked.
const MAX_CELLS: usize = 100_000;

/// Returns the table for the state at index `at` of `Explanation::views`, or nothing if that state has no views.
pub(super) fn table(views: &[Vec<(String, String)>], at: usize) -> Html {
    let now = views.get(at).map_or(&[][..], Vec::as_slice);
    let before = at.checked_sub(1).and_then(|at| views.get(at));
    let texts = Vec::from_iter(now.iter().map(|(_, view)| &**view));
    html! {
        @if !now.is_empty() {
            table .views {
                thead { tr { th { "replica" } th { "view" } th { "before this step" } } }
                tbody {
                    @for (name, view) in now {
                        @let other = reference(view, &texts);
                        @let old = before.and_then(|all| all.iter().find(|old| old.0 == *name));
                        tr .differs[other.is_some()] {
                            th scope="row" {
                                (name)
                                @if other.is_some() { " " abbr title="differs from another replica" { "≠" } }
                            }
                            td { (marked(view, other.unwrap_or(view))) }
                            td .quiet {
                                @match old {
                                    Some((_, old)) if old == view => i { "unchanged" },
                                    Some((_, old)) => (old),
                                    None => {},
                                }
                            }
                        }
                    }
                }
            }
        }
    }
}

/// Returns the replica view to compare `view` with: the most frequent different one. Returns `None` if `view` itself is
/// the most frequent.
fn reference<'a>(view: &str, all: &[&'a str]) -> Option<&'a str> {
    let count = |view: &str| all.iter().filter(|other| **other == view).count();
    let others = all.iter().rev().copied().filter(|other| *other != view);
    let other = others.max_by_key(|other| count(other))?;
    (count(other) >= count(view)).then_some(other)
}

/// Renders `view`, and highlights the tokens that `other` lacks.
fn marked(view: &str, other: &str) -> Html {
    let own = tokens(view);
    let flagged = Vec::from_iter(own.iter().zip(common(&own, &tokens(other))));
    html! {
        @for run in flagged.chunk_by(|left, right| left.1 == right.1) {
            @let text = String::from_iter(run.iter().map(|(token, _)| **token));
            @if run[0].1 { (text) } @else { mark { (text) } }
        }
    }
}

/// Splits a text into words, numbers and single other characters.
fn tokens(mut text: &str) -> Vec<&str> {
    let mut tokens = Vec::new();
    while let Some(first) = text.chars().next() {
        let end = text.find(|char: char| !char.is_alphanumeric());
        let (token, rest) = text.split_at(end.unwrap_or(text.len()).max(first.len_utf8()));
        tokens.push(token);
        text = rest;
    }
    tokens
}

/// Returns, for each token of `own`, whether it is part of a longest common subsequence with `other`.
fn common(own: &[&str], other: &[&str]) -> Vec<bool> {
    let is_equal = |(left, right): &(&&str, &&str)| left == right;
    let prefix = own.iter().zip(other).take_while(is_equal).count();
    let (own, other) = (&own[prefix..], &other[prefix..]);
    let reversed = own.iter().rev().zip(other.iter().rev());
    let suffix = reversed.take_while(is_equal).count();
    let (own, other) = (&own[..own.len() - suffix], &other[..other.len() - suffix]);
    let mut middle = vec![false; own.len()];
    if own.len().saturating_mul(other.len()) <= MAX_CELLS {
        middle.fill(true);
        for index in edits(own, other).0 {
            middle[index] = false;
        }
    }
    [vec![true; prefix], middle, vec![true; suffix]].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_differing_tokens_are_marked_and_text_is_escaped() {
        for (view, other, expected) in [
            (
                "x=12 y=3 z=4",
                "x=13 y=3 z=5",
                "x=<mark>12</mark> y=3 z=<mark>4</mark>",
            ),
            ("{é, b}", "{é}", "{é<mark>, b</mark>}"),
            ("{é}", "{é, b}", "{é}"),
            ("<b>", "", "<mark>&lt;b&gt;</mark>"),
        ] {
            assert_eq!(marked(view, other).into_string(), expected);
        }
    }

    #[test]
    fn the_most_frequent_view_is_the_reference() {
        assert_eq!(reference("1", &["1", "1"]), None);
        assert_eq!(reference("1", &["1", "2"]), Some("2"));
        assert_eq!(reference("1", &["1", "2", "1"]), None);
        assert_eq!(reference("2", &["3", "1", "2", "1"]), Some("1"));
    }
}
