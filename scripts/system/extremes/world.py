"""Creates the things that requests name, as `fixtures.toml` describes them."""

import itertools
import json
import re
import time
import tomllib
from pathlib import Path

from harness.api import exchange
from harness.errors import Failure
from harness.playground import Playground
from harness.timing import DAY, rfc3339
from harness.values import Json, JsonObject

ROOT = Path(__file__).resolve().parents[3]
REFERENCE = re.compile(r"<([\w.]+)>")


def read_table(name: str) -> JsonObject:
    return tomllib.loads(Path(__file__).with_name(name).read_text())


FIXTURES = read_table("fixtures.toml")


class World:
    def __init__(self, playground: Playground) -> None:
        self.playground = playground
        self.numbers = itertools.count()
        self.lasting: JsonObject = {
            "admin": playground.token("admin", "extremes"),
            # Reserved for this run. Nothing listens there.
            "receiver": f"http://127.0.0.1:{playground.ports.webhook}/hook",
            "day": [rfc3339(time.time() + days * DAY) for days in range(100)],
        }
        self.lasting["date"] = [moment[:10] for moment in self.lasting["day"]]
        self.current: JsonObject = {}
        self.needed: set[str] = set()

    def reset(self) -> None:
        """Forgets what a request may have changed, so that the next one is not refused for that reason."""
        if "season" in self.current:
            # An organisation can have only so many seasons.
            for name in ("house", "shop", "hall"):
                self.lasting.pop(name, None)
        self.current.clear()

    def fill_for(self, sample: JsonObject) -> Json:
        """Fills a sample. Fixtures change each other, so it only shares them with samples that name the same."""
        needed = {reference.partition(".")[0] for reference in REFERENCE.findall(json.dumps(sample))}
        needed -= {*self.lasting, "unique", "event", "plan"}
        if needed != self.needed:
            self.reset()
        self.needed = needed
        return self.fill(sample)

    def fill(self, template: Json) -> Json:
        """Replaces each `<fixture.member>`. If that is the whole string, the member keeps its type."""
        if isinstance(template, dict):
            return {self.fill(name): self.fill(member) for name, member in template.items()}
        if isinstance(template, list):
            return [self.fill(item) for item in template]
        if not isinstance(template, str):
            return template
        if whole := REFERENCE.fullmatch(template):
            return self.look_up(whole[1])
        return REFERENCE.sub(lambda found: str(self.look_up(found[1])), template)

    def look_up(self, reference: str) -> Json:
        name, *steps = reference.split(".")
        if name == "unique":
            return f"u{next(self.numbers)}"

        known = self.lasting if name in self.lasting or FIXTURES[name].get("lasting") else self.current
        if name not in known:
            known[name] = self.create(FIXTURES[name])

        value = known[name]
        for step in steps:
            value = value[int(step) if step.isdigit() else step]
        return value

    def create(self, fixture: JsonObject) -> Json:
        fixture = self.fill(fixture)
        if "link" in fixture:
            return self.playground.link_token(fixture["to"], fixture["link"])

        method, path = fixture["request"].split()
        body = json.dumps(fixture["body"]).encode() if "body" in fixture else None
        headers = {"Authorization": f"Bearer {fixture.get('caller', self.lasting['admin'])}"}
        status, answer = self.send(method, "/api/v1" + path, headers | {"Content-Type": "application/json"}, body)
        if status >= 300:
            raise Failure(f"the fixture {method} {path} got {status} {answer[:300]!r}")
        return json.loads(answer or "{}")

    def send(self, method: str, path: str, headers: dict[str, str], body: bytes | None = None) -> tuple[int, bytes]:
        status, answer, _ = exchange(self.playground.ports.http, method, path, headers, body)
        if status >= 500:
            raise Failure(f"{method} {path[:100]} got {status} {answer[:300]!r}")
        return status, answer

    def visit(self, event: str) -> None:
        """Reads an event and holds seats, since an extreme value that was stored may only do harm then."""
        self.send("GET", f"/events/{event}", {})
        buyer = self.fill({"email": "<unique>@example.org"})
        hold = {"eventId": event, "bestAvailable": {"quantity": 2}, "buyer": buyer}
        self.send("POST", "/api/v1/bookings", {"Content-Type": "application/json"}, json.dumps(hold).encode())
