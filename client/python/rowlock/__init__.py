"""Sell seats on Rowlock from your own shop, with your own payment provider. Begin with `Engine`."""

from . import schema
from ._client import Client, Clock, Key
from ._engine import Engine, Recovered
from ._errors import ConnectError, Ended, InDoubt, InvalidWebhook, NotDone, Pending, Refused, RowlockError
from ._event import Event, HoldRequest, SeatUpdate
from ._order import Attempt, Order, Seat
from ._provider import Payment, Provider, Refund, Status
from ._saga import Paid, Step
from ._setup import NewEvent, NewVenue
from ._webhooks import verify_webhook

__all__ = [
    "Attempt", "Client", "Clock", "ConnectError", "Ended", "Engine", "Event", "HoldRequest", "InDoubt",
    "InvalidWebhook", "Key", "NewEvent", "NewVenue", "NotDone", "Order", "Paid", "Payment", "Pending", "Provider",
    "Recovered", "Refund", "Refused", "RowlockError", "Seat", "SeatUpdate", "Status", "Step", "schema",
    "verify_webhook",
]  # fmt: skip
