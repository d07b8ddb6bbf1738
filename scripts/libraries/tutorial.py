"""Follows the manual's tutorial as it is printed, and then buys from its shop in a browser."""

import argparse
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from examples import compare, page, shell
from harness import ports, slices
from harness.errors import Failure
from harness.playground import Playground
from harness.programs import Programs, environment
from harness.timing import TIMEOUT

from libraries import crates, tutorial_page

ROOT = Path(__file__).resolve().parents[2]
LANGUAGES = ["python", "typescript", "rust"]
SHORT_SHOP = [ROOT / "client/typescript/examples/tutorial" / name for name in ("shop.mts", "provider.mts")]
SHORT_SHOP_LINES_MAX = 150
# Only a failing run waits this long.
REPEAT_SECONDS_MAX = 90
REPEAT_PAUSE_SECONDS = 0.2
# Does for `shell.Shell` what its own driver does, but in this machine's network, where the playground is.
DRIVER = """
set -uo pipefail
while read -r step_file; do
    step_status=
    trap 'step_status=${step_status:-$?}' ERR
    source "$step_file" </dev/null >"$step_file.output" 2>&1
    echo "${step_status:-0}"
done
"""
# What Bash says about a background job that the reader has killed.
JOB_NOTICE = re.compile(r"^.*: line \d+: +\d+ (Killed|Terminated) .*$", re.MULTILINE)


@dataclass(frozen=True)
class Reader:
    """A reader's folder and terminal."""

    folder: Path
    terminal: shell.Shell
    # The ports of this run, by those that the pages name.
    ports: dict[str, int]

    def follow(self, steps: list[page.Example]) -> None:
        for step in steps:
            commands, expected = self.with_own_ports(step.commands), self.with_own_ports(step.output or "")
            deadline = time.monotonic() + (REPEAT_SECONDS_MAX if step.repeats else 0)

            while problem := self.attempt(commands, expected):
                if time.monotonic() >= deadline:
                    raise Failure(f"{step.location}: {problem}\n{self.logs()}")
                time.sleep(REPEAT_PAUSE_SECONDS)

    def attempt(self, commands: str, expected: str) -> str | None:
        result = self.terminal.run(commands)
        if result.exit_status:
            return f"the exit status is {result.exit_status}, after:\n{result.output}"

        difference = compare.difference(expected, JOB_NOTICE.sub("", result.output))
        return difference and f"{difference}\nThe commands printed:\n{result.output}"

    def with_own_ports(self, text: str) -> str:
        return re.sub(rf"\b({'|'.join(self.ports)})\b", lambda port: str(self.ports[port[0]]), text)

    def logs(self) -> str:
        return "".join(f"--- {log.name}:\n{log.read_text()}" for log in sorted(self.folder.glob("*.log")))


@contextmanager
def new_reader(source: Path, installed: Path, playground: Playground) -> Iterator[Reader]:
    """Yields a reader in a copy of `installed`. All that the reader starts ends with the block."""
    with tempfile.TemporaryDirectory(prefix="rowlock-tutorial-") as name, ports.reserve() as own:
        scratch = Path(name)
        folder = shutil.copytree(installed, scratch / "shop", symlinks=True)
        clone = scratch / "clone"
        link(clone / "client", source / "client")
        link(clone / "data/playground", playground.folder)
        link(clone / "target/debug", playground.programs.folder)

        cluster = playground.ports
        numbers = {"8080": cluster.http, "7001": cluster.first_grpc, "3000": own.http, "4000": own.webhook}
        with subprocess.Popen(
            ["bash", "-c", DRIVER],
            cwd=folder,
            env=environment() | {"CLONE": str(clone), "PYTHONPATH": ""},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            start_new_session=True,
        ) as bash:
            try:
                yield Reader(folder, shell.Shell(bash, scratch), numbers)
            except page.Failure as failure:
                raise Failure(str(failure)) from failure
            finally:
                with suppress(ProcessLookupError):
                    os.killpg(bash.pid, signal.SIGKILL)


def link(path: Path, target: Path) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.symlink_to(target)


def run_tool(folder: Path, *command: str | Path) -> None:
    done = subprocess.run([ROOT / ".ci/tool", *command], cwd=folder, capture_output=True, text=True, timeout=TIMEOUT)
    if done.returncode:
        raise Failure(f"{command[0]} rejects the tutorial's code:\n{done.stdout}{done.stderr}")


def rust_project(source: Path) -> crates.Project:
    """Returns the Rust page's code, and the dependencies that it appends to Cargo.toml."""
    rust = tutorial_page.read("tutorial-rust", source)
    dependencies = rust.sections["Install"][0].commands.partition("<<END\n")[2].partition("END\n")[0]
    return crates.Project(dependencies, {f"src/{name}": code for name, code in rust.files.items()})


def install(source: Path, language: str, packages: Path, rust_shop: Path) -> Path:
    """Stands in for the page's section "Install", with the installed `packages`. Returns the reader's folder."""
    folder = Path(tempfile.mkdtemp(prefix="tutorial-", dir=packages))
    files = tutorial_page.read(f"tutorial-{language}", source).files
    for name, code in files.items():
        (folder / name).write_text(code)

    match language:
        case "python":
            link(folder / "venv", packages / "venv")
            run_tool(
                folder, "mypy", "--strict", "--python-executable", "venv/bin/python", "--cache-dir=/dev/null", *files
            )
        case "typescript":
            link(folder / "node_modules", packages / "node_modules")
            types = ["--typeRoots", f"{os.environ['NPM_HOME']}/node_modules/@types", "--types", "node"]
            run_tool(folder, "tsc", "--strict", "--module", "nodenext", "--skipLibCheck", *types, *files)
        case "rust":
            link(folder / "target/debug/shop", rust_shop)
    return folder


def steps_of(source: Path, language: str, last_heading: str | None = None) -> list[page.Example]:
    """Returns the commands of the common page, followed by those of the language's page."""
    steps = [step for section in tutorial_page.read("tutorial", source).sections.values() for step in section]
    for heading, section in tutorial_page.read(f"tutorial-{language}", source).sections.items():
        if heading != "Install":
            steps += section
        if heading == last_heading:
            break
    return steps


def buy_in_browser(reader: Reader) -> None:
    tools = subprocess.check_output([ROOT / ".ci/tools/python-package", "playwright"], text=True).strip()
    buyer = [str(ROOT / ".ci/servers/with-browser"), f"{tools}/bin/python", "-m", "libraries.tutorial_browser"]
    addresses = reader.with_own_ports("http://localhost:3000 http://127.0.0.1:4000 http://127.0.0.1:8080").split()

    if subprocess.run([*buyer, *addresses], cwd=reader.folder, check=False).returncode:
        raise Failure(f"the purchase in the browser failed\n{reader.logs()}")


def follow_pages(source: Path, language: str, installed: Path, playground: Playground) -> None:
    with new_reader(source, installed, playground) as reader:
        reader.follow(steps_of(source, language))
    print(f"ok: the tutorial in {language}", flush=True)


def check_language(language: str, packages: Path, playground: Playground, rust_shop: Path) -> None:
    installed = install(ROOT, language, packages, rust_shop)
    follow_pages(ROOT, language, installed, playground)

    if language == "typescript" or slices.is_whole():
        with new_reader(ROOT, installed, playground) as reader:
            reader.follow(steps_of(ROOT, language, last_heading="Start the shop"))
            buy_in_browser(reader)
        print(f"ok: the tutorial's shop in {language}, in a browser", flush=True)


def check_length() -> None:
    """The linters make sure that these files are formatted."""
    lines = sum(len(path.read_text().splitlines()) for path in SHORT_SHOP)
    if lines > SHORT_SHOP_LINES_MAX:
        raise Failure(f"the TypeScript shop and its adapter have {lines} lines; the limit is {SHORT_SHOP_LINES_MAX}")


def check(languages: list[str], packages: Path, playground: Playground, rust_shop: Path) -> None:
    """scripts/libraries/install must have filled `packages`. The pages mostly wait, so they run side by side."""
    check_length()
    with ThreadPoolExecutor(len(languages)) as threads:
        list(threads.map(lambda language: check_language(language, packages, playground, rust_shop), languages))


def build_rust_shop(source: Path, folder: Path) -> None:
    """Leaves the program `shop` in `folder`. It depends on the client by its path, as on the page."""
    rust = rust_project(source)
    client = crates.CLIENT.replace('version = "*"', f'path = "{ROOT}/client"')
    crates.create_project(folder, crates.TOKIO + client + rust.dependencies, rust.sources)
    crates.pin_dependencies(folder)
    crates.run(folder, "cargo", "build")
    shutil.copy(crates.TARGET / "debug/shop", folder)


def main() -> None:
    parser = argparse.ArgumentParser(prog="scripts/libraries/check-tutorial", description=__doc__)
    built = ROOT / (os.environ.get("CARGO_TARGET_DIR") or "target") / "debug"
    parser.add_argument("--programs", type=Path, default=built, help="the built programs (default: %(default)s)")
    parser.add_argument("--language", action="append", choices=LANGUAGES, help="only this page; repeatable")
    arguments = parser.parse_args()
    languages = arguments.language or LANGUAGES
    programs = Programs(arguments.programs.resolve())
    programs.require()

    # Unwinds, so that the playground is stopped.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("error: terminated"))
    with tempfile.TemporaryDirectory(prefix="rowlock-libraries-") as name, ports.reserve() as reserved:
        folder = Path(name)
        if languages != ["rust"]:
            subprocess.run([ROOT / "scripts/libraries/install", folder], check=True)
        if "rust" in languages:
            build_rust_shop(ROOT, folder / "rust")
        with Playground(programs, reserved, folder / "data").running("--nodes", 1) as playground:
            check(languages, folder, playground, folder / "rust/shop")


if __name__ == "__main__":
    try:
        main()
    except Failure as failure:
        sys.exit(f"error: {failure}")
