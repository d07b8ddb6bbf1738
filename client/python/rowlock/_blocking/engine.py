# Generated from _async/engine.py by scripts/libraries/unasync.py: don't edit.
"""The entry point of the library."""

import copy
from dataclasses import replace
from typing import Self

import httpx

from .. import schema
from .._errors import InDoubt, Pending, Unfinished
from .._provider import CheckoutProvider, Provider
from .._requests import Key, Query, segment
from .._setup import NewEvent, NewVenue
from . import runtime
from .checkout import Checkout, can_describe, require_usable
from .client import Client, Clock
from .event import Event
from .order import Order, Paid
from .recovery import Recovered, Recovery


class Engine:
    """An organisation's access to Rowlock. Any call can raise `NotDone` or `ConnectError`, and a change `InDoubt`.

    `api_key` needs the scopes `customers:act` and `payments:write`. A request is retried for `timeout` seconds. Several
    threads may share an engine.

    Seat streams have a pool of their own, so that they never take the connections that sales need. `http` can bring a
    proxy or a certificate authority. Streams then use it too, unless you pass a second client as `stream_http`; give
    that one `limits=httpx.Limits(max_connections=None)`.
    """

    def __init__(
        self,
        url: str,
        api_key: str,
        *,
        timeout: float = 30,
        http: httpx.Client | None = None,
        stream_http: httpx.Client | None = None,
        clock: Clock = runtime.CLOCK,
    ) -> None:
        self._own_pools: list[httpx.Client] = []
        if http is None:
            # Loading the certificates is slow, so both pools share them.
            certificates = httpx.create_ssl_context()
            http = httpx.Client(verify=certificates)
            self._own_pools.append(http)
            if stream_http is None:
                stream_http = httpx.Client(verify=certificates, limits=httpx.Limits(max_connections=None))
                self._own_pools.append(stream_http)

        self.client = Client(url, api_key, timeout, http, clock, _stream_http=stream_http)
        """Reaches the rest of the HTTP API, with the same retries and errors."""
        self._is_copy = False

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Closes the connections, unless they belong to the caller's clients or to another engine."""
        if self._is_copy:
            return

        self.client._viewers.close()
        for pool in self._own_pools:
            pool.close()

    def with_timeout(self, timeout: float) -> Self:
        """Returns an engine that retries each request for so many seconds, as do its events and orders."""
        engine = copy.copy(self)
        engine.client, engine._is_copy = replace(self.client, _timeout=timeout), True
        return engine

    def create_venue(self, key: Key, venue: NewVenue) -> str:
        """Creates a venue, and returns its id. Needs a manager's key with the scope `events:edit`.

        Raises `Refused` with `invalid`, `seat-map-invalid` or `idempotency-key-reused`.
        """

        def id_of(made: schema.Venue) -> str:
            return made["id"]

        # Without `verbatim`, the server reads labels such as `1-2` as it would in a spreadsheet's export.
        request = self.client._build("POST", "/venues", venue._body(), key, {"verbatim": True})
        return self.client._call(request, id_of)

    def create_event(self, venue: str, key: Key, event: NewEvent) -> Event:
        """Creates an event, and publishes it unless it is a draft. Needs a manager's key with the scope `events:edit`.

        Raises `Refused` with `venue-not-found`, `invalid` or `idempotency-key-reused`.
        """

        def event_of(details: schema.Event) -> Event:
            return Event(self.client, details)

        def publish(made: schema.Event) -> Event:
            if event.is_draft or made["status"] != "DRAFT":
                return event_of(made)
            request = self.client._build("POST", f"/events/{made['id']}/publish", key=key)
            # The draft exists, so an outage must not be reported as `NotDone`.
            return self.client._call(request, event_of, is_in_doubt=True)

        return self.client._call(self.client._build("POST", "/events", event._body(venue), key), publish)

    def event(self, id: str) -> Event:
        """Reads an event. Raises `Refused` with `event-not-found`."""
        return Event(self.client, self.client.request("GET", f"/events/{segment(id)}"))

    def order(self, customer: str, id: str) -> Order:
        """Reads a customer's order. Raises `Refused` with `booking-not-found`, also if it is another customer's."""
        if not customer:
            raise ValueError("the customer must not be empty")
        return self._order(f"/bookings/{segment(id)}", {"customer": customer})

    def order_by_reference(self, reference: str) -> Order:
        """Reads any customer's order by the `reference` of its hold. Raises `Refused` with `booking-not-found`."""
        return self._order(f"/organisations/me/orders/{segment(reference)}")

    def orders_by_reference(self, reference: str) -> list[Order]:
        """Like `order_by_reference`, followed by the other orders with the reference that have not ended unpaid."""
        first = self.order_by_reference(reference)
        customer = first.details.get("customer") or ""
        others = [self.order(customer, id) for id in first.details.get("sharesReferenceWith") or []]
        return [first, *others]

    def resume(self, order_id: str, payment_id: str, provider: CheckoutProvider) -> Paid:
        """Sells or refunds a payment, however late, and never begins one.

        Call it on the return page, and for every webhook about a payment or a refund. It also learns of refunds that
        were paid or have failed, and pays the failed ones again. `open` is never a failure: a payment of the order
        is undecided, or `cause` is `cancelled`.

        Both ids may come from the buyer: the payment's order, sum and currency are checked at the provider. It checks
        no customer, so do that before you show the tickets.

        Raises `Refused` with `payment-not-found` for an unknown payment or another order's, or with
        `booking-not-found`. After `Unfinished` or an outage, call it again, or let the provider repeat its webhook.
        """
        require_usable(provider)
        if not can_describe(provider):
            raise TypeError("resume needs a provider that defines describe_payment; see CheckoutProvider")
        return self._resume(order_id, payment_id, provider, is_in_doubt=False)

    def recover(self, provider: Provider, *, threads: int = runtime.RECOVERIES_AT_ONCE) -> Recovered:
        """Finishes this provider's open payments, and pays the refunds that it owes, also those of late charges.

        Call it at the start and about once a minute; it is safe beside `pay` and itself. An uncharged payment is given
        up 30 seconds after its hold's end, or five minutes after it if the customer has to act. An error with one order
        is logged, and leaves that order `open`.

        It works on `threads` orders at once. With only one, a slow call of the provider holds up the other orders.
        """
        require_usable(provider)
        if threads < 1:
            raise ValueError("threads must be at least 1")
        return Recovery(self.client, provider).run(threads)

    def _resume(self, order_id: str, payment_id: str, provider: Provider, is_in_doubt: bool) -> Paid:
        checkout = Checkout(self.client, order_id, provider, "resume")
        checkout.request["intent"] = payment_id
        try:
            end = checkout.run(is_in_doubt)
        except InDoubt as doubt:
            # Repeating only the last request would not give the outcome.
            doubt.pending = Pending(lambda it: self.with_timeout(it)._resume(order_id, payment_id, provider, True))
            raise

        if end.get("unfinished"):
            raise Unfinished(f"the payment of {order_id} is unfinished; call resume again") from checkout.provider_error
        return Paid._of(self.client, end)

    def _order(self, path: str, query: Query = None) -> Order:
        return Order(self.client, self.client.request("GET", path, query=query))
