//! The manifest: the list of a table's sorted runs and of the merges in progress.

use super::{ReadableRuns, RunTable};

/// The manifest's key in the chunk table. No chunk has an empty key.
pub(super) const KEY: &[u8] = b"";

/// The size ratio that triggers a merge: a run is merged with all newer runs once their total size is this multiple of
/// its own. So a byte is copied once each time the table grows fourfold.
const OUTGROWN: u64 = 3;

/// The exclusive upper bound for stored run numbers, so that incrementing one cannot overflow.
const MAX_NUMBER: u64 = 1 << 63;

/// The list of a table's sorted runs, oldest first. Each is stored as three big-endian numbers.
pub(super) struct Manifest(Vec<Run>);

struct Run {
    number: u64,
    bytes: u64,
    /// The number of directly preceding runs that are being merged into this one.
    inputs: usize,
}

/// A merge of sorted runs in progress, given by the numbers of its input and output runs.
pub(super) struct Merge {
    /// The numbers of the runs being merged, newest first.
    pub(super) inputs: Vec<u64>,
    pub(super) output: u64,
}

impl Manifest {
    pub(super) fn read(table: &impl ReadableRuns) -> Result<Self, redb::Error> {
        let stored = table.get(KEY)?;
        let manifest = Self::decode(stored.as_ref().map_or(&[], |stored| stored.value()));
        manifest.ok_or_else(|| redb::Error::Corrupted("the list of runs is malformed".into()))
    }

    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        let (numbers, []) = bytes.as_chunks() else {
            return None;
        };
        let (runs, []) = numbers.as_chunks() else {
            return None;
        };
        let runs = (0..).zip(runs).map(|(older, run)| {
            let [number, bytes, inputs] = run.map(u64::from_be_bytes);
            (inputs <= older && number < MAX_NUMBER).then_some(Run {
                number,
                bytes,
                inputs: inputs as usize,
            })
        });
        let runs: Vec<Run> = runs.collect::<Option<_>>()?;
        // A new run follows the last one, and must not get a number that is in use.
        let is_ascending = runs.is_sorted_by(|older, newer| older.number < newer.number);
        is_ascending.then_some(Self(runs))
    }

    fn encode(&self) -> Vec<u8> {
        let runs = self.0.iter();
        let numbers = runs.flat_map(|run| [run.number, run.bytes, run.inputs as u64]);
        numbers.flat_map(u64::to_be_bytes).collect()
    }

    pub(super) fn write(&self, table: &mut RunTable<'_>) -> Result<(), redb::Error> {
        table.insert(KEY, self.encode().as_slice())?;
        Ok(())
    }

    /// Returns the numbers of all runs, newest first, which is their order of precedence.
    pub(super) fn newest_first(&self) -> impl Iterator<Item = u64> {
        newest_first(&self.0)
    }

    /// Returns the size of a run, or an upper bound of its final size if a merge still writes it.
    pub(super) fn max_bytes(&self, number: u64) -> u64 {
        let Some(at) = self.0.iter().position(|run| run.number == number) else {
            return 0;
        };
        let inputs = self.0[at - self.0[at].inputs..at].iter();
        inputs
            .fold(0, |sum, run| run.bytes.saturating_add(sum))
            .max(self.0[at].bytes)
    }

    /// Adds a run of this size, starts a merge if one is due, and returns the run's number.
    pub(super) fn add(&mut self, bytes: usize) -> u64 {
        let number = self.push(bytes as u64, 0);
        let idle = self.0.iter().rev().take_while(|run| run.inputs == 0);
        let (mut newer, mut inputs) = (0, 0);
        for (count, run) in (1..).zip(idle) {
            if newer / OUTGROWN >= run.bytes {
                inputs = count;
            }
            newer = run.bytes.saturating_add(newer);
        }
        if inputs > 0 {
            self.push(0, inputs);
        }
        number
    }

    fn push(&mut self, bytes: u64, inputs: usize) -> u64 {
        let number = self.0.last().map_or(0, |last| last.number + 1);
        self.0.push(Run {
            number,
            bytes,
            inputs,
        });
        number
    }

    pub(super) fn merges(&self) -> Vec<Merge> {
        let outputs = self.0.iter().enumerate().filter(|(_, run)| run.inputs > 0);
        let merges = outputs.map(|(at, run)| Merge {
            inputs: newest_first(&self.0[at - run.inputs..at]).collect(),
            output: run.number,
        });
        merges.collect()
    }

    /// Records that a merge has written `bytes` more bytes, and whether it is done.
    pub(super) fn advance(&mut self, merge: &Merge, bytes: usize, is_done: bool) {
        let Some(output) = self.0.iter_mut().find(|run| run.number == merge.output) else {
            return;
        };
        output.bytes = output.bytes.saturating_add(bytes as u64);
        if is_done {
            output.inputs = 0;
            self.0.retain(|run| !merge.inputs.contains(&run.number));
        }
    }
}

fn newest_first(runs: &[Run]) -> impl Iterator<Item = u64> {
    runs.iter().rev().map(|run| run.number)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fuzz_manifests() {
        let mut sample = Manifest(Vec::new());
        for _ in 0..6 {
            sample.add(100);
        }
        assert_eq!(sample.merges().len(), 1);
        crate::fuzzer([sample.encode()]).run(|bytes| {
            let Some(mut manifest) = Manifest::decode(bytes) else {
                return false;
            };
            assert_eq!(manifest.encode(), bytes);
            let used: Vec<u64> = manifest.newest_first().collect();
            assert!(!used.contains(&manifest.add(100)));
            for merge in manifest.merges() {
                manifest.advance(&merge, 100, false);
            }
            true
        });
    }
}
