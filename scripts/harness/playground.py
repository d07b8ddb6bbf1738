"""Starts, queries and stops a playground through rowctl."""

import contextlib
import email
import email.policy
import json
import os
import re
import signal
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Self

from harness.errors import Failure
from harness.ports import Ports
from harness.programs import Programs
from harness.timing import wait_for
from harness.values import Json, JsonObject


@dataclass(frozen=True)
class Playground:
    """Three nodes and an API server, with their data in `folder`. Temporary files go into its parent."""

    programs: Programs
    ports: Ports
    folder: Path

    @contextlib.contextmanager
    def running(self, *flags: object) -> Iterator[Self]:
        ports = ("--http-port", self.ports.http, "--grpc-port", self.ports.first_grpc)
        try:
            self.rowctl("playground", "--detach", *ports, *flags)
            yield self
        finally:
            self.stop()

    def stop(self) -> None:
        # The build under test may be unable to stop its own processes.
        try:
            with contextlib.suppress(Failure):
                self.rowctl_text("playground", "stop")
        finally:
            self.kill([name for name in self.pids() if self.is_running(name)])

    def adopt_ports(self) -> None:
        """Moves stored data to this run's ports. rowctl refuses other ports than those in `plan.json`."""
        plan = self.folder / "plan.json"
        plan.write_text(json.dumps(json.loads(plan.read_text()) | {"grpc_port": self.ports.first_grpc}))

    def rowctl_text(self, *arguments: object) -> str:
        return self.programs.run("rowctl", *arguments, "--data", self.folder)

    def rowctl(self, *arguments: object) -> Json:
        return json.loads(self.rowctl_text(*arguments, "--output", "json"))

    def lost_sales(self) -> Json:
        # rowctl exits with 1 while one is not settled.
        done = self.programs.attempt("rowctl", "lost-sale", "list", "--all", "--data", self.folder, "--output", "json")
        return json.loads(done.stdout)["sales"]

    def token(self, role: str, subject: str) -> str:
        return self.rowctl_text("token", "--role", role, "--subject", subject).strip()

    def pids(self) -> dict[str, int]:
        """Returns the process ids by name: node-1, node-2, node-3, api, and api-2 and so on for further API servers."""
        try:
            state = json.loads((self.folder / "playground.json").read_text())
        except FileNotFoundError:
            return {}
        nodes = {f"node-{node['id']}": node["pid"] for node in state["nodes"]}
        apis = {f"api-{number}" if number > 1 else "api": api["pid"] for number, api in enumerate(state["apis"], 1)}
        return nodes | apis

    def is_running(self, name: str) -> bool:
        # The arguments tell our process from a zombie, and from another process that was given the same id.
        try:
            return bytes(self.folder) in Path(f"/proc/{self.pids()[name]}/cmdline").read_bytes()
        except OSError:
            return False

    def kill(self, names: Iterable[str], how: signal.Signals = signal.SIGKILL) -> None:
        pids = [self.pids()[name] for name in names]
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, how)
        wait_for("processes to exit", lambda: all(map(has_exited, pids)))

    def link_token(self, address: str, page: str) -> str:
        """Waits for an email to `address` with a link to `page`, and returns the link's token."""
        return self.mailed(address, rf"/{page}\?token=([^\s&]+)")

    def mailed(self, address: str, pattern: str) -> str:
        """Waits for an email to `address` whose text has `pattern`, and returns its first group."""
        return wait_for(f"an email to {address}", lambda: re.search(pattern, "\n".join(self.emails(address))))[1]

    def emails(self, address: str) -> list[str]:
        """Returns the texts of the emails to `address`, newest first."""
        files = sorted((self.folder / "mail").glob("*.eml"), key=os.path.getmtime, reverse=True)
        # Parsing is slow, and callers poll.
        contents = [content for content in map(Path.read_bytes, files) if address.encode() in content]
        messages = [email.message_from_bytes(content, policy=email.policy.default) for content in contents]
        bodies = [message.get_body(("plain",)) for message in messages if address in str(message["To"])]
        return [body.get_content() for body in bodies if body]

    def export_plan(self, venue: str) -> JsonObject:
        plan, companion = self.folder.parent / "plan.json", self.folder.parent / "companion.json"
        self.rowctl_text("venue", "export", venue, "--to", plan, "--companion", companion)
        return {"plan": json.loads(plan.read_text()), "companion": json.loads(companion.read_text())}

    def follow_feeds(self) -> None:
        """Brings the feed archive and the export for analytics up to date."""
        self.rowctl_text("feed", "archive", self.folder / "archive", "--once")
        self.rowctl_text("feed", "export", self.folder / "analytics", "--once")


def has_exited(pid: int) -> bool:
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0] == "Z"
    except OSError:
        return True
