"""Starts a playground as an ordinary user, as docs/operate/install.md says, and buys a ticket from it.

    scripts/harness/run release.ticket ARCHIVE|FOLDER

A folder must have the three programs. If root runs this, the user is `nobody`.
"""

import os
import pwd
import shutil
import signal
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

from harness import ports
from harness.api import Api, exchange
from harness.errors import Failure
from harness.playground import Playground
from harness.programs import NAMES, RUN_TIMEOUT, Programs
from harness.timing import wait_for

USER = "nobody"


@dataclass(frozen=True)
class User:
    uid: int
    gid: int
    home: Path

    def attempt(self, *words: object) -> subprocess.CompletedProcess[str]:
        """Runs a command without the caller's variables, such as a path to libraries that a user would lack."""
        command = [str(word) for word in words]
        if self.uid != os.geteuid():
            command = ["setpriv", f"--reuid={self.uid}", f"--regid={self.gid}", "--clear-groups", "--", *command]

        variables = {"HOME": str(self.home), "PATH": os.defpath}
        try:
            return subprocess.run(
                command, cwd=self.home, env=variables, capture_output=True, text=True, timeout=RUN_TIMEOUT
            )
        except subprocess.TimeoutExpired:
            raise Failure(f"{words[0]} timed out after {RUN_TIMEOUT} s") from None


@dataclass(frozen=True)
class UsersPrograms(Programs):
    user: User

    def attempt(self, name: str, *arguments: object, home: Path | None = None) -> subprocess.CompletedProcess[str]:
        return self.user.attempt(self.folder / name, *arguments)


def ordinary_user(home: Path) -> User:
    if os.geteuid() != 0:
        return User(os.geteuid(), os.getegid(), home)

    entry = pwd.getpwnam(USER)
    os.chown(home, entry.pw_uid, entry.pw_gid)
    return User(entry.pw_uid, entry.pw_gid, home)


def install(source: Path, user: User) -> Path:
    """Returns the user's folder of programs. The user may be unable to read `source`, and so gets a copy."""
    if source.is_dir():
        for name in NAMES:
            shutil.copyfile(source / name, user.home / name).chmod(0o755)
        return user.home

    archive = shutil.copyfile(source, user.home / "package.tar.gz")
    archive.chmod(0o644)
    unpacked = user.attempt("tar", "xf", archive)
    if unpacked.returncode:
        raise Failure(f"tar exited with {unpacked.returncode}: {unpacked.stderr.strip()}")
    return user.home / source.name.removesuffix(".tar.gz")


def require_owner(playground: Playground, user: User) -> None:
    for name, pid in playground.pids().items():
        if (uid := Path(f"/proc/{pid}").stat().st_uid) != user.uid:
            raise Failure(f"{name} runs as user {uid}, not as {user.uid}")


def buy(playground: Playground) -> str:
    """Makes the purchase of the README, and returns the booking."""
    status, _, _ = exchange(playground.ports.http, "GET", "/")
    if status != 200:
        raise Failure(f"the shop's front page has the status {status}")

    api = Api(playground, {"bob": {"role": "customer", "subject": "bob"}})
    events = wait_for("the sample events", lambda: api.get("/events/search?q=tempest")["events"])
    hold = api.post("/bookings", "bob", {"eventId": events[0]["id"], "bestAvailable": {"quantity": 1}})
    api.pay(hold, "bob")

    booking = api.get(f"/bookings/{hold['bookingId']}", "bob")
    if booking["status"] != "CONFIRMED" or len(booking["tickets"]) != 1:
        raise Failure(f"the paid booking is not confirmed with one ticket: {booking}")
    return str(hold["bookingId"])


def sell(source: Path) -> None:
    # TMPDIR may be private, and /tmp may forbid programs.
    with tempfile.TemporaryDirectory(prefix="rowlock-ticket.", dir="/var/tmp") as home, ports.reserve() as reserved:
        user = ordinary_user(Path(home))
        programs = UsersPrograms(install(source, user), user)
        print(programs.run("rowctl", "--version").strip(), flush=True)

        with Playground(programs, reserved, user.home / "data").running("--sample") as playground:
            require_owner(playground, user)
            booking = buy(playground)
        print(f"User {user.uid} has sold a ticket, in booking {booking}.")


if __name__ == "__main__":
    # The default action would leave the playground running.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        sell(Path(sys.argv[1]).resolve())
    except Failure as failure:
        sys.exit(f"error: {failure}")
