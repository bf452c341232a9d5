//! Applies many patches of one source at once.
//!
//! Each patch is a diff of the unchanged source. Applying them one after another would fail whenever one changes the
//! context of the next, so all hunks are located first.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;

use anyhow::{Context as _, Result, bail, ensure};
use diffy::{Hunk, Line, Patch};

/// The start of each file's part of a diff.
const FILE_START: &str = "\n--- a/";

/// The replacement of some lines of a file.
#[derive(Debug)]
struct Edit {
    lines: Range<usize>,
    text: String,
    patch: String,
}

/// The edits of several patches, with the text of each file that they change.
#[derive(Default)]
pub(super) struct Edits(BTreeMap<PathBuf, (String, Vec<Edit>)>);

impl Edits {
    /// Locates the hunks of a patch in the files that `read` returns.
    pub(super) fn add(
        &mut self,
        name: &str,
        patch: &str,
        read: &dyn Fn(&str) -> Result<String>,
    ) -> Result<()> {
        ensure!(patch.contains(FILE_START), "it has no diff");
        for part in patch.split(FILE_START).skip(1) {
            let (file, _) = part.split_once('\n').context("it has no hunk")?;
            // The split has taken the last line break of all parts but one.
            let part = format!("--- a/{}\n", part.strip_suffix('\n').unwrap_or(part));
            let source = read(file)?;
            let (source, edits) = self.0.entry(file.into()).or_insert((source, Vec::new()));
            for hunk in Patch::from_str(&part)?.hunks() {
                let line = hunk.old_range().start();
                let start = locate(source, hunk)
                    .with_context(|| format!("{file} lacks the text of line {line}"))?;
                edits.extend(edits_of(hunk, start, name));
            }
        }
        Ok(())
    }

    /// Returns the new text of each changed file.
    pub(super) fn apply(self) -> Result<BTreeMap<PathBuf, String>> {
        let mut changed = BTreeMap::new();
        for (file, (source, mut edits)) in self.0 {
            edits.sort_by_key(|edit| (edit.lines.start, edit.lines.end));
            if let Some([one, other]) = edits
                .array_windows()
                .find(|[one, other]| one.lines.end > other.lines.start)
            {
                bail!(
                    "{} and {} both change line {} of {}; let one of them only insert lines",
                    one.patch,
                    other.patch,
                    other.lines.start + 1,
                    file.display()
                );
            }
            let mut lines = Vec::from_iter(source.split_inclusive('\n'));
            for edit in edits.iter().rev() {
                lines.splice(edit.lines.clone(), [edit.text.as_str()]);
            }
            changed.insert(file, lines.concat());
        }
        Ok(changed)
    }
}

/// Returns the index of a hunk's first line: the match that is nearest to its recorded position, as git takes it.
fn locate(source: &str, hunk: &Hunk<'_, str>) -> Option<usize> {
    let old = Vec::from_iter(hunk.lines().iter().filter_map(|line| match *line {
        Line::Context(text) | Line::Delete(text) => Some(text),
        Line::Insert(_) => None,
    }));
    let lines = Vec::from_iter(source.split_inclusive('\n'));
    let matches = (0..lines.len()).filter(|start| lines[*start..].starts_with(&old));
    matches.min_by_key(|start| (start + 1).abs_diff(hunk.old_range().start()))
}

fn edits_of(hunk: &Hunk<'_, str>, start: usize, patch: &str) -> Vec<Edit> {
    let is_context = |line: &Line<'_, str>| matches!(line, Line::Context(_));
    let mut edits = Vec::new();
    let mut next = start;
    for run in hunk
        .lines()
        .chunk_by(|one, other| is_context(one) == is_context(other))
    {
        let first = next;
        let mut text = String::new();
        for line in run {
            match line {
                Line::Insert(inserted) => text += inserted,
                Line::Context(_) | Line::Delete(_) => next += 1,
            }
        }
        if !is_context(&run[0]) {
            edits.push(Edit {
                lines: first..next,
                text,
                patch: patch.to_owned(),
            });
        }
    }
    edits
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Applies one hunk for each patch to the lines `a` to `d`.
    fn applied(hunks: &[&str]) -> Result<String> {
        let mut edits = Edits::default();
        for (number, hunk) in hunks.iter().enumerate() {
            let patch = format!("A bug.\n\n--- a/file\n+++ b/file\n{hunk}");
            edits.add(&format!("p{number}"), &patch, &|_| {
                Ok("a\nb\nc\nd\n".to_owned())
            })?;
        }
        Ok(edits.apply()?.into_values().collect())
    }

    const REPLACES_B: &str = "@@ -1,3 +1,3 @@\n a\n-b\n+B\n c\n";

    #[test]
    fn patches_may_change_each_others_context() -> Result<()> {
        let replaces_c = "@@ -2,3 +2,4 @@\n b\n-c\n+C\n+C\n d\n";
        let precedes_b = "@@ -1,2 +1,3 @@\n a\n+x\n b\n";
        let text = applied(&[REPLACES_B, replaces_c, precedes_b, precedes_b])?;
        assert_eq!(text, "a\nx\nx\nB\nC\nC\nd\n");
        Ok(())
    }

    #[test]
    fn hunk_is_found_after_its_lines_have_moved() -> Result<()> {
        assert_eq!(applied(&["@@ -40,2 +40,1 @@\n c\n-d\n"])?, "a\nb\nc\n");
        Ok(())
    }

    #[test]
    fn outdated_and_overlapping_patches_are_refused() {
        let error = |hunks| applied(hunks).expect_err("it is refused").to_string();
        assert_eq!(
            error(&["@@ -1,2 +1,1 @@\n a\n-c\n"]),
            "file lacks the text of line 1"
        );
        assert!(
            error(&[REPLACES_B, REPLACES_B]).starts_with("p0 and p1 both change line 2 of file")
        );
    }
}
