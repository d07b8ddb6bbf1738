"""Runs an API server with settings of its own on the nodes of a playground."""

import contextlib
import subprocess
from collections.abc import Iterator
from dataclasses import replace

from harness.api import Api, exchange
from harness.errors import Failure
from harness.playground import Playground
from harness.ports import reserve
from harness.timing import wait_for
from harness.values import JsonObject


@contextlib.contextmanager
def api_server(playground: Playground, name: str, more_flags: JsonObject) -> Iterator[subprocess.Popen[bytes]]:
    """The server listens on the playground's HTTP port. By default it sends neither emails nor webhook messages."""
    folder, ports = playground.folder, playground.ports
    flags = {
        "listen": f"127.0.0.1:{ports.http}",
        "cluster-endpoints": ",".join(f"127.0.0.1:{ports.first_grpc + node}" for node in range(3)),
        "tls-ca": folder / "certs/ca.crt",
        "tls-cert": folder / "certs/api-playground.crt",
        "tls-key": folder / "certs/api-playground.key",
        "token-key": folder / "secrets/token.key",
        "ticket-key": folder / "secrets/ticket.key",
        "payment": "sandbox",
        "sandbox-ledger": folder / "sandbox-ledger.jsonl",
        "data": folder / name,
        "rate-limit": "false",
    }
    arguments = [f"--{flag}" if value is True else f"--{flag}={value}" for flag, value in (flags | more_flags).items()]
    log = folder / f"{name}.log"
    with playground.programs.serving("rowlock-api", *arguments, log=log, variables={}) as server:

        def is_ready() -> bool:
            if server.poll() is not None:
                raise Failure(f"rowlock-api exited with {server.returncode}: {log.read_text()[-600:]}")
            try:
                return exchange(ports.http, "GET", "/readyz")[0] == 200
            except ConnectionError:
                return False

        wait_for("the API server to be ready", is_ready)
        yield server


@contextlib.contextmanager
def other_server(api: Api, flags: JsonObject, name: str) -> Iterator[None]:
    """Starts one more API server, which gets the client's requests until the block ends."""
    first = api.playground
    with reserve() as reserved:
        api.playground = replace(first, ports=replace(first.ports, http=reserved.http))
        try:
            with api_server(api.playground, name, flags):
                yield
        finally:
            api.playground = first
