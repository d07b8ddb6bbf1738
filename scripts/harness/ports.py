"""Reserves loopback ports, so that runs on the same machine do not collide."""

import contextlib
import os
import random
import socket
from collections.abc import Iterator
from dataclasses import dataclass

from harness.errors import Failure

# The lock, HTTP, the webhook receiver and three nodes.
BLOCK_SIZE = 6
# Below the ephemeral range, where an outgoing connection could take a port before its server starts.
FIRST, LAST = map(int, os.environ.get("COMPAT_PORTS", "28000-29999").split("-"))
BLOCKS = range(FIRST, LAST + 1 - BLOCK_SIZE, BLOCK_SIZE)


@dataclass(frozen=True)
class Ports:
    http: int
    webhook: int
    first_grpc: int


def bind(port: int) -> socket.socket:
    return socket.create_server(("127.0.0.1", port))


@contextlib.contextmanager
def reserve() -> Iterator[Ports]:
    """Yields a block of free ports. Its first port stays bound as a lock, which the kernel frees even after a crash."""
    for first in random.sample(BLOCKS, len(BLOCKS)):
        with contextlib.ExitStack() as lock:
            try:
                lock.enter_context(bind(first))
                for port in range(first + 1, first + BLOCK_SIZE):
                    bind(port).close()
            except OSError:
                continue
            yield Ports(http=first + 1, webhook=first + 2, first_grpc=first + 3)
            return
    raise Failure(f"no {BLOCK_SIZE} consecutive ports are free from {BLOCKS.start} to {BLOCKS.stop}")
