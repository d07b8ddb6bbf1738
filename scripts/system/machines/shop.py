"""A shop that is set up as docs/operate/install.md says, and sells tickets while a scenario runs."""

import email
import email.policy
import json
import re
import shlex
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TypeVar

from harness.errors import Failure
from harness.timing import MINUTE
from harness.values import Json, JsonObject

from machines import audit
from machines.administrator import SSH_USER, install_package
from machines.certificates import Certificate
from machines.cluster_file import ClusterFile
from machines.data_centre import DataCentre
from machines.machine import SHARED, Machine
from machines.organiser import Organiser
from machines.proxy import Proxy
from machines.sales import Order, Sales

UNITS = {"node": "rowlock-node", "api": "rowlock-api", "backup": "rowlock-backup-run"}
APPLY = "rowctl cluster apply"
LEDGER, MAIL = "sandbox/ledger.jsonl", "mail"
API_SETTINGS = {
    # All servers must see one payment provider, and the test must see their emails.
    "sandbox-ledger": f"{SHARED}/{LEDGER}",
    "mail-dir": f"{SHARED}/{MAIL}",
    "webhook-anywhere": True,
    "stop-delay": 2,
}
POLL_PAUSE, POLL_TIMEOUT = 1, 2 * MINUTE


T = TypeVar("T")


def eventually(check: Callable[[], T], seconds: float = POLL_TIMEOUT) -> T:
    """Repeats a check until it passes, and returns its result. If it never does, its last failure says why."""
    deadline = time.monotonic() + seconds
    while True:
        try:
            return check()
        except Failure:
            if time.monotonic() > deadline:
                raise
        time.sleep(POLL_PAUSE)


def require(condition: object, fault: str) -> None:
    if not condition:
        raise Failure(fault)


class Shop:
    # `open` sets these.
    organiser: Organiser
    sales: Sales
    earlier_ledger: str

    def __init__(self, centre: DataCentre, file: ClusterFile) -> None:
        self.centre, self.administrator, self.file = centre, centre.administrator, file
        self.proxy = Proxy()
        # A renewal leaves these valid, so they must be revoked with their machines too.
        self.earlier_certificates: dict[str, list[Certificate]] = {}

    @classmethod
    def install(cls, centre: DataCentre, package: str, disks: dict[str, str]) -> "Shop":
        """`package` is `current` or `previous`. `disks` has the mount points of data disks, by machine."""
        install_package(centre.administrator.computer, package)
        example = centre.administrator.run("rowctl cluster init --example")
        shop = cls(centre, ClusterFile.from_example(example, centre.s3_variables))

        shop.file.settings["api"] |= API_SETTINGS
        shop.file.settings.setdefault("install", {})["ssh-user"] = SSH_USER
        shop.save_file()

        for entry in shop.file.machines:
            shop.add_server(entry["name"], entry["address"], package, disks.get(entry["name"]))
        shop.administrator.run("rowctl cluster init cluster.toml")
        for entry in shop.file.machines:
            shop.administrator.run(shop.install_command(entry["name"]))
        return shop

    def open(self) -> None:
        """Puts a new organiser's events on sale, and lets the guests in."""
        for address in self.addresses("api"):
            self.proxy.watch(address)
        eventually(self.check_doctor)

        # Each earlier guest has left lines in the ledger, so no guest's number is used twice.
        self.earlier_ledger = self.ledger()
        self.organiser = Organiser(self.proxy, self.new_token())
        self.sales = Sales(self.proxy, self.organiser.events, first_guest=self.earlier_ledger.count("\n"))

        self.wait_until_healthy()
        eventually(lambda: require(self.backups()["backups"], "the backup service has made no backup"))

    def save_file(self, name: str = "cluster.toml") -> None:
        self.administrator.run(f"cat >{name}", stdin=self.file.text())

    def add_server(self, name: str, address: str, package: str = "current", disk_at: str | None = None) -> Machine:
        """Provides a server with the package, but does not enter it in the cluster file."""
        server = self.centre.add_server(name, address, disk_at)
        install_package(server, package)
        self.proxy.watch(address)
        return server

    def install_command(self, name: str, folder: str = "shop") -> str:
        return f"{folder}/machines/{name}/install --ssh {SSH_USER}@{self.file.machine(name)['address']}"

    def servers(self) -> list[Machine]:
        return [self.centre.machine(entry["name"]) for entry in self.file.machines]

    def addresses(self, service: str) -> list[str]:
        return [entry["address"] for entry in self.file.running(service)]

    def units(self, name: str) -> list[str]:
        return [UNITS[service] for service in self.file.machine(name)["runs"]]

    def node_ids(self) -> dict[str, int]:
        """Returns the ids of the nodes by their machines."""
        inventory = json.loads((self.administrator.home / "shop/inventory.json").read_text())
        return {machine["name"]: machine["node"]["id"] for machine in inventory["machines"] if machine.get("node")}

    def new_token(self) -> str:
        return self.administrator.run("rowctl token --context shop --role organiser --subject olga").strip()

    def backups(self, location: str | None = None) -> JsonObject:
        """Returns the result of `rowctl backup list`, by default for the location in the cluster file."""
        variables = shlex.join(f"{name}={value}" for name, value in self.centre.s3_variables.items())
        location = location or self.file.settings["backup"]["location"]
        return dict(self.administrator.json(f"env {variables} rowctl backup list {location}"))

    def doctor(self) -> Json:
        return self.administrator.json("rowctl doctor")

    def check_doctor(self) -> None:
        self.administrator.run("rowctl doctor")

    def check_services(self) -> None:
        for server in self.servers():
            for unit in self.units(server.name):
                state = server.attempt(f"systemctl is-active {unit}").stdout.strip()
                require(state == "active", f"{unit} on {server.name} is {state}")

        unready = set(self.addresses("api")) - set(self.proxy.ready_servers())
        require(not unready, f"the API servers at {', '.join(sorted(unready))} are not ready")

    def wait_until_healthy(self) -> None:
        """Waits until all services run, `doctor` finds no fault, and every API server sells."""
        eventually(self.check_services)
        eventually(self.check_doctor)
        self.sales.wait_for_orders_at(self.addresses("api"))

    @contextmanager
    def without_outage(self) -> Iterator[None]:
        """Guests retry for minutes, so their orders alone would not show that all API servers were down together."""
        earlier = len(self.proxy.outages)
        yield
        outages = self.proxy.outages[earlier:]
        require(not outages, f"no API server was ready at: {'; '.join(outages)}")

    def shared(self, name: str) -> Path:
        return self.centre.lab.folder / "shared" / name

    def ledger(self) -> str:
        return self.shared(LEDGER).read_text() if self.shared(LEDGER).exists() else ""

    def emailed_link(self, order: Order) -> str | None:
        """Returns the token in the order link that the guest was sent."""
        for file in self.shared(MAIL).glob("*.eml"):
            if order.email.encode() in (content := file.read_bytes()):
                body = email.message_from_bytes(content, policy=email.policy.default).get_body(("plain",))
                if body and (link := re.search(r"/orders/([\w.-]*[\w-])", body.get_content())):
                    return link[1]
        return None

    def check_notifications(self) -> None:
        announced = self.organiser.announced_bookings()
        missing = [order.booking for order in self.sales.orders if order.booking not in announced]
        require(not missing, f"the organiser got no webhook for {len(missing)} orders, such as {missing[:3]}")

        emails = [file.read_bytes() for file in self.shared(MAIL).glob("*.eml")]
        recipients = {address.decode() for text in emails for address in re.findall(rb"guest-\d+@[\w.]+", text)}
        missing = [order.booking for order in self.sales.orders if order.email not in recipients]
        require(not missing, f"the guests of {len(missing)} orders got no email, such as {missing[:3]}")

    def check_posters(self) -> None:
        for server in self.addresses("api"):
            require(self.organiser.download_poster(server) == self.organiser.poster, f"{server} has another poster")

    def check_orders(self) -> None:
        audit.check(self.sales.orders, self.organiser, self.ledger(), self.earlier_ledger)

    def close(self) -> None:
        """Ends the sales, and checks that nothing was lost. Later calls do nothing."""
        if self.sales.is_over.is_set():
            return
        self.sales.stop()
        self.sales.require_no_failure()

        self.check_orders()
        self.check_posters()
        eventually(self.check_notifications)
        eventually(lambda: self.administrator.run("rowctl verify"))
