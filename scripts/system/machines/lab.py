"""A lab: private namespaces for processes, mounts and the network, in which one test makes its machines.

One process holds the namespaces. When it ends, the kernel ends all others, and removes their mounts and addresses.
That leaves a folder and empty control groups, which `stop` removes. If the test was killed, the next one does.
"""

import contextlib
import json
import os
import secrets
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from harness.errors import Failure
from harness.timing import wait_for

from machines import host
from machines.packages import Package

LABS = host.FOLDER / "labs"
SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
CGROUPS = Path("/sys/fs/cgroup")

# systemd-nspawn keeps its state in /run. It must see only version 2 of control groups, also on a host that has both.
# With SIGCHLD ignored, the kernel reaps the orphans that the holder inherits.
HOLDER = """
mount -t tmpfs tmpfs /run
[ ! -d /sys/fs/cgroup/unified ] || mount --bind /sys/fs/cgroup/unified /sys/fs/cgroup
echo ready
exec env --ignore-signal=CHLD "$@"
"""


class Settings(NamedTuple):
    # This path is relative to the root of the control groups.
    cgroup: str
    system: str
    mounts: dict[str, str]


@dataclass(frozen=True)
class Lab:
    folder: Path

    @property
    def settings(self) -> Settings:
        return Settings(**json.loads((self.folder / "lab.json").read_text()))

    @property
    def cgroup(self) -> Path:
        unified = CGROUPS / "unified"
        return (unified if unified.is_dir() else CGROUPS) / self.settings.cgroup

    @property
    def logs(self) -> Path:
        return self.folder / "logs"

    @property
    def command_log(self) -> Path:
        return self.logs / "commands.log"

    def holder(self) -> int | None:
        """Returns the id of a process that has the lab's namespaces, if the lab is running."""
        try:
            return int((self.cgroup / "holder/cgroup.procs").read_text().split()[0])
        except (FileNotFoundError, IndexError):
            return None

    def inside(self, module: str, *arguments: str) -> list[str]:
        """Returns the command that runs a module of this package in the lab."""
        namespaces = f"/proc/{self.holder()}/ns"
        enter = [f"--mount={namespaces}/mnt", f"--net={namespaces}/net", f"--pid={namespaces}/pid_for_children"]
        python = [sys.executable, "-P", "-m", f"machines.{module}"]
        return ["nsenter", *enter, "env", f"--chdir={Path.cwd()}", *python, *arguments]

    def start(self, system: Path, packages: dict[str, Package], is_kept: bool) -> subprocess.Popen[bytes]:
        """Starts the holder. Unless the lab is kept, it ends when this process closes its input or dies."""
        for name in ("logs", "machines", "shared"):
            (self.folder / name).mkdir(parents=True)
        for kind, package in packages.items():
            self.offer(kind, package)

        mounts = {path: folder for package in packages.values() for path, folder in package.mounts.items()}
        settings = Settings(str(own_cgroup() / f"rowlock-lab-{secrets.token_hex(4)}"), str(system), mounts)
        (self.folder / "lab.json").write_text(json.dumps(settings._asdict()))

        namespaces = ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
        waiting = ["sleep", "infinity"] if is_kept else ["cat"]
        command = in_cgroup(self.cgroup / "holder", *namespaces, "sh", "-ec", HOLDER, "holder", *waiting)
        pipe = subprocess.PIPE
        holder = subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=subprocess.STDOUT, start_new_session=True)

        assert holder.stdout
        if (answer := holder.stdout.readline()) != b"ready\n":
            raise Failure(f"could not make namespaces. A container needs --privileged for this: {answer.decode()}")
        return holder

    def offer(self, kind: str, package: Package) -> None:
        """Makes the package the only one of its kind that the machines see."""
        folder = self.folder / "packages" / kind
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir(parents=True)
        host.run("cp", "--reflink=auto", "--no-preserve=mode", package.file, folder)

    def stop(self) -> None:
        with contextlib.suppress(FileNotFoundError):
            remove_cgroup(self.cgroup)
        if self.folder.exists():
            shutil.rmtree(self.folder)


KEPT = Lab(LABS / "kept")


def kept_with(package: Package) -> Lab:
    """Returns the lab that is still running, and gives it another current package."""
    if not KEPT.holder():
        raise Failure(f"no machines are running in {host.FOLDER}")
    if missing := set(package.mounts.values()) - set(KEPT.settings.mounts.values()):
        raise Failure(f"these programs read {', '.join(sorted(missing))}, which the running machines have not mounted")

    KEPT.offer("current", package)
    return KEPT


@contextlib.contextmanager
def running(system: Path, packages: dict[str, Package], is_kept: bool) -> Iterator[Lab]:
    """Yields an empty lab. A kept one outlives the block, unless that ends with an exception."""
    lab = KEPT if is_kept else Lab(LABS / str(os.getpid()))
    with contextlib.ExitStack() as clean_up:
        with host.lock("labs"):
            remove_abandoned()
            if lab.holder():
                raise Failure("machines are running already. End them with: scripts/system/machines/lab down")

            clean_up.callback(stop_undisturbed, lab)
            holder = lab.start(system, packages, is_kept)

        yield lab
        if is_kept:
            clean_up.pop_all()

    # This reaps the holder. Until here, the variable has kept its input open.
    holder.poll()


def exit_on_signals() -> None:
    """Makes signals unwind the stack, so that labs are removed."""
    for number in SIGNALS:
        signal.signal(number, lambda received, _: sys.exit(f"error: ended by {signal.Signals(received).name}"))


def stop_undisturbed(lab: Lab) -> None:
    """Defers signals, so that a second Ctrl-C does not leave half a lab."""
    signal.pthread_sigmask(signal.SIG_BLOCK, SIGNALS)
    try:
        with host.lock("labs"):
            lab.stop()
    finally:
        signal.pthread_sigmask(signal.SIG_UNBLOCK, SIGNALS)


def remove_abandoned() -> None:
    for lab in map(Lab, LABS.glob("*")):
        if not lab.holder():
            lab.stop()


def own_cgroup() -> Path:
    for line in Path("/proc/self/cgroup").read_text().splitlines():
        if line.startswith("0::/"):
            return Path(line.removeprefix("0::/"))
    raise Failure("the machines need version 2 of control groups, which this kernel has not mounted")


def in_cgroup(cgroup: Path, *command: str) -> list[str]:
    """Makes the control group, and returns a command line that runs the command in it."""
    try:
        cgroup.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise Failure(f"could not make a control group. A container needs --privileged for this: {error}") from None
    if not (cgroup / "cgroup.kill").exists():
        raise Failure("the machines need Linux 5.14 or later, with version 2 of control groups")
    return ["sh", "-ec", 'echo $$ >"$0/cgroup.procs"; exec "$@"', str(cgroup), *command]


def is_populated(cgroup: Path) -> bool:
    return "populated 1" in (cgroup / "cgroup.events").read_text()


def remove_cgroup(cgroup: Path) -> None:
    """Kills all processes in the control group and below it at once."""
    (cgroup / "cgroup.kill").write_text("1")
    wait_for(f"the processes of {cgroup.name} to end", lambda: not is_populated(cgroup))

    for folder, _, _ in os.walk(cgroup, topdown=False):
        os.rmdir(folder)
