import json
from datetime import UTC, datetime
from types import SimpleNamespace
from unittest import TestCase

from rowlock import Ended, InDoubt, Key, NewEvent, NewVenue, Refused
from support import EVENT, AsyncServer, Server, booking

BANK = SimpleNamespace(name="bank")


class Orders(TestCase):
    server = Server

    def test_hold_without_seats_raises(self):
        hold = self.server([EVENT, "409/seat-taken", "released"]).engine.event("e").hold("ann", Key.of("1"))
        with self.assertRaises(Refused) as refusal:
            hold.seat("Stalls", "A", "1").send()
        self.assertEqual((refusal.exception.code, refusal.exception.seats), ("seat-taken", [{"row": "A"}]))
        self.assertRaises(Ended, hold.send)

    def test_seat_number_may_be_an_integer(self):
        server = self.server([EVENT, "held"])
        server.engine.event("e").hold("ann", Key.of("1")).seat("Stalls", "A", 1).send()
        self.assertEqual(json.loads(server.bodies[1])["seats"], [{"section": "Stalls", "row": "A", "number": "1"}])

    def test_key_of_a_number_asks_for_a_string(self):
        self.assertRaisesRegex(TypeError, "must be a string", Key.of, 88)

    def test_pydoc_names_every_attribute(self):
        engine = self.server([EVENT, "held"]).engine
        for it in (engine.event("e"), engine.order("ann", "b"), Refused({"code": "invalid"})):
            it = getattr(it, "target", it)
            for name in vars(it):
                if not name.startswith("_"):
                    self.assertIn(f"`{name}`", it.__doc__)

    def test_refund_of_no_seats_is_refused(self):
        order = self.server(["sold"]).engine.order("ann", "b")
        self.assertRaisesRegex(Refused, "no-seats", order.refund_seats, BANK, Key.of("1"), iter([]))

    def test_outage_after_the_draft_is_a_doubt(self):
        event = NewEvent("Hamlet", datetime.now(UTC), "EUR")
        self.assertRaises(InDoubt, self.server([EVENT, "refused*"]).engine.create_event, "v", Key.of("1"), event)

    def test_date_without_a_time_zone_is_a_mistake(self):
        event = NewEvent("Hamlet", datetime.now(), "EUR")
        self.assertRaisesRegex(ValueError, "time zone", self.server([]).engine.create_event, "v", Key.of("1"), event)

    def test_repeat_of_a_refund_in_doubt_stays_in_doubt(self):
        order = self.server(["held", "sold", "reset", "refused", "sold", "refunded"], 0).engine.order("ann", "b")
        self.assertRaises(InDoubt, order.refund, BANK)
        with self.assertRaises(InDoubt) as doubt:
            order.refund(BANK)
        self.assertEqual(doubt.exception.pending.resolve(0).state, "refunded")

    def test_best_seats_add_up(self):
        hold = self.server([EVENT]).engine.event("e").hold("ann", Key.of("1"))
        self.assertEqual(hold.best(1).best(2).cart["bestAvailable"], {"quantity": 3})

    def test_owed_refunds_have_their_status(self):
        owing = booking("owing")
        owing["owedRefunds"] = [owing["owedRefunds"][0] | {"status": it} for it in ("OWED", "PENDING", "FAILED")]
        order = self.server([owing]).engine.order("ann", "b")
        self.assertEqual([refund.status for refund in order.owed], ["owed", "pending", "failed"])

    def test_refund_names_what_the_provider_must_not_pay(self):
        others = [
            {"number": 1, "amountMinor": 500, "status": "DESK"},
            {"number": 2, "amountMinor": 7, "status": "WAITING"},
        ]
        server = self.server(["sold", booking("refunded") | {"otherOwedRefunds": others}])
        owed = server.engine.order("ann", "b").refund(BANK).owed
        self.assertEqual([(it.status, it.amount, it.payment) for it in owed], [("desk", 500, ""), ("waiting", 7, "")])
        self.assertEqual(len(server.urls), 2)

    def test_hold_that_is_over_is_not_extended(self):
        expired = booking("held") | {"status": "EXPIRED"}
        late = booking("failed") | {"status": "EXPIRED", "payment": {"attempt": 1, "state": "REFUND_DUE"}}
        order = self.server(["held", "held", expired, "released", "refunded", late]).engine.order("ann", "b")
        self.assertEqual(order.extend().state, "held")
        for code in ("booking-expired", *["booking-state-conflict"] * 3):
            self.assertRaisesRegex(Refused, code, order.extend)

    def test_refund_of_an_order_that_was_moved_since_it_was_read_names_the_new_one(self):
        order = self.server(["sold", "moved"]).engine.order("ann", "b")
        self.assertRaisesRegex(Refused, "booking-state-conflict.* m ", order.refund, BANK)

    def test_labels_of_a_venue_are_sent_as_text(self):
        server = self.server([{"id": "v"}])
        hall = NewVenue("Hall", "UTC", city="Paris", country="France").row("Stalls", "1-2", ["3-4"])
        self.assertEqual((server.engine.create_venue(Key.of("1"), hall), server.urls), ("v", ["/venues?verbatim=true"]))
        self.assertIn('"Stalls","1-2","3-4"', json.loads(server.bodies[0])["seatList"])

    def test_sharing_of_a_reference_is_sent_only_if_it_is_wanted(self):
        event = self.server([EVENT]).engine.event("e")
        self.assertNotIn("sharesReference", event.hold("ann", Key.of("1"), reference="r").cart)
        self.assertIs(
            event.hold("ann", Key.of("1"), reference="r", shares_reference=True).cart["sharesReference"], True
        )

    def test_all_orders_of_a_reference_are_read(self):
        server = self.server([booking("held") | {"customer": "ann", "sharesReferenceWith": ["c"]}, "held-other"])
        self.assertEqual([order.id for order in server.engine.orders_by_reference("r")], ["b", "c"])
        self.assertEqual(server.urls, ["/organisations/me/orders/r", "/bookings/c?customer=ann"])

    def test_orders_of_an_event_are_read_one_by_one(self):
        event = self.server([EVENT, {"bookings": [{"bookingId": "b"}]}, "sold"]).engine.event("e")
        self.assertEqual([(order.id, order.state) for order in event.orders()], [("b", "confirmed")])


class AsyncOrders(Orders):
    server = AsyncServer
