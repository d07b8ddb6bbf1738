"""Runs the steps of a check, and reports what they find."""

import http.client
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager
from typing import TypeVar

from compat.api import Api
from compat.compare import Finding
from compat.errors import Failure
from compat.report import Report

Client = TypeVar("Client", bound=Api)


def run_step(name: str, step: Callable[[Client], Iterable[Finding]], client: Client, report: Report) -> None:
    """A step that cannot continue, for example because an answer lacks a field, is a finding too."""
    where = f"{name}: {step.__name__.replace('_', ' ')}"
    try:
        for finding in step(client):
            report.add(where, finding)
    except Failure as error:
        report.add(where, str(error))
    except (OSError, LookupError, TypeError, ValueError, http.client.HTTPException) as error:
        report.add(where, repr(error))


def run_steps(
    name: str,
    servers: AbstractContextManager[object],
    steps: Sequence[Callable[[Client], Iterable[Finding]]],
    client: Client,
    report: Report,
) -> None:
    """Starts the servers, runs all steps, and stops the servers."""
    try:
        with servers:
            for step in steps:
                run_step(name, step, client, report)
    except Failure as error:
        report.add(f"{name}: playground", str(error))


def replicas_agree(client: Api) -> Iterator[Finding]:
    yield from map(str, client.playground.rowctl("verify")["problems"])
