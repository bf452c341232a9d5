//! Reorders the members of the JSON objects in a trace.

use serde_json::{Value, json};

/// Returns the trace with each line's members in descending order and separated by spaces.
pub fn backwards(trace: &str) -> String {
    let lines = trace.lines().map(|line| {
        let line: Value = serde_json::from_str(line).expect("the trace is JSON");
        let members = line.as_object().expect("a line is an object").iter().rev();
        let members = members.map(|(name, value)| format!("{} : {value}", json!(name)));
        format!("{{ {} }}", members.collect::<Vec<_>>().join(" , "))
    });
    lines.collect::<Vec<_>>().join("\n")
}
