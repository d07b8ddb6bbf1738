import copy
import time
from dataclasses import dataclass, replace
from typing import Self

import httpx

from . import schema
from ._client import Client, Clock, Key, Query, segment
from ._errors import Refused
from ._event import Event
from ._order import Order
from ._provider import Provider, check_name
from ._saga import Saga, log
from ._setup import NewEvent, NewVenue


@dataclass(frozen=True)
class Recovered:
    """The ids of the orders that `recover` found, by outcome. The `open` ones need a later call."""

    sold: list[str]
    failed: list[str]
    refunded: list[str]
    open: list[str]


class Engine:
    """An organisation's access to Rowlock. Any call can raise `NotDone` or `ConnectError`, and a change `InDoubt`.

    `api_key` needs the scopes `customers:act` and `payments:write`. A request is retried for `timeout` seconds. `http`
    can bring a proxy or a certificate authority. Threads may share an engine.
    """

    def __init__(
        self, url: str, api_key: str, *, timeout: float = 30, http: httpx.Client | None = None, clock: Clock = time
    ) -> None:
        self.client = Client(url, api_key, timeout, http or httpx.Client(), clock)
        """Reaches the rest of the HTTP API, with the same retries and errors."""
        self._owns_http = http is None

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Closes the connections, unless they belong to the caller's `http` or to another engine."""
        if self._owns_http:
            self.client._http.close()

    def with_timeout(self, timeout: float) -> Self:
        """Returns an engine that retries each request for so many seconds, as do its events and orders."""
        engine = copy.copy(self)
        engine.client, engine._owns_http = replace(self.client, _timeout=timeout), False
        return engine

    def create_venue(self, key: Key, venue: NewVenue) -> str:
        """Creates a venue, and returns its id. Needs a manager's key with the scope `events:edit`.

        Raises `Refused` with `invalid`, `seat-map-invalid` or `idempotency-key-reused`.
        """
        return self.client._call(self.client._build("POST", "/venues", venue._body(), key), lambda it: str(it["id"]))

    def create_event(self, venue: str, key: Key, event: NewEvent) -> Event:
        """Creates an event, and publishes it unless it is a draft. Needs a manager's key with the scope `events:edit`.

        Raises `Refused` with `venue-not-found`, `invalid` or `idempotency-key-reused`.
        """

        def publish(made: schema.Event) -> Event:
            if event.is_draft or made["status"] != "DRAFT":
                return Event(self.client, made)
            request = self.client._build("POST", f"/events/{made['id']}/publish", key=key)
            # The draft exists, so an outage must not be reported as `NotDone`.
            return self.client._call(request, lambda details: Event(self.client, details), is_in_doubt=True)

        return self.client._call(self.client._build("POST", "/events", event._body(venue), key), publish)

    def event(self, id: str) -> Event:
        """Reads an event. Raises `Refused` with `event-not-found`."""
        return Event(self.client, self.client.request("GET", f"/events/{segment(id)}"))

    def order(self, customer: str, id: str) -> Order:
        """Reads a customer's order. Raises `Refused` with `booking-not-found`, also if it is another customer's."""
        # For an empty customer, a server of release 0.2.0 would show anybody's order.
        if not customer:
            raise ValueError("the customer must not be empty")
        return self._order(f"/bookings/{segment(id)}", {"customer": customer})

    def order_by_reference(self, reference: str) -> Order:
        """Reads any customer's order by the `reference` of its hold. Raises `Refused` with `booking-not-found`."""
        return self._order(f"/organisations/me/orders/{segment(reference)}")

    def recover(self, provider: Provider) -> Recovered:
        """Finishes this provider's open payments, and pays the refunds that it owes.

        Call it at the start and about once a minute; it is safe beside `pay` and itself. An uncharged payment is given
        up 30 seconds after its hold's end, or five minutes after it if the customer has to act.
        """
        check_name(provider.name)
        items = [
            *self.client.pages("/organisations/me/attempts", "attempts", {"open": True}),
            *self.client.pages("/organisations/me/owed-refunds", "refunds"),
        ]
        ids = (it["bookingId"] for it in items if not it.get("intent") or it.get("provider") == provider.name)
        done = Recovered([], [], [], [])
        lists = {"sold": done.sold, "declined": done.failed, "refunded": done.refunded}
        for id in dict.fromkeys(ids):
            if kind := self._recover(id, provider):
                lists.get(kind, done.open).append(id)
        return done

    def _recover(self, id: str, provider: Provider) -> str | None:
        try:
            # The list may be minutes old by now.
            order = self._order(f"/bookings/{id}")
        except Refused:
            log.exception("%s: reading the order failed", id)
            return "open"
        if order.owed:
            return "open" if order._pay_owed(provider).owed else "refunded"
        if not order._is_open_to(provider):
            return None
        paid = Saga(order, provider, "recover").run()
        return "open" if paid.order.owed else paid.kind

    def _order(self, path: str, query: Query = None) -> Order:
        return Order(self.client, self.client.request("GET", path, query=query))
