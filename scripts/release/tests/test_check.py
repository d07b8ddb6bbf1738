"""The whole command, on a checkout, a package and parts that are stand-ins."""

import contextlib
import io
import json
import os
import shutil
import signal
import subprocess
import tarfile
import tempfile
import unittest
from pathlib import Path

from harness.programs import NAMES

from release import package, verdicts
from release.__main__ import ROOT, main, results_for
from release.keys import Subject
from release.needs import Build
from release.parts import REPORT, Part, Piece, fresh_seed
from release.process import Command

# The check is the shell's parent. `exec` leaves a process that only the check's signal ends.
INTERRUPT = "kill -INT $PPID; exec sleep 600"
VIOLATION = json.dumps(
    {"ok": False, "conclusion": "violated", "failures": [{"what": "seat 2 sold twice", "conclusion": "violated"}]}
)


class Check(unittest.TestCase):
    def setUp(self):
        # A shell starts background commands with SIGINT ignored.
        self.addCleanup(signal.signal, signal.SIGINT, signal.signal(signal.SIGINT, signal.default_int_handler))

        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.checkout = self.folder / "checkout"
        self.packages = self.checkout / "target/package"
        self.packages.mkdir(parents=True)

        self.git("init")
        (self.checkout / ".gitignore").write_text("target\nmended\n")
        (self.checkout / "scripts/build").mkdir(parents=True)
        shutil.copy(ROOT / "scripts/build/last-change", self.checkout / "scripts/build")
        self.change("README.md")
        self.commit = self.change("Cargo.toml")
        self.make_package()

        # What each piece does, by its name. All others pass.
        self.scripts = {}
        self.parts = [self.part("long", "a", "b", "c"), self.part("short", "d")]

    def git(self, *arguments):
        # A hook or the caller's settings must not lead to another repository, or ask for a signature.
        variables = {"PATH": os.environ["PATH"], "GIT_CONFIG_NOSYSTEM": "1"}
        command = ["git", "-c", "user.name=Test", "-c", "user.email=test@example.org", *arguments]
        done = subprocess.run(command, cwd=self.checkout, env=variables, check=True, capture_output=True, text=True)
        return done.stdout.strip()

    def change(self, name):
        with (self.checkout / name).open("a") as file:
            file.write("edit\n")
        self.git("add", "--all")
        self.git("commit", "--message", "Change")
        return self.git("rev-parse", "--short=12", "HEAD")

    def make_package(self, build="first", commits=None, names=NAMES, manual="first"):
        with tarfile.open(self.packages / "rowlock-9.0.0-linux-amd64.tar.gz", "w:gz") as archive:
            for name in names:
                text = f"#!/bin/sh\n# {build}\necho '{name} 9.0.0 ({(commits or {}).get(name, self.commit)})'\n"
                member = tarfile.TarInfo(f"rowlock-9.0.0-linux-amd64/{name}")
                member.size = len(text)
                archive.addfile(member, io.BytesIO(text.encode()))
            archive.addfile(tarfile.TarInfo(f"rowlock-9.0.0-linux-amd64/docs/{manual}.md"))
        (self.packages / "rowlock_9.0.0_amd64.deb").write_text(build)

    def part(self, name, *pieces, judge=verdicts.by_status, subject=Subject.PROGRAMS, **more):
        def piece(piece_name):
            def commands(job):
                script = f"echo {piece_name} >>../ran; {self.scripts.get(piece_name, 'true')}"
                return [Command(["sh", "-c", script], {"PROGRAMS": str(job.site.programs)}, job.folder / REPORT)]

            return Piece(piece_name, commands, judge, fresh_seed)

        return Part(name, "a stand-in", [piece(it) for it in pieces], subject=subject, checker=[name], **more)

    def check(self, *arguments):
        """Returns the exit code, and the pieces that have run."""
        ran = self.folder / "ran"
        ran.write_text("")
        with contextlib.redirect_stdout(io.StringIO()) as output, contextlib.redirect_stderr(output):
            status = main(arguments, self.checkout, self.parts)
        self.printed = output.getvalue()
        return status, "".join(ran.read_text().split())

    def results(self):
        return results_for(
            package.find([self.packages]), self.checkout / "target/release-check", self.checkout, self.parts
        )

    def tries(self, piece):
        return [it for it in self.results().tries() if it.piece == piece]

    def assert_refused(self, message, *arguments):
        self.assertEqual(self.check(*arguments), (2, ""))
        self.assertIn(message, self.printed)

    def test_passed_pieces_are_not_run_again(self):
        self.assertEqual(self.check(), (0, "abcd"))
        self.assertEqual(self.check(), (0, ""))
        self.assertIn("The package has passed all 2 parts.", self.printed)

    def test_one_part_does_not_make_the_package_pass(self):
        self.assertEqual(self.check("--only", "short"), (0, "d"))
        self.assertIn("The package has not passed: 1 of 2 parts are open.", self.printed)

    def test_pieces_get_the_programs_of_the_archive(self):
        self.scripts["d"] = 'grep -q "# first" "$PROGRAMS/rowlock-node"'
        self.assertEqual(self.check("--only", "short"), (0, "d"))

    def test_interrupted_piece_is_repeated_with_its_seed(self):
        self.scripts["b"] = INTERRUPT
        self.assertEqual(self.check(), (1, "ab"))

        self.scripts.clear()
        self.assertEqual(self.check(), (0, "bcd"))
        first, second = self.tries("b")
        self.assertEqual((first.verdict, second.verdict, second.seed), ("interrupted", "passed", first.seed))

    def test_try_of_a_killed_check_counts_as_interrupted(self):
        self.results().begin("short", "d", 7)
        self.assertEqual(self.check("--only", "short"), (0, "d"))
        self.assertEqual([(it.verdict, it.seed) for it in self.tries("d")], [("interrupted", 7), ("passed", 7)])

    def test_failed_piece_is_repeated_only_on_request_and_both_tries_stay(self):
        self.scripts["b"] = "echo no space left >&2; exit 3"
        self.assertEqual(self.check(), (1, "abcd"))

        self.scripts.clear()
        self.assertEqual(self.check(), (1, ""))
        self.assertEqual(self.check("--again", "long"), (0, "b"))
        first, second = self.tries("b")
        self.assertNotEqual(first.seed, second.seed)

        self.assertEqual(self.check("--list"), (0, ""))
        self.assertRegex(self.printed, rf"002-long-b +\| failed +\| {first.seed} .* exit code 3: no space left")

    def test_again_repeats_all_of_a_part_that_has_passed(self):
        self.check()
        self.assertEqual(self.check("--again", "long"), (0, "abc"))

    def test_broken_promise_stands_after_a_later_pass(self):
        judge = verdicts.of_report(lambda report: verdicts.finding_of(report) or verdicts.by_counts([]))
        self.parts = [self.part("faults", "f", judge=judge)]
        self.scripts["f"] = f"echo '{VIOLATION}'; exit 1"
        self.check()

        self.scripts["f"] = """echo '{"ok": true}'"""
        self.assertEqual(self.check("--again", "faults"), (1, "f"))
        self.assertEqual([it.verdict for it in self.tries("f")], ["violated", "passed"])

    def test_broken_promise_counts_although_the_piece_is_interrupted(self):
        self.parts = [self.part("simulation", "s", judge=verdicts.simulation)]
        self.scripts["s"] = f"echo '{VIOLATION}'; {INTERRUPT}"
        self.check()
        self.assertEqual([(it.verdict, it.remark) for it in self.tries("s")], [("violated", "seat 2 sold twice")])

    def one_part_for_each_subject(self):
        self.parts = [
            self.part("package", "a", subject=Subject.PACKAGE),
            self.part("programs", "b", subject=Subject.PROGRAMS),
            self.part("source", "c", subject=Subject.SOURCE),
        ]
        self.assertEqual(self.check(), (0, "abc"))

    def test_corrected_manual_repeats_only_what_tests_the_package_itself(self):
        self.one_part_for_each_subject()
        self.change("README.md")
        self.make_package(manual="corrected")
        self.assertEqual(self.check(), (0, "a"))

    def test_another_deb_repeats_what_tests_the_package_itself(self):
        self.one_part_for_each_subject()
        next(self.packages.glob("*.deb")).write_text("other units")
        self.assertEqual(self.check(), (0, "a"))

    def test_other_programs_of_the_same_source_repeat_all_that_runs_them(self):
        self.one_part_for_each_subject()
        self.make_package("second")
        self.assertEqual(self.check(), (0, "ab"))

    def test_changed_source_starts_from_nothing(self):
        self.one_part_for_each_subject()
        self.commit = self.change("Cargo.toml")
        self.make_package()
        self.assertEqual(self.check(), (0, "abc"))

    def test_broken_promise_stands_until_the_programs_or_its_checker_change(self):
        self.parts = [self.part("faults", "f", judge=verdicts.simulation), self.part("other", "o")]
        self.scripts["f"] = f"echo '{VIOLATION}'; exit 1"
        self.assertEqual(self.check(), (1, "fo"))

        self.change("other")
        self.make_package(manual="corrected")
        self.assertEqual(self.check(), (1, "o"))

        self.change("faults")
        self.parts[0] = self.part("faults", "f")
        self.scripts.clear()
        self.assertEqual(self.check(), (0, "f"))
        self.assertIn("A checker that has changed since found a broken promise here: 001-faults-f.", self.printed)

    def test_checker_that_changes_during_the_check_ends_it(self):
        self.scripts["c"] = (
            "echo new >short; git add short; git -c user.name=Test -c user.email=t@example.org commit -m ."
        )
        self.assertEqual(self.check(), (2, "abc"))
        self.assertIn("the checker of short has changed", self.printed)

    def test_checkout_with_other_programs_is_refused_but_can_list(self):
        self.change("Cargo.toml")
        self.assert_refused(f"the package's programs are of commit {self.commit}, but the checkout's are of")
        self.assertEqual(self.check("--list"), (0, ""))

    def test_change_of_the_checkout_ends_the_check_before_the_next_piece(self):
        self.scripts["a"] = "echo second >README.md"
        self.assertEqual(self.check(), (2, "a"))
        self.assertIn("commit or stash README.md", self.printed)

    def test_file_that_was_never_committed_is_refused(self):
        (self.checkout / "new.rs").touch()
        self.assert_refused("commit or stash new.rs")

    def test_faulty_packages_are_refused(self):
        self.make_package(commits={"rowlock-api": "0123456789ab"})
        self.assert_refused("the package mixes commits")
        self.make_package(commits={"rowctl": "unknown"})
        self.assert_refused("rowctl names no commit")
        self.make_package(names=["rowctl"])
        self.assert_refused("lacks rowlock-node, rowlock-api")

        archive = next(self.packages.glob("*.tar.gz"))
        archive.write_text("no archive")
        self.assert_refused("could not unpack")
        self.assert_refused("expected one .deb", str(archive))
        (self.packages / "SHA256SUMS").write_text(f"{'0' * 64}  {archive.name}\n")
        self.assert_refused("SHA256SUMS does not list")

    def test_all_unmet_conditions_are_named_before_anything_runs(self):
        build = Build("suite", lambda _: [], [lambda _: "no compiler"])
        self.parts.append(self.part("last", "e", conditions=[lambda _: "no root"], builds=[build]))
        self.assert_refused("  last: no root\n  last: no compiler\n")
        self.assertEqual(self.check("--only", "short"), (0, "d"))

    def test_part_whose_build_fails_stays_due_and_the_others_run(self):
        build = Build("suite", lambda _: [Command(["test", "-e", "mended"])], [])
        self.parts.insert(0, self.part("first", "e", builds=[build]))
        self.assertEqual(self.check(), (1, "abcd"))

        (self.checkout / "mended").touch()
        self.assertEqual(self.check(), (0, "e"))

    def test_second_check_is_refused_but_can_list_the_running_try(self):
        with self.results().lock():
            self.results().begin("short", "d", 7)
            self.assert_refused("another check is running")
            self.check("--list")
        self.assertRegex(self.printed, r"001-short-d +\| running")
