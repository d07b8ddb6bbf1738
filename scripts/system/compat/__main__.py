"""The command lines of `check`, `record` and `rehearse` in `scripts/system/compat`."""

import argparse
import os
import signal
import sys
import tempfile
import time
import unittest
from pathlib import Path

from harness import slices
from harness.errors import Failure
from harness.programs import Programs

from compat import exceptions, recording, records, upgraded
from compat.checks import first_release, recorded_release
from compat.commands import require_buf
from compat.report import Report

PACKAGE = Path(__file__).resolve().parent
# The other parts mostly repeat those of the newest release, and would add minutes with every release.
PARTS_OF_OLDER_RELEASES = ["sources", "data", "backup"]
NEWEST = "newest"


def add_programs_option(command: argparse.ArgumentParser) -> None:
    command.add_argument(
        "--programs",
        type=Path,
        default=records.REPOSITORY / (os.environ.get("CARGO_TARGET_DIR") or "target") / "debug",
        metavar="DIR",
        help="the folder with rowctl, rowlock-node and rowlock-api (default: %(default)s)",
    )


def parse_arguments() -> argparse.Namespace:
    commands = (parser := argparse.ArgumentParser()).add_subparsers(dest="command", required=True)
    check = commands.add_parser(
        "check",
        prog="scripts/system/compat/check",
        description="Checks that a build opens the data of every release and answers as that release did.",
    )
    check.add_argument(
        "releases",
        nargs="*",
        metavar="RELEASE",
        help=f"a record, or `{NEWEST}`; default: the unit tests, then all releases",
    )
    add_programs_option(check)
    check.add_argument("--only", action="append", choices=recorded_release.PARTS, help="run this part; repeatable")
    check.add_argument("--full-values", action="store_true", help="print all differences, with complete values")
    record = commands.add_parser(
        "record",
        prog="scripts/system/compat/record",
        description="Records what a release stores and answers into the folder `releases`, and pins the files.",
    )
    record.add_argument("release", metavar="RELEASE", help="the release's commit, or OLD-to-NEW for upgraded data")
    record.add_argument("--programs", type=Path, required=True, metavar="DIR", help="the release's own programs")
    rehearse = commands.add_parser(
        "rehearse",
        prog="scripts/system/compat/rehearse",
        description="Records a build as if it were a release, and checks it against that record, which is not kept.",
    )
    add_programs_option(rehearse)
    for command in (record, rehearse):
        command.add_argument("--seed", type=int, default=1, help="varies the names and quantities in the record")
    return parser.parse_args()


def unit_tests_pass() -> bool:
    tests = unittest.defaultTestLoader.discover(str(PACKAGE / "tests"), top_level_dir=str(PACKAGE.parent))
    result = unittest.TextTestRunner(sys.stdout, buffer=True).run(tests)
    return result.wasSuccessful() and result.testsRun > 0


def plan(releases: list[str], chosen: list[str], only: list[str] | None) -> dict[str, list[str]]:
    """Returns the parts to run, by their release."""
    newest = records.newest_release()
    chosen = [newest if name == NEWEST else name for name in chosen]
    if unknown := [name for name in chosen if name not in releases]:
        raise Failure(f"unknown release {unknown[0]}; recorded are {', '.join(releases)}")

    names = list(dict.fromkeys(chosen or releases))
    if only:
        return dict.fromkeys(names, only)

    if given := slices.given():
        parts: dict[str, list[str]] = {}
        all_parts = [(name, part) for name in names for part in parts_of(name)]
        for name, part in given.of(all_parts):
            parts.setdefault(name, []).append(part)
        return parts

    def usual_parts(name: str) -> list[str]:
        runs_all = chosen or name == newest or upgraded.SEPARATOR in name
        usual = recorded_release.USUAL_PARTS if runs_all else PARTS_OF_OLDER_RELEASES
        return [part for part in parts_of(name) if part in usual]

    return {name: usual_parts(name) for name in names}


def parts_of(release: str) -> list[str]:
    if release == first_release.NAME:
        return first_release.PARTS
    if upgraded.SEPARATOR in release:
        return list(upgraded.STEPS)
    return recorded_release.parts_of(records.read_json(records.RELEASES / release / "record.json.xz"))


def check(programs: Programs, chosen: list[str], only: list[str] | None, full_values: bool, scratch: Path) -> None:
    began = time.monotonic()
    releases = records.verified_releases()
    planned = plan(releases, chosen, only)
    entries = exceptions.parse(exceptions.FILE.read_text(encoding="utf-8"), releases)
    if not chosen and not unit_tests_pass():
        raise Failure("the unit tests fail")

    reports = [Report(name, entries, full_values) for name in planned]
    failed = []
    for report in reports:
        run = first_release.check if report.release == first_release.NAME else recorded_release.check
        run = upgraded.check if upgraded.SEPARATOR in report.release else run
        parts = planned[report.release]
        run(programs, records.RELEASES / report.release, scratch / report.release, parts, report)

        # Only a run of all usual parts can tell that an exception is no longer needed.
        usual = set(parts_of(report.release)) & set(recorded_release.USUAL_PARTS)
        if not report.finish(is_complete=usual <= set(parts)):
            failed.append(report.release)
    if failed:
        raise Failure(f"this build is not compatible with {', '.join(failed)}; see scripts/system/compat/README.md")
    names, compared = ", ".join(it.release for it in reports), sum(it.compared for it in reports)
    scope = f"only {', '.join(only)}; " if only else ""
    print(f"compat: compatible with {names} ({scope}{compared} comparisons, {time.monotonic() - began:.0f} s)")


def record(programs: Programs, release: str, seed: int, scratch: Path) -> None:
    to = recording.folder_for(release)
    if upgraded.SEPARATOR in release:
        upgraded.record(programs, to, scratch)
    else:
        recording.record(programs, to, seed, scratch)
    records.pin(release)


def rehearse(programs: Programs, seed: int, scratch: Path) -> None:
    record, report = scratch / "rehearsal", Report("rehearsal")
    (scratch / "recording").mkdir()
    recording.record(programs, record, seed, scratch / "recording")

    recorded_release.check(programs, record, scratch / "check", recorded_release.PARTS, report)
    if not report.finish():
        raise Failure("this build does not pass the checks of its own record")


def main() -> int:
    arguments = parse_arguments()
    # The default action would skip the `finally` blocks that stop playgrounds.
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    programs = Programs(arguments.programs.resolve())
    try:
        if arguments.command != "check" or arguments.only != ["sources"]:
            programs.require()
            require_buf()
        # A record contains this path, and TMPDIR may have a user's name in it.
        parent = None if arguments.command == "check" else "/tmp"
        with tempfile.TemporaryDirectory(prefix="rowlock-compat-", dir=parent) as folder:
            scratch = Path(folder).resolve()
            if arguments.command == "record":
                record(programs, arguments.release, arguments.seed, scratch)
            elif arguments.command == "rehearse":
                rehearse(programs, arguments.seed, scratch)
            else:
                check(programs, arguments.releases, arguments.only, arguments.full_values, scratch)
    except (Failure, OSError) as error:
        print(f"compat: FAILED: {error}")
        return 1
    except KeyboardInterrupt:
        print("compat: FAILED: interrupted")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
