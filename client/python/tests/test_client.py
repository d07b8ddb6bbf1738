import re
import socket
import threading
from unittest import TestCase

import httpx
from rowlock import Engine, InDoubt, Key, NotDone
from support import EVENT, AsyncServer, Chunks, Server, cases, result_of


@cases("retries.txt")
class Retries(TestCase):
    server = Server

    def check(self, script, outcome):
        method, *tries = script.split()
        server = self.server([*tries])
        self.assertEqual(result_of(lambda: server.engine.client.request(method, "/x")), outcome)
        if script.endswith("*"):
            self.assertTrue(28 <= server.monotonic() <= 30 and len(server.headers) < 40)
        else:
            self.assertEqual((len(server.headers), len(server.pauses)), (len(tries), len(tries) - 1))
        for pause, answer in zip(server.pauses, tries, strict=False):
            self.assertGreaterEqual(pause, int(after[1]) if (after := re.search(r"\+(\d+)", answer)) else 0.05)
        keys = {headers.get("idempotency-key") for headers in server.headers}
        self.assertEqual((len(keys), None in keys), (1, method == "GET"))

    def test_retry_after_as_a_date_is_respected(self):
        self.assertRaises(NotDone, self.server(["429+Fri, 01 Jan 2100 00:00:00 GMT", "ok"]).engine.event, "e")

    def test_doubt_lasts_through_repeats_until_it_is_resolved(self):
        event = self.server([EVENT, "reset", "refused", "refused", "refused", "held"], 0).engine.event("e")
        with self.assertRaises(InDoubt) as doubt:
            event.hold("ann", Key.of("1")).best(1).send()
        self.assertRaises(InDoubt, event.hold("ann", Key.of("1")).best(1).send)
        self.assertRaises(NotDone, event.hold("ann", Key.of("2")).best(1).send)
        self.assertRaises(InDoubt, doubt.exception.pending.resolve, 0)
        self.assertEqual(doubt.exception.pending.resolve(0).state, "held")

    def test_answer_that_trickles_ends_at_the_deadline(self):
        server = self.server(
            lambda _: httpx.Response(200, stream=Chunks(body), headers={"content-type": "application/json"})
        )
        body = (server.sleep(1) or b" " for _ in range(100))
        self.assertRaises(NotDone, server.engine.event, "e")
        self.assertLess(server.monotonic(), 33)

    def test_real_network_errors_are_told_apart(self):
        def post(scheme):
            engine = self.server([]).connect(None, 30, f"{scheme}://127.0.0.1:{port}").with_timeout(0)
            return result_of(lambda: engine.client.request("POST", "/x"))

        def answer_twice():
            for _ in range(2):
                with listener.accept()[0] as connection:
                    connection.recv(65536)
                    connection.sendall(b"HTTP/1.1 200")

        with socket.create_server(("127.0.0.1", 0)) as listener:
            port = listener.getsockname()[1]
            threading.Thread(target=answer_twice, daemon=True).start()
            self.assertEqual([post("http"), post("https")], ["InDoubt", "ConnectError"])
        self.assertEqual(post("http"), "NotDone")

    def test_mistakes_fail_before_any_request(self):
        engine = self.server([]).engine
        self.assertRaisesRegex(ValueError, "URL", Engine, "127.0.0.1:8080", "k")
        for key in (None, "k\n"):
            self.assertRaisesRegex(ValueError, "API key", Engine, "http://127.0.0.1", key)
        self.assertRaisesRegex(ValueError, "timeout", engine.with_timeout, float("nan"))
        self.assertRaisesRegex(ValueError, "empty", Key.of, "")
        self.assertRaisesRegex(TypeError, "Key.of", engine.client.request, "POST", "/x", key="text")
        self.assertRaisesRegex(ValueError, "customer", engine.order, None, "b")
        self.assertRaisesRegex(ValueError, "not an id", engine.order_by_reference, "..")

    def test_printed_order_lacks_the_api_key(self):
        order = self.server(["held"]).engine.order("ann", "b")
        self.assertNotIn("secret", repr(vars(getattr(order, "target", order))))

    def test_pages_are_read_when_they_are_needed(self):
        server = self.server([{"items": [1, 2], "nextCursor": "c"}, {"items": [3]}])
        items = server.engine.client.pages("/x", "items")
        self.assertEqual(([next(items), next(items)], server.urls), ([1, 2], ["/x"]))
        self.assertEqual((list(items), server.urls), ([3], ["/x", "/x?cursor=c"]))

    def test_later_pages_keep_the_filters_and_drop_the_start(self):
        for path, query in (("/x", {"q": "a", "page": 2}), ("/x?q=a&after=7", None)):
            server = self.server([{"items": [1], "nextCursor": "c"}, {"items": [2]}])
            self.assertEqual(list(server.engine.client.pages(path, "items", query)), [1, 2])
            self.assertEqual(server.urls[1], "/x?q=a&cursor=c")


class AsyncRetries(Retries):
    server = AsyncServer
