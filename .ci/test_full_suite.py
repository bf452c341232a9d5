"""Tests that the full suite runs whatever the default suite leaves out."""

import unittest

from full_suite import Target, plan


class PlanTest(unittest.TestCase):
    def test_covered_target_runs_only_its_ignored_tests(self) -> None:
        runs = plan([Target("test", "cli", is_covered=True)], "ci.toml")
        self.assertEqual(runs[0], ["--config", "ci.toml", "--test=cli", "--", "--ignored"])

    def test_unlisted_target_with_sizes_runs_all_of_its_tests(self) -> None:
        runs = plan([Target("example", "counter", is_covered=False)], "ci.toml")
        self.assertEqual(runs[0], ["--example=counter", "--", "--include-ignored"])

    def test_unit_tests_and_doctests_always_run(self) -> None:
        libraries = [Target(kind, "a", is_covered=True) for kind in ("lib", "proc-macro")]
        expected = [
            ["--lib", "--", "--include-ignored"],
            ["--doc", "--exclude=concord-prove", "--", "--include-ignored"],
        ]
        self.assertEqual(plan(libraries, "ci.toml"), expected)
