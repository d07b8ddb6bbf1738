"""Freezes the sources that pin a release's formats and client API.

The Rust tests compare the code with goldens and with the list of public items. They still pass if both sides are
edited, or if a new command claims a released cluster version. So a record has a copy of those entries.
"""

import re
from collections.abc import Iterator
from pathlib import Path

from harness.values import short

FILE = "frozen.json.xz"
# Records name the table of commands by this path. It is in one of the files that match the pattern.
COMMANDS, COMMAND_FILES = "proto/types/src/command_code.rs", "proto/types/src/command*.rs"
CORE_GOLDENS, PUBLIC_API = "raft-store/core/tests/goldens", "client/tests/it/public_api"
GOLDENS = [CORE_GOLDENS, "node/tests/goldens", "jepsen-style-tests/tests/goldens", PUBLIC_API]
# These have samples of all cluster versions. The core's other golden files belong to the version in their name.
GROWING = ["v1-every-change.txt", "v1-every-command.txt", "v1-logs.txt"]
NOT_LISTS = ["complete.rs", "decoded_changes.rs", "macros.rs"]
# These count the engine's types and methods, which may grow. Each of those has an entry of its own.
NOT_ENTRIES = ("fn engine_has_at_most_", "fn methods()")


def golden_entries(text: str) -> list[str]:
    """An entry is a line `name = value`, or a recorded log with its digest."""
    return re.findall(r"^log (?s:.*?)^digest .*|^[^#\n].*", text, re.M)


def api_entries(text: str) -> list[str]:
    """An entry is an item, or a row of a macro with the macro's head. Comments, imports and attributes are ignored."""
    entries, text = [], re.sub(r"(^| )//.*|^use [^;]*;", "", text, flags=re.M)
    for item in re.split(r"\n(?=[\w#])", text):
        head, _, body = item.strip().partition("\n")
        if "! {" not in head or not body:
            entries.append(item)
            continue
        # Error codes are an open set, with several on a line.
        separator = "," if head.startswith("open_enum!") else r"\n {4}(?=\w)"
        entries += [f"{head} {row}" for row in re.split(separator, body.removesuffix("}")) if row.strip()]
    return [" ".join(entry.split()) for entry in entries if entry.strip() and not entry.startswith("#")]


def commands(text: str, version: int) -> list[str]:
    """Returns the codes, names and tags of the commands that a cluster version has. Rust names may change."""
    rows = re.findall(r'^ +(\d+ "[\w-]+" [^=]+) =>[^}]*\}\)?(?:\s+since V(\d+))?', text, re.M)
    return [f"{row} since V{since or 1}" for row, since in rows if int(since or 1) <= version]


def read(repository: Path, version: int) -> dict[str, list[str]]:
    """Returns the entries by the path of their file."""
    table = "".join(file.read_text(encoding="utf-8") for file in sorted(repository.glob(COMMAND_FILES)))
    found = {COMMANDS: commands(table, version)}
    for pattern, parse in [*((f"{it}/*.txt", golden_entries) for it in GOLDENS), (f"{PUBLIC_API}/*.rs", api_entries)]:
        for file in sorted(repository.glob(pattern)):
            if file.name not in NOT_LISTS:
                found[file.relative_to(repository).as_posix()] = parse(file.read_text(encoding="utf-8"))
    return found


def is_closed(path: str, version: int) -> bool:
    named = re.match(rf"{CORE_GOLDENS}/v(\d+)", path)
    return path == COMMANDS or bool(named and int(named[1]) <= version and Path(path).name not in GROWING)


def changes(released: dict[str, list[str]], current: dict[str, list[str]], version: int) -> Iterator[str]:
    for path in sorted(released.keys() | current.keys()):
        old, new = set(released.get(path, [])), set(current.get(path, []))
        for entry in sorted(it for it in old - new if not it.startswith(NOT_ENTRIES)):
            yield f"{path}: a released entry was changed or dropped; restore it: {short(entry)}"
        if is_closed(path, version):
            for entry in sorted(new - old):
                yield f"{path}: cluster version {version} is released; add this to a later one: {short(entry)}"
