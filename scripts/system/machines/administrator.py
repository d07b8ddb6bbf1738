"""The administrator, who works on a computer of their own, and reaches the servers by ssh and sudo."""

import json
import subprocess
from dataclasses import dataclass
from pathlib import Path

from harness.errors import Failure
from harness.values import Json

from machines import host
from machines.job import Job
from machines.machine import PACKAGES, Machine

# The names differ, so that a command which forgets the user for ssh fails.
LOCAL_USER, SSH_USER = "alice", "admin"


def package_file(kind: str) -> str:
    """Returns a pattern for the shell. `kind` is `current` or `previous`."""
    return f"{PACKAGES}/{kind}/*.deb"


def install_package(machine: Machine, kind: str) -> None:
    machine.run(f"dpkg --install {package_file(kind)}")


def add_user_with_sudo(machine: Machine, user: str) -> None:
    machine.run(f"useradd --create-home --shell /bin/bash {user}")
    machine.run(f"umask 337 && cat >/etc/sudoers.d/{user}", stdin=f"{user} ALL=(ALL) NOPASSWD: ALL\n")
    machine.run("mkdir -m 700 .ssh", user)


@dataclass(frozen=True)
class Administrator:
    computer: Machine

    @property
    def home(self) -> Path:
        return self.computer.root / "home" / LOCAL_USER

    def set_up(self) -> None:
        add_user_with_sudo(self.computer, LOCAL_USER)
        self.run("ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519 && touch .ssh/known_hosts")

    def get_access(self, server: Machine) -> None:
        """Gets an account on a new server."""
        add_user_with_sudo(server, SSH_USER)
        server.run("cat >.ssh/authorized_keys", SSH_USER, stdin=self.run("cat .ssh/id_ed25519.pub"))
        self.learn_host_key(server)

    def learn_host_key(self, server: Machine) -> None:
        """Forgets any earlier key of the server's address."""
        host_key = server.run("cat /etc/ssh/ssh_host_ed25519_key.pub")
        self.run(f"ssh-keygen -R {server.address} && cat >>.ssh/known_hosts", stdin=f"{server.address} {host_key}")

    def start(self, command: str) -> Job:
        return self.computer.start(command, LOCAL_USER)

    def attempt(self, command: str) -> subprocess.CompletedProcess[str]:
        return self.computer.attempt(command, LOCAL_USER)

    def run(self, command: str, stdin: str = "") -> str:
        return self.computer.run(command, LOCAL_USER, stdin)

    def json(self, command: str) -> Json:
        """Returns the result of a command of rowctl, which may exit with 1 to say that it found a problem."""
        done = self.attempt(f"{command} --output json")
        try:
            return json.loads(done.stdout)
        except ValueError:
            raise Failure(host.describe_exit(command, done)) from None
