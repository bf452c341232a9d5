//! Seeded fuzz tests of every reader.

use std::panic;

use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::{Outcome, format, outcome};

const JSON_LINES: &str = r#"{"a":-1.5e3,"b":[true,null,{"é":"\"\ud83d\ude00"}]}
{"a":12}
"#;
const JSON_ARRAY: &str = "[\n{\"a\":-1.5e3,\"b\":[true,null]},\r\n{\"é\":\"\\u00e9\"}\n]\n";
const TRACING: &str = r#"{"level":"INFO","fields":{"message":"m","v":"Some(A { b: [('x', \"é\\u{1}\")] })"},"spans":[{"k":"{1: B(2)}"}]}
{"level":"INFO","v":"(1, None)","span":{"name":"s"}}
"#;
const EDN: &str = r#"[#a.Op{:process 12, :type :ok, :value [nil 1.5M \a "é\"\ud83d\ude00"]} ; c
 #_ {:a 1}
 {:value #{#:n{:a (1N)} ##NaN}, [1] #inst "2020"}]
"#;
const OTLP: &str = r#"{"resourceSpans":[{"resource":{"attributes":[{"key":"host.name","value":{"stringValue":"é"}}]},"scopeSpans":[{"scope":{},"spans":[
{"traceId":"a","spanId":"b","startTimeUnixNano":"1","links":[{"spanId":"c"}],"events":[{"timeUnixNano":2}]},{"parentSpanId":"b"}]}]}]}
{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"body":{"kvlistValue":{"values":[{"key":"k","value":{"arrayValue":{"values":[{"intValue":"1"}]}}}]}}}],"scope":{"name":"s"}}]}]}
"#;
const ITF: &str = r##"{"#meta":{},"vars":["v"],"states":[{"v":{"#map":[[{"#tup":[1]},{"#set":[{"#bigint":"-12"}]}]]}},{"v":"é"}],"loop":10}
"##;
const JEPSEN: &str =
    "INFO jepsen.util - 1\t:invoke\t:cas\t[1 \"é\"]\n1\t:info\t:cas\t#{12}\ttimed out\n";
const LOGFMT: &str = "a=12 \"b c\"=\"é\\\"\\x1b\\U0001f600\" d\ne=\n";
const SHIVIZ: &str = "a {\"a\":1}\né\nb {\"a\":1,\"b\":12}\nsent\n";

/// A format, a valid log, and whether its records have a closing delimiter.
const SAMPLES: [(&str, &str, bool); 10] = [
    ("json", JSON_LINES, true),
    ("slog", JSON_LINES, true),
    ("json", JSON_ARRAY, true),
    ("tracing", TRACING, true),
    ("edn", EDN, true),
    ("otlp", OTLP, true),
    ("itf", ITF, true),
    ("jepsen", JEPSEN, false),
    ("logfmt", LOGFMT, false),
    (r"(?<host>\S*) (?<clock>{.*})\n(?<event>.*)", SHIVIZ, false),
];

#[test]
fn truncated_log_yields_a_prefix_without_error() {
    for (name, sample, is_delimited) in SAMPLES {
        let (format, whole) = (format(name), outcome(name, sample));
        assert!(whole.fields().as_array().unwrap().len() >= 2, "{name}");
        for length in 1..sample.len() {
            let kept = &sample.as_bytes()[..length];
            for zeros in [0, 5] {
                let cut = Outcome::of(&format, &[kept, &vec![0; zeros]].concat()[..]);
                let context = format!("{name}, {length} bytes and {zeros} zeros: {cut:?}");
                assert_eq!(cut.error, None, "{context}");
                // Without a delimiter, a shortened last value cannot be told from a complete one.
                let exact = cut.records.len().saturating_sub(usize::from(!is_delimited));
                assert!(
                    whole.records.starts_with(&cut.records[..exact]),
                    "{context}"
                );
                let is_at_line_end = kept.ends_with(b"\n") || sample.as_bytes()[length] == b'\n';
                let is_document = [JSON_ARRAY, EDN, ITF].contains(&sample);
                let is_within = if is_document {
                    length < sample.len() - 1
                } else {
                    !is_at_line_end
                };
                if zeros > 0 || is_delimited && is_within {
                    assert!(cut.torn.is_some(), "{context}");
                }
            }
        }
    }
}

fn mutate(log: &mut Vec<u8>, random: &mut ChaCha8Rng) {
    const TOKENS: &[u8] = b"[]{}()\"'\\#:,;=_-.0u \n\r\0\xc3\xff";
    let start = random.random_range(0..=log.len());
    let end = random.random_range(start..=log.len().min(start + 12));
    let replacement = match random.random_range(0..5) {
        0 => Vec::new(),
        1 => vec![random.random()],
        2 => log[start..end].repeat(random.random_range(2..200)),
        3 => {
            let donor = SAMPLES.choose(random).unwrap().1.as_bytes();
            let from = random.random_range(0..donor.len());
            donor[from..donor.len().min(from + 20)].to_vec()
        }
        _ => vec![*TOKENS.choose(random).unwrap()],
    };
    let end = if random.random() { start } else { end };
    log.splice(start..end, replacement);
}

#[test]
fn mutated_logs_end_with_a_result_and_never_panic() {
    for (name, sample, _) in SAMPLES {
        let (formats, mut intact) = ([format(name), format("auto")], 0);
        let seeds = fuzzer::sized(100, 1_000);
        for seed in 0..seeds {
            let mut random = ChaCha8Rng::seed_from_u64(seed);
            let mut log = sample.as_bytes().to_vec();
            for _ in 0..random.random_range(1..4) {
                mutate(&mut log, &mut random);
            }
            let read = || {
                formats
                    .each_ref()
                    .map(|format| Outcome::of(format, &log[..]))
            };
            let Ok([named, _]) = panic::catch_unwind(panic::AssertUnwindSafe(read)) else {
                panic!("{name}, seed {seed}: {}", log.escape_ascii());
            };
            intact += u64::from(named.error.is_none());
        }
        // Both the errors and the code behind the syntax checks are reached.
        // A regular expression skips most damage, so few mutations may all leave the log readable.
        let most = fuzzer::sized(seeds, seeds - 1);
        assert!((1..=most).contains(&intact), "{name}: {intact}");
    }
}
