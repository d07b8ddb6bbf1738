# Generated from _async/recovery.py by scripts/libraries/unasync.py: don't edit.
"""Finds a provider's open payments, owed refunds and late charges, and runs a checkout for each."""

from dataclasses import dataclass

from .. import schema
from .._errors import RowlockError, log
from .._provider import Provider
from . import runtime
from .checkout import Checkout, can_describe
from .client import Client
from .order import Order, Paid

# The list for each outcome; all others are `open`. A moved order is in the state `refunded`.
LISTS = {"sold": "sold", "declined": "failed", "refunded": "refunded", "moved": "refunded"}


@dataclass(frozen=True)
class Recovered:
    """The ids of the orders that `recover` found, by outcome. The `open` ones need a later call.

    Two processes can both list an order, so deliver tickets on the webhook `booking.confirmed`, or only once for an id.
    """

    # The orders have connections, so they stay out of the fields, `vars` and pickles, which programs log and store.
    __slots__ = ("__dict__", "__weakref__", "_orders")

    sold: list[str]
    failed: list[str]
    refunded: list[str]
    open: list[str]

    @property
    def orders(self) -> dict[str, Order]:
        """These orders by id. An `open` one is missing if the server did not answer for it."""
        return getattr(self, "_orders", {})

    def __getstate__(self) -> object:
        return self.__dict__


class Recovery:
    """One call of `recover`."""

    def __init__(self, client: Client, provider: Provider) -> None:
        self.client, self.provider = client, provider
        self.list_names: dict[str, str] = {}
        self.orders: dict[str, Order] = {}

    def run(self, at_once: int) -> Recovered:
        ids = self.find_orders()
        late_charges = self.find_late_charges()

        runtime.for_each(ids, self.finish_order, at_once)
        runtime.for_each(late_charges, self.refund_late_charge, at_once)

        lists: dict[str, list[str]] = {"sold": [], "failed": [], "refunded": [], "open": []}
        for id, name in self.list_names.items():
            lists[name].append(id)

        recovered = Recovered(**lists)
        object.__setattr__(recovered, "_orders", self.orders)
        return recovered

    def find_orders(self) -> list[str]:
        items = [it for it in self.client.pages("/organisations/me/attempts", "attempts", {"open": True})]
        items += [it for it in self.client.pages("/organisations/me/owed-refunds", "refunds")]

        # An attempt without a payment belongs to no provider yet.
        ours = (it for it in items if not it.get("intent") or it.get("provider") == self.provider.name)
        return list(dict.fromkeys(it["bookingId"] for it in ours))

    def find_late_charges(self) -> list[schema.LateCharge]:
        """Returns the charges that could not buy their order, and whose refund is not paid yet."""
        # Only the provider knows their refunds.
        if not can_describe(self.provider):
            return []

        page = self.client.request("GET", "/organisations/me/late-charges")
        return [it for it in page["charges"] if it["provider"] == self.provider.name]

    def finish_order(self, id: str) -> None:
        if not (paid := self.outcome_of(Checkout(self.client, id, self.provider, "recover"))):
            return

        others = paid.others if paid.kind in ("sold", "declined") else []
        for order in (paid.order, *others):
            self.record(order.id, "open" if order.details.get("owedRefunds") else LISTS.get(paid.kind, "open"))
            self.orders[order.id] = order

    def refund_late_charge(self, charge: schema.LateCharge) -> None:
        checkout = Checkout(self.client, charge["bookingId"], self.provider, "recover")
        checkout.request["intent"] = charge["intent"]

        # The outcome is the charge's. Another payment may have bought the order and its other dates.
        if paid := self.outcome_of(checkout):
            self.record(paid.order.id, "refunded" if paid.kind == "refunded" else "open")
            self.orders[paid.order.id] = paid.order

    def outcome_of(self, checkout: Checkout) -> Paid | None:
        """Returns `None` if there was nothing to do, or if an error has left the order open."""
        try:
            end = checkout.run()
        except RowlockError:
            log.exception("%s: the order stays open", checkout.order_id)
            self.record(checkout.order_id, "open")
            return None

        return None if end["outcome"] == "nothing" else Paid._of(self.client, end)

    def record(self, id: str, list_name: str) -> None:
        """An order can have several outcomes. The first one counts, unless another needs a later call."""
        if list_name == "open":
            self.list_names[id] = list_name
        else:
            self.list_names.setdefault(id, list_name)
