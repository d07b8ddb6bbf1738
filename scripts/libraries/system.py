"""Tests the three libraries: their packages with the tutorial, their fault cases, and the last release."""

import argparse
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tarfile
import tempfile
import tomllib
import zipfile
from dataclasses import dataclass
from pathlib import Path

from compat import webhooks
from harness import ports, slices
from harness.api import Api
from harness.errors import Failure
from harness.playground import Playground
from harness.programs import Programs, environment
from harness.timing import wait_for

from libraries import cases, crates, example_shop, previous_manual, previous_release, tutorial
from libraries.shop import Language

ROOT = Path(__file__).resolve().parents[2]
SECONDS_MAX = 180
PARTS = ["packages", "cases", "previous-release", "previous-manual"]
LANGUAGES = ["rust", "typescript", "python", cases.ASYNCIO]
CALLERS = {"owner": {"role": "organiser", "subject": "owner"}}
SCOPES = ["customers:act", "payments:write", "events:read", "events:edit", "bookings:read", "refunds:write"]


@dataclass(frozen=True)
class Library:
    name: str
    suffix: str
    interpreter: str
    # Prints the type of the webhook message in its arguments.
    verifier: str


LIBRARIES = [
    Library(
        "typescript",
        "mjs",
        "node",
        'import { verifyWebhook } from "rowlock"; console.log(verifyWebhook(...JSON.parse(process.argv[2])).type);',
    ),
    Library(
        "python",
        "py",
        "venv/bin/python",
        'import json, rowlock, sys; print(rowlock.verify_webhook(*json.loads(sys.argv[1]))["type"])',
    ),
]


def require(condition: object, fault: str) -> None:
    if not condition:
        raise Failure(fault)


def run(folder: Path, variables: dict[str, str], *command: str | Path) -> str:
    done = subprocess.run(command, cwd=folder, env=variables, capture_output=True, text=True, timeout=SECONDS_MAX)
    require(done.returncode == 0, f"{' '.join(map(str, command[:2]))} failed:\n{done.stdout}{done.stderr}")
    return done.stdout.strip()


def check_packages(folder: Path) -> None:
    version = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]
    paths = folder / f"rowlock-{version}.tgz", folder / f"rowlock-{version}-py3-none-any.whl"
    require(all(map(Path.exists, paths)), f"set the version {version} in package.json and pyproject.toml")
    with tarfile.open(paths[0]) as tarball, zipfile.ZipFile(paths[1]) as wheel:
        info = f"rowlock-{version}.dist-info"
        wanted = {f"package/{name}" for name in ("README.md", "LICENSE", "dist/index.js", "dist/index.d.ts")}
        missing = {*wanted, "rowlock/py.typed", f"{info}/licenses/LICENSE"} - {*tarball.getnames(), *wheel.namelist()}
        require(not missing, f"the packages lack {missing}")
        require(b"\n# Rowlock" in wheel.read(f"{info}/METADATA"), "the wheel lacks its README")


def new_organisation(api: Api, name: str) -> tuple[str, dict[str, str]]:
    """Returns its path, and the environment of its shop."""
    organisation = f"/organisations/{api.post('/organisations', 'owner', {'name': name})['id']}"
    key = api.post(f"{organisation}/api-keys", "owner", {"name": "shop", "role": "manager", "scopes": SCOPES})["key"]
    return organisation, environment() | {
        "PYTHONPATH": "",
        "ROWLOCK_URL": f"http://127.0.0.1:{api.playground.ports.http}",
        "ROWLOCK_API_KEY": key,
    }


def check_library(library: Library, folder: Path, api: Api) -> None:
    source, port = ROOT / "client" / library.name, api.playground.ports
    example = source / f"examples/sell.{library.suffix}"
    shown = re.findall(r"(?ms)^```(?:js|python)\n(.*?)^```", (source / "README.md").read_text())[0]
    require(shown in example.read_text(), f"copy the first example of {source}/README.md from {example}")

    organisation, variables = new_organisation(api, library.name)

    def shop(*arguments: str | Path) -> str:
        return run(folder, variables, library.interpreter, *arguments)

    shop(shutil.copy(source / f"tests/playground.{library.suffix}", folder))
    with webhooks.receiver(port) as messages:
        endpoint = {"url": webhooks.receiver_url(port), "types": ["booking.confirmed"]}
        secret = api.post(f"{organisation}/webhooks", "owner", endpoint)["secret"]
        first, again = (shop(shutil.copy(example, folder)) for _ in range(2))
        require(first.startswith("sold ") and again == first, f"{example} printed {first!r}, and then {again!r}")
        order = first.split()[1].encode()
        headers, body = wait_for("the sale's webhook", lambda: [it for it in messages if order in it.body])[0]
    verifier = folder / f"verify.{library.suffix}"
    verifier.write_text(library.verifier)
    kind = shop(verifier, json.dumps([secret, dict(headers), body.decode()]))
    require(kind == "booking.confirmed", f"{library.name} read the webhook as {kind!r}")
    print(f"ok: {library.name}, {first}")


def languages_of(clients: Path, folder: Path, rust_driver: Path, api: Api, names: list[str]) -> list[Language]:
    """Returns the shops of the fault cases, on the packages in `folder`. Each has an organisation of its own."""
    certs, port = api.playground.folder / "certs", api.playground.ports.first_grpc
    cluster = {
        "ROWLOCK_ENDPOINTS": ",".join(f"127.0.0.1:{port + node}" for node in range(3)),
        "ROWLOCK_TLS_CA": f"{certs}/ca.crt",
        "ROWLOCK_TLS_CERT": f"{certs}/api-playground.crt",
        "ROWLOCK_TLS_KEY": f"{certs}/api-playground.key",
    }
    python = [folder / "venv/bin/python", shutil.copy(clients / "python/tests/driver.py", folder)]
    commands: dict[str, list[str | Path]] = {
        "rust": [rust_driver],
        "typescript": ["node", shutil.copy(clients / "typescript/tests/driver.mjs", folder)],
        "python": python,
        cases.ASYNCIO: [*python, "asyncio"],
    }

    languages = []
    for name in names:
        organisation, variables = new_organisation(api, f"cases in {name}")
        if name == "rust":
            variables = environment() | cluster | {"ROWLOCK_ORGANISATION": organisation.rpartition("/")[2]}
        languages.append(Language(name, commands[name], variables))
    return languages


def check_faults(folder: Path, api: Api, rust_driver: Path, names: list[str], case_names: list[str]) -> None:
    languages = languages_of(ROOT / "client", folder, rust_driver, api, names)
    selection = cases.Selection(languages, case_names, slices.WHOLE if case_names else slices.given())
    cases.run(api, selection, new_organisation(api, "other")[1]["ROWLOCK_API_KEY"])


def check_previous_release(folder: Path, playground: Playground, names: list[str]) -> None:
    """Runs the last release's libraries through that release's own checks."""
    source = previous_release.install(folder)
    released = previous_release.load_checks(source)
    has_rust = "rust" in names and previous_release.build_rust_driver(folder)
    names = [name for name in names if name != cases.ASYNCIO and (has_rust or name != "rust")]

    print(f"the libraries of {previous_release.archive().name}:")
    with playground.running("--shards", 1):
        api = Api(playground, CALLERS)
        for library in released.LIBRARIES:
            if library.name in names:
                released.check_library(library, folder, api)
        languages = languages_of(source / "client", folder, folder / "driver", api, names)
        # Each release's own `cases.run` is called, so a new archive may need other arguments here.
        selection = released.cases.Selection(languages, [], is_long=slices.is_whole())
        released.cases.run(api, selection, new_organisation(api, "other")[1]["ROWLOCK_API_KEY"])


def check_previous_manual(folder: Path, playground: Playground, names: list[str]) -> None:
    languages = [name for name in tutorial.LANGUAGES if name in names]
    require(languages, f"the tutorial's languages are {', '.join(tutorial.LANGUAGES)}")

    run(folder, dict(os.environ), ROOT / "scripts/libraries/install", folder)
    previous_manual.check(languages, folder, playground)


def check_cases(arguments: argparse.Namespace, playground: Playground, folder: Path) -> None:
    """The playground's API server has a provider of its own, and must leave the shops' payments alone."""
    names = arguments.language or LANGUAGES
    driver = (arguments.rust_driver or arguments.programs / "examples/driver").resolve()
    hint = "run `cargo build --examples`, or name it with --rust-driver"
    require("rust" not in names or driver.is_file(), f"{driver} is missing: {hint}")

    run(folder, dict(os.environ), ROOT / "scripts/libraries/install", folder)
    with playground.running("--shards", 1):
        check_faults(folder, Api(playground, CALLERS), driver, names, arguments.case)


def check_installed_packages(programs: Programs, reserved: ports.Ports, folder: Path) -> None:
    run(folder, dict(os.environ), ROOT / "scripts/libraries/install", folder)
    check_packages(folder)
    rust_tutorial = crates.build(folder, tutorial.rust_project(ROOT))

    with Playground(programs, reserved, folder / "first").running("--shards", 2, "--payment", "none") as playground:
        for library in LIBRARIES:
            check_library(library, folder, Api(playground, CALLERS))
        tutorial.check(tutorial.LANGUAGES, folder, playground, folder / "tutorial-package")
        example_shop.check(folder, playground)

    if slices.is_whole():
        with Playground(programs, reserved, folder / "second").running("--shards", 1) as playground:
            tutorial.check(["rust"], folder, playground, rust_tutorial)
        example_shop.check_load(folder, programs, reserved)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="scripts/libraries/check", description=__doc__)
    built = ROOT / (os.environ.get("CARGO_TARGET_DIR") or "target") / "debug"
    parser.add_argument("--programs", type=Path, default=built, help="the built programs (default: %(default)s)")
    parser.add_argument("--only", choices=PARTS, help="run only this part")
    parser.add_argument("--language", action="append", choices=LANGUAGES, help="with any part but packages; repeatable")
    of_cases = parser.add_argument_group("with --only cases")
    of_cases.add_argument("--case", action="append", default=[], help="a part of the cases' names; repeatable")
    of_cases.add_argument("--rust-driver", type=Path, help="the built Rust shop (default: PROGRAMS/examples/driver)")

    arguments = parser.parse_args()
    if arguments.only != "cases" and (arguments.case or arguments.rust_driver):
        parser.error("--case and --rust-driver need --only cases")
    if arguments.language and arguments.only in (None, "packages"):
        parser.error("--language needs --only cases, previous-release or previous-manual")
    return arguments


def main() -> None:
    arguments = parse_arguments()
    programs = Programs(arguments.programs.resolve())
    programs.require()
    # Unwinds, so that the playground is stopped.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("error: terminated"))
    for part in [arguments.only] if arguments.only else PARTS:
        with tempfile.TemporaryDirectory(prefix="rowlock-libraries-") as name, ports.reserve() as reserved:
            folder = Path(name)
            playground = Playground(programs, reserved, folder / "data")
            if part == "packages":
                check_installed_packages(programs, reserved, folder)
            elif part == "cases":
                check_cases(arguments, playground, folder)
            elif part == "previous-release":
                check_previous_release(folder / "previous-release", playground, arguments.language or LANGUAGES)
            else:
                check_previous_manual(folder, playground, arguments.language or LANGUAGES)


if __name__ == "__main__":
    try:
        main()
    except Failure as failure:
        sys.exit(f"error: {failure}")
