"""Reads commands and flags from the text of `--help`, under any heading and with their aliases."""

import re
from collections.abc import Iterator


def sections(text: str) -> list[tuple[str, str]]:
    """Returns each heading after the usage line, with the indented lines below it."""
    return re.findall(r"^(\S.*):\n((?: .*\n|\n)*)", text.partition("Usage:")[2] + "\n", re.M)


def entries(body: str, start: str) -> Iterator[tuple[str, str]]:
    """Yields the name and the description of each entry, and the same again for each of its aliases."""
    parts = re.split(start, body, flags=re.M)
    for name, description in zip(parts[1::2], parts[2::2], strict=True):
        yield name, description
        for aliases in re.findall(r"\[alias(?:es)?: (.*?)\]", " ".join(description.split())):
            yield from ((alias, description) for alias in aliases.split(", "))


def subcommands(text: str) -> Iterator[str]:
    for heading, body in sections(text):
        if heading.lower().endswith("commands"):
            yield from (name for name, _ in entries(body, r"^  ([\w-]+)") if name != "help")


def flags(text: str) -> Iterator[tuple[str, str]]:
    """Yields each flag with its description."""
    for heading, body in sections(text):
        if not heading.startswith("Example"):
            yield from entries(body, r"^ {2,6}(?:-\w, )?(--[\w-]+)")
