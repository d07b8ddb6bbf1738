"""Installs the packages of the three libraries outside the checkout, and runs the tutorial and the fault cases."""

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

from compat import ports, webhooks
from compat.api import Api
from compat.errors import Failure
from compat.playground import Playground
from compat.programs import Programs, environment
from compat.timing import wait_for

from libraries import cases, crates, tutorial
from libraries.shop import Language

ROOT = Path(__file__).resolve().parents[2]
SECONDS_MAX = 180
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


def check_tutorial(folder: Path, playground: Playground) -> None:
    (folder / "shop.mts").write_text(tutorial.code("typescript", playground.ports))
    (folder / "shop.py").write_text(tutorial.code("python", playground.ports))
    tool, variables, python = ROOT / ".ci/tool", dict(os.environ), folder / "venv/bin/python"
    types = ["--typeRoots", f"{variables['NPM_HOME']}/node_modules/@types", "--types", "node"]
    run(folder, variables, tool, "tsc", "--strict", "--module", "nodenext", "--skipLibCheck", *types, "shop.mts")
    run(folder, variables, tool, "mypy", "--strict", "--python-executable", python, "shop.py")
    tutorial.run(playground, "node", folder / "shop.mjs")
    tutorial.run(playground, python, folder / "shop.py")
    tutorial.run(playground, folder / "tutorial-package")


def check_faults(folder: Path, api: Api) -> None:
    certs, port = api.playground.folder / "certs", api.playground.ports.first_grpc
    variables = environment() | {
        "ROWLOCK_ENDPOINTS": ",".join(f"127.0.0.1:{port + node}" for node in range(3)),
        "ROWLOCK_TLS_CA": f"{certs}/ca.crt",
        "ROWLOCK_TLS_CERT": f"{certs}/api-playground.crt",
        "ROWLOCK_TLS_KEY": f"{certs}/api-playground.key",
    }
    languages = [Language("rust", [folder / "driver"], variables)]
    for it in LIBRARIES:
        driver = shutil.copy(ROOT / f"client/{it.name}/tests/driver.{it.suffix}", folder)
        interpreter = shutil.which(it.interpreter) or folder / it.interpreter
        languages.append(Language(it.name, [interpreter, driver], new_organisation(api, it.name)[1]))
    cases.run(api, languages, new_organisation(api, "other")[1]["ROWLOCK_API_KEY"])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    built = ROOT / (os.environ.get("CARGO_TARGET_DIR") or "target") / "debug"
    parser.add_argument("--programs", type=Path, default=built, help="the built programs (default: %(default)s)")
    programs = Programs(parser.parse_args().programs.resolve())
    programs.require()
    # Unwinds, so that the playground is stopped.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("error: terminated"))
    with tempfile.TemporaryDirectory(prefix="rowlock-libraries-") as name, ports.reserve() as reserved:
        folder = Path(name)
        run(folder, dict(os.environ), ROOT / "scripts/libraries/install", folder)
        check_packages(folder)
        rust_tutorial = crates.build(folder, tutorial.code("rust", reserved))
        first, second = (Playground(programs, reserved, folder / data) for data in ("first", "second"))
        with first.running("--shards", 2, "--payment", "none"):
            for library in LIBRARIES:
                check_library(library, folder, Api(first, CALLERS))
            check_tutorial(folder, first)
        # This API server has a provider of its own, and must leave the shops' payments alone.
        with second.running("--shards", 1):
            tutorial.run(second, rust_tutorial)
            check_faults(folder, Api(second, CALLERS))


if __name__ == "__main__":
    try:
        main()
    except Failure as failure:
        sys.exit(f"error: {failure}")
