"""Compares recorded values with those of the build under test. Additions are no difference."""

import enum
from collections.abc import Iterable, Iterator, Set
from dataclasses import dataclass
from datetime import datetime
from typing import TypeAlias

from harness.values import Json, full, short


class Missing(enum.Enum):
    """Stands for the value of a field that an object does not have, which is not the same as `null`."""

    ABSENT = "absent"


ABSENT = Missing.ABSENT


@dataclass(frozen=True)
class Difference:
    """A recorded value that has changed. No other finding can be excused by an exception."""

    path: str
    old: Json
    new: Json

    def describe(self, in_full: bool = False) -> str:
        show = full if in_full else short
        if self.new is ABSENT:
            return f"{self.path} was {show(self.old)} and is absent"
        text = f"{self.path} was {show(self.old)} and is {show(self.new)}"
        if isinstance(self.old, list) and isinstance(self.new, list):
            return f"{text} (had {len(self.old)} items and has {len(self.new)})"
        return text


Finding: TypeAlias = Difference | str


def differences(old: Json, new: Json, path: str = "", ignored: Set[str] = frozenset()) -> Iterator[Difference]:
    """Yields what `old` has and `new` does not. More fields are no difference; more items in a list are."""
    if isinstance(old, dict) and isinstance(new, dict):
        for name in old:
            if name not in ignored:
                yield from differences(old[name], new.get(name, ABSENT), f"{path}.{name}", ignored)
    elif isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        for index, (old_item, new_item) in enumerate(zip(old, new, strict=True)):
            yield from differences(old_item, new_item, f"{path}[{index}]", ignored)
    # In Python, True equals 1.
    elif without_picture(old) != without_picture(new) or isinstance(old, bool) != isinstance(new, bool):
        yield Difference(path, without(old, ignored), without(new, ignored))


def is_equal(one: Json, other: Json) -> bool:
    return not any(differences(one, other)) and not any(differences(other, one))


def without(value: Json, ignored: Set[str]) -> Json:
    """Returns a value without the ignored fields at any depth. They vary between runs, so no exception could match."""
    if isinstance(value, dict):
        return {name: without(item, ignored) for name, item in value.items() if name not in ignored}
    if isinstance(value, list):
        return [without(item, ignored) for item in value]
    return without_picture(value)


def without_picture(value: Json) -> Json:
    """Returns only the media type of a picture in a data URI, as for any picture: looks may change."""
    return value.partition(",")[0] if isinstance(value, str) and value.startswith("data:image/") else value


def shape(value: Json, path: str = "") -> set[str]:
    """Returns the paths of all fields of a JSON value."""
    if isinstance(value, list):
        return {found for item in value for found in shape(item, path + "[]")}
    if isinstance(value, dict):
        return {found for name, item in value.items() for found in shape(item, f"{path}.{name}") | {f"{path}.{name}"}}
    return set()


def expect(what: str, found: Json, wanted: Json) -> Iterator[str]:
    if found != wanted:
        yield f"{what} is {short(found)} and should be {short(wanted)}"


def gone(old: Iterable[str], new: Iterable[str]) -> Iterator[str]:
    yield from (f"no longer: {fact}" for fact in sorted(set(old) - set(new)))


def is_same_time_on_another_clock(difference: Difference) -> bool:
    """Tables show the hall's clock where 0.3.0 showed UTC. An exception for each would repeat every row."""
    old, new = difference.old, difference.new
    if not (isinstance(old, str) and isinstance(new, str) and old.endswith("Z")):
        return False
    try:
        return datetime.fromisoformat(old) == datetime.fromisoformat(new)
    except ValueError:
        return False
