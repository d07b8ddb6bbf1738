"""Reads the list of corrected wrong results. The header of `exceptions.toml` describes its format."""

import json
import tomllib
from collections.abc import Collection
from dataclasses import dataclass
from pathlib import Path

from harness.errors import Failure
from harness.values import Json

from compat.compare import ABSENT, Difference, Finding, is_equal

FILE = Path(__file__).with_name("exceptions.toml")
FIELDS = ("release", "path", "old", "new", "reason")


@dataclass(frozen=True, eq=False)
class Entry:
    release: str
    difference: Difference

    def excuses(self, finding: Finding) -> bool:
        return (
            isinstance(finding, Difference)
            and finding.path == self.difference.path
            and is_equal(finding.old, self.difference.old)
            and is_equal(finding.new, self.difference.new)
        )


def parse(text: str, releases: Collection[str]) -> list[Entry]:
    try:
        document = tomllib.loads(text)
    except tomllib.TOMLDecodeError as error:
        raise Failure(f"{FILE.name}: {error}") from error
    tables = document.pop("exception", [])
    if document or not isinstance(tables, list) or not all(isinstance(table, dict) for table in tables):
        raise Failure(f"{FILE.name}: has something other than [[exception]] tables")
    return [parse_entry(table, releases, f"{FILE.name}, entry {number}") for number, table in enumerate(tables, 1)]


def parse_entry(table: dict[str, Json], releases: Collection[str], where: str) -> Entry:
    if unknown := sorted(table.keys() - FIELDS):
        raise Failure(f"{where}: unknown field {unknown[0]}")
    for name in FIELDS:
        if not isinstance(table.get(name), str) or not table[name].strip():
            raise Failure(f"{where}: {name} is missing, empty or not a string")
    if table["release"] not in releases:
        raise Failure(f"{where}: unknown release {table['release']}")
    try:
        old = json.loads(table["old"])
        new = ABSENT if table["new"] == ABSENT.value else json.loads(table["new"])
    except json.JSONDecodeError as error:
        raise Failure(f"{where}: {error.doc} is not JSON") from error
    return Entry(table["release"], Difference(table["path"], old, new))
