"""Runs the examples of the README and the manual, and compares what they print with the pages."""

import argparse
import contextlib
import os
import re
import shutil
import signal
import sys
import tempfile
import time
from pathlib import Path

from compat import records

from . import compare, page, previous_release, shell
from .page import Example, Excerpt, Failure, Page

ROOT = Path(__file__).resolve().parents[3]
# The parts of a clone that examples may read.
COPIED = ["cluster/assets/sample", "deploy", "docs"]
CARGO_RUN = re.compile(r"cargo run (?:-q )?-p \S+ --example (\S+)(?: --(?= ))?")
REPEAT_SECONDS_MAX = 60
REPEAT_PAUSE_SECONDS = 0.5


def check_excerpt(excerpt: Excerpt) -> None:
    source = ROOT / excerpt.source
    if not source.is_file():
        raise Failure(f"{excerpt.location}: {excerpt.source} does not exist")

    shown = f"{compare.OMISSION}\n{excerpt.text}{compare.OMISSION}"
    if difference := compare.difference(shown, source.read_text(encoding="utf-8")):
        raise Failure(f"{excerpt.location}: differs from {excerpt.source}; {difference}")


def judge(example: Example, result: shell.Result) -> str | None:
    if result.exit_status != example.exit_status:
        return f"the exit status is {result.exit_status}, not {example.exit_status}"
    return compare.difference(example.output or "", result.output, example.numbers_vary)


def run_example(example: Example, terminal: shell.Shell) -> shell.Result:
    commands = CARGO_RUN.sub(r"./target/debug/examples/\1", example.commands)
    deadline = time.monotonic() + REPEAT_SECONDS_MAX

    result = terminal.run(commands)
    while example.repeats and judge(example, result) and time.monotonic() < deadline:
        time.sleep(REPEAT_PAUSE_SECONDS)
        result = terminal.run(commands)
    return result


def make_clone(tree: Path, scratch: Path, programs: Path) -> Path:
    """Makes a stand-in for the clone, so that `data/playground` is never the developer's own."""
    clone = scratch / "rowlock"
    for folder in COPIED:
        shutil.copytree(tree / folder, clone / folder)
    (clone / "target").mkdir()
    (clone / "target/debug").symlink_to(programs)
    return clone


def run_page(content: Page, tree: Path, programs: Path, show: bool) -> None:
    problems = []
    with tempfile.TemporaryDirectory(prefix="rowlock-examples-", ignore_cleanup_errors=True) as name:
        scratch = Path(name)
        with shell.start(make_clone(tree, scratch, programs), scratch, programs) as terminal:
            if content.playground is not None:
                started = terminal.run(f"rowctl playground --detach {content.playground}")
                if started.exit_status != 0:
                    raise Failure(f"the playground did not start:\n{started.output}")

            for example in content.examples:
                result = run_example(example, terminal)
                problem = judge(example, result)
                if show or problem:
                    print(f"--- {example.location} printed:\n{result.output}", flush=True)
                if problem:
                    problems.append(f"{example.location}: {problem}")
                    # Later examples build on this one, so only an author wants to see them.
                    if not show:
                        break

    if problems:
        raise Failure("\n".join(problems))


def check_page(path: Path, tree: Path, programs: Path, show: bool) -> None:
    started = time.monotonic()
    content = page.read(path)

    # An excerpt runs no program, so those of a release can't have changed.
    excerpts = content.excerpts if tree == ROOT else []
    for excerpt in excerpts:
        check_excerpt(excerpt)
    if content.examples:
        run_page(content, tree, programs, show)

    if count := len(content.examples) + len(excerpts):
        print(f"ok: {path} ({count} checked, {time.monotonic() - started:.0f} s)", flush=True)


def check_pages(chosen: list[Path], tree: Path, programs: Path, show: bool) -> bool:
    pages = chosen or [tree / "README.md", *sorted(tree.glob("docs/**/*.md"))]
    if missing := [str(path) for path in pages if not path.is_file()]:
        raise Failure(f"no such page: {', '.join(missing)}")

    all_pass = True
    for path in pages:
        relative = Path(os.path.relpath(path))
        try:
            check_page(relative, tree, programs, show)
        except Failure as failure:
            print(f"error: the examples of {relative} failed\n{failure}", file=sys.stderr, flush=True)
            all_pass = False
    return all_pass


def check_previous_release(chosen: list[Path], programs: Path, show: bool) -> bool:
    changelog = (ROOT / "CHANGELOG.md").read_text(encoding="utf-8")
    with tempfile.TemporaryDirectory(prefix="rowlock-manual-") as name:
        tree = Path(name).resolve()
        previous_release.unpack(ROOT, records.newest_release(), ["README.md", *COPIED], tree)
        for change in previous_release.read_changes():
            previous_release.apply(change, tree, changelog)

        # Pages are then named as in that release.
        with contextlib.chdir(tree):
            return check_pages(chosen, tree, programs, show)


def main() -> int:
    parser = argparse.ArgumentParser(prog="scripts/system/examples/check", description=__doc__)
    built = ROOT / (os.environ.get("CARGO_TARGET_DIR") or "target") / "debug"
    parser.add_argument("pages", nargs="*", type=Path, help="default: the README and the whole manual")
    parser.add_argument("--programs", type=Path, default=built, help="the built programs (default: %(default)s)")
    parser.add_argument("--show", action="store_true", help="print every output, and continue after a difference")
    parser.add_argument("--previous-release", action="store_true", help="take the pages from the previous release")
    arguments = parser.parse_args()

    if not (arguments.programs / "rowctl").is_file():
        parser.error(f"{arguments.programs} lacks rowctl; run `make test`")
    if missing := [name for name in ("curl", "jq", "ip", "unshare") if not shutil.which(name)]:
        parser.error(f"the examples need {', '.join(missing)}; run `make tools`")

    # Unwinds, so that the shell is ended.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("error: terminated"))
    programs = arguments.programs.resolve()
    try:
        if arguments.previous_release:
            return 0 if check_previous_release(arguments.pages, programs, arguments.show) else 1
        return 0 if check_pages(arguments.pages, ROOT, programs, arguments.show) else 1
    except Failure as failure:
        print(f"error: {failure}", file=sys.stderr)
        return 1


if __name__ == "__main__":
    sys.exit(main())
