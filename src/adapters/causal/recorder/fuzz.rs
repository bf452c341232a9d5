use serde_json::json;

use super::read_intent;

fn file(body: &[u8]) -> Vec<u8> {
    let head = format!("{:08x} {}\n", crc32fast::hash(body), body.len());
    [head.as_bytes(), body, b"\n"].concat()
}

#[test]
fn fuzz_intents() {
    let mark = json!({"generation": 1, "journal": 4});
    let intent = json!({"at": 1, "op": "update", "args": {"wire": "00"}, "mark": mark});
    let body = intent.to_string().into_bytes();
    crate::fuzzer([file(&body)]).run(|bytes| read_intent(bytes).is_some());
    crate::fuzzer([body]).run(|body| read_intent(&file(body)).is_some());
}
