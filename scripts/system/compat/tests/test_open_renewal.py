import unittest

from compat.checks.open_renewal import OpenRenewal
from compat.compare import ABSENT, Difference

SOLD, HELD = {"status": "CONFIRMED", "amount": 33}, {"status": "PENDING"}


def is_explained(route, field, old, new, event="evt-2"):
    difference = Difference(f"GET /events/{event}/{route} by director: {field}", old, new)
    return OpenRenewal(frozenset({"evt-2"}), seat_index=1).explains(difference)


class FurtherDates(unittest.TestCase):
    def test_hold_of_the_renewal_is_accepted(self):
        self.assertTrue(is_explained("seats", "body.seats[1].status", "BLOCKED", "RESERVED"))
        self.assertTrue(is_explained("seats/state", "body.seats", "SBA", "SRA"))
        self.assertTrue(is_explained("terms", "body.channels[0].places", 2, 3))
        self.assertTrue(is_explained("bookings", "body.bookings", [SOLD], [SOLD, HELD]))
        self.assertTrue(is_explained("bookings?format=csv", "body", [SOLD], [HELD, SOLD]))

    def test_other_changes_are_found(self):
        self.assertFalse(is_explained("seats", "body.seats[1].status", "BLOCKED", "RESERVED", event="evt-1"))
        self.assertFalse(is_explained("seats", "body.seats[2].status", "BLOCKED", "RESERVED"))
        self.assertFalse(is_explained("seats", "body.seats[1].status", "BLOCKED", "AVAILABLE"))
        self.assertFalse(is_explained("seats/state", "body.seats", "SBA", "ARA"))
        self.assertFalse(is_explained("terms", "body.channels[0].places", 2, 4))
        for bookings in [ABSENT, [HELD], [SOLD, SOLD], [SOLD, HELD, HELD], [SOLD | {"amount": 0}, HELD]]:
            self.assertFalse(is_explained("bookings", "body.bookings", [SOLD], bookings))
