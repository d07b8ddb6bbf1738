"""Fault cases that all three libraries must pass on real processes (P6).

Each case has its own event and provider, and ends with charges less refunds equal to the seats sold. A case yields
where the cluster changes or time passes, so that all languages share one fault and one wait.
"""

from collections.abc import Iterable, Iterator
from contextlib import ExitStack
from dataclasses import replace
from itertools import product

from compat.api import Api
from compat.errors import Failure
from compat.timing import HOUR, wait_for

from libraries.shop import Bank, Language, Shop

PRICE = 4500
# Long enough to begin a payment on a busy machine.
SHORT_HOLD_SECONDS = 20
OUTAGE_TIMEOUT_SECONDS = 8
# Each step in the cluster lies between two calls to the provider. For each call: the bank's decision, and the seats
# that `recover` alone ends with if the shop stops before the call, or after it.
STOPS = {
    "create": ("charged", 0, 0),
    "charge": ("charged", 0, 1),
    "capture": ("authorized", 1, 1),
    "cancel": ("declined", 0, 0),
    "refund": ("charged", 0, 0),
}


class Case:
    """A new event of two seats, of which Ann holds the first."""

    def __init__(self, api: Api, stack: ExitStack, language: Language, name: str, hold_seconds: int = HOUR) -> None:
        self.api, self.stack, self.language, self.bank = api, stack, language, Bank(f"{language.name}.{name}")
        self.shop = self.start()
        self.event = self.shop.do(f"setup {hold_seconds}")
        self.expect(self.shop.do(f"event {self.event}"), "ok")
        self.order = self.shop.do("hold ann 1")

    def start(self, seconds: int = 60, language: Language | None = None) -> Shop:
        shop = Shop(language or self.language, self.bank, seconds)
        self.stack.callback(shop.kill)
        self.expect(shop.result(), "ready")
        return shop

    def rejoin(self, seconds: int = 60) -> Shop:
        """Starts another shop, which knows the event and Ann's order."""
        shop = self.start(seconds)
        self.expect((shop.do(f"event {self.event}"), shop.do(f"order ann {self.order}")), ("ok", self.order))
        return shop

    def expect(self, seen: object, *allowed: object) -> None:
        if seen not in allowed:
            raise Failure(f"{self.bank.name}: expected one of {allowed}, but got {seen}; {self.bank}")

    def seats(self) -> list[str]:
        return [seat["status"] for seat in self.api.get(f"/events/{self.event}/seats?maxAge=0")["seats"]]

    def finish(self, shop: Shop, sold: int) -> None:
        def is_settled() -> bool:
            self.expect(shop.do("recover"), "ok")
            return "RESERVED" not in self.seats()

        wait_for(f"the recovery of {self.bank.name}", is_settled)
        self.expect((self.seats().count("SOLD"), self.bank.balance()), (sold, sold * PRICE))
        shop.kill()


def stop(case: Case, call: str, when: str) -> None:
    case.bank.decision = STOPS[call][0]
    if call == "refund":
        case.expect(case.shop.do("pay"), "sold")
    case.shop.do("refund" if call == "refund" else "pay", until=call)
    if when == "after":
        case.bank.answer(*case.shop.call)
    case.shop.kill()


def stopped_shop_is_recovered(case: Case, call: str, when: str) -> Iterator[None]:
    stop(case, call, when)
    yield
    _, before, after = STOPS[call]
    case.finish(case.start(), after if when == "after" else before)


def stopped_shop_repeats_its_call(case: Case, call: str, when: str) -> None:
    stop(case, call, when)
    shop, case.bank.decision = case.rejoin(), "charged"
    if call == "cancel":
        case.expect(shop.do("pay"), "declined")
    for _ in range(2):
        case.expect(shop.do("refund" if call == "refund" else "pay"), case.order, "sold")
    case.finish(shop, int(call != "refund"))


def hold_that_ends_during_the_charge_is_sold(case: Case) -> Iterator[None]:
    case.shop.do("pay", until="charge")
    # The bank has the money, and its answer is slow.
    case.bank.answer(*case.shop.call)
    rival = case.rejoin()
    case.expect(rival.do("hold bob 2")[:4], "bkg-")
    yield
    wait_for("the later hold to expire", lambda: case.seats()[1] == "AVAILABLE")
    case.expect(rival.do("hold cy 1"), "seat-taken")
    case.shop.release()
    case.expect(case.shop.result(), "sold")
    case.finish(case.shop, 1)


def payment_survives_a_killed_leader(case: Case) -> Iterator[None]:
    case.shop.do("pay", until="charge")
    yield
    case.shop.release()
    yield
    case.expect(case.shop.result(), "sold")
    case.finish(case.shop, 1)


def doubts_last_until_the_majority_is_back(case: Case) -> Iterator[None]:
    payer, holder = case.rejoin(OUTAGE_TIMEOUT_SECONDS), case.rejoin(OUTAGE_TIMEOUT_SECONDS)
    payer.do("pay", until="charge")
    yield
    holder.send("hold bob 2")
    payer.release()
    yield
    case.expect(payer.result(), "open")
    first = holder.result()
    holder.send("hold bob 2")
    yield
    second = holder.result()
    case.expect((first, second), ("in-doubt", "in-doubt"), ("not-done", "in-doubt"), ("not-done", "not-done"))
    yield
    if second == "in-doubt":
        case.expect(holder.do("resolve"), case.shop.do("hold bob 2"))
    else:
        case.expect(case.seats()[1], "AVAILABLE")
        case.shop.do("hold bob 2")
    case.expect(case.shop.do("pay"), "sold")
    case.finish(case.shop, 2)


def key_of_another_organisation_changes_nothing(case: Case, key: str) -> None:
    stop(case, "charge", "after")
    other = case.start(language=replace(case.language, variables=case.language.variables | {"ROWLOCK_API_KEY": key}))
    case.expect(other.do(f"order ann {case.order}"), "booking-not-found")
    found = other.do(f"event {case.event}")
    case.expect(other.do("hold bob 2") if found == "ok" else found, "event-not-found")
    case.expect((other.do("recover"), case.seats()), ("ok", ["RESERVED", "AVAILABLE"]))
    case.finish(case.start(), 1)


def advance(cases: Iterable[Iterator[None]], times: int = 1) -> None:
    for _, case in product(range(times), cases):
        next(case, None)


def run(api: Api, languages: list[Language], other_key: str) -> None:
    """Needs a playground of three nodes and one shard."""
    playground, nodes = api.playground, {1, 2, 3}

    def find_leader() -> int:
        try:
            return int(playground.rowctl("group", "list")[0]["leader"] or 0)
        except Failure:
            # It fails until a restarted replica has caught up.
            return 0

    def leader() -> int:
        return wait_for("a healthy shard", find_leader)

    def restart(stopped: set[int]) -> None:
        for node in stopped:
            playground.rowctl_text("playground", "restart-node", "--node", node)

    with ExitStack() as stack:

        def each(name: str, hold_seconds: int = HOUR) -> Iterator[Case]:
            return (Case(api, stack, language, name, hold_seconds) for language in languages)

        def begin(cases: Iterable[Iterator[None]]) -> list[Iterator[None]]:
            return [case for case in cases if next(case) is None]

        # Their holds end while the other cases run.
        slow = begin(map(hold_that_ends_during_the_charge_is_sold, each("late", SHORT_HOLD_SECONDS)))
        stops = list(product(STOPS, ("before", "after")))
        for call, when in stops:
            cases = each(f"recover-{when}-{call}", SHORT_HOLD_SECONDS)
            slow += begin(stopped_shop_is_recovered(case, call, when) for case in cases)
        for call, when in stops:
            for case in each(f"repeat-{when}-{call}"):
                stopped_shop_repeats_its_call(case, call, when)
        for language in languages:
            if "ROWLOCK_API_KEY" in language.variables:
                key_of_another_organisation_changes_nothing(Case(api, stack, language, "other-key"), other_key)

        failover, killed = begin(map(payment_survives_a_killed_leader, each("leader"))), leader()
        playground.kill([f"node-{killed}"])
        advance(failover, 2)
        restart({killed})

        outage, followers = begin(map(doubts_last_until_the_majority_is_back, each("majority"))), nodes - {leader()}
        playground.kill(f"node-{node}" for node in followers)
        advance(outage, 3)
        restart(followers)
        advance(outage + slow)
    playground.rowctl_text("verify")
    print(f"ok: the fault cases in {', '.join(language.name for language in languages)}")
