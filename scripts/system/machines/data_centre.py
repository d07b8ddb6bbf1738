"""The inside of a lab: a network with servers, an S3 server and the administrator's computer.

The addresses are those of the example cluster file. The test itself has the address of the proxy.
"""

import json
import subprocess
from dataclasses import dataclass

from harness.errors import Failure

from machines import host
from machines.administrator import Administrator, install_package
from machines.lab import Lab
from machines.machine import BRIDGE, Machine

PROXY_ADDRESS, OFFICE_ADDRESS = "10.0.0.9", "10.0.0.100"
OFFICE = "office"
S3_PORT = 3900


@dataclass(frozen=True)
class DataCentre:
    lab: Lab

    @property
    def administrator(self) -> Administrator:
        return Administrator(Machine(self.lab, OFFICE))

    @property
    def s3_variables(self) -> dict[str, str]:
        return dict(json.loads((self.lab.folder / "s3.json").read_text()))

    def machines(self) -> list[Machine]:
        return [Machine(self.lab, folder.name) for folder in sorted((self.lab.folder / "machines").iterdir())]

    def machine(self, name: str) -> Machine:
        if (machine := Machine(self.lab, name)) not in self.machines():
            raise Failure(f"there is no machine {name}, only {', '.join(it.name for it in self.machines())}")
        return machine

    def build(self) -> None:
        host.run("ip", "link", "set", "lo", "up")
        # A bridge without a fixed hardware address changes it when a machine is added or destroyed.
        host.run("ip", "link", "add", BRIDGE, "address", "02:00:00:00:00:01", "up", "type", "bridge")
        host.run("ip", "address", "add", f"{PROXY_ADDRESS}/24", "dev", BRIDGE)
        self.start_s3()

        self.administrator.computer.create(OFFICE_ADDRESS)
        self.administrator.computer.boot()
        self.administrator.set_up()

    def start_s3(self) -> None:
        log = self.lab.logs / "s3.log"
        command = [str(host.ROOT / ".ci/servers/s3-server"), str(self.lab.folder / "s3"), str(S3_PORT), PROXY_ADDRESS]
        with log.open("w") as file:
            server = subprocess.Popen(
                command,
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=file,
                text=True,
                start_new_session=True,
            )

        assert server.stdout
        variables = {}
        while line := server.stdout.readline().strip():
            name, _, variables[name] = line.partition("=")
        if not variables:
            raise Failure(f"the S3 server did not start: {log.read_text()}")
        (self.lab.folder / "s3.json").write_text(json.dumps(variables))

    def install_everywhere(self) -> None:
        """Installs the current package on all machines that are switched on. It restarts no service."""
        for machine in self.machines():
            if machine.init_pid():
                install_package(machine, "current")

    def add_server(self, name: str, address: str, disk_at: str | None = None) -> Machine:
        """Boots a server without Rowlock, at which the administrator can log in."""
        for machine in self.machines():
            if name == machine.name or address == machine.address:
                raise Failure(f"the machine {machine.name} exists already, at {machine.address}")

        server = Machine(self.lab, name)
        server.create(address, disk_at)
        server.boot()
        self.administrator.get_access(server)
        return server
