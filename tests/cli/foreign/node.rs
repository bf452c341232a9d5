//! Nodes that speak the node protocol: correct, buggy and misbehaving ones.

use std::fs::File;
use std::io::{BufRead as _, Write as _};
use std::time::Duration;
use std::{io, process, thread};

use serde_json::{Value, json};

/// Answers requests on file descriptor 3, because the test harness owns standard output.
pub(super) fn serve(variant: &str) -> ! {
    let mut output = File::options().write(true).open("/dev/fd/3").unwrap();
    let mut unflushed = String::new();
    eprintln!("pid {}", process::id());
    for (count, line) in io::stdin().lock().lines().enumerate() {
        let request: Value = serde_json::from_str(&line.unwrap()).unwrap();
        let mut answer = match variant.split_once('-') {
            Some(("time", variant)) => super::time::answer(&request, variant),
            _ if request["invariant"].is_string() => {
                let views = request["views"].as_array().unwrap();
                json!({ "holds": !views.contains(&json!(3)), "why": "3 is too much" })
            }
            Some(("register", variant)) => register(&request, variant),
            Some(("store", variant)) => super::store::answer(&request, variant),
            Some(("ids", variant)) => super::crdt::answer(&request, variant),
            Some(("operations", _)) => operations(&request),
            _ => counter(&request, variant),
        };
        let has_received = inputs(&request)
            .iter()
            .any(|input| input["type"] == "receive");
        match variant {
            "recorded" | "time-resets" => writeln!(
                File::options()
                    .append(true)
                    .create(true)
                    .open("lines")
                    .unwrap(),
                "{request}\n{answer}"
            )
            .unwrap(),
            "unflushed" => unflushed = format!("{answer}\n"),
            "slow_replay" if inputs(&request).len() > 1 => {
                thread::sleep(Duration::from_millis(500))
            }
            _ if !has_received => {}
            "random" if count % 3 == 0 => answer["timer"] = false.into(),
            "exit" => {
                eprintln!("out of luck");
                process::exit(7);
            }
            "hang" => {
                std::fs::write("pid", process::id().to_string()).unwrap();
                thread::sleep(Duration::from_secs(600));
            }
            "print" => writeln!(output, "received something").unwrap(),
            "print_json" => writeln!(output, "{}", json!({ "level": "debug" })).unwrap(),
            "truncated" => writeln!(output, "{{\"view\":").unwrap(),
            "big_integer" => {
                writeln!(output, "{{\"view\":123456789012345678901234567890}}").unwrap()
            }
            "oversized" => answer["view"] = "x".repeat(16 << 20).into(),
            "mistyped" => answer["sends"] = json!([1]),
            "stranger" => answer["sends"] = json!([[2, 0]]),
            "future" => answer["protocol"] = 2.into(),
            "exception" => answer = json!({ "error": "KeyError: 'x'\n  in merge" }),
            "assertion" => answer = json!({ "assertion": "nobody writes to me" }),
            _ => {}
        }
        if unflushed.is_empty() && output.write_all(format!("{answer}\n").as_bytes()).is_err() {
            break;
        }
    }
    let _ = output.write_all(unflushed.as_bytes());
    process::exit(0)
}

pub(super) fn inputs(request: &Value) -> &[Value] {
    request["inputs"].as_array().map_or(&[], Vec::as_slice)
}

/// A PN-counter that gossips its totals.
fn counter(request: &Value, variant: &str) -> Value {
    let [node, nodes] = ["node", "nodes"].map(|name| request[name].as_u64().unwrap() as usize);
    let parse = |totals: &Value| serde_json::from_value::<Vec<[i64; 2]>>(totals.clone()).ok();
    let mut totals = parse(&request["state"]).unwrap_or(vec![[0; 2]; nodes]);
    let mut peers = Vec::from_iter((0..nodes).filter(|peer| *peer != node));
    // Only `once` sends at its start.
    let (mut sends, mut has_heard) = (variant == "once", false);
    for input in inputs(request) {
        sends = false;
        match input["type"].as_str().unwrap() {
            "call" => {
                let amount = input["body"].as_i64().unwrap();
                totals[node][usize::from(amount < 0)] += amount.abs();
                sends = variant == "once";
            }
            "receive" if input["body"] == "ack" => {}
            "receive" => {
                has_heard = true;
                for (own, theirs) in totals.iter_mut().zip(parse(&input["body"]).unwrap()) {
                    *own = match variant {
                        "by_value" if (theirs[0] - theirs[1]).abs() > (own[0] - own[1]).abs() => {
                            theirs
                        }
                        "by_value" => *own,
                        _ => [own[0].max(theirs[0]), own[1].max(theirs[1])],
                    };
                }
            }
            "timer" => sends = !(has_heard && variant.starts_with("hidden")),
            _ => {
                totals = parse(&input["durable"]).unwrap_or(totals);
                sends = variant == "once";
            }
        }
    }
    if variant.starts_with("chooses") && sends {
        let Some(choice) = inputs(request).last().unwrap()["choices"][0].as_u64() else {
            return json!({ "choose": if variant == "chooses" { peers.len() } else { 1 } });
        };
        peers = vec![peers[choice as usize]];
    }
    let view: i64 = totals.iter().map(|[up, down]| up - down).sum();
    let sends = peers
        .iter()
        .filter(|_| sends)
        .map(|peer| json!([peer, totals]));
    let mut answer =
        json!({ "view": view, "sends": Vec::from_iter(sends), "timer": variant != "once" });
    match variant {
        "key" | "hidden_key" => answer["key"] = json!(totals),
        "anonymous" => {}
        _ => answer["state"] = json!(totals),
    }
    match variant {
        "acknowledges" => {
            if let Some(input) = inputs(request).last().filter(|it| it["body"].is_array()) {
                answer["sends"] = json!([[input["from"], "ack"]]);
            }
        }
        "durable" => answer["durable"] = json!(totals),
        "forgets" => answer["durable"] = totals.iter().map(|[up, _]| json!([up, 0])).collect(),
        "invariant" => answer["invariants"] = json!(["at_most_two"]),
        "offers" | "by_value" => answer["ops"] = json!([2, -1]),
        _ => {}
    }
    answer
}

/// A counter of two nodes that sends each amount once, so equal messages can be in flight together.
fn operations(request: &Value) -> Value {
    let (mut sum, mut sends) = (request["state"].as_i64().unwrap_or(0), Vec::new());
    for input in inputs(request) {
        sum += input["body"].as_i64().unwrap();
        let peer = u8::from(request["node"] == 0);
        sends = Vec::from_iter((input["type"] == "call").then(|| json!([peer, input["body"]])));
    }
    json!({ "state": sum, "view": sum, "sends": sends })
}

/// A register at node 0, to which the others forward calls. With `stale`, they answer reads from a copy.
fn register(request: &Value, variant: &str) -> Value {
    let mut value = request["state"][0].clone();
    let (mut sends, mut replies) = (Vec::new(), Vec::new());
    for input in inputs(request) {
        (sends, replies) = (Vec::new(), Vec::new());
        let (body, is_call) = (&input["body"], input["type"] == "call");
        let call = if is_call {
            json!({ "id": input["id"], "call": body })
        } else {
            body.clone()
        };
        if let Some(reply) = body.get("reply") {
            replies.push(json!([body["id"], reply]));
        } else if request["node"] == 0 || variant == "stale" && body["type"] == "read" {
            value = call["call"].get("value").cloned().unwrap_or(value);
            let reply = json!({ "type": "ok", "value": value });
            match is_call {
                true => replies.push(json!([call["id"], reply])),
                false => sends.push(json!([input["from"], { "id": call["id"], "reply": reply }])),
            }
        } else {
            sends.push(json!([0, call]));
        }
    }
    json!({ "state": [value], "sends": sends, "replies": replies })
}
