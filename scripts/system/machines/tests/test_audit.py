import json
import unittest

from machines.audit import charges_in, compare
from machines.sales import Order


def order(booking, *seats):
    return Order(booking, "evt-1", frozenset(seats), 100, (), "", "", "", "", 0)


def confirmed(booking, *seats):
    return {"bookingId": booking, "eventId": "evt-1", "seats": [{"id": seat} for seat in seats]}


class Audit(unittest.TestCase):
    def test_paid_and_confirmed_order_is_no_fault(self):
        self.assertEqual(compare([order("one", "A1")], [confirmed("one", "A1")], {"one": [100]}), [])

    def test_lost_order_is_found(self):
        faults = compare([order("one", "A1")], [], {"one": [100]})
        self.assertEqual(faults, ["one was acknowledged, but is not confirmed"])

    def test_changed_seats_are_found(self):
        faults = compare([order("one", "A1")], [confirmed("one", "A2")], {"one": [100]})
        self.assertEqual(faults, ["one has other seats than its guest was given"])

    def test_seat_sold_twice_is_found(self):
        orders, bookings = [order("one", "A1"), order("two", "A1")], [confirmed("one", "A1"), confirmed("two", "A1")]
        self.assertEqual(compare(orders, bookings, {"one": [100], "two": [100]}), ["A1 of evt-1 is sold 2 times"])

    def test_missing_repeated_and_refunded_charges_are_found(self):
        for amounts in ([], [100, 100], [100, -100]):
            faults = compare([order("one", "A1")], [confirmed("one", "A1")], {"one": amounts})
            self.assertEqual(faults, [f"one costs 100, but the provider has {amounts}"])

    def test_booking_and_charge_without_an_order_are_found(self):
        faults = compare([], [confirmed("one", "A1")], {"two": [100]})
        self.assertEqual(faults, ["one is confirmed, but no guest was told so", "two was charged, but has no order"])

    def test_ledger_with_a_torn_line_gives_charges_and_refunds(self):
        entries = [
            {"op": "create", "intent": "pi_1", "booking": "one"},
            {"op": "create", "intent": "pi_2", "booking": "unpaid"},
            {"op": "succeed", "intent": "pi_1", "amount": 100},
            {"op": "refund", "intent": "pi_1", "amount": 40},
        ]
        ledger = "\n".join([*map(json.dumps, entries), '{"op": "succ'])
        self.assertEqual(charges_in(ledger), {"one": [100, -40]})
