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

# `ClusterVersion::MINIMUM` of the build under test.
MINIMUM_VERSION = 4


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


def version_is_right(session: Session) -> Iterator[Finding]:
    """A playground and a restore raise a cluster to the minimum. Only an operator may close the way back."""
    version = session.playground.rowctl("upgrade", "status")["cluster_version"]
    yield from expect("the cluster version at the start", version, max(session.format, MINIMUM_VERSION))


def upgrade_is_finalised(session: Session) -> Iterator[Finding]:
    before = session.playground.rowctl("upgrade", "status")
    after = session.playground.rowctl("upgrade", "finalize", "--yes")

    yield from expect("the stage", after["stage"], "finalized")
    if after["cluster_version"] > before["cluster_version"]:
        yield from expect("the way back before it", before["can_go_back"], True)
