"""The command lines of `check`, `record`, `record-baseline` and `rehearse` in `scripts/system/compat`."""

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

from compat import baseline, exceptions, recording, records, upgraded
from compat.checks import parts
from compat.commands import require_buf
from compat.report import Report

PACKAGE = Path(__file__).resolve().parent
# The other parts mostly repeat those of the newest release, and would add minutes with every release.
PARTS_OF_OLDER_RELEASES = ["sources", "data", "data-finalised", "backup", "backup-finalised"]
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
        description="Checks that a build opens the data of every release, gives the expected answers, and sells.",
    )
    check.add_argument(
        "releases",
        nargs="*",
        metavar="RELEASE",
        help=f"a record, or `{NEWEST}`; default: the unit tests, then all releases",
    )
    add_programs_option(check)
    check.add_argument("--only", action="append", choices=parts.NAMES, help="run this part; repeatable")
    check.add_argument("--full-values", action="store_true", help="print all differences, with complete values")
    record = commands.add_parser(
        "record",
        prog="scripts/system/compat/record",
        description="Records what a release stores and answers into the folder `releases`, and pins the files.",
    )
    record.add_argument("release", metavar="RELEASE", help="the release's commit, or OLD-to-NEW for upgraded data")
    record.add_argument("--programs", type=Path, required=True, metavar="DIR", help="the release's own programs")
    record_baseline = commands.add_parser(
        "record-baseline",
        prog="scripts/system/compat/record-baseline",
        description="Records what 0.3.0 answers for the data of an earlier release, and pins the file.",
    )
    record_baseline.add_argument("release", metavar="RELEASE", help="a record of a release before 0.3.0")
    record_baseline.add_argument("--programs", type=Path, required=True, metavar="DIR", help="the programs of 0.3.0")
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


def require_recorded(names: list[str], releases: list[str]) -> None:
    if unknown := [name for name in names if name not in releases]:
        raise Failure(f"unknown release {unknown[0]}; recorded are {', '.join(releases)}")


def plan(releases: list[str], chosen: list[str], only: list[str] | None) -> dict[str, list[str]]:
    """Returns the parts to run, by their release."""
    newest = records.newest_release()
    chosen = [newest if name == NEWEST else name for name in chosen]
    require_recorded(chosen, releases)

    names = list(dict.fromkeys(chosen or releases))
    possible = [(name, part) for name in names for part in parts.names_for(records.read(records.RELEASES / name))]

    def is_usual(name: str, part: str) -> bool:
        return bool(chosen) or name == newest or upgraded.SEPARATOR in name or part in PARTS_OF_OLDER_RELEASES

    if only:
        selected = [(name, part) for name, part in possible if part in only]
    else:
        selected = slices.or_usual(possible, usual=[pair for pair in possible if is_usual(*pair)])
    if not selected:
        raise Failure(f"no such part in {', '.join(names)}")

    planned: dict[str, list[str]] = {}
    for name, part in selected:
        planned.setdefault(name, []).append(part)
    return planned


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
        record, names = records.read(records.RELEASES / report.release), planned[report.release]
        parts.check(programs, record, scratch / report.release, names, report)

        # Only a run of all parts can tell that an exception is no longer needed.
        if not report.finish(is_complete=names == parts.names_for(record)):
            failed.append(report.release)
    if failed:
        raise Failure(f"this build is not compatible with {', '.join(failed)}; see scripts/system/compat/README.md")
    checked, compared = ", ".join(planned), sum(it.compared for it in reports)
    scope = f"only {', '.join(only)}; " if only else ""
    print(f"compat: compatible with {checked} ({scope}{compared} comparisons, {time.monotonic() - began:.0f} s)")


def record(programs: Programs, release: str, seed: int, scratch: Path) -> None:
    to = recording.folder_for(release)
    if upgraded.SEPARATOR in release:
        upgraded.record(programs, to, scratch)
    else:
        recording.record(programs, to, seed, scratch)
    records.pin(release)


def record_baseline(programs: Programs, release: str, scratch: Path) -> None:
    require_recorded([release], records.verified_releases())
    baseline.record(programs, records.RELEASES / release, scratch)
    records.pin(release, files=records.BASELINE)


def rehearse(programs: Programs, seed: int, scratch: Path) -> None:
    record, report = scratch / "rehearsal", Report("rehearsal")
    (scratch / "recording").mkdir()
    recording.record(programs, record, seed, scratch / "recording")

    parts.check(programs, records.read(record), scratch / "check", parts.NAMES, report)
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
            elif arguments.command == "record-baseline":
                record_baseline(programs, arguments.release, scratch)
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
