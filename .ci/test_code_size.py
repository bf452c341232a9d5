"""Tests of code_size.py."""

import contextlib
import io
import json
import unittest

from code_size import Sizes, Table, accepted, exit_code, optimized_libraries, problems

TABLE = Table("rustc 1", 320, {"concord-a": 100, "concord-b": 200})
WITHIN = {"concord-a": 100, "concord-b": 150}


def quiet_exit_code(sizes: Sizes, compiler: str) -> int:
    with contextlib.redirect_stdout(io.StringIO()):
        return exit_code(TABLE, sizes, compiler)


def artifact(name: str, level: str, file: str) -> str:
    fields = {"target": {"name": name}, "profile": {"opt_level": level}, "filenames": [file]}
    return json.dumps({"reason": "compiler-artifact", **fields})


class CodeSizeTest(unittest.TestCase):
    def test_growth_fails_only_with_the_recorded_compiler(self) -> None:
        grown = WITHIN | {"concord-a": 101}
        self.assertEqual(quiet_exit_code(WITHIN, "rustc 1"), 0)
        self.assertEqual(quiet_exit_code(grown, "rustc 1"), 1)
        self.assertEqual(quiet_exit_code(grown, "rustc 2"), 0)

    def test_largest_growth_comes_first(self) -> None:
        found = problems(TABLE, {"concord-a": 101, "concord-b": 230, "concord-new": 7})
        names = [problem.split()[0] for problem in found]
        self.assertEqual(names, ["concord-b", "concord-new", "concord-a"])

    def test_budget_of_an_unmeasured_crate_fails(self) -> None:
        self.assertEqual(quiet_exit_code({"concord-a": 100}, "rustc 1"), 1)

    def test_accepting_does_not_raise_the_limit(self) -> None:
        self.assertEqual(problems(accepted(TABLE, WITHIN, "rustc 1"), WITHIN), [])
        grown = {"concord-a": 100, "concord-b": 300}
        (problem,) = problems(accepted(TABLE, grown, "rustc 1"), grown)
        self.assertIn("their limit is 320 kB", problem)

    def test_table_round_trips(self) -> None:
        self.assertEqual(Table.parse(str(TABLE)), TABLE)

    def test_only_optimized_libraries_of_concord_count(self) -> None:
        messages = [
            artifact("concord_a", "s", "liba.rlib"),
            artifact("concord_a", "2", "a-test"),
            artifact("concord_b", "0", "libb.rlib"),
            artifact("serde", "3", "libserde.rlib"),
            json.dumps({"reason": "build-finished"}),
        ]
        self.assertEqual(optimized_libraries(messages), {"concord-a": "liba.rlib"})


if __name__ == "__main__":
    unittest.main()
