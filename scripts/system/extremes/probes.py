"""Probes, and the trees of values that they change."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import TypeAlias

from harness.values import Json

from extremes.world import World

# The way to a value: names of members, and 0 for the first item of a list.
Place: TypeAlias = tuple[str | int, ...]


@dataclass(frozen=True)
class Probe:
    name: str
    # Prepares the request, and returns a function that sends it. That describes the answer, or raises `Failure`.
    prepare: Callable[[World], Callable[[], str]]
    # True if every run has it, whatever its SLICE.
    is_quick: bool


def place_name(place: Place) -> str:
    return ".".join(map(str, place))


def walk(tree: Json, place: Place = ()) -> Iterator[tuple[Place, Json]]:
    yield place, tree
    if isinstance(tree, dict):
        for name, member in tree.items():
            yield from walk(member, (*place, name))
    elif isinstance(tree, list) and tree:
        yield from walk(tree[0], (*place, 0))


def value_at(tree: Json, place: Place) -> Json:
    return value_at(tree[place[0]], place[1:]) if place else tree


def replaced(tree: Json, place: Place, value: Json) -> Json:
    """Returns a copy with `value` at a place whose parent exists."""
    if not place:
        return value
    copy = tree.copy()
    copy[place[0]] = replaced(tree[place[0]], place[1:], value) if place[1:] else value
    return copy
