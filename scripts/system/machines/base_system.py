"""The files that all machines share: a minimal system of the host's release, with systemd, sshd and sudo."""

import hashlib
import platform
import shlex
import shutil
from pathlib import Path

from harness.errors import Failure

from machines import host

SERVER = ["systemd", "systemd-sysv", "dbus", "openssh-server", "openssh-client", "sudo", "iproute2"]
# Machines reach no mirror, so they need the dependencies of Rowlock's package in advance.
DEPENDENCIES = ["adduser", "ca-certificates", "libstdc++6"]
FOR_PEOPLE = ["curl", "jq", "less", "nano", "procps"]
PACKAGES = ",".join(SERVER + DEPENDENCIES + FOR_PEOPLE)


def prepare() -> Path:
    """Returns the system's root folder, and makes it if it is not cached."""
    # The same release has the C library that the programs were built for.
    release = platform.freedesktop_os_release().get("VERSION_CODENAME", "")
    system = host.FOLDER / f"system-{release}-{hashlib.sha256(PACKAGES.encode()).hexdigest()[:12]}"

    with host.lock("system"):
        if not system.is_dir():
            bootstrap(release, system)
    return system


def bootstrap(release: str, system: Path) -> None:
    mirror = find_mirror(release)
    print(f"Installing {release} in {system}. This is done once, and takes minutes.", flush=True)

    partial, downloads = host.FOLDER / "system.partial", host.FOLDER / "downloads"
    shutil.rmtree(partial, ignore_errors=True)
    downloads.mkdir(exist_ok=True)

    # In namespaces of its own, an interrupted debootstrap leaves neither mounts nor processes behind.
    isolated = ["unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
    options = ["--variant=minbase", f"--include={PACKAGES}", f"--cache-dir={downloads}"]
    host.run(*isolated, "debootstrap", *options, release, partial, mirror, variables=apt_proxies())

    for file in [*partial.glob("etc/ssh/ssh_host_*"), *partial.glob("var/cache/apt/archives/*.deb")]:
        file.unlink()
    # Machines reach no mirror, and apt would read its lists for seconds at each installation.
    shutil.rmtree(partial / "var/lib/apt/lists")
    (partial / "etc/apt/sources.list").write_text("")
    # Each machine gets an id of its own when it boots.
    (partial / "etc/machine-id").write_text("")
    (partial / "var/lib/dbus/machine-id").unlink(missing_ok=True)
    (partial / "etc/resolv.conf").write_text("")

    partial.rename(system)
    shutil.rmtree(downloads)


def find_mirror(release: str) -> str:
    """Returns the address from which the host's apt gets its own release."""
    advice = "the test needs Debian or a derivative, whose apt has that release among its sources"
    if not release or not shutil.which("apt-get"):
        raise Failure(f"this system has no release name or no apt: {advice}")

    wanted = ["Created-By: Packages", "Component: main"]
    targets = host.run("apt-get", "indextargets", "--format", "$(RELEASE) $(CODENAME) $(REPO_URI)", *wanted)
    for line in targets.splitlines():
        *names, mirror = line.split()
        if release in names and mirror.startswith(("http:", "https:", "file:")):
            return mirror
    raise Failure(f"apt knows no mirror of {release}. Run `apt-get update`; {advice}")


def apt_proxies() -> dict[str, str]:
    """Returns apt's proxies as the variables that debootstrap reads."""
    settings = ["http_proxy", "Acquire::http::Proxy", "https_proxy", "Acquire::https::Proxy"]
    assignments = [word.partition("=") for word in shlex.split(host.run("apt-config", "shell", *settings))]
    return {name: value for name, _, value in assignments if "://" in value}
