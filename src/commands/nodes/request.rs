//! Reads and parses one request line, in memory that is proportional to its size.

use std::io::{self, BufRead, Read};

use concord_trace::{Args, Flaw, excerpt};
use serde_json::{Map, Value};

use super::serving::Failure;

/// The length up to which the buffer of a line grows by doubling.
const SHORT_LINE: usize = 256 << 10;

/// The memory of a parsed object with one member, in bytes: a node of a B-tree.
const OBJECT_BYTES: usize = 700;

/// The memory of an item of a list or a further member, in bytes. It includes the copies while a list grows.
const ITEM_BYTES: usize = 160;

/// The memory that the lists and objects of a request may take for each of its bytes. The line and the strings take the
/// rest of the tenfold bound. The densest useful request, a `put` of the shortest chunks, needs four.
const STRUCTURE_PER_BYTE: usize = 5;

/// The memory that the lists and objects of any request may take besides.
const FREE_STRUCTURE: usize = 1 << 20;

/// Returns the next line that is not blank. The rest of a line above `max_bytes` is skipped, not buffered.
pub(super) fn next_line(
    input: &mut dyn BufRead,
    max_bytes: usize,
) -> io::Result<Option<Result<Vec<u8>, Failure>>> {
    loop {
        let mut line = Vec::new();
        // Leaves room for CRLF.
        let mut capped = Read::take(&mut *input, max_bytes as u64 + 2);
        Read::take(&mut capped, SHORT_LINE as u64).read_until(b'\n', &mut line)?;
        if line.len() == SHORT_LINE && !line.ends_with(b"\n") {
            // Unused capacity takes no memory, whereas each doubling would leave a copy behind.
            line.reserve_exact(capped.limit() as usize);
            capped.read_until(b'\n', &mut line)?;
        }
        let is_complete = line.ends_with(b"\n");
        if !is_complete && line.len() > max_bytes {
            drop(line);
            input.skip_until(b'\n')?;
            let max = max_bytes >> 20;
            let message =
                format!("the request exceeds the maximum of {max} MiB; nothing was changed");
            return Ok(Some(Err(Failure::new("too_large", message))));
        }
        let is_blank = line.trim_ascii().is_empty();
        if !is_blank || !is_complete {
            return Ok((!is_blank).then_some(Ok(line)));
        }
    }
}

/// Parses a request line into its operation and arguments.
pub(super) fn parse(line: &[u8]) -> Result<(String, Map<String, Value>), Failure> {
    const TOO_DENSE: &str = "the request has too many short values, which would take more than ten times its size in \
        memory; divide it; nothing was changed";
    // A short line cannot exceed the bound, so a usual request is not measured.
    if line.len() > FREE_STRUCTURE / OBJECT_BYTES
        && Structure::of(line).bytes > FREE_STRUCTURE + STRUCTURE_PER_BYTE * line.len()
    {
        return Err(Failure::new("too_large", TOO_DENSE));
    }
    let mut request = match serde_json::from_slice(line) {
        Ok(value) if repeats_name(line, &value) => {
            return Err(Flaw::of_line("an object repeats a name").into());
        }
        Ok(Value::Object(request)) => request,
        Ok(_) => return Err(Flaw::of_line("expected a JSON object").into()),
        Err(error) => return Err(Flaw::of_line(format!("not JSON: {error}")).into()),
    };
    let Some(Value::String(op)) = request.remove("op") else {
        return Err(Flaw::of("op", "missing or not a string").into());
    };
    // No node has an operation whose name is too long to quote.
    if excerpt(&op) != op {
        return Err(Args::unknown_op(&op).into());
    }
    let args = request.remove("args");
    if let Some(field) = request.keys().next() {
        let message = "unknown, expected only op and args; arguments belong in args";
        return Err(Flaw::of(excerpt(field), message).into());
    }
    match args {
        Some(Value::Object(args)) => Ok((op, args)),
        None | Some(Value::Null) => Ok((op, Map::new())),
        Some(_) => Err(Flaw::of("args", "expected an object").into()),
    }
}

/// The lists and objects of a JSON text.
struct Structure {
    /// An upper bound for their memory, without the contents of strings.
    bytes: usize,
    /// The number of members of all objects.
    members: usize,
}

impl Structure {
    fn of(text: &[u8]) -> Self {
        let mut bytes = 0_usize;
        let mut members = 0;
        let mut is_quoted = false;
        let mut rest = text.iter();
        while let Some(byte) = rest.next() {
            match (byte, is_quoted) {
                (b'"', _) => is_quoted = !is_quoted,
                (b'\\', true) => _ = rest.next(),
                (b'{', false) => bytes = bytes.saturating_add(OBJECT_BYTES),
                (b'[' | b',', false) => bytes = bytes.saturating_add(ITEM_BYTES),
                (b':', false) => members += 1,
                _ => {}
            }
        }
        Self { bytes, members }
    }
}

/// Returns whether an object in `text` repeats a name, of which the parser has kept only the last value.
fn repeats_name(text: &[u8], parsed: &Value) -> bool {
    let kept = members(parsed);
    // Counting all colons is faster than finding those outside strings, and usually suffices.
    let colons: usize = text.iter().map(|byte| usize::from(*byte == b':')).sum();
    kept < colons && kept < Structure::of(text).members
}

/// Returns the number of members of all objects in a value.
fn members(value: &Value) -> usize {
    match value {
        Value::Object(object) => object.len() + object.values().map(members).sum::<usize>(),
        Value::Array(items) => items.iter().map(members).sum(),
        _ => 0,
    }
}

#[cfg(test)]
mod tests {
    use std::io::BufReader;

    use super::*;

    const MAX_BYTES: usize = 1 << 20;

    #[test]
    fn reader_returns_whole_lines_and_skips_blank_ones() {
        let long = [SHORT_LINE - 1, SHORT_LINE, MAX_BYTES].map(|len| "x".repeat(len));
        let text = format!("one\n\r\n  \n{}\nlast", long.join("\n"));
        let mut input = text.as_bytes();
        let mut read = Vec::new();
        while let Some(line) = next_line(&mut input, MAX_BYTES).expect("memory does not fail") {
            let line = line.ok().expect("none is too long");
            read.push(line.trim_ascii().len());
        }
        assert_eq!(read, [3, SHORT_LINE - 1, SHORT_LINE, MAX_BYTES, 4]);
    }

    #[test]
    fn oversized_line_is_rejected_without_buffering() {
        let long = io::repeat(b'x').take(2 * MAX_BYTES as u64);
        let mut input = BufReader::new(long.chain(&b"\nnext"[..]));
        let refused = next_line(&mut input, MAX_BYTES).expect("memory does not fail");
        assert!(matches!(refused, Some(Err(failure)) if failure.message.contains("1 MiB")));
        assert!(input.capacity() < MAX_BYTES);
        let next = next_line(&mut input, MAX_BYTES).expect("memory does not fail");
        assert!(matches!(next, Some(Ok(line)) if line == b"next"));
    }

    #[test]
    fn long_lists_are_refused_only_if_their_items_are_short() {
        let is_parsed = |item: &str| {
            let items = vec![item; 30_000].join(",");
            parse(format!(r#"{{"op":"put","args":{{"x":"\"\\","y":[{items}]}}}}"#).as_bytes())
                .is_ok()
        };
        let hex = |bytes| format!("\"{}\"", "00".repeat(bytes));
        let chunk = format!(
            r#"{{"address":{},"data":{},"stamp":{}}}"#,
            hex(32),
            hex(9),
            hex(97)
        );
        for item in [&hex(32), &chunk, &format!("\"\\\"{}\"", "{[,".repeat(20))] {
            assert!(is_parsed(item), "{item}");
        }
        for item in ["0", "\"\"", "[[0]]", r#"{"a":0}"#] {
            assert!(!is_parsed(item), "{item}");
        }
    }

    #[test]
    fn repeated_name_is_refused_at_any_depth() {
        for line in [
            r#"{"op":"read","op":"increment"}"#,
            r#"{"op":"increment","args":{"by":1,"b\u0079":7}}"#,
            r#"{"op":"put","args":{"chunks":[{"data":"00","data":"01"}]}}"#,
        ] {
            let refused = parse(line.as_bytes());
            assert!(matches!(refused, Err(failure) if failure.message.contains("repeats")));
        }
        assert!(parse(br#"{"op":"op","args":{"op":"\":","args":[{"op":1}]}}"#).is_ok());
    }

    #[test]
    fn fuzz_requests() {
        let sample = "{\"op\":\"increment\",\"args\":{\"key\":\"é\",\"by\":2}}\r\n";
        fuzzer::Fuzzer::new([sample]).run(
            |mut bytes| matches!(next_line(&mut bytes, MAX_BYTES), Ok(Some(Ok(line))) if parse(&line).is_ok()),
        );
    }
}
