//! Tests that a node without a library, which uses every field of version 1 of the node protocol, keeps working.
//!
//! The folder `protocol` has the node, scenarios with every key, and the fields of requests on which nodes may rely.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use serde_json::Value;

use super::{assert_ran, ran};
use crate::schemas::schema;
use crate::support::command;

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cli/foreign/protocol");

/// The node's variant, the arguments and the exit code of each command. Later ones read the files of earlier ones.
#[rustfmt::skip]
const COMMANDS: &[(&str, &str, i32)] = &[
    ("correct", "check --scenario scenario.toml --node-timeout 60 --allow vacuous:linearizable --allow no_concurrency", 0),
    ("keyed", "check --bound calls=1", 0),
    ("overcounts", "check --scenario scenario.toml --out found", 1),
    ("overcounts", "rerun found --scenario scenario.toml", 0),
    ("correct", "rerun found --scenario scenario.toml --expect holds", 0),
    ("error", "check --bound calls=1", 1),
    ("assertion", "check --bound calls=1", 1),
    ("needs_time", "check --bound calls=1 --method search", 2),
    ("unsupported", "check --bound calls=1 --method search", 2),
    ("correct", "check --scenario proved.toml --method pairs", 0),
    ("correct", "check --scenario proved.toml --method search", 0),
    ("overcounts", "check --scenario proved.toml --method pairs", 3),
    ("correct", "check --scenario causal.json --method search --allow vacuous:causal", 0),
    ("timed", "check --scenario timed.toml --method search --allow vacuous:eventual --allow vacuous:read_your_writes --allow vacuous:monotonic_reads", 0),
    ("connected", "check --scenario connected.toml --method search", 1),
    ("correct", "check --scenario scripted.toml --bound preemptions=0", 0),
    ("overcounts", "check --scenario scripted.toml --bound preemptions=0 --out scripted", 1),
    ("overcounts", "rerun scripted --scenario scripted.toml", 0),
    ("correct", "rerun scripted --scenario scripted.toml --expect holds", 0),
    ("correct", "simulate --scenario scenario.toml --walks 3", 3),
    ("overcounts", "simulate --scenario scenario.toml --walks 50", 1),
    ("live", "simulate --scenario walks.toml --walks 20 --depth 60", 3),
    ("live", "simulate node/crdt --scenario walks.toml --walks 50 --depth 60", 3),
    ("timed", "simulate --scenario timed.toml --walks 5", 3),
    ("connected", "simulate --scenario connected.toml --bound losses=0 --walks 2 --depth 30", 3),
    ("assertion", "simulate --scenario scenario.toml --walks 20 --keep-going --out walked", 1),
    ("assertion", "rerun walked --scenario scenario.toml", 0),
    ("error", "rerun walked --scenario scenario.toml --expect holds", 1),
];

/// Adds the path and the type of `value` and of its parts. The fields of an input are listed under its `type`.
fn add_fields(value: &Value, path: &str, fields: &mut BTreeSet<String>) {
    let is_users = [".body", ".reply", ".durable", ".state"].map(|name| path.ends_with(name));
    let kind = match value {
        _ if is_users.contains(&true) => "any",
        Value::Null => "null",
        Value::Bool(_) => "boolean",
        Value::Number(number) if number.is_f64() => "number",
        Value::Number(_) => "integer",
        Value::String(_) => "string",
        Value::Array(items) => {
            for item in items {
                match item["type"].as_str() {
                    Some(kind) if path == "request.inputs" => add_fields(item, kind, fields),
                    _ => add_fields(item, &format!("{path}[]"), fields),
                }
            }
            "array"
        }
        Value::Object(members) => {
            for (name, member) in members {
                add_fields(member, &format!("{path}.{name}"), fields);
            }
            "object"
        }
    };
    fields.insert(format!("{path}: {kind}"));
}

#[test]
#[ignore = "needs python3"]
fn node_of_protocol_version_1_keeps_its_verdicts_and_request_fields() {
    let folder = tempfile::tempdir().unwrap();
    for file in fs::read_dir(FOLDER).unwrap() {
        let file = file.unwrap();
        if file.path().is_file() {
            fs::copy(file.path(), folder.path().join(file.file_name())).unwrap();
        }
    }
    for (variant, arguments, code) in COMMANDS {
        let mut command = command(&Vec::from_iter(arguments.split(' ')));
        command.args(["--node", &format!("python3 node.py {variant}")]);
        println!("{variant}: {arguments}");
        assert_ran(&ran(command.current_dir(folder.path())), *code, &[]);
    }

    let requests = fs::read_to_string(folder.path().join("requests.jsonl")).unwrap();
    let schema = schema("concord.node/1");
    let mut fields = BTreeSet::new();
    for line in BTreeSet::from_iter(requests.lines()) {
        let request: Value = serde_json::from_str(line).unwrap();
        assert!(schema.is_valid(&request), "{line}");
        add_fields(&request, "request", &mut fields);
    }
    let promised = fs::read_to_string(Path::new(FOLDER).join("requests.txt")).unwrap();
    let missing = Vec::from_iter(promised.lines().filter(|field| !fields.contains(*field)));
    assert!(missing.is_empty(), "no request has {missing:?}");
}
