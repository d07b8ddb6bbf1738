"""Runs the long tests and the benchmarks on a package. It leaves out what has a result for the same programs.

Exits with 0 if the chosen parts have passed, with 1 if not, and with 2 if it refuses to run.
"""

import argparse
import signal
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path

from harness.errors import Failure

from release import keys, package, runner, summary
from release.package import Package
from release.parts import PARTS, Part
from release.results import Results, Verdict
from release.site import Site, programs_folder

ROOT = Path(__file__).resolve().parents[2]


def parse_options(arguments: Sequence[str], checkout: Path, parts: Sequence[Part]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="scripts/release/check",
        description=__doc__,
        epilog="parts:\n" + "\n".join(f"  {part.name:16}{part.purpose}" for part in parts),
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument(
        "package",
        nargs="*",
        type=Path,
        default=[checkout / "target/package"],
        metavar="PACKAGE",
        help="the folder of a package, or its .tar.gz and its .deb (default: target/package)",
    )
    parser.add_argument(
        "--results",
        type=Path,
        default=checkout / "target/release-check",
        metavar="DIR",
        help="the folder for the results of all packages (default: target/release-check)",
    )

    names = [part.name for part in parts]
    for flag, purpose in [
        ("--only", "run only this part; repeatable"),
        ("--again", "like --only, but also repeat its failed pieces, or all if it has passed; repeatable"),
    ]:
        parser.add_argument(flag, action="append", default=[], choices=names, metavar="PART", help=purpose)
    parser.add_argument("--list", action="store_true", help="print every try and the state of each part; run nothing")

    options = parser.parse_args(arguments)
    if options.list and (options.only or options.again):
        parser.error("--list can't be combined with --only or --again")
    return options


def results_for(packed: Package, root: Path, checkout: Path, parts: Sequence[Part]) -> Results:
    # Another check may be running the programs in the package's own folder.
    root.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=root) as folder:
        package.unpack_programs(packed, Path(folder, "programs"))
        subjects = keys.subjects(packed, Path(folder, "programs"))

    return Results(root, packed, {it.name: keys.key_of(checkout, subjects[it.subject], it.checker) for it in parts})


def unpack(checkout: Path, results: Results) -> Site:
    folder = results.root / results.package.sha256
    copy = results.package.copy_to(folder / "package")

    programs = programs_folder(folder)
    package.unpack_programs(copy, programs)
    return Site(checkout, folder, copy, package.commit_of(programs))


def check(options: argparse.Namespace, checkout: Path, parts: Sequence[Part]) -> bool:
    """Returns true if the chosen parts have passed."""
    results = results_for(package.find(options.package), options.results.resolve(), checkout, parts)

    with results.lock() as is_alone:
        if is_alone:
            results.close_abandoned()
        if options.list:
            print(summary.of_package(results, parts, with_tries=True))
            return True
        if not is_alone:
            raise Failure(f"another check is running in {results.root}: --list shows how far it is")

        site = unpack(checkout, results)
        site.require_checkout()

        named = options.only + options.again
        chosen = [part for part in parts if not named or part.name in named]
        plan = [(part, runner.due(part, results.tries(), part.name in options.again)) for part in chosen]
        runner.Runner(site, results).run([(part, pieces) for part, pieces in plan if pieces])

        print(f"\n{summary.of_package(results, parts, with_tries=False)}")
        return all(part.verdict(results.tries()) is Verdict.PASSED for part in chosen)


def main(arguments: Sequence[str], checkout: Path = ROOT, parts: Sequence[Part] = PARTS) -> int:
    options = parse_options(arguments, checkout, parts)
    try:
        return 0 if check(options, checkout, parts) else 1
    except (Failure, OSError) as error:
        print(f"error: {error}", file=sys.stderr)
        return 2
    except KeyboardInterrupt:
        print("Interrupted. The next check of this package continues here.", file=sys.stderr)
        return 1


if __name__ == "__main__":
    # The default action would leave the running try without its verdict. Under nohup, SIGHUP stays ignored.
    for number in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) is not signal.SIG_IGN:
            signal.signal(number, signal.default_int_handler)
    sys.exit(main(sys.argv[1:]))
