"""The extremes of HTTP requests. Each is a function of the valid value and the bytes that are left, and gives JSON."""

import json
import re
from collections.abc import Callable, Iterator
from functools import partial
from typing import TypeAlias

from harness.values import Json, JsonObject

Extreme: TypeAlias = Callable[[Json, int], str]

# The ends of the integer types, and a count that is small enough to be allocated under the cap.
NUMBERS = [-(2**63), -1, 0, 2**16 - 1, 10**7, 2**31 - 1, 2**32 - 1, 2**63 - 1, 2**64 - 1]
FLOATS = ["1e308", "1e-308", "1e999999999"]
TIMES = ["0000-01-01T00:00:00Z", "1970-01-01T00:00:00Z", "9999-12-30T00:00:00Z", "9999-12-31T23:59:59Z"]
# Just within the limits that are checked before a body is parsed.
LENGTHS = [32_000, 240_000]
STRING_BYTES = 1_000_000


def encode(value: Json) -> str:
    return json.dumps(value, separators=(",", ":"))


def constant(text: str) -> Extreme:
    return lambda _valid, _room: text


def filled(unit: str, _valid: Json, room: int) -> str:
    return '"' + unit * (room // len(unit)) + '"'


def repeated_text(valid: Json, room: int) -> str:
    """Repeats a text, or the last line of a table."""
    head, separator, last = str(valid).strip("\n").rpartition("\n")
    start = encode(head)[:-1]
    unit = encode(separator + last or "a")[1:-1]
    return start + unit * ((room - len(start)) // len(unit)) + '"'


def distinct_lines(valid: str, room: int) -> str:
    head, _, last = valid.strip("\n").rpartition("\n")
    count = min(99_000, (room - 2 * len(head)) // (len(last) + 8))
    return encode(head + "".join(f"\n{number}{last}" for number in range(count)))


def with_number(index: int, number: int, valid: str, _room: int) -> str:
    parts = re.split(r"(\d+)", valid)
    parts[2 * index + 1] = str(number)
    return encode("".join(parts))


def with_time(moment: str, valid: str, _room: int) -> str:
    return encode(moment[: len(valid)])


def repeated_item(length: int, is_empty: bool, valid: list[Json], room: int) -> str:
    item = encode(type(valid[0])() if is_empty else valid[0])
    count = min(length, room // (len(item) + 1))
    return "[" + (item + ",") * (count - 1) + item + "]"


def many_members(length: int, valid: JsonObject, room: int) -> str:
    count = min(length, (room - len(encode(valid))) // len('"k1234567":0,'))
    return encode(valid | {f"k{number}": 0 for number in range(count)})


def long_member(valid: JsonObject, room: int) -> str:
    return encode(valid | {"k" * min(STRING_BYTES, room - len(encode(valid)) - 8): 0})


def of_number(schema: JsonObject) -> Iterator[tuple[str, Extreme]]:
    declared = [schema[end] for end in ("minimum", "maximum") if end in schema]
    for number in dict.fromkeys([*NUMBERS, *declared, *FLOATS]):
        yield str(number), constant(str(number))
    yield "most digits", lambda _valid, room: "1" * room
    yield "longest", partial(filled, "a")


def of_string(template: str, schema: JsonObject) -> Iterator[tuple[str, Extreme]]:
    yield "empty", constant('""')
    yield "longest", partial(filled, "a")
    yield "repeated", repeated_text
    # Messages escape this character to six times its size.
    yield "control characters", lambda valid, room: filled("\x7f", valid, min(room, STRING_BYTES))
    if "maxLength" in schema:
        yield "declared length", constant(encode("a" * schema["maxLength"]))

    if template.startswith(("<day.", "<date.")):
        yield from ((moment, partial(with_time, moment)) for moment in TIMES)
    elif "\n" in template:
        yield "most columns", partial(filled, ",")
        yield "most lines", partial(filled, "a\\n")
        yield "distinct lines", distinct_lines

    # Numbers inside a text, such as the cells of a table.
    if "<" not in template and re.search(r"^\d+[x,]|\n", template):
        for index in range(len(re.findall(r"\d+", template))):
            for number in NUMBERS:
                yield f"number {index} is {number}", partial(with_number, index, number)


def of_list(schema: JsonObject, limit: int) -> Iterator[tuple[str, Extreme]]:
    yield "empty", constant("[]")
    yield "most items", partial(repeated_item, limit, False)
    yield "most empty items", partial(repeated_item, limit, True)
    for length in [schema.get("maxItems", 100), *(length for length in LENGTHS if 3 * length < limit)]:
        yield f"{length} items", partial(repeated_item, length, False)
        yield f"{length} empty items", partial(repeated_item, length, True)


def extremes(template: Json, schema: JsonObject, limit: int) -> Iterator[tuple[str, Extreme]]:
    """Yields the named extremes of a value in a request of at most `limit` bytes."""
    if isinstance(template, bool):
        return
    if isinstance(template, int | float):
        yield from of_number(schema)
    elif isinstance(template, str):
        yield from of_string(template, schema)
    elif isinstance(template, list):
        yield from of_list(schema, limit)
    elif isinstance(template, dict):
        yield "empty", constant("{}")
        yield "most members", partial(many_members, LENGTHS[1] if limit >= 32 << 20 else LENGTHS[0])
        yield "longest member", long_member


def as_text(encoded: str) -> str:
    """Returns an extreme for a place outside JSON."""
    return str(json.loads(encoded)) if encoded.startswith('"') else encoded
