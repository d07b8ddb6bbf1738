"""A scripted server and clock, and the cases that the TypeScript library passes too."""

import json
import re
import socket
import ssl
from pathlib import Path

import httpx
from rowlock import Engine, RowlockError

SHARED = Path(__file__).parents[2] / "tests/libraries"
ANSWERS = json.loads((SHARED / "answers.json").read_text())
EVENT = {"id": "e", "name": "Hamlet", "date": "2030-01-01T00:00:00Z", "currency": "EUR", "status": "DRAFT"}
ERRORS = {
    "refused": ConnectionRefusedError(),
    "certificate": ssl.SSLCertVerificationError(ssl.SSL_ERROR_SSL, "expired"),
    "host": socket.gaierror(socket.EAI_NONAME, "unknown"),
}


def cases(file):
    """Gives a class a test for each case, which calls its `check` with the script and the outcome."""

    def add(tests):
        for line in re.findall(r"(?m)^\w.*", (SHARED / file).read_text().replace("\n  ", " ")):
            name, *case = re.fullmatch(r"(\w+): (.*) => (\w+)", line).groups()
            setattr(tests, f"test_{name}", lambda self, case=case: self.check(*case))
        return tests

    return add


def result_of(call):
    try:
        return call()
    except RowlockError as error:
        return type(error).__name__


def respond(answer):
    if not isinstance(answer, str) or answer == "ok":
        return answer if isinstance(answer, httpx.Response) else httpx.Response(200, json=answer)
    if answer in ERRORS:
        raise httpx.ConnectError(answer) from ERRORS[answer]
    if answer == "reset":
        raise httpx.ReadError(answer)
    if answer in ANSWERS:
        return httpx.Response(200, json=ANSWERS["held"] | ANSWERS[answer])
    if answer == "cut":
        return httpx.Response(200, content='{"booking', headers={"content-type": "application/json"})
    status, code, after = re.fullmatch(r"(\d+)(?:/([\w-]+))?(?:\+(.+))?", answer).groups()
    headers = {"content-type": "application/problem+json" if code else "text/html", "retry-after": after or "0"}
    problem = {"status": int(status), "code": code, "detail": "why", "seats": [{"row": "A"}]}
    return httpx.Response(int(status), headers=headers, content=json.dumps(problem) if code else "<h1>Proxy</h1>")


class Server:
    """`script` is a list of answers, or a function from a request to its answer."""

    def __init__(self, script, timeout=30):
        self.script, self.headers, self.bodies, self.pauses = script, [], [], []
        http = httpx.Client(transport=httpx.MockTransport(self.handle))
        self.engine = Engine("http://127.0.0.1/", "secret", timeout=timeout, http=http, clock=self)

    def handle(self, request):
        self.headers.append(dict(request.headers))
        self.bodies.append(request.content)
        if callable(self.script):
            return respond(self.script(request))
        return respond(self.script[0][:-1] if str(self.script[0]).endswith("*") else self.script.pop(0))

    def monotonic(self):
        return sum(self.pauses)

    def sleep(self, seconds):
        self.pauses.append(seconds)
