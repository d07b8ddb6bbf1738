from collections.abc import Generator, Iterator
from contextlib import closing
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Literal, Self

from . import schema
from ._client import Client, Key
from ._errors import Ended
from ._order import Order, Seat, seat_of

SeatState = Literal["available", "held", "sold", "blocked"]

SEAT_STATES: dict[str, SeatState] = {"A": "available", "R": "held", "S": "sold"}


@dataclass(frozen=True)
class SeatUpdate:
    """All seats and areas if `is_snapshot`, and otherwise those that have changed. Areas have their free places."""

    is_snapshot: bool
    seats: list[tuple[Seat, SeatState]]
    areas: list[tuple[str, int]]
    revision: int


@dataclass(frozen=True)
class HoldRequest:
    """A hold that has not been sent yet."""

    _client: Client
    _event: str
    _key: Key
    cart: schema.NewHold
    """The request's body, where you can set the API's other fields, such as ticket types."""

    def seat(self, section: str, row: str, number: str | int) -> Self:
        """Adds a seat by its label."""
        self.cart["seats"] = [*(self.cart.get("seats") or []), {"section": section, "row": row, "number": str(number)}]
        return self

    def best(self, count: int) -> Self:
        """Adds the best `count` seats that are free."""
        best = self.cart.get("bestAvailable") or {"quantity": 0}
        self.cart["bestAvailable"] = {**best, "quantity": best["quantity"] + count}
        return self

    def area(self, name: str, count: int) -> Self:
        """Adds places in a standing area."""
        self.cart["areas"] = [*(self.cart.get("areas") or []), {"name": name, "quantity": count}]
        return self

    def code(self, code: str) -> Self:
        """Sets an access code."""
        self.cart["accessCode"] = code
        return self

    def send(self) -> Order:
        """Holds all the places, or none. A repeat under the same key returns the order as it is now.

        Raises `Refused` with a code such as `seat-taken` or `limit-exceeded`; `Ended` if a repeat's order has no seats.
        """
        request = self._client._build("POST", f"/events/{self._event}/holds", self.cart, self._key)
        return self._client._call(request, self._finish)

    def _finish(self, details: schema.Booking) -> Order:
        order = Order(self._client, details)
        if order.state not in ("held", "paying", "capturing", "confirmed"):
            raise Ended(order)
        return order


class Event:
    """An event, from `Engine.event` or `Engine.create_event`.

    It has `id`, `name`, `starts_at` and `currency`. `details` is the API's whole `schema.Event`.
    """

    def __init__(self, client: Client, details: schema.Event) -> None:
        self.id = details["id"]
        self.name = details["name"]
        self.starts_at = datetime.fromisoformat(details["date"])
        self.currency = details["currency"]
        self.details = details
        """The API's whole answer."""
        self._client = client

    def hold(
        self, customer: str, key: Key, *, reference: str | None = None, metadata: dict[str, Any] | None = None
    ) -> HoldRequest:
        """Prepares a hold: add places, and `send` it.

        The event's limits and waiting room apply to `customer`, your own id of the buyer. `reference` is your order
        number, for `Engine.order_by_reference`.
        """
        cart: schema.NewHold = {"customer": customer, "reference": reference}
        if metadata is not None:
            cart["metadata"] = metadata
        return HoldRequest(self._client, self.id, key, cart)

    def seats(self) -> Generator[SeatUpdate, None, None]:
        """Yields a snapshot of all seats, and then their changes, until you close the generator.

        After an outage of any length it resumes with what was missed, or with a new snapshot, as after a change of the
        plan. Raises `Refused` or `ConnectError`; `NotDone` only while a plan is read.
        """
        known, seats, areas = self._plan()
        with closing(self._client._stream(f"/events/{self.id}/seats/stream")) as messages:
            for message in messages:
                if (is_snapshot := message["type"] == "state") or message["type"] == "change":
                    if is_snapshot and message.get("seatMapHash") != known:
                        known, seats, areas = self._plan()
                    letters = enumerate(message["seats"]) if is_snapshot else message["seats"]
                    states = [(seats[index], SEAT_STATES.get(letter, "blocked")) for index, letter in letters]
                    free = [(areas[area["id"]], area["available"]) for area in message["areas"]]
                    yield SeatUpdate(is_snapshot, states, free, message["revision"])

    def _plan(self) -> tuple[str | None, list[Seat], dict[str, str]]:
        plan: schema.Seats = self._client.request("GET", f"/events/{self.id}/seats")
        areas = {area["id"]: area["name"] for area in plan["areas"]}
        return plan.get("seatMapHash"), [seat_of(seat) for seat in plan["seats"]], areas

    def orders(self) -> Iterator[Order]:
        """Yields the orders of all pages, with a request for each. Needs the scope `bookings:read`."""
        for item in self._client.pages(f"/events/{self.id}/bookings", "bookings"):
            yield Order(self._client, self._client.request("GET", f"/bookings/{item['bookingId']}"))
