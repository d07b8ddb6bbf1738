"""Makes .deb files of built programs with `scripts/build/deb`, and caches them by their contents.

This leaves out the slow parts of `scripts/build/package`, which are the .tar.gz and the licences.

A development build reads RocksDB and its web files from the clone, which the units' `ProtectHome` may hide. So the
packaged programs get other paths, at which the machines mount those folders.
"""

import argparse
import hashlib
import os
import re
import shutil
import subprocess
import tempfile
import time
import tomllib
from dataclasses import dataclass
from pathlib import Path

from harness.errors import Failure
from harness.programs import NAMES, Programs

from machines import host

MONITORING = ["deploy/prometheus/prometheus.yml", "deploy/prometheus/alerts.yml", "deploy/grafana/rowlock.json"]
SOURCES = [
    *["Cargo.toml", "CHANGELOG.md", "docs"],
    *["deploy/config", "deploy/debian", "deploy/systemd", *MONITORING],
]
# Each commit has one of these. Release 0.3.0 has the second.
DEB_SCRIPTS = ["scripts/build/deb", "scripts/deb"]
COMPLETIONS = {"bash": "rowctl.bash", "zsh": "_rowctl", "fish": "rowctl.fish"}
WEB_FOLDER = b"/api-server/shop/web"
PATH_BYTES_MAX = 1024
# Compression would take most of the time of making a package, and of each installation.
WITHOUT_COMPRESSION = """#!/usr/bin/env bash
for word; do [[ "$word" == -[zZ]* ]] || words+=("$word"); done
PATH="${PATH#*:}" exec dpkg-deb -Znone "${words[@]}"
"""


@dataclass(frozen=True)
class Package:
    file: Path
    # The folders of the host that the programs read, by their paths on a machine.
    mounts: dict[str, str]


def add_options(parser: argparse.ArgumentParser) -> None:
    current = parser.add_mutually_exclusive_group()
    current.add_argument("--package", type=Path, metavar="FILE", help="the .deb to test, as `make package` makes it")
    current.add_argument(
        "--programs",
        type=Path,
        metavar="FOLDER",
        default=host.TARGET / "debug",
        help="the programs to package and test (default: %(default)s)",
    )
    parser.add_argument(
        "--previous-programs",
        type=Path,
        metavar="FOLDER",
        help="the previous release's programs (default: those of scripts/build/previous-release)",
    )


def current(options: argparse.Namespace) -> Package:
    if options.package is None:
        return cached("current", host.ROOT, options.programs.resolve())
    if not options.package.is_file():
        raise Failure(f"{options.package} does not exist: run `make package`")
    return Package(options.package.resolve(), {})


def previous(programs: Path | None) -> Package:
    """Returns the previous release's package, with the units, settings and scripts of its own commit."""
    builder = host.ROOT / "scripts/build/previous-release"
    commit = re.findall(r"^release=(\w+)$", builder.read_text(), re.M)[0]

    with tempfile.TemporaryDirectory(prefix="rowlock-release-") as folder:
        archive = Path(folder) / "source.tar"
        try:
            script = host.run("git", "ls-tree", "--name-only", commit, "--", *DEB_SCRIPTS, cwd=host.ROOT).split()
            host.run("git", "archive", "--output", archive, commit, *SOURCES, *script, cwd=host.ROOT)
        except Failure as failure:
            raise Failure(f"{failure}\nIn a shallow clone, run: git fetch --unshallow") from None
        host.run("tar", "--extract", "--file", archive, cwd=Path(folder))

        if programs is None and subprocess.run(["bash", builder]).returncode:
            raise Failure("scripts/build/previous-release failed")
        return cached("previous", Path(folder), (programs or host.TARGET / "previous-release").resolve())


def cached(kind: str, source: Path, programs: Path) -> Package:
    Programs(programs).require()
    versions = [host.run(programs / name, "--version").split()[1] for name in NAMES]
    release = tomllib.loads((source / "Cargo.toml").read_text())["workspace"]["package"]["version"]
    for name, version in zip(NAMES, versions, strict=True):
        if version != release:
            print(f"warning: {programs / name} has version {version}, but its package is for {release}", flush=True)

    folders = build_folders(programs)
    digest = digest_of(source, programs)
    place = host.FOLDER / f"package-{kind}-{digest}"

    with host.lock("packages"):
        if not place.is_dir():
            print(f"Packaging {programs}.", flush=True)
            # Another run may still need the latest package.
            for outdated in sorted(host.FOLDER.glob(f"package-{kind}-*"), key=os.path.getmtime)[:-1]:
                shutil.rmtree(outdated)

            suffix = "" if kind == "previous" else f"+git{time.strftime('%Y%m%d%H%M', time.gmtime())}.{digest}"
            partial = host.FOLDER / "package.partial"
            shutil.rmtree(partial, ignore_errors=True)
            make(source, programs, folders, release + suffix, partial)
            partial.rename(place)

    return Package(next(place.glob("*.deb")), {path_on_machine(folder): folder for folder in folders.values()})


def digest_of(source: Path, programs: Path) -> str:
    names = [*SOURCES, *DEB_SCRIPTS]
    sources = [file for name in names for file in [source / name, *sorted((source / name).rglob("*"))]]
    files = {str(file.relative_to(source)): file for file in sources if file.is_file()}
    files |= {name: programs / name for name in NAMES} | {"recipe": Path(__file__)}

    digest = hashlib.sha256()
    for name, file in files.items():
        with file.open("rb") as content:
            digest.update(name.encode() + hashlib.file_digest(content, "sha256").digest())
    return digest.hexdigest()[:8]


def build_folders(programs: Path) -> dict[str, str]:
    """Returns the folders that a development build reads, by the name of the program that has the path."""
    folders = {}
    if runpath := re.search(r"Library r(?:un)?path: \[(/.*)\]", host.run("readelf", "-d", programs / "rowlock-node")):
        # This is a list, in which the previous release has the folder of RocksDB twice.
        folders["rowlock-node"] = runpath[1].split(":")[0]

    # Rust's strings have no separators, so the path begins wherever the result is an existing folder.
    program = (programs / "rowlock-api").read_bytes()
    for match in re.finditer(WEB_FOLDER, program):
        before = program[max(0, match.start() - PATH_BYTES_MAX) : match.start()]
        for candidate in re.findall(rb"(?=(/[^\0]*)\Z)", before):
            folder = (candidate + WEB_FOLDER).decode(errors="replace")
            if os.path.isdir(folder):
                return folders | {"rowlock-api": folder}
    return folders


def path_on_machine(folder: str) -> str:
    """Returns a path that is shorter than any folder of a build, so that it fits in that one's place."""
    return f"/opt/{hashlib.sha256(folder.encode()).hexdigest()[:8]}"


def make(source: Path, programs: Path, folders: dict[str, str], version: str, output: Path) -> None:
    root = output / "root"
    for name in ("completion", "man", "monitoring"):
        (root / name).mkdir(parents=True)

    for name in NAMES:
        host.run("strip", "--strip-debug", "-o", root / name, programs / name)
        host.run(programs / name, variables={"ROWLOCK_MAN_PAGES": str(root / "man")})
    for name, folder in folders.items():
        padded = path_on_machine(folder).encode().ljust(len(folder.encode()), b"/")
        (root / name).write_bytes((root / name).read_bytes().replace(folder.encode(), padded))
    for shell, name in COMPLETIONS.items():
        (root / "completion" / name).write_text(host.run(programs / "rowctl", "completion", shell))

    host.run("cp", "-r", "deploy/config", "deploy/systemd", "docs", "CHANGELOG.md", root, cwd=source)
    host.run("cp", *MONITORING, root / "monitoring", cwd=source)
    shutil.copy(source / "docs/operate/install.md", root / "INSTALL.md")
    (root / "THIRD-PARTY-LICENSES").write_text("This package is for tests, and must not be distributed.\n")

    wrapper = root / "tools/dpkg-deb"
    wrapper.parent.mkdir()
    wrapper.write_text(WITHOUT_COMPRESSION)
    wrapper.chmod(0o755)

    variables = {
        "PACKAGE_TEST_BUILD": "1",
        "LD_LIBRARY_PATH": folders.get("rowlock-node", ""),
        "PATH": f"{wrapper.parent}:{os.environ['PATH']}",
    }
    script = next(source / name for name in DEB_SCRIPTS if (source / name).exists())
    host.run("bash", script, root, version, output, variables=variables)
    shutil.rmtree(root)
