"""What the fault cases share: running shops, rows of seats, the provider's webhooks, and the final check of the money.

Starting a shop and creating an event cost more than most cases. So a case borrows idle shops, and gets a row of its
own in a shared event. It has its own provider and customers.
"""

import threading
from collections import defaultdict
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from itertools import count

from harness.api import Api
from harness.errors import Failure
from harness.timing import HOUR
from harness.values import JsonObject

from libraries.bank import Bank
from libraries.shop import Call, Language, Result, Shop

PRICE = 4500
ROWS = 40
TIMEOUT_SECONDS = 60
WEBHOOKS_MAX = 12
TRANSCRIPT_LINES_MAX = 120
# The results with which a shop acknowledges a webhook. After an error, the provider sends it again.
OUTCOMES = ("sold", "declined", "action", "refunded", "open", "cancelled", "moved")


@dataclass(frozen=True)
class Row:
    event: str
    label: str


def expect(seen: object, *allowed: object) -> None:
    if seen not in allowed:
        raise Failure(f"expected {' or '.join(map(repr, allowed))}, but got {seen!r}")


class Harness:
    """Threads may share it."""

    def __init__(self, api: Api) -> None:
        self.api = api
        self.passed: list[str] = []
        self.failures: list[str] = []
        self.lock = threading.RLock()
        self.numbers = count(1)
        self.started: list[Shop] = []
        self.idle: dict[str, list[Shop]] = defaultdict(list)
        # By language, date and hold time.
        self.free_rows: dict[tuple[str, str, int], list[Row]] = defaultdict(list)

    def close(self) -> None:
        for shop in self.started:
            shop.kill()

    @contextmanager
    def case(self, language: Language, name: str, adapter: str, hold_seconds: int = HOUR) -> Iterator["Case"]:
        """Records a failure instead of raising it, so that one run shows all."""
        case = Case(self, language, adapter, hold_seconds)
        try:
            yield case
        except Failure as failure:
            self.failures.append(f"{name} in {language.name}: {failure}\n{case.report()}")
            # They may be in the middle of a command.
            for shop in case.shops:
                shop.kill()
        else:
            self.passed.append(name)
            for shop in filter(Shop.is_running, case.shops):
                self.give_back(shop)

    def new_name(self, kind: str) -> str:
        with self.lock:
            return f"{kind}-{next(self.numbers)}"

    def borrow(self, language: Language) -> Shop:
        with self.lock:
            if self.idle[language.name]:
                return self.idle[language.name].pop()
            self.started.append(Shop(language))
            return self.started[-1]

    def give_back(self, shop: Shop) -> None:
        with self.lock:
            self.idle[shop.language.name].append(shop)

    def take_row(self, shop: Shop, date: str, hold_seconds: int) -> Row:
        with self.lock:
            rows = self.free_rows[shop.language.name, date, hold_seconds]
            if not rows:
                event = shop.do("setup", self.new_name(date), hold_seconds, ROWS).expect("ok")["id"]
                rows += [Row(event, str(number)) for number in range(1, ROWS + 1)]
            return rows.pop(0)


class Case:
    """A provider, a row of two seats on each date that the case uses, and the orders for them."""

    def __init__(self, harness: Harness, language: Language, adapter: str, hold_seconds: int) -> None:
        self.harness = harness
        self.api = harness.api
        self.language = language
        self.adapter = adapter
        self.hold_seconds = hold_seconds

        self.provider = harness.new_name("bank")
        self.bank = Bank(honours_keys=adapter == "checkout")
        self.rows: dict[str, Row] = {}
        # The customer of each order.
        self.orders: dict[str, str] = {}
        # The first one that runs gets the commands of `do`.
        self.shops: list[Shop] = []
        self.transcript: list[str] = []

    @property
    def shop(self) -> Shop:
        return next(filter(Shop.is_running, self.shops), None) or self.join()

    def join(self, seconds: int = TIMEOUT_SECONDS) -> Shop:
        """Adds an instance of the shop, which has read all orders."""
        shop = self.add_shop(self.language, seconds)
        for order, customer in self.orders.items():
            shop.do("order", customer, order).expect("ok")
        return shop

    def add_shop(self, language: Language, seconds: int = TIMEOUT_SECONDS) -> Shop:
        shop = self.harness.borrow(language)
        self.shops.append(shop)
        label = f"shop {len(self.shops)}"
        shop.bank = self.bank
        shop.record = lambda line: self.transcript.append(f"{label} {line}")

        shop.do("provider", self.provider, self.adapter, seconds).expect("ok")
        return shop

    def do(self, *command: object) -> Result:
        return self.shop.do(*command)

    def kill_at(self, shop: Shop, call: Call, when: str) -> None:
        """Kills a shop `before` the bank gets its waiting call, or `after` the bank has carried it out."""
        if when == "after":
            self.bank.answer(call.name, *call.arguments)
        shop.record(f"is killed {when} {call.name}")
        shop.kill()

    def row(self, date: str = "friday") -> Row:
        if date not in self.rows:
            self.rows[date] = self.harness.take_row(self.shop, date, self.hold_seconds)
        return self.rows[date]

    def customer(self, name: str) -> str:
        return f"{name}.{self.provider}"

    def hold(self, name: str = "ann", seats: tuple[int, ...] = (1,), date: str = "friday", reference: str = "") -> str:
        """Returns the id of a new order."""
        row, customer = self.row(date), self.customer(name)
        self.do("event", row.event).expect("ok")
        command = ["hold-as", reference] if reference else ["hold"]
        order = self.do(*command, customer, row.label, *seats).expect("ok")["id"]
        self.orders[order] = customer
        return order

    def read(self, order: str) -> Result:
        return self.do("order", self.orders[order], order).expect("ok")

    def seats(self, date: str = "friday") -> list[JsonObject]:
        row = self.row(date)
        seats = self.api.get(f"/events/{row.event}/seats?maxAge=0")["seats"]
        return [seat for seat in seats if seat["row"] == row.label]

    def states(self) -> list[str]:
        """Returns the states of the case's seats, date by date."""
        return [seat["status"] for date in self.rows for seat in self.seats(date)]

    def deliver_webhooks(self) -> None:
        """Sends the newest webhook first, until all are acknowledged. Handling one can cause more."""
        for _ in range(WEBHOOKS_MAX):
            if not self.bank.webhooks:
                return
            self.deliver_webhook(self.bank.webhooks[-1])
        raise Failure(f"the webhooks of {self.bank.webhooks} are never acknowledged, or never end")

    def deliver_webhook(self, payment: str) -> Result:
        """Sends a payment's webhook, also if it was acknowledged before."""
        if payment in self.bank.webhooks:
            self.bank.webhooks.remove(payment)
        result = self.do("resume", self.bank.payments[payment].order, payment)
        if result.kind not in OUTCOMES:
            self.bank.announce(payment)
        return result

    def expect_money(self, bought: dict[str, int], price: int = PRICE) -> None:
        """`bought` has the number of sold seats of each payment. Any other payment must have cost its buyer nothing."""
        owed = {payment: seats * price for payment, seats in bought.items()}
        sold = self.states().count("SOLD")
        expect({"sold": sold, "kept": self.bank.kept()}, {"sold": sum(bought.values()), "kept": owed})

    def finish(self, bought: dict[str, int], price: int = PRICE) -> None:
        """Lets the provider and the recovery say all that they have to say, and then checks the money."""
        self.deliver_webhooks()
        self.do("recover").expect("ok")

        # The provider also repeats webhooks that were acknowledged.
        for payment in self.bank.payments:
            self.bank.announce(payment)
        self.deliver_webhooks()

        expect([it.id for it in self.bank.refunds.values() if it.state == "pending"], [])
        self.expect_money(bought, price)

    def report(self) -> str:
        lines = [line.replace("\t", " | ") for line in self.transcript[-TRANSCRIPT_LINES_MAX:]]
        lines += map(str, [*self.bank.payments.values(), *self.bank.refunds.values()])
        for shop in filter(Shop.is_running, self.shops):
            lines += [f"standard error: {line}" for line in shop.last_errors().splitlines()]
        return "\n".join(f"    {line}" for line in lines)
