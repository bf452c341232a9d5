"""Serves the CRDT check, whose inputs have no time or seed, and refuses the search of a cluster."""

from __future__ import annotations

from collections.abc import Callable

from concord_node import Body

Step = Callable[[Body], Body]
"""Answers a request whose inputs have times."""

# A timer may only set the next one, so the test of timers follows chains of this length.
_TIMER_ROUNDS = 4
# A periodic timer may only expire old entries, so the test ends at this time, after two days.
_LATE_TIME = 48 * 3600 * 1000
_SUPPORTED_INPUTS = ("call", "receive", "restart")
_NEEDS_CLOCK = (
    "an asyncio program needs a clock, which a search lacks; use `concord simulate`\n"
    "  a table `crdt` also works with `check`, but supports neither `merges` nor `requests`"
)

# The inputs that each instance has had in the CRDT check, with their times.
_histories: dict[int | None, list[Body]] = {}
# The words of the timers that walks have tested, each with the bit length of the number of inputs.
_tested: set[tuple[str, int]] = set()


def with_times(request: Body, step: Step) -> Body:
    """Answers any request for a step."""
    inputs = request["inputs"]
    instance = request.get("instance")
    ended = None if request.get("resume") else _histories.pop(instance, None)
    if ended and instance is not None:
        # The previous walk is over, so its timers can fire. Shrinking follows every violation.
        read = request | {"resume": True, "inputs": [], "skip": ["ops"]}
        if refusal := _refuse_timers(read, step(read), step):
            return refusal
    if instance is None and not inputs:
        answer = step(request)
        # Only this timer tells the searches apart: that of a cluster fires it, and is refused.
        return answer | {"timer": True} if "timers" in answer else answer
    if all(event.get("time") is not None for event in inputs):
        return step(request)
    if any(event["type"] not in _SUPPORTED_INPUTS for event in inputs):
        return {"unsupported": _NEEDS_CLOCK}
    history = _histories.setdefault(instance, [])
    numbered = enumerate(inputs, len(history) + 1)
    # Each input takes a millisecond, so under causal delivery an update is later than its causes.
    timed = [event | {"time": count, "seed": count} for count, event in numbered]
    history += timed
    answer = step(request | {"inputs": timed})
    if instance is not None:
        return _refuse_new_timers(request, answer, step) or answer
    # The timers have no effect, so concord must not advise to sync by them.
    return _refuse_timers(request, answer, step) or answer | {"timers": None, "reset": None}


def _refuse_new_timers(request: Body, answer: Body, step: Step) -> Body | None:
    """Tests a copy of a live node, if no walk has had one of its timers at a similar depth."""
    history = _histories[request["instance"]]
    depth = len(history).bit_length()
    kinds = {(name.partition(":")[0], depth) for name in answer.get("timers", ())}
    if kinds <= _tested:
        return None
    _tested.update(kinds)
    replay = request | {"instance": None, "resume": False, "inputs": history, "skip": ["ops"]}
    return _refuse_timers(replay, step(replay), step)


def _refuse_timers(request: Body, before: Body, step: Step) -> Body | None:
    """Fires the timers of a node that is no longer needed. Returns a refusal for any effect."""

    def fire(name: str, time: int, seed: int) -> Body:
        event = {"type": "timer", "name": name, "time": time, "seed": seed}
        return step(request | {"resume": True, "inputs": [event]})

    answer = before
    for seed in range(_TIMER_ROUNDS):
        timers = answer.get("timers", {})
        for name in sorted(timers, key=timers.get):
            answer = fire(name, 0, seed)
            has_output = any(map(answer.get, ("sends", "replies", "connections")))
            if has_output or answer.get("view") != before.get("view"):
                return _refusal([name])
    if names := list(answer.get("timers", ())):
        # Only the view counts here, because a heartbeat after a long silence carries no update.
        answer = fire(names[0], _LATE_TIME, _TIMER_ROUNDS)
        if "view" in answer and answer["view"] != before.get("view"):
            return _refusal(names)
    return None


def _refusal(names: list[str]) -> Body:
    return {
        "unsupported": f"the CRDT check fires no timers, but `{'` or `'.join(names)}` sends, "
        "replies, fails or changes the view; use `concord simulate` without the table `crdt`"
    }
