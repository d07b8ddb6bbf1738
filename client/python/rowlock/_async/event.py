"""An event, its holds and its live seats."""

from collections.abc import AsyncGenerator, AsyncIterator
from contextlib import aclosing
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Self

from .. import schema
from .._errors import Ended
from .._requests import Key
from .._seats import Plan, SeatUpdate
from .client import AsyncClient
from .order import AsyncOrder


@dataclass(frozen=True)
class AsyncHoldRequest:
    """A hold that has not been sent yet."""

    _client: AsyncClient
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

    async def send(self) -> AsyncOrder:
        """Holds all the places, or none. A repeat under the same key returns the order's current state.

        Raises `Refused` with a code such as `seat-taken` or `limit-exceeded`; `Ended` if a repeat's order has no seats.
        """
        request = self._client._build("POST", f"/events/{self._event}/holds", self.cart, self._key)
        return await self._client._call(request, self._finish)

    async def _finish(self, details: schema.Booking) -> AsyncOrder:
        order = AsyncOrder(self._client, details)
        if order.state not in ("held", "paying", "capturing", "confirmed"):
            raise Ended(order)
        return order


class AsyncEvent:
    """An event, from `AsyncEngine.event` or `AsyncEngine.create_event`.

    It has `id`, `name`, `starts_at` and `currency`. `details` is the API's whole `schema.Event`.
    """

    def __init__(self, client: AsyncClient, details: schema.Event) -> None:
        self.id = details["id"]
        self.name = details["name"]
        self.starts_at = datetime.fromisoformat(details["date"])
        self.currency = details["currency"]
        self.details = details
        """The API's whole answer."""
        self._client = client

    def hold(
        self,
        customer: str,
        key: Key,
        *,
        reference: str | None = None,
        metadata: dict[str, Any] | None = None,
        shares_reference: bool = False,
    ) -> AsyncHoldRequest:
        """Prepares a hold: add places, and `send` it.

        The event's limits and waiting room apply to `customer`, your own id of the buyer. `reference` is your order
        number, for `AsyncEngine.order_by_reference`. With `shares_reference`, the same customer's orders for other
        events may have it too, such as the dates of one purchase.
        """
        cart: schema.NewHold = {"customer": customer, "reference": reference}
        if metadata is not None:
            cart["metadata"] = metadata
        if shares_reference:
            cart["sharesReference"] = True
        return AsyncHoldRequest(self._client, self.id, key, cart)

    def seats(self, *, keep_alive: bool = False) -> AsyncGenerator[SeatUpdate, None]:
        """Yields a snapshot of all seats, and then their changes, until you close the generator.

        After an outage of any length it resumes with what was missed. A new snapshot can come at any time, as after a
        change of the plan or the prices. Raises `Refused` or `ConnectError`; `NotDone` only while a plan is read.

        With `keep_alive`, it also yields an update without seats or areas about every 15 seconds, and during an outage.
        A web framework can then notice that its viewer has left, although no seat changes.
        """
        return self._client._viewers.watch(self.id, self._updates, keep_alive)

    async def orders(self) -> AsyncIterator[AsyncOrder]:
        """Yields the orders of all pages, with a request for each. Needs the scope `bookings:read`."""
        async for item in self._client.pages(f"/events/{self.id}/bookings", "bookings"):
            yield AsyncOrder(self._client, await self._client.request("GET", f"/bookings/{item['bookingId']}"))

    async def _updates(self) -> AsyncGenerator[SeatUpdate | None, None]:
        """Follows the server's stream. Yields `None` for a keep-alive."""
        plan = await self._read_plan()
        async with aclosing(self._client._stream(f"/events/{self.id}/seats/stream")) as messages:
            async for message in messages:
                if message is None:
                    yield None
                elif message["type"] == "state":
                    if not plan.matches(message):
                        plan = await self._read_plan()
                    yield plan.update_of(message)
                elif message["type"] == "change":
                    yield plan.update_of(message)

    async def _read_plan(self) -> Plan:
        return Plan(await self._client.request("GET", f"/events/{self.id}/seats", query={"details": True}))
