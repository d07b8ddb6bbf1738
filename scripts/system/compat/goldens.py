"""Reads the golden files and the table of commands, which pin a release's stored formats.

The Rust tests compare the code with the golden files. They still pass if both sides are edited, or if a new command
claims a released cluster version. So a record has a copy of those entries.
"""

import re
from collections.abc import Iterator
from pathlib import Path

from harness.values import short

# Records name the table of commands by this path. It is in one of the files that match the pattern.
COMMANDS, COMMAND_FILES = "proto/types/src/command_code.rs", "proto/types/src/command*.rs"
CORE_GOLDENS = "raft-store/core/tests/goldens"
FOLDERS = [CORE_GOLDENS, "node/tests/goldens", "client/tests/it"]
# These have samples of all cluster versions. The core's other golden files belong to the version in their name.
GROWING = ["v1-every-change.txt", "v1-every-command.txt", "v1-logs.txt"]


def golden_entries(text: str) -> list[str]:
    """An entry is a line `name = value`, or a recorded log with its digest."""
    return re.findall(r"^log (?s:.*?)^digest .*|^[^#\n].*", text, re.M)


def commands(text: str, version: int) -> list[str]:
    """Returns the codes, names and tags of the commands that a cluster version has. Rust names may change."""
    rows = re.findall(r'^ +(\d+ "[\w-]+" [^=]+) =>[^}]*\}\)?(?:\s+since V(\d+))?', text, re.M)
    return [f"{row} since V{since or 1}" for row, since in rows if int(since or 1) <= version]


def read(repository: Path, version: int) -> dict[str, list[str]]:
    """Returns the entries by the path of their file."""
    table = "".join(file.read_text(encoding="utf-8") for file in sorted(repository.glob(COMMAND_FILES)))
    found = {COMMANDS: commands(table, version)}
    for folder in FOLDERS:
        for file in sorted(repository.glob(f"{folder}/*.txt")):
            found[file.relative_to(repository).as_posix()] = golden_entries(file.read_text(encoding="utf-8"))
    return found


def is_closed(path: str, version: int) -> bool:
    named = re.match(rf"{CORE_GOLDENS}/v(\d+)", path)
    return path == COMMANDS or bool(named and int(named[1]) <= version and Path(path).name not in GROWING)


def changes(released: dict[str, list[str]], current: dict[str, list[str]], version: int) -> Iterator[str]:
    for path in sorted(released.keys() | current.keys()):
        old, new = set(released.get(path, [])), set(current.get(path, []))
        for entry in sorted(old - new):
            yield f"{path}: a released entry was changed or dropped; restore it: {short(entry)}"
        if is_closed(path, version):
            for entry in sorted(new - old):
                yield f"{path}: cluster version {version} is released; add this to a later one: {short(entry)}"
