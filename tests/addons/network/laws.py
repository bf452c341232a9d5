#!/usr/bin/env python3
"""Checks laws that relate concord's verdicts to each other and to the documented network.

CONCORD_SEED selects the random nodes, and CONCORD_FULL=1 runs 64 of them, and 8 more
that use connections.
"""

import argparse
import os
import re
import sys
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass, field, replace
from enum import Enum
from functools import partial
from itertools import chain
from pathlib import Path
from random import Random

import command
import server
from command import Report
from connected import connected_case
from counterexample import parse
from explorer import Explorer, TooManyStates, explore, first_case
from protocols import broadcasts, timeouts
from replay import Replay, unrestricted
from scenario import Case, Result, Scenario, Verdict
from timed import gentler, harsher, timed_case

FULL = os.environ.get("CONCORD_FULL") == "1"
NODES = 64 if FULL else 16
CONNECTED_NODES = 8 if FULL else 2
CONNECTED_STATES = range(20, 1000 if FULL else 300)
# No limit is a time, so that the results do not depend on the machine.
SEARCH = ("check", "--max-states", "2000")
WALKS = ("simulate", "node/cluster", "--threads", "1", "--depth", "20")
MAX_EXPLORER_STATES = 2000

MERGED = "equal messages merged"


class Law(Enum):
    AGREEMENT = "a search has the views and verdicts of the explorer"
    MONOTONY = "a violation is no pass under a harsher scenario"
    REPLAY = "a counterexample is a fair execution without restrictions"
    INVARIANT = "a true invariant changes no verdict"
    THREADS = "the number of threads changes no verdict"
    RERUN = "`rerun` confirms a counterexample"
    WALKS = "a violation in a walk is no pass in a search"
    REALITY = "the explorer has the views and violations of a walk"


@dataclass(frozen=True)
class FixedCase:
    """A case that random nodes seldom reach, with the verdict of one of its properties."""

    case: Case
    property: str
    verdict: Verdict


QUIET = Scenario(2, [[], []], timer_messages=None, clock_drift=0, settle_steps=40)
TICKS = replace(QUIET, order="fifo", converges=False)
FIXED_CASES = [
    FixedCase(Case(timeouts.LongPoll, QUIET), "converges", "violated"),
    FixedCase(Case(timeouts.LongPoll, replace(QUIET, max_delay=1)), "converges", "violated"),
    FixedCase(
        Case(broadcasts.SingleAnnouncement, replace(QUIET, crashes=1)), "converges", "violated"
    ),
    FixedCase(Case(timeouts.CountedTicks, TICKS), "no_tick_is_lost", "holds"),
    FixedCase(Case(timeouts.CountedTicks, replace(TICKS, max_delay=5)), "no_tick_is_lost", "holds"),
    FixedCase(Case(timeouts.IdempotentTicks, TICKS), "no_tick_is_lost", "violated"),
]


@dataclass
class Tally:
    # The comparisons that each law has decided, and those that it had to leave open.
    decided: Counter[Law] = field(default_factory=Counter)
    undecided: Counter[Law] = field(default_factory=Counter)
    errors: list[str] = field(default_factory=list)

    def add(self, other: "Tally") -> None:
        self.decided += other.decided
        self.undecided += other.undecided
        self.errors += other.errors


def is_merged(report: Report) -> bool:
    return any(MERGED in restriction for restriction in report.restrictions)


def timer_restrictions(report: Report) -> set[str]:
    """Returns the printed restrictions that hold a timer back."""
    return {text for text in report.restrictions if re.search("of a timer|wait|firings", text)}


def explore_within_restrictions(report: Report) -> Result | None:
    """Explores the executions that a search claims to cover, if there are few enough."""
    if not report.is_complete:
        return None
    try:
        return explore(
            report.case,
            max_states=MAX_EXPLORER_STATES,
            default_k=report.timer_messages,
            forbids_equal_retransmissions=is_merged(report),
        )
    except TooManyStates:
        return None


class Laws:
    """Checks the laws on one node. The counterexamples of every search are replayed."""

    def __init__(self, concord: Path, case: Case) -> None:
        self.concord = concord
        self.case = case
        self.tally = Tally()

    def decide(self, law: Law, failure: str | None, *reports: Report) -> None:
        self.tally.decided[law] += 1
        if failure:
            subject = f"{self.case.program.__name__} {self.case.seed}".strip()
            lines = [f"{law.name.lower()}: {subject}: {failure}"]
            self.tally.errors.append("\n  ".join(lines + [it.command() for it in reports]))

    def search(self, scenario: Scenario, threads: int = 1, observer: str = "invariants") -> Report:
        case = replace(self.case, scenario=scenario)
        arguments = (*SEARCH, "--threads", str(threads))
        report = command.report(self.concord, case, *arguments, observer=observer)
        for name in report.counterexamples:
            self.check_replay(report, name)
        return report

    def check_replay(self, report: Report, name: str) -> None:
        explorer = Explorer(unrestricted(report.case))
        replay = Replay(explorer, parse(report.counterexamples[name]), is_merged(report))
        try:
            reason = replay.rejection()
        except TooManyStates:
            self.tally.undecided[Law.REPLAY] += 1
            return
        self.decide(Law.REPLAY, reason and f"{name}: {reason}", report)

    def check_agreement(self, report: Report) -> None:
        expected = explore_within_restrictions(report)
        if expected is None:
            self.tally.undecided[Law.AGREEMENT] += 1
            return
        actual = report.result
        contradictions = [("violated", "holds")]
        views = expected.views - actual.views
        # After a merge, the search covers more executions than the explorer has taken.
        if not is_merged(report):
            contradictions.append(("holds", "violated"))
            views |= actual.views - expected.views
        differences = [
            f"{name} is {actual.verdicts[name]} in concord, {verdict} in the explorer"
            for name, verdict in expected.verdicts.items()
            if (verdict, actual.verdicts[name]) in contradictions
        ]
        if views:
            view = min(views, key=str)
            checker = "concord" if view in actual.views else "the explorer"
            differences.append(f"only {checker} reaches the views {view}")
        self.decide(Law.AGREEMENT, "; ".join(differences), report)

    def check_inclusion(self, law: Law, narrow: Report, wide: Report) -> None:
        """Checks that `wide` passes no property that `narrow` violates."""
        for name in narrow.counterexamples:
            verdict = wide.result.verdicts[name]
            if verdict == "violated":
                self.decide(law, None)
            elif verdict == "inconclusive" or is_excused(name, narrow, wide):
                self.tally.undecided[law] += 1
            else:
                self.decide(law, f"{name} is violated first, and then holds", narrow, wide)

    def check_equivalence(self, law: Law, first: Report, second: Report) -> None:
        self.check_inclusion(law, first, second)
        added = {
            name: file
            for name, file in second.counterexamples.items()
            if name not in first.counterexamples
        }
        self.check_inclusion(law, replace(second, counterexamples=added), first)

    def check_rerun(self, report: Report) -> None:
        if not report.counterexamples:
            return
        verdicts = command.rerun(self.concord, report.case, report.counterexamples)
        for name in report.counterexamples:
            failure = None if verdicts[name] == "confirmed" else f"{name} is {verdicts[name]}"
            self.decide(Law.RERUN, failure, report)

    def check_walks(self, search: Report, count: int) -> None:
        # Only a pass can contradict a walk, and shrinking a livelock takes many seconds.
        invariants = self.case.new_node(0).invariants()
        verdicts = search.result.verdicts
        names = [name for name in verdicts if verdicts[name] == "holds" or name in invariants]
        selection = [word for name in (*names, server.OBSERVER) for word in ("--property", name)]
        walks = command.report(self.concord, self.case, *WALKS, "--walks", str(count), *selection)
        self.check_rerun(walks)
        # A walk that has not settled in time proves nothing.
        certain = {
            name: file
            for name, file in walks.counterexamples.items()
            if "suspected" not in file["explanation"].get("cause", "")
        }
        self.check_inclusion(Law.WALKS, replace(walks, counterexamples=certain), search)
        self.check_reality(replace(walks, counterexamples=certain))
        for name in certain.keys() & invariants.keys():
            self.check_walk_replay(walks, name)
        if "holds" in verdicts.values() and not walks.counterexamples:
            self.decide(Law.WALKS, None)

    def check_walk_replay(self, walks: Report, name: str) -> None:
        counterexample = parse(walks.counterexamples[name])
        explorer = Explorer(unrestricted(self.case))
        # A walk omits the choices of the first starts, and shows the unsent messages of a crash as
        # drops, which the network does not have.
        starts = (explorer.first_starts(explorer.before_starts(), me) for me in explorer.nodes)
        if any(start.move.choices for start in chain(*starts)):
            return
        if any(step.move.verb == "drop" for step in counterexample.steps):
            return
        replay = Replay(explorer, counterexample, has_merged_copies=False)
        try:
            # The times of a walk are no whole milliseconds.
            reason = replay.search(checks_times=False)
        except TooManyStates:
            self.tally.undecided[Law.REPLAY] += 1
            return
        self.decide(Law.REPLAY, reason and f"{name}: {reason}", walks)

    def check_reality(self, walks: Report) -> None:
        # Walks ignore `timer_messages`. The case itself is smaller, and mostly has all they reach.
        unbounded = replace(self.case.scenario, timer_messages=None, fast_timers=True)
        for case in (self.case, replace(self.case, scenario=unbounded)):
            try:
                expected = explore(case, max_states=MAX_EXPLORER_STATES)
            except TooManyStates:
                self.tally.undecided[Law.REALITY] += 1
                return
            unreal = [f"the views {view}" for view in walks.result.views - expected.views]
            passes = expected.verdicts.keys() - expected.failures()
            unreal += [f"a violation of {name}" for name in passes & walks.counterexamples.keys()]
            if not unreal:
                break
        self.decide(Law.REALITY, f"only a walk has {min(unreal)}" if unreal else None, walks)

    def check_all(self, is_thorough: bool) -> Report:
        """Checks the laws, and returns the case's own search.

        Unless `is_thorough`, it takes a random sample of the variations, which leaves time for more
        nodes.
        """
        random = Random(f"{self.case.seed} laws")
        scenario = self.case.scenario
        base = self.search(scenario)
        self.check_agreement(base)

        gentle = list(gentler(scenario))
        harsh = list(harsher(scenario, random))
        if not is_thorough:
            gentle = random.sample(gentle, min(1, len(gentle)))
            # Only a violation can contradict a harsher scenario.
            harsh = random.sample(harsh, 1 if base.counterexamples else 0)
        for other in gentle + harsh:
            varied = self.search(other)
            self.check_agreement(varied)
            narrow, wide = (varied, base) if other in gentle else (base, varied)
            self.check_inclusion(Law.MONOTONY, narrow, wide)

        laws = [Law.INVARIANT, Law.THREADS, Law.RERUN, Law.WALKS]
        for law in laws if is_thorough else [random.choice(laws)]:
            if law == Law.INVARIANT:
                observers = ["none", "history_invariants"]
                for observer in observers if is_thorough else [random.choice(observers)]:
                    self.check_equivalence(law, base, self.search(scenario, observer=observer))
            elif law == Law.THREADS:
                self.check_equivalence(law, base, self.search(scenario, threads=3))
            elif law == Law.RERUN:
                self.check_rerun(base)
            else:
                self.check_walks(base, 40 if is_thorough else 10)
        return base


def is_excused(name: str, narrow: Report, wide: Report) -> bool:
    """Returns whether a restriction that only `wide` prints excludes `narrow`'s counterexample."""
    merges = is_merged(wide) and not is_merged(narrow)
    waits = bool(timer_restrictions(wide) - timer_restrictions(narrow))
    if not (merges or waits):
        return False
    counterexample = parse(narrow.counterexamples[name])
    free = Explorer(unrestricted(wide.case))
    bounded = Explorer(wide.case, default_k=wide.timer_messages) if waits else free
    try:
        is_real = Replay(free, counterexample, is_merged(narrow)).rejection() is None
        return is_real and bool(
            Replay(bounded, counterexample, is_merged(narrow), merges).rejection()
        )
    except TooManyStates:
        return True


def check_fixed_case(concord: Path, fixed: FixedCase) -> Tally:
    laws = Laws(concord, fixed.case)
    report = laws.check_all(is_thorough=True)
    verdict = report.result.verdicts[fixed.property]
    if verdict != fixed.verdict:
        laws.tally.errors.append(
            f"{fixed.case.program.__name__}: {fixed.property} is {verdict}, not {fixed.verdict}"
            f"\n  {report.command()}"
        )
    return laws.tally


def check_random_node(concord: Path, seed: str) -> Tally:
    laws = Laws(concord, timed_case(seed))
    laws.check_all(is_thorough=False)
    return laws.tally


def check_connected_node(concord: Path, seed: str) -> Tally:
    case, _ = first_case(connected_case, seed, CONNECTED_STATES)
    laws = Laws(concord, case)
    # Walks have their own implementation of connections, so every node takes some.
    laws.check_walks(laws.check_all(is_thorough=False), 40)
    return laws.tally


def print_errors(errors: list[str]) -> None:
    for error in errors:
        print(f"error: {error}", file=sys.stderr)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("concord", type=Path, help="the binary to test")
    parser.add_argument("--nodes", type=int, default=NODES, help="the number of random nodes")
    parser.add_argument(
        "--connected", type=int, default=CONNECTED_NODES, help="the number with connections"
    )
    parser.add_argument("--jobs", type=int, help="the number of processes (default: one per core)")
    options = parser.parse_args()
    concord = options.concord.resolve()
    seed = os.environ.get("CONCORD_SEED", "1")
    print(f"CONCORD_SEED={seed}", flush=True)

    total = Tally()
    seeds = [f"{seed}.{number}" for number in range(options.nodes)]
    connected_seeds = [f"{seed}.{number}" for number in range(options.connected)]
    with ProcessPoolExecutor(options.jobs) as pool:
        fixed = pool.map(partial(check_fixed_case, concord), FIXED_CASES)
        timed = pool.map(partial(check_random_node, concord), seeds)
        connected = pool.map(partial(check_connected_node, concord), connected_seeds)
        for tally in chain(fixed, timed, connected):
            total.add(tally)
            # The full size takes minutes, so each error is reported at once.
            print_errors(tally.errors)
    unused = [f"no case decides that {law.value}" for law in Law if not total.decided[law]]
    print_errors(unused)
    total.errors += unused

    for law in Law:
        print(f"{total.decided[law]:6} decided, {total.undecided[law]:5} open: {law.value}")
    nodes = options.nodes + options.connected
    print(f"{len(FIXED_CASES)} fixed cases, {nodes} random nodes: {len(total.errors)} errors")
    return 1 if total.errors else 0


if __name__ == "__main__":
    sys.exit(main())
