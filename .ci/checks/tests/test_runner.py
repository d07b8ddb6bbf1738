"""The whole command, in a small repository whose groups are stand-ins."""

import io
import os
import shutil
import signal
import subprocess
import tempfile
import unittest
from contextlib import redirect_stderr, redirect_stdout
from pathlib import Path
from unittest import mock

from checks import schedule
from checks.__main__ import ROOT, main

DAY = 24 * 3600
ROTATING = ["one", "two", "three", "four"]
# No group that merely takes its turn can start after this.
LATE = ["--budget", "--spent", str(schedule.BUDGET_SECONDS)]


def group(name, when="in turn", tier="system", more=""):
    """A group notes that it has run, and fails if its folder has the word `fault`."""
    return f"""
        [groups.{name}]
        tier = "{tier}"
        when = "{when}"
        run = 'echo {name}${{SLICE:+:$SLICE}} >>../ran; ! grep -rs fault {name}'
        own = ["{name}"]
        seconds = 200
        {more}
    """


class Runner(unittest.TestCase):
    def setUp(self):
        # A shell starts background commands with SIGINT ignored.
        self.addCleanup(signal.signal, signal.SIGINT, signal.signal(signal.SIGINT, signal.default_int_handler))

        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.root = self.folder / "clone"
        variables = {name: os.environ[name] for name in ("PATH", "HOME", "RUSTUP_HOME") if name in os.environ}
        variables |= {"XDG_CACHE_HOME": str(self.folder / "cache"), "GIT_CONFIG_GLOBAL": os.devnull}
        self.enterContext(mock.patch.dict(os.environ, variables, clear=True))

        self.write(".gitignore", "target")
        shutil.copy(ROOT / "rust-toolchain.toml", self.root)
        self.table(group("test", "always", "test"), group("guard", "always"), *map(group, ROTATING))
        for name in ROTATING:
            self.write(f"{name}/source", "first")

        self.now = 1_700_000_000
        self.git("init")
        self.commit()

    def write(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def table(self, *groups):
        self.write(".ci/checks/table.toml", "".join(groups))

    def git(self, *arguments):
        command = ["git", "-c", "user.name=Test", "-c", "user.email=test@example.org", *arguments]
        variables = os.environ | {"GIT_COMMITTER_DATE": f"{self.now} +0000"}
        subprocess.run(command, cwd=self.root, env=variables, check=True, capture_output=True)

    def commit(self, name="code", after=DAY):
        self.now += after
        self.write(name, str(self.now))
        self.git("add", "--all")
        self.git("commit", "--message", "Change")

    def forget(self):
        shutil.rmtree(self.folder / "cache", ignore_errors=True)

    def check(self, *arguments):
        """Returns the exit code, and the groups that have run."""
        (self.folder / "ran").write_text("")
        output = io.TextIOWrapper(io.BytesIO(), write_through=True)
        with redirect_stdout(output), redirect_stderr(output):
            status = main(arguments, self.root)
        self.printed = output.buffer.getvalue().decode()
        return status, (self.folder / "ran").read_text().split()

    def test_pass_counts_until_an_input_changes_and_again_when_it_is_restored(self):
        everything = ["test", "guard", *ROTATING]
        self.assertEqual(self.check(), (0, everything))
        self.commit("manual.md")
        self.assertEqual(self.check(), (0, []))

        self.write("new", "not committed")
        self.assertEqual(self.check(), (0, everything))
        (self.root / "new").unlink()
        self.assertEqual(self.check(), (0, []))
        self.assertEqual(self.check("--again", "two"), (0, ["two"]))

    def test_page_voids_only_the_pass_of_the_group_that_reads_it(self):
        self.table(group("one", more='pages = ["manual.md"]'), group("two"))
        self.check()
        self.commit("manual.md")
        self.assertEqual(self.check(), (0, ["one"]))

    def test_pass_counts_in_another_clone_and_in_an_unpacked_archive(self):
        self.check()
        self.root = shutil.copytree(self.root, self.folder / "other")
        self.assertEqual(self.check(), (0, []))
        shutil.rmtree(self.root / ".git")
        self.assertEqual(self.check(), (0, []))

    def test_pass_is_not_remembered_if_an_input_changed_meanwhile(self):
        self.table(group("one").replace("! grep -rs fault one", "echo edit >>code"))
        before = (self.root / "code").read_text()
        self.check()
        self.write("code", before)
        self.assertEqual(self.check(), (0, ["one"]))

    def test_ci_calls_the_first_tier_even_after_a_pass(self):
        self.check()
        self.assertEqual(self.check("--budget"), (0, ["test"]))

    def test_all_failures_are_reported_and_stop_no_other_group(self):
        self.write("test/source", "first fault")
        self.write("three/source", "second fault")
        self.assertEqual(self.check(), (1, ["test", "guard", *ROTATING]))

        summary = self.printed.partition("four: passed")[2]
        for text in ("first fault", "second fault", ".ci/check test", ".ci/check three", "4 passed, 2 failed"):
            self.assertIn(text, summary)

    def test_failure_beside_the_other_groups_fails_the_run(self):
        self.table(group("one", more='cores = "beside"'), group("two", more='cores = "alone"'))
        self.write("one/source", "a fault")
        self.assertEqual(self.check(), (1, ["one", "two"]))
        self.assertIn("a fault", self.printed)

    def test_failed_preparation_fails_the_groups_that_need_it(self):
        needing = [group(name, more='needs = ["programs"]') for name in ("one", "two")]
        self.table('[preparations]\nprograms = "echo build >>../ran; false"', *needing, group("three"))
        self.assertEqual(self.check(), (1, ["build", "three"]))
        self.assertEqual(self.printed.count("could not run without programs"), 2)

    def test_used_up_budget_leaves_the_fixed_groups_and_one_turn_and_names_the_rest(self):
        self.assertEqual(self.check(*LATE), (0, ["test", "guard", "two"]))
        self.assertRegex(self.printed, "Left out.*: three, four, one")

    def test_near_the_limit_only_the_fixed_groups_start(self):
        self.write("one/source", "changed")
        self.assertEqual(self.check("--budget", "--spent", str(75 * 60)), (0, ["test", "guard"]))

    def test_group_that_hangs_is_ended_and_fails_before_ci_is_stopped(self):
        self.table(group("guard", "always").replace("! grep -rs fault guard", "exec sleep 60"))
        self.assertEqual(self.check("--budget", "--spent", str(89 * 60))[0], 1)
        self.assertIn("the run's time was up", self.printed)

    def test_interrupted_group_has_no_pass(self):
        self.table(group("one"), group("two").replace("! grep -rs fault two", "kill -INT $PPID; exec sleep 60"))
        self.assertEqual(self.check(), (1, ["one", "two"]))
        self.assertEqual(self.check(), (1, ["two"]))

    def test_fault_in_an_own_folder_fails_the_next_run_with_and_without_a_cache(self):
        for has_cache in (True, False):
            for is_committed in (True, False):
                for name in ROTATING:
                    with self.subTest(has_cache=has_cache, is_committed=is_committed, name=name):
                        self.assert_fault_is_found(name, has_cache, is_committed)

    def assert_fault_is_found(self, name, has_cache, is_committed):
        # All other groups have changed too, a little earlier.
        self.check(*ROTATING)
        for other in ROTATING:
            self.commit(f"{other}/source", after=60)

        self.write(f"{name}/planted", "fault")
        if is_committed:
            self.commit(after=60)
            self.commit("manual.md", after=60)
        if not has_cache:
            self.forget()

        status, ran = self.check(*LATE)
        (self.root / name / "planted").unlink()
        self.assertEqual((status, name in ran), (1, True))

    def test_change_long_before_head_is_known_from_the_cache(self):
        self.check()
        self.commit("four/source")
        self.commit()
        self.assertEqual(self.check(*LATE), (0, ["test", "guard", "four", "one"]))

    def test_changes_of_the_manual_take_no_time_from_the_change_of_code_before_them(self):
        self.write("four/planted", "fault")
        self.commit()
        self.commit("one/page.md", after=60)
        self.commit("three/page.md", after=60)

        status, ran = self.check(*LATE)
        self.assertEqual((status, ran[2:4]), (1, ["four", "three"]))

    def test_merge_of_an_old_branch_is_a_new_change(self):
        self.git("switch", "--create", "branch")
        self.write("one/planted", "fault")
        self.commit("one/source")
        self.git("switch", "-")
        self.commit()
        self.git("merge", "--no-ff", "--no-edit", "branch")

        self.check("--budget", "--list")
        self.assertRegex(self.printed, r"(?m)^one .* its folders changed$")

    def test_changed_groups_are_those_of_ones_own_commits_and_edits(self):
        self.commit("one/source")
        self.git("clone", ".", "../other")
        self.root = self.folder / "other"
        self.assertEqual(self.check("--changed"), (0, []))
        self.assertIn("No group owns a file that you have changed", self.printed)

        self.git("switch", "--create", "feature")
        self.commit("two/source")
        (self.root / "four/source").unlink()
        self.assertEqual(self.check("--changed"), (0, ["two", "four"]))

    def test_failed_group_runs_with_its_slice_until_it_passes(self):
        self.table(group("one", more="slices = 3").replace("fault one", "fault code"), group("two"), group("three"))
        self.write("code", "fault")
        _, (failed,) = self.check("one")

        for _ in range(3):
            status, ran = self.check(*LATE)
            self.assertEqual((status, ran[0]), (1, failed))

    def test_failure_is_settled_neither_by_another_slice_nor_by_lack_of_time(self):
        self.table(group("one", more="slices = 3").replace("! grep -rs fault one", "test $SLICE != 5/7"))
        for chosen, status in [("5/7", 1), ("6/7", 0)]:
            with mock.patch.dict(os.environ, {"SLICE": chosen}):
                self.assertEqual(self.check(), (status, [f"one:{chosen}"]))

        self.assertEqual(self.check(*LATE), (1, ["one:5/7"]))
        self.assertEqual(self.check("--budget", "--spent", str(75 * 60)), (1, []))

    def test_failure_of_all_slices_is_repeated_with_all_slices(self):
        fails_if_whole = 'test "$SLICE" != 1/1'
        groups = [group("one", more="slices = 3"), group("two", more="slices = 1")]
        self.table(*(it.replace("! grep -rs fault", f"{fails_if_whole} #") for it in groups))
        with mock.patch.dict(os.environ, {"SLICE": "1/1"}):
            self.check()

        self.assertEqual(self.check(), (1, ["one:1/1", "two:1/1"]))

        # CI has no time for that, but must not hide it.
        self.assertEqual(self.check("--budget"), (1, []))
        self.assertIn("SLICE=1/1 .ci/check one", self.printed)

    def test_fault_is_found_without_a_cache_behind_a_later_change_of_another_group(self):
        self.table(*(group(name).replace("200", "100") for name in ROTATING))
        self.write("two/planted", "fault")
        self.commit()
        for _ in range(3):
            self.commit("three/source", after=60)

        status, ran = self.check(*LATE)
        self.assertEqual((status, ran[:2]), (1, ["three", "two"]))

    def test_each_group_and_slice_comes_up_within_groups_times_slices_runs(self):
        self.table(group("guard", "always", more="slices = 5"), *(group(it, more="slices = 2") for it in ROTATING))
        owed = {f"guard:{k}/5" for k in range(1, 6)} | {f"{name}:{k}/2" for name in ROTATING for k in (1, 2)}

        for has_cache in (True, False):
            ran = set()
            for _ in range(len(ROTATING) * 2):
                self.commit()
                if not has_cache:
                    self.forget()
                ran.update(self.check(*LATE)[1])
            self.assertEqual(ran, owed)

    def test_named_slice_is_owed_until_it_or_the_whole_has_passed(self):
        self.table(group("one", more="slices = 3"), group("two"))
        self.check()

        for chosen, owed in [("2/7", ["one:2/7"]), ("2/7", []), ("1/1", ["one:1/1"]), ("3/7", [])]:
            os.environ["SLICE"] = chosen
            self.assertEqual(self.check(), (0, owed))

    def test_nightly_group_runs_in_a_whole_check_but_not_in_ci(self):
        self.table(group("one", "nightly"))
        self.assertEqual(self.check("--budget"), (0, []))
        self.assertRegex(self.printed, "Left out.*: one")
        self.assertEqual(self.check(), (0, ["one"]))

    def test_own_pass_counts_unless_a_variable_has_narrowed_it(self):
        with mock.patch.dict(os.environ, {"HISTORIES": "1"}):
            self.assertEqual(self.check("one", "--record", "true"), (0, []))
        self.assertEqual(self.check("two", "--record", "true"), (0, []))
        self.assertEqual(self.check("three", "--record", "false"), (1, []))

        self.assertEqual(self.check("one", "two", "three"), (0, ["one", "three"]))

    def test_variable_that_narrows_tests_does_not_reach_a_group(self):
        self.table(group("one").replace("! grep -rs fault one", 'test -z "$CELLS$UPDATE"'))
        os.environ.update(CELLS="Single", UPDATE="1")
        self.assertEqual(self.check(), (0, ["one"]))

    def test_bad_input_is_refused_before_anything_runs(self):
        self.assertEqual(self.check("one", "fife"), (2, []))
        self.assertIn("there is no group fife", self.printed)

        self.assertEqual(self.check("system", "--record", "true"), (2, []))
        self.assertIn("--record needs one group", self.printed)

        with mock.patch.dict(os.environ, {"SLICE": "4/3"}):
            self.assertEqual(self.check(), (2, []))
        self.assertIn("SLICE must be k/n", self.printed)

        self.table(group("one", "allways"))
        self.assertEqual(self.check(), (2, []))
        self.assertIn("'allways' is none of", self.printed)
