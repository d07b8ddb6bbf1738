"""Probes for the numbers, lists and strings of every command and query, and of the other calls that take a count."""

import hashlib
import re
from collections.abc import Callable, Iterator
from datetime import datetime
from functools import partial

from harness.errors import Failure
from harness.values import Json, JsonObject

from extremes import grpc_call
from extremes.probes import Place, Probe, place_name, replaced, value_at, walk
from extremes.protobuf import MESSAGES, METHODS, Copies, decode, delimited, encode
from extremes.world import World, read_table

SAMPLES = read_table("grpc_samples.toml")
EXECUTE, EXCHANGE, READ_LOG = "Inventory/Execute", "Inventory/Exchange", "Repair/ReadLog"
# Just within the limits of a message, and of a call's bytes and parts.
MESSAGE_BYTES = (64 << 20) - 4_096
CALL_BYTES = (8 << 20) - 4_096
CALL_PARTS = 340_000
# The largest valid commands have a little over 1 MiB. An entry of many more delays heartbeats, and unseats its leader.
ENTRY_BYTES_MAX = 2 << 20
# The codes `malformed` and `invalid`.
NEVER_VALID = (1, 2)
ID_DIGITS = str.maketrans("0123456789abcdefghjkmnpqrstvwxyz", "0123456789abcdefghijklmnopqrstuv")
QUICK = re.compile(
    r"(count|quantity|limit|max|parts|skip|places|after_seq) = 4294967295"
    r"|(import_orders.orders|hold_cart.types|calls) = most empty items"
    r"|(spec.prices|join.categories) = most items in a call|create_event.* = longest"
)


def choices_of(message: str, name: str) -> list[Json]:
    """Returns the valid values of a field: one for each alternative inside it."""
    field = MESSAGES[message][name]
    if name in SAMPLES.get(message, {}):
        return [SAMPLES[message][name]]
    if field.kind in MESSAGES:
        items: list[Json] = list(samples(field.kind))
    else:
        defaults = SAMPLES[field.kind if field.kind in ("bytes", "string", "bool") else "number"]
        items = [defaults.get(name, defaults["other"])]
    return [[item] for item in items] if field.is_list else items


def samples(message: str) -> Iterator[JsonObject]:
    fields = MESSAGES[message]
    choices = {name: choices_of(message, name) for name in fields}
    common = {name: choices[name][0] for name, field in fields.items() if not field.is_choice}
    if len(common) == len(fields):
        yield common
    for name, field in fields.items():
        yield from (common | {name: value} for value in choices[name][0 if field.is_choice else 1 :])


def to_wire(value: Json) -> Json:
    """Converts the notations of `grpc_samples.toml`."""
    if isinstance(value, dict):
        return {name: to_wire(member) for name, member in value.items()}
    if isinstance(value, list):
        return [to_wire(item) for item in value]
    match value.split(":") if isinstance(value, str) else None:
        case ["id", text]:
            return int(text.rpartition("-")[2].translate(ID_DIGITS), 32).to_bytes(16)
        case ["hex", text]:
            return bytes.fromhex(text)
        case ["hash", length, text]:
            return hashlib.sha256(text.encode()).digest()[: int(length)]
        case ["time", *parts]:
            return int(datetime.fromisoformat(":".join(parts)).timestamp()) * 1_000
    return value


def constant(value: Json) -> Callable[[Json], Json]:
    return lambda _valid: value


def copies(count: int, size: int, is_empty: bool, valid: list[Json]) -> Copies:
    return Copies(type(valid[0])() if is_empty else valid[0], count, size)


def extremes(message: str, place: Place) -> Iterator[tuple[str, Callable[[Json], Json]]]:
    for name in (step for step in place if isinstance(step, str)):
        field = MESSAGES[message][name]
        message = field.kind

    if field.is_list and place[-1] != 0:
        yield "empty", constant([])
        yield "100 items", partial(copies, 100, CALL_BYTES, False)
        yield "most empty items", partial(copies, MESSAGE_BYTES, MESSAGE_BYTES, True)
        yield "most items in a call", partial(copies, CALL_BYTES, CALL_BYTES, False)
        yield "most parts in a call", partial(copies, CALL_PARTS, CALL_BYTES, True)
    elif field.kind in ("string", "bytes"):
        yield "empty", constant(b"")
        yield "longest", lambda _valid: b"a" * CALL_BYTES
    elif field.kind not in MESSAGES and field.kind != "bool":
        wide = [2**63 - 1, 2**64 - 1] if field.kind.endswith("64") else []
        yield from ((str(number), constant(number)) for number in [0, 10**7, 2**32 - 1, *wide])


def check_entry_size(port: int, index: int) -> None:
    """Reads the entry, since the node drops some fields of a call, such as its trace."""
    request = encode(METHODS[READ_LOG], {"from": index, "count": 1, "details": True})
    shown = grpc_call.call(port, READ_LOG, request)
    if shown is None or len(shown) > ENTRY_BYTES_MAX:
        raise Failure("the huge value has entered the log")


def send(world: World, method: str, message: bytes, must_be_valid: bool) -> str:
    port = world.playground.ports.first_grpc
    received = grpc_call.call(port, method, message)
    if method != EXECUTE:
        if received is None and must_be_valid:
            raise Failure("correct the request in grpc_samples.toml")
        return "a status" if received is None else "a message"

    answer = decode("Answer", received or b"")
    # A command's answer has a position only if it has passed through the log.
    if len(message) > ENTRY_BYTES_MAX and "at" in answer and "command" in decode("Call", message):
        check_entry_size(port, decode("Position", answer["at"])["index"])

    if "refusal" in answer:
        refusal = decode("Refusal", answer["refusal"])
        described = f"refusal {refusal['code']} {refusal.get('detail', b'')[:160]!r}"
        if must_be_valid and refusal["code"] in NEVER_VALID:
            raise Failure(f"correct the request in grpc_samples.toml: {described}")
        # Streams have a decoder of their own.
        if len(message) > CALL_BYTES and not grpc_call.call(port, EXCHANGE, delimited(1, message)):
            raise Failure("the call is not answered in a stream")
        return described

    if "reply" in answer:
        event = world.current.get("event")
        world.reset()
        if event:
            world.visit(event["id"])
    elif "result" not in answer:
        raise Failure(f"the call is neither done nor refused: {answer}")
    return "done"


def prepare(
    method: str, sample: JsonObject, place: Place, extreme: Callable[[Json], Json], world: World
) -> Callable[[], str]:
    needed = [fixture for name, fixture in SAMPLES["after"].items() if any(name in way for way, _ in walk(sample))]
    request = to_wire(world.fill_for({"after": needed, "request": sample})["request"])
    request = replaced(request, place, extreme(value_at(request, place)))
    return partial(send, world, method, encode(METHODS[method], request), not place)


def probes() -> Iterator[Probe]:
    for method in SAMPLES["methods"]:
        seen: set[Place] = {()}
        for sample in samples(METHODS[method]):
            places = [place for place, _ in walk(sample) if place not in seen]
            seen.update(places)
            if any(name in place for place in places for name in SAMPLES["byOwner"]):
                sample = replaced(sample, ("command", "principal"), "id:<customer.user.id>")

            found = []
            for place in places:
                for label, extreme in extremes(METHODS[method], place):
                    name = f"{method} {place_name(place)} = {label}"
                    is_quick = bool(QUICK.search(name))
                    found.append(Probe(name, partial(prepare, method, sample, place, extreme), is_quick))

            if found:
                unchanged = partial(prepare, method, sample, (), lambda valid: valid)
                is_quick = any(probe.is_quick for probe in found)
                yield Probe(f"{method} {place_name(places[-1])} sample", unchanged, is_quick)
                yield from found
