from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Literal

from . import schema
from ._client import Client, Key
from ._errors import InDoubt, NotDone, Refused
from ._provider import Provider, Refund, check_id, check_name
from ._saga import Paid, Saga, Step, amount_due, log, outcome

State = Literal["held", "paying", "capturing", "confirmed", "released", "expired", "refund-due", "refunded"]

PAYING: dict[str, State] = {"OPEN": "paying", "AUTHORIZED": "capturing", "REFUND_DUE": "refund-due"}
STATES: dict[str, State] = {
    "PENDING": "held",
    "CONFIRMED": "confirmed",
    "CANCELLED": "released",
    "EXPIRED": "expired",
    "REFUNDED": "refunded",
}


@dataclass(frozen=True)
class Seat:
    id: str
    section: str
    row: str
    number: str
    price: int
    """In minor units."""


@dataclass(frozen=True)
class Attempt:
    """An attempt to pay. It has a `provider` and its id of the `payment` once that is attached."""

    number: int
    is_open: bool
    provider: str | None
    payment: str | None
    decline_reason: str | None


def seat_of(seat: schema.Seat | schema.BookedSeat) -> Seat:
    return Seat(seat["id"], seat["section"], seat["row"], seat["seatNumber"], seat["priceMinor"])


def refusal(status: int, code: schema.ErrorCode, detail: str) -> Refused:
    return Refused({"type": "about:blank", "title": detail, "status": status, "code": code, "detail": detail})


class Order:
    """An order as it was when it was read. Its methods are safe to repeat, and return the order as it is then.

    - `id`, and the id of its `event`.
    - `state`: `held`, `paying`, `capturing`, `confirmed`, `released`, `expired`, `refund-due` or `refunded`.
    - `seats`, and `areas` as pairs of a name and a count.
    - `total`, in minor units of `currency`.
    - `expires_at`: the end of the hold.
    - `attempt`: the latest `Attempt` to pay, if any, with the reason for a decline.
    - `owed`: the refunds that your provider has yet to pay.
    - `details`: the API's whole `schema.Booking`, with the tickets of a paid order.
    """

    def __init__(self, client: Client, details: schema.Booking) -> None:
        self.id = details["bookingId"]
        self.event = details["eventId"]
        self.state: State = STATES[details["status"]]
        self.seats = [seat_of(seat) for seat in details["seats"]]
        self.areas = [(area["name"], area["quantity"]) for area in details.get("areas", [])]
        self.total = details["totalMinor"]
        """In minor units."""
        self.currency = details["currency"]
        self.expires_at = datetime.fromisoformat(details["expiresAt"])
        self.attempt: Attempt | None = None
        """The latest attempt to pay."""
        if last := details.get("payment"):
            self.state = PAYING.get(last["state"], self.state)
            is_open = self.state in ("paying", "capturing")
            self.attempt = Attempt(
                last["attempt"], is_open, last.get("provider"), last.get("intent"), last.get("reason")
            )
        owed = details.get("owedRefunds") or []
        self.owed = [
            Refund(it["key"], self.id, it["number"], it["intent"], it["amountMinor"], self.currency) for it in owed
        ]
        """Refunds that your provider has yet to pay. `recover` pays them."""
        self.details = details
        """The API's whole answer, with tickets, taxes, and your reference and metadata."""
        self._client, self._path = client, f"/bookings/{self.id}"

    def __repr__(self) -> str:
        return f"<Order {self.id}: {self.state}>"

    def pay(self, provider: Provider, others: Sequence["Order"] = ()) -> Paid:
        """Charges the total and sells the seats, which are kept for as long as the payment is open.

        Another call continues an open payment, makes a new one after a decline, and never charges a paid order. An
        outage gives `open`. Raises `Refused` with `booking-expired`, `booking-state-conflict`, `amount-mismatch`,
        `sale-closed`, or `payment-in-progress` during an attempt of another provider or for other orders. This call has
        then charged nothing.

        With up to 31 `others` of the same customer, one charge sells all of the orders, or none.
        """
        check_name(provider.name)
        try:
            order = self._reload()
            kind = outcome(order).kind
            if others or kind == "declined" or (kind == "open" and not order._is_paid_at(provider)):
                number = (order.attempt.number if order.attempt else 0) + (kind == "declined")
                order = self._begin(provider, number, others)
                # The next attempt may be for other orders.
                if (others or order.details.get("combined")) and order.attempt and order.attempt.number > number:
                    return Paid("open", order)
        except (InDoubt, NotDone) as error:
            # Even if this call did nothing, an earlier one may have charged the order.
            log.warning("%s: the state of the payment is unknown: %s", self.id, error)
            return Paid("open", self)

        if order._is_open_to(provider):
            return Saga(order, provider, "pay").run(self._mismatch(others, order))
        return outcome(order._pay_owed(provider))

    def release(self) -> "Order":
        """Ends the hold, and frees its seats. Raises `Refused` if the order is paid, or being paid."""
        request = self._client._build("DELETE", self._path, key=Key.of(f"{self.id}:release"))
        return self._client._call(request, lambda _: self._reload(is_in_doubt=True))

    def extend(self) -> "Order":
        """Restarts the hold's timer, once. Raises `Refused` with `booking-expired` or `booking-state-conflict`."""
        request = self._client._build("POST", f"{self._path}/extend", key=Key.of(f"{self.id}:extend"))
        return self._client._call(request, self._of)

    def refund(self, provider: Provider) -> "Order":
        """Frees all places, and pays their money back. If the provider fails, the refund stays in `owed` for `recover`.

        Raises `Refused` with `booking-state-conflict` if the order is not paid, or `not-allowed` if it was paid
        elsewhere.
        """
        return self._refund(provider, Key.of(f"{self.id}:refund"), {"reason": "refund"})

    def refund_seats(self, provider: Provider, key: Key, seats: Iterable[Seat]) -> "Order":
        """Like `refund`, for some of the order's `seats`."""
        # The server would take an empty list for the whole order.
        if not (ids := [seat.id for seat in seats]):
            raise refusal(422, "no-seats", "name at least one seat")
        return self._refund(provider, key, {"reason": "refund", "seatIds": ids})

    def step(self, provider: str, step: Step) -> "Order":
        """Records one step of the fence, for a shop that can't use `pay`. Charge only after `attach` has succeeded.

        Raises `Refused` with `payment-fenced` if the attempt has ended, or has another payment.
        """
        others = {"withBookingIds": list(step.others)} if step.others else {}
        path, body = {
            "begin": ("/attempts", {"amountMinor": step.amount, **others}),
            "attach": (f"/attempts/{step.attempt}/intent", {"provider": provider, "intent": step.payment}),
            "authorize": (f"/attempts/{step.attempt}/authorize", {"intent": step.payment}),
            "confirm": (f"/attempts/{step.attempt}/confirm", {"intent": step.payment}),
            "fail": (f"/attempts/{step.attempt}/fail", {"reason": step.reason, "withoutIntent": not step.payment}),
            "settle": (f"/refunds/{step.refund}/settle", {"reference": step.reference}),
        }[step.kind]
        key = step.key if step.kind == "begin" else Key.of(f"{self.id}{path}{body}")
        request = self._client._build("PUT" if step.kind == "attach" else "POST", self._path + path, body, key)
        return self._client._call(request, lambda answer: self._of(answer.get("booking", answer)))

    def _begin(self, provider: Provider, number: int, others: Sequence["Order"]) -> "Order":
        amount = self.total + sum(it.total for it in others)
        key = Key.of(f"{self.id}:attempt:{number}:{provider.name}")
        try:
            return self.step(provider.name, Step("begin", key=key, amount=amount, others=tuple(it.id for it in others)))
        except Refused as error:
            if error.code != "payment-fenced":
                raise
            # A concurrent call has already ended this attempt.
            return self._reload()

    def _mismatch(self, others: Sequence["Order"], running: "Order") -> Refused | None:
        """Returns the refusal if the attempt is for another purchase. The server has compared any `others`."""
        if not others and running.details.get("combined"):
            return refusal(409, "payment-in-progress", "the order is being paid together with others")
        if amount_due(running) != self.total + sum(other.total for other in others):
            return refusal(422, "amount-mismatch", "the open payment is for another total; read the order again")
        return None

    def _refund(self, provider: Provider, key: Key, body: schema.NewRefund) -> "Order":
        if self.state == "confirmed":
            return self._send_refund(provider, key, body)
        request, is_in_doubt = self._client._build("GET", self._path), key.value in self._client._doubts
        return self._client._call(request, lambda it: self._of(it)._send_refund(provider, key, body), is_in_doubt)

    def _send_refund(self, provider: Provider, key: Key, body: schema.NewRefund) -> "Order":
        kind = outcome(self).kind
        if kind in ("declined", "open"):
            raise refusal(409, "booking-state-conflict", "the order is not paid")
        if self.total and not self._is_paid_at(provider):
            raise refusal(403, "not-allowed", f"the order was not paid through {provider.name}")
        if kind == "refunded" and "seatIds" not in body:
            return self._pay_owed(provider)
        request = self._client._build("POST", f"{self._path}/refund", body, key)
        return self._client._call(request, lambda details: self._of(details)._pay_owed(provider))

    def _pay_owed(self, provider: Provider) -> "Order":
        order = self
        for refund in self.owed if self._is_paid_at(provider) else []:
            try:
                reference = check_id(provider.refund(refund))
                order = self.step(provider.name, Step("settle", refund=refund.number, reference=reference))
            except Exception:
                log.exception("%s: refund %s stays owed", self.id, refund.number)
        return order

    def _reload(self, is_in_doubt: bool = False) -> "Order":
        """After a change, an outage must not be reported as `NotDone`."""
        return self._client._call(self._client._build("GET", self._path), self._of, is_in_doubt)

    def _is_open_to(self, provider: Provider) -> bool:
        return bool(self.attempt and self.attempt.is_open and (not self.attempt.payment or self._is_paid_at(provider)))

    def _is_paid_at(self, provider: Provider) -> bool:
        return bool(self.attempt and self.attempt.payment and self.attempt.provider == provider.name)

    def _of(self, details: schema.Booking) -> "Order":
        return Order(self._client, details)
