"""Reads the steps of a saved counterexample, from their texts."""

import json
import re
from dataclasses import dataclass, replace

from explorer import Move
from node import Event, Value
from server import Json, with_tuples

NANOS_PER_TICK = 1_000_000

# A walk lists the choices of a step in its text.
STEP = re.compile(r"(.*?)(?:, choosing (\[.*\]))?(?:, and \w (crashes|loses its disk).*)?")
# Equal outputs have equal texts, so only a step's action tells which of them are unsent.
UNSENT = re.compile(r"unsent outputs ([\d ]+)")
WALK_TIME = re.compile(r" \(at [^)]*\)")
CHOICE = re.compile(r"choose (\d+) at (\w)")
MESSAGE = re.compile(r"(deliver|duplicate|lose|drop) (.*) (\w) -> (\w)(?:, copy \d+)?")
LOCAL = re.compile(r"(first start|timer|call) ?(.*) at (\w)")
LIFECYCLE = re.compile(r"(start|crash|erase the disk of) (\w)")
PARTITION = re.compile(r"partition (.*) (<?)-/-> (.*)")
SEGMENT = re.compile(
    r"(deliver|lose|drop) (.*) (\w) -> (\w) on (\w)(\d+)(?:, and all that follows)?"
)
CONTROL_SEGMENT = re.compile(r"<(connect|connected|end|reset)(?: to port (\d+))?>")
END = re.compile(r"(break|reset|hangup) connection (\w)(\d+) at (\w)")

VERBS = {
    "deliver": "delivery",
    "lose": "loss",
    "start": "restart",
    "erase the disk of": "data loss",
}
CONNECTION_VERBS = {
    "drop": "queue drop",
    "lose": "queue drop as a loss",
    "reset": "learning",
    "break": "learning as a loss",
    "hangup": "hang up",
}


@dataclass(frozen=True)
class SavedStep:
    """A step of the documented network. concord lists its random choices as further steps."""

    text: str
    move: Move
    # The node that runs a handler, if any does.
    node: int | None
    # The nanoseconds since the first node's start, if the counterexample has times.
    time: int | None = None

    def matches(self, move: Move) -> bool:
        return simplified(move) == self.move


@dataclass(frozen=True)
class Counterexample:
    property: str
    # The first starts that are listed, by node. Any other one is whole and makes no choice.
    first_starts: dict[int, SavedStep]
    steps: list[SavedStep]
    # The index of the step that follows the last one. With `len(steps)`, nothing more happens.
    # It is None for a safety property.
    cycle_start: int | None

    def first_start(self, me: int) -> SavedStep:
        return self.first_starts.get(me, SavedStep("", Move("first start", me), me))


def simplified(move: Move) -> Move:
    """Removes the details that the text of a step does not have."""
    if move.verb.startswith("drop"):
        return move._replace(verb="drop")
    if move.verb in ("first start", "restart"):
        return move._replace(subject=move.subject.me)
    # The first argument is the id of a call, or the number of an end.
    if move.verb == "call" or (move.connection and isinstance(move.subject, Event)):
        return move._replace(subject=move.subject._replace(arguments=move.subject.arguments[1:]))
    return move


def number_of(letter: str) -> int:
    return ord(letter) - ord("a")


def parse_body(text: str) -> Value:
    return with_tuples(json.loads(text))


def segment_input(segment: str, sender: int, me: int) -> Event:
    control = CONTROL_SEGMENT.fullmatch(segment)
    if not control:
        return Event(me, "data", (parse_body(segment),))
    if control[1] == "connect":
        return Event(me, "accept", (sender, int(control[2])))
    return Event(me, control[1])


def parse_action(text: str) -> SavedStep:
    if match := SEGMENT.fullmatch(text):
        sender, me = number_of(match[3]), number_of(match[4])
        name = (number_of(match[5]), int(match[6]))
        if match[1] != "deliver":
            return SavedStep(text, Move(CONNECTION_VERBS[match[1]], (sender, me), name), None)
        event = segment_input(match[2], sender, me)
        return SavedStep(text, Move(event.handler, event, name), me)
    if match := END.fullmatch(text):
        name, me = (number_of(match[2]), int(match[3])), number_of(match[4])
        event = Event(me, "end" if match[1] == "hangup" else "reset")
        return SavedStep(text, Move(CONNECTION_VERBS[match[1]], event, name), me)
    if match := MESSAGE.fullmatch(text):
        verb = VERBS.get(match[1], match[1])
        body, sender, me = parse_body(match[2]), number_of(match[3]), number_of(match[4])
        if verb in ("loss", "drop"):
            return SavedStep(text, Move(verb, ((sender, me), body)), None)
        return SavedStep(text, Move(verb, Event(me, "receive", (sender, body))), me)
    if match := LOCAL.fullmatch(text):
        verb, me = match[1], number_of(match[3])
        subject: Value = me
        if verb == "timer":
            subject = Event(me, "timeout", (match[2],))
        elif verb == "call":
            subject = Event(me, "call", (parse_body(match[2]),))
        return SavedStep(text, Move(verb, subject), me)
    if match := LIFECYCLE.fullmatch(text):
        me = number_of(match[2])
        return SavedStep(text, Move(VERBS.get(match[1], match[1]), me), me)
    if match := PARTITION.fullmatch(text):
        groups = [[number_of(name) for name in match[side].split(", ")] for side in (1, 3)]
        links = {(a, b) for a in groups[0] for b in groups[1]}
        if match[2]:
            links |= {(b, a) for a, b in links}
        return SavedStep(text, Move("partition", frozenset(links)), None)
    if text == "heal":
        return SavedStep(text, Move("heal"), None)
    raise ValueError(f"unknown step {text!r}")


def append_step(steps: list[SavedStep], saved: Json, time: int | None) -> None:
    """Appends a step, or adds a random choice to the last one."""
    text = saved["text"]
    parts = STEP.fullmatch(WALK_TIME.sub("", text))
    assert parts, "the pattern matches any line"
    action, choices, interruption = parts.groups()
    if choice := CHOICE.fullmatch(action):
        me = number_of(choice[2])
        # Only the choice of a first start follows no step of its node.
        if steps and steps[-1].node == me:
            step = steps.pop()
        else:
            step = SavedStep("first start", Move("first start", me), me, time)
        move = step.move._replace(choices=(*step.move.choices, int(choice[1])))
        step = replace(step, text=f"{step.text}, {text}", move=move)
    else:
        step = replace(parse_action(action), text=text, time=time)
    if choices:
        step = replace(step, move=step.move._replace(choices=parse_body(choices)))
    if interruption:
        fault = "crash" if interruption == "crashes" else "data loss"
        unsent = UNSENT.search(json.dumps(saved["action"]))
        outputs = tuple(int(number) - 1 for number in unsent[1].split()) if unsent else ()
        step = replace(step, move=step.move._replace(fault=fault, unsent=outputs))
    steps.append(step)


def parse(file: Json) -> Counterexample:
    saved = list(file["steps"])
    times = [step.get("time") for step in file["explanation"]["steps"]]
    if saved and saved[-1]["text"] == "stuttering":
        del saved[-1], times[-1]
    stem_length = file.get("cycle_start")
    if stem_length is None:
        stem_length = len(saved)
    # A cycle can begin between a step and its choice. It is rotated to begin at a whole step.
    while stem_length < len(saved) and CHOICE.match(saved[stem_length]["text"]):
        saved.append(saved[stem_length])
        times.append(None)
        stem_length += 1

    steps: list[SavedStep] = []
    cycle_start = 0
    for index, (written, time) in enumerate(zip(saved, times, strict=True)):
        append_step(steps, written, time)
        if index < stem_length:
            cycle_start = len(steps)
    starts = {step.move.subject: step for step in steps if step.move.verb == "first start"}
    return Counterexample(
        file["property"],
        starts,
        steps[len(starts) :],
        None if file["kind"] == "always" else cycle_start - len(starts),
    )
