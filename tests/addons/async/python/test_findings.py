"""Finds seeded bugs with concord."""

from pathlib import Path

from driver import NOTHING_FOUND, UNUSABLE, VIOLATED, Tools

# Without timeouts, the walks are short, and so is their shrinking.
RELIABLE = {"calls": [["first"], []], "max_delay": 1}
LOSSY = {"calls": [["first", "second"], []], "losses": 2, "partitions": 1}


def test_framing_bug_is_found_and_replayed(tools: Tools, tmp_path: Path) -> None:
    buggy = "forwarder.py --no-framing"
    report = tools.simulate(buggy, RELIABLE, f"--out={tmp_path}", code=VIOLATED)
    assert "violates prefix" in report

    tools.run(tools.concord, "rerun", tmp_path, *tools.options(buggy, RELIABLE))
    fixed = tools.options("forwarder.py", RELIABLE)
    tools.run(tools.concord, "rerun", tmp_path, *fixed, "--expect=holds")


def test_resending_without_deduplication_is_violated(tools: Tools) -> None:
    report = tools.simulate("forwarder.py --no-deduplication", LOSSY, code=VIOLATED)
    assert "violates prefix" in report
    # The report shows bytes as text, and names a timer after its task.
    assert r"first\n" in report and "forward:" in report


def test_framing_and_deduplication_pass(tools: Tools) -> None:
    report = tools.simulate("forwarder.py", LOSSY, "--walks=20", code=NOTHING_FOUND)
    assert "ready tasks run in asyncio's order" in report


def test_view_follows_the_clock_of_an_idle_node(tools: Tools) -> None:
    scenario = {"calls": 0, "converges": False}
    tools.simulate("lease.py 10", scenario, "--walks=10", code=NOTHING_FOUND)
    assert "violates exclusive" in tools.simulate("lease.py 2", scenario, code=VIOLATED)


def test_time_passes_in_an_idle_system(tools: Tools) -> None:
    # These views differ only before the expiry, and the next ones only after it.
    tools.simulate("expiry.py", {"calls": 0}, "--walks=3", code=NOTHING_FOUND)
    assert "violates converges" in tools.simulate("expiry.py --stuck", {"calls": 0}, code=VIOLATED)


def test_simulation_without_calls_says_so(tools: Tools) -> None:
    report = tools.simulate("lease.py 10", {"converges": False}, "--walks=1", code=NOTHING_FOUND)
    assert "no call is made" in report


def test_search_is_refused(tools: Tools) -> None:
    options = tools.options("forwarder.py", RELIABLE)
    assert "use `concord simulate`" in tools.run(tools.concord, "check", *options, code=UNUSABLE)
