"""Finds the examples in a page of Markdown."""

import re
import textwrap
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

CODE_BLOCK = re.compile(r"^ *(?P<fence>`{3,})(?P<info>[^\n]*)\n(?P<text>.*?)^ *(?P=fence) *$", re.MULTILINE | re.DOTALL)
PLAYGROUND = re.compile(r"^<!-- playground:(.*)-->$", re.MULTILINE)


class Failure(Exception):
    """A page is malformed, or differs from the product."""


@dataclass
class Example:
    location: str
    commands: str
    exit_status: int = 0
    repeats: bool = False
    output: str | None = None
    numbers_vary: bool = False


@dataclass
class Excerpt:
    location: str
    text: str
    source: str


@dataclass
class Page:
    # Options of `rowctl playground`, or None if the page begins without one.
    playground: str | None
    examples: list[Example] = field(default_factory=list)
    excerpts: list[Excerpt] = field(default_factory=list)


def code_blocks(path: Path, markdown: str) -> Iterator[tuple[str, dict[str, str], str]]:
    """Yields the location, the words after the language, and the text of each code block."""
    for block in CODE_BLOCK.finditer(markdown):
        line = markdown.count("\n", 0, block.start()) + 1
        words = (word.partition("=") for word in block["info"].split()[1:])
        yield f"{path}:{line}", {name: value for name, _, value in words}, textwrap.dedent(block["text"])


def read(path: Path) -> Page:
    markdown = path.read_text(encoding="utf-8")
    marker = PLAYGROUND.search(markdown)
    options = marker[1].strip() if marker else "--sample"
    page = Page(playground=None if options == "none" else options)

    previous: Example | None = None
    for location, words, text in code_blocks(path, markdown):
        example = None
        if "tested" in words and words.keys() <= {"tested", "exit", "repeat"}:
            example = Example(location, text, int(words.get("exit", "0")), repeats="repeat" in words)
            page.examples.append(example)
        elif "output" in words and words.keys() <= {"output", "varying"}:
            if previous is None:
                raise Failure(f"{location}: an output must follow a block that is marked `tested`")
            previous.output = text
            previous.numbers_vary = "varying" in words
        elif words.keys() == {"from"}:
            page.excerpts.append(Excerpt(location, text, words["from"]))
        elif words:
            raise Failure(f"{location}: unknown marks `{' '.join(words)}`; see scripts/system/examples/README.md")
        previous = example

    return page
