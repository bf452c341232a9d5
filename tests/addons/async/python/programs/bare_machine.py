"""A machine that speaks the node protocol itself, to test concord's side without a runtime.

Its argument names the situation in which it fails an assertion. In the situations of
`Machine.recoveries`, its views differ instead, for a while or forever.
"""

import json
import sys
from time import sleep
from typing import Any

Json = dict[str, Any]

FORBIDDEN = sys.argv[1]
CRASH_POINTS = 100 if "--long" in sys.argv else 3
DAY = 86_400_000
ROUNDING = 0.001
# With `--strict`, a step cannot make up for a longer pause.
MAX_PAUSE = 200


class Machine:
    def __init__(self, request: Json) -> None:
        self.peer = 1 - request["node"]
        self.parameters = request.get("machine", {})
        self.lead = request.get("date", 0)
        self.crash = ""
        self.last_kind = ""
        self.time = 0
        self.longest_pause = 0
        self.calls = 0

    def step(self, event: Json) -> Json:
        kind = event["type"]
        time = event.get("time", 0)
        date = event.get("date", time)
        distance = abs(date - event["body"]) if kind == "receive" else 0
        situations = {
            self.crash: kind == "restart",
            f"crash-after-{self.last_kind}": kind == "restart" and not self.crash,
            "power-loss": event.get("power_loss"),
            "timeout": event.get("timed_out"),
            "call-without-machine": kind == "call" and not self.parameters,
            "call-without-lateness": kind == "call" and not self.parameters.get("max_lateness"),
            "any-skew": distance > 0,
            "full-skew": distance > 100 - ROUNDING,
            "bad-date": distance > 100 + ROUNDING or date - time < self.lead - ROUNDING,
        }
        if situations.get(FORBIDDEN):
            return {"assertion": FORBIDDEN}
        self.calls += kind == "call"
        # A shrunk counterexample has at most one call, so this slows down only new walks.
        if "--slow" in sys.argv and kind == "call" and self.calls == 2:
            sleep(2)
        self.lead = date - time
        self.last_kind = kind
        if kind == "timer":
            self.longest_pause = max(self.longest_pause, time - self.time)
        if "--strict" in sys.argv and time - self.time > MAX_PAUSE:
            return {"unsupported": "too many ticks at once"}
        self.time = time
        is_idle = "--late" in sys.argv and time < 30 * DAY
        if 0 < event.get("crash", 0) <= CRASH_POINTS and not is_idle:
            self.crash = f"crash-{kind}-{event['crash']}"
            return {"crashed": f"at point {event['crash']}", "replies": []}
        is_heartbeat = kind == "timer" and "--heartbeats" in sys.argv
        sends = [[self.peer, date]] if kind == "call" or is_heartbeat else []
        return {"sends": sends, "connections": self.commands(event)}

    def recoveries(self) -> dict[str, bool]:
        """Returns for each situation whether the views agree by now."""
        return {
            "near-deadline": self.time > 60,
            "far-deadline": self.time > 5_000,
            "watchdog": self.longest_pause > 10,
            "hang": False,
        }

    def commands(self, event: Json) -> list[Json]:
        """Writes to an end that gets closed, which breaks the connection without a fault."""
        if event["type"] == "start" and FORBIDDEN == "timeout":
            return [{"type": "connect", "connection": 0, "to": self.peer}]
        if event["type"] == "connected":
            return [{"type": "write", "connection": 0, "body": 1}] * 2
        if event["type"] == "data":
            return [{"type": "close", "connection": event["connection"]}]
        return []


machines: dict[int | None, Machine] = {}
for request in map(json.loads, sys.stdin):
    instance = request.get("instance")
    answer: Json = {}
    if not request.get("resume"):
        machines[instance] = Machine(request)
        answer = machines[instance].step({**request, "type": "start"})
        answer["machine"] = "--plain" not in sys.argv
    for event in request["inputs"]:
        answer = machines[instance].step(event)
    timers = {"daily": DAY} if "--timer" in sys.argv else {}
    recoveries = machines[instance].recoveries()
    if FORBIDDEN in recoveries:
        timers = {"tick": 1}
        answer["view"] = 0 if recoveries[FORBIDDEN] else request["node"]
    print(json.dumps({**answer, "instance": instance, "timers": timers}), flush=True)
