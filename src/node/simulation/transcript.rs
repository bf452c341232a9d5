//! Keeps the outputs of an execution, to show the first one that differs when a walk is repeated.
//!
//! Few transcripts are ever read, so a step only copies texts that exist anyway into one buffer, and formats as little as
//! it can. A step is `\x01STEP\tNODE`, followed by `\0SUBJECT\tVALUE` for each output.

use std::fmt::Write as _;

use concord_checker::cluster::letter;
use concord_search::simulator::{Log, NONDETERMINISM};

use super::Plan;
use crate::audit::sources::{common_prefix, likely_source};
use crate::connections::Command;
use crate::json::excerpt;
use crate::step::{Answer, Failure};

/// The size at which a transcript ends. With a view that grows, it would otherwise be quadratic in the number of steps.
const MAX_BYTES: usize = 4 << 20;
/// The number of bytes of a long value that are shown before its first difference.
const CONTEXT_BYTES: usize = 60;

const FAILURE: &str = "the exception or failed assertion";
const MESSAGES: &str = "the messages to ";
const WRITES: &str = "the data on connection ";

/// Adds the outputs of a node's step.
pub(super) fn append(transcript: &mut String, step: u32, node: u8, answer: &Answer) {
    if transcript.len() >= MAX_BYTES {
        return;
    }
    _ = write!(transcript, "\x01{step}\t");
    transcript.push(letter(node));
    if let Some(Failure::Error(text) | Failure::Assertion(text)) = &answer.failure {
        // The text must not contain a separator.
        let text = text.trim_end().replace(['\0', '\x01'], " ");
        transcript.extend(["\0", FAILURE, "\t", &text]);
    }
    if let Some(place) = &answer.crashed {
        transcript.extend(["\0the crash\t", place]);
    }
    if let Some(view) = &answer.status.view {
        transcript.extend(["\0the view\t", view.text()]);
    }
    for (to, body) in &answer.sends {
        transcript.extend(["\0", MESSAGES]);
        transcript.push(letter(*to));
        transcript.extend(["\t", body.text()]);
    }
    for command in &answer.commands {
        _ = match command {
            Command::Write { connection, body } => {
                write!(transcript, "\0{WRITES}{}\t{body:?}", connection.0)
            }
            _ => write!(transcript, "\0the commands for connections\t{command:?}"),
        };
    }
    for (id, body) in answer.replies.iter().flatten() {
        _ = write!(transcript, "\0the reply to call id {id}\t{body:?}");
    }
    for timer in &answer.status.timers {
        transcript.extend(["\0the timers\t", timer.name.as_deref().unwrap_or("timer")]);
        if let Some(duration) = timer.duration {
            _ = write!(transcript, " after {duration:?}");
        }
    }
    if let Some(durable) = &answer.status.durable {
        transcript.extend(["\0the durable value\t", durable.text()]);
    }
}

/// One output of a step.
struct Entry<'a> {
    node: &'a str,
    subject: &'a str,
    value: &'a str,
}

/// Describes the first output of a step that differs between a walk and its repetition, with its likely source.
pub(super) fn explain(plan: &Plan, logs: [&Log; 2], step: usize) -> Option<String> {
    let runs = logs.map(|log| entries(&log.transcript, step));
    // The step was not enabled in the repetition, or lies beyond the end of a transcript.
    if runs.iter().any(Vec::is_empty) {
        return None;
    }
    // A step that fails has no other outputs, so all of them would differ.
    let failures = runs.iter().flatten().filter(|it| it.subject == FAILURE);
    for Entry { node, subject, .. } in failures.chain(runs.iter().flatten()) {
        let is_messages = subject.starts_with(MESSAGES);
        let values = runs.each_ref().map(|run| {
            let alike = run
                .iter()
                .filter(|it| it.node == *node && it.subject == *subject);
            let mut values: Vec<_> = alike.map(|it| it.value).collect();
            // No node can observe the order of sends on an unordered network.
            if is_messages && !plan.scenario.is_fifo() {
                values.sort_unstable();
            }
            values
        });
        if values[0] == values[1] {
            continue;
        }
        let texts = values.each_ref().map(|values| values.join(", "));
        let source = likely_source(&texts[0], &texts[1]);
        let source = source.map_or(NONDETERMINISM.to_owned(), |it| {
            format!("likely source: {it}")
        });
        let has_bodies = is_messages || subject.starts_with(WRITES);
        let described = has_bodies.then(|| values.map(|values| describe(plan, &values)));
        // A description may leave out the part that differs.
        let [first, again] = described
            .filter(|[first, again]| first != again)
            .unwrap_or(texts);
        let start = common_prefix(&first, &again).saturating_sub(CONTEXT_BYTES);
        return Some(format!(
            "first difference, at {node}: {subject}\n    in the walk: {}\n    repeated:    {}\n  {source}",
            shown(&first, start),
            shown(&again, start)
        ));
    }
    None
}

fn entries(transcript: &str, step: usize) -> Vec<Entry<'_>> {
    let prefix = format!("{step}\t");
    let mut entries = Vec::new();
    for text in transcript
        .split('\x01')
        .filter_map(|it| it.strip_prefix(&prefix))
    {
        let mut parts = text.split('\0');
        let node = parts.next().unwrap_or_default();
        for (subject, value) in parts.filter_map(|it| it.split_once('\t')) {
            entries.push(Entry {
                node,
                subject,
                value,
            });
        }
    }
    entries
}

fn describe(plan: &Plan, messages: &[&str]) -> String {
    let bodies = messages.iter().flat_map(|text| serde_json::from_str(text));
    let texts: Vec<_> = bodies.map(|body| plan.table.describe(&body)).collect();
    texts.join(", ")
}

/// Returns an excerpt of a value that begins near the byte `start`.
fn shown(value: &str, start: usize) -> String {
    match (0..=start).rfind(|start| value.is_char_boundary(*start)) {
        _ if value.is_empty() => "(none)".to_owned(),
        Some(start @ 1..) => format!("…{}", excerpt(&value[start..])),
        _ => excerpt(value),
    }
}
