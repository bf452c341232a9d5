//! Copies the intact records of a tiered table out of a damaged file.

use redb::{TableHandle as _, Value, WriteTransaction};

use super::chunk::{self, RecordSpan};
use super::manifest::{self, Manifest};
use super::{Record, SLICE, Tiered};
use crate::database::salvage::{Gap, Salvage};

impl<V: Value + 'static> Tiered<V> {
    /// Copies the intact records of the table. Returns the ranges of keys whose records may be lost or outdated.
    /// `inspect` sees the key and the value of each record.
    ///
    /// Records are written in ascending precedence, which is the stored order of the chunks and then the tree. So the
    /// copy needs no manifest, and holds only one slice in memory.
    pub(crate) fn salvage(
        &self,
        from: &Salvage,
        to: &WriteTransaction,
        inspect: &mut dyn FnMut(&[u8], &[u8]),
    ) -> Result<Vec<Gap>, redb::Error> {
        let mut slice: Vec<Record> = Vec::new();
        let mut bytes = 0;
        let mut copy = |key: &[u8], value: &[u8]| {
            inspect(key, value);
            slice.push((key.to_vec(), value.to_vec()));
            bytes += key.len() + value.len();
            if bytes < SLICE {
                return Ok(());
            }
            bytes = 0;
            self.write(to, std::mem::take(&mut slice))
        };
        let mut manifest = None;
        let chunk_gaps = from.visit(self.runs.name(), &mut |name, stored| {
            if name == manifest::KEY {
                manifest = Manifest::decode(stored);
                return Ok(());
            }
            let chunk = chunk::decompress(stored)?;
            let mut start = 0;
            while start < chunk.len() {
                let RecordSpan { key, value } = RecordSpan::at(&chunk, start)?;
                start = value.end;
                copy(&chunk[key], &chunk[value])?;
            }
            Ok::<(), redb::Error>(())
        })?;
        let mut gaps = from.visit(self.tree.name(), &mut copy)?;
        self.write(to, slice)?;
        for gap in &chunk_gaps {
            match &manifest {
                Some(manifest) => {
                    let runs = manifest.newest_first();
                    gaps.extend(runs.filter_map(|run| chunk::lost_keys(gap, run)));
                }
                // The gap may hide whole runs.
                None => return Ok(vec![Gap::default()]),
            }
        }
        Ok(gaps)
    }
}
