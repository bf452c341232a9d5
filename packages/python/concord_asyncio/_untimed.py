"""Serves the CRDT check, whose inputs have no time or seed, and refuses the search of a cluster."""

from __future__ import annotations

from collections.abc import Callable

from concord_node import Body

Step = Callable[[Body], Body]
"""Answers a request whose inputs have times."""

# A timer may only set the next one, so the test of timers follows chains of this length.
_TIMER_ROUNDS = 4
_SUPPORTED_INPUTS = ("call", "receive", "restart")
_NEEDS_CLOCK = (
    "an asyncio program needs a clock, which a search lacks; use `concord simulate`\n"
    "  a table `crdt` also works with `check`, but supports neither `merges` nor `requests`"
)

# The number of inputs that each instance has had.
_counts: dict[int | None, int] = {}


def with_times(request: Body, step: Step) -> Body:
    """Answers any request for a step."""
    inputs = request["inputs"]
    instance = request.get("instance")
    if not request.get("resume"):
        _counts[instance] = 0
    if instance is None and not inputs:
        answer = step(request)
        # Only this timer tells the searches apart: that of a cluster fires it, and is refused.
        return answer | {"timer": True} if "timers" in answer else answer
    if all(event.get("time") is not None for event in inputs):
        return step(request)
    if any(event["type"] not in _SUPPORTED_INPUTS for event in inputs):
        return {"unsupported": _NEEDS_CLOCK}
    numbered = enumerate(inputs, _counts[instance] + 1)
    _counts[instance] += len(inputs)
    # Each input takes a millisecond, so under causal delivery an update is later than its causes.
    timed = [event | {"time": count, "seed": count} for count, event in numbered]
    answer = step(request | {"inputs": timed})
    if instance is not None:
        return answer
    # The timers have no effect, so concord must not advise to sync by them.
    return _refuse_timers(request, answer, step) or answer | {"timers": None, "reset": None}


def _refuse_timers(request: Body, before: Body, step: Step) -> Body | None:
    """Fires the timers of a replayed node, and returns a refusal if one has an effect."""
    answer = before
    for seed in range(_TIMER_ROUNDS):
        timers = answer.get("timers", {})
        for name in sorted(timers, key=timers.get):
            event = {"type": "timer", "name": name, "time": 0, "seed": seed}
            answer = step(request | {"resume": True, "inputs": [event]})
            has_output = any(map(answer.get, ("sends", "replies", "connections")))
            if has_output or answer.get("view") != before.get("view"):
                return {
                    "unsupported": f"the CRDT check fires no timers, but `{name}` sends, replies, "
                    "fails or changes the view; use `concord simulate` without the table `crdt`"
                }
    return None
