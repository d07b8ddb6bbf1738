"""Takes an open attempt to its end (P6).

- A crash before a payment is attached: nothing was charged. `pay` continues the attempt, or `recover` closes it.
- A crash after that, or no answer: the order keeps its seats, and both resume from the provider's status.
- Two calls at once: they share one attempt, and only the payment that is attached to it is charged.
- The attempt is for other orders or another sum: `pay` only records its result, and never leads to its charge.
- A slow process charges late: an attempt fails only once its payment is cancelled, or none can be attached.
- The seats are gone after a charge: the order owes a refund until the provider has paid it.
"""

import logging
from dataclasses import KW_ONLY, dataclass
from typing import TYPE_CHECKING, Literal

from ._client import Key
from ._errors import Refused
from ._provider import Payment, Provider, Refund, Status, check_id

if TYPE_CHECKING:
    from ._order import Order

REASON_BYTES_MAX = 255

log = logging.getLogger("rowlock")


@dataclass(frozen=True)
class Step:
    """A step of the payment fence.

    `begin` takes `key` and `amount`; `settle` takes `refund` and `reference`; the others take `attempt` and `payment`.
    `fail` also takes `reason`, and without a payment it is refused if one was attached meanwhile. `begin` may
    name `others`, the ids of orders that `amount` pays for too.
    """

    kind: Literal["begin", "attach", "authorize", "confirm", "fail", "settle"]
    _: KW_ONLY
    key: Key | None = None
    amount: int | None = None
    attempt: int | None = None
    payment: str | None = None
    reason: str = ""
    refund: int | None = None
    reference: str = ""
    others: tuple[str, ...] = ()


@dataclass(frozen=True)
class Paid:
    """The outcome of `pay`, with the order as it was last seen.

    - `declined`: nothing was charged. While the order is `held`, another card can be tried.
    - `action`: send the customer to `url`, and call `pay` again when they return.
    - `refunded`: it was charged, but has no seats. The money has gone back, except for what is in `order.owed`.
    - `open`: it may be charged. Don't refund or report a failure: call `pay` again, or leave it to `recover`.
    """

    kind: Literal["sold", "declined", "action", "refunded", "open"]
    order: "Order"
    url: str = ""


def outcome(order: "Order") -> Paid:
    if order.state == "confirmed":
        return Paid("sold", order)
    if order.state in ("refund-due", "refunded"):
        return Paid("refunded", order)
    return Paid("open" if order.attempt and order.attempt.is_open else "declined", order)


def amount_due(order: "Order") -> int:
    attempt = order.details.get("payment")
    return attempt.get("amountMinor", order.total) if attempt else order.total


class Saga:
    """Only `pay` may charge. `recover` gives an attempt up when the server calls it stale or overdue."""

    def __init__(self, order: "Order", provider: Provider, by: Literal["pay", "recover"]) -> None:
        attempt = order.details.get("payment")
        assert attempt, "the order has an open attempt"
        self.order, self.provider, self.may_charge = order, provider, by == "pay"
        # `order` may come to show a later attempt.
        self.attempt, self.payment = attempt["attempt"], attempt.get("intent")
        self.planned = Payment(f"{order.id}:{self.attempt}", order.id, amount_due(order), order.currency)
        self.is_stale, self.is_overdue = by == "recover" and attempt["stale"], by == "recover" and attempt["overdue"]

    def run(self, mismatch: Refused | None = None) -> Paid:
        """Raises `mismatch` instead of charging, or of sending the customer to their bank."""
        try:
            status = self.provider.status(self.payment) if self.payment else Status("created")
            if mismatch and status.kind in ("created", "action"):
                raise mismatch
            return self.finish(self.payment, status) if self.payment else self.start()
        except Exception as error:
            if error is mismatch:
                raise
            log.exception("%s: attempt %s (payment %s) stays open", self.order.id, self.attempt, self.payment)
            return Paid("open", self.order)

    def start(self) -> Paid:
        if not self.may_charge:
            return self.fail("abandoned") if self.is_stale else outcome(self.order)
        try:
            self.payment = check_id(self.provider.create(self.planned))
        except Exception:
            log.exception("%s: creating a payment failed", self.order.id)
            return self.fail("provider_down")
        if self.record(Step("attach", attempt=self.attempt, payment=self.payment)):
            return self.finish(self.payment, Status("created"))
        # Another process may have closed the attempt, and stopped before it failed it.
        now = self.order.attempt
        return self.fail("abandoned") if now and now.is_open and not now.payment else outcome(self.order)

    def finish(self, payment: str, status: Status) -> Paid:
        reason = None
        if status.kind == "created" and self.may_charge:
            status = self.provider.charge(payment)
        elif status.kind == "created" and self.is_stale:
            reason = "canceled"
        elif status.kind == "action" and self.is_overdue:
            reason = "authentication_required"
        if status.kind == "authorized":
            if self.record(Step("authorize", attempt=self.attempt, payment=payment)):
                status = self.provider.capture(payment)
            else:
                reason = "overtaken"
        # Many providers let a declined payment be charged again, so it is not final until it is cancelled.
        if status.kind == "declined":
            reason = status.reason or "declined"
        if reason:
            status = self.provider.cancel(payment)

        match status.kind:
            case "charged":
                return self.confirm(payment)
            case "canceled" | "declined":
                return self.fail(reason or "canceled", payment)
            case "action":
                return Paid("action", self.order, status.url)
            case "created" | "processing" | "authorized":
                return Paid("open", self.order)
        raise ValueError(f"the provider returned the unknown {status}")

    def confirm(self, payment: str) -> Paid:
        is_recorded = self.record(Step("confirm", attempt=self.attempt, payment=payment))
        if not is_recorded and self.order.attempt and self.order.attempt.payment != payment:
            # A later attempt has replaced this one, so Rowlock has no record from which `recover` could refund it.
            it = self.planned
            log.error(
                "%s: the cancelled payment %s was charged; if its refund fails, pay it by hand", it.order, payment
            )
            self.provider.refund(Refund(f"{it.key}:late", it.order, 0, payment, it.amount, it.currency))
        return outcome(self.order._pay_owed(self.provider))

    def fail(self, reason: str, payment: str | None = None) -> Paid:
        # The server would refuse a reason that is blank or too long.
        line = reason.strip() or "declined"
        reason = line.encode()[:REASON_BYTES_MAX].decode(errors="ignore")
        self.record(Step("fail", attempt=self.attempt, payment=payment, reason=reason))
        return outcome(self.order)

    def record(self, step: Step) -> bool:
        """Returns false if the attempt has lost. After any other refusal, a refund could hit a sold seat."""
        try:
            self.order = self.order.step(self.provider.name, step)
            return True
        except Refused as refusal:
            if refusal.code not in ("payment-fenced", "sale-closed"):
                raise
            self.order = self.order._reload()
            return False
