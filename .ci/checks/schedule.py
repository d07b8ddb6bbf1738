"""Chooses the groups of a run, their order and their slices. CONTRIBUTING.md gives the rules."""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace

from harness.slices import WHOLE, Slice

from checks.history import Change, History
from checks.memory import Memory
from checks.table import Group

# A group starts only if its listed time fits before this, in seconds from the start of the run.
BUDGET_SECONDS = 39 * 60
# The groups of this many latest changes of code are promised a run, and separately those of the manual's latest change.
NEWEST_CHANGES = 2
# Each of the two kinds gets at most this much listed time once the budget is used up.
NEWEST_CHANGE_SECONDS = 5 * 60
# Groups that have merely waited get at most this much listed time, so that a warm cache makes a run shorter.
TURNS_SECONDS = 8 * 60
# Even a promised group starts only if it would end before this at half the listed speed.
LATEST_END_SECONDS = 78 * 60
# CI is stopped after 90 minutes, and would then report nothing. Whatever still runs at this time has failed.
TIMEOUT_SECONDS = 86 * 60


@dataclass(frozen=True)
class Job:
    group: Group
    reason: str
    slice: Slice | None
    # It is left out if the run is older than this when its turn comes.
    latest_start: float = math.inf

    def __str__(self) -> str:
        return f"{self.group.name} {self.slice}" if self.slice else self.group.name


@dataclass(frozen=True)
class Plan:
    jobs: Sequence[Job]
    passed_earlier: Sequence[Group]
    left_out: Sequence[Group] = ()


@dataclass(frozen=True)
class Scheduler:
    # All groups of the table.
    groups: Sequence[Group]
    memory: Memory
    history: History
    # The slice that the caller has named for all groups.
    given: Slice | None

    @property
    def rotating(self) -> list[Group]:
        return [group for group in self.groups if group.when == "in turn"]

    def slice_for(self, group: Group) -> Slice | None:
        if not group.slices:
            return None
        if self.given:
            return self.given

        record = self.memory.read(group)
        if record.failed_slice:
            return Slice(*record.failed_slice)
        if group.slices == 1:
            return None

        number = record.next_slice
        if number is None or number > group.slices:
            # Without a memory, a group that takes turns is first in line once in each round of commits.
            turns = self.history.position // (len(self.rotating) if group.when == "in turn" else 1)
            number = turns % group.slices + 1
        return Slice(number, group.slices)

    def has_passed(self, group: Group) -> bool:
        return self.memory.has_passed(group, self.given if group.slices else None)

    def job(self, group: Group, reason: str, latest_start: float = math.inf) -> Job:
        return Job(group, reason, self.slice_for(group), latest_start)

    def without_budget(self, chosen: Sequence[Group], again: bool) -> Plan:
        passed = [] if again else [group for group in chosen if self.has_passed(group)]
        reason = "again" if again else "no pass for this source"
        return Plan([self.job(group, reason) for group in chosen if group not in passed], passed)

    def within_budget(self) -> Plan:
        # CI must report tests, so it calls `make test` even after a pass.
        passed = [group for group in self.groups if group.tier != "test" and self.has_passed(group)]
        due = [group for group in self.groups if group not in passed]

        jobs = [self.job(group, "always") for group in due if group.when == "always"]
        jobs += self.turns([group for group in due if group.when == "in turn"])

        # All slices at once can take an hour. Such a failure is reported again, and `make check` repeats it.
        jobs = [replace(job, latest_start=-1) if job.slice == WHOLE and not self.given else job for job in jobs]

        planned = [job.group for job in jobs]
        return Plan(jobs, passed, [group for group in due if group not in planned])

    def turns(self, due: Sequence[Group]) -> list[Job]:
        """Returns the promised groups, and then those that run if the budget lasts."""
        jobs: dict[str, Job] = {}

        def promise(group: Group, reason: str) -> None:
            jobs.setdefault(group.name, self.job(group, reason, LATEST_END_SECONDS - 2 * group.seconds))

        def offer(group: Group, reason: str) -> None:
            jobs.setdefault(group.name, self.job(group, reason, BUDGET_SECONDS - group.seconds))

        for group in due:
            if self.memory.read(group).has_failed:
                promise(group, "it failed last time")

        changes = {group.name: self.changes_of(group) for group in due}
        changed = sorted((group for group in due if changes[group.name]), key=lambda group: min(changes[group.name]))
        for group in [*newest(changed, changes, is_code=True), *newest(changed, changes, is_code=False)]:
            promise(group, "its folders changed")

        waiting = sorted(due, key=self.place_in_line)
        for group in waiting[:1]:
            promise(group, "it has waited longest")

        for group in changed:
            offer(group, "its folders changed")
        for group in fitting([group for group in waiting if group.name not in jobs], TURNS_SECONDS):
            offer(group, "its turn")
        return list(jobs.values())

    def changes_of(self, group: Group) -> list[Change]:
        """Returns nothing if the group's own folders are as at its last pass."""
        at_last_pass = self.memory.read(group).own
        if at_last_pass == self.memory.own_hash(group):
            return []

        long_ago = [Change(math.inf, is_code=True)] if at_last_pass else []
        return list(self.history.changes(group.own)) or long_ago

    def place_in_line(self, group: Group) -> tuple[float, int]:
        """Among groups that never ran, each commit puts the next one first."""
        rotation = (self.rotating.index(group) - self.history.position) % len(self.rotating)
        return self.memory.read(group).ran, rotation


def newest(groups: Sequence[Group], changes: dict[str, list[Change]], is_code: bool) -> list[Group]:
    """Returns the groups that the latest changes of code, or of the manual, are promised."""
    ages: dict[str, float] = {}
    for group in groups:
        if of_this_kind := [change.age for change in changes[group.name] if change.is_code == is_code]:
            ages[group.name] = min(of_this_kind)

    promised_ages = sorted(set(ages.values()))[: NEWEST_CHANGES if is_code else 1]
    promised = [group for group in groups if ages.get(group.name) in promised_ages]
    return fitting(sorted(promised, key=lambda group: ages[group.name]), NEWEST_CHANGE_SECONDS)


def fitting(groups: Sequence[Group], seconds: int) -> list[Group]:
    """Takes each group that still fits into this much listed time."""
    taken: list[Group] = []
    for group in groups:
        if group.seconds + sum(it.seconds for it in taken) <= seconds:
            taken.append(group)
    return taken
