#!/usr/bin/env python3
"""Checks `concord check --node` against textbook verdicts and against the naive explorer.

CONCORD_SEED selects the random cases, and CONCORD_FULL=1 runs more and larger ones.
"""

import argparse
import os
import sys
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor
from dataclasses import replace
from functools import partial
from itertools import chain
from pathlib import Path
from random import Random
from typing import NamedTuple

import command
from connected import connected_case
from explorer import explore, first_case
from generated import random_case
from node import ConnectionNode
from pairs import PAIRS, Pair
from scenario import Case, NodeView, Result, Verdict
from weakening import Weakening

FULL = os.environ.get("CONCORD_FULL") == "1"
CASES = 200 if FULL else 100
MAX_STATES = 4000 if FULL else 2000
CONNECTED_CASES = 40 if FULL else 6
MAX_CONNECTED_STATES = 1000 if FULL else 500
# In a smaller case, hardly anything happens on a connection.
MIN_CONNECTED_STATES = 20

STEPS = ("first start", "call", "delivery", "timer", "restart")
# The explorer's actions and the verdicts that the random cases must reach.
REQUIRED = {
    "loss",
    "duplicate",
    "partition",
    "drop on a cut link",
    "drop at a down node",
    *(
        f"{fault}{when}"
        for fault in ("crash", "data loss")
        for when in ("", *(f" during {step}" for step in STEPS))
    ),
    *(
        f"{name} {verdict}"
        for name in ("avoids_views", "calls_return", "converges", "expected_value")
        for verdict in ("holds", "violated")
    ),
}
# Only the full size has enough cases with connections to reach all their actions.
if FULL:
    REQUIRED |= {
        f"{fault}{step}"
        for fault in ("", "crash during ", "data loss during ")
        for step in ("accept", "connected", "data", "end", "reset", "learning", "hang up")
    }
    # These three need hundreds of cases.
    REQUIRED -= {"crash during hang up", "data loss during end", "data loss during hang up"}
    REQUIRED |= {"queue drop", "queue drop as a loss", "learning as a loss"}


class Comparison(NamedTuple):
    errors: list[str]
    expected: Result


def differences(case: Case, expected: Result, actual: Result) -> Iterator[str]:
    scenario = case.scenario
    has_connections = issubclass(case.program, ConnectionNode)
    # concord judges only the first cycle that it finds, which may hold a timer back.
    holds_back = scenario.slow_timers or (has_connections and scenario.timer_firings)
    # To the explorer, even a due timer that nothing holds back can stop time.
    may_stop_time = has_connections and scenario.clock_drift is not None
    for name in sorted(expected.verdicts | actual.verdicts):
        verdicts = (expected.verdicts.get(name), actual.verdicts.get(name))
        is_masked = holds_back and verdicts == ("violated", "inconclusive")
        stops_time = may_stop_time and verdicts == ("inconclusive", "holds")
        if verdicts[0] != verdicts[1] and not (is_masked or stops_time):
            yield (
                f"{name}: {actual.verdicts.get(name)} in concord, "
                f"{expected.verdicts.get(name)} in the explorer"
            )
    for checker, views in [
        ("concord", actual.views - expected.views),
        ("the explorer", expected.views - actual.views),
    ]:
        if views:
            shortest = min(sorted(map(str, views)), key=len)
            yield f"only {checker} reaches {len(views)} views, such as {shortest}"


def final_verdict(concord: Path, case: Case, allowed: frozenset[NodeView]) -> Verdict:
    """Returns whether each node eventually has only allowed views, according to concord."""
    probe = replace(case, scenario=replace(case.scenario, expect=True), allowed_views=allowed)
    return command.check(concord, probe, "--property", "expected_value").verdicts["expected_value"]


def final_view_differences(concord: Path, case: Case, expected: Result) -> Iterator[str]:
    """Compares the final views. Most random nodes diverge, so their verdicts say little."""
    allowed = expected.final_views_within_bound
    if final_verdict(concord, case, allowed) != "holds":
        yield f"concord has more final views than the explorer's {len(allowed)}"
    # Each final view needs a search of its own.
    views = sorted(expected.final_views, key=repr)
    for view in Random(case.seed).sample(views, min(len(views), 4 if FULL else 1)):
        if final_verdict(concord, case, allowed - {view}) == "holds":
            yield f"only the explorer has the final view {view}"


def compare(concord: Path, case: Case, expected: Result) -> list[str]:
    """Returns concord's differences from the explorer's result, with a command that shows them."""
    lines = list(differences(case, expected, command.check(concord, case)))
    has_connections = issubclass(case.program, ConnectionNode)
    if has_connections and case.seed and not lines:
        lines += final_view_differences(concord, case, expected)
    is_violated = "violated" in expected.verdicts.values()
    # The pair invariant must decline connections, even where the properties hold.
    is_tried = (FULL or not is_violated) if has_connections else is_violated
    if is_tried and (FULL or not case.seed) and command.is_proved(concord, case):
        lines.append("the pair invariant proves it, despite a violation or connections")
    if not lines:
        return []
    lines.append(f"node: {command.node_command(case, Path(os.devnull))}")
    lines.append(f"scenario: {command.scenario_file(case)}")
    return ["\n  ".join([f"{case.program.__name__} {case.seed}", *lines])]


def has_textbook_verdicts(pair: Pair, correct: Result, broken: Result) -> bool:
    return not correct.failures() and broken.verdicts[pair.violates] == "violated"


def check_pair(concord: Path, pair: Pair) -> list[str]:
    cases = [Case(pair.correct, pair.scenario), Case(pair.broken, pair.scenario)]
    results = [explore(case) for case in cases]
    errors = []
    if not has_textbook_verdicts(pair, *results):
        verdicts = [result.verdicts for result in results]
        errors.append(f"{pair.broken.__name__}: the pair has the wrong verdicts {verdicts}")
    for case, result in zip(cases, results, strict=True):
        errors += compare(concord, case, result)
    for weakening in pair.detects:
        if has_textbook_verdicts(pair, *(explore(case, weakening) for case in cases)):
            errors.append(f"{pair.broken.__name__}: the pair misses rule {weakening.value}")
    return errors


def check_random_case(concord: Path, seed: str) -> Comparison:
    case, expected = first_case(random_case, seed, range(MAX_STATES))
    return Comparison(compare(concord, case, expected), expected)


def check_connected_case(concord: Path, seed: str) -> Comparison:
    sizes = range(MIN_CONNECTED_STATES, MAX_CONNECTED_STATES)
    case, expected = first_case(connected_case, seed, sizes)
    return Comparison(compare(concord, case, expected), expected)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("concord", type=Path, help="the binary to test")
    concord = parser.parse_args().concord.resolve()
    seed = os.environ.get("CONCORD_SEED", "1")
    print(f"CONCORD_SEED={seed}", flush=True)

    detected = {weakening for pair in PAIRS for weakening in pair.detects}
    errors = [f"no pair detects rule {rule.value}" for rule in Weakening if rule not in detected]
    reached = set()
    states = 0
    with ProcessPoolExecutor() as pool:
        for pair_errors in pool.map(partial(check_pair, concord), PAIRS):
            errors += pair_errors
        seeds = [f"{seed}.{number}" for number in range(CASES)]
        plain = pool.map(partial(check_random_case, concord), seeds)
        connected = pool.map(partial(check_connected_case, concord), seeds[:CONNECTED_CASES])
        for case_errors, expected in chain(plain, connected):
            errors += case_errors
            reached |= expected.actions
            reached |= {f"{name} {verdict}" for name, verdict in expected.verdicts.items()}
            states += expected.states
    errors += [f"no random case reaches: {missing}" for missing in sorted(REQUIRED - reached)]

    for error in errors:
        print(f"error: {error}", file=sys.stderr)
    cases = CASES + CONNECTED_CASES
    print(f"{len(PAIRS)} pairs, {cases} random cases of {states} states: {len(errors)} errors")
    return 1 if errors else 0


if __name__ == "__main__":
    sys.exit(main())
