"""Runs the steps of a check, and reports what they find."""

import http.client
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager
from typing import TypeAlias

from harness.errors import Failure

from compat.checks.session import Session
from compat.compare import Finding, expect
from compat.report import Report

Step: TypeAlias = Callable[[Session], Iterable[Finding]]


@contextmanager
def reporting(name: str, step: str, report: Report) -> Iterator[str]:
    """Yields the label of a step's findings. It is a finding too if the step cannot continue."""
    where = f"{name}: {step.replace('_', ' ')}"
    try:
        yield where
    except Failure as error:
        report.add(where, str(error))
    except (OSError, LookupError, TypeError, ValueError, http.client.HTTPException) as error:
        report.add(where, repr(error))


def run_steps(name: str, servers: AbstractContextManager[object], steps: Iterable[Step], session: Session) -> None:
    """Starts the servers, runs all steps, and stops the servers."""
    with reporting(name, "playground", session.report), servers:
        for step in steps:
            with reporting(name, step.__name__, session.report) as where:
                for finding in step(session):
                    session.report.add(where, finding)


def replicas_agree(session: Session) -> Iterator[Finding]:
    yield from map(str, session.playground.rowctl("verify")["problems"])


def upgrade_is_finalised(session: Session) -> Iterator[Finding]:
    """A release's data keeps its cluster version until an operator raises it to the build's."""
    before = session.playground.rowctl("upgrade", "status")
    yield from expect("the cluster version", before["cluster_version"], session.cluster_version)
    after = session.playground.rowctl("upgrade", "finalize", "--yes")
    session.version_in_force = after["cluster_version"]
    yield from expect("the stage", after["stage"], "finalized")
    if after["cluster_version"] > session.cluster_version:
        yield from expect("the way back before it", before["can_go_back"], True)
