"""Reads a page of the tutorial: the files that it shows, and the commands that its reader runs.

- The blocks marked `from=PATH` must together show that whole file.
- Each `sh` block is run, and must print what the `text` block after it shows, or else nothing.
- A block after `<!-- repeat -->` is repeated until it does. That is for work in the background.
- The commands under "Install" need a registry, so the check has its own way to install the packages.
"""

import re
from collections import defaultdict
from dataclasses import dataclass
from pathlib import Path

from examples.compare import normalised_lines
from examples.page import CODE_BLOCK, Example
from harness.errors import Failure


@dataclass(frozen=True)
class Page:
    # The code, by file name.
    files: dict[str, str]
    # The commands, by heading.
    sections: dict[str, list[Example]]


def read(name: str, source: Path) -> Page:
    """`source` is the checkout, or the unpacked archive of a release."""
    path = f"docs/build/{name}.md"
    markdown = (source / path).read_text()
    shown: dict[str, str] = defaultdict(str)
    sections: dict[str, list[Example]] = defaultdict(list)

    for block in CODE_BLOCK.finditer(markdown):
        before = markdown[: block.start()]
        heading = re.findall(r"(?m)^## (.*)", before)[-1]
        line = before.count("\n") + 1
        location = f"{path}:{line}"

        match block["info"].split():
            case [_, mark] if mark.startswith("from="):
                shown[mark.removeprefix("from=")] += block["text"]
            case ["sh"]:
                repeats = before.rstrip().endswith("<!-- repeat -->")
                sections[heading].append(Example(location, block["text"], repeats=repeats))
            case ["text"]:
                sections[heading][-1].output = block["text"]
            case _:
                raise Failure(f"{location}: this block would not be checked")

    for file, code in shown.items():
        if normalised_lines(code) != normalised_lines((source / file).read_text()):
            raise Failure(f"{path} must show every line of {file}, in order")
    return Page({Path(file).name: code for file, code in shown.items()}, dict(sections))
