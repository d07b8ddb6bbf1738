"""Runs the fault cases that all three libraries must pass on real processes (P6).

Each case ends with charges less refunds equal to the seats sold, payment by payment.
"""

import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import dataclass
from functools import partial
from itertools import cycle, product
from typing import TypeVar

from harness.api import Api
from harness.errors import Failure
from harness.playground import Playground
from harness.slices import Slice
from harness.timing import HOUR, wait_for

from libraries import checkout_cases, kill_cases, plain_cases
from libraries.harness import Case, Harness
from libraries.shop import Language

# Long enough to begin a payment on a busy machine.
SHORT_HOLD_SECONDS = 20
# A case mostly waits for the servers, so a few at once fill two cores.
CASES_AT_ONCE = 3
CALLS_MAX = 12
MOMENTS = ("before", "after")
NODES = {1, 2, 3}
# It has the same source as the blocking engine, so a short run kills only that one in the plain cases.
ASYNCIO = "python-asyncio"

Job = Callable[[], object]
# A case that `advance` takes to its next `yield`.
Steps = Iterator[None]
T = TypeVar("T")


@dataclass(frozen=True)
class Selection:
    languages: list[Language]
    # Parts of the names of the cases to run. Without any, all run.
    names: list[str]
    # Without a slice, one story of `kill_cases` is played for each command, and the languages take turns at its calls.
    slice: Slice | None

    def has(self, name: str) -> bool:
        return not self.names or any(part in name for part in self.names)


class Runner:
    def __init__(self, harness: Harness, selection: Selection) -> None:
        self.harness = harness
        self.selection = selection

    def languages_for(self, name: str) -> list[Language]:
        return self.selection.languages if self.selection.has(name) else []

    def play(self, function: Callable[[Case], None], name: str, language: Language, adapter: str) -> None:
        with self.harness.case(language, name, adapter) as case:
            function(case)

    def steps(
        self,
        function: Callable[[Case], Steps],
        name: str,
        language: Language,
        hold_seconds: int,
        adapter: str = "plain",
    ) -> Steps:
        with self.harness.case(language, name, adapter, hold_seconds) as case:
            yield from function(case)

    def in_all_languages(
        self, function: Callable[[Case], Steps], hold_seconds: int = HOUR, adapter: str = "plain"
    ) -> list[Steps]:
        name = function.__name__
        return [self.steps(function, name, language, hold_seconds, adapter) for language in self.languages_for(name)]

    def at_each_stop(self, function: Callable[..., T]) -> Iterator[tuple[Callable[[Case], T], str, Language]]:
        """Yields a plain case with its name and language, for each moment at which a shop is stopped."""
        for call, when in product(plain_cases.STOPS, MOMENTS):
            name = f"{function.__name__}_{when}_{call}"
            for language in self.languages_for(name):
                if self.selection.slice or language.name != ASYNCIO:
                    yield partial(function, call=call, when=when), name, language

    def kill_at_each_call(self, story: kill_cases.Story, languages: list[Language]) -> None:
        turns = cycle(languages)
        for calls_before, when in product(range(CALLS_MAX), MOMENTS):
            name = f"{story.__name__}, killed {when} call {calls_before + 1},"
            # It stays false if the case fails. Later calls would mostly repeat that failure.
            was_killed = False
            with self.harness.case(next(turns), name, "checkout") as case:
                was_killed = kill_cases.play(case, story, calls_before, when)
            if not was_killed:
                return
        self.harness.failures.append(f"{story.__name__} makes {CALLS_MAX} calls or more")

    def kill_jobs(self) -> list[Job]:
        languages = self.selection.languages
        stories = kill_cases.STORIES if self.selection.slice else kill_cases.USUAL_STORIES
        stories = [story for story in stories if self.selection.has(story.__name__)]
        if chosen := self.selection.slice:
            pairs = chosen.of(product(languages, stories))
            return [partial(self.kill_at_each_call, story, [language]) for language, story in pairs]

        # Each story begins with another language.
        starts = cycle(range(len(languages)))
        return [
            partial(self.kill_at_each_call, story, languages[start:] + languages[:start])
            for story, start in zip(stories, starts, strict=False)
        ]

    def plain_jobs(self, other_key: str) -> Iterator[Job]:
        """Yields the plain cases that need no wait, and no fault of the cluster."""
        for case in self.at_each_stop(plain_cases.stopped_shop_repeats_its_call):
            yield partial(self.play, *case, "plain")

        yield from self.jobs_of(plain_cases.abandon_keeps_a_payment_that_cannot_be_cancelled, "plain")

        function = plain_cases.key_of_another_organisation_changes_nothing
        for language in self.languages_for(function.__name__):
            if "ROWLOCK_API_KEY" in language.variables:
                yield partial(self.play, partial(function, key=other_key), function.__name__, language, "plain")

    def jobs_of(self, function: Callable[[Case], None], adapter: str) -> list[Job]:
        name = function.__name__
        return [partial(self.play, function, name, language, adapter) for language in self.languages_for(name)]


def advance(cases: Iterable[Steps], times: int = 1) -> None:
    for _, case in product(range(times), cases):
        next(case, None)


def next_steps(cases: list[Steps]) -> list[Job]:
    return [partial(advance, [case]) for case in cases]


def run_jobs(jobs: list[Job]) -> None:
    threads = ThreadPoolExecutor(CASES_AT_ONCE)
    try:
        list(threads.map(lambda job: job(), jobs))
    finally:
        # After an interrupt, the running jobs end as soon as their shops are killed.
        threads.shutdown(wait=False, cancel_futures=True)


def find_leader(playground: Playground) -> int:
    def leader() -> int:
        try:
            return int(playground.rowctl("group", "list")[0]["leader"] or 0)
        except Failure:
            # It fails until a restarted replica has caught up.
            return 0

    return wait_for("a healthy shard", leader)


def interrupt(playground: Playground, cases: list[Steps], choose: Callable[[int], set[int]], steps: int) -> None:
    """Kills the nodes that `choose` returns for the leader, and restarts them when the cases have taken `steps`."""
    if not cases:
        return

    advance(cases)
    nodes = choose(find_leader(playground))
    playground.kill(f"node-{node}" for node in nodes)
    advance(cases, steps)

    for node in nodes:
        playground.rowctl_text("playground", "restart-node", "--node", node)
    advance(cases)


def run(api: Api, selection: Selection, other_key: str) -> None:
    """Needs a playground of three nodes and one shard."""
    began = time.monotonic()
    with closing(Harness(api)) as harness:
        runner = Runner(harness, selection)

        # Their holds end while the other cases run.
        stops = runner.at_each_stop(plain_cases.stopped_shop_is_recovered)
        stopped = [runner.steps(*case, SHORT_HOLD_SECONDS) for case in stops]
        overdue = checkout_cases.recovery_ends_an_overdue_attempt_that_cannot_be_cancelled
        stopped += runner.in_all_languages(overdue, SHORT_HOLD_SECONDS, "checkout")
        run_jobs(next_steps(stopped))
        late = runner.in_all_languages(plain_cases.hold_that_ends_during_the_charge_is_sold, SHORT_HOLD_SECONDS)
        advance(late)

        checkouts = [job for function in checkout_cases.CASES for job in runner.jobs_of(function, "checkout")]
        run_jobs([partial(advance, late), *runner.kill_jobs(), *runner.plain_jobs(other_key), *checkouts])

        failover = runner.in_all_languages(plain_cases.payment_survives_a_killed_leader)
        interrupt(api.playground, failover, lambda leader: {leader}, 2)
        outage = runner.in_all_languages(plain_cases.doubts_last_until_the_majority_is_back)
        interrupt(api.playground, outage, lambda leader: NODES - {leader}, 3)

        run_jobs(next_steps(stopped))

    if harness.failures:
        summary = "\n".join(failure.partition("\n")[0] for failure in harness.failures)
        raise Failure("\n\n".join([*harness.failures, f"{len(harness.failures)} fault cases failed:\n{summary}"]))
    if not harness.passed:
        raise Failure(f"no case of these languages has {' or '.join(selection.names)} in its name")

    api.playground.rowctl_text("verify")
    names = ", ".join(language.name for language in selection.languages)
    print(f"ok: {len(harness.passed)} fault cases in {names} ({time.monotonic() - began:.0f} s)")
