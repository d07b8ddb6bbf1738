"""Runs the examples of the README and the manual, and compares what they print with the pages."""

import argparse
import os
import re
import shutil
import signal
import sys
import tempfile
import time
from pathlib import Path

from . import compare, page, shell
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


def make_clone(scratch: Path, programs: Path) -> Path:
    """Makes a stand-in for the clone, so that `data/playground` is never the developer's own."""
    clone = scratch / "rowlock"
    for folder in COPIED:
        shutil.copytree(ROOT / folder, clone / folder)
    (clone / "target").mkdir()
    (clone / "target/debug").symlink_to(programs)
    return clone


def run_page(content: Page, programs: Path, show: bool) -> None:
    problems = []
    with tempfile.TemporaryDirectory(prefix="rowlock-examples-", ignore_cleanup_errors=True) as name:
        scratch = Path(name)
        with shell.start(make_clone(scratch, programs), scratch, programs) as terminal:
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


def check_page(path: Path, programs: Path, show: bool) -> None:
    started = time.monotonic()
    content = page.read(path)

    for excerpt in content.excerpts:
        check_excerpt(excerpt)
    if content.examples:
        run_page(content, programs, show)

    if count := len(content.examples) + len(content.excerpts):
        print(f"ok: {path} ({count} checked, {time.monotonic() - started:.0f} s)", flush=True)


def main() -> int:
    parser = argparse.ArgumentParser(prog="scripts/system/examples/check", description=__doc__)
    built = ROOT / (os.environ.get("CARGO_TARGET_DIR") or "target") / "debug"
    parser.add_argument("pages", nargs="*", type=Path, help="default: the README and the whole manual")
    parser.add_argument("--programs", type=Path, default=built, help="the built programs (default: %(default)s)")
    parser.add_argument("--show", action="store_true", help="print every output, and continue after a difference")
    arguments = parser.parse_args()

    pages: list[Path] = arguments.pages or [ROOT / "README.md", *sorted(ROOT.glob("docs/**/*.md"))]
    if missing := [str(path) for path in pages if not path.is_file()]:
        parser.error(f"no such page: {', '.join(missing)}")
    if not (arguments.programs / "rowctl").is_file():
        parser.error(f"{arguments.programs} lacks rowctl; run `make test`")
    if missing := [name for name in ("curl", "jq", "ip", "unshare") if not shutil.which(name)]:
        parser.error(f"the examples need {', '.join(missing)}; run `make tools`")

    # Unwinds, so that the shell is ended.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("error: terminated"))
    status = 0
    for path in pages:
        relative = Path(os.path.relpath(path))
        try:
            check_page(relative, arguments.programs.resolve(), arguments.show)
        except Failure as failure:
            print(f"error: the examples of {relative} failed\n{failure}", file=sys.stderr, flush=True)
            status = 1
    return status


if __name__ == "__main__":
    sys.exit(main())
