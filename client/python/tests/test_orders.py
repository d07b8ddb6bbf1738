import json
import logging
import re
from contextlib import nullcontext
from datetime import UTC, datetime
from types import SimpleNamespace
from unittest import TestCase

from rowlock import Ended, InDoubt, Key, NewEvent, Refused, Status
from support import EVENT, Server, cases, result_of

logging.getLogger("rowlock").addHandler(logging.NullHandler())
BANK = SimpleNamespace(name="bank")


class Script:
    """The server's handler, and the provider."""

    name = "bank"

    def __init__(self, answers):
        self.answers, self.calls = iter(answers), []

    def answer(self, call):
        self.calls.append(call)
        if (text := next(self.answers)) == "!":
            raise TimeoutError("the bank is down")
        return text

    def __call__(self, request):
        path = request.url.raw_path.decode()
        call = request.method if path == "/api/v1/bookings/b" else re.search(r"(\d/)?[^/]+$", path)[0]
        if request.content:
            call += f"({','.join(str(value).lower() for value in json.loads(request.content).values())})"
        return self.answer(call)

    def __getattr__(self, method):
        if method in ("create", "refund"):
            return lambda it: self.answer(f"bank.{method}({it.key},{it.amount})")
        return lambda id: Status(self.answer(id == "p1" and f"bank.{method}"), reason="no_funds")


@cases("orders.txt")
class Orders(TestCase):
    def check(self, script, outcome):
        method, *rest = script.split("; ")
        calls, answers = zip(*map(str.split, ["b?customer=ann held", *rest]), strict=True)
        bank = Script(answers)
        engine = Server(bank, 0).engine
        order = engine.order("ann", "b")
        methods = {
            "pay": lambda: order.pay(bank).kind,
            "refund": lambda: order.refund(bank).state,
            "release": lambda: order.release().state,
            "recover": lambda: ",".join(name for name, ids in vars(engine.recover(bank)).items() if ids) or "nothing",
        }
        with self.assertLogs("rowlock") if "!" in answers else nullcontext():
            self.assertEqual((result_of(methods[method]), bank.calls), (outcome, list(calls)))

    def test_repeated_payment_has_a_new_key_only_after_a_decline(self):
        server = Server(["held", "held", "reset", "begun", "reset", "failed", "reset"], 0)
        order = server.engine.order("ann", "b")
        for _ in range(3):
            order.pay(BANK)
        first, again, after = (headers["idempotency-key"] for headers in server.headers[2::2])
        self.assertTrue(first == again != after)

    def test_long_decline_reason_is_cut_between_characters(self):
        server, declined = Server(["held", "attached", "failed"]), Status("declined", reason="ü" * 200)
        bank = SimpleNamespace(name="bank", status=lambda _: declined, cancel=lambda _: Status("canceled"))
        server.engine.order("ann", "b").pay(bank)
        self.assertEqual(json.loads(server.bodies[2])["reason"], "ü" * 127)

    def test_hold_without_seats_raises(self):
        hold = Server([EVENT, "409/seat-taken", "released"]).engine.event("e").hold("ann", Key.of("1"))
        with self.assertRaises(Refused) as refusal:
            hold.seat("Stalls", "A", "1").send()
        self.assertEqual((refusal.exception.code, refusal.exception.seats), ("seat-taken", [{"row": "A"}]))
        self.assertRaises(Ended, hold.send)

    def test_seat_number_may_be_an_integer(self):
        server = Server([EVENT, "held"])
        server.engine.event("e").hold("ann", Key.of("1")).seat("Stalls", "A", 1).send()
        self.assertEqual(json.loads(server.bodies[1])["seats"], [{"section": "Stalls", "row": "A", "number": "1"}])

    def test_key_of_a_number_asks_for_a_string(self):
        self.assertRaisesRegex(TypeError, "must be a string", Key.of, 88)

    def test_pydoc_names_every_attribute(self):
        engine = Server([EVENT, "held"]).engine
        for it in (engine.event("e"), engine.order("ann", "b"), Refused({"code": "invalid"})):
            for name in vars(it):
                if not name.startswith("_"):
                    self.assertIn(f"`{name}`", it.__doc__)

    def test_refund_of_no_seats_is_refused(self):
        order = Server(["sold"]).engine.order("ann", "b")
        self.assertRaisesRegex(Refused, "no-seats", order.refund_seats, BANK, Key.of("1"), iter([]))

    def test_outage_after_the_draft_is_a_doubt(self):
        event = NewEvent("Hamlet", datetime.now(UTC), "EUR")
        self.assertRaises(InDoubt, Server([EVENT, "refused*"]).engine.create_event, "v", Key.of("1"), event)

    def test_date_without_a_time_zone_is_a_mistake(self):
        event = NewEvent("Hamlet", datetime.now(), "EUR")
        self.assertRaisesRegex(ValueError, "time zone", Server([]).engine.create_event, "v", Key.of("1"), event)

    def test_repeat_of_a_refund_in_doubt_stays_in_doubt(self):
        order = Server(["held", "sold", "reset", "refused", "sold", "refunded"], 0).engine.order("ann", "b")
        self.assertRaises(InDoubt, order.refund, BANK)
        with self.assertRaises(InDoubt) as doubt:
            order.refund(BANK)
        self.assertEqual(doubt.exception.pending.resolve(0).state, "refunded")

    def test_best_seats_add_up(self):
        hold = Server([EVENT]).engine.event("e").hold("ann", Key.of("1"))
        self.assertEqual(hold.best(1).best(2).cart["bestAvailable"], {"quantity": 3})
