"""The table of parts, compared with the programs that it calls."""

import os
import re
import subprocess
import unittest
from pathlib import Path
from unittest import mock

from harness import sources
from harness.errors import Failure

from release import minimums, parts, site
from release.__main__ import ROOT
from release.package import Package
from release.parts import PARTS, Job
from release.runner import require_conditions

RESULTS = Path("/results")
SITE = site.Site(ROOT, RESULTS, Package(RESULTS / "a.tar.gz", RESULTS / "a.deb", "", ""), "")
BY_NAME = {part.name: part for part in PARTS}
ON_THE_SOURCE = {"libfuzzer", "matrix", "cargo-install", "checks"}


def commands_of(part):
    job = Job(SITE, Path("/try"), Path("/scratch"), 7)
    return [command for piece in part.pieces for command in piece.commands(job)]


def source(path):
    return (ROOT / path).read_text()


class Parts(unittest.TestCase):
    def test_every_command_names_the_package_and_no_build_of_the_checkout(self):
        for part in PARTS:
            for command in [] if part.name in ON_THE_SOURCE else commands_of(part):
                self.assertRegex(str(command), r"/results/(programs|a\.tar\.gz|a\.deb)")
                self.assertNotRegex(str(command), rf"{re.escape(str(SITE.target))}/(release|debug)")

    def test_no_build_replaces_a_program_of_the_package(self):
        for build in {build.name: build for part in PARTS for build in part.builds}.values():
            for command in build.commands(SITE):
                self.assertNotRegex(str(command), r"/(rowctl|rowlock-node|rowlock-api)( |$)")

    def test_faults_last_thirty_minutes_at_the_default_rate_and_meet_five_nodes(self):
        commands = " ".join(map(str, commands_of(BY_NAME["faults"])))
        self.assertEqual(sum(map(int, re.findall(r"--minutes (\d+)", commands))), 30)
        self.assertNotIn("--rate", commands)
        self.assertEqual([piece.draw_seed() % 5 for piece in BY_NAME["faults"].pieces], [1, 2, 3])

    def test_long_pieces_are_long_enough_for_the_suite_to_demand_everything(self):
        whole = re.findall(r"WHOLE_MIN: .*\((\d+) \* 60\)", source("jepsen-style-tests/src/cli/mod.rs"))
        self.assertGreaterEqual(minimums.FAULTS_LONG_MINUTES, int(whole[0]))

        full = re.findall(r"FULL_SWEEP_SEEDS: u64 = ([\d_]+)", source("jepsen-style-tests/sim/src/coverage.rs"))
        self.assertGreaterEqual(minimums.SEEDS_PER_PIECE, int(full[0]))

    def test_pieces_of_the_matrix_take_all_slices(self):
        taken = [command.variables["SLICE"] for command in commands_of(BY_NAME["matrix"])]
        self.assertEqual(taken, [f"{number}/{len(taken)}" for number in range(1, len(taken) + 1)])

    def test_checkers_name_files_and_skipped_groups_exist(self):
        for part in PARTS:
            for pathspec in part.checker:
                self.assertTrue(sources.files(ROOT, [pathspec.removeprefix(":!")]), f"{part.name}: {pathspec}")

        for name in parts.GROUPS_OF_OTHER_PARTS:
            self.assertIn(f"[groups.{name}]", source(".ci/checks/table.toml"))

    def test_any_change_of_a_golden_file_is_compared_with_the_newest_release(self):
        (command,) = commands_of(BY_NAME["checks"])
        self.assertNotIn("newest-release", str(command))
        self.assertIn("raft-store/core/tests/goldens/v1.txt", sources.files(ROOT, BY_NAME["checks"].checker))

    def test_each_checker_has_its_own_script(self):
        for part, script in [
            ("ticket", "scripts/release/ticket.py"),
            ("cargo-install", "scripts/release/ticket.py"),
            ("compat", "scripts/system/compat/check"),
            ("machines", "scripts/system/machines/check"),
            ("machines", ".ci/servers/s3-server"),
            ("faults", "jepsen-style-tests/src/main.rs"),
            ("matrix", "api-server/tests/purchases/main.rs"),
            ("bench", "scripts/bench/holds"),
        ]:
            self.assertIn(script, sources.files(ROOT, BY_NAME[part].checker))

    def test_every_part_of_the_benchmark_is_a_piece(self):
        words = re.findall(r'\("([\w-]+)", Part::\w+\)', source("scripts/bench/comparison/src/plan.rs"))
        self.assertEqual(parts.BENCH_PARTS, [*words, "reports"])

    def test_all_that_make_bench_builds_and_runs_is_covered(self):
        recipe = source("Makefile").split("\nbench:\n")[1].split("\n\n")[0]
        builds = [command for part in PARTS for build in part.builds for command in build.commands(SITE)]
        commands = [*builds, *(command for part in PARTS for command in commands_of(part))]

        wanted = re.findall(r"scripts/[\w/-]+", recipe) + re.findall(r"\$\(OPTIMISE\) (.*)", recipe)[0].split()
        self.assertEqual(set(wanted) - {str(word) for command in commands for word in command.words}, set())

    def test_the_records_are_not_checked_without_buf(self):
        absent = subprocess.CompletedProcess([], 1, "", "error: buf 1.76 or later is missing. Run: make tools\n")
        with (
            mock.patch.object(site.Site, "attempt", return_value=absent) as attempt,
            self.assertRaisesRegex(Failure, "compat: buf 1.76 or later is missing. Run: make tools"),
        ):
            require_conditions(SITE, [BY_NAME["compat"]])

        attempt.assert_called_once_with(".ci/tool", "buf", "--version")

    def test_variables_that_select_cases_or_programs_do_not_reach_a_command(self):
        variables = {"CELLS": "Single", "ROWLOCK_BIN": "target/debug", "ROWLOCK_TOOLS": "/tools"}
        with mock.patch.dict(os.environ, variables, clear=True):
            self.assertEqual(site.environment(), {"ROWLOCK_TOOLS": "/tools"})
