"""Reads `table.toml`, whose header explains the fields."""

import shlex
import tomllib
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from harness.errors import Failure

PATH = ".ci/checks/table.toml"
# The value of `tests` for all that no other group has.
REST = "rest"
# A group's command is a part of its passes, so the rest of the table is no input.
USUAL_INPUTS = (".", ":!*.md", f":!{PATH}")


@dataclass(frozen=True)
class Group:
    name: str
    tier: Literal["test", "lint", "system"]
    when: Literal["always", "in turn", "nightly"]
    run: str
    seconds: int
    needs: Sequence[str] = ()
    own: Sequence[str] = ()
    inputs: Sequence[str] = USUAL_INPUTS
    pages: Sequence[str] = ()
    slices: int = 0
    cores: Literal["shared", "beside", "alone"] = "shared"


@dataclass(frozen=True)
class Table:
    groups: Sequence[Group]
    # Commands by their names.
    preparations: dict[str, str]

    def named(self, names: Sequence[str]) -> list[Group]:
        """Returns the groups of these names or tiers, in the table's order."""
        known = [name for group in self.groups for name in (group.tier, group.name)]
        if unknown := [name for name in names if name not in known]:
            raise Failure(f"there is no group {unknown[0]}. `.ci/check --list` prints them")
        return [group for group in self.groups if group.name in names or group.tier in names]


def read(root: Path) -> Table:
    content = tomllib.loads((root / PATH).read_text(encoding="utf-8"))
    rows, preparations = content["groups"], content.get("preparations", {})
    claimed = " | ".join(f"({row['tests']})" for row in rows.values() if row.get("tests", REST) != REST)

    groups = []
    for name, row in rows.items():
        if tests := row.pop("tests", None):
            selection = f"not ({claimed})" if tests == REST else tests
            command = f".ci/checks/system-tests {shlex.quote(' '.join(selection.split()))}"
            row["run"] = f"{row['run']}\n{command}" if "run" in row else command

        try:
            groups.append(Group(name, **row))
        except TypeError as error:
            raise Failure(f"{PATH}, group {name}: {error}") from None
        require_valid(groups[-1], preparations)
    return Table(groups, preparations)


def require_valid(group: Group, preparations: dict[str, str]) -> None:
    """A misspelt value would silently keep a group from running."""
    choices = [
        (group.tier, ["test", "lint", "system"]),
        (group.when, ["always", "in turn", "nightly"]),
        (group.cores, ["shared", "beside", "alone"]),
        *((name, list(preparations)) for name in group.needs),
    ]
    for value, allowed in choices:
        if value not in allowed:
            raise Failure(f"{PATH}, group {group.name}: {value!r} is none of {', '.join(allowed)}")

    if group.when == "in turn" and not group.own:
        raise Failure(f"{PATH}, group {group.name}: a group that takes turns needs `own` folders")
