"""The dates and the faults that concord gives to a simulated machine."""

import json
from pathlib import Path

import pytest
from driver import NOTHING_FOUND, UNUSABLE, VIOLATED, Json, Tools

BASE = {"nodes": 2, "calls": 3, "converges": False, "audit": False}


def find(tools: Tools, situation: str, keys: Json, *flags: str) -> str:
    program = f"bare_machine.py {situation}"
    return tools.simulate(program, BASE | keys, "--walks=2000", *flags, code=VIOLATED)


def miss(tools: Tools, situation: str, keys: Json) -> str:
    program = f"bare_machine.py {situation}"
    return tools.simulate(program, BASE | keys, "--walks=20", "--depth=20", code=NOTHING_FOUND)


def rerun(tools: Tools, situation: str, keys: Json, *arguments: str | Path, code: int = 0) -> str:
    options = tools.options(f"bare_machine.py {situation}", BASE | keys)
    return tools.run(tools.concord, "rerun", *options, *arguments, code=code)


@pytest.mark.parametrize(("kind", "steps"), [("start", 2), ("restart", 3)])
def test_crash_within_a_step_is_found_and_shrunk(tools: Tools, kind: str, steps: int) -> None:
    keys = {"crashes": 2, "faulty_nodes": [1], "power_loss": True}
    report = find(tools, f"crash-{kind}-2", keys)
    assert ", and b crashes at point 2" in report
    assert f"violated in {steps} steps" in report


def test_crash_within_a_step_spends_the_budget(tools: Tools) -> None:
    report = miss(tools, "crash-restart-1", {"crashes": 1, "power_loss": False})
    assert "(power_loss)" in report
    assert "precede its crash" not in report


@pytest.mark.parametrize(
    ("saved", "moved"),
    [
        ("crash-call-1", "crash-call-90 --long"),
        ("crash-call-1", "crash-timer-40 --long --timer --late"),
        ("crash-after-call", "crash-call-90 --long"),
    ],
)
def test_moved_crash_point_is_no_fix(tools: Tools, tmp_path: Path, saved: str, moved: str) -> None:
    keys = {"crashes": 1}
    find(tools, saved, keys, f"--out={tmp_path}")
    rerun(tools, saved, keys, tmp_path)
    report = rerun(tools, moved, keys, tmp_path, "--expect=holds", code=VIOLATED)
    assert report.strip().endswith("by other steps, which `check` or `simulate` shows")


def test_replay_without_new_walks_confirms_no_fix(tools: Tools, tmp_path: Path) -> None:
    find(tools, "any-skew", {}, f"--out={tmp_path}")
    rerun(tools, "never", {}, tmp_path, "--expect=holds")
    rerun(tools, "never --slow", {}, tmp_path, "--expect=holds", "--timeout=1", code=NOTHING_FOUND)


def settle(tools: Tools, situation: str, code: int) -> str:
    keys = BASE | {"converges": True, "settle_steps": 150}
    return tools.simulate(f"bare_machine.py {situation}", keys, "--walks=1", "--depth=3", code=code)


@pytest.mark.parametrize(
    "situation",
    [
        "far-deadline",
        "far-deadline --strict",
        "far-deadline --heartbeats",
        "near-deadline --heartbeats",
    ],
)
def test_deadline_that_a_tick_polls_is_no_livelock(tools: Tools, situation: str) -> None:
    assert "ticks have used up the fair steps" in settle(tools, situation, NOTHING_FOUND)


@pytest.mark.parametrize(
    "situation", ["hang", "hang --heartbeats", "watchdog", "watchdog --heartbeats"]
)
def test_skipped_time_hides_no_hang(tools: Tools, situation: str) -> None:
    assert "suspected livelock" in settle(tools, situation, VIOLATED)


def test_suspected_livelock_states_how_long_the_program_could_wait(tools: Tools) -> None:
    report = settle(tools, "far-deadline --strict --heartbeats", VIOLATED)
    assert "of virtual time; if the program may wait longer, raise `settle_steps`" in report
    assert "could not be tested by skipping time: too many ticks at once" in report


def test_crash_may_be_a_power_loss_unless_the_scenario_rules_it_out(tools: Tools) -> None:
    report = find(tools, "power-loss", {"crashes": 1})
    assert "by a power loss" in report or "loses power" in report
    miss(tools, "power-loss", {"crashes": 1, "power_loss": False})


def test_counterexample_keeps_its_default_for_power_loss(tools: Tools, tmp_path: Path) -> None:
    folder = tmp_path / "found"
    find(tools, "power-loss", {"crashes": 1}, f"--out={folder}")
    rerun(tools, "power-loss", {"crashes": 1}, folder)
    # A file of an earlier release lacks the bound.
    [file] = folder.glob("*.json")
    saved = json.loads(file.read_text())
    del saved["bounds"]["power_loss"]
    file.write_text(json.dumps(saved))
    rerun(tools, "power-loss", {"crashes": 1}, folder, code=VIOLATED)
    rerun(tools, "power-loss", {"crashes": 1, "power_loss": True}, folder)


def test_connection_times_out_only_after_a_fault(tools: Tools) -> None:
    assert "by a timeout" in find(tools, "timeout", {"partitions": 1})
    miss(tools, "timeout", {})


def test_dates_reach_their_skew_and_stay_within_it(tools: Tools) -> None:
    assert "its date 100ms ahead" in find(tools, "full-skew", {"max_delay": 0, "clock_drift": 0})
    keys = {"max_delay": 0, "crashes": 1, "data_losses": 2}
    miss(tools, "bad-date --timer", keys)
    miss(tools, "any-skew --timer", keys | {"clock_skew": 0})


def test_data_loss_restores_the_files_of_a_backup(tools: Tools) -> None:
    keys = {"calls": [list("abc")], "data_losses": 1, "converges": False}
    walks = ["--seed=1", "--depth=10"]
    tools.simulate("letters.py", keys, *walks, "--walks=20", code=NOTHING_FOUND)
    report = tools.simulate("letters.py", keys | {"backups": 1}, *walks, code=VIOLATED)
    assert 'returned "ac"' in report


def test_counterexample_without_a_machine_reruns_without_one(tools: Tools, tmp_path: Path) -> None:
    find(tools, "call-without-machine --plain", {}, f"--out={tmp_path}")
    rerun(tools, "call-without-machine", {}, tmp_path)


def test_explicit_drift_ends_lateness_also_in_a_rerun(tools: Tools, tmp_path: Path) -> None:
    miss(tools, "call-without-lateness", {})
    find(tools, "call-without-lateness", {}, "--bound=clock_drift_ppm=5", f"--out={tmp_path}")
    rerun(tools, "call-without-lateness", {}, tmp_path)


@pytest.mark.parametrize(
    ("keys", "error"),
    [
        ({"clock_skew": 5}, "`clock_skew` needs a simulated machine"),
        ({"clock_skew": -1}, "`clock_skew` must be a number of milliseconds"),
        ({"power_loss": True, "crashes": 1}, "`power_loss` needs a simulated machine"),
        ({"power_loss": True}, "it needs `crashes`"),
    ],
)
def test_key_that_cannot_apply_is_refused(tools: Tools, keys: Json, error: str) -> None:
    assert error in tools.simulate("bare_machine.py none --plain", keys, code=UNUSABLE)
