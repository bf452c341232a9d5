//! Records the trace of one node across crashes (spec 11).
//!
//! Guarantee: after the process dies and restarts, the trace conforms to the reference. It contains every operation
//! that had an effect, with the bytes that survived. The other members are idle in it, because transfers are recorded
//! as bytes. A power loss may leave a trace that lacks steps, which a replica sets aside.
//!
//! Beside the trace, `<trace>.intent` records the operation that began last, and the lengths of the node's files at
//! that time. The step is appended when the operation is done, before its result is revealed. A last line has the
//! *limit*: the furthest position that a replica's files can reach before the next operation begins. Files beyond it
//! show that steps were lost together with their intents.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::num::NonZeroU64;
use std::path::{Path, PathBuf};

use concord_systems::causal::{CrashPoint, Settings};
use concord_systems::replay::Answer;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::directory::remove_link;
use super::error::StoreError;
use crate::integrity::Event;
use crate::trace_file::{self, Contents, after_last_line, has_header};

/// The start of the last line of an intent file. Earlier releases neither write nor read that line.
const LIMIT: &str = "limit ";

/// A position in a directory's files. Within one generation, later writes come after it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, serde::Serialize, serde::Deserialize)]
pub struct Mark {
    /// The number of the current checkpoint.
    pub generation: u64,
    /// Length of the send log.
    pub send: u64,
    /// Length of the receive log.
    pub receive: u64,
    /// Length of the journal.
    pub journal: u64,
}

/// A summary of the writes found after a [`Mark`], made by an operation that a crash may have interrupted.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Since {
    /// Bytes appended to the send log.
    pub sent: u64,
    /// Whether the bytes in `sent` are one or more complete frames.
    pub sent_whole: bool,
    /// Bytes appended to the receive log.
    pub received: u64,
    /// The number of delivered or submitted messages that were applied to the state record after the mark.
    pub delivered: u64,
    /// The number of peer acknowledgements that were saved after the mark.
    pub cursors: u64,
    /// Whether log entries were removed after the last change of the state record.
    pub removed: bool,
}

/// Writes the trace of a node.
#[derive(Debug)]
pub struct Recorder {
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
pub struct Past {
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
    /// The lengths of the node's files before the operation.
    mark: Mark,
    /// For a recovery, the number of torn bytes that it removes from both logs. Kept in case it is interrupted.
    #[serde(default)]
    discarded: u64,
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
    pub(super) fn set_aside_if_cut(
        path: &Path,
        settings: &Settings,
        now: Option<Mark>,
        report: &mut dyn FnMut(Event<'_>),
    ) -> Result<(), StoreError> {
        let failed =
            |source| StoreError::unchanged(path.display().to_string(), "continued", source);
        if is_cut(path, settings, now).map_err(failed)? {
            trace_file::set_aside(path, report).map_err(failed)?;
        }
        Ok(())
    }

    /// Opens or creates a node's trace. A torn last line is removed.
    ///
    /// # Errors
    /// If the file cannot be used, or is not a trace of this group.
    pub fn open(path: &Path, settings: &Settings) -> Result<(Self, Past), StoreError> {
        let failed = |source| StoreError::unchanged(path.display().to_string(), "opened", source);
        let mut recorder = Self {
            node: settings.group.name(settings.me).to_string(),
            path: path.to_owned(),
            trace: open(path).map_err(failed)?,
            intent: open_intent(&beside(path)).map_err(failed)?,
            len: 0,
            limit_at: 0,
            running: None,
        };
        let last = recorder.resume(&header(settings))?;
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
    pub fn begin(&mut self, op: &str, args: Value, mark: Mark) -> Result<(), StoreError> {
        self.announce(op, args, mark, 0)
    }

    /// Records that the replica's files are about to reach this generation and length of the journal.
    pub(super) fn raise_limit(&mut self, generation: u64, journal: u64) -> Result<(), StoreError> {
        let written = self.intent.seek(SeekFrom::Start(self.limit_at));
        let written = written.and_then(|_| {
            self.intent
                .write_all(limit_line(generation, journal).as_bytes())
        });
        written.map_err(|source| self.unwritten(&self.intent_path(), source))
    }

    /// Records the result of the running operation. Call it before revealing the result.
    ///
    /// # Errors
    /// If the write fails. The result must then not be revealed.
    ///
    /// # Panics
    /// If no operation is running.
    pub fn end(&mut self, answer: &Answer) -> Result<(), StoreError> {
        let intent = self
            .running
            .take()
            .expect("the caller has begun an operation or a recovery");
        self.append(&intent.op, &intent.args, answer)
    }

    /// Records the result of the previous run's last operation.
    pub(super) fn finish(&mut self, past: &mut Past, answer: &Answer) -> Result<(), StoreError> {
        if let Some(intent) = &past.intent {
            self.append(&intent.op, &intent.args, answer)?;
            past.last = Some(intent.op.clone());
            past.is_open = false;
        }
        Ok(())
    }

    /// Records a read-only query. Adds `node` to its arguments.
    ///
    /// # Errors
    /// If the write fails.
    pub fn note(&mut self, op: &str, mut args: Value, answer: &Answer) -> Result<(), StoreError> {
        args["node"] = Value::from(self.node.as_str());
        self.append(op, &args, answer)
    }

    /// Records how the previous run ended, and that recovery begins. `found` describes the node's directory. Returns
    /// the number of bytes that recovery discards, or `None` if the node never ran before.
    ///
    /// # Errors
    /// If the trace does not match the files, or a write fails.
    pub fn begin_recovery(
        &mut self,
        past: &Past,
        found: Found,
        mark: Mark,
    ) -> Result<Option<u64>, StoreError> {
        if past.last.is_none() && past.intent.is_none() {
            return match found {
                Found::New => Ok(None),
                Found::Unused => self.recover_from(CrashPoint::Idle, None, 0, mark).map(Some),
                Found::Used { .. } => {
                    let expected = "the steps that produced the node's current state";
                    Err(self.damaged(self.len, "no step", expected))
                }
            };
        }
        let (since, tails) = match found {
            Found::Used { since, tails } => (since, tails),
            Found::Unused => (Some(Since::default()), 0),
            Found::New => return self.recover_from_nothing(past, mark).map(Some),
        };
        let interrupted = past.intent.as_ref().filter(|_| past.is_open);
        match (past.is_down(), interrupted) {
            (true, Some(intent)) if intent.op == "recover" => {
                self.recover(intent.discarded, mark).map(Some)
            }
            (true, _) => self.recover(tails, mark).map(Some),
            (_, None) => self
                .recover_from(CrashPoint::Idle, None, tails, mark)
                .map(Some),
            (_, Some(intent)) => {
                let since = since.ok_or_else(|| {
                    let expected = format!("a step for the completed operation {}", intent.op);
                    self.damaged(self.len, "the end of the trace", &expected)
                })?;
                let point = crash_point(intent, since);
                self.recover_from(point, Some(intent), tails, mark)
                    .map(Some)
            }
        }
    }
}

/// The state in which a node's directory was found.
#[derive(Clone, Copy, Debug)]
pub enum Found {
    /// The directory had no files.
    New,
    /// The directory holds the group's initial state.
    Unused,
    Used {
        /// The writes of the last operation, or `None` if a checkpoint was written after it began.
        since: Option<Since>,
        /// The total number of bytes in incomplete records at the ends of both logs.
        tails: u64,
    },
}

impl Past {
    fn is_down(&self) -> bool {
        let last = self.last.as_deref();
        matches!(last, Some("crash" | "shutdown" | "lose_data" | "restore"))
    }

    /// Returns whether the trace is consistent with a replica's files that end at `mark`. It is not if no intent
    /// shows that, or if the files lack a write that it records.
    pub(super) fn leads_to(&self, mark: Mark) -> bool {
        let Some(intent) = &self.intent else {
            return false;
        };
        let is_write = !["start", "recover", "shutdown"].contains(&intent.op.as_str());
        let end = intent.mark.journal + u64::from(is_write && !self.is_open);
        (intent.mark.generation, end) <= (mark.generation, mark.journal)
    }

    /// Returns whether the last operation replaced all files and completed, but its step was not recorded.
    pub(super) fn replaced_all(&self, found: Found) -> bool {
        let replaces =
            |intent: &Intent| ["take_over", "join", "start"].contains(&intent.op.as_str());
        self.is_open
            && self.intent.as_ref().is_some_and(replaces)
            && matches!(found, Found::Used { since: None, .. })
    }

    /// Returns the file positions at which the last operation began, or `None` if its step is in the trace.
    pub fn mark(&self) -> Option<Mark> {
        let intent = self.intent.as_ref().filter(|_| self.is_open);
        intent.map(|intent| intent.mark)
    }
}

impl Recorder {
    /// Removes a torn last line, writes the header if the trace is empty, and returns the last step's operation.
    fn resume(&mut self, header: &str) -> Result<Option<String>, StoreError> {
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

    fn recover_from(
        &mut self,
        point: CrashPoint,
        during: Option<&Intent>,
        tails: u64,
        mark: Mark,
    ) -> Result<u64, StoreError> {
        let mut args = json!({"node": self.node, "point": point.name()});
        match point {
            CrashPoint::SendTorn { bytes } | CrashPoint::ReceiveTorn { bytes } => {
                args["bytes"] = bytes.into();
            }
            CrashPoint::ApplyBeforeState { nth } | CrashPoint::ApplyAfterState { nth } => {
                args["nth"] = nth.get().into();
            }
            _ => {}
        }
        if let Some(intent) = during.filter(|_| point != CrashPoint::Idle) {
            args["during"] = json!({"op": intent.op, "args": intent.args});
        }
        self.append("crash", &args, &Answer::Returns(Value::Null))?;
        self.recover(tails, mark)
    }

    /// Records the recovery of a node that lost its directory but kept its trace.
    fn recover_from_nothing(&mut self, past: &Past, mark: Mark) -> Result<u64, StoreError> {
        self.replace_disk(past, "lose_data", json!({"node": self.node}))?;
        self.recover(0, mark)
    }

    /// Records that the directory was restored from a backup. `checkpoint` is the restored store in hexadecimal.
    pub(super) fn restore(&mut self, past: &mut Past, checkpoint: &str) -> Result<(), StoreError> {
        let args = json!({"node": self.node, "checkpoint": checkpoint});
        self.replace_disk(past, "restore", args)?;
        (past.last, past.is_open) = (Some("restore".to_owned()), false);
        Ok(())
    }

    fn replace_disk(&mut self, past: &Past, op: &str, args: Value) -> Result<(), StoreError> {
        let nothing = Answer::Returns(Value::Null);
        if !past.is_down() {
            let args = json!({"node": self.node, "point": CrashPoint::Idle.name()});
            self.append("crash", &args, &nothing)?;
        }
        self.append(op, &args, &nothing)
    }

    fn recover(&mut self, discarded: u64, mark: Mark) -> Result<u64, StoreError> {
        self.announce("recover", json!({}), mark, discarded)?;
        Ok(discarded)
    }

    fn announce(
        &mut self,
        op: &str,
        mut args: Value,
        mark: Mark,
        discarded: u64,
    ) -> Result<(), StoreError> {
        args["node"] = Value::from(self.node.as_str());
        let intent = Intent {
            at: self.len,
            op: op.to_owned(),
            args,
            mark,
            discarded,
        };
        let body = serde_json::to_vec(&intent)
            .expect("integers, strings and JSON values always serialize");
        let head = format!("{:08x} {}\n", crc32fast::hash(&body), body.len());
        let limit = limit_line(mark.generation, mark.journal);
        let line = [head.as_bytes(), &body, b"\n", limit.as_bytes()].concat();
        self.limit_at = (line.len() - limit.len()) as u64;
        let written = self.intent.rewind();
        let written = written.and_then(|()| self.intent.write_all(&line));
        written.map_err(|source| self.unwritten(&self.intent_path(), source))?;
        self.running = Some(intent);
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
        let mut line = serde_json::to_vec(&step).expect("strings and JSON values always serialize");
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
fn limit_line(generation: u64, journal: u64) -> String {
    format!("{LIMIT}{generation:020} {journal:020}\n")
}

/// Returns whether a trace and its intent file are in a state that no kill leaves with files that end at `now`.
fn is_cut(path: &Path, settings: &Settings, now: Option<Mark>) -> io::Result<bool> {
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
    let is_beyond_limit = limit.starts_with(LIMIT.as_bytes())
        && limit < limit_line(now.generation, now.journal).as_bytes();
    Ok(lacks_last_step || is_beyond_limit)
}

fn beside(trace: &Path) -> PathBuf {
    let mut name = trace.as_os_str().to_owned();
    name.push(".intent");
    name.into()
}

fn open(path: &Path) -> io::Result<File> {
    let mut options = File::options();
    options.read(true).write(true).create(true).truncate(false);
    options.open(path)
}

/// Opens the intent file. It follows a symbolic link only to an intent, which the recovery needs.
fn open_intent(path: &Path) -> io::Result<File> {
    if !path.is_file() || read_intent(&fs::read(path)?).is_none() {
        remove_link(path)?;
    }
    open(path)
}

fn read_intent(file: &[u8]) -> Option<Intent> {
    let end = file.iter().position(|byte| *byte == b'\n')?;
    let head = str::from_utf8(&file[..end]).ok()?;
    let (sum, len) = head.split_once(' ')?;
    let body = file[end + 1..].get(..len.parse().ok()?)?;
    let fits = u32::from_str_radix(sum, 16) == Ok(crc32fast::hash(body));
    serde_json::from_slice(body).ok().filter(|_| fits)
}

/// Infers an interrupted operation's crash point from the writes that it left (spec 6.5). With none, the operation did
/// not happen; with all, it crashed at its last point.
fn crash_point(intent: &Intent, since: Since) -> CrashPoint {
    let nth = |nth| NonZeroU64::new(nth).unwrap_or(NonZeroU64::MIN);
    match intent.op.as_str() {
        "update" if since.received > 0 => CrashPoint::ReceiveAfterLog,
        "receive" => match since.received {
            0 => CrashPoint::Idle,
            bytes if bytes >= wire_len(&intent.args) => CrashPoint::ReceiveAfterLog,
            bytes => CrashPoint::ReceiveTorn { bytes },
        },
        "apply_ready" => match since.delivered {
            _ if since.removed => CrashPoint::ApplyBeforeState {
                nth: nth(since.delivered + 1),
            },
            0 => CrashPoint::Idle,
            delivered => CrashPoint::ApplyAfterState {
                nth: nth(delivered),
            },
        },
        "ack" if since.cursors > 0 => CrashPoint::AckBeforeTruncate,
        "create" | "delete" | "append" | "expunge" | "store" | "send" => match since.sent {
            0 => CrashPoint::Idle,
            _ if since.delivered > 0 => CrashPoint::SendAfterState,
            _ if since.sent_whole => CrashPoint::SendAfterLog,
            bytes => CrashPoint::SendTorn { bytes },
        },
        _ => CrashPoint::Idle,
    }
}

/// Returns the number of bytes transferred, given the trace arguments of a `receive` step.
fn wire_len(args: &Value) -> u64 {
    args["wire"].as_str().map_or(0, |hex| hex.len() as u64 / 2)
}

#[cfg(test)]
mod fuzz;
