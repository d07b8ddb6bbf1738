"""Requests, retries, pages and server-sent events. All tries of a change have the same idempotency key.

result of a try                                  may have run   next
success, or a refusal                            known          ends the call, and any doubt
no connection, 429, "unavailable" and the like   no             retry
timeout, broken answer, any other 5xx            yes            retry
bad certificate or host, a proxy's 3xx or 4xx    no             ends the call, but no doubt
the API key is refused                           no             ends the call, but no doubt
"""

import hashlib
import json
import random
import re
import socket
import ssl
import time
import uuid
from collections import deque
from collections.abc import Callable, Generator, Iterator, Mapping
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from email.utils import mktime_tz, parsedate_tz
from typing import Any, Literal, Protocol, Self, TypeVar
from urllib.parse import quote

import httpx

from ._errors import ConnectError, InDoubt, NotDone, Pending, Refused

TRY_SECONDS_MIN = 1
TRY_SECONDS_MAX = 300
PAUSE_SECONDS_MIN = 0.1
PAUSE_SECONDS_MAX = 2
# The server sends a keep-alive every 15 seconds.
SILENCE_SECONDS_MAX = 45
DOUBTS_MAX = 1_000
NOT_DONE = ("unavailable", "overloaded", "disk-low")

T = TypeVar("T")
Json = Any
Method = Literal["GET", "POST", "PUT", "PATCH", "DELETE"]
Query = Mapping[str, str | int | bool | None] | None


@dataclass(frozen=True, kw_only=True)
class Key:
    """An idempotency key. Requests under one key take effect once, also after a crash of the shop."""

    value: str

    @classmethod
    def of(cls, text: str) -> Self:
        """Makes a key from any text that names the request, such as your order number."""
        if not isinstance(text, str):
            raise TypeError('the text of a key must be a string, such as "order-88"')
        if not text:
            raise ValueError("the text of a key must not be empty")
        return cls(value=hashlib.sha256(text.encode()).hexdigest())


class Clock(Protocol):
    """The part of the module `time` that retries use. Tests can replace it."""

    def monotonic(self) -> float: ...
    def sleep(self, seconds: float, /) -> None: ...


@dataclass
class Failure(Exception):
    """The failure of one try."""

    message: str
    may_have_run: bool = True
    is_permanent: bool = False
    cause: Exception | None = None
    retry_after: float = 0

    @classmethod
    def of_error(cls, error: Exception) -> Self:
        is_unsent = isinstance(error, httpx.ConnectError | httpx.ConnectTimeout | httpx.PoolTimeout | httpx.ProxyError)
        inner: BaseException | None = error
        while inner and not isinstance(inner, OSError):
            inner = inner.__cause__ or inner.__context__
        is_bad_tls = isinstance(inner, ssl.SSLError) and inner.errno == ssl.SSL_ERROR_SSL
        is_bad_host = isinstance(inner, socket.gaierror) and inner.errno != socket.EAI_AGAIN
        return cls(str(error) or repr(error), not is_unsent, is_unsent and (is_bad_tls or is_bad_host), error)

    @classmethod
    def of_response(cls, response: httpx.Response) -> Self:
        status, kind = response.status_code, response.headers.get("content-type", "no content type")
        problem: Json = json.loads(response.read()) if "problem+json" in kind else {}
        refusal = Refused(problem) if "code" in problem else None
        message = str(refusal or f"the answer ({status}, {kind}) is not from Rowlock's API")
        if status < 500 and status not in (408, 429, 499):
            return cls(message, may_have_run=response.is_success, is_permanent=True, cause=refusal)
        after = response.headers.get("retry-after", "")
        date = parsedate_tz(after)
        seconds = float(after) if after.isdecimal() else mktime_tz(date) - time.time() if date else 0
        return cls(message, may_have_run=status != 429 and problem.get("code") not in NOT_DONE, retry_after=seconds)

    def pause(self, tries: int) -> float:
        backoff = min(PAUSE_SECONDS_MIN * 2.0 ** min(tries, 16), PAUSE_SECONDS_MAX)
        return max(self.retry_after, backoff / 2) + random.uniform(0, backoff / 2)


def segment(text: str) -> str:
    """Encodes an id or a reference for a path."""
    if text in ("", ".", ".."):
        raise ValueError(f'"{text}" is not an id or a reference')
    return quote(text, safe="")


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
        return self._call(self._build(method, path, body, key, query), lambda answer: answer)

    def pages(self, path: str, field: str, query: Query = None) -> Iterator[Json]:
        """Yields the items in `field` of all pages of a list, and reads each page when it is needed."""
        while True:
            page = self.request("GET", path, query=query)
            yield from page[field]
            if not page.get("nextCursor"):
                return
            query = {**(query or {}), "cursor": page["nextCursor"]}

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
        params = {name: value for name, value in (query or {}).items() if value is not None}
        url = f"{self._url.rstrip('/').removesuffix('/api/v1')}/api/v1{path}"
        return self._http.build_request(method, url, json=body, params=params or None, headers=headers)

    def _call(
        self, request: httpx.Request, finish: Callable[[Json], T], is_in_doubt: bool = False, limit: float | None = None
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
            with self._open(request, seconds) as response:
                for chunk in response.iter_bytes():
                    # The timeout of httpx applies to each read, not to their sum.
                    if self._clock.monotonic() > end:
                        return Failure("the answer took too long")
                    body += chunk
                return None if response.status_code == 204 else json.loads(body)
        except Failure as failure:
            return failure

    def _stream(self, path: str) -> Generator[Json, None, None]:
        """Yields the data of server-sent events, and after a break resumes behind the last whole one."""
        request, tries = self._build("GET", path), 0
        request.headers["accept"] = "text/event-stream"
        while True:
            try:
                with self._open(request, SILENCE_SECONDS_MAX) as response:
                    rest = ""
                    for text in response.iter_text():
                        *events, rest = re.split(r"\r?\n\r?\n", rest + text)
                        for event in events:
                            if data := re.findall(r"(?m)^data:(.*)", event):
                                yield json.loads("\n".join(data))
                                request.headers["last-event-id"] = "".join(re.findall(r"(?m)^id: ?(\S*)", event))
                                tries = 0
                raise Failure("the stream has ended")
            except Failure as failure:
                if isinstance(failure.cause, Refused):
                    raise failure.cause from None
                if failure.is_permanent:
                    raise ConnectError(f"GET {request.url}: {failure.message}") from failure.cause
                self._clock.sleep(failure.pause(tries))
                tries += 1

    @contextmanager
    def _open(self, request: httpx.Request, seconds: float) -> Iterator[httpx.Response]:
        request.extensions["timeout"] = httpx.Timeout(seconds).as_dict()
        try:
            # Following a redirect would turn a POST into a GET.
            with closing(self._http.send(request, stream=True, follow_redirects=False)) as response:
                is_expected = response.headers.get("content-type", "").startswith(request.headers["accept"])
                if not (response.is_success and (is_expected or response.status_code == 204)):
                    raise Failure.of_response(response)
                yield response
        except (httpx.RequestError, ssl.SSLError, ValueError) as error:
            raise Failure.of_error(error) from error
