//! Mappings say what the records of a history mean.

use std::io::BufRead;

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::*;

use Conformance::{Conforms, Refused};

fn read(mapping: &str, text: &str) -> Result<History, LogError> {
    let source = Box::new(text.as_bytes()) as Box<dyn BufRead>;
    let sources = [("h".to_owned(), source)];
    History::from_mapped_sources(sources, &mapping.parse()?, &Limits::default())
}

fn report(mapping: &str, text: &str) -> Report {
    let history = read(mapping, text).unwrap();
    check(&history, history.infer_model().unwrap())
}

#[test]
fn mapping_names_fields_functions_outcomes_and_times() {
    let mapping = r#"
        node = "$who"
        key = "$request.path"
        [fields]
        f = "$type|functions"
        type = "$http|outcomes"
        call = "$at.0"
        return = "$?at.1"
        input = "$?request.body"
        output = "$?body"
        [tables]
        functions = { PUT = "write", GET = "read" }
        outcomes = { 200 = "ok", 404 = "ok", 400 = "fail", "*" = "info" }
    "#;
    let log = |last: &str| {
        format!(
            r#"{{"who":"a","type":"PUT","request":{{"path":"/x","body":1}},"http":200,"at":[0,1]}}
               {{"who":"a","type":"PUT","request":{{"path":"/x","body":2}},"http":400,"at":[2,3]}}
               {{"who":"b","type":"PUT","request":{{"path":"/x","body":3}},"http":504,"at":[2]}}
               {{"who":"c","type":"GET","request":{{"path":"/y"}},"http":404,"at":[4,5]}}
               {{"who":"c","type":"GET","request":{{"path":"/x"}},"at":[6,7],{last}}}
            "#
        )
    };
    for (last, expected) in [
        (r#""http":200,"body":1"#, Conforms),
        (r#""http":200,"body":3"#, Conforms),
        (r#""http":200,"body":2"#, Refused),
        (r#""http":404"#, Refused),
    ] {
        let report = report(mapping, &log(last));
        assert_eq!(report.verdict, expected, "{report}");
        assert_eq!((report.counts.failed, report.counts.unknown), (1, 1));
        assert!(
            expected == Refused || report.omissions.is_empty(),
            "{report}"
        );
    }
}

#[test]
fn fields_that_a_mapping_does_not_give_keep_their_meaning() {
    let mapping = r#"line = [{ when.f = "read-init", f = "read" }]"#;
    let log = |value: u8| {
        format!(
            "0 :invoke :write [7 1]\n0 :ok :write [7 1]\n:nemesis :info :start nil\n\
             0 :invoke :read-init [7 nil]\n0 :ok :read-init [7 {value}]\n"
        )
    };
    assert_eq!(report(mapping, &log(1)).verdict, Conforms);
    assert_eq!(report(mapping, &log(0)).verdict, Refused);
    let failed = r#"{"f":"write","value":1,"call":0,"return":1,"ok":false}"#;
    let error = read(mapping, failed).unwrap_err();
    assert!(error.why.contains("\"ok\" holds it"), "{error}");
}

#[test]
fn mapping_reads_text_with_a_pattern() {
    let mapping =
        r#"pattern = '(?<call>\d+)-(?<return>\d+) (?<process>\w+) (?<f>\w+) (?<value>\d+)'"#;
    for (value, expected) in [(5, Conforms), (6, Refused)] {
        let log = format!("1-2 a add 5\n3-4 b read {value}\n");
        assert_eq!(report(mapping, &log).verdict, expected);
    }
    let log = "f=write value=1e+06 call=0 return=1\nf=read value=1000000.0 call=2 return=3\n";
    report("format = 'logfmt'", log).assert_conforms();
    let mapping = &format!("{mapping}\nignore_text = '^#'");
    let commented = report(mapping, "1-2 a add 5\n# a comment\n3-4 b read 5\n");
    commented.assert_conforms();
    for unmatched in ["5-6 b read -7", "5-6 b read 5.5"] {
        let report = report(
            mapping,
            &format!("1-2 a add 5\n3-4 b read 5\n{unmatched}\n"),
        );
        assert_eq!(report.counts.omitted, 1, "{report}");
        assert!(
            report.omissions[0].message.contains("first at h, line 3"),
            "{report}"
        );
    }
}

#[test]
fn mapping_decides_between_argument_and_result() {
    let log = "0 :invoke :add nil\n0 :ok :add 1\n0 :invoke :add nil\n0 :ok :add 2\n0 :invoke :read nil\n0 :ok :read 2\n";
    for (field, expected) in [("output", Conforms), ("input", Refused)] {
        let mapping = format!("[[line]]\nwhen = {{ f = 'add', type = 'ok' }}\n{field} = '$value'");
        let report = report(&mapping, log);
        assert_eq!(report.verdict, expected, "{report}");
        assert!(report.notes.is_empty(), "{report}");
    }
}

#[test]
fn optional_field_that_no_record_has_is_an_omission() {
    let log = r#"{"f":"write","value":1,"call":0,"return":1}
                 {"f":"read","got":1,"call":2,"return":3}"#;
    let refused = report("line = [{ when.f = 'read', output = '$?gott' }]", log);
    assert!(refused.warnings[0].contains("`gott`"), "{refused}");
    // Every value is then null, so the read agrees with the write.
    let vacuous = report("fields.value = '$?gott'", log);
    assert_eq!(vacuous.verdict, Conformance::Inconclusive, "{vacuous}");
    assert_eq!(omitted(&vacuous), ["no_field:gott"], "{vacuous}");
}

#[test]
fn mistakes_in_a_mapping_are_named() {
    let log = r#"{"f":"read","value":1,"list":[1],"call":0,"return":1}"#;
    for (mapping, why) in [
        (
            "[[line]]\nkind = 'a'",
            "line 1: unknown field `kind` for a history",
        ),
        (
            "\n[fields]\nproces = '$p'",
            "line 2: unknown field `proces`",
        ),
        ("fields.ignore = true", "belongs in a [[line]]"),
        ("line = [{ ignore = false }]", "can only be true"),
        (
            "line = [{ each = '$list', f = 'read' }]",
            "can only have `when`",
        ),
        ("ignore_text = '('", "invalid `ignore_text`"),
        ("line = [{ scan.start = 0 }]", "`scan` needs"),
        (
            "line = [{ scan = { start = 0, entries = '$list', key = 'k', value = 'v' } }]",
            "expected the field `k`",
        ),
        (
            "line = [{ scan = { start = 2, entries = ['$list'], key = 0, value = 0 } }]",
            "within its range",
        ),
        (
            "line = [{ f = 'put', scan = { start = 0, entries = [], key = 0, value = 1 } }]",
            "a scan must be a `read`",
        ),
        ("clock = '$c'", "not for a history"),
        ("fields.f = '$f|names'", "needs [tables.names]"),
        (
            "fields.f = '$f|names'\ntables.names.a = 'b'",
            "h, line 1: `f` is \"read\"",
        ),
        ("fields.key = 'list'", "write \"$list\" for the field"),
        ("fields.call = 0", "needs a field of the record"),
        ("fields.key = '$k'", "write \"$?k\""),
        ("line = [{ each = '$value' }]", "expected a list"),
        ("line = [{ each = '$list' }]", "applies to the item 1"),
        ("line = [{ ignore = true }]", "no client operations"),
    ] {
        let error = read(mapping, log).unwrap_err().to_string();
        assert!(error.contains(why), "{mapping}: {error}");
    }
}

#[test]
fn error_lists_the_fields_and_suggests_a_mapping_that_works() {
    let log = r#"{"ClientId":1,"Method":"write","Input":1,"Call":0,"Return":1}
                 {"ClientId":2,"Method":"read","Output":1,"Call":2,"Return":3}"#;
    let error = History::parse("h", log.as_bytes()).unwrap_err();
    assert!(
        error.why.contains("Call, ClientId, Input, Method, Return"),
        "{error}"
    );
    let (_, mapping) = error.why.split_once(", as in ").unwrap();
    // Reading stops at the first record, which has no output.
    assert!(
        mapping.contains(r#"process = "$ClientId", f = "$Method""#),
        "{error}"
    );
    let history = read(&mapping.replace(" }", r#", output = "$?Output" }"#), log);
    check(&history.unwrap(), Model::Register).assert_conforms();
}

#[test]
fn transactions_are_referred_to_elle() {
    for log in [
        "0 :invoke :txn [[:r 1 nil] [:append 1 2]]\n0 :ok :txn [[:r 1 []] [:append 1 2]]\n",
        "0 :invoke :write [[:w 1 2]]\n0 :ok :write [[:w 1 2]]\n0 :invoke :read [[:r 1 nil]]\n0 :ok :read [[:r 1 2]]\n",
    ] {
        let history = History::parse("h", log.as_bytes()).unwrap();
        let inferred = history.infer_model();
        for model in [inferred, Ok(Model::Kv)] {
            let error = model.and_then(|model| history.check(model, &Limits::default()));
            assert!(error.unwrap_err().why.contains("use Elle"), "{log}");
        }
    }
}

/// Builds the records of etcd's robustness tests, one after another.
#[derive(Default)]
struct EtcdReport(Vec<String>);

impl EtcdReport {
    fn push(&mut self, input: Value, mut output: Value) {
        let call = 10 * self.0.len();
        if output["Error"].is_null() {
            output["Error"] = json!("");
        }
        let record = json!({"ClientId": call % 3, "Input": input, "Call": call, "Output": output, "Return": call + 5});
        self.0.push(format!("{record:#}\n"));
    }

    fn get(&mut self, key: &str, value: Option<&str>, revision: u64) {
        let range = json!({"Start": key, "End": "", "Limit": 0, "Revision": revision});
        let pair =
            |value| json!({"Key": key, "Value": {"Value": value, "Hash": 0}, "ModRevision": 2});
        let pairs = Vec::from_iter(value.map(pair));
        self.push(
            json!({"Type": "range", "Range": range, "Txn": null}),
            json!({"Range": {"KVs": pairs}, "Txn": null}),
        );
    }

    /// Adds a transaction whose branch of success has these operations, each with a key, a value and a lease.
    fn transaction(&mut self, operations: &[(&str, Option<&str>, u64)], output: Value) {
        let operation = |&(key, value, lease): &(&str, Option<&str>, u64)| match value {
            Some(value) => json!({
                "Type": "put-operation",
                "Put": {"Key": key, "Value": {"Value": value, "Hash": 0}, "LeaseID": lease},
                "Delete": {"Key": ""},
            }),
            None => {
                json!({"Type": "delete-operation", "Put": {"Key": "", "LeaseID": 0}, "Delete": {"Key": key}})
            }
        };
        let operations = Vec::from_iter(operations.iter().map(operation));
        let transaction = json!({"OperationsOnSuccess": operations, "OperationsOnFailure": null});
        self.push(
            json!({"Type": "txn", "Range": null, "Txn": transaction}),
            output,
        );
    }
}

#[test]
fn etcd_example_checks_every_kind_of_update() {
    let mapping = include_str!("../../../examples/etcd.toml");
    let success = || json!({"Txn": {"Failure": false}});
    for (key, value, expected) in [
        ("a", Some("1"), Conforms),
        ("a", None, Refused),
        ("a", Some("4"), Refused),
        ("b", None, Conforms),
        ("b", Some("2"), Refused),
        ("c", Some("3"), Conforms),
        ("c", Some("5"), Conforms),
        ("c", None, Refused),
        ("d", Some("6"), Conforms),
        ("d", None, Conforms),
    ] {
        let mut etcd = EtcdReport::default();
        etcd.transaction(&[("a", Some("1"), 0), ("b", Some("2"), 0)], success());
        etcd.transaction(&[("b", None, 0), ("c", Some("3"), 0)], success());
        etcd.transaction(&[("a", Some("4"), 0)], json!({"Txn": {"Failure": true}}));
        etcd.transaction(
            &[("c", Some("5"), 0)],
            json!({"Txn": null, "Error": "timeout"}),
        );
        etcd.transaction(&[("d", Some("6"), 9)], success());
        etcd.push(
            json!({"Type": "leaseRevoke", "Range": null, "Txn": null}),
            json!({}),
        );
        etcd.get("a", None, 1);
        etcd.get("a", Some("1"), 0);
        etcd.get(key, value, 0);
        let report = report(mapping, &etcd.0.concat());
        assert_eq!(report.verdict, expected, "{key}: {report}");
        assert!(
            expected == Refused || report.omissions.is_empty(),
            "{report}"
        );
    }
}

#[test]
fn etcd_example_checks_the_values_and_the_omissions_of_scans() {
    let mapping = include_str!("../../../examples/etcd.toml");
    let success = || json!({"Txn": {"Failure": false}});
    for (options, entries, expected) in [
        (json!({}), "b=2 d=1", Conforms),
        (json!({}), "b=1 d=1", Refused),
        (json!({}), "b=2 c=1 d=1", Refused),
        (json!({}), "b=2", Refused),
        (json!({}), "", Refused),
        (json!({"Limit": 1}), "b=2", Conforms),
        (json!({"Limit": 1}), "d=1", Refused),
        (json!({"Limit": 2}), "b=2", Refused),
        (json!({"Start": "c", "End": "d"}), "", Conforms),
        (json!({"Start": "c", "Limit": 1}), "", Refused),
        (json!({"End": "b"}), "", Conforms),
        (json!({"End": "\0"}), "b=2 d=1 e=1", Conforms),
        (json!({"End": "\0"}), "b=2 d=1", Refused),
        (json!({"Revision": 2}), "b=1 c=1 d=1", Conforms),
        (json!({"KeysOnly": true}), "b= d=", Conforms),
    ] {
        let mut etcd = EtcdReport::default();
        etcd.get("a", None, 0);
        etcd.transaction(
            &["a", "b", "c", "d", "e"].map(|key| (key, Some("1"), 0)),
            success(),
        );
        etcd.transaction(&[("b", Some("2"), 0), ("c", None, 0)], success());
        etcd.get("a", Some("1"), 0);
        let mut input = json!({"Type": "range", "Range": {"Start": "b", "End": "e", "Limit": 0, "Revision": 0}});
        etcd.push(input.clone(), json!({"Range": null, "Error": "timeout"}));
        for (name, value) in options.as_object().unwrap() {
            input["Range"][name] = value.clone();
        }
        let pairs = entries.split(' ').filter_map(|entry| entry.split_once('='));
        let pairs =
            pairs.map(|(key, value)| json!({"Key": key, "Value": {"Value": value, "Hash": 0}}));
        etcd.push(input, json!({"Range": {"KVs": Vec::from_iter(pairs)}}));
        let report = report(mapping, &etcd.0.concat());
        assert_eq!(report.verdict, expected, "{options} {entries}: {report}");
        assert!(report.omissions.is_empty(), "{report}");
    }
}

#[test]
fn etcd_example_rejects_a_scan_with_more_entries_than_its_limit() {
    let mapping = include_str!("../../../examples/etcd.toml");
    for end in ["c", "\0"] {
        let range = json!({"Start": "a", "End": end, "Limit": 1, "Revision": 0});
        let entries = ["a", "b"].map(|key| json!({"Key": key, "Value": "1"}));
        let mut etcd = EtcdReport::default();
        etcd.push(
            json!({"Type": "range", "Range": range}),
            json!({"Range": {"KVs": entries}}),
        );
        let error = read(mapping, &etcd.0.concat()).unwrap_err().to_string();
        assert!(
            error.contains("2, expected at most its limit of 1"),
            "{error}"
        );
    }
}

#[test]
fn scan_has_the_verdict_of_a_read_of_every_key() {
    let mapping = "line = [{ when.f = 'scan', f = 'get', scan = { start = 0, entries = '$found', key = 0, value = 1 } }]";
    let cases = sized(200, 1_000);
    let mut refused = 0;
    for seed in 0..cases {
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        let mut store = [None; 3];
        let mut scans = Vec::new();
        let mut reads = Vec::new();
        for step in 4..16 {
            // An interval may miss the step at which its operation takes effect.
            let call = step + 1 - random.random_range(0..5);
            let end = call + random.random_range(1..5);
            let mut record =
                json!({"process": step, "f": "get", "type": "ok", "call": call, "return": end});
            if step % 2 == 0 {
                for (key, value) in store.iter().enumerate() {
                    let mut read = record.clone();
                    read["key"] = json!(key);
                    read["value"] = json!(value);
                    reads.push(read);
                }
                let found = store
                    .iter()
                    .enumerate()
                    .filter(|(_, value)| value.is_some());
                record["f"] = json!("scan");
                record["found"] = json!(Vec::from_iter(found));
            } else {
                let key = random.random_range(0..store.len());
                let value = store[key].is_none().then_some(step);
                // Some updates are lost.
                if random.random_bool(0.9) {
                    store[key] = value;
                }
                record["f"] = json!("put");
                record["key"] = json!(key);
                record["value"] = json!(value);
                record["type"] = json!(if random.random_bool(0.2) {
                    "info"
                } else {
                    "ok"
                });
                reads.push(record.clone());
            }
            scans.push(record);
        }
        let [found, expected] =
            [scans, reads].map(|records| report(mapping, &json!(records).to_string()));
        assert_eq!(
            found.verdict, expected.verdict,
            "seed {seed}: {found}{expected}"
        );
        refused += u64::from(found.verdict == Refused);
    }
    assert!((cases / 10..cases * 9 / 10).contains(&refused), "{refused}");
}
