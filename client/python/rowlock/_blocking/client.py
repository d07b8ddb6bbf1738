# Generated from _async/client.py by scripts/libraries/unasync.py: don't edit.
"""Requests with retries, pages and server-sent events."""

import json
import re
import ssl
import uuid
from collections import deque
from collections.abc import Callable, Generator, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from typing import Protocol, TypeVar

import httpx

from .._errors import ConnectError, InDoubt, NotDone, Pending, Refused, log
from .._requests import Failure, Json, Key, Method, Query, is_problem
from .viewers import Viewers

TRY_SECONDS_MIN = 1
TRY_SECONDS_MAX = 300
# The server sends a keep-alive every 15 seconds.
SILENCE_SECONDS_MAX = 45
DOUBTS_MAX = 1_000
# Half of the connections that httpx allows by default.
SHARED_STREAMS_WARNING = 50

T = TypeVar("T")


class Clock(Protocol):
    """The time that retries and pauses use. Tests can replace it."""

    def monotonic(self) -> float: ...
    def sleep(self, seconds: float, /) -> None: ...


def unchanged(answer: Json) -> Json:
    return answer


@dataclass(frozen=True)
class Client:
    """Calls any JSON route of the HTTP API. Paths are relative to `/api/v1`."""

    _url: str
    _api_key: str = field(repr=False)
    _timeout: float
    _http: httpx.Client
    _clock: Clock
    # Keys of the latest calls that ended in doubt, so that a repeat during the outage does not report `NotDone`.
    _doubts: deque[str] = field(default_factory=lambda: deque(maxlen=DOUBTS_MAX), repr=False)
    # Without a pool of their own, streams use `_http`.
    _stream_http: httpx.Client | None = None
    _open_streams: set[httpx.Request] = field(default_factory=set, repr=False)
    _viewers: Viewers = field(default_factory=Viewers, repr=False)

    def __post_init__(self) -> None:
        if not re.fullmatch(r"https?://[^/?#@]+[^?#@]*", self._url):
            raise ValueError("the URL must look like https://tickets.example")
        if not re.fullmatch(r"[!-~]+", self._api_key or ""):
            raise ValueError("the API key is empty, or has a space or a line break")
        if not self._timeout >= 0:
            raise ValueError("the timeout must be a number, and not negative")

    def request(
        self, method: Method, path: str, *, body: object = None, query: Query = None, key: Key | None = None
    ) -> Json:
        """Sends a request until it succeeds, is refused or times out, and returns the answer's JSON.

        Without `key`, a change gets a random one, which covers only this call's retries. Raises `Refused`, `NotDone`
        or `ConnectError`; for a change also `InDoubt`.
        """
        return self._call(self._build(method, path, body, key, query), unchanged)

    def pages(self, path: str, field: str, query: Query = None) -> Iterator[Json]:
        """Yields the items in `field` of all pages of a list, and reads each page when it is needed."""
        while True:
            page = self.request("GET", path, query=query)
            yield from page[field]
            if not page.get("nextCursor"):
                return
            # `page` and `after` only say where to begin, and the server refuses them beside a cursor.
            query = {**(query or {}), "page": None, "after": None, "cursor": page["nextCursor"]}

    def _build(
        self, method: Method, path: str, body: object = None, key: Key | None = None, query: Query = None
    ) -> httpx.Request:
        if not isinstance(key, Key | None):
            raise TypeError("make the key with Key.of(text)")
        if not path.startswith("/"):
            raise ValueError("the path must begin with a slash")
        headers = {"authorization": f"Bearer {self._api_key}", "accept": "application/json"}
        if method != "GET":
            headers["idempotency-key"] = key.value if key else uuid.uuid4().hex
        url = httpx.URL(f"{self._url.rstrip('/').removesuffix('/api/v1')}/api/v1{path}")
        # httpx would replace a query that is part of the path, so later pages would lose their filters.
        params = {name: value for name, value in {**url.params, **(query or {})}.items() if value is not None}
        return self._http.build_request(method, url, json=body, params=params or None, headers=headers)

    def _call(
        self,
        request: httpx.Request,
        finish: Callable[[Json], T],
        is_in_doubt: bool = False,
        limit: float | None = None,
    ) -> T:
        """Passes the answer to `finish`, also if it only comes when a doubt is resolved."""
        limit = self._timeout if limit is None else limit
        deadline, tries = self._clock.monotonic() + limit, 0
        while True:
            # A connection that hangs leaves time for another try.
            seconds = max(min(deadline - self._clock.monotonic(), limit / 2, TRY_SECONDS_MAX), TRY_SECONDS_MIN)
            result = self._try(request, seconds)
            if not isinstance(result, Failure):
                return finish(result)

            cause, key = result.cause, request.headers.get("idempotency-key")
            is_in_doubt |= key is not None and (result.may_have_run or key in self._doubts)
            if isinstance(cause, Refused):
                # The server checks the API key first, so such a refusal says nothing about earlier tries.
                is_denied = cause.problem.get("status") == 401 or cause.code == "not-allowed"
                if not (is_denied and is_in_doubt):
                    raise cause
            pause = result.pause(tries)
            if result.is_permanent or self._clock.monotonic() + pause > deadline:
                message = f"{request.method} {request.url.copy_with(query=None)}: {result.message}"
                if is_in_doubt:
                    if key and key not in self._doubts:
                        self._doubts.append(key)
                    raise InDoubt(message, Pending(lambda limit: self._call(request, finish, True, limit))) from cause
                raise (ConnectError if result.is_permanent else NotDone)(message) from cause
            self._clock.sleep(pause)
            tries += 1

    def _try(self, request: httpx.Request, seconds: float) -> Json | Failure:
        end, body = self._clock.monotonic() + seconds, bytearray()
        try:
            with self._open(self._http, request, seconds) as response:
                for chunk in response.iter_bytes():
                    # The timeout of httpx applies to each read, not to their sum.
                    if self._clock.monotonic() > end:
                        return Failure("the answer took too long")
                    body += chunk
                return None if response.status_code == 204 else json.loads(body)
        except Failure as failure:
            return failure

    def _stream(self, path: str) -> Generator[Json | None, None, None]:
        """Yields the data of server-sent events, and after a break resumes behind the last whole one.

        Yields `None` for each keep-alive, and for each try during an outage.
        """
        request, tries = self._build("GET", path), 0
        request.headers["accept"] = "text/event-stream"
        while True:
            try:
                with self._open_stream(request) as response:
                    rest = ""
                    for text in response.iter_text():
                        *events, rest = re.split(r"\r?\n\r?\n", rest + text)
                        for event in events:
                            if data := re.findall(r"(?m)^data:(.*)", event):
                                yield json.loads("\n".join(data))
                                request.headers["last-event-id"] = "".join(re.findall(r"(?m)^id: ?(\S*)", event))
                                tries = 0
                            else:
                                yield None
                raise Failure("the stream has ended")
            except Failure as failure:
                if isinstance(failure.cause, Refused):
                    raise failure.cause from None
                if failure.is_permanent:
                    raise ConnectError(f"GET {request.url}: {failure.message}") from failure.cause
                pause = failure.pause(tries)

            self._clock.sleep(pause)
            tries += 1
            yield None

    @contextmanager
    def _open_stream(self, request: httpx.Request) -> Iterator[httpx.Response]:
        http = self._stream_http or self._http
        self._open_streams.add(request)
        if http is self._http and len(self._open_streams) == SHARED_STREAMS_WARNING:
            log.warning(
                "%s streams use connections of `http` that sales need; pass `stream_http`", SHARED_STREAMS_WARNING
            )

        try:
            with self._open(http, request, SILENCE_SECONDS_MAX) as response:
                yield response
        finally:
            self._open_streams.discard(request)

    @contextmanager
    def _open(self, http: httpx.Client, request: httpx.Request, seconds: float) -> Iterator[httpx.Response]:
        request.extensions["timeout"] = httpx.Timeout(seconds).as_dict()
        try:
            # Following a redirect would turn a POST into a GET.
            with closing(http.send(request, stream=True, follow_redirects=False)) as response:
                is_expected = response.headers.get("content-type", "").startswith(request.headers["accept"])
                if not (response.is_success and (is_expected or response.status_code == 204)):
                    if is_problem(response):
                        response.read()
                    raise Failure.of_response(response)
                yield response
        except (httpx.RequestError, ssl.SSLError, ValueError) as error:
            raise Failure.of_error(error) from error
