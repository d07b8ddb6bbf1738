"""Calls every method on a real server. scripts/libraries/check runs it with the installed package."""

import os
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from types import SimpleNamespace
from unittest import TestCase

from rowlock import Ended, Engine, Key, NewEvent, NewVenue, Refused, Status

engine = Engine(os.environ["ROWLOCK_URL"], os.environ["ROWLOCK_API_KEY"])
payments, refunds, test = {}, {}, TestCase()
equal = test.assertEqual


def becomes(kind):
    return lambda id: payments.update({id: kind}) or Status(kind, reason="no_funds")


def bank(**changes):
    methods = {
        "name": "bank",
        "create": lambda payment: payment.key,
        "status": lambda id: Status(payments.get(id, "created")),
        "charge": becomes("charged"),
        "capture": becomes("charged"),
        "cancel": becomes("canceled"),
        "refund": lambda refund: refunds.update({refund.key: refund.amount}) or refund.key,
    }
    return SimpleNamespace(**methods | changes)


def down(_):
    raise TimeoutError("the bank is down")


def hold(customer, **cart):
    return show.hold(customer, Key.of(customer), **cart)


def refused(code, call, *arguments):
    with test.assertRaisesRegex(Refused, code) as caught:
        call(*arguments)
    return caught.exception


BOX = 'Loge "Süd", links'
hall = NewVenue("Globe", "UTC", city="London", country="UK").row(BOX, "A", range(1, 5)).area("Pit", 9)
lear = NewEvent("Lear", datetime(2035, 1, 1, tzinfo=UTC), "JPY", hold_time=900, seats_per_customer_max=3)
venue = engine.create_venue(Key.of("globe"), hall)
show = engine.event(engine.create_event(venue, Key.of("lear"), lear.price(BOX, 4500).price("Pit", 0)).id)

stream = show.seats()
equal(next(stream).areas, [("Pit", 9)])
order = hold("ann+ü&", reference="2035/ü 1?", metadata={"gift": True}).seat(BOX, "A", "1").seat(BOX, "A", "2").send()
equal(next(stream).seats, [(seat, "held") for seat in order.seats])
stream.close()
equal((order.total, order.seats[0].price), (9000, 4500))
equal(refused("seat-taken", hold("bob").seat(BOX, "A", "1").send).seats, [{"section": BOX, "row": "A", "number": "1"}])
equal(refused("limit-exceeded", hold("cy").area("Pit", 4).send).limit, 3)
refused("code", hold("di").best(1).code("WRONG").send)
refused("booking-not-found", engine.order, "bob", order.id)
equal(engine.order_by_reference("2035/ü 1?").details["metadata"], {"gift": True})
equal(order.extend().state, "held")

equal(order.pay(bank(create=down)).kind, "declined")
equal(order.pay(bank(charge=becomes("declined"))).order.attempt.decline_reason, "no_funds")
equal(order.pay(bank(charge=becomes("authorized"), capture=down)).kind, "open")
refused("payment-in-progress", order.pay, bank(name="other"))
equal(engine.recover(bank()).sold, [order.id])
part = order.refund_seats(bank(refund=down), Key.of("one"), order.seats[1:])
equal(len(part.owed), 1)
equal(engine.recover(bank()).refunded, [order.id])
for copy in (part, part, order):
    equal(copy.refund(bank()).owed, [])
equal(engine.order("ann+ü&", order.id).state, "refunded")
equal([*refunds.values()], [4500, 4500])

with ThreadPoolExecutor() as pool:
    equal([paid.kind for paid in pool.map(hold("ed").best(2).send().pay, [bank()] * 2)], ["sold"] * 2)
equal(hold("flo").area("Pit", 1).send().pay(bank()).kind, "sold")
equal([*payments.values()], ["canceled", "charged", "charged"])
equal(hold("gus").best(1).send().release().state, "released")
test.assertRaises(Ended, hold("gus").best(1).send)

paged = [it["bookingId"] for it in engine.client.pages(f"/events/{show.id}/bookings", "bookings", {"limit": 1})]
equal((paged, len(paged)), ([it.id for it in show.orders()], 4))

dates = [engine.create_event(venue, Key.of(day), lear.price(BOX, 4500).price("Pit", 0)) for day in ("fri", "sat")]
friday, saturday = (date.hold("hal", Key.of(date.id)).best(1).send() for date in dates)
amounts = []
counting = bank(create=lambda payment: amounts.append(payment.amount) or payment.key)
equal(friday.pay(bank(charge=becomes("declined")), [saturday]).kind, "declined")
equal([friday.pay(counting, [saturday]).kind for _ in range(2)], ["sold"] * 2)
equal(engine.order("hal", saturday.id).refund(bank()).state, "refunded")
equal((amounts, [*refunds.values()]), ([9000], [4500] * 3))
engine.close()
