//! Records a node's trace across crashes (spec section 11, profile `node`).
//!
//! Wherever the process dies, the next start repairs the trace so that its replay verdict is unaffected. A request is
//! recorded before it begins, and its result before it is returned; a request without a result was interrupted. A
//! trace that has lost counts to a power loss is set aside instead.

use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::Path;
use std::sync::Mutex;

use concord_counter::Generation;
use concord_counter::transfer::Entries;
use serde_json::{Value, json};

use crate::counter::shared::Durability;
use crate::integrity::Event;
use crate::threads::locked;
use crate::trace_file::{self, Contents, after_last_line, has_header};

/// The text before the amount of a count.
const AMOUNT: &str = "\"by\":";

/// Writes the trace of a node.
#[derive(Debug)]
pub(super) struct Recorder {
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
    /// Sets a node's trace aside if it has zeros, or lacks counts that are among the store's `entries`.
    pub(super) fn set_aside_if_cut(
        path: &Path,
        node: &str,
        entries: &Entries,
        report: &mut dyn FnMut(Event<'_>),
    ) -> io::Result<()> {
        let mut start = Vec::new();
        let mut traced = 0;
        let contents = trace_file::scan(path, &header(node), &mut |_, line| {
            if line.starts_with(br#"{"op":"start""#) && line.ends_with(b"\n") {
                start = line.to_vec();
                traced = 0;
            }
            traced += u128::from(amount(node, line).unwrap_or(0));
        })?;
        // Trace and store each hold a prefix of the last run's counts, so their sums show which prefix is longer.
        if matches!(contents, Contents::Zeros) || stored_since(&start, entries) > Some(traced) {
            trace_file::set_aside(path, report)?;
        }
        Ok(())
    }

    /// Opens or creates a node's trace file. If the file has earlier steps and `has_store` is false, records the loss
    /// of the store, or of a part of it.
    pub(super) fn open(path: &Path, node: &str, has_store: bool) -> io::Result<Self> {
        let mut trace = trace_file::open(path)?;
        let header = header(node);
        let len = trace.metadata()?.len();
        let end = after_last_line(&mut trace, len)?;
        if !has_header(&mut trace, &header)? {
            let why = format!(
                "expected a trace that begins with {}; move the file away, or change --trace",
                header.trim_end()
            );
            return Err(io::Error::new(io::ErrorKind::InvalidData, why));
        }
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
        if let Some(request) = begun_request(&self.node, &begun).filter(|_| is_text && end < len) {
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
        self.step("start", args)?;
        // If a power loss took a `lose_data` before this step, the replay would report lost counts.
        locked(&self.writing).trace.sync_data()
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

    /// Runs a read, and records its result with the clamp that a replay applies.
    pub(super) fn read<E>(
        &self,
        key: &str,
        read: impl FnOnce() -> Result<Option<i128>, E>,
    ) -> io::Result<Result<Option<i128>, E>> {
        let mut writing = locked(&self.writing);
        let found = match read() {
            Ok(found) => found,
            failed => return Ok(failed),
        };
        let value = super::requests::clamped(found);
        let args = json!({"key": key, "node": self.node});
        writing.write(&format!("{},\"returns\":{value}}}\n", line("read", &args)))?;
        Ok(Ok(found))
    }

    /// Runs a merge, and records the entries that it changed in `trace`, if any, before any read can follow.
    pub(super) fn merge<E>(
        trace: Option<&Self>,
        merge: impl FnOnce() -> Result<Entries, E>,
    ) -> Result<(), E> {
        let writing = trace.map(|trace| (&trace.node, locked(&trace.writing)));
        let changed = merge()?;
        if let Some((node, mut writing)) = writing.filter(|_| !changed.is_empty()) {
            let args = json!({"entries": to_json(&changed), "node": node});
            // The next request says that the trace is broken.
            let _ = writing.write(&done("merge", &args));
        }
        Ok(())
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

/// Returns an incomplete line up to the end of its arguments, if it is a request that may have run. A full disk can
/// cut a line anywhere, and a request runs only once its last argument, the node, is written.
fn begun_request<'a>(node: &str, line: &'a str) -> Option<&'a str> {
    let last = format!("\"node\":{}", json!(node));
    let request = &line[..line.rfind(&last)? + last.len()];
    let step: Value = serde_json::from_str(&format!("{request}}}}}")).ok()?;
    matches!(step["op"].as_str()?, "increment" | "decrement" | "commit").then_some(request)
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

fn header(node: &str) -> String {
    let config = json!({"nodes": [node], "profile": "node"});
    let header = json!({"trace": "concord/1", "system": "counter", "config": config});
    format!("{header}\n")
}

/// Returns the amount of the count in a line of `node`'s trace, or `None` if the line has no count that may have run.
fn amount(node: &str, line: &[u8]) -> Option<u64> {
    let line = str::from_utf8(line).ok()?;
    let is_count =
        line.starts_with(r#"{"op":"increment""#) || line.starts_with(r#"{"op":"decrement""#);
    if !is_count || !line.ends_with('\n') && begun_request(node, line).is_none() {
        return None;
    }
    // Parsing every line as JSON would delay the start. No key contains this text, since its quotes would be escaped.
    let Some(at) = line.rfind(AMOUNT) else {
        return Some(1);
    };
    let rest = &line[at + AMOUNT.len()..];
    let digits = rest.bytes().take_while(u8::is_ascii_digit).count();
    rest[..digits].parse().ok()
}

/// Returns how much the generation of the step `start` has counted since that step, according to the store's `entries`.
fn stored_since(start: &[u8], entries: &Entries) -> Option<u128> {
    let start: Value = serde_json::from_slice(start).ok()?;
    let generation = start["args"]["generation"].as_str()?;
    let own = entries.iter().filter(|(key, _)| key.ends_with(generation));
    let mut sum: u128 = own.map(|(_, version)| u128::from(version.total)).sum();
    // A resumed generation has counts of earlier runs.
    for entry in start["args"]["entries"].as_array()? {
        if entry["key"].as_str()?.ends_with(generation) {
            let total = u64::from_str_radix(entry["value"].as_str()?, 16).ok()?;
            sum = sum.saturating_sub(total.into());
        }
    }
    Some(sum)
}

#[cfg(test)]
mod tests {
    use concord_counter::replay::replay;
    use concord_counter::transfer::Version;
    use concord_trace::Outcome;

    use super::*;

    #[test]
    fn trace_continues_after_a_cut_at_any_byte() -> io::Result<()> {
        let folder = tempfile::tempdir()?;
        let path = folder.path().join("trace");
        let [first, second] = [1, 2].map(|byte| Generation([byte; 16]));
        let recorder = Recorder::open(&path, "a", false)?;
        recorder.start(first, Durability::OnDemand, &Entries::default())?;
        let started_at = path.metadata()?.len() as usize;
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
            let stored = Entries::from_iter([(format!("/STATS/incr/é/a/{first}"), version)]);
            let mut is_set_aside = false;
            Recorder::set_aside_if_cut(&path, "a", &stored, &mut |_| is_set_aside = true)?;
            assert_eq!(
                is_set_aside,
                (started_at..counted_at).contains(&len),
                "{len} bytes"
            );
            // Only a power loss keeps a count whose request is cut. After a kill, the store lacks it too.
            let stored = if len >= counted_at {
                stored
            } else {
                Entries::default()
            };
            std::fs::write(&path, &whole[..len])?;
            let recorder = Recorder::open(&path, "a", true)?;
            recorder.start(second, Durability::OnDemand, &stored)?;
            let replayed = replay(io::Cursor::new(std::fs::read(&path)?))?;
            assert_eq!(replayed.outcome, Outcome::Conforms, "{len} bytes");
        }
        Ok(())
    }
}
