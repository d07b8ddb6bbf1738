"""Empty machines with systemd and sshd, for trying Rowlock's package by hand. Needs root."""

import argparse
import ipaddress
import os
import re
import shlex
import subprocess
import sys

from harness.errors import Failure

from machines import base_system, host, lab, packages
from machines.administrator import LOCAL_USER, SSH_USER, package_file
from machines.cluster_file import SECOND_S3_KEY
from machines.data_centre import OFFICE, OFFICE_ADDRESS, PROXY_ADDRESS, DataCentre
from machines.lab import KEPT
from machines.machine import SHARED

PROGRAM = "scripts/system/machines/lab"
NAMES = "abcdefgh"
NETWORK = ipaddress.ip_network("10.0.0.0/24")
PROXY = "proxy"


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog=PROGRAM, description=__doc__)
    parser.add_argument("--inside", action="store_true", help=argparse.SUPPRESS)
    actions = parser.add_subparsers(dest="action", required=True)

    up = actions.add_parser("up", help="boot servers, the administrator's computer and an S3 server")
    up.add_argument("--machines", type=int, choices=range(len(NAMES) + 1), default=3, help="default: %(default)s")
    packages.add_options(up)

    run = actions.add_parser("run", help="run a shell command on a machine, or open a shell there")
    run.add_argument("name", help=f"a server, {OFFICE}, or {PROXY} for the host's own programs in the lab's network")
    run.add_argument("command", nargs=argparse.REMAINDER, help="its words are joined by spaces, as by ssh")

    add = actions.add_parser("add", help="boot a further server")
    add.add_argument("name")
    add.add_argument("address", type=ipaddress.IPv4Address, help=f"in {NETWORK}")
    add.add_argument("--disk-at", metavar="PATH", help="mount a data disk of 1 GiB there")

    install = actions.add_parser("install", help="install new programs on all machines, and restart no service")
    packages.add_options(install)

    actions.add_parser("boot", help="switch a machine on again").add_argument("name")
    actions.add_parser("destroy", help="lose a machine for good").add_argument("name")
    actions.add_parser("down", help="end all machines, and delete their data")
    return parser.parse_args()


def up(options: argparse.Namespace) -> None:
    host.require_machines()
    lab.exit_on_signals()
    debs = {"current": packages.current(options)}
    # The previous release takes as long to build as a release, so this command does not build it.
    built = host.TARGET / "previous-release"
    if options.previous_programs or (built / "recipe").exists():
        debs["previous"] = packages.previous(options.previous_programs or built)

    with lab.running(base_system.prepare(), debs, is_kept=True):
        command = KEPT.inside("by_hand", "--inside", *sys.argv[1:])
        if subprocess.Popen(command, start_new_session=True).wait():
            raise Failure("the machines did not start")


def build(centre: DataCentre, count: int) -> None:
    centre.build()
    for number, name in enumerate(NAMES[:count], 1):
        centre.add_server(name, str(NETWORK[number]))

    folder = os.environ.get("MACHINES_FOLDER")
    program = f"MACHINES_FOLDER={shlex.quote(folder)} {PROGRAM}" if folder else PROGRAM
    files = " and ".join(package_file(kind.name) for kind in sorted((KEPT.folder / "packages").iterdir()))
    machines = "\n".join(f"  {machine.name:8}{machine.address}" for machine in centre.machines())
    variables = "\n".join(f'  {name} = "{value}"' for name, value in centre.s3_variables.items())
    print(f"""These machines run, without Rowlock and without a route to other networks:
{machines}
{OFFICE} is the administrator's computer. Its user {LOCAL_USER} can `ssh {SSH_USER}@ADDRESS`, and use sudo everywhere.
All machines have {files}, and share the folder {SHARED}.

The S3 server has the bucket `backups`:
{variables}
For [api.env], use the access key {SECOND_S3_KEY} with the same secret.

  {program} run {OFFICE} 'sudo apt install --yes {package_file("current")}'
  {program} run a       opens a shell; `run {PROXY}` has this computer's programs, at {PROXY_ADDRESS}
  {program} down        ends it all; --help shows how to add and destroy machines""")


def run(centre: DataCentre, name: str, words: list[str]) -> None:
    command = " ".join(words) or "exec bash"
    if name == PROXY:
        line = ["bash", "-c", command]
    else:
        line = centre.machine(name).shell(command, LOCAL_USER if name == OFFICE else SSH_USER)
    os.execvp(line[0], line)


def add(centre: DataCentre, name: str, address: ipaddress.IPv4Address, disk_at: str | None) -> None:
    # The name becomes part of a network interface's, which has at most 15 characters.
    if not re.fullmatch(r"[a-z][a-z0-9-]{0,11}", name) or name == PROXY:
        raise Failure(f"a name has up to 12 small letters, digits and hyphens, and is not {PROXY}")
    if address not in NETWORK.hosts() or str(address) in (PROXY_ADDRESS, OFFICE_ADDRESS):
        raise Failure(f"choose an address in {NETWORK} other than {PROXY_ADDRESS} and {OFFICE_ADDRESS}")
    centre.add_server(name, str(address), disk_at)


def act_inside(options: argparse.Namespace) -> None:
    centre = DataCentre(KEPT)
    if options.action == "up":
        build(centre, options.machines)
    elif options.action == "run":
        run(centre, options.name, options.command)
    elif options.action == "add":
        add(centre, options.name, options.address, options.disk_at)
    elif options.action == "install":
        centre.install_everywhere()
    elif options.action == "destroy":
        centre.machine(options.name).destroy()
    elif not (machine := centre.machine(options.name)).init_pid():
        machine.boot()


def main() -> None:
    options = parse_options()
    host.require_root()

    if options.inside:
        act_inside(options)
    elif options.action == "up":
        up(options)
    elif options.action == "down":
        lab.stop_undisturbed(KEPT)
    elif KEPT.holder():
        if options.action == "install":
            host.require_machines()
            lab.kept_with(packages.current(options))
        os.execvp("nsenter", KEPT.inside("by_hand", "--inside", *sys.argv[1:]))
    else:
        raise Failure(f"no machines are running in {host.FOLDER}. Start them with: {PROGRAM} up")


if __name__ == "__main__":
    try:
        main()
    except Failure as failure:
        sys.exit(f"error: {failure}")
