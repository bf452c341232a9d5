"""Checks the node under its scenario. Run it with `pytest`."""

import sys
from pathlib import Path

from concord_check import check


def test_node_converges() -> None:
    # Commit the folder `counterexamples`, and the bugs in it stay regression tests.
    check(
        [sys.executable, "node.py"],
        scenario="scenario.toml",
        counterexamples="counterexamples",
        cwd=Path(__file__).parent,
        timeout=300,
    )
