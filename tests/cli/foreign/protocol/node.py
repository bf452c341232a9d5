"""A grow-only counter that uses every field of version 1 of the node protocol.

It appends each request to requests.jsonl. Its argument selects a variant:

- `correct`: has a snapshot, durable state, a named timer and an invariant.
- `keyed`: has a key, an unnamed timer and a random choice.
- `overcounts`: adds the counts that it receives, up to a maximum.
- `timed`: has timers with durations, ordered keys, a history invariant and a choice at its start.
- `live`: keeps instances, derives choices from seeds, and also sends its counts at each call.
- `connected`: sends one count over a connection, describes it, and has a view that reads the clock.
- `error`, `assertion`, `unsupported`, `needs_time`: gives that answer to a call.
"""

import json
import os
import sys
from typing import Any

Json = Any
VARIANT = sys.argv[1]
MAX_COUNT = 2
OPEN_PORT, CLOSED_PORT = 80, 81
instances: dict[int, list[int]] = {}


def evaluate(request: Json) -> Json:
    if "calls" in request:
        return {"holds": all(call["node"] == 0 for call in request["calls"])}
    holds = all(view is None or view < MAX_COUNT for view in request["views"])
    return {"holds": True} if holds else {"holds": False, "why": "a call counts twice"}


def is_start(request: Json) -> bool:
    return request["state"] is None and not any("durable" in it for it in request["inputs"])


def step(request: Json) -> Json:
    if VARIANT == "timed" and is_start(request) and not request.get("choices"):
        return {"choose": 1}
    me, nodes = request["node"], range(request["nodes"])
    peers = [peer for peer in nodes if peer != me]
    if request.get("resume"):
        counts = instances[request["instance"]]
    else:
        counts = request["state"] or [0 for _ in nodes]
    outputs: Json = {}
    for event in request["inputs"]:
        outputs = {}
        match event["type"]:
            case "call" if VARIANT in ("error", "assertion", "unsupported"):
                return {VARIANT: "the call failed"}
            case "call" if VARIANT == "needs_time":
                return {"needs_time": True}
            case "call" if VARIANT == "keyed" and not event.get("choices"):
                return {"choose": 2}
            case "call" if event["body"]["type"] in ("begin", "commit", "collect"):
                pass
            case "call":
                counts[me] += event["body"]["delta"]
                outputs["replies"] = [[event["id"], {"type": "add_ok"}]]
                if VARIANT == "timed":
                    outputs["reset"] = ["gossip"]
                if VARIANT == "live":
                    outputs["sends"] = [[peer, list(counts)] for peer in peers]
                    if "seed" in event and "instance" in request:
                        outputs["choices"] = [event["seed"] % 2]
            case "timer":
                outputs["sends"] = [[peer, counts] for peer in peers]
            case "receive" if VARIANT == "overcounts":
                sender = event["from"]
                counts[sender] = min(counts[sender] + event["body"][sender], MAX_COUNT)
            case "receive" if isinstance(event["body"], dict):  # A batch.
                counts = list(map(max, counts, *event["body"]["messages"]))
            case "receive":
                counts = list(map(max, counts, event["body"]))
            case "restart":
                counts = event.get("durable", counts)
    return outputs | describe(request, counts)


def describe(request: Json, counts: list[int]) -> Json:
    """Returns the fields of an answer that describe the node after a step."""
    fields = {"protocol": 1, "view": sum(counts), "ops": [{"type": "add", "delta": 1}]}
    if VARIANT == "keyed":
        return fields | {"key": counts, "timer": True}
    fields |= {"state": counts, "durable": counts, "timers": ["gossip"]}
    if VARIANT == "timed":
        return fields | {
            "ordered": True,
            "timers": {"gossip": 1.5, "untimed": None},
            "history_invariants": ["only_first_node_is_called"],
        }
    if VARIANT != "live":
        return fields | {"invariants": ["counts_once"]}
    if "instance" in request:
        instances[request["instance"]] = counts
        fields["instance"] = request["instance"]
    skipped = request.get("skip", [])
    if "state" in skipped:
        del fields["durable"]
    return {name: value for name, value in fields.items() if name not in skipped}


def connected_step(request: Json) -> Json:
    """Uses every command for connections. When its timer fires, node 0 sends a count to node 1."""
    [count] = instances[request["instance"]] if request.get("resume") else request["state"] or [0]
    commands: list[Json] = []
    for event in request["inputs"]:
        commands = []
        match event["type"]:
            case "timer":
                count = 1
                commands = [
                    {"type": "connect", "connection": 0, "to": 1, "port": OPEN_PORT},
                    {"type": "keepalive", "connection": 0},
                    {"type": "write", "connection": 0, "body": count},
                    {"type": "shutdown", "connection": 0},
                    {"type": "connect", "connection": 2, "to": 1, "port": CLOSED_PORT},
                ]
            case "accept" if event["port"] == CLOSED_PORT:
                commands = [{"type": "reset", "connection": event["connection"]}]
            case "data":
                count = event["body"]
            case "end":
                commands = [{"type": "close", "connection": event["connection"]}]
    if "instance" in request:
        instances[request["instance"]] = [count]
    return {
        "instance": request.get("instance"),
        "state": [count],
        "view": count,
        "view_reads_clock": "instance" in request,
        "timers": {"send": 1} if request["node"] == 0 and count == 0 else {},
        "connections": commands,
        "describes": True,
        "restrictions": ["one count"],
    }


def answer(request: Json) -> Json:
    if "describe" in request:
        return {"text": "a count"}
    if "invariant" in request:
        return evaluate(request)
    return connected_step(request) if VARIANT == "connected" else step(request)


assert "CONCORD_NODE" in os.environ, "the node libraries need this variable"
with open("requests.jsonl", "a") as log:
    for line in sys.stdin:
        print(line, end="", file=log, flush=True)
        print(json.dumps(answer(json.loads(line))), flush=True)
