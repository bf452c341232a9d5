//! Rewrites a source file with a run-time switch for each of its mutants.

use std::ops::Range;

use crate::places::{Mutation, Piece};

/// A source file with its mutants inserted.
#[derive(Debug, Default)]
pub(crate) struct Written {
    pub(crate) text: String,
    /// The number and byte range in `text` of each mutant. A mutant has several ranges if another one duplicates its
    /// code.
    pub(crate) regions: Vec<(usize, Range<usize>)>,
}

/// Returns `source` with the numbered `mutants` inserted.
pub(crate) fn write(source: &str, mutants: &[(usize, &Mutation)]) -> Written {
    let mut mutants = mutants.to_vec();
    // Sort outer mutants before inner ones, and insertions before replacements at the same offset.
    mutants.sort_by_key(|(number, place)| {
        let Range { start, end } = place.range;
        (start, start != end, usize::MAX - end, *number)
    });
    let mut written = Written::default();
    written.part(source, 0..source.len(), &mutants);
    written
}

impl Written {
    /// Inserts `header` before the text, and moves the regions with the text.
    pub(crate) fn prepend(&mut self, header: &str) {
        self.text.insert_str(0, header);
        for (_, region) in &mut self.regions {
            *region = region.start + header.len()..region.end + header.len();
        }
    }

    fn part(&mut self, source: &str, range: Range<usize>, mutants: &[(usize, &Mutation)]) {
        let mut at = range.start;
        let mut rest = mutants;
        while let [(number, place), others @ ..] = rest {
            let within = |other: &Range<usize>| {
                other.start >= place.range.start && other.end <= place.range.end
            };
            let inside = others.iter().take_while(|(_, other)| within(&other.range));
            let (inside, others) = others.split_at(inside.count());
            self.text.push_str(&source[at..place.range.start]);
            let start = self.text.len();
            for piece in &place.form {
                self.piece(source, *number, piece, inside);
            }
            self.regions.push((*number, start..self.text.len()));
            at = place.range.end;
            rest = others;
        }
        self.text.push_str(&source[at..range.end]);
    }

    fn piece(&mut self, source: &str, number: usize, piece: &Piece, inside: &[(usize, &Mutation)]) {
        match piece {
            Piece::Text(text) => self.text.push_str(text),
            Piece::Switch => {
                let switch = format!("crate::mutant::is({number})");
                self.text.push_str(&switch);
            }
            Piece::Source(range) => {
                let is_here = |place: &Mutation| {
                    place.range.start >= range.start && place.range.end <= range.end
                };
                let here = inside.iter().filter(|(_, place)| is_here(place));
                let here: Vec<_> = here.copied().collect();
                self.part(source, range.clone(), &here);
            }
        }
    }
}
