"""Makes one gRPC call on a new connection without TLS, with as little of HTTP/2 as that takes."""

import socket
import struct

from harness.errors import Failure
from harness.timing import TIMEOUT

PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
DATA, HEADERS, RESET, SETTINGS, GO_AWAY, WINDOW_UPDATE = 0, 1, 3, 4, 7, 8
END_STREAM, ACKNOWLEDGE, END_HEADERS = 1, 1, 4
CONNECTION, STREAM = 0, 1
INITIAL_WINDOW_SETTING = 4
DEFAULT_WINDOW = 65_535
OWN_WINDOW = 1 << 30
FRAME_BYTES = 16_384
# A flag for compression, and the message's length.
PREFIX = struct.Struct(">BI")


def frame(kind: int, flags: int, stream: int, payload: bytes) -> bytes:
    return len(payload).to_bytes(3) + struct.pack(">BBI", kind, flags, stream) + payload


def opening(method: str) -> bytes:
    headers = {
        ":method": "POST",
        ":scheme": "http",
        ":authority": "127.0.0.1",
        ":path": f"/rowlock.v1.{method}",
        "content-type": "application/grpc",
        "te": "trailers",
    }
    literals = "".join(f"\0{chr(len(name))}{name}{chr(len(value))}{value}" for name, value in headers.items())
    return (
        PREFACE
        + frame(SETTINGS, 0, CONNECTION, struct.pack(">HI", INITIAL_WINDOW_SETTING, OWN_WINDOW))
        + frame(WINDOW_UPDATE, 0, CONNECTION, OWN_WINDOW.to_bytes(4))
        + frame(HEADERS, END_HEADERS, STREAM, literals.encode())
    )


def call(port: int, method: str, message: bytes) -> bytes | None:
    """Returns the first message of the answer, or `None` if it has only a status."""
    unsent = memoryview(PREFIX.pack(0, len(message)) + message)
    windows = [DEFAULT_WINDOW, DEFAULT_WINDOW]
    received = b""

    with socket.create_connection(("127.0.0.1", port), TIMEOUT) as connection, connection.makefile("rb") as reader:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        connection.sendall(opening(method))
        while len(received) < PREFIX.size or len(received) < PREFIX.size + PREFIX.unpack_from(received)[1]:
            while size := min(FRAME_BYTES, len(unsent), *windows):
                connection.sendall(frame(DATA, END_STREAM if size == len(unsent) else 0, STREAM, bytes(unsent[:size])))
                unsent = unsent[size:]
                windows = [window - size for window in windows]

            head = reader.read(9)
            if len(head) < 9 or head[3] in (RESET, GO_AWAY):
                raise Failure("the node ended the call without a status")
            kind, flags, stream = struct.unpack(">BBI", head[3:])
            payload = reader.read(int.from_bytes(head[:3]))

            if kind == DATA:
                received += payload
            elif kind == HEADERS and flags & END_STREAM:
                return None
            elif kind == WINDOW_UPDATE:
                windows[stream] += int.from_bytes(payload)
            elif kind == SETTINGS and not flags & ACKNOWLEDGE:
                settings = dict(struct.iter_unpack(">HI", payload))
                windows[STREAM] += settings.get(INITIAL_WINDOW_SETTING, DEFAULT_WINDOW) - DEFAULT_WINDOW
                connection.sendall(frame(SETTINGS, ACKNOWLEDGE, CONNECTION, b""))
    return received[PREFIX.size : PREFIX.size + PREFIX.unpack_from(received)[1]]
