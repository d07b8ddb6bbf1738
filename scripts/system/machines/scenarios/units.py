"""Faults of a real system, which the units and the install script must survive without anybody's help."""

import copy
import json
import time

from machines.machine import FILLER, SHARED
from machines.proxy import require_success
from machines.scenario import Scenario
from machines.shop import UNITS, Shop, eventually, require

# Both are longer than five starts that fail at once take, which is systemd's usual limit.
ADDRESS_DELAY = FULL_DISK_SECONDS = 40
RESTARTS = 7
NOT_STARTED_STATUS = 3
SEARCH = "/api/v1/events/search?q=serenade"


def verify(shop: Shop) -> None:
    """systemd has no complaint about the package's units, or about those that `init` wrote."""
    for server in shop.servers():
        for folder in ("/usr/lib/systemd/system", "/etc/systemd/system"):
            complaints = server.run(f"systemd-analyze verify --man=no {folder}/rowlock-*.service 2>&1")
            require(not complaints, f"systemd-analyze verify on {server.name}: {complaints}")


def late_address(shop: Shop) -> None:
    server = shop.centre.machine("a")
    server.power_off()
    server.remove_address()
    server.boot()

    time.sleep(ADDRESS_DELAY)
    server.add_address()

    shop.wait_until_healthy()


def restarts(shop: Shop) -> None:
    for name, service in [("c", "node"), ("c", "backup"), ("a", "api")]:
        for _ in range(RESTARTS):
            shop.centre.machine(name).run(f"systemctl restart {UNITS[service]}")
        shop.wait_until_healthy()


def reboot(shop: Shop) -> None:
    for name in ("b", "c"):
        server = shop.centre.machine(name)
        server.reboot()

        shop.wait_until_healthy()
        failed = server.run("systemctl list-units --failed --no-legend")
        require(not failed, f"units have failed on {name}: {failed}")


def failed_start(shop: Shop) -> None:
    """`install` fails if the API server can't start, and succeeds once the setting is corrected."""
    working = copy.deepcopy(shop.file.settings)
    shop.centre.machine("b").run("systemctl stop rowlock-api")

    del shop.file.settings["api"]["mail-dir"]
    shop.file.settings["api"] |= {"smtp-url": "smtps://shop@localhost", "smtp-password-file": "/etc/rowlock/missing"}
    shop.save_file()
    shop.administrator.run("rowctl cluster init cluster.toml")

    done = shop.administrator.attempt(shop.install_command("b"))
    output = done.stdout + done.stderr
    require(done.returncode == NOT_STARTED_STATUS, f"install exited with {done.returncode}:\n{output}")
    require(UNITS["api"] in output, f"install does not name the service that failed:\n{output}")

    shop.file.settings = working
    shop.save_file()
    shop.administrator.run("rowctl cluster init cluster.toml")
    shop.administrator.run(shop.install_command("b"))
    shop.wait_until_healthy()


def full_disk(shop: Shop) -> None:
    """Both API servers fail to write an edited event to their search index. They recover once there is room."""
    servers, event = [shop.centre.machine(name) for name in ("a", "b")], shop.organiser.events[0]

    def fill() -> None:
        # Nodes free their reserve, so one large file does not keep the disk full.
        for server in servers:
            free = "$(df --output=avail --block-size=1 /var/lib/rowlock | tail -1)"
            server.attempt(f"fallocate --length {free} $(mktemp {FILLER}.XXXXXX); cat /dev/zero >>{FILLER}")

    deadline = time.monotonic() + FULL_DISK_SECONDS
    fill()
    shop.proxy.call("PATCH", f"/events/{event}", shop.organiser.token, {"name": "Serenade"})
    eventually(lambda: require("disk-low" in [it["kind"] for it in shop.doctor()["findings"]], "no disk is full"))
    while time.monotonic() < deadline:
        fill()
        time.sleep(1)

    for server in servers:
        server.run(f"rm {FILLER}*")
    shop.wait_until_healthy()

    def check_search() -> None:
        for address in shop.addresses("api"):
            answer = require_success("the search", shop.proxy.send("GET", SEARCH, server=address))
            require(event.encode() in answer.content, f"{address} does not find the event by its new name")

    eventually(check_search)


def replace_on_data_disk(shop: Shop) -> None:
    """Another cluster takes over the machines. The node's data directory on c is a mount point, and can't be moved."""
    shop.close()
    old_cluster = json.loads(shop.administrator.run("cat shop/cluster.json"))["cluster"]

    shop.file.settings["name"] = "successor"
    shop.file.settings["backup"]["location"] = "s3://backups/successor"
    shop.file.settings["api"]["sandbox-ledger"] = f"{SHARED}/successor/ledger.jsonl"
    shop.save_file("successor.toml")
    shop.administrator.run("rowctl cluster init successor.toml")

    for server in shop.servers():
        shop.administrator.run(f"{shop.install_command(server.name, 'successor')} --replace")
        kept = server.attempt(
            f"grep --recursive --files-with-matches --include node.json {old_cluster} /var/lib/rowlock"
        )
        require(kept.stdout, f"the old cluster's data on {server.name} is gone")

    eventually(shop.check_services)
    eventually(lambda: shop.administrator.run("rowctl doctor --context successor"))


SCENARIO = Scenario(
    "units",
    [verify, late_address, restarts, reboot, failed_start, full_disk, replace_on_data_disk],
    disks={"a": "/var/lib/rowlock", "b": "/var/lib/rowlock", "c": "/var/lib/rowlock/node"},
)
