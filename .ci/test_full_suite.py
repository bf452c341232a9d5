"""Tests that the full suite runs whatever the default suite leaves out."""

import io
import tempfile
import unittest
from contextlib import redirect_stdout
from pathlib import Path

from full_suite import Target, passes


def selection(content: bytes, *, is_default: bool) -> str:
    """Returns the flag that selects the tests of an executable with this content."""
    with tempfile.TemporaryDirectory() as folder:
        executable = Path(folder, "cli")
        executable.write_bytes(content)
        return Target("test", "cli", executable, Path(folder), is_default).command()[1]


class FullSuiteTest(unittest.TestCase):
    def test_default_target_without_sizes_runs_only_its_ignored_tests(self) -> None:
        self.assertEqual(selection(b"CONCORD_SOAK", is_default=True), "--ignored")

    def test_default_target_with_sizes_runs_all_of_its_tests(self) -> None:
        self.assertEqual(selection(b"CONCORD_FULL", is_default=True), "--include-ignored")

    def test_other_target_runs_all_of_its_tests(self) -> None:
        self.assertEqual(selection(b"", is_default=False), "--include-ignored")

    def test_example_is_not_mistaken_for_the_optimized_test_of_its_name(self) -> None:
        for kind, expected in [("test", True), ("example", False)]:
            target = Target(kind, "published", Path(), Path(), is_default=True)
            self.assertEqual(target.needs_optimization(), expected)

    def test_command_runs_at_full_size_and_can_fail(self) -> None:
        with redirect_stdout(io.StringIO()):
            self.assertTrue(passes(["sh", "-c", 'test "$CONCORD_FULL" = 1'], Path()))
            self.assertFalse(passes(["false"], None))
