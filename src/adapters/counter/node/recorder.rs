//! Records a node's trace across crashes (spec section 11, profile `node`).
//!
//! Wherever the process dies, the next start repairs the trace so that its replay verdict is unaffected. A request is
//! recorded before it begins, and its result before it is returned; a request without a result was interrupted. This
//! assumes that data written before the process dies is not lost.

use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::Path;
use std::sync::Mutex;

use concord_systems::counter::Generation;
use concord_systems::counter::transfer::Entries;
use serde_json::{Value, json};

use crate::counter::shared::Durability;
use crate::lines::after_last_line;
use crate::threads::locked;

/// Writes the trace of a node.
#[derive(Debug)]
pub(crate) struct Recorder {
    node: String,
    writing: Mutex<TraceFile>,
}

#[derive(Debug)]
struct TraceFile {
    trace: File,
    /// Whether recording has ended, after a failed write or at shutdown.
    is_broken: bool,
}

impl Recorder {
    /// Opens or creates a node's trace file. If the file has earlier steps and `has_store` is false, records the loss
    /// of the store, or of a part of it.
    pub(super) fn open(path: &Path, node: &str, has_store: bool) -> io::Result<Self> {
        let mut options = File::options();
        let options = options.read(true).write(true).create(true).truncate(false);
        let mut trace = options.open(path)?;
        let config = json!({"nodes": [node], "profile": "node"});
        let header = json!({"trace": "concord/1", "system": "counter", "config": config});
        let header = format!("{header}\n");
        let len = trace.metadata()?.len();
        let end = after_last_line(&mut trace, len)?;
        check_header(&mut trace, &header, end == 0)?;
        if end == 0 {
            trace.set_len(0)?;
            trace.rewind()?;
        }
        let mut recorder = Self {
            node: node.to_owned(),
            writing: Mutex::new(TraceFile {
                trace,
                is_broken: false,
            }),
        };
        if end == 0 {
            recorder.write(&header)?;
        } else {
            recorder.end_life(end, len)?;
            if !has_store {
                recorder.step("lose_data", json!({}))?;
            }
        }
        Ok(recorder)
    }

    /// Records that the node's previous run crashed, unless the trace already shows its end. `end` is the offset after
    /// the last complete line, and `len` the file's length.
    fn end_life(&mut self, end: u64, len: u64) -> io::Result<()> {
        let trace = &mut locked(&self.writing).trace;
        let mut begun = String::new();
        trace.seek(SeekFrom::Start(end))?;
        let is_text = trace.read_to_string(&mut begun).is_ok();
        if let Some(request) = self.begun_request(&begun).filter(|_| is_text && end < len) {
            trace.set_len(end + request.len() as u64)?;
            trace.seek(SeekFrom::End(0))?;
            trace.write_all(b",\"fault\":\"crash\"},\"fails\":\"crashed\"}\n")?;
            return Ok(());
        }
        trace.set_len(end)?;
        let last = after_last_line(trace, end - 1)?;
        let mut line = String::new();
        trace.seek(SeekFrom::Start(last))?;
        trace.read_to_string(&mut line)?;
        let step: Value = serde_json::from_str(&line)?;
        let is_over = last == 0
            || step["fails"] == "crashed"
            || ["close", "crash", "lose_data"]
                .iter()
                .any(|op| step["op"] == *op);
        if !is_over {
            let args = json!({"node": self.node});
            trace.write_all(done("crash", &args).as_bytes())?;
        }
        Ok(())
    }

    /// Returns an incomplete line up to the end of its arguments, if it is a request that may have run. A full disk can
    /// cut a line anywhere, and a request runs only once its last argument, the node, is written.
    fn begun_request<'a>(&self, line: &'a str) -> Option<&'a str> {
        let last = format!("\"node\":{}", json!(self.node));
        let request = &line[..line.rfind(&last)? + last.len()];
        let step: Value = serde_json::from_str(&format!("{request}}}}}")).ok()?;
        matches!(step["op"].as_str()?, "increment" | "decrement" | "commit").then_some(request)
    }

    /// Records that the node has started, with the entries found in its store.
    pub(super) fn start(
        &self,
        generation: Generation,
        durability: Durability,
        entries: &Entries,
    ) -> io::Result<()> {
        let args = json!({
            "generation": generation.to_string(),
            "durable": durability == Durability::EachIncrement,
            "entries": to_json(entries),
        });
        self.step("start", args)
    }

    /// Runs a request that has no return value. Records its arguments before it runs, and its success afterwards.
    /// A request that `admit` refuses is neither run nor recorded.
    pub(super) fn request<E>(
        &self,
        op: &str,
        mut args: Value,
        admit: impl FnOnce() -> Result<(), E>,
        run: impl FnOnce() -> Result<(), E>,
    ) -> Result<Result<(), E>, io::Error> {
        args["node"] = self.node.as_str().into();
        let begun = line(op, &args);
        let begun = begun.strip_suffix('}').expect("an object ends there");
        let mut writing = locked(&self.writing);
        if let Err(refusal) = admit() {
            return Ok(Err(refusal));
        }
        writing.write(begun)?;
        // A failed request gets no result: the next incarnation finds out whether it was applied.
        let done = run();
        if done.is_ok() {
            writing.write("},\"returns\":null}\n")?;
        } else {
            writing.is_broken = true;
        }
        Ok(done)
    }

    /// Runs a read, and records its result. A counter without counts has the value 0.
    pub(super) fn read<E>(
        &self,
        key: &str,
        read: impl FnOnce() -> Result<Option<u64>, E>,
    ) -> io::Result<Result<Option<u64>, E>> {
        let mut writing = locked(&self.writing);
        let found = match read() {
            Ok(found) => found,
            failed => return Ok(failed),
        };
        let value = found.unwrap_or(0);
        let args = json!({"key": key, "node": self.node});
        writing.write(&format!("{},\"returns\":{value}}}\n", line("read", &args)))?;
        Ok(Ok(found))
    }

    /// Runs a merge, and records the entries that it changed in `trace`, if any, before any read can follow.
    pub(crate) fn merge<T, E>(
        trace: Option<&Self>,
        merge: impl FnOnce() -> Result<(Entries, T), E>,
    ) -> Result<T, E> {
        let writing = trace.map(|trace| (&trace.node, locked(&trace.writing)));
        let (changed, result) = merge()?;
        if let Some((node, mut writing)) = writing.filter(|_| !changed.is_empty()) {
            let args = json!({"entries": to_json(&changed), "node": node});
            // The next request says that the trace is broken.
            let _ = writing.write(&done("merge", &args));
        }
        Ok(result)
    }

    /// Returns the offset of the next step.
    pub(super) fn position(&self) -> io::Result<u64> {
        locked(&self.writing).trace.stream_position()
    }

    /// Removes the steps since a [position](Self::position).
    pub(super) fn truncate(&self, position: u64) -> io::Result<()> {
        let trace = &mut locked(&self.writing).trace;
        trace.set_len(position)?;
        trace.seek(SeekFrom::Start(position)).map(drop)
    }

    /// Runs the final commit, and records the shutdown. Later requests fail, since they could not be recorded.
    pub(super) fn close<E>(&self, commit: impl FnOnce() -> Result<(), E>) -> Result<(), E> {
        let mut writing = locked(&self.writing);
        let committed = commit();
        if committed.is_ok() {
            // Without this line, the next incarnation starts as after a crash.
            let _ = writing.write(&done("close", &json!({"node": self.node})));
        }
        writing.is_broken = true;
        committed
    }

    fn step(&self, op: &str, mut args: Value) -> io::Result<()> {
        args["node"] = self.node.as_str().into();
        self.write(&done(op, &args))
    }

    fn write(&self, text: &str) -> io::Result<()> {
        locked(&self.writing).write(text)
    }
}

impl TraceFile {
    fn write(&mut self, text: &str) -> io::Result<()> {
        if self.is_broken {
            return Err(io::Error::other(
                "the node has stopped, or an earlier step could not be written",
            ));
        }
        let written = self.trace.write_all(text.as_bytes());
        self.is_broken = written.is_err();
        written
    }
}

/// Returns the start of a step's line, without the result and the line end.
fn line(op: &str, args: &Value) -> String {
    format!("{{\"op\":\"{op}\",\"args\":{args}")
}

/// Returns the complete line of a step that returned nothing.
fn done(op: &str, args: &Value) -> String {
    format!("{},\"returns\":null}}\n", line(op, args))
}

fn to_json(entries: &Entries) -> Value {
    let entries = entries.iter().map(|(key, version)| {
        json!({"key": key, "value": format!("{:016x}", version.total), "priority": version.priority})
    });
    entries.collect()
}

/// Checks that the file is a trace of this node. `is_new` means that its first line is incomplete.
fn check_header(trace: &mut File, header: &str, is_new: bool) -> io::Result<()> {
    let mut found = Vec::new();
    trace.rewind()?;
    (&*trace)
        .take(header.len() as u64)
        .read_to_end(&mut found)?;
    match header.as_bytes().strip_prefix(&found[..]) {
        Some([]) => Ok(()),
        Some(_) if is_new => Ok(()),
        _ => {
            let why = format!("expected a trace that begins with {}", header.trim_end());
            Err(io::Error::new(io::ErrorKind::InvalidData, why))
        }
    }
}

#[cfg(test)]
mod tests {
    use concord_systems::counter::trace::replay;
    use concord_systems::counter::transfer::Version;
    use concord_systems::replay::Outcome;

    use super::*;

    #[test]
    fn trace_continues_after_a_cut_at_any_byte() -> io::Result<()> {
        let folder = tempfile::tempdir()?;
        let path = folder.path().join("trace");
        let [first, second] = [1, 2].map(|byte| Generation([byte; 16]));
        let recorder = Recorder::open(&path, "a", false)?;
        recorder.start(first, Durability::OnDemand, &Entries::default())?;
        let mut counted_at = 0;
        let count = || path.metadata().map(|file| counted_at = file.len() as usize);
        recorder.request("increment", json!({"key": "é", "by": 1}), || Ok(()), count)??;
        recorder.read("é", || io::Result::Ok(Some(1)))??;
        let whole = std::fs::read(&path)?;
        for len in 0..=whole.len() {
            std::fs::write(&path, &whole[..len])?;
            let version = Version {
                priority: 1,
                total: 1,
            };
            let stored = (len >= counted_at).then(|| (format!("/STATS/incr/é/a/{first}"), version));
            let recorder = Recorder::open(&path, "a", true)?;
            recorder.start(second, Durability::OnDemand, &stored.into_iter().collect())?;
            let replayed = replay(io::Cursor::new(std::fs::read(&path)?))?;
            assert_eq!(replayed.outcome, Outcome::Conforms, "{len} bytes");
        }
        Ok(())
    }
}
