//! Records the trace of one node across crashes (spec 11).
//!
//! Guarantee: after the process dies and restarts, the trace conforms. It contains every operation
//! that had an effect, with the bytes that survived. The other members are idle in it, because transfers are recorded
//! as bytes. A power loss may leave a trace that lacks steps, which a replica sets aside.
//!
//! Beside the trace, `<trace>.intent` records the operation that began last, and the end of the node's journal at
//! that time. The step is appended when the operation is done, before its result is revealed. A last line has the
//! *limit*: the furthest position that a replica's files can reach before the next operation begins. Files beyond it
//! show that steps were lost together with their intents.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};

use concord_causal::process::Position;
use concord_causal::replica::Replica;
use concord_causal::{Settings, trace};
use concord_trace::Answer;
use data_encoding::HEXLOWER;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::error::StoreError;
use crate::integrity::Event;
use crate::trace_file::{self, Contents, after_last_line, has_header};

/// The start of the last line of an intent file. Earlier releases neither write nor read that line.
const LIMIT: &str = "limit ";

/// The result of a step that returns nothing.
const NOTHING: Answer = Answer::Returns(Value::Null);

/// The form of a [`Position`] in an intent file.
#[derive(Serialize, Deserialize)]
#[serde(remote = "Position")]
struct Mark {
    generation: u64,
    #[serde(rename = "journal")]
    bytes: u64,
}

/// Writes the trace of a node.
#[derive(Debug)]
pub(super) struct Recorder {
    node: String,
    path: PathBuf,
    trace: File,
    intent: File,
    /// Length of the trace.
    len: u64,
    /// The offset of the limit in the intent file.
    limit_at: u64,
    /// The operation in progress.
    running: Option<Intent>,
}

/// How the node's previous run ended, according to its trace and the `.intent` file beside it.
#[derive(Debug)]
struct Past {
    /// The operation of the last step, or `None` if the trace has no steps.
    last: Option<String>,
    /// The write-ahead record of the operation that began last, if there is one.
    intent: Option<Intent>,
    /// Whether the operation that began last is missing from the trace.
    is_open: bool,
}

/// The write-ahead record of an operation that is about to run.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Intent {
    /// The length of the trace before the operation's step.
    at: u64,
    op: String,
    args: Value,
    /// The end of the node's journal before the operation.
    #[serde(with = "Mark")]
    mark: Position,
}

/// The JSON form of a trace step.
#[derive(Serialize)]
struct Step<'a> {
    op: &'a str,
    args: &'a Value,
    #[serde(skip_serializing_if = "Option::is_none")]
    returns: Option<&'a Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    fails: Option<&'a str>,
}

impl Recorder {
    /// Sets a replica's trace aside if it has lost steps. `now` is the end of the replica's files, if they are intact.
    fn set_aside_if_cut(
        path: &Path,
        settings: &Settings,
        now: Option<Position>,
        report: &mut dyn FnMut(Event<'_>),
    ) -> Result<(), StoreError> {
        let failed =
            |source| StoreError::unchanged(path.display().to_string(), "continued", source);
        if is_cut(path, settings, now).map_err(failed)? {
            trace_file::set_aside(path, report).map_err(failed)?;
        }
        Ok(())
    }

    /// Opens or creates the trace of a replica whose journal ends at `now`. Records how the previous run ended, and that
    /// the replica has recovered.
    ///
    /// # Errors
    /// If the file cannot be used, or is not a trace of this group.
    pub(super) fn resume(
        path: &Path,
        replica: &Replica,
        now: Position,
        found: Found,
        report: &mut dyn FnMut(Event<'_>),
    ) -> Result<Self, StoreError> {
        let settings = replica.settings();
        Self::set_aside_if_cut(
            path,
            settings,
            (found == Found::Intact).then_some(now),
            report,
        )?;
        let (mut recorder, past) = Self::open(path, settings)?;
        match found {
            Found::Unused if past.last.is_none() && past.intent.is_none() => return Ok(recorder),
            Found::Unused => recorder.replace_disk(&past, "lose_data", json!({}))?,
            Found::Intact if past.leads_to(now) => recorder.end_run(&past, replica, now)?,
            Found::Intact | Found::Rebuilt => {
                let checkpoint = HEXLOWER.encode(&replica.store().to_bytes(settings));
                recorder.replace_disk(&past, "restore", json!({ "checkpoint": checkpoint }))?;
            }
        }
        recorder.begin("recover", json!({}), now)?;
        recorder.end(&trace::started(replica))?;
        Ok(recorder)
    }

    /// Opens or creates a node's trace. A torn last line is removed.
    fn open(path: &Path, settings: &Settings) -> Result<(Self, Past), StoreError> {
        let failed = |source| StoreError::unchanged(path.display().to_string(), "opened", source);
        let mut recorder = Self {
            node: settings.group.name(settings.me).to_string(),
            path: path.to_owned(),
            trace: trace_file::open(path).map_err(failed)?,
            intent: open_intent(&beside(path)).map_err(failed)?,
            len: 0,
            limit_at: 0,
            running: None,
        };
        let last = recorder.prepare(&header(settings))?;
        let intent = recorder.read_intent().map_err(failed)?;
        if let Some(intent) = intent.as_ref().filter(|intent| intent.at > recorder.len) {
            let expected = "the steps that its .intent file refers to";
            return Err(recorder.damaged(intent.at, "the end of the trace", expected));
        }
        let is_open = intent
            .as_ref()
            .is_some_and(|intent| intent.at == recorder.len);
        let past = Past {
            last,
            intent,
            is_open,
        };
        Ok((recorder, past))
    }

    /// Records that an operation begins, with the node's files at `mark`. Adds `node` to its arguments.
    ///
    /// # Errors
    /// If the write fails. The operation must then not run.
    pub(super) fn begin(
        &mut self,
        op: &str,
        mut args: Value,
        mark: Position,
    ) -> Result<(), StoreError> {
        args["node"] = Value::from(self.node.as_str());
        let intent = Intent {
            at: self.len,
            op: op.to_owned(),
            args,
            mark,
        };
        let body = encode(&intent);
        let head = format!("{:08x} {}\n", crc32fast::hash(&body), body.len());
        let limit = limit_line(mark);
        let line = [head.as_bytes(), &body, b"\n", limit.as_bytes()].concat();
        self.limit_at = (line.len() - limit.len()) as u64;
        let written = self.intent.rewind();
        let written = written.and_then(|()| self.intent.write_all(&line));
        written.map_err(|source| self.unwritten(&self.intent_path(), source))?;
        self.running = Some(intent);
        Ok(())
    }

    /// Records that the replica's files are about to reach `end`.
    pub(super) fn raise_limit(&mut self, end: Position) -> Result<(), StoreError> {
        let written = self.intent.seek(SeekFrom::Start(self.limit_at));
        let written = written.and_then(|_| self.intent.write_all(limit_line(end).as_bytes()));
        written.map_err(|source| self.unwritten(&self.intent_path(), source))
    }

    /// Records the result of the running operation. Call it before revealing the result.
    ///
    /// # Errors
    /// If the write fails. The result must then not be revealed.
    ///
    /// # Panics
    /// If no operation is running.
    pub(super) fn end(&mut self, answer: &Answer) -> Result<(), StoreError> {
        let intent = self
            .running
            .take()
            .expect("the caller has begun an operation or a recovery");
        self.append(&intent.op, &intent.args, answer)
    }

    /// Records a step that writes nothing. Adds `node` to its arguments.
    ///
    /// # Errors
    /// If the write fails.
    pub(super) fn note(
        &mut self,
        op: &str,
        mut args: Value,
        answer: &Answer,
    ) -> Result<(), StoreError> {
        args["node"] = Value::from(self.node.as_str());
        self.append(op, &args, answer)
    }

    /// Records the end of the previous run, whose intact files end at `now`.
    fn end_run(&mut self, past: &Past, replica: &Replica, now: Position) -> Result<(), StoreError> {
        let Some(intent) = past.intent.as_ref().filter(|_| past.is_open) else {
            return self.crash_if_up(past);
        };
        if intent.op == "start" && intent.mark.generation < now.generation {
            // The start has written its checkpoint, so only its step is missing.
            self.append(&intent.op, &intent.args, &trace::started(replica))?;
        } else if past.is_down() {
            return Ok(());
        } else if intent.mark.generation != now.generation {
            let expected = format!("a step for the completed operation {}", intent.op);
            return Err(self.damaged(self.len, "the end of the trace", &expected));
        }
        // An operation is one journal entry, so it has either taken effect or left nothing (spec 6.5).
        let point = match intent.op.as_str() {
            _ if !intent.is_write() || now.bytes <= intent.mark.bytes => return self.crash(),
            "update" => "receive_after_log",
            _ => "send_after_state",
        };
        let during = json!({"op": intent.op, "args": intent.args});
        self.note("crash", json!({"point": point, "during": during}), &NOTHING)
    }

    /// Records that the node has other files than its trace leads to.
    fn replace_disk(&mut self, past: &Past, op: &str, args: Value) -> Result<(), StoreError> {
        self.crash_if_up(past)?;
        self.note(op, args, &NOTHING)
    }

    fn crash_if_up(&mut self, past: &Past) -> Result<(), StoreError> {
        if past.is_down() { Ok(()) } else { self.crash() }
    }

    /// Records a crash between two operations.
    fn crash(&mut self) -> Result<(), StoreError> {
        self.note("crash", json!({"point": "idle"}), &NOTHING)
    }
}

/// The state in which a node's directory was found.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Found {
    /// The directory had no files.
    Unused,
    /// The store is exactly what the files held.
    Intact,
    /// The store was migrated or salvaged, so the trace records all of it.
    Rebuilt,
}

impl Intent {
    /// Returns whether the operation appends to the journal.
    fn is_write(&self) -> bool {
        !["start", "recover", "shutdown"].contains(&self.op.as_str())
    }
}

impl Past {
    fn is_down(&self) -> bool {
        let last = self.last.as_deref();
        matches!(last, Some("crash" | "shutdown" | "lose_data" | "restore"))
    }

    /// Returns whether the trace is consistent with a replica's files that end at `mark`. It is not if no intent
    /// shows that, or if the files lack a write that it records.
    fn leads_to(&self, mark: Position) -> bool {
        let Some(intent) = &self.intent else {
            return false;
        };
        let end = intent.mark.bytes + u64::from(intent.is_write() && !self.is_open);
        (intent.mark.generation, end) <= (mark.generation, mark.bytes)
    }
}

impl Recorder {
    /// Removes a torn last line, writes the header if the trace is empty, and returns the last step's operation.
    fn prepare(&mut self, header: &str) -> Result<Option<String>, StoreError> {
        let failed =
            |source| StoreError::unchanged(self.path.display().to_string(), "read", source);
        let len = self.trace.metadata().map_err(failed)?.len();
        if !has_header(&mut self.trace, header).map_err(failed)? {
            let file = self.path.display().to_string();
            let found = String::from("another file or group");
            let expected = format!(
                "a trace that begins with {}; move the file away, or change --trace",
                header.trim_end()
            );
            return Err(StoreError::OtherNode {
                file,
                found,
                expected,
            });
        }
        self.len = after_last_line(&mut self.trace, len).map_err(failed)?;
        if self.len == 0 {
            // An intent belongs to a trace that was lost or moved away.
            let cleared = self.intent.set_len(0);
            cleared.map_err(|source| self.unwritten(&self.intent_path(), source))?;
            self.cut(len)?;
            self.write(header.as_bytes())?;
            return Ok(None);
        }
        let last = after_last_line(&mut self.trace, self.len - 1).map_err(failed)?;
        let mut line = Vec::new();
        let read = self.trace.seek(SeekFrom::Start(last));
        let read = read.and_then(|_| (&self.trace).take(self.len - last).read_to_end(&mut line));
        read.map_err(failed)?;
        self.cut(len)?;
        if last == 0 {
            return Ok(None);
        }
        let step: Option<Value> = serde_json::from_slice(&line).ok();
        let op = step.as_ref().and_then(|step| step["op"].as_str());
        let op = op.ok_or_else(|| self.damaged(last, "an invalid line", "a step"))?;
        Ok(Some(op.to_owned()))
    }

    fn cut(&mut self, len: u64) -> Result<(), StoreError> {
        if self.len < len {
            let cut = self.trace.set_len(self.len);
            cut.map_err(|source| self.unwritten(&self.path, source))?;
        }
        Ok(())
    }

    /// Reads the intent file. Returns `None` if it is torn, which means that no operation began after the last step.
    fn read_intent(&mut self) -> io::Result<Option<Intent>> {
        let mut file = Vec::new();
        self.intent.rewind()?;
        self.intent.read_to_end(&mut file)?;
        Ok(read_intent(&file))
    }

    fn append(&mut self, op: &str, args: &Value, answer: &Answer) -> Result<(), StoreError> {
        let (returns, fails) = match answer {
            Answer::Returns(value) => (Some(value), None),
            Answer::Fails(code) => (None, Some(*code)),
        };
        let step = Step {
            op,
            args,
            returns,
            fails,
        };
        let mut line = encode(&step);
        line.push(b'\n');
        self.write(&line)
    }

    fn write(&mut self, line: &[u8]) -> Result<(), StoreError> {
        let written = self.trace.seek(SeekFrom::Start(self.len));
        let written = written.and_then(|_| self.trace.write_all(line));
        written.map_err(|source| self.unwritten(&self.path, source))?;
        self.len += line.len() as u64;
        Ok(())
    }

    fn intent_path(&self) -> PathBuf {
        beside(&self.path)
    }

    fn unwritten(&self, file: &Path, source: io::Error) -> StoreError {
        StoreError::Write {
            file: file.display().to_string(),
            task: "written",
            offset: self.len,
            source,
        }
    }

    fn damaged(&self, offset: u64, found: &str, expected: &str) -> StoreError {
        StoreError::Damaged {
            file: self.path.display().to_string(),
            offset,
            found: found.to_owned(),
            expected: format!("{expected}; move the trace away, and start once without --trace"),
        }
    }
}

/// Returns the trace's header line. It gives the initial clock of this node only.
fn header(settings: &Settings) -> String {
    let Settings { group, initial, .. } = settings;
    let entries = group.names().iter().zip(initial.entries());
    let clock: BTreeMap<&str, u64> = entries.map(|(name, at)| (name.as_str(), *at)).collect();
    let clocks = BTreeMap::from([(group.name(settings.me).as_str(), clock)]);
    let config = json!({"profile": "framed", "nodes": group.names(), "clocks": clocks});
    let header = json!({"trace": "concord/1", "system": "causal", "config": config});
    format!("{header}\n")
}

/// Returns the line for a limit. Such lines have one length, and sort like their positions.
fn limit_line(Position { generation, bytes }: Position) -> String {
    format!("{LIMIT}{generation:020} {bytes:020}\n")
}

/// Returns whether a trace and its intent file are in a state that no kill leaves with files that end at `now`.
fn is_cut(path: &Path, settings: &Settings, now: Option<Position>) -> io::Result<bool> {
    let mut last_update = 0;
    let contents = trace_file::scan(path, &header(settings), &mut |at, line| {
        if line.starts_with(br#"{"op":"update""#) {
            last_update = at;
        }
    })?;
    let Contents::Lines { len } = contents else {
        return Ok(matches!(contents, Contents::Zeros));
    };
    let mut file = Vec::new();
    open_intent(&beside(path))?.read_to_end(&mut file)?;
    let Some(intent) = read_intent(&file) else {
        return Ok(false);
    };
    // An update need not be synced, and only its own intent shows whether the files have it.
    if intent.at > len || intent.at < last_update {
        return Ok(true);
    }
    let Some(now) = now else {
        return Ok(false);
    };
    // Only a start writes a checkpoint before its step is recorded.
    let lacks_last_step =
        intent.at == len && intent.op != "start" && intent.mark.generation < now.generation;
    let limit = file
        .split_inclusive(|byte| *byte == b'\n')
        .nth(2)
        .unwrap_or_default();
    let is_beyond_limit = limit.starts_with(LIMIT.as_bytes()) && limit < limit_line(now).as_bytes();
    Ok(lacks_last_step || is_beyond_limit)
}

fn beside(trace: &Path) -> PathBuf {
    let mut name = trace.as_os_str().to_owned();
    name.push(".intent");
    name.into()
}

/// Opens the intent file. It follows a symbolic link only to an intent, which the recovery needs.
fn open_intent(path: &Path) -> io::Result<File> {
    if path.is_symlink() && (!path.is_file() || read_intent(&fs::read(path)?).is_none()) {
        fs::remove_file(path)?;
    }
    trace_file::open(path)
}

fn read_intent(file: &[u8]) -> Option<Intent> {
    let end = file.iter().position(|byte| *byte == b'\n')?;
    let head = str::from_utf8(&file[..end]).ok()?;
    let (sum, len) = head.split_once(' ')?;
    let body = file[end + 1..].get(..len.parse().ok()?)?;
    let fits = u32::from_str_radix(sum, 16) == Ok(crc32fast::hash(body));
    serde_json::from_slice(body).ok().filter(|_| fits)
}

/// Encodes a value as JSON, with room for a line end. It is measured first, because a growing buffer would leave
/// several copies of a large mail in memory.
fn encode(value: &impl serde::Serialize) -> Vec<u8> {
    struct Length(usize);

    impl io::Write for Length {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0 += bytes.len();
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    const SERIALIZES: &str = "integers, strings and JSON values always serialize";
    let mut length = Length(0);
    serde_json::to_writer(&mut length, value).expect(SERIALIZES);
    let mut json = Vec::with_capacity(length.0 + 1);
    serde_json::to_writer(&mut json, value).expect(SERIALIZES);
    json
}

#[cfg(test)]
mod fuzz;
