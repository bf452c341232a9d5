"""Tests of core_coverage.py."""

import subprocess
import tomllib
import unittest
from pathlib import Path
from typing import Any

from core_coverage import ROOT, SYSTEMS, WRAPPER, core_path, merge

FILE = "concord/src/systems/counter/process/mod.rs"


def function(first_line: int, *counts: int) -> dict[str, Any]:
    regions = [[line, 1, line, 9, count] for line, count in enumerate(counts, first_line)]
    return {"filenames": [FILE], "regions": regions}


def is_instrumented(package: str) -> bool:
    environment = {"CARGO_CRATE_NAME": package.replace("-", "_")}
    command = ["/bin/sh", "-c", WRAPPER, "wrapper", "/bin/echo"]
    return "instrument-coverage" in subprocess.check_output(command, env=environment, text=True)


class CoverageTest(unittest.TestCase):
    def test_only_cores_and_models_are_instrumented(self) -> None:
        for folder in [f"{place}/{it}" for place in ("models", "src/systems") for it in SYSTEMS]:
            manifest = tomllib.loads((ROOT / folder / "Cargo.toml").read_text())
            self.assertTrue(is_instrumented(manifest["package"]["name"]), folder)
        for package in ["concord-search", "concord-checker"]:
            self.assertFalse(is_instrumented(package), package)

    def test_only_current_cores_count(self) -> None:
        self.assertEqual(core_path(FILE), Path("counter/process/mod.rs"))
        for name in ["counter/shell/commit.rs", "counter/replay/step.rs", "stats/step.rs"]:
            self.assertIsNone(core_path(f"src/systems/{name}"))
        self.assertIsNone(core_path("models/counter/lib.rs"))

    def test_region_is_reached_if_any_instance_reaches_it(self) -> None:
        (file,) = merge([function(1, 1, 0, 0), function(1, 1, 5, 0), function(4, 0)]).values()
        self.assertEqual((len(file.reached), len(file.regions())), (2, 4))
        self.assertEqual(
            list(file.gaps(["pub fn append() {", "", "}", "fn fold() {}"])),
            ["1: fn append misses regions in the lines 3", "4: fn fold never runs"],
        )
