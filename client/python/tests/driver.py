"""The Python shop of the fault cases. scripts/libraries/shop.py describes its protocol."""

import os
import sys
from datetime import UTC, datetime
from types import SimpleNamespace

from rowlock import Engine, InDoubt, Key, NewEvent, NewVenue, NotDone, Refused, Status


def ask(*words):
    print(*words, flush=True)
    return sys.stdin.readline().strip()


name, seconds = sys.argv[1], int(sys.argv[2])
engine = Engine(os.environ["ROWLOCK_URL"], os.environ["ROWLOCK_API_KEY"], timeout=seconds)
bank = SimpleNamespace(
    name=name,
    create=lambda payment: ask("create", payment.key, payment.amount),
    refund=lambda refund: ask("refund", refund.payment, refund.key, refund.amount),
    **{call: lambda id, call=call: Status(ask(call, id)) for call in ("charge", "capture", "cancel", "status")},
)
state = SimpleNamespace()


def obey(words):
    match words:
        case ["setup", hold_time]:
            hall = NewVenue("Hall", "UTC", city="Paris", country="France").row("Stalls", "A", [1, 2])
            new = NewEvent(name, datetime(2040, 1, 1, tzinfo=UTC), "EUR", hold_time=int(hold_time))
            venue = engine.create_venue(Key.of(f"hall/{name}"), hall)
            return engine.create_event(venue, Key.of(name), new.price("Stalls", 4500)).id
        case ["event", id]:
            state.show = engine.event(id)
            return "ok"
        case ["hold", customer, seat]:
            state.order = state.show.hold(customer, Key.of(name)).seat("Stalls", "A", seat).send()
        case ["order", customer, id]:
            state.order = engine.order(customer, id)
        case ["resolve"]:
            state.order = state.pending.resolve(120)
        case ["refund"]:
            state.order.refund(bank)
        case ["pay"]:
            return state.order.pay(bank).kind
        case ["recover"]:
            engine.recover(bank)
            return "ok"
    return state.order.id


result = "ready"
while command := ask("=", result):
    try:
        result = obey(command.split())
    except Refused as refusal:
        result = refusal.code
    except NotDone:
        result = "not-done"
    except InDoubt as doubt:
        result, state.pending = "in-doubt", doubt.pending
