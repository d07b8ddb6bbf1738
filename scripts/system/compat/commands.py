"""Sends commands to the nodes over gRPC, and finds those that their logs lack."""

import base64
import json
import re
import subprocess
import uuid

from harness.errors import Failure
from harness.playground import Playground
from harness.programs import environment
from harness.timing import TIMEOUT, wait_for
from harness.values import JsonObject

from compat.records import REPOSITORY

DIGITS = str.maketrans("0123456789abcdefghjkmnpqrstvwxyz", "0123456789abcdefghijklmnopqrstuv")
ENTRIES_MAX = 1000
SLOTS = 4096
BUF = [str(REPOSITORY / ".ci/tool"), "buf"]
# Commands that contain another, by their cluster version. They have no line in the table of commands, and a log lists
# them under the inner command's name, so only their details show them.
WRAPPERS = {"WithSharedSeats": 4}


def require_buf() -> None:
    """Without it, the steps that send commands would fail minutes later, and count against the build."""
    done = subprocess.run([*BUF, "--version"], capture_output=True, text=True, timeout=TIMEOUT, env=environment())
    if done.returncode:
        raise Failure(done.stderr.strip().removeprefix("error: "))


def bits(text: str) -> int:
    return int(text.partition("-")[2].translate(DIGITS), 32)


def encoded(number: int) -> str:
    return base64.b64encode(number.to_bytes(16)).decode()


def wire_id(text: str) -> str:
    return encoded(bits(text))


def slot_of(name: bytes) -> int:
    """FNV-1a and the finaliser of MurmurHash3, as in `proto/src/shard.rs`."""
    value = 0xCBF29CE484222325
    for byte in name:
        value = (value ^ byte) * 0x100000001B3 % 2**64
    for factor in (0xFF51AFD7ED558CCD, 0xC4CEB9FE1A85EC53, 1):
        value = (value ^ value >> 33) * factor % 2**64
    return value % SLOTS


def command_of(kind: JsonObject) -> JsonObject:
    return {"command": {"principal": encoded(0), "key": encoded(uuid.uuid4().int)} | kind}


def execute(playground: Playground, slot: int, kind: JsonObject) -> None:
    call(playground, slot, command_of(kind))


def refusal_code(playground: Playground, slot: int, kind: JsonObject) -> int | None:
    """Sends a command, and returns the number of its error code, or None if it is accepted."""
    refusal = send(playground, slot, command_of(kind)).get("refusal")
    return int(refusal["code"]) if refusal else None


def call(playground: Playground, slot: int, body: JsonObject) -> JsonObject:
    """Sends a command or query that must be accepted."""
    if "refusal" in (answer := send(playground, slot, body)):
        raise Failure(f"{body}: {answer}")
    return answer


def send(playground: Playground, slot: int, body: JsonObject) -> JsonObject:
    """Sends a command or query with the API server's certificate, and returns the leader's answer."""
    certs = playground.folder / "certs"
    flags = {
        "protocol": "grpc",
        "schema": REPOSITORY / "proto/proto",
        "cacert": certs / "ca.crt",
        "cert": certs / "api-playground.crt",
        "key": certs / "api-playground.key",
        "data": json.dumps({"slot": slot, "timeoutMs": 10_000} | body),
    }
    buf = [*BUF, "curl", *(f"--{flag}={value}" for flag, value in flags.items())]

    def leader_answers() -> JsonObject | None:
        for node in (it for it in range(3) if playground.is_running(f"node-{it + 1}")):
            url = f"https://127.0.0.1:{playground.ports.first_grpc + node}/rowlock.v1.Inventory/Execute"
            done = subprocess.run([*buf, url], capture_output=True, text=True, timeout=TIMEOUT, env=environment())
            if done.returncode:
                raise Failure(f"{body}: {done.stdout}{done.stderr}")
            if {"reply", "result", "refusal"} & (answer := json.loads(done.stdout)).keys():
                return dict(answer)
        return None

    return wait_for("a leader", leader_answers)


def booking_slot(booking: JsonObject) -> int:
    """A booking's id begins with the twelve bits of its slot."""
    return bits(booking["bookingId"]) >> 116


def money(playground: Playground, booking: JsonObject, kind: JsonObject) -> None:
    execute(playground, booking_slot(booking), {"money": {"booking": wire_id(booking["bookingId"])} | kind})


def added_in(version: int) -> set[str]:
    table = (REPOSITORY / "proto/types/src/command.rs").read_text(encoding="utf-8")
    wrappers = {name for name, since in WRAPPERS.items() if since == version}
    return wrappers | set(re.findall(rf'"([a-z-]+)"[^"]*? since V{version},', table))


def logged(playground: Playground, shards: int) -> set[str]:
    names: set[str] = set()
    for shard in range(shards):
        first, has_more = 1, True
        while has_more:
            entries = playground.rowctl("log", "show", shard, "--from", first, "--count", ENTRIES_MAX, "--details")
            for command in (command for entry in entries for command in entry["commands"]):
                names |= {command["name"], *(name for name in WRAPPERS if name in command["details"])}
            first, has_more = first + ENTRIES_MAX, len(entries) == ENTRIES_MAX
    return names
