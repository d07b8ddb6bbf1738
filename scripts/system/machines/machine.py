"""One machine: a container that boots systemd, with a root file system and a network card of its own."""

import contextlib
import resource
import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path

from harness.errors import Failure
from harness.timing import wait_for

from machines import host
from machines.job import Job
from machines.lab import Lab, in_cgroup, is_populated, remove_cgroup

BRIDGE = "bridge0"
# Every machine mounts the lab's folders of these names. Only the second can be written.
PACKAGES, SHARED = "/srv/packages", "/srv/shared"
DISK_BYTES = 1024**3
# The names of the files with which a step fills a disk begin with this.
FILLER = "/var/lib/rowlock/filler"
# The first three would reach for a mirror, or lock dpkg. Nobody can type at the console.
MASKED_UNITS = ["apt-daily.timer", "apt-daily-upgrade.timer", "dpkg-db-backup.timer", "console-getty.service"]
# systemd-nspawn exits with 133 when its machine asks for a reboot.
REBOOT_LOOP = 'while "$@"; [ $? = 133 ]; do :; done'


@dataclass(frozen=True)
class Machine:
    """All state is in the lab's folder, so that each command of the script `lab` finds the same machines."""

    lab: Lab
    name: str

    @property
    def folder(self) -> Path:
        return self.lab.folder / "machines" / self.name

    @property
    def root(self) -> Path:
        return self.folder / "root"

    @property
    def address(self) -> str:
        return (self.folder / "address").read_text()

    @property
    def cgroup(self) -> Path:
        return self.lab.cgroup / f"machine-{self.name}"

    @property
    def disk_path(self) -> str | None:
        record = self.folder / "disk-path"
        return record.read_text() if record.exists() else None

    def create(self, address: str, disk_at: str | None = None) -> None:
        """Makes the machine without booting it. With `disk_at`, it has a second, small disk at that path."""
        for name in ("root", "changes", "work"):
            (self.folder / name).mkdir(parents=True)
        layers = f"lowerdir={self.lab.settings.system},upperdir={self.folder}/changes,workdir={self.folder}/work"
        host.run("mount", "-t", "overlay", "overlay", "-o", layers, self.root)

        (self.root / "etc/hostname").write_text(f"{self.name}\n")
        (self.root / "etc/hosts").write_text(f"127.0.0.1 localhost\n127.0.1.1 {self.name}\n")
        (self.root / "etc/dpkg/dpkg.cfg.d/unsafe-io").write_text("force-unsafe-io\n")
        for unit in MASKED_UNITS:
            (self.root / "etc/systemd/system" / unit).symlink_to("/dev/null")
        generate_ssh_key(self.root / "etc/ssh/ssh_host_ed25519_key")

        (self.folder / "address").write_text(address)
        host.run("ip", "netns", "add", self.name)
        host.run("ip", "link", "add", f"to-{self.name}", "type", "veth", "peer", "name", "eth0", "netns", self.name)
        host.run("ip", "link", "set", f"to-{self.name}", "master", BRIDGE, "up")
        # A successor gets the same hardware address, so that its neighbours need not wait for their ARP caches.
        hardware_address = "02:00:" + ":".join(f"{int(part):02x}" for part in address.split("."))
        host.run("ip", "-netns", self.name, "link", "set", "eth0", "address", hardware_address, "up")
        self.set_loopback(is_up=True)
        self.add_address()

        if disk_at:
            self.create_disk(disk_at)

    def create_disk(self, path: str) -> None:
        image, mount_point = self.folder / "disk.img", self.folder / "disk"
        with image.open("wb") as file:
            file.truncate(DISK_BYTES)
        mount_point.mkdir()

        host.run("mkfs.ext4", "-q", "-m", "0", image)
        host.run("mount", "-o", "loop", image, mount_point)
        (self.folder / "disk-path").write_text(path)

    def add_address(self) -> None:
        host.run("ip", "-netns", self.name, "address", "replace", f"{self.address}/24", "dev", "eth0")

    def remove_address(self) -> None:
        host.run("ip", "-netns", self.name, "address", "flush", "dev", "eth0")

    def set_loopback(self, is_up: bool) -> None:
        """Without that interface, the machine reaches all addresses but its own."""
        host.run("ip", "-netns", self.name, "link", "set", "lo", "up" if is_up else "down")

    def boot(self) -> None:
        """Returns once sshd runs. Rowlock's services may still be starting."""
        folder = self.lab.folder
        options = [
            *["--boot", f"--directory={self.root}", f"--machine={self.name}", "--console=passive"],
            # The host needs no systemd, and the machine gets nothing of the host's settings.
            *["--register=no", "--keep-unit", "--settings=no", "--link-journal=no"],
            *["--resolv-conf=off", "--timezone=off", f"--network-namespace-path=/run/netns/{self.name}"],
            # The machine may lack the right to raise this limit itself.
            f"--rlimit=RLIMIT_NOFILE=1024:{resource.getrlimit(resource.RLIMIT_NOFILE)[1]}",
            *[f"--bind-ro={folder}/packages:{PACKAGES}", f"--bind={folder}/shared:{SHARED}"],
            *[f"--bind-ro={source}:{path}" for path, source in self.lab.settings.mounts.items()],
            *([f"--bind={self.folder}/disk:{self.disk_path}"] if self.disk_path else []),
        ]
        command = in_cgroup(self.cgroup, "sh", "-c", REBOOT_LOOP, "machine", "systemd-nspawn", *options)

        log = self.lab.logs / f"{self.name}-container.log"
        with log.open("a") as file:
            container = subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=file, stderr=file, start_new_session=True
            )

        wait_for(f"{self.name} to boot", lambda: container.poll() is not None or self.boot_id())
        if container.returncode is not None:
            raise Failure(f"{self.name} did not boot: {log.read_text()}")

    def reboot(self) -> None:
        before = self.boot_id()
        self.attempt("systemctl reboot")
        wait_for(f"{self.name} to boot again", lambda: self.boot_id() not in (None, before))

    def power_off(self) -> None:
        self.attempt("systemctl poweroff")
        wait_for(f"{self.name} to shut down", lambda: not is_populated(self.cgroup))

    def destroy(self) -> None:
        """Loses the machine for good. It vanishes from the network first, so that no peer sees its ports close."""
        self.save_journal(self.lab.logs)
        host.run("ip", "link", "delete", f"to-{self.name}")
        remove_cgroup(self.cgroup)

        host.run("ip", "netns", "delete", self.name)
        host.run("umount", "--lazy", self.root, *([self.folder / "disk"] if self.disk_path else []))
        shutil.rmtree(self.folder)

    def init_pid(self) -> int | None:
        try:
            return int((self.cgroup / "payload/init.scope/cgroup.procs").read_text().split()[0])
        except (OSError, IndexError):
            return None

    def boot_id(self) -> str | None:
        """Returns an id that differs for each boot, or `None` unless sshd runs."""
        with contextlib.suppress(Failure):
            return self.query("systemctl is-active --quiet ssh && cat /proc/sys/kernel/random/boot_id")
        return None

    def save_journal(self, folder: Path) -> None:
        with contextlib.suppress(Failure), (folder / f"{self.name}-journal.log").open("a") as log:
            log.write(self.query("journalctl --no-pager --output short-precise"))

    def shell(self, command: str, user: str = "root") -> list[str]:
        """Returns the command line that runs a shell command here, in the user's home and with a new environment."""
        if not (pid := self.init_pid()):
            raise Failure(f"{self.name} is not running")
        login = ["setpriv", f"--reuid={user}", f"--regid={user}", "--init-groups", "--reset-env"]
        return ["nsenter", f"--target={pid}", "--all", *login, "bash", "-c", f"cd; export LANG=C.UTF-8; {command}"]

    def query(self, command: str) -> str:
        """Returns the output of a quick command that changes nothing, and keeps it out of the log."""
        return host.run(*self.shell(command))

    def start(self, command: str, user: str = "root") -> Job:
        return Job(self.shell(command, user), command, f"{user}@{self.name}", self.lab.command_log)

    def attempt(self, command: str, user: str = "root", stdin: str = "") -> subprocess.CompletedProcess[str]:
        """Runs a command that may fail."""
        return self.start(command, user).wait(stdin)

    def run(self, command: str, user: str = "root", stdin: str = "") -> str:
        """Runs a command that must succeed, and returns its output."""
        done = self.attempt(command, user, stdin)
        if done.returncode:
            raise Failure(f"on {self.name}, {host.describe_exit(command, done)}")
        return done.stdout


def generate_ssh_key(file: Path) -> None:
    host.run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "", "-f", file)
