//! The chain of causes on the page of `history --html`.

use std::fs;

use serde_json::{Value, json};

#[cfg(target_os = "linux")]
use crate::chromium::Page;
use crate::validate::Folder;

/// A process, a function, a key, and the argument or the result.
type Call = (Value, &'static str, Value, Value);

fn call(
    process: impl Into<Value>,
    function: &'static str,
    key: impl Into<Value>,
    value: impl Into<Value>,
) -> Call {
    (process.into(), function, key.into(), value.into())
}

/// Writes the page of a history that is not causally consistent to `page.html`, and returns the violation.
fn refuse(calls: &[Call]) -> (Folder, Value) {
    let lines = calls
        .iter()
        .enumerate()
        .map(|(index, (process, function, key, value))| {
            let field = if function.ends_with("read") {
                "output"
            } else {
                "input"
            };
            let record = json!({
                "process": process, "f": function, "key": key, field: value,
                "call": 2 * index, "return": 2 * index + 1,
            });
            format!("{record}\n")
        });
    let folder = Folder::with(&[("h", String::from_iter(lines).as_bytes())]);
    let flags = "--consistency causal --only-marked-final --format json --html ~/page.html";
    let ran = folder.toys(&format!("history --model kv ~/h {flags}"));
    assert_eq!(ran.code, 1, "{ran:?}");
    (folder, ran.document()["runs"][0]["violation"].take())
}

/// Returns a history in which each process reads the key of the previous one and writes its own. The last one misses the
/// first write.
fn relay(processes: usize) -> Vec<Call> {
    let mut calls = vec![call(0, "write", 0, 1)];
    for process in 1..processes {
        calls.push(call(process, "read", process - 1, 1));
        calls.push(call(process, "write", process, 1));
    }
    calls.push(call(processes - 1, "read", 0, ()));
    calls
}

fn page(folder: &Folder) -> String {
    fs::read_to_string(folder.expand("~/page.html")).unwrap()
}

#[test]
fn long_chain_keeps_both_ends() {
    let (folder, violation) = refuse(&relay(100));
    let links = violation["chain"].as_array().unwrap().len();
    let page = page(&folder);
    assert!(page.len() < 80_000, "{} bytes", page.len());
    for text in [
        r#"<li value="1">"#.to_owned(),
        ">1</text>".to_owned(),
        format!(r#"<li value="{links}">"#),
        format!(">{links}</text>"),
        format!("{} links omitted", links - 100),
    ] {
        assert!(page.contains(&text), "{text}");
    }
}

/// Returns, for each arrow, the lines of the operations whose bars its tail and its head touch.
#[cfg(target_os = "linux")]
const ENDS: &str =
    "[...document.querySelectorAll('.arrows g:not(.number)')].map(arrow => ['circle', '.head'].map(part => {
    const end = arrow.querySelector(part).getBoundingClientRect();
    const bars = [...document.querySelectorAll('.lanes .bar')].filter(bar => {
        const { left, right, top, bottom } = bar.getBoundingClientRect();
        return left < end.left && end.right < right && top - 1 < end.bottom && end.top < bottom + 1;
    });
    return bars.map(bar => Number(bar.title.match(/line (\\d+)$/)[1]));
}))";

#[test]
#[ignore = "needs chromium"]
#[cfg(target_os = "linux")]
fn arrows_join_the_bars_of_their_links() {
    let markup = "</svg><b id=x>\u{202e}漢字";
    let backward = [
        call("a", "write", markup, 1),
        call(markup, "write", markup, markup),
        call("a", "read", markup, markup),
        call(markup, "read", markup, 1),
    ];
    let lost = [call(0, "write", 0, 1), call(1, "final-read", 0, ())];
    let mut page = Page::open();
    for calls in [&relay(12)[..], &backward, &lost] {
        let (folder, violation) = refuse(calls);
        page.go(&folder.expand("file://~/page.html"), true);
        page.wait(&format!("location.href.includes({:?})", folder.expand("~")));
        let line = |index: &Value| {
            &violation["operations"][index.as_u64().unwrap() as usize]["invoked"]["line"]
        };
        let links = violation["chain"].as_array().unwrap();
        let ends = links
            .iter()
            .map(|link| json!([[line(&link["from"])], [line(&link["to"])]]));
        assert!(!links.is_empty(), "{violation}");
        assert_eq!(page.value(ENDS), Value::from_iter(ends), "{violation}");
        assert_eq!(
            page.value("document.querySelectorAll('.chain li').length"),
            links.len()
        );
        assert_eq!(page.value("document.querySelectorAll('#x').length"), 0);
    }
}
