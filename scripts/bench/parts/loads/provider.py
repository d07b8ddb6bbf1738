"""A payment provider outside the API server, whose own sandbox would keep every payment in that server's memory.

It has the part of Stripe's API that a successful card payment uses.
"""

import contextlib
import json
import threading
import time
from collections.abc import Iterator
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlsplit

from harness.api import Api
from harness.playground import Playground
from harness.timing import wait_for
from harness.values import JsonObject

from parts.loads.servers import restarted

STATUS_AFTER = {"confirm": "requires_capture", "capture": "succeeded", "cancel": "canceled"}
# Payments a second. The default is Stripe's own limit, which is below the rate of the load.
QUOTA = 1000


def number_of(intent_id: str) -> int:
    return int(intent_id.removeprefix("pi_"))


class Ledger:
    def __init__(self) -> None:
        self.lock = threading.Lock()
        # As text, they don't lengthen the pauses of Python's garbage collector, which would count as latency.
        self.intents: list[str] = []
        self.by_key: dict[str, int] = {}

    def answer(self, method: str, path: str, fields: dict[str, str], key: str) -> JsonObject | None:
        with self.lock:
            match method, path.split("/")[2:]:
                case "POST", ["payment_intents"]:
                    return self.create(fields, key)
                case "POST", ["payment_intents", intent_id, action] if action in STATUS_AFTER:
                    return self.set_status(number_of(intent_id), STATUS_AFTER[action])
                case "GET", ["payment_intents", intent_id]:
                    return self.get(number_of(intent_id))
                case "GET", ["payment_intents"]:
                    return self.page(fields)
                case "GET", ["refunds"]:
                    return {"data": [], "has_more": False}
        return None

    def get(self, number: int) -> JsonObject:
        return dict(json.loads(self.intents[number]))

    def create(self, fields: dict[str, str], key: str) -> JsonObject:
        if key not in self.by_key:
            self.by_key[key] = len(self.intents)
            metadata = {name: value for name, value in fields.items() if name.startswith("metadata[")}
            intent = {
                "id": f"pi_{self.by_key[key]}",
                "status": "requires_confirmation",
                "created": int(time.time()),
                "amount": int(fields["amount"]),
                "currency": fields["currency"],
                "metadata": {name.removeprefix("metadata[").rstrip("]"): value for name, value in metadata.items()},
            }
            self.intents.append(json.dumps(intent))
        return self.get(self.by_key[key])

    def set_status(self, number: int, status: str) -> JsonObject:
        intent = self.get(number) | {"status": status}
        self.intents[number] = json.dumps(intent)
        return intent

    def page(self, query: dict[str, str]) -> JsonObject:
        """Lists intents, newest first."""
        end = number_of(query["starting_after"]) if "starting_after" in query else len(self.intents)
        limit, since = int(query["limit"]), int(query["created[gte]"])

        candidates = map(self.get, reversed(range(max(0, end - limit - 1), end)))
        recent = [intent for intent in candidates if intent["created"] >= since]
        return {"data": recent[:limit], "has_more": len(recent) > limit}


class Handler(BaseHTTPRequestHandler):
    server: "Server"
    protocol_version = "HTTP/1.1"
    # The buffer puts head and body into one packet, so that no delayed acknowledgement comes between them.
    wbufsize = -1

    def do_POST(self) -> None:
        self.respond(self.rfile.read(int(self.headers.get("Content-Length", 0))).decode())

    def do_GET(self) -> None:
        self.respond(urlsplit(self.path).query)

    def respond(self, form: str) -> None:
        key = self.headers.get("Idempotency-Key", "")
        answer = self.server.ledger.answer(self.command, urlsplit(self.path).path, dict(parse_qsl(form)), key)
        if answer is None:
            self.send_error(HTTPStatus.NOT_IMPLEMENTED)
            return

        body = json.dumps(answer).encode()
        self.send_response_only(HTTPStatus.OK)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


class Server(ThreadingHTTPServer):
    request_queue_size = 1024

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.ledger = Ledger()


@contextlib.contextmanager
def serving() -> Iterator[str]:
    """Runs the provider, and yields its URL."""
    with Server() as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


@contextlib.contextmanager
def used_by(playground: Playground, variables: dict[str, str]) -> Iterator[None]:
    """Restarts a playground's API server with this provider. A playground itself offers only the sandbox."""
    key_file = playground.folder / "provider.key"
    key_file.write_text("sk_test_benchmark")

    with serving() as url:
        flags = {"--payment": "stripe", "--stripe-url": url, "--stripe-key-file": key_file, "--payment-quota": QUOTA}
        with restarted(playground, "api", flags, variables):
            wait_for("the API server", lambda: is_answering(playground))
            yield


def is_answering(playground: Playground) -> bool:
    with contextlib.suppress(OSError):
        return Api(playground, {}).ask("GET", "/events/search").status == HTTPStatus.OK
    return False
