"""Finds the bugs that need a crash inside a step, or a power loss."""

import os

import pytest
from driver import NOTHING_FOUND, VIOLATED, Tools

POWER_LOSSES = {"calls": [["issue"] * 3, []], "crashes": 3, "converges": False}
CRASHES = {**POWER_LOSSES, "power_loss": False}

# Shrinking each finding takes seconds.
pytestmark = pytest.mark.skipif(not os.environ.get("CONCORD_FULL"), reason="long")


@pytest.mark.parametrize(
    ("bug", "evidence"),
    [
        ("--in-place", "after truncating last"),
        ("--send-first", "issued twice"),
        ("--no-framing", "of 9 bytes to b"),
    ],
)
def test_crash_inside_a_step_reveals_the_bug(tools: Tools, bug: str, evidence: str) -> None:
    assert evidence in tools.simulate(f"tickets.py {bug}", CRASHES, code=VIOLATED)


def test_reader_that_accepts_one_prefix_is_no_fix(tools: Tools) -> None:
    report = tools.simulate("tickets.py --no-framing", CRASHES, "--out=crashes", code=VIOLATED)
    assert "after 6 of 9 bytes" not in report
    options = tools.options("tickets.py --one-prefix", CRASHES)
    tools.run(tools.concord, "rerun", *options, "crashes", "--expect=holds", code=VIOLATED)


def test_power_loss_reveals_a_rename_without_a_sync(tools: Tools) -> None:
    assert "ValueError" in tools.simulate("tickets.py --no-sync", POWER_LOSSES, code=VIOLATED)


def test_rename_without_a_sync_passes_without_power_losses(tools: Tools) -> None:
    tools.simulate("tickets.py --no-sync", CRASHES, "--walks=50", code=NOTHING_FOUND)


def test_sync_rename_and_framed_send_pass(tools: Tools) -> None:
    tools.simulate("tickets.py", POWER_LOSSES, "--walks=150", code=NOTHING_FOUND)
