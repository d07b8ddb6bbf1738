"""Probes for every parameter and every member of a body in the OpenAPI documents."""

import contextlib
import http.client
import json
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from urllib.parse import quote, urlencode

from harness.errors import Failure
from harness.timing import TIMEOUT
from harness.values import Json, JsonObject

from extremes import plans, values
from extremes.probes import Place, Probe, place_name, replaced, value_at, walk
from extremes.world import ROOT, World, read_table

DOCUMENTS = ["openapi.json", "openapi-engine.json"]
SAMPLES = read_table("api_samples.toml")
# Leaves room for percent-encoding within the limit of a request's head.
PARAMETER_BYTES = 5_000
MARKER = "the extreme value"
QUICK = {str(2**32 - 1), "most empty items"}
QUICK_BYTES_MAX = 4 << 20
# Made-up values that name something in the fixtures.
KNOWN: JsonObject = {
    "categories": ["Stalls"],
    "sections": ["Stalls"],
    "keepSections": ["Stalls"],
    "prices": {"Stalls": 1, "Balcony": 1},
    "pricesMinor": {"Stalls": 8000, "Balcony": 4000},
    "seatIds": ["<plan.seats.10.id>"],
    "eventIds": ["<event.id>"],
    "withBookingIds": ["<heldLater.bookingId>"],
    "cursor": 0,
    "Last-Event-ID": 0,
}


@dataclass(frozen=True)
class Operation:
    method: str
    path: str
    description: JsonObject
    schemas: JsonObject

    @property
    def name(self) -> str:
        return str(self.description["operationId"])

    @property
    def limit(self) -> int:
        return int(self.description.get("x-max-body-bytes", 0))

    @property
    def parameters(self) -> list[JsonObject]:
        return list(self.description.get("parameters", []))

    @property
    def json_body(self) -> JsonObject:
        return dict(self.description.get("requestBody", {}).get("content", {}).get("application/json", {}))

    def resolve(self, schema: JsonObject) -> JsonObject:
        if "$ref" in schema:
            return self.resolve(self.schemas[schema["$ref"].rpartition("/")[2]])
        choices = [
            choice for choice in schema.get("oneOf", []) + schema.get("anyOf", []) if choice.get("type") != "null"
        ]
        return self.resolve(choices[0]) if choices and "type" not in schema else schema

    def fields(self) -> Iterator[tuple[Place, JsonObject]]:
        """Yields the places of all values that the document describes, each after its parent."""
        for parameter in self.parameters:
            yield (parameter["in"], parameter["name"]), self.resolve(parameter["schema"])
        if self.json_body:
            yield from self.members(("body",), self.json_body.get("schema", {}))

    def members(self, place: Place, schema: JsonObject) -> Iterator[tuple[Place, JsonObject]]:
        schema = self.resolve(schema)
        yield place, schema
        for name, member in schema.get("properties", {}).items():
            yield from self.members((*place, name), member)
        if "items" in schema:
            yield from self.members((*place, 0), schema["items"])

    def made_up(self, place: Place, schema: JsonObject) -> Json:
        """Returns a value for an optional field that no sample has."""
        schema = self.resolve(schema)
        kind = schema.get("type", "string")
        if place[-1] in KNOWN:
            return KNOWN[str(place[-1])]
        if "properties" in schema:
            raise Failure(f"add {place_name(place)} of {self.name} to api_samples.toml")
        if "array" in kind:
            return [self.made_up((*place, 0), schema["items"])]
        if schema.get("format") in ("date", "date-time"):
            return "<date.9>" if schema["format"] == "date" else "<day.9>"
        by_type = {"integer": 1, "number": 1, "boolean": False, "object": {}, "string": schema.get("enum", ["a"])[0]}
        return next(value for name, value in by_type.items() if name in kind)


def operations() -> Iterator[Operation]:
    for name in DOCUMENTS:
        document = json.loads((ROOT / "docs/reference" / name).read_text())
        for path, methods in document["paths"].items():
            for method, description in methods.items():
                yield Operation(method.upper(), path, description, document["components"]["schemas"])


def samples(operation: Operation) -> list[JsonObject]:
    """Returns valid requests, each with its `caller`, `path`, `query`, `header`, and a `body` or `csv`."""
    given: JsonObject = {"after": "", "caller": "<admin>", "query": {}, "header": {}, "refused": ""}
    for names, table in SAMPLES.items():
        if names == "default" or operation.name in names.split():
            for key, value in table.items():
                given[key] = given.get(key, {}) | value if isinstance(value, dict) else value

    request = {key: given[key] for key in ("after", "caller", "query", "header", "refused")}
    in_path = [parameter["name"] for parameter in operation.parameters if parameter["in"] == "path"]
    request["path"] = {name: given["path"].get(name, "a") for name in in_path}
    if not operation.json_body:
        return [request]

    bodies = given.get("bodies", [])
    if "body" in given or not bodies:
        bodies = [operation.json_body["example"] | given.get("body", {}), *bodies]
    tables = [request | {"csv": given["csv"], "query": given.get("csvQuery", {})}] if "csv" in given else []
    return tables + [request | {"body": body} for body in bodies]


def samples_by_place(operation: Operation) -> dict[Place, JsonObject]:
    """Returns a request for each value of the samples and of the document."""
    found: dict[Place, JsonObject] = {}
    for sample in samples(operation):
        for place, _ in walk(sample):
            found.setdefault(place, sample)

    for place, schema in operation.fields():
        if place not in found:
            value = operation.made_up(place, schema)
            sample = replaced(found[place[:-1]], place, value)
            found |= {inner: sample for inner, _ in walk(value, place)}

    # Only a shop's key can name a customer.
    if ("query", "customer") in found:
        found["query", "customer"] = found["query", "customer"] | {"caller": "<shop.key>"}
    return {place: sample for place, sample in found.items() if place[1:] or place in (("body",), ("csv",))}


def open_stream(world: World, address: str, headers: dict[str, str]) -> tuple[int, bytes]:
    """Reads only the head, since a stream need not end."""
    port = world.playground.ports.http
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=TIMEOUT)) as connection:
        connection.request("GET", address, headers=headers)
        status = connection.getresponse().status
    if status >= 500:
        raise Failure(f"the stream got {status}")
    return status, b""


def send(world: World, operation: Operation, request: JsonObject, body: bytes, must_succeed: bool) -> str:
    path = operation.path.format_map({name: quote(str(value), safe="") for name, value in request["path"].items()})
    address = f"/api/v1{path}?{urlencode(request['query'])}"
    headers = request["header"] | {"Content-Type": "text/csv" if "csv" in request else "application/json"}
    if request["caller"]:
        headers["Authorization"] = f"Bearer {request['caller']}"

    if path.endswith("/stream"):
        status, answer = open_stream(world, address, headers)
    else:
        status, answer = world.send(operation.method, address, headers, body or None)

    if status >= 300:
        refusal = f"{status} {answer[max(0, answer.find(b'detail')) :][:160]!r}"
        if must_succeed:
            raise Failure(f"correct the request in api_samples.toml: {refusal}")
        return refusal

    if operation.method != "GET":
        world.reset()
        if operation.name == "createEvent":
            event = json.loads(answer)["id"]
            world.send("POST", f"/api/v1/events/{event}/publish", headers)
            world.visit(event)
        elif "eventId" in request["path"] and not must_succeed:
            world.visit(request["path"]["eventId"])
    return str(status)


def content(request: JsonObject) -> str:
    return values.encode(request["body"]) if "body" in request else str(request.get("csv", ""))


def prepare_valid(operation: Operation, sample: JsonObject, size: int, world: World) -> Callable[[], str]:
    request = world.fill_for(sample)
    body = content(request).encode().ljust(size)
    return partial(send, world, operation, request, body, not sample["refused"])


def prepare(
    operation: Operation, sample: JsonObject, place: Place, extreme: values.Extreme, world: World
) -> Callable[[], str]:
    request = world.fill_for(sample)
    valid = value_at(request, place)
    if place[0] == "body":
        around = content(replaced(request, place, MARKER))
        body = around.replace(values.encode(MARKER), extreme(valid, operation.limit - len(around)))
    else:
        room = operation.limit if place[0] == "csv" else PARAMETER_BYTES
        request = replaced(request, place, values.as_text(extreme(valid, room)))
        body = content(request)
    return partial(send, world, operation, request, body.encode(), False)


def probes_of(operation: Operation) -> Iterator[Probe]:
    # The path and the customer are read first. All other values only reach the handler in a valid request.
    own = {field["name"] for field in operation.parameters if field["in"] != "path"} - {"customer", "Idempotency-Key"}
    if own or operation.json_body:
        for number, sample in enumerate(samples(operation)):
            name = f"{operation.name} sample {number}"
            yield Probe(name, partial(prepare_valid, operation, sample, 0), True)
            if "body" in sample:
                yield Probe(f"{name} at its limit", partial(prepare_valid, operation, sample, operation.limit), False)

    schemas = dict(operation.fields())
    for place, sample in samples_by_place(operation).items():
        if place[0] == "after":
            continue
        for label, extreme in values.extremes(value_at(sample, place), schemas.get(place, {}), operation.limit):
            is_quick = label in QUICK and (label.isdigit() or operation.limit <= QUICK_BYTES_MAX)
            name = f"{operation.name} {place_name(place)} = {label}"
            yield Probe(name, partial(prepare, operation, sample, place, extreme), is_quick)

        if (operation.name, place) == ("createVenue", ("body", "seatMap")):
            for plan in plans.PLANS:
                name = f"createVenue body.seatMap = {plan.__name__}"
                yield Probe(name, partial(prepare, operation, sample, place, plan), plan in plans.QUICK)


def probes() -> list[Probe]:
    # What both documents describe is sent once.
    by_name: dict[str, Probe] = {}
    for operation in operations():
        for probe in probes_of(operation):
            by_name.setdefault(probe.name, probe)
    return list(by_name.values())
