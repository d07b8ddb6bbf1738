"""Reads the .proto files, and encodes trees of values. A generated class could not hold a list of millions cheaply."""

import re
from dataclasses import dataclass

from harness.values import Json, JsonObject

from extremes.world import ROOT

FILES = sorted((ROOT / "proto/proto/rowlock/v1").glob("*.proto"))
SOURCE = re.sub(r"//.*", "", "".join(file.read_text() for file in FILES))
FIELD = re.compile(r"(repeated |optional )?([\w.]+) (\w+) = (\d+)")


@dataclass(frozen=True)
class Field:
    kind: str
    number: int
    is_list: bool
    is_choice: bool


@dataclass(frozen=True)
class Copies:
    """A list of at most `count` equal items, and at most `size` bytes."""

    item: Json
    count: int
    size: int


def fields_of(body: str) -> dict[str, Field]:
    choices = {found[2] for group in re.findall(r"oneof \w+ \{(.*?)\}", body, re.S) for found in FIELD.findall(group)}
    return {
        name: Field(kind, int(number), label == "repeated ", name in choices)
        for label, kind, name, number in FIELD.findall(body)
    }


MESSAGES = {name: fields_of(body) for name, body in re.findall(r"message (\w+) \{((?:[^{}]|\{[^{}]*\})*)\}", SOURCE)}
# The type of each method's request.
METHODS = {
    f"{service}/{method}": request
    for service, body in re.findall(r"service (\w+) \{(.*?)\}", SOURCE, re.S)
    for method, request in re.findall(r"rpc (\w+)\((?:stream )?(\w+)\)", body)
}


def varint(number: int) -> bytes:
    return bytes([number]) if number < 0x80 else bytes([number & 0x7F | 0x80]) + varint(number >> 7)


def delimited(number: int, content: bytes) -> bytes:
    return varint(number << 3 | 2) + varint(len(content)) + content


def encode(message: str, tree: JsonObject) -> bytes:
    return b"".join(encode_field(MESSAGES[message][name], value) for name, value in tree.items())


def encode_field(field: Field, value: Json) -> bytes:
    """Numbers are given as they are on the wire, so the largest is the lowest `sint64`."""
    if isinstance(value, Copies):
        is_packed = isinstance(value.item, int)
        item = varint(value.item) if is_packed else encode_field(field, value.item)
        items = item * min(value.count, value.size // len(item))
        return delimited(field.number, items) if is_packed else items
    if isinstance(value, list):
        return b"".join(encode_field(field, item) for item in value)
    if isinstance(value, int):
        return varint(field.number << 3) + varint(value)
    if isinstance(value, dict):
        return delimited(field.number, encode(field.kind, value))
    return delimited(field.number, value.encode() if isinstance(value, str) else value)


def read_varint(data: bytes, start: int) -> tuple[int, int]:
    """Returns the number, and the index after it."""
    end = next(index for index in range(start, len(data)) if data[index] < 0x80) + 1
    return sum((byte & 0x7F) << 7 * index for index, byte in enumerate(data[start:end])), end


def decode(message: str, data: bytes) -> JsonObject:
    """Returns the last value of each field. Inner messages stay encoded."""
    by_number: dict[int, int | bytes] = {}
    at = 0
    while at < len(data):
        key, at = read_varint(data, at)
        value, at = read_varint(data, at)
        by_number[key >> 3] = value
        if key & 7 == 2:
            by_number[key >> 3] = data[at : at + value]
            at += value
    return {name: by_number[field.number] for name, field in MESSAGES[message].items() if field.number in by_number}
