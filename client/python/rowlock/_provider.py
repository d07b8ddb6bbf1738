"""The interface between the library and a payment provider."""

from abc import abstractmethod
from collections.abc import Sequence
from dataclasses import KW_ONLY, dataclass
from typing import Literal, Protocol


@dataclass(frozen=True)
class Payment:
    """A payment to prepare. Amounts are in minor units."""

    key: str
    """An idempotency key for your provider. Each attempt of each order has its own. Store it with the payment."""
    order: str
    """The id of the order on which `pay` was called. Store it too, so that a webhook can name the order."""
    amount: int
    currency: str


RefundState = Literal["owed", "pending", "failed", "desk", "waiting"]


@dataclass(frozen=True)
class Refund:
    """Money to pay back. The amount is in minor units, and may be a part of the payment."""

    key: str
    """An idempotency key for your provider. Each refund has its own. Store it with the refund."""
    order: str
    number: int
    payment: str
    """Your provider's id of the payment."""
    amount: int
    currency: str
    status: RefundState = "owed"
    """In `Order.owed`: `pending` waits for the provider. `failed` means that three tries failed, and staff must act.

    `desk` is money that was taken at the desk, where staff pay it back. `waiting` waits because of a chargeback on
    another date of the payment. These two have no `key` and no `payment`, and your provider must not pay them.
    """


@dataclass(frozen=True)
class Status:
    """The state of a payment at the provider.

    `action` sends the customer to `url`, as for 3-D Secure; `processing` waits for the bank, and `authorized` for
    `capture`. `declined` has a `reason`. Only `charged` and `canceled` are final, and a refund changes neither.
    """

    kind: Literal["created", "action", "processing", "authorized", "charged", "declined", "canceled"]
    _: KW_ONLY
    url: str = ""
    reason: str = ""


@dataclass(frozen=True)
class RefundDetails:
    """A refund at the provider. `id` is what `refund` returned, and `amount` is in minor units."""

    id: str
    key: str | None
    """The `Refund.key` that `refund` got. `None` for a refund made elsewhere, such as in the provider's dashboard."""
    amount: int
    status: Literal["pending", "paid", "failed"]


@dataclass(frozen=True)
class PaymentDetails:
    """A payment at the provider. `id` is what `create` returned; `key`, `amount` and `currency` are its `Payment`'s."""

    id: str
    key: str
    amount: int
    currency: str
    status: Status
    refunds: Sequence[RefundDetails] = ()
    """All refunds of the payment, also those that have failed or were made elsewhere."""


class Provider(Protocol):
    """Your payment provider: derive from this class. Any call may be repeated, also by two processes at once.

    If you don't know what happened, raise: never report a timeout as `declined`. Give each call a timeout.
    `rowlock.testing.check_provider` tests an adapter.
    """

    name: str
    """Stored with each payment, so that `recover` finds its own: 1 to 64 letters, digits, `.`, `_` or `-`."""

    @abstractmethod
    def create(self, payment: Payment, /) -> str:
        """Prepares a payment, and returns its id. It must not move money."""

    @abstractmethod
    def charge(self, id: str, /) -> Status:
        """Charges a payment: at most once, and never after `cancel`. A hosted page gives `action` with its URL."""

    @abstractmethod
    def status(self, id: str, /) -> Status:
        """Looks a payment up."""

    @abstractmethod
    def cancel(self, id: str, /) -> Status:
        """Makes sure that a payment is never charged. Returns `canceled`, or `charged` if it is too late."""

    @abstractmethod
    def refund(self, refund: Refund, /) -> str:
        """Pays a refund, once for each key, and returns its id."""

    def capture(self, id: str, /) -> Status:
        """Takes authorised money. Needed only if a status can be `authorized`."""
        raise TypeError("a provider that authorises needs capture()")


class CheckoutProvider(Provider, Protocol):
    """A provider that also describes its payments. `resume` needs that, as do refunds that are pending or fail."""

    @abstractmethod
    def describe_payment(self, id: str, /) -> PaymentDetails | None:
        """Looks a payment and its refunds up. Returns `None` for an id that is unknown, or that `create` did not make.

        The id may come from a buyer, so it can be any text.
        """


class AsyncProvider(Protocol):
    """A `Provider` whose methods are coroutines, for `AsyncEngine`. A call is cancelled after 30 seconds."""

    name: str

    @abstractmethod
    async def create(self, payment: Payment, /) -> str:
        """See `Provider.create`."""

    @abstractmethod
    async def charge(self, id: str, /) -> Status:
        """See `Provider.charge`."""

    @abstractmethod
    async def status(self, id: str, /) -> Status:
        """See `Provider.status`."""

    @abstractmethod
    async def cancel(self, id: str, /) -> Status:
        """See `Provider.cancel`."""

    @abstractmethod
    async def refund(self, refund: Refund, /) -> str:
        """See `Provider.refund`."""

    async def capture(self, id: str, /) -> Status:
        """See `Provider.capture`."""
        raise TypeError("a provider that authorises needs capture()")


class AsyncCheckoutProvider(AsyncProvider, Protocol):
    """A `CheckoutProvider` whose methods are coroutines, for `AsyncEngine`."""

    @abstractmethod
    async def describe_payment(self, id: str, /) -> PaymentDetails | None:
        """See `CheckoutProvider.describe_payment`."""


AnyProvider = Provider | AsyncProvider
AnyCheckoutProvider = CheckoutProvider | AsyncCheckoutProvider
