"""Drives a shop in any of the three languages, and answers its calls to the payment provider.

A shop is a process that talks through its standard input and output. Each line has fields between tabs.

    to the shop     COMMAND ARGUMENT…        one command at a time
    from the shop   NUMBER CALL ARGUMENT…    a call to the provider; several may wait at once
    to the shop     NUMBER ANSWER…           the answer to that call, as `bank.py` makes it
    from the shop   = KIND NAME=VALUE…       the command's result: `ok`, a payment's outcome, or an error

So a case can stop a shop exactly before or after any call to the provider. The commands are:

    provider NAME ADAPTER SECONDS    sets the provider's name, and the engine's timeout. The adapter `checkout` has
                                     `describe_payment`, and `plain` lacks it.
    setup NAME SECONDS ROWS          creates an event with this hold time, whose rows have two seats each
    event EVENT                      chooses the event for `hold`
    hold CUSTOMER ROW SEAT…          these four read an order, which the commands below then use as it was read
    hold-as REFERENCE CUSTOMER ROW SEAT…
    order CUSTOMER ORDER
    resolve
    pay ORDER OTHER…
    abandon ORDER, release ORDER, refund ORDER, refund-first-seat ORDER, discount ORDER CODE
    resume ORDER PAYMENT             these two need no order to be read
    recover

A result describes its order by `id`, `seats` (a count), `payment`, `reason`, `moved` and `owed` (the refunds' states).
An outcome adds `url` and `others`. `recover` has its four lists, and `orders` as ID:SEATS. Lists have commas.
"""

import os
import select
import subprocess
import tempfile
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Self

from harness.errors import Failure
from harness.timing import TIMEOUT

from libraries.bank import Bank

ERROR_BYTES_MAX = 2000


@dataclass(frozen=True)
class Language:
    name: str
    command: list[str | Path]
    variables: dict[str, str]


@dataclass(frozen=True)
class Call:
    number: str
    name: str
    arguments: list[str]


@dataclass(frozen=True)
class Result:
    kind: str
    facts: dict[str, str]

    def __getitem__(self, name: str) -> str:
        return self.facts.get(name, "")

    def listed(self, name: str) -> set[str]:
        return set(self[name].split(",")) - {""}

    def expect(self, *kinds: str, **facts: str) -> Self:
        """Fails unless the result has one of the kinds, and all the facts."""
        if self.kind not in kinds or any(self[name] != value for name, value in facts.items()):
            raise Failure(f"expected {' or '.join(kinds)} {facts or ''}, but got {self.kind} {self.facts}")
        return self


class Shop:
    def __init__(self, language: Language) -> None:
        self.language = language
        # A shop serves one case after another. Each gives it a bank, and a function that records what is said.
        self.bank = Bank(honours_keys=False)
        self.record: Callable[[str], None] = lambda _: None

        # The libraries log each failed call, and many cases make calls fail.
        self.errors = tempfile.TemporaryFile()  # noqa: SIM115 - `kill` closes it.
        pipe = subprocess.PIPE
        self.process = subprocess.Popen(
            language.command, env=language.variables, stdin=pipe, stdout=pipe, stderr=self.errors, bufsize=0
        )

    def do(self, *command: object) -> Result:
        self.send(*command)
        return self.result()

    def send(self, *fields: object) -> None:
        assert self.process.stdin
        line = "\t".join(map(str, fields))
        self.record(f"> {line}")
        try:
            self.process.stdin.write(f"{line}\n".encode())
        except BrokenPipeError as error:
            raise Failure("the shop has exited") from error

    def answer(self, call: Call) -> None:
        self.send(call.number, *self.bank.answer(call.name, *call.arguments))

    def has_output(self, seconds: float = 0) -> bool:
        assert self.process.stdout
        return bool(select.select([self.process.stdout], [], [], seconds)[0])

    def read(self) -> Call | Result:
        assert self.process.stdout
        line = self.process.stdout.readline().decode().removesuffix("\n") if self.has_output(TIMEOUT) else ""
        if "\t" not in line:
            raise Failure(f"the shop has exited, or does not answer {line}")

        self.record(f"< {line}")
        number, name, *rest = line.split("\t")
        if number == "=":
            return Result(name, dict(fact.split("=", 1) for fact in rest))
        return Call(number, name, rest)

    def result(self) -> Result:
        """Answers calls until the command has ended."""
        while isinstance(message := self.read(), Call):
            self.answer(message)
        return message

    def next_call(self) -> Call:
        if isinstance(message := self.read(), Result):
            raise Failure(f"expected a call to the provider, but the command ended as {message.kind}")
        return message

    def until(self, name: str) -> Call:
        """Answers calls until one has this name, and leaves that one waiting."""
        while (call := self.next_call()).name != name:
            self.answer(call)
        return call

    def last_errors(self) -> str:
        """Returns the end of the shop's standard error."""
        size = os.fstat(self.errors.fileno()).st_size
        start = max(0, size - ERROR_BYTES_MAX)
        return os.pread(self.errors.fileno(), ERROR_BYTES_MAX, start).decode(errors="replace")

    def is_running(self) -> bool:
        return self.process.returncode is None

    def kill(self) -> None:
        with self.process:
            self.process.kill()
        self.errors.close()
