"""Installs the libraries of the last release, and loads that release's own cases, to run them on today's programs.

`released/RELEASE.tar.xz` has the TypeScript and Python libraries, the cases and the manual's programs, so that a clone
needs no history for them. docs/internals/releasing.md says how it is made. The Rust library needs its workspace, and so
comes from git.
"""

import importlib
import subprocess
import sys
import tarfile
from pathlib import Path
from types import ModuleType
from unittest.mock import patch

from compat import records
from harness.errors import Failure

from libraries import crates

ROOT = Path(__file__).resolve().parents[2]
SECONDS_MAX = 180


def archive() -> Path:
    path = Path(__file__).with_name("released") / f"{records.newest_release()}.tar.xz"
    if not path.exists():
        raise Failure(f"{path} is missing; see docs/internals/releasing.md")
    return path


def install(folder: Path) -> Path:
    """Installs the TypeScript and Python packages in `folder`, with the release's script. Returns its sources."""
    source = records.unpack(archive(), folder / "source")
    # The script finds today's tools through this link and `ROWLOCK_TOOLS`.
    (source / ".ci").symlink_to(ROOT / ".ci")

    command = [source / "scripts/libraries/install", folder]
    done = subprocess.run(command, capture_output=True, text=True, timeout=SECONDS_MAX)
    if done.returncode:
        raise Failure(f"installing the libraries of {archive().name} failed:\n{done.stdout}{done.stderr}")
    return source


def build_rust_driver(folder: Path) -> Path | None:
    """Returns `None` if the release's commit is not in this clone."""
    with tarfile.open(archive()) as sources:
        # `git archive` has noted it there.
        commit = sources.pax_headers["comment"]

    if subprocess.run(["git", "cat-file", "-e", f"{commit}^{{commit}}"], cwd=ROOT, capture_output=True).returncode:
        print(f"The release's Rust library is left out: commit {commit} is not in this clone.", file=sys.stderr)
        return None
    return crates.build_driver_of(commit, folder)


def load_checks(source: Path) -> ModuleType:
    """Returns the release's `libraries.system`. It uses today's harness to reach the playground."""
    with patch.dict(sys.modules), patch.object(sys, "path", [str(source / "scripts"), *sys.path]):
        for name in [name for name in sys.modules if name.partition(".")[0] == "libraries"]:
            del sys.modules[name]

        # The release's cases import the harness from the package `compat`.
        for name in [name for name in sys.modules if name.startswith("harness.")]:
            sys.modules[name.replace("harness", "compat")] = sys.modules[name]
        return importlib.import_module("libraries.system")
