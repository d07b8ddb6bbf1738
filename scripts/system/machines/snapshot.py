"""The state of the machines and of the cluster's folder, to show that a command has changed nothing."""

import hashlib
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path

from machines.machine import Machine
from machines.shop import Shop, require

ON_SERVERS = ["etc/rowlock/**/*", "etc/systemd/system/rowlock-*"]
# These patterns match the cluster's folder and the contexts.
AT_HOME = ["shop/**/*", ".config/**/*"]


def runs(shop: Shop, servers: Iterable[Machine]) -> dict[tuple[str, str], str]:
    """Returns a text for each machine and unit, which changes when the service stops or starts."""
    found: dict[tuple[str, str], str] = {}
    for server in servers:
        units = shop.units(server.name)
        states = server.query(f"systemctl show --property ActiveState,InvocationID {' '.join(units)}").split("\n\n")
        found |= {(server.name, unit): state for unit, state in zip(units, states, strict=True)}
    return found


def files(place: str, root: Path, patterns: list[str]) -> dict[str, str]:
    found = [file for pattern in patterns for file in root.glob(pattern) if file.is_file()]
    return {f"{file.relative_to(root)} {place}": hashlib.sha256(file.read_bytes()).hexdigest() for file in found}


def take(shop: Shop, servers: list[Machine]) -> dict[str, str]:
    state = files("of the administrator", shop.administrator.home, AT_HOME)
    for server in servers:
        state |= files(f"on {server.name}", server.root, ON_SERVERS)
    return state | {f"{unit} on {name} (stopped or started)": run for (name, unit), run in runs(shop, servers).items()}


@contextmanager
def unchanged(shop: Shop, servers: list[Machine]) -> Iterator[None]:
    before = take(shop, servers)
    yield
    after = take(shop, servers)

    changed = sorted(name for name in before | after if before.get(name) != after.get(name))
    require(not changed, f"these have changed: {', '.join(changed)}")
