# Generated from _async/order.py by scripts/libraries/unasync.py: don't edit.
"""An order, and the outcome of its payment."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from typing import Literal, Self

from .. import schema
from .._attempts import Attempt, Step
from .._errors import InDoubt, NotDone, Refused, RowlockError, log, refusal
from .._provider import Provider, Refund, RefundState
from .._requests import Json, Key
from .._seats import Seat, booked_seat_of
from .checkout import Checkout, require_usable
from .client import Client

State = Literal["held", "paying", "capturing", "confirmed", "released", "expired", "refund-due", "refunded"]

PAYING: dict[str, State] = {"OPEN": "paying", "AUTHORIZED": "capturing", "REFUND_DUE": "refund-due"}
STATES: dict[str, State] = {
    "PENDING": "held",
    "CONFIRMED": "confirmed",
    "CANCELLED": "released",
    "EXPIRED": "expired",
    "REFUNDED": "refunded",
}
REFUND_STATUSES: dict[str, RefundState] = {"PENDING": "pending", "FAILED": "failed"}
# These refusals say that the open payment is for another purchase, and that this call has not led to its charge.
MISMATCHES = ("amount-mismatch", "payment-in-progress")


def refund_of(owed: schema.OwedRefund, order: schema.Booking) -> Refund:
    status = REFUND_STATUSES.get(owed.get("status") or "OWED", "owed")
    return Refund(
        owed["key"], order["bookingId"], owed["number"], owed["intent"], owed["amountMinor"], order["currency"], status
    )


def other_refund_of(owed: schema.OtherOwedRefund, order: schema.Booking) -> Refund:
    status: RefundState = "desk" if owed["status"] == "DESK" else "waiting"
    return Refund("", order["bookingId"], owed["number"], "", owed["amountMinor"], order["currency"], status)


@dataclass(frozen=True)
class Paid:
    """The outcome of `pay`, `resume` or `abandon`, with the order as it was last seen.

    - `sold`: it was charged, and has its seats.
    - `declined`: nothing was charged. While the order is `held`, another card can be tried.
    - `action`: send the customer to `url`. Call `resume` when they return, or `abandon` if they give up.
    - `refunded`: it was charged, but has no seats. The money has gone back, except for what is in `order.owed`.
    - `open`: it may be charged. Don't refund or report a failure: repeat the call, or leave it to `recover`.

    `cause` names two special cases:

    - `cancelled`, with `open`: it was charged, but the event is cancelled. `recover` pays the refund.
    - `moved`, with `sold`: the box office has moved it, so the order `order.moved_to` has the seats and tickets.
    """

    kind: Literal["sold", "declined", "action", "refunded", "open"]
    order: "Order"
    url: str = ""
    others: list["Order"] = field(default_factory=list, hash=False)
    """The orders for the other dates of the same payment."""
    cause: Literal["cancelled", "moved"] | None = None

    @classmethod
    def _of(cls, client: Client, end: Json) -> Self:
        """Reads the last step of a checkout."""
        others = [Order(client, details) for details in end.get("otherBookings") or []]
        order = Order(client, end["booking"])

        # Programs may match on all kinds, so these outcomes get none of their own.
        if end["outcome"] == "cancelled":
            return cls("open", order, others=others, cause="cancelled")
        if end["outcome"] == "moved":
            return cls("sold", order, others=others, cause="moved")
        return cls(end["outcome"], order, end.get("url") or "", others)


class Order:
    """An order as it was when it was read. Its methods are safe to repeat, and return the order as it is then.

    - `id`, and the id of its `event`.
    - `state`: `held`, `paying`, `capturing`, `confirmed`, `released`, `expired`, `refund-due` or `refunded`.
    - `seats`, and `areas` as pairs of a name and a count.
    - `total`, in minor units of `currency`.
    - `expires_at`: the end of the hold.
    - `attempt`: the latest `Attempt` to pay, if any, with the reason for a decline.
    - `owed`: all refunds that are not paid yet. Each one's `status` says who has to act.
    - `moved_to`: the id of the order to which the box office has moved places, if any.
    - `details`: the API's whole `schema.Booking`, with the tickets of a paid order.
    """

    def __init__(self, client: Client, details: schema.Booking) -> None:
        self.id = details["bookingId"]
        self.event = details["eventId"]
        self.state: State = STATES[details["status"]]
        self.seats = [booked_seat_of(seat) for seat in details["seats"]]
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
        self.owed = [refund_of(it, details) for it in details.get("owedRefunds") or []]
        """All refunds that are not paid yet. `recover` pays those that are your provider's."""
        self.owed += [other_refund_of(it, details) for it in details.get("otherOwedRefunds") or []]
        moves = details.get("movedTo")
        self.moved_to = moves[-1]["bookingId"] if moves else None
        self.details = details
        """The API's whole answer, with tickets, taxes, and your reference and metadata."""
        self._client, self._path = client, f"/bookings/{self.id}"

    def __repr__(self) -> str:
        return f"<Order {self.id}: {self.state}>"

    def pay(self, provider: Provider, others: Sequence["Order"] = ()) -> Paid:
        """Charges the total and sells the seats, which are kept for as long as the payment is open.

        Another call continues an open payment, makes a new one after a decline, and never charges a paid order. So a
        return page or a webhook must call `resume` instead. An outage gives `open`. Raises `Refused` with
        `booking-expired`, `booking-state-conflict`, `amount-mismatch`, `sale-closed`, or `payment-in-progress` during
        an attempt of another provider or for other orders. This call has then charged nothing.

        With up to 31 `others` of the same customer, one charge sells all of the orders, or none.
        """
        require_usable(provider)

        checkout = Checkout(self._client, self.id, provider, "pay")
        checkout.request["amountMinor"] = self.total + sum(other.total for other in others)
        if others:
            checkout.request["withBookingIds"] = [other.id for other in others]
        return self._run(checkout, others)

    def abandon(self, provider: Provider) -> Paid:
        """Cancels the open payment, so that the customer can choose another card or give up.

        After `declined`, `pay` again or `release` the order. The outcome is `sold` if it is too late, and `open` while
        the bank is deciding or down. A payment that the provider can't cancel stays `action`, unless the provider has
        `describe_payment`: then the attempt ends, and `resume` sells or refunds a late charge.
        """
        require_usable(provider)
        return self._run(Checkout(self._client, self.id, provider, "abandon"))

    def release(self) -> "Order":
        """Ends the hold, and frees its seats. Raises `Refused` if the order is paid, or being paid."""
        request = self._client._build("DELETE", self._path, key=Key.of(f"{self.id}:release"))
        # After the change, an outage must not be reported as `NotDone`.
        read = self._client._build("GET", self._path)
        return self._client._call(request, lambda _: self._client._call(read, self._finish, is_in_doubt=True))

    def extend(self) -> "Order":
        """Restarts the hold's timer, once. Raises `Refused` with `booking-expired` or `booking-state-conflict`."""
        request = self._client._build("POST", f"{self._path}/extend", key=Key.of(f"{self.id}:extend"))

        # The server accepts a repeat whatever has become of the hold.
        def require_seats(details: schema.Booking) -> "Order":
            order = self._of(details)
            if order.state == "expired":
                raise refusal(409, "booking-expired", "the hold has expired")
            if order.state in ("released", "refund-due", "refunded"):
                raise refusal(409, "booking-state-conflict", f"the order is {order.state}")
            return order

        return self._client._call(request, require_seats)

    def refund(self, provider: Provider) -> "Order":
        """Frees all places, and pays their money back. What has not gone back yet stays in `owed`.

        Raises `Refused` with `booking-state-conflict` if the order is not paid or was moved, or `not-allowed` if it was
        paid elsewhere.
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
        return self._client._call(request, lambda answer: self._finish(answer.get("booking", answer)))

    def _run(self, checkout: Checkout, others: Sequence["Order"] = ()) -> Paid:
        """Raises only what proves that nothing was charged. Any other error leaves the payment `open`."""
        try:
            return Paid._of(self._client, checkout.run())
        except (InDoubt, NotDone) as error:
            # Even if this call did nothing, an earlier one may have charged the order.
            log.warning("%s: the state of the payment is unknown: %s", self.id, error)
        except Exception as error:
            if not checkout.has_begun or (isinstance(error, Refused) and error.code in MISMATCHES):
                raise
            log.exception("%s: the payment stays open", self.id)
        return Paid("open", self, others=list(others))

    def _refund(self, provider: Provider, key: Key, body: schema.NewRefund) -> "Order":
        require_usable(provider)
        if self.state == "confirmed":
            return self._send_refund(provider, key, body)

        # The order may have been paid since it was read.
        request, is_in_doubt = self._client._build("GET", self._path), key.value in self._client._doubts
        return self._client._call(request, lambda it: self._of(it)._send_refund(provider, key, body), is_in_doubt)

    def _send_refund(self, provider: Provider, key: Key, body: schema.NewRefund) -> "Order":
        self._refuse_if_moved()
        if self.state not in ("confirmed", "refund-due", "refunded"):
            raise refusal(409, "booking-state-conflict", "the order is not paid")
        if self.total and not self._is_paid_at(provider):
            raise refusal(403, "not-allowed", f"the order was not paid through {provider.name}")
        if self.state != "confirmed" and "seatIds" not in body:
            return self._pay_owed(provider)

        def pay_back(details: schema.Booking) -> "Order":
            refunded = self._of(details)
            # If the order was moved after it was read, the request has found nothing to refund.
            if refunded.moved_to != self.moved_to and not details.get("owedRefunds"):
                refunded._refuse_if_moved()
            return refunded._pay_owed(provider)

        return self._client._call(self._client._build("POST", f"{self._path}/refund", body, key), pay_back)

    def _refuse_if_moved(self) -> None:
        has_places = self.state == "confirmed" and bool(self.seats or self.areas)
        if self.moved_to and not has_places:
            raise refusal(409, "booking-state-conflict", f"the order was moved; refund {self.moved_to} instead")

    def _pay_owed(self, provider: Provider) -> "Order":
        if not (self.details.get("owedRefunds") and self._is_paid_at(provider)):
            return self

        try:
            end = Checkout(self._client, self.id, provider, "refund").run()
        except RowlockError:
            log.exception("%s: its refunds stay owed", self.id)
            return self
        return self._of(end["booking"])

    def _is_paid_at(self, provider: Provider) -> bool:
        return bool(self.attempt and self.attempt.payment and self.attempt.provider == provider.name)

    def _finish(self, details: schema.Booking) -> "Order":
        return self._of(details)

    def _of(self, details: schema.Booking) -> "Order":
        return Order(self._client, details)
