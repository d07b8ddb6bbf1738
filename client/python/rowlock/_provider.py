import re
from abc import abstractmethod
from dataclasses import KW_ONLY, dataclass
from typing import Literal, Protocol


@dataclass(frozen=True)
class Payment:
    """A payment to prepare. Amounts are in minor units."""

    key: str
    """An idempotency key for your provider. Each attempt of each order has its own."""
    order: str
    amount: int
    currency: str


@dataclass(frozen=True)
class Refund:
    """Money to pay back. The amount is in minor units, and may be a part of the payment."""

    key: str
    """An idempotency key for your provider. Each refund has its own."""
    order: str
    number: int
    payment: str
    """Your provider's id of the payment."""
    amount: int
    currency: str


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


class Provider(Protocol):
    """Your payment provider: derive from this class. Any call may be repeated, also by two processes at once.

    If you don't know what happened, raise: never report a timeout as `declined`. Give each call a timeout.
    """

    name: str
    """Stored with each payment, so that `recover` finds its own: 1 to 64 letters, digits, `.`, `_` or `-`."""

    @abstractmethod
    def create(self, payment: Payment, /) -> str:
        """Prepares a payment, and returns its id. It must not move money."""

    @abstractmethod
    def charge(self, id: str, /) -> Status:
        """Charges a payment: at most once, and never after `cancel`."""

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


def check_name(name: str) -> None:
    if not re.fullmatch(r"[A-Za-z0-9._-]{1,64}", name):
        raise ValueError("a provider's name must be 1 to 64 of A-Z a-z 0-9 . _ -")


def check_id(id: object) -> str:
    if isinstance(id, str) and 0 < len(id.encode()) <= 255:
        return id
    raise ValueError("the provider must return an id of 1 to 255 bytes")
