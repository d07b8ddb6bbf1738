"""The loop over the checkout route, in both engines."""

import dataclasses
import json
import pickle
import threading
from contextlib import nullcontext
from dataclasses import astuple
from types import SimpleNamespace
from unittest import TestCase
from unittest.mock import Mock, patch

from rowlock import InDoubt, Key, PaymentDetails, Recovered, RefundDetails, Refused, Status, Unfinished
from support import CHECKOUT, AsyncServer, Server, cases, recovery_server, result_of, step

METHODS = ("create", "charge", "capture", "status", "cancel", "refund")
LISTS = ("sold", "failed", "refunded", "open")


def returned_for(result):
    """Returns the library's form of a result in checkout.json."""
    if "status" in result:
        return Status(**result["status"])
    if it := result.get("payment"):
        refunds = [
            RefundDetails(refund["id"], refund.get("key"), refund["amountMinor"], refund["status"])
            for refund in it["refunds"]
        ]
        return PaymentDetails(it["id"], it["key"], it["amountMinor"], it["currency"], returned_for(it), refunds)
    return result.get("id")


class Script:
    """Plays the server, the clock and the provider of a case in orders.txt, and notes their calls."""

    def __init__(self, answers, describes):
        self.answers, self.describes, self.calls = iter(answers), describes, []
        self.first_request, self.state = None, None

    def answer(self, call):
        self.calls.append(call)
        return next(self.answers, "400/unexpected")

    def sleep(self, seconds):
        self.answer(f"wait({seconds * 1000:.0f})")

    def serve(self, request):
        path, body = request.url.raw_path.decode(), json.loads(request.content or "{}")
        if path == "/api/v1/bookings/b/checkout":
            answer = self.answer(self.name_next(body) if "state" in body else self.name_first(body))
            self.state = CHECKOUT["steps"].get(answer, {}).get("state")
            return step(answer) if answer in CHECKOUT["steps"] else answer

        call = request.method if path == "/api/v1/bookings/b" else path.rpartition("/")[2]
        return self.answer(f"{call}({','.join(body.values())})" if body else call)

    def name_first(self, body):
        self.first_request = body
        if (body["provider"], body.get("canDescribe", False)) != ("bank", self.describes):
            return str(body)
        values = [body["goal"], body.get("amountMinor"), *body.get("withBookingIds", []), body.get("intent")]
        return f"checkout({','.join(str(value) for value in values if value is not None)})"

    def name_next(self, body):
        for name, result in CHECKOUT["results"].items():
            if body == self.first_request | {"state": self.state, "result": result}:
                return f"next({name})"
        return str(body)

    def call_bank(self, name, argument):
        values = [argument] if isinstance(argument, str) else astuple(argument)[:6]
        if (answer := self.answer(f"bank.{name}({','.join(map(str, values))})")) == "!":
            raise TimeoutError("the bank is down")
        return returned_for(CHECKOUT["results"][answer])


@cases("orders.txt")
class Checkouts(TestCase):
    server = Server

    def bank(self, **methods):
        return SimpleNamespace(name="bank", **methods)

    def check(self, text, outcome):
        method, *steps = text.split("; ")
        steps = ["b?customer=ann held", "c?customer=ann held-other", *steps]
        calls, answers = zip(*map(str.split, steps), strict=True)

        script = Script(answers, describes=not method.startswith("old-"))
        names = {name: name for name in METHODS} | ({"describe_payment": "describe"} if script.describes else {})
        bank = self.bank(**{key: lambda it, name=name: script.call_bank(name, it) for key, name in names.items()})
        server = self.server(script.serve, 0)
        server.sleep, engine = script.sleep, server.engine
        order, other = engine.order("ann", "b"), engine.order("ann", "c")

        def recover():
            recovered = engine.recover(bank)
            return ",".join(name for name in LISTS if getattr(recovered, name)) or "nothing"

        run = {
            "pay": lambda: order.pay(bank).kind,
            "pay-both": lambda: order.pay(bank, [other]).kind,
            "abandon": lambda: order.abandon(bank).kind,
            "resume": lambda: engine.resume("b", "p1", bank).kind,
            "refund": lambda: order.refund(bank).state,
            "release": lambda: order.release().state,
            "recover": recover,
        }[method.removeprefix("old-")]

        with self.assertLogs("rowlock", "ERROR") if "next(failure)" in calls else nullcontext():
            if outcome == "TypeError":
                self.assertRaises(TypeError, run)
            else:
                self.assertEqual((result_of(run), script.calls), (outcome, list(calls)))
        self.assertEqual(script.calls, list(calls))

    def order(self, *answers):
        self.served = self.server(["held", *answers], 0)
        return self.served.engine.order("ann", "b")

    def test_outcome_has_its_url_and_its_orders(self):
        order = self.order(step("action"), step("sold-both"), step("moved"), step("declined"))
        action, sold, moved, declined = (order.pay(self.bank()) for _ in range(4))

        self.assertEqual((action.url, action.others), ("https://bank.example/p1", []))
        self.assertEqual(
            [(it.id, it.state) for it in (sold.order, *sold.others)], [("b", "confirmed"), ("c", "confirmed")]
        )
        self.assertEqual((moved.order.moved_to, sold.order.moved_to), ("m", None))
        self.assertEqual(declined.order.attempt.decline_reason, "no_funds")

    def test_cancelled_event_and_moved_order_are_causes_of_released_kinds(self):
        order = self.order(step("cancelled"), step("moved"), step("sold"))
        outcomes = [(paid.kind, paid.cause) for paid in (order.pay(self.bank()) for _ in range(3))]
        self.assertEqual(outcomes, [("open", "cancelled"), ("sold", "moved"), ("sold", None)])

    def test_each_request_has_a_new_key(self):
        order = self.order("422/amount-mismatch", step("charge"), step("sold"))
        bank = self.bank(charge=lambda _: Status("charged"))
        self.assertRaises(Refused, order.pay, bank)
        order.pay(bank)
        self.assertEqual(len({headers["idempotency-key"] for headers in self.served.headers[1:]}), 3)

    def test_decline_reason_is_made_acceptable(self):
        for reason, sent in [("ü" * 200, {"reason": "ü" * 127}), (" ", {}), (None, {})]:
            bank = self.bank(charge=lambda _, reason=reason: Status("declined", reason=reason))
            self.order(step("charge"), step("declined")).pay(bank)
            self.assertEqual(json.loads(self.served.bodies[2])["result"], {"status": {"kind": "declined", **sent}})

    def test_checkout_without_an_end_stops(self):
        server = self.server(lambda request: "held" if request.method == "GET" else step("status"))
        order = server.engine.order("ann", "b")
        with patch("rowlock._async.checkout.STEPS_MAX", 5), patch("rowlock._blocking.checkout.STEPS_MAX", 5):
            paid = order.pay(self.bank(status=lambda _: Status("created")))
        self.assertEqual((paid.kind, len(server.urls)), ("open", 7))

    def test_unfinished_has_the_providers_error_as_its_cause(self):
        error = OSError("the bank is down")
        engine = self.server([step("describe"), step("unfinished")]).engine
        with self.assertRaises(Unfinished) as caught:
            engine.resume("b", "p1", self.bank(describe_payment=Mock(side_effect=error)))
        self.assertIs(caught.exception.__cause__, error)

    def test_outage_in_the_middle_of_resume_is_a_doubt_that_resolves_to_the_outcome(self):
        engine = self.server([step("describe"), "refused", "refused", step("describe"), step("sold")], 0).engine
        with self.assertRaises(InDoubt) as doubt:
            engine.resume("b", "p1", self.bank(describe_payment=lambda _: None))
        self.assertRaises(InDoubt, doubt.exception.pending.resolve, 0)
        self.assertEqual(doubt.exception.pending.resolve(0).kind, "sold")

    def test_order_id_of_a_buyer_stays_one_segment(self):
        server = self.server(["404/booking-not-found"])
        self.assertRaises(Refused, server.engine.resume, "../x?y", "p1", self.bank(describe_payment=lambda _: None))
        self.assertEqual(server.urls, ["/bookings/..%2Fx%3Fy/checkout"])

    def test_mock_of_an_old_provider_is_not_asked_to_describe(self):
        bank = Mock()
        bank.name = "bank"
        self.order(step("sold")).pay(bank)
        self.assertNotIn("canDescribe", json.loads(self.served.bodies[1]))

    def test_recovery_returns_the_orders_of_all_dates(self):
        recovered = self.server(["ours", "none", step("sold-both")]).engine.recover(self.bank())
        self.assertEqual(recovered.sold, ["b", "c"])
        self.assertEqual({id: it.state for id, it in recovered.orders.items()}, {"b": "confirmed", "c": "confirmed"})

        # The asynchronous engine's result is wrapped.
        recovered = getattr(recovered, "target", recovered)
        lists = {"sold": ["b", "c"], "failed": [], "refunded": [], "open": []}
        self.assertEqual((vars(recovered), dataclasses.asdict(recovered)), (lists, lists))
        self.assertEqual(pickle.loads(pickle.dumps(recovered)), recovered)

    def test_recovery_goes_on_after_an_order_that_fails(self):
        serve = recovery_server("xy")
        engine = self.server(lambda it: "reset" if "/x/" in it.url.path else serve(it), 0).engine
        recovered = engine.recover(self.bank(status=lambda _: Status("charged")))
        self.assertEqual((recovered.open, recovered.sold, list(recovered.orders)), (["x"], ["y"], ["y"]))


class AsyncCheckoutsWithBlockingProvider(Checkouts):
    server = AsyncServer


class AsyncCheckouts(Checkouts):
    server = AsyncServer

    def bank(self, **methods):
        def asynchronous(method):
            async def call(argument):
                return method(argument)

            return call

        return super().bank(**{name: asynchronous(method) for name, method in methods.items()})


class BlockingEngine(TestCase):
    def test_asynchronous_provider_is_a_mistake_before_any_request(self):
        async def method(_):
            return "p1"

        server = Server(["sold"])
        engine, order = server.engine, server.engine.order("ann", "b")
        calls = [order.pay, order.abandon, order.refund, engine.recover]
        calls += [lambda it: engine.resume("b", "p1", it), lambda it: order.refund_seats(it, Key.of("1"), order.seats)]

        for name in (*METHODS, "describe_payment"):
            for call in calls:
                self.assertRaisesRegex(TypeError, "AsyncEngine", call, SimpleNamespace(name="bank", **{name: method}))
        self.assertEqual(len(server.urls), 1)

    def test_recovery_stays_on_the_calling_thread(self):
        threads = set()
        bank = SimpleNamespace(name="bank", status=lambda _: threads.add(threading.get_ident()) or Status("charged"))
        self.assertEqual(Server(recovery_server("xyz")).engine.recover(bank), Recovered(["x", "y", "z"], [], [], []))
        self.assertEqual(threads, {threading.get_ident()})

    def test_recovery_with_threads_works_on_several_orders_at_once(self):
        all_three = threading.Barrier(3, timeout=30)
        bank = SimpleNamespace(name="bank", status=lambda _: (all_three.wait(), Status("charged"))[1])
        engine = Server(recovery_server("xyz")).engine
        self.assertCountEqual(engine.recover(bank, threads=3).sold, "xyz")
        self.assertRaisesRegex(ValueError, "threads", engine.recover, bank, threads=0)
