"""A receiver for webhook messages."""

import base64
import contextlib
import email.message
import hashlib
import hmac
import http.server
import json
import threading
from collections.abc import Iterator
from typing import NamedTuple

from harness.ports import Ports

from compat.compare import shape

# Nothing can listen on port 0, so a stored webhook calls no program on the machine that opens the record.
NOWHERE = "http://127.0.0.1:0/nowhere"


class Message(NamedTuple):
    headers: email.message.Message
    body: bytes


def receiver_url(ports: Ports) -> str:
    return f"http://127.0.0.1:{ports.webhook}/all"


@contextlib.contextmanager
def receiver(ports: Ports) -> Iterator[list[Message]]:
    """Accepts all messages, and yields the list that they are appended to."""
    messages: list[Message] = []

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            messages.append(Message(self.headers, self.rfile.read(int(self.headers["Content-Length"]))))
            self.send_response(204)
            self.end_headers()

        def log_message(self, format: str, *args: object) -> None:
            pass

    with listening(ports, Handler):
        yield messages


@contextlib.contextmanager
def listening(ports: Ports, handler: type[http.server.BaseHTTPRequestHandler]) -> Iterator[None]:
    with http.server.ThreadingHTTPServer(("127.0.0.1", ports.webhook), handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield
        finally:
            server.shutdown()


def message_shapes(messages: list[Message]) -> dict[str, list[str]]:
    """Returns the fields of messages by their type."""
    bodies = [json.loads(message.body) for message in list(messages)]
    return {body["type"]: sorted(shape(body)) for body in bodies}


def is_signed(message: Message, secret: str) -> bool:
    headers, body = message
    signed = f"{headers['webhook-id']}.{headers['webhook-timestamp']}.".encode() + body
    digest = hmac.digest(base64.b64decode(secret.removeprefix("whsec_")), signed, hashlib.sha256)
    return "v1," + base64.b64encode(digest).decode() in headers["webhook-signature"].split()
