//! Merges the records of several runs into one sorted sequence.

use super::chunk::RecordSpan;

/// A cursor over records in key order. For duplicate keys, the source that was added first wins.
#[derive(Default)]
pub(crate) struct Scan<'a> {
    /// A cursor for each source that has records left, sorted so that the next record's cursor is last.
    cursors: Vec<Cursor<'a>>,
}

struct Cursor<'a> {
    rank: usize,
    chunk: Vec<u8>,
    place: RecordSpan,
    rest: Box<dyn Iterator<Item = Result<Vec<u8>, redb::Error>> + 'a>,
}

impl<'a> Scan<'a> {
    /// Adds the records of `chunks` at or after key `first` to the scan. Call it before the first `advance`.
    pub(super) fn add(
        &mut self,
        mut chunks: impl Iterator<Item = Result<Vec<u8>, redb::Error>> + 'a,
        first: &[u8],
    ) -> Result<(), redb::Error> {
        if let Some(chunk) = chunks.next().transpose()? {
            self.insert(Cursor {
                rank: self.cursors.len(),
                place: RecordSpan::seek(&chunk, first)?,
                chunk,
                rest: Box::new(chunks),
            });
        }
        Ok(())
    }

    /// Returns the current key and value, or `None` at the end.
    pub(crate) fn record(&self) -> Option<(&[u8], &[u8])> {
        let cursor = self.cursors.last()?;
        Some((cursor.key(), &cursor.chunk[cursor.place.value.clone()]))
    }

    /// Returns whether the first record of some source has this key.
    pub(super) fn is_next_in_any(&self, key: &[u8]) -> bool {
        self.cursors.iter().any(|cursor| cursor.key() == key)
    }

    /// Advances to the next key.
    pub(crate) fn advance(&mut self) -> Result<(), redb::Error> {
        let Some(first) = self.cursors.pop() else {
            return Ok(());
        };
        while let Some(outranked) = self.cursors.pop_if(|other| other.key() == first.key()) {
            self.insert_advanced(outranked)?;
        }
        self.insert_advanced(first)
    }

    fn insert_advanced(&mut self, mut cursor: Cursor<'a>) -> Result<(), redb::Error> {
        let mut start = cursor.place.value.end;
        if start == cursor.chunk.len() {
            let Some(chunk) = cursor.rest.next() else {
                return Ok(());
            };
            (cursor.chunk, start) = (chunk?, 0);
        }
        cursor.place = RecordSpan::at(&cursor.chunk, start)?;
        self.insert(cursor);
        Ok(())
    }

    fn insert(&mut self, cursor: Cursor<'a>) {
        // Search from the end: the largest run has the most records, so it is usually next again.
        let is_later = |other: &Cursor<'_>| (other.key(), other.rank) > (cursor.key(), cursor.rank);
        let later = self.cursors.iter().rposition(is_later);
        self.cursors.insert(later.map_or(0, |at| at + 1), cursor);
    }
}

impl Cursor<'_> {
    fn key(&self) -> &[u8] {
        &self.chunk[self.place.key.clone()]
    }
}
