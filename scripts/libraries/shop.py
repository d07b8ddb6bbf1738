"""Drives a shop in any of the three languages, and plays its payment provider.

A shop is started with its provider's name and its timeout in seconds. It prints `= ready`, reads one command a line,
and answers each with `= RESULT`. Any other line is a call to the provider, and waits for its answer. So a case can stop
a shop exactly before or after any such call, and the provider's ledger outlives the shop.
"""

import select
import subprocess
from dataclasses import dataclass, field
from pathlib import Path

from compat.errors import Failure
from compat.timing import TIMEOUT


@dataclass(frozen=True)
class Language:
    name: str
    command: list[str | Path]
    variables: dict[str, str]


@dataclass
class Bank:
    name: str
    # The state to which `charge` takes a payment.
    decision: str = "charged"
    states: dict[str, str] = field(default_factory=dict)
    amounts: dict[str, int] = field(default_factory=dict)
    refunds: dict[str, int] = field(default_factory=dict)

    def answer(self, call: str, id: str, *rest: str) -> str:
        match call, self.states.get(id):
            case "create", _:
                # It ignores the idempotency key, as the rules for providers allow.
                id = f"payment-{len(self.states)}"
                self.states[id], self.amounts[id] = "created", int(rest[0])
                return id
            case "refund", _:
                self.refunds.setdefault(rest[0], int(rest[1]))
                return rest[0]
            case "charge", "created":
                self.states[id] = self.decision
            case "capture", "authorized":
                self.states[id] = "charged"
            case "cancel", "created" | "authorized" | "declined":
                self.states[id] = "canceled"
        return self.states[id]

    def balance(self) -> int:
        """Returns charges less refunds. Money that is still reserved on a card counts as charged."""
        taken = (self.amounts[id] for id, state in self.states.items() if state in ("charged", "authorized"))
        return sum(taken) - sum(self.refunds.values())


class Shop:
    def __init__(self, language: Language, bank: Bank, seconds: int) -> None:
        self.bank = bank
        # The call to the provider that waits for its answer.
        self.call: list[str] = []
        command, pipe = [*language.command, bank.name, str(seconds)], subprocess.PIPE
        self.process = subprocess.Popen(command, env=language.variables, stdin=pipe, stdout=pipe, bufsize=0)

    def send(self, line: str) -> None:
        assert self.process.stdin
        self.process.stdin.write(f"{line}\n".encode())

    def do(self, command: str, until: str = "") -> str:
        self.send(command)
        return self.result(until)

    def release(self) -> None:
        """Answers the call that waits."""
        self.send(self.bank.answer(*self.call))

    def result(self, until: str = "") -> str:
        """Answers calls, and returns the command's result. The call `until` is left waiting instead."""
        output = self.process.stdout
        assert output
        while select.select([output], [], [], TIMEOUT)[0] and (words := output.readline().decode().split()):
            if words[0] == "=":
                if until:
                    raise Failure(f"{self.bank.name}: ended as {words[1]} without calling {until}")
                return words[1]
            self.call = words
            if words[0] == until:
                return until
            self.release()
        raise Failure(f"{self.bank.name}: the shop has exited, or does not answer")

    def kill(self) -> None:
        with self.process:
            self.process.kill()
