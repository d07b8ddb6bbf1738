import re
import socket
import threading
from unittest import TestCase

import httpx
from rowlock import Engine, InDoubt, Key, NotDone, Refused
from support import EVENT, Server, cases, result_of


@cases("retries.txt")
class Retries(TestCase):
    def check(self, script, outcome):
        method, *tries = script.split()
        server = Server([*tries])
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
        self.assertRaises(NotDone, Server(["429+Fri, 01 Jan 2100 00:00:00 GMT", "ok"]).engine.event, "e")

    def test_doubt_lasts_through_repeats_until_it_is_resolved(self):
        event = Server([EVENT, "reset", "refused", "refused", "refused", "held"], 0).engine.event("e")
        with self.assertRaises(InDoubt) as doubt:
            event.hold("ann", Key.of("1")).best(1).send()
        self.assertRaises(InDoubt, event.hold("ann", Key.of("1")).best(1).send)
        self.assertRaises(NotDone, event.hold("ann", Key.of("2")).best(1).send)
        self.assertRaises(InDoubt, doubt.exception.pending.resolve, 0)
        self.assertEqual(doubt.exception.pending.resolve(0).state, "held")

    def test_answer_that_trickles_ends_at_the_deadline(self):
        server = Server(lambda _: httpx.Response(200, content=body, headers={"content-type": "application/json"}))
        body = (server.sleep(1) or b" " for _ in range(100))
        self.assertRaises(NotDone, server.engine.event, "e")
        self.assertLess(server.monotonic(), 33)

    def test_real_network_errors_are_told_apart(self):
        def post(scheme):
            engine = Engine(f"{scheme}://127.0.0.1:{port}", "k", http=http).with_timeout(0)
            return result_of(lambda: engine.client.request("POST", "/x"))

        def answer_twice():
            for _ in range(2):
                with listener.accept()[0] as connection:
                    connection.recv(65536)
                    connection.sendall(b"HTTP/1.1 200")

        http = self.enterContext(httpx.Client(trust_env=False))
        with socket.create_server(("127.0.0.1", 0)) as listener:
            port = listener.getsockname()[1]
            threading.Thread(target=answer_twice, daemon=True).start()
            self.assertEqual([post("http"), post("https")], ["InDoubt", "ConnectError"])
        self.assertEqual(post("http"), "NotDone")

    def test_mistakes_fail_before_any_request(self):
        engine = Server([]).engine
        self.assertRaisesRegex(ValueError, "URL", Engine, "127.0.0.1:8080", "k")
        for key in (None, "k\n"):
            self.assertRaisesRegex(ValueError, "API key", Engine, "http://127.0.0.1", key)
        self.assertRaisesRegex(ValueError, "timeout", engine.with_timeout, float("nan"))
        self.assertRaisesRegex(ValueError, "empty", Key.of, "")
        self.assertRaisesRegex(TypeError, "Key.of", engine.client.request, "POST", "/x", key="text")
        self.assertRaisesRegex(ValueError, "customer", engine.order, None, "b")
        self.assertRaisesRegex(ValueError, "not an id", engine.order_by_reference, "..")

    def test_printed_order_lacks_the_api_key(self):
        self.assertNotIn("secret", repr(vars(Server(["held"]).engine.order("ann", "b"))))


SEATS = {
    "seats": [
        {"id": number, "section": "Stalls", "row": "A", "seatNumber": number, "priceMinor": 1} for number in "12"
    ],
    "areas": [{"id": "a", "name": "Pit"}],
}
STATE = 'id: 5\r\ndata: {"type":"state","revision":5,\r\ndata: "seats":"AS","areas":[]}\r\n\r\n:\n\n'
CHANGE = 'id: 6\ndata: {"type":"change","revision":6,"seats":[[0,"R"]],"areas":[{"id":"a","available":3}]}\n\n'


def byte_by_byte(text):
    return httpx.Response(200, content=map(str.encode, text), headers={"content-type": "text/event-stream"})


class Streams(TestCase):
    def test_stream_resumes_behind_the_last_whole_event(self):
        streams = [byte_by_byte(STATE + CHANGE[:30]), *["502"] * 50, byte_by_byte(CHANGE), "404/event-not-found"]
        server, seen = Server([EVENT, SEATS, *streams]), []
        with self.assertRaises(Refused):
            for it in server.engine.event("e").seats():
                seen.append((it.is_snapshot, [f"{seat.number} {state}" for seat, state in it.seats], it.areas))
        self.assertEqual(seen, [(True, ["1 available", "2 sold"], []), (False, ["1 held"], [("Pit", 3)])])
        self.assertEqual([headers["last-event-id"] for headers in server.headers[-2:]], ["5", "6"])

    def test_stream_that_is_left_closes_its_connection(self):
        response = byte_by_byte(STATE + CHANGE)
        stream = Server([EVENT, SEATS, response]).engine.event("e").seats()
        next(stream)
        stream.close()
        self.assertTrue(response.is_closed)
