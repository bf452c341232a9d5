"""Tests of builds.py."""

import unittest

from builds import build_arguments, commands, differences, package, parse, render

LISTED = {
    "cargo plain": frozenset({"concord-base", "stateright"}),
    "cargo plain causal": frozenset({"concord-base", "stateright"}),
    "cargo test": frozenset(f"a-long-name-{number}" for number in range(40)),
}


class BuildsTest(unittest.TestCase):
    def test_table_reads_back(self) -> None:
        self.assertEqual(parse(render(LISTED)), LISTED)

    def test_further_package_is_reported(self) -> None:
        built = LISTED | {"cargo plain": frozenset({"stateright", "tokio"})}
        expected = [
            "`cargo plain` also builds tokio",
            "`cargo plain` no longer builds concord-base",
        ]
        self.assertEqual(list(differences(LISTED, built)), expected)
        self.assertEqual(list(differences(LISTED, LISTED)), [])

    def test_new_command_is_reported(self) -> None:
        built = LISTED | {"cargo run": frozenset({"concord"})}
        self.assertEqual(list(differences(LISTED, built)), ["`cargo run` is not listed"])

    def test_command_of_one_subject_stands_for_all(self) -> None:
        found = list(commands("$ cargo test  # all\nRun `cargo doc`.\ncargo plain causal\n"))
        self.assertEqual(found[:2], ["cargo test", "cargo plain broadcast"])
        self.assertEqual(len(found), 6)

    def test_running_a_program_is_planned_as_its_build(self) -> None:
        aliases = {"plain": "run --package models --"}
        planned = build_arguments("cargo plain causal", aliases)
        self.assertEqual(planned, ["build", "--package", "models"])
        self.assertEqual(build_arguments("cargo run -- prove", aliases), ["build", "--bin=concord"])

    def test_package_is_named_by_either_form_of_id(self) -> None:
        self.assertEqual(package({"pkg_id": "path+file:///a/main#concord@0.1.4"}), "concord")
        self.assertEqual(package({"pkg_id": "path+file:///a/concord#0.1.4"}), "concord")
