"""Late timers, running clocks, their origins, and the date."""

import contextlib

import pytest
from driver import NOTHING_FOUND, VIOLATED, Node, Program, Tools
from test_launch import TEMPLATE
from timeline import TimedNode

EPOCH = 1_704_067_200


@pytest.mark.parametrize(("max_lateness", "orders"), [(0, {"ABC"}), (3, {"ABC", "ACB"})])
def test_close_timers_meet_if_late(program: Program, max_lateness: int, orders: set[str]) -> None:
    answer = TimedNode(program, max_lateness=max_lateness).finish("""
        loop = asyncio.get_running_loop()
        def add(letter): log[-1] += letter
        def first(): log.append("A"); loop.call_soon(add, "B")
        for second in range(1, 20):
            loop.call_later(second, first)
            loop.call_later(second + 0.0001, add, "C")
    """)
    assert set(answer["view"]) == orders


def test_lateness_stays_within_its_maximum(program: Program) -> None:
    source = "for _ in range(50): asyncio.get_running_loop().call_later(1, int)"
    durations = TimedNode(program, max_lateness=3).execute(source)["timers"].values()
    assert min(durations) == 1000 and 1001 < max(durations) <= 1003


@pytest.mark.parametrize("clock", ["time.perf_counter", "time.time", "time.monotonic_ns"])
@pytest.mark.parametrize("milliseconds", [0, 9e12])
def test_clock_advances_between_reads(program: Program, clock: str, milliseconds: float) -> None:
    source = f"len({{{clock}() for _ in range(9)}})"
    assert TimedNode(program).evaluate(source, time=milliseconds) == 9


def test_reads_neither_shorten_sleeps_nor_accumulate_a_lead(program: Program) -> None:
    node = TimedNode(program)
    answer = node.finish("""
        for _ in range(10):
            began = max(monotonic() for _ in range(1000))
            await asyncio.sleep(1)
            assert monotonic() - began >= 1
        log.append(time.time())
    """)
    assert answer["view"][0] - EPOCH == pytest.approx(node.time / 1000, abs=1e-5)


def test_view_takes_no_time(program: Program) -> None:
    source = "sys.modules['__main__'].Interpreter.view = lambda _: monotonic() - monotonic()"
    assert TimedNode(program).execute(source)["view"] == 0


def test_monotonic_origin_changes_only_with_the_boot(program: Program) -> None:
    other = TimedNode(program, seed=2).evaluate("monotonic()")
    node = TimedNode(program)
    origin = node.evaluate("monotonic()")
    assert abs(origin - other) > 3600
    node.step("restart", seed=7)
    assert node.evaluate("monotonic()") == pytest.approx(origin, abs=0.001)
    node.step("restart", seed=7, power_loss=True)
    assert abs(node.evaluate("monotonic()") - origin) > 3600


@pytest.mark.parametrize(
    "seconds",
    [
        "time.process_time()",
        "time.thread_time_ns() / 1e9",
        "time.clock_gettime(time.CLOCK_PROCESS_CPUTIME_ID)",
        "time.clock_gettime(time.CLOCK_THREAD_CPUTIME_ID)",
        "__import__('os').times().user",
    ],
)
def test_cpu_time_begins_at_zero_at_each_start(program: Program, seconds: str) -> None:
    node = TimedNode(program)
    assert 0 <= node.evaluate(seconds) < 0.001
    node.step("restart", time=60_000)
    assert 0 <= node.evaluate(seconds, time=60_000) < 0.001
    assert node.evaluate(seconds, time=62_000) == pytest.approx(2, abs=0.001)


def test_reading_of_the_import_stays_recent(tools: Tools, node: Node) -> None:
    source = "from time import monotonic as now; began = now()\n"
    source += "asyncio.get_event_loop().call_soon(lambda: log.append(now() - began < 1))"
    with contextlib.closing(Program(tools, "-c", TEMPLATE.format(source))) as program:
        started = TimedNode(program).started
    assert started["view"] == [True]
    assert "one origin" in str(started["restrictions"])
    assert "one origin" not in str(node.started["restrictions"])


def test_date_moves_only_the_wall_clock(node: Node) -> None:
    clocks = node.evaluate("[time.time(), monotonic()]", time=1000, date=-5000)
    assert clocks == [EPOCH - 5, 100_001]


def test_lease_needs_a_margin_for_late_timers(tools: Tools) -> None:
    scenario = {"nodes": 1, "calls": 0}
    assert "has ended" in tools.simulate("renewal.py 0.0001", scenario, "--walks=99", code=VIOLATED)
    tools.simulate("renewal.py 0.05", scenario, "--walks=8", code=NOTHING_FOUND)
