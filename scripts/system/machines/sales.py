"""A steady stream of guests, who each buy two seats. It records every order and every purchase that fails."""

import datetime
import functools
import ipaddress
import itertools
import threading
import time
from dataclasses import dataclass

from harness.errors import Failure
from harness.timing import wait_for

from machines.proxy import Proxy, require_success

BUYERS = 2
PAUSE = 2
SEATS = 2
# Each guest has an address of its own in the range for benchmarks, so that rate limits apply as in a real shop.
FIRST_CLIENT = ipaddress.IPv4Address("198.18.0.1")


@dataclass(frozen=True)
class Order:
    """An order as the shop acknowledged it."""

    booking: str
    event: str
    seats: frozenset[str]
    total_minor: int
    ticket_codes: tuple[str, ...]
    token: str
    email: str
    client: str
    server: str
    seconds: float


class Sales:
    def __init__(self, proxy: Proxy, events: list[str], first_guest: int) -> None:
        self.proxy, self.events = proxy, events
        self.orders: list[Order] = []
        self.failures: list[str] = []
        self.retried: list[str] = []
        self.last_order_at = datetime.datetime.now(datetime.UTC)

        self.numbers = itertools.count(first_guest)
        self.is_over = threading.Event()
        self.buyers = [threading.Thread(target=self.buy_until_over, daemon=True) for _ in range(BUYERS)]
        for buyer in self.buyers:
            buyer.start()

    def buy_until_over(self) -> None:
        while not self.is_over.is_set():
            number = next(self.numbers)
            try:
                # Guests who buy at the same time compete for the best seats of the same event.
                self.orders.append(self.buy(number, self.events[number // BUYERS % len(self.events)]))
            except Exception as error:
                self.failures.append(f"{time.strftime('%T', time.gmtime())} guest {number}: {error!r}")
            self.is_over.wait(PAUSE)

    def buy_at(self, server: str, event: str) -> None:
        """Makes a further purchase, in which no other API server helps."""
        self.orders.append(self.buy(next(self.numbers), event, server))

    def buy(self, number: int, event: str, server: str | None = None) -> Order:
        email, client = f"guest-{number}@people.example", str(FIRST_CLIENT + number)
        send = functools.partial(self.proxy.send, client=client, server=server, retried=self.retried)
        began = time.monotonic()

        wanted = {"eventId": event, "bestAvailable": {"quantity": SEATS}, "buyer": {"name": "A Guest", "email": email}}
        hold = require_success("the hold", send("POST", "/api/v1/bookings", None, wanted)).json()

        path = f"/api/v1/bookings/{hold['bookingId']}/payment"
        payment = {"paymentMethodId": "pm_card_visa", "amount": hold["totalAmount"]}
        answer = send("POST", path, hold["orderToken"], payment)
        paid = require_success(f"the payment of {hold['bookingId']}", answer).json()
        if paid["status"] != "CONFIRMED" or len(paid["tickets"]) != SEATS:
            raise Failure(f"the payment gave no {SEATS} tickets: {answer}")

        self.last_order_at = datetime.datetime.now(datetime.UTC)
        return Order(
            booking=hold["bookingId"],
            event=event,
            seats=frozenset(seat["id"] for seat in hold["seats"]),
            total_minor=hold["totalMinor"],
            ticket_codes=tuple(ticket["code"] for ticket in paid["tickets"]),
            token=hold["orderToken"],
            email=email,
            client=client,
            server=answer.server,
            seconds=time.monotonic() - began,
        )

    def wait_for_orders_at(self, servers: list[str]) -> None:
        """Waits until each of these API servers has taken a further payment."""
        earlier = len(self.orders)

        def have_all_sold() -> bool:
            self.require_no_failure()
            return {order.server for order in self.orders[earlier:]} >= set(servers)

        wait_for(f"a sale at each of {', '.join(servers)}", have_all_sold)

    def require_no_failure(self) -> None:
        if self.failures:
            raise Failure("\n".join([f"{len(self.failures)} purchases failed for good:", *self.failures[:10]]))

    def stop(self) -> None:
        """Lets the purchases that have begun come to their end."""
        self.is_over.set()
        for buyer in self.buyers:
            buyer.join()
