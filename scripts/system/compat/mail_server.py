"""A mail server that defers some recipients, and stores all other emails where a playground would."""

import contextlib
import socketserver
import threading
import uuid
from collections.abc import Iterator
from pathlib import Path

DEFERRED = "full-mailbox"


@contextlib.contextmanager
def serving(port: int, folder: Path) -> Iterator[None]:
    class Handler(socketserver.StreamRequestHandler):
        def handle(self) -> None:
            with contextlib.suppress(ConnectionError):
                self.wfile.write(b"220 localhost\r\n")
                for line in self.rfile:
                    if line.startswith(b"DATA"):
                        self.wfile.write(b"354 continue\r\n")
                        self.store()
                    is_deferred = line.startswith(b"RCPT") and DEFERRED.encode() in line
                    self.wfile.write(b"450 4.2.2 mailbox full\r\n" if is_deferred else b"250 ok\r\n")

        def store(self) -> None:
            folder.mkdir(exist_ok=True)
            partial = folder / str(uuid.uuid4())
            with partial.open("wb") as file:
                while (line := self.rfile.readline()) not in (b".\r\n", b""):
                    file.write(line.removeprefix(b"."))
            partial.rename(partial.with_suffix(".eml"))

    class Server(socketserver.ThreadingTCPServer):
        allow_reuse_address = daemon_threads = True

    with Server(("127.0.0.1", port), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield
        finally:
            server.shutdown()
