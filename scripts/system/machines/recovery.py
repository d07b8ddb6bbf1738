"""Gets the shop working again after a failed step, so that the next steps need no new machines.

It uses `init` and the install scripts, because the step may have failed in `apply`. It does not bring back lost data or
machines, and finishes no change of the cluster's machines.
"""

from harness.errors import Failure

from machines.cluster_file import ClusterFile
from machines.data_centre import DataCentre
from machines.machine import FILLER
from machines.shop import Shop, eventually, require

# The lab's folder has a file of this name, with the cluster file as it was before the last step.
WORKING_FILE = "working.toml"
# New machines take no longer than this.
RECOVERY_TIME_MAX = 45


def remember(shop: Shop) -> None:
    (shop.centre.lab.folder / WORKING_FILE).write_text(shop.file.text())


def last_files(centre: DataCentre) -> tuple[ClusterFile, ClusterFile]:
    """Returns the cluster file from before the last step, and the one that the administrator has."""
    working = centre.lab.folder / WORKING_FILE
    require(working.exists(), "no shop was set up on these machines. End them with: scripts/system/machines/lab down")

    return ClusterFile.parse(working.read_text()), ClusterFile.parse(centre.administrator.run("cat cluster.toml"))


def recover(shop: Shop) -> None:
    """Fails unless the guests of this run can go on buying."""
    require(not shop.sales.is_over.is_set(), "the sales have ended")
    shop.sales.require_no_failure()
    working, _ = last_files(shop.centre)
    require(working.machines == shop.file.machines, "the step has changed the cluster's machines")

    shop.file = working
    switch_on(shop)
    reinstall(shop)
    shop.wait_until_healthy()


def resume(centre: DataCentre, is_upgrade_left: bool) -> Shop:
    """Returns the shop that an earlier run has left. It gets the current programs, unless a step is to install them."""
    working, last = last_files(centre)
    # A change of the machines can't be undone, so somebody must have finished it by hand.
    shop = Shop(centre, working if working.machines == last.machines else last)
    switch_on(shop)

    if is_upgrade_left:
        return shop
    centre.install_everywhere()
    try:
        reinstall(shop)
    except Failure as failure:
        raise Failure(f"{failure}\nMend the shop with scripts/system/machines/lab, or use new machines") from None
    return shop


def switch_on(shop: Shop) -> None:
    """Undoes what the steps do to a machine's system."""
    for server in shop.servers():
        server.set_loopback(is_up=True)
        server.add_address()
        if not server.init_pid():
            server.boot()

        units = " ".join(shop.units(server.name))
        server.attempt(f"rm -f {FILLER}*; systemctl unmask {units}; systemctl kill --signal CONT {units}")
        shop.administrator.learn_host_key(server)


def reinstall(shop: Shop) -> None:
    shop.save_file()
    shop.administrator.run("rowctl cert renew --all --certs shop/certs")
    shop.administrator.run("rowctl cluster init cluster.toml")

    for server in shop.servers():
        # `install` overwrites no key that the folder lacks.
        server.run("rm -f /etc/rowlock/ticket.key")
        shop.administrator.run(f"{shop.install_command(server.name)} --reload-only")
        server.run(f"systemctl restart {' '.join(shop.units(server.name))}")

    eventually(shop.check_doctor, RECOVERY_TIME_MAX)
    for node in shop.administrator.json("rowctl node list"):
        if node["leaders_drained"]:
            shop.administrator.run(f"rowctl node drain {node['id']} --leaders-only --undo")
