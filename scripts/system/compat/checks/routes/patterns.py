"""Patterns that describe the part of an answer that a step cares about."""

from collections.abc import Callable

from harness.values import Json


def matches(value: Json, pattern: Json) -> bool:
    """An object may have more fields than its pattern, and `None` matches an absent one. A function is a predicate."""
    if callable(pattern):
        return bool(pattern(value))
    if isinstance(pattern, dict):
        return isinstance(value, dict) and all(matches(value.get(name), it) for name, it in pattern.items())
    if isinstance(pattern, list):
        return isinstance(value, list) and len(value) == len(pattern) and all(map(matches, value, pattern))
    return bool(value == pattern)


def has(pattern: Json) -> Callable[[Json], bool]:
    return lambda items: isinstance(items, list) and any(matches(item, pattern) for item in items)


def lacks(pattern: Json) -> Callable[[Json], bool]:
    return lambda items: isinstance(items, list) and not has(pattern)(items)
