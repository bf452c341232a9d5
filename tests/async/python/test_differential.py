"""Compares the runtime, under concord, with the real event loop."""

import json

from driver import NOTHING_FOUND, PROGRAMS, VIOLATED, Json, Tools


def scenario(expected: object) -> Json:
    # Loopback is fast and loses nothing.
    return {"calls": [["run"]], "expect": expected, "max_delay": 1, "clock_drift": 0}


def test_programs_give_the_results_of_the_real_loop(tools: Tools) -> None:
    real = json.loads(tools.run(tools.python, PROGRAMS / "differential.py", "--real"))
    tools.simulate("differential.py", scenario(real), "--walks=5", code=NOTHING_FOUND)


def test_comparison_notices_another_result(tools: Tools) -> None:
    report = tools.simulate("differential.py", scenario({}), "--walks=1", code=VIOLATED)
    assert "violates expected_value" in report
