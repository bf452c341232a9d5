"""Compares the runtime, under concord, with the real event loop."""

import json

from driver import NOTHING_FOUND, PROGRAMS, Tools


def test_programs_give_the_results_of_the_real_loop(tools: Tools) -> None:
    real = json.loads(tools.run(tools.python, PROGRAMS / "differential.py", "--real"))
    # Loopback is fast and loses nothing. A walk that ends with other results violates `expect`.
    scenario = {"calls": [["run"]], "expect": real, "max_delay": 1, "clock_drift": 0}
    tools.simulate("differential.py", scenario, "--walks=5", code=NOTHING_FOUND)
