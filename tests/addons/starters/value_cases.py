"""The values and verdicts that each node library must carry or refuse.

The node in `values` answers the requests directly, so a case needs no check.
"""

import json
import os
import shlex
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

Json = dict[str, Any]


@dataclass(frozen=True)
class Exchange:
    """A request, a field of its answer, and a part of that field's text or compact JSON."""

    request: Json
    field: str
    part: str


OUTPUTS = ["send", "reply", "view", "ops"]
STATE = ["durable", "volatile"]
ANYWHERE = OUTPUTS + STATE
HANDLERS = ["handler", "timer"]
INVARIANTS = ["invariant", "history_invariant"]
# The field of the answer that has the value of each place.
FIELDS = {"send": "sends", "reply": "replies", "volatile": "state"}
LARGE = 2**53 + 1

# Each row has the name of a value, its places, and a part of the JSON that must arrive.
CARRIED: dict[str, list[tuple[str, list[str], str]]] = {
    "all": [("plain", ANYWHERE, '{"a":[1,0.5,"é😀",null,true]}')],
    "python": [("tuple", OUTPUTS, "[[1,2]]"), ("subclasses", ANYWHERE, '{"a":1}')],
    "javascript": [
        ("converted", ANYWHERE, '{"zero":0}'),
        ("none", ["view"], "null"),
        ("proto_key", ANYWHERE, '{"a":1,"__proto__":{"b":2},"c":3}'),
    ],
    "go": [
        ("zero_fields", ANYWHERE, '{"Term":1}'),
        ("embedded", ANYWHERE, '{"ID":1}'),
        ("marshalers", ANYWHERE, '["1970-01-01T00:00:00Z",7,"/w=="]'),
        ("large", OUTPUTS, str(LARGE)),
        ("large_typed", ["volatile"], str(2**64 - 1)),
    ],
}

# Each row has the name of a value, its places, and a part of the error.
REFUSED: dict[str, list[tuple[str, list[str], str]]] = {
    "all": [
        ("exception", INVARIANTS, "it broke"),
        ("choice", INVARIANTS, "an invariant cannot use a choice or the time"),
        ("time", INVARIANTS, "an invariant cannot use a choice or the time"),
    ],
    "python": [
        ("none", INVARIANTS, "returned None"),
        ("one", INVARIANTS, "returned 1"),
        ("no_count", ["handler"], "an integer, not None"),
        ("nan", [*ANYWHERE, "duration"], "] is nan"),
        ("tuple", STATE, "[0] is a value of type tuple"),
        ("set", ANYWHERE, "['a'] is a value of type set"),
        ("set", STATE, "with concord_asyncio"),
        ("bytes", ANYWHERE, "type bytes"),
        ("integer_key", OUTPUTS, "[0] is 1"),
        ("none_key", ANYWHERE, "is None"),
        ("surrogates", ANYWHERE, r"\ud83d\ude00"),
        ("cycle", ANYWHERE, "[0] contains itself"),
        ("deep", ["send", "volatile"], "is nested too deeply"),
        ("coroutine", ANYWHERE + HANDLERS + INVARIANTS, "type coroutine"),
        ("generator", ANYWHERE + HANDLERS + INVARIANTS, "type generator"),
        ("async_generator", ANYWHERE + HANDLERS + INVARIANTS, "type async_generator"),
    ],
    "javascript": [
        ("thrown_object", INVARIANTS + HANDLERS, "code: 7"),
        ("none", INVARIANTS, "returned undefined"),
        ("none", ["send", "reply"], "body is undefined"),
        ("one", INVARIANTS, "returned 1"),
        ("no_count", ["handler"], "an integer, not NaN"),
        ("numeric_timer", ["handler"], "a string, not 1"),
        ("nan", [*ANYWHERE, "duration"], "is NaN"),
        ("infinity", ANYWHERE, "is Infinity"),
        ("bigint", ANYWHERE, ".a is 1n"),
        ("map", [*ANYWHERE, "reply_to_id"], "type Map"),
        ("set", ANYWHERE + INVARIANTS, "type Set"),
        ("instance", STATE, "with concord-check/async"),
        ("date", ANYWHERE, "type Date"),
        ("instance", ANYWHERE, "type Entry"),
        ("function", ANYWHERE, ".a is a value of type Function"),
        ("sparse", ANYWHERE, ".0 is undefined"),
        ("array_property", ANYWHERE, "an array with the property n0"),
        ("symbol_key", ANYWHERE, "the key Symbol(id)"),
        ("cycle", ANYWHERE, "has a cycle"),
        ("promise", ANYWHERE + HANDLERS + INVARIANTS, "type Promise"),
        ("rejection", ANYWHERE + HANDLERS + INVARIANTS, "type Promise"),
        ("generator", ANYWHERE + HANDLERS + INVARIANTS, "type Generator"),
        ("async_generator", ANYWHERE + HANDLERS + INVARIANTS, "type AsyncGenerator"),
    ],
    "go": [
        ("nil_panic", ["handler", "view", *INVARIANTS], "panic: "),
        ("nan", ANYWHERE, "NaN"),
        ("channel", ANYWHERE, "chan int"),
        ("unexported", [*ANYWHERE, "reply_to_id"], "[0].hidden is an unexported field"),
        ("same_key", ANYWHERE, ".ID is a field that has the JSON key of another field"),
        ("invalid_text", ANYWHERE, r'["a"] is the invalid UTF-8 string "\xff"'),
        ("invalid_key", ANYWHERE, "invalid UTF-8"),
        ("invalid_timer", ["handler"], "the name of a timer is the invalid UTF-8"),
        ("large", STATE, f"[0] has the integer {LARGE}"),
        ("nested_nil", STATE, "a pointer to a nil pointer"),
        ("large_raw", STATE, f"has the integer {LARGE}"),
    ],
}

# The background work that a handler ends or that only logs, and that which it leaves running.
HARMLESS_WORK = {
    "all": ["cancelled", "joined", "log"],
    "python": ["pool", "awaited"],
    "javascript": [],
    "go": ["context"],
}
REFUSED_WORK = {
    "all": ["timer", "thread"],
    "python": ["short_timer", "short_thread", "future", "task", "call_later", "alarm"],
    "javascript": ["short_timer", "then", "immediate", "process", "wait"],
    "go": ["short_thread"],
}


def call(**body: object) -> Json:
    return {"type": "call", "id": 0, "body": body}


def put(name: str, place: str) -> Json:
    """Returns the request that makes the node use the named value in a place."""
    if place == "invariant":
        return {"invariant": "named", "views": [name]}
    if place == "history_invariant":
        return {"invariant": "named_history", "views": [name], "calls": []}
    if place == "reply_to_id":
        return {"inputs": [call(type="put", name=name, place="reply", msg_id=1)]}
    firing = [{"type": "timer", "name": "timer"}] if place == "timer" else []
    return {"inputs": [call(type="put", name=name, place=place), *firing]}


def exchanges(language: str) -> Iterator[Exchange]:
    for name, places, part in CARRIED["all"] + CARRIED[language]:
        for place in places:
            yield Exchange(put(name, place), FIELDS.get(place, place), part)
    for name, places, part in REFUSED["all"] + REFUSED[language]:
        for place in places:
            yield Exchange(put(name, place), "error", part)
    for place in INVARIANTS:
        yield Exchange(put("true", place), "holds", "true")
        yield Exchange(put("reason", place), "why", "a reason")
        yield Exchange(put("assertion", place), "assertion", "too large")
        if language != "go":
            yield Exchange(put("false", place), "holds", "false")
    yield Exchange(put("interrupted", "background"), "choose", "2")
    for name in (HARMLESS_WORK["all"] + HARMLESS_WORK[language]) * 2:
        yield Exchange(put(name, "background"), "state", "durable")
    yield from null_exchanges(language)
    if language == "javascript":
        for value in [LARGE, -LARGE, 2**64 - 1]:
            yield Exchange({"inputs": [call(type="echo", value=value)]}, "unsupported", str(value))
            yield Exchange({"invariant": "named", "views": [value]}, "unsupported", str(value))
        for exact in [2**53, f'"{LARGE}', 0.12345678901234568, 1e300]:
            request = {"inputs": [call(type="echo", value=exact)]}
            yield Exchange(request, "replies", json.dumps(exact))


def null_exchanges(language: str) -> Iterator[Exchange]:
    """Null means that an optional field is absent, except that it is a value of `durable`."""
    nulls = dict.fromkeys(["invariant", "instance", "resume", "skip", "choices", "seed"])
    [choice] = put("choice", "handler")["inputs"]
    inputs = [choice | dict.fromkeys(["choices", "seed", "time"])]
    yield Exchange(nulls | {"inputs": inputs}, "choose", "2")
    yield Exchange(nulls | {"inputs": inputs, "instance": 0}, "choose", "2")
    yield Exchange(nulls | {"skip": ["state"]}, "state", "durable")
    yield Exchange(put("true", "invariant") | {"calls": None}, "holds", "true")
    yield Exchange(put("plain", "durable"), "durable", '"a"')
    if language != "go":
        yield Exchange({"inputs": [{"type": "restart", "durable": None}]}, "durable", "null")


def failures(language: str, command: str, folder: Path) -> list[str]:
    """Runs the node in `folder`, and describes each answer that differs from the expected one."""
    # The node's arguments name the work that it starts before `run`.
    found = mismatches(list(exchanges(language)), f"{command} cancelled joined", folder)
    # A refusal ends a check, so each one needs its own process.
    for name in REFUSED_WORK["all"] + REFUSED_WORK[language]:
        refusal = Exchange(put(name, "background"), "unsupported", "no check can explore")
        found += mismatches([refusal], command, folder)
    for name in REFUSED_WORK["all"]:
        refusal = Exchange({}, "unsupported", "no check can explore")
        found += mismatches([refusal], f"{command} {name}", folder)
    return found


def mismatches(cases: list[Exchange], command: str, folder: Path) -> list[str]:
    common: Json = {"protocol": 1, "node": 0, "nodes": 1, "state": None, "inputs": []}
    lines = "".join(f"{json.dumps(common | case.request)}\n" for case in cases)
    result = subprocess.run(
        shlex.split(command),
        cwd=folder,
        env=os.environ | {"CONCORD_NODE": "1"},
        input=lines,
        capture_output=True,
        encoding="utf-8",
    )
    answers = result.stdout.splitlines()
    found = [
        f"{case.request}: expected {case.part!r} in `{case.field}`, got {answer}"
        for case, answer in zip(cases, answers, strict=False)
        if not matches(case, json.loads(answer))
    ]
    if result.returncode != 0 or len(answers) != len(cases):
        found.append(f"the node ended after {len(answers)} answers:\n{result.stderr}")
    return found


def matches(case: Exchange, answer: Json) -> bool:
    if case.field not in answer:
        return False
    value = answer[case.field]
    compact = json.dumps(value, separators=(",", ":"), ensure_ascii=False)
    return case.part in (value if isinstance(value, str) else compact)
