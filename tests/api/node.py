"""A grow-only counter that uses every field of version 1 of the node protocol.

It appends each request to saved/requests.jsonl. Its argument selects a variant:

- `correct`: has a snapshot, durable state, a named timer and an invariant.
- `keyed`: has a key, an unnamed timer and a random choice.
- `overcounts`: adds the counts that it receives, up to a maximum.
- `error`, `assertion`: gives that answer to a call.
"""

import json
import sys
from typing import Any

Json = Any
VARIANT = sys.argv[1]
MAX_COUNT = 2


def answer(request: Json) -> Json:
    if "invariant" in request:
        holds = all(view is None or view < MAX_COUNT for view in request["views"])
        return {"holds": True} if holds else {"holds": False, "why": "a call counts twice"}
    me, nodes = request["node"], range(request["nodes"])
    counts = request["state"] or [0 for _ in nodes]
    outputs: Json = {}
    for event in request["inputs"]:
        outputs = {}
        match event["type"]:
            case "call" if VARIANT in ("error", "assertion"):
                return {VARIANT: "the call failed"}
            case "call" if VARIANT == "keyed" and not event.get("choices"):
                return {"choose": 2}
            case "call":
                counts[me] += event["body"]["delta"]
                outputs["replies"] = [[event["id"], {"type": "add_ok"}]]
            case "timer":
                outputs["sends"] = [[peer, counts] for peer in nodes if peer != me]
            case "receive" if VARIANT == "overcounts":
                sender = event["from"]
                counts[sender] = min(counts[sender] + event["body"][sender], MAX_COUNT)
            case "receive":
                counts = list(map(max, counts, event["body"]))
            case "restart":
                counts = event.get("durable", counts)
    outputs |= {"protocol": 1, "view": sum(counts), "ops": [{"type": "add", "delta": 1}]}
    if VARIANT == "keyed":
        return outputs | {"key": counts, "timer": True}
    return outputs | {
        "state": counts,
        "durable": counts,
        "timers": ["gossip"],
        "invariants": ["counts_once"],
    }


with open("saved/requests.jsonl", "a") as log:
    for line in sys.stdin:
        print(line, end="", file=log, flush=True)
        print(json.dumps(answer(json.loads(line))), flush=True)
