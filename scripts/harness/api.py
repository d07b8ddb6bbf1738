"""A client of the HTTP API."""

import contextlib
import csv
import http.client
import io
import json
import re
import time
import uuid
from typing import NamedTuple

from harness.errors import Failure
from harness.playground import Playground
from harness.timing import TIMEOUT
from harness.values import Json, JsonObject


class Answer(NamedTuple):
    status: int
    body: Json
    headers: http.client.HTTPMessage


def exchange(
    port: int, method: str, path: str, headers: dict[str, str] | None = None, body: bytes | None = None
) -> tuple[int, bytes, http.client.HTTPMessage]:
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=TIMEOUT)) as connection:
        connection.request(method, path, body, headers or {})
        answer = connection.getresponse()
        return answer.status, answer.read(), answer.headers


def decode(content: bytes, media_type: str) -> Json:
    """Returns the part of a body that is compared. For images, pages and PDF it is the media type: looks may change."""
    if "json" in media_type:
        # Addresses of pictures have the server's port, which differs between runs.
        return json.loads(re.sub(rb":\d+/pictures/", b"/pictures/", content))
    if media_type == "text/csv":
        return list(csv.DictReader(io.StringIO(content.decode("utf-8-sig"))))
    if media_type == "text/calendar":
        return dict(re.findall(r"^(UID|DTSTART|DTEND|SUMMARY|STATUS):(.*?)\r?$", content.decode(), re.M))
    return {"mediaType": media_type} if content else None


class Api:
    """Callers have names. Each is an account, a role and subject for `rowctl token`, or a secret."""

    def __init__(self, playground: Playground, callers: dict[str, JsonObject]) -> None:
        self.playground = playground
        self.callers = callers
        self.bearers: dict[str, str] = {}

    def bearer(self, who: str) -> str:
        if who not in self.bearers:
            self.bearers[who] = self.sign_in(self.callers[who])
        return self.bearers[who]

    def sign_in(self, caller: JsonObject) -> str:
        if "password" in caller:
            return str(self.post("/auth/login", None, credentials(caller))["accessToken"])
        return caller.get("secret") or self.playground.token(caller["role"], caller["subject"])

    def ask(
        self,
        method: str,
        path: str,
        who: str | None = None,
        body: Json = None,
        key: str | None = None,
        headers: dict[str, str] | None = None,
    ) -> Answer:
        """Sends a request with a body of JSON or bytes, and retries it while the cluster is unavailable."""
        headers = (headers or {}) | ({"Authorization": f"Bearer {self.bearer(who)}"} if who else {})
        if method != "GET":
            headers["Idempotency-Key"] = key or str(uuid.uuid4())
        if body is not None:
            headers.setdefault("Content-Type", "application/json")
        # Servers compare repeated requests by their bytes.
        content = body if body is None or isinstance(body, bytes) else json.dumps(body, sort_keys=True).encode()
        deadline = time.monotonic() + TIMEOUT
        while True:
            status, answer, received = exchange(self.playground.ports.http, method, "/api/v1" + path, headers, content)
            if status not in (503, 504) or time.monotonic() > deadline:
                return Answer(status, decode(answer, received.get_content_type()), received)
            time.sleep(0.3)

    def accepted(
        self, method: str, path: str, who: str | None, body: Json = None, headers: dict[str, str] | None = None
    ) -> Answer:
        """Returns an answer that must be a success."""
        answer = self.ask(method, path, who, body, headers=headers)
        if answer.status >= 300:
            raise Failure(f"{method} {path} by {who or 'anybody'}: {answer.status} {json.dumps(answer.body)[:500]}")
        if answer.headers["Rowlock-Ignored-Fields"]:
            raise Failure(f"{method} {path} ignores {answer.headers['Rowlock-Ignored-Fields']}")
        return answer

    def get(self, path: str, who: str | None = None) -> Json:
        return self.accepted("GET", path, who).body

    def post(self, path: str, who: str | None, body: Json = None) -> Json:
        return self.accepted("POST", path, who, body).body

    def put(self, path: str, who: str, body: Json) -> Json:
        return self.accepted("PUT", path, who, body).body

    def patch(self, path: str, who: str, body: Json) -> Json:
        return self.accepted("PATCH", path, who, body).body

    def delete(self, path: str, who: str, body: Json = None) -> Json:
        return self.accepted("DELETE", path, who, body).body

    def free_seats(self, event: str, count: int, section: str = "Stalls") -> list[str]:
        seats = self.get(f"/events/{event}/seats?status=AVAILABLE&section={section}&maxAge=0")["seats"]
        return [seat["id"] for seat in seats[:count]]

    def hold(self, event: str, who: str | None, count: int = 2, **more: Json) -> Json:
        return self.post("/bookings", who, {"eventId": event, "seatIds": self.free_seats(event, count)} | more)

    def pay(self, booking: JsonObject, who: str, card: str = "pm_card_visa") -> Json:
        return self.post(at(booking, "/payment"), who, payment(booking, card))

    def buy(self, event: str, who: str, count: int = 2) -> Json:
        return self.pay(self.hold(event, who, count), who)


def credentials(account: JsonObject) -> JsonObject:
    return {"email": account["email"], "password": account["password"]}


def payment(booking: JsonObject, card: str = "pm_card_visa") -> JsonObject:
    return {"paymentMethodId": card, "amount": booking["totalAmount"]}


def at(booking: JsonObject, rest: str = "") -> str:
    """Returns the path of a booking, or of something below it."""
    return f"/bookings/{booking['bookingId']}{rest}"
