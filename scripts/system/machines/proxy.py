"""A load balancer and a patient client in one: sends requests to the API servers that are ready, and retries them."""

import contextlib
import http.client
import json
import random
import threading
import time
import uuid
from typing import NamedTuple

from harness.errors import Failure
from harness.timing import MINUTE
from harness.values import Json

HOST = "tickets.example"
API_PORT = 8080
# The shop's `stop-delay` must be longer than this.
CHECK_INTERVAL = 0.5
CONNECT_TIMEOUT, ANSWER_TIMEOUT, RETRY_PAUSE = 2, 30, 0.3
# A request that has no final answer after this long has failed for good.
PATIENCE = 2 * MINUTE
NO_ANSWER = 0
ORGANISERS_ADDRESS = "192.0.2.1"


class Answer(NamedTuple):
    status: int
    content: bytes
    server: str

    def json(self) -> Json:
        return json.loads(self.content)

    def __str__(self) -> str:
        return f"{self.status or 'no answer'} from {self.server}: {self.content[:300].decode(errors='replace')}"


def exchange(server: str, method: str, path: str, headers: dict[str, str], body: bytes | None = None) -> Answer:
    try:
        with contextlib.closing(http.client.HTTPConnection(server, API_PORT, timeout=CONNECT_TIMEOUT)) as connection:
            connection.connect()
            connection.sock.settimeout(ANSWER_TIMEOUT)
            connection.request(method, path, body, {"Host": HOST, "X-Forwarded-Proto": "https"} | headers)
            response = connection.getresponse()
            return Answer(response.status, response.read(), server)
    except (OSError, http.client.HTTPException) as error:
        return Answer(NO_ANSWER, repr(error).encode(), server)


class Proxy:
    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.is_ready: dict[str, bool] = {}
        # Each entry is a moment at which the last ready server stopped being ready, with its answer.
        self.outages: list[str] = []

    def watch(self, server: str) -> None:
        with self.lock:
            if server not in self.is_ready:
                self.is_ready[server] = False
                threading.Thread(target=self.check_for_ever, args=[server], daemon=True).start()

    def check_for_ever(self, server: str) -> None:
        while True:
            answer = exchange(server, "GET", "/readyz", {})
            with self.lock:
                was_ready, self.is_ready[server] = self.is_ready[server], answer.status == 200
                if was_ready and not any(self.is_ready.values()):
                    self.outages.append(f"{time.strftime('%T', time.gmtime())} {answer}")
            time.sleep(CHECK_INTERVAL)

    def ready_servers(self) -> list[str]:
        with self.lock:
            return [server for server, is_ready in self.is_ready.items() if is_ready]

    def send(
        self,
        method: str,
        path: str,
        token: str | None = None,
        body: Json = None,
        *,
        client: str = ORGANISERS_ADDRESS,
        server: str | None = None,
        retried: list[str] | None = None,
    ) -> Answer:
        """Retries as docs/build/retries.md says, and appends the answers that it retries to `retried`.

        `body` is JSON, or the bytes of a PNG file. With `server`, all attempts go to that one.
        """
        headers = {"X-Forwarded-For": client} | ({"Authorization": f"Bearer {token}"} if token else {})
        if method != "GET":
            headers["Idempotency-Key"] = str(uuid.uuid4())
        if body is not None:
            headers["Content-Type"] = "image/png" if isinstance(body, bytes) else "application/json"
        content = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()

        deadline = time.monotonic() + PATIENCE
        while True:
            if servers := [server] if server else self.ready_servers():
                # Taken in turns, one of two servers would get all holds, and the other all payments.
                answer = exchange(random.choice(servers), method, path, headers, content)
            else:
                answer = Answer(503, b"no API server is ready", "the proxy")

            is_final = answer.status not in (NO_ANSWER, 429) and answer.status < 500
            if is_final or time.monotonic() > deadline:
                return answer
            if retried is not None:
                retried.append(f"{method} {path}: {answer}")
            time.sleep(RETRY_PAUSE)

    def call(self, method: str, path: str, token: str | None = None, body: Json = None) -> Json:
        """Returns the body of an API request that must succeed."""
        return require_success(f"{method} {path}", self.send(method, f"/api/v1{path}", token, body)).json()


def require_success(request: str, answer: Answer) -> Answer:
    if answer.status not in (200, 201):
        raise Failure(f"{request}: {answer}")
    return answer
