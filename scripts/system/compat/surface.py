"""Lists the flags, JSON output fields and metrics of a build, as facts that later builds must keep."""

import re
from collections.abc import Iterator
from functools import cache

from harness.api import exchange
from harness.playground import Playground
from harness.programs import NAMES, Programs

from compat import help_text
from compat.compare import shape

READ_ONLY_COMMANDS = [
    "status",
    "verify",
    "clock",
    "node list",
    "group list",
    "group show 0",
    "feed consumers",
    "log show 0",
]


@cache
def flags(programs: Programs) -> list[str]:
    return sorted({fact for program in NAMES for fact in command_facts(programs, program)})


def command_facts(programs: Programs, *command: str) -> Iterator[str]:
    """Yields a command and its subcommands, with their flags, environment variables, values and defaults."""
    name, text = " ".join(command), programs.run(*command, "--help")
    yield name
    for flag, description in help_text.flags(text):
        yield f"{name} {flag}"
        yield from (f"{name} {flag} {fact}" for fact in flag_facts(description))
    for subcommand in help_text.subcommands(text):
        yield from command_facts(programs, *command, subcommand)


def flag_facts(description: str) -> Iterator[str]:
    values = re.findall(r"^\s+- ([\w-]+)(?::|$)", description.partition("Possible values:")[2], re.M)
    line = " ".join(description.split())
    values += [value for listed in re.findall(r"\[possible values: (.*?)\]", line) for value in listed.split(", ")]
    yield from (f"takes {value}" for value in values)
    yield from (f"reads {variable}" for variable in re.findall(r"\[env: (\w+)", line))
    # A default of several words is a description, and may be reworded.
    yield from (f"is {value} by default" for value in re.findall(r"\[default: (\S+)\]", line))


def output_fields(playground: Playground) -> list[str]:
    """Returns the fields that rowctl's read-only commands print with `--output json`."""
    return sorted(
        f"rowctl {command}: {field}"
        for command in READ_ONLY_COMMANDS
        for field in shape(playground.rowctl(*command.split()))
    )


def metrics(playground: Playground) -> list[str]:
    """Returns the metrics of all running processes, with their types and the names of their labels."""
    nodes = [name for name in playground.pids() if name != "api" and playground.is_running(name)]
    logs = [(playground.folder / f"{node}.log").read_text() for node in nodes]
    ports = [playground.ports.http] + [int(re.findall(r"metrics=127\.0\.0\.1:(\d+)", log)[-1]) for log in logs]
    text = "".join(exchange(port, "GET", "/metrics")[1].decode() for port in ports)
    found = {f"{name} ({kind})" for name, kind in re.findall(r"^# TYPE (\S+) (\S+)", text, re.M)}
    for name, labels in re.findall(r"^(\w+)\{(.*)\} ", text, re.M):
        found |= {f"{name} has the label {label}" for label in re.findall(r'(\w+)="', labels)}
    return sorted(found)
