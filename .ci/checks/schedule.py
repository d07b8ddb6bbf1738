"""Chooses the groups of a run, their order and their slices. CONTRIBUTING.md gives the rules."""

import math
from collections.abc import Sequence
from dataclasses import dataclass

from harness.slices import Slice

from checks.history import History
from checks.memory import Memory
from checks.table import Group

# A group starts only if its listed time fits before this, in seconds from the start of the run.
BUDGET_SECONDS = 39 * 60
# The groups of this many latest changes are promised a run. It takes two, since work often ends with its manual.
NEWEST_CHANGES = 2
# They get at most this much listed time once the budget is used up.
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

        ages = {group.name: age for group in due if (age := self.age_of_change(group)) is not None}
        changed = sorted((group for group in due if group.name in ages), key=lambda group: ages[group.name])
        newest_ages = sorted(set(ages.values()))[:NEWEST_CHANGES]
        newest = [group for group in changed if ages[group.name] in newest_ages]
        for group in fitting(newest, NEWEST_CHANGE_SECONDS):
            promise(group, "its folders changed")

        waiting = sorted(due, key=self.place_in_line)
        for group in waiting[:1]:
            promise(group, "it has waited longest")

        for group in changed:
            offer(group, "its folders changed")
        for group in fitting([group for group in waiting if group.name not in jobs], TURNS_SECONDS):
            offer(group, "its turn")
        return list(jobs.values())

    def age_of_change(self, group: Group) -> float | None:
        """Returns `None` if the group's own folders have not changed, and a smaller number for a later change."""
        at_last_pass = self.memory.read(group).own
        if at_last_pass == self.memory.own_hash(group):
            return None

        age = self.history.age(group.own)
        return math.inf if age is None and at_last_pass else age

    def place_in_line(self, group: Group) -> tuple[float, int]:
        """Among groups that never ran, each commit puts the next one first."""
        rotation = (self.rotating.index(group) - self.history.position) % len(self.rotating)
        return self.memory.read(group).ran, rotation


def fitting(groups: Sequence[Group], seconds: int) -> list[Group]:
    """Takes each group that still fits into this much listed time."""
    taken: list[Group] = []
    for group in groups:
        if group.seconds + sum(it.seconds for it in taken) <= seconds:
            taken.append(group)
    return taken
