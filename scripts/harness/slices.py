"""Divides the cases of a long test among runs, as `cluster/testing/src/slices.rs` does for Rust.

`SLICE=k/n` takes every n-th case, beginning with case k. Without the variable, a test runs its usual cases.
"""

import os
import re
from collections.abc import Iterable
from typing import NamedTuple, TypeVar

from harness.errors import Failure

T = TypeVar("T")


class Slice(NamedTuple):
    # Counts from one.
    number: int
    total: int

    def __str__(self) -> str:
        return f"{self.number}/{self.total}"

    def of(self, cases: Iterable[T]) -> list[T]:
        """With more slices than cases they begin again, so that no test passes without a case."""
        listed = list(cases)
        first = (self.number - 1) % max(len(listed), 1)
        return listed[first :: self.total]


WHOLE = Slice(1, 1)


def given() -> Slice | None:
    if not (text := os.environ.get("SLICE")):
        return None

    match = re.fullmatch(r"([0-9]+)/([0-9]+)", text)
    if not match or not 1 <= int(match[1]) <= int(match[2]):
        raise Failure(f"SLICE must be k/n with k from 1 to n, such as 2/5, not {text!r}")
    return Slice(int(match[1]), int(match[2]))


def or_usual(cases: Iterable[T], usual: Iterable[T]) -> list[T]:
    """Returns the given slice of `cases`, or else the usual ones."""
    chosen = given()
    return chosen.of(cases) if chosen else list(usual)


def is_whole() -> bool:
    return given() == WHOLE
