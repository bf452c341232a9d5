"""Serves a test node on the protocol of docs/spec/protocol.md.

Usage: server.py MODULE CLASS SEED LOG [OBSERVER [ALLOWED]]

OBSERVER is the field that lists an invariant which always holds: `invariants` (the default),
`history_invariants`, or `none`. The invariant appends the views of each state to the file LOG.

ALLOWED is a JSON list of [node, view]. It replaces each view by whether the list has it.
"""

import importlib
import json
import sys
import zlib
from typing import Any, TextIO

from node import ChoiceNeeded, Command, ConnectionNode, Node, Step, Value

# An invariant that always holds, so concord asks about the views of every reachable state.
OBSERVER = "views_are_logged"

Json = dict[str, Any]


def with_tuples(value: Any) -> Value:
    if isinstance(value, list):
        return tuple(map(with_tuples, value))
    if isinstance(value, dict):
        return {key: with_tuples(item) for key, item in value.items()}
    return value


def command_json(command: Command) -> Json:
    fields = {"connect": ["to", "port"], "write": ["body"]}.get(command.type, [])
    return {field: getattr(command, field) for field in ["type", "connection", *fields]}


def connection_arguments(event: Json) -> tuple[Value, ...]:
    """Returns the arguments of the handler for a connection's input."""
    return tuple(event[field] for field in ("connection", "from", "port", "body") if field in event)


class Server:
    def __init__(
        self,
        program: type[Node],
        seed: str,
        log: TextIO,
        observer: str = "invariants",
        allowed: str = "null",
    ) -> None:
        self.program = program
        self.seed = seed
        self.log = log
        self.observer = observer
        self.allowed = with_tuples(json.loads(allowed))
        # Generated nodes vary in the protocol's options, which must not change any result.
        options = zlib.crc32(seed.encode())
        self.uses_key = program.MAY_USE_KEY and bool(options & 1)
        self.omits_durable = bool(options & 2)

    def answer(self, request: Json) -> Json:
        node = self.program(request.get("node", 0), request["nodes"], self.seed)
        if request.get("invariant") == OBSERVER:
            print(json.dumps(request["views"]), file=self.log, flush=True)
            return {"holds": True}
        if "invariant" in request:
            return {"holds": node.invariants()[request["invariant"]](request["views"])}
        try:
            return self.describe(*self.run(node, request))
        except ChoiceNeeded as needed:
            return {"choose": needed.options}

    def run(self, node: Node, request: Json) -> tuple[Node, Step]:
        inputs = request["inputs"]
        step = Step(request.get("choices", ()))
        if request["state"] is not None:
            node = self.program(**request["state"])
        elif not (inputs and "durable" in inputs[0]):
            node.start(step)
        for event in inputs:
            step = Step(event.get("choices", ()))
            match event["type"]:
                case "call":
                    node.call(step, event["id"], event["body"])
                case "receive":
                    node.receive(step, event["from"], event["body"])
                case "timer":
                    node.timeout(step, event.get("name", ""))
                case "restart":
                    node = node.crashed()
                    vars(node).update(event.get("durable", {}))
                    node.recover(step)
                case handler:
                    getattr(node, handler)(step, *connection_arguments(event))
        return node, step

    def describe(self, node: Node, step: Step) -> Json:
        durations = {name: node.duration(name) for name in node.timers() if name}
        view = node.view()
        answer: Json = {
            "key" if self.uses_key else "state": vars(node),
            "view": view if self.allowed is None else (node.me, view) in self.allowed,
            "sends": step.sends,
            "timer": "" in node.timers(),
            "timers": durations if any(durations.values()) else list(durations),
            "reset": [name for name in durations if name in step.resets],
            "ops": node.ops(),
            "invariants": list(node.invariants()),
        }
        if isinstance(node, ConnectionNode):
            answer["connections"] = [command_json(command) for command in step.commands]
        if self.observer != "none":
            answer.setdefault(self.observer, []).append(OBSERVER)
        if not self.omits_durable:
            answer["durable"] = node.durable()
        if not step.returns_at_once():
            answer["replies"] = step.replies
        return answer


def main() -> None:
    module, name, seed, path, *options = sys.argv[1:]
    with open(path, "a") as log:
        server = Server(getattr(importlib.import_module(module), name), seed, log, *options)
        for line in sys.stdin:
            print(json.dumps(server.answer(with_tuples(json.loads(line)))), flush=True)


if __name__ == "__main__":
    main()
