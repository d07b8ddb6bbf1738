"""Reads the certificates on a machine, and asks nodes whether they accept them."""

import socket
import ssl
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field

from harness.errors import Failure

from machines.machine import Machine

NODE_PORT = 6800
HTTP2_PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + b"\0\0\0\4\0\0\0\0\0"
CONNECT_TIMEOUT = 30


@dataclass(frozen=True)
class Certificate:
    name: str
    pem: str
    key: str = field(repr=False)

    def der(self) -> bytes:
        return ssl.PEM_cert_to_DER_cert(self.pem.partition(ssl.PEM_FOOTER)[0] + ssl.PEM_FOOTER)


def installed_on(machine: Machine) -> list[Certificate]:
    keys = sorted((machine.root / "etc/rowlock/tls").glob("*.key"))
    if not keys:
        raise Failure(f"{machine.name} has no certificate")
    return [
        Certificate(f"{key.stem}.crt of {machine.name}", key.with_suffix(".crt").read_text(), key.read_text())
        for key in keys
    ]


@contextmanager
def connection(node: str, certificate: Certificate) -> Iterator[ssl.SSLSocket]:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    # Only the node's verdict on the caller matters here.
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.set_alpn_protocols(["h2"])
    with tempfile.NamedTemporaryFile("w") as file:
        print(certificate.pem, certificate.key, sep="\n", file=file, flush=True)
        context.load_cert_chain(file.name)

    with socket.create_connection((node, NODE_PORT), CONNECT_TIMEOUT) as plain, context.wrap_socket(plain) as secure:
        yield secure


def is_accepted(node: str, certificate: Certificate) -> bool:
    """With TLS 1.3, a caller learns of a refusal only after its handshake, so this begins to speak HTTP/2."""
    try:
        with connection(node, certificate) as secure:
            secure.sendall(HTTP2_PREFACE)
            return bool(secure.recv(1))
    except (ssl.SSLError, ConnectionResetError, BrokenPipeError):
        return False


def presented_by(node: str, caller: Certificate) -> bytes | None:
    with connection(node, caller) as secure:
        return secure.getpeercert(binary_form=True)
