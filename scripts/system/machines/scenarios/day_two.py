"""The tasks of running a cluster. Each takes one edit of the cluster file and at most two commands."""

import base64
import datetime

from harness.timing import wait_for

from machines import audit, certificates
from machines.administrator import install_package, package_file
from machines.certificates import Certificate
from machines.proxy import require_success
from machines.sales import Order
from machines.scenario import Scenario
from machines.shop import APPLY, Shop, eventually, require

COMMANDS_MAX = 2
API_KEYS = ("token", "ticket", "webhook")


def change(shop: Shop, *commands: str) -> None:
    """Saves the step's edit, and runs its commands. Nothing else may touch the cluster or its folder."""
    require(len(commands) <= COMMANDS_MAX, f"a task may take {COMMANDS_MAX} commands, not {len(commands)}")
    shop.save_file()
    for command in commands:
        shop.administrator.run(command)

    is_unchanged = shop.administrator.run("cat cluster.toml") == shop.file.text()
    require(is_unchanged, "the commands have edited the cluster file")
    shop.wait_until_healthy()


def upgrade(shop: Shop) -> None:
    # rowctl refuses a package that is newer than itself.
    install_package(shop.administrator.computer, "current")

    with shop.without_outage():
        change(shop, f"{APPLY} --package {package_file('current')}", "rowctl upgrade finalize --yes")

    stage = shop.administrator.json("rowctl upgrade status")["stage"]
    require(stage == "finalized", f"the upgrade is at the stage {stage}")
    for server in shop.servers():
        check_package(shop, server.name)


def check_package(shop: Shop, name: str) -> None:
    server = shop.centre.machine(name)
    wanted = server.run(f"dpkg-deb --field {package_file('current')} Version").strip()
    installed = server.run("dpkg-query --show --showformat '${db:Status-Status} ${Version}' rowlock")
    require(installed == f"installed {wanted}", f"the package on {name} is {installed}, not {wanted}")

    for unit in shop.units(name):
        program = server.run(f"readlink /proc/$(systemctl show --value --property MainPID {unit})/exe")
        require("(deleted)" not in program, f"{unit} on {name} still runs the previous release")

    # dpkg asks about a configuration file that both a release and the machine have changed.
    listing = server.run("dpkg-query --show --showformat '${Conffiles}' rowlock")
    for path, checksum, *flags in map(str.split, filter(str.strip, listing.splitlines())):
        is_harmless = flags or server.attempt(f"md5sum {path}").stdout.startswith(checksum)
        require(is_harmless, f"dpkg will ask about {path} on {name} when a release changes that file")


def add_machine(shop: Shop) -> None:
    server = shop.add_server("d", "10.0.0.4")

    shop.file.machines.append({"name": "d", "address": server.address, "zone": "eu-1d", "runs": ["node", "api"]})
    with shop.without_outage():
        change(shop, APPLY)

    check_nodes(shop)


def check_nodes(shop: Shop) -> None:
    """Checks that the cluster has exactly the nodes of the file, and that each has the replicas that it should."""
    nodes = shop.administrator.json("rowctl node list")
    addresses = sorted(node["addr"].rpartition(":")[0] for node in nodes)
    require(addresses == sorted(shop.addresses("node")), f"the cluster has nodes at {addresses}")

    for node in nodes:
        require(node["up"] and node["replicas"] == node["wanted"] > 0, f"a node is not in full use: {node}")


def replace_machine(shop: Shop) -> None:
    """The machine with the backup service is lost, and gets a successor of another name and address."""
    lost = accepted_certificates(shop, "c")
    shop.centre.machine("c").destroy()
    server = shop.add_server("e", "10.0.0.5")

    shop.file.machine("c").update(name="e", address=server.address)
    change(shop, f"{APPLY} --yes")

    check_nodes(shop)
    check_revoked(shop, lost)
    wait_for_archive(shop)


def rebuild_machine(shop: Shop) -> None:
    """A machine with an API server is lost, and gets a successor of the same name and address."""
    lost = accepted_certificates(shop, "b")
    shop.centre.machine("b").destroy()
    shop.add_server("b", shop.file.machine("b")["address"])

    change(shop, f"{APPLY} --replace b --yes")

    check_nodes(shop)
    check_revoked(shop, lost)


def accepted_certificates(shop: Shop, name: str) -> list[Certificate]:
    """Returns a machine's certificates. All nodes must accept them, or a later refusal would prove nothing."""
    installed = certificates.installed_on(shop.centre.machine(name))
    for certificate in installed:
        for node in shop.addresses("node"):
            require(certificates.is_accepted(node, certificate), f"the node at {node} refuses {certificate.name}")
    return installed


def check_revoked(shop: Shop, revoked: list[Certificate]) -> None:
    keys_in_use = {it.key for server in shop.servers() for it in certificates.installed_on(server)}
    for certificate in revoked:
        require(certificate.key not in keys_in_use, f"a machine still uses the key of {certificate.name}")

    def check_refusals() -> None:
        for certificate in revoked:
            for node in shop.addresses("node"):
                is_accepted = certificates.is_accepted(node, certificate)
                require(not is_accepted, f"the node at {node} still accepts the old {certificate.name}")

    eventually(check_refusals)


def wait_for_archive(shop: Shop) -> None:
    """Waits until a restore from the file's location would have all that was sold up to this moment."""
    # The archive of an idle cluster records the time only rarely, so it may never reach the present.
    sold = shop.sales.last_order_at

    def check_ends() -> None:
        ends = [datetime.datetime.fromisoformat(shard["until"]) for shard in shop.backups()["ends"]]
        require(ends and min(ends) >= sold, f"the backups don't reach {sold}: the shards end at {list(map(str, ends))}")

    eventually(check_ends)


def renew_certificates(shop: Shop) -> None:
    shop.earlier_certificates = {server.name: certificates.installed_on(server) for server in shop.servers()}
    old = {it.pem for earlier in shop.earlier_certificates.values() for it in earlier}

    with shop.without_outage():
        change(shop, f"{APPLY} --renew-certificates")

    for server in shop.servers():
        for certificate in accepted_certificates(shop, server.name):
            require(certificate.pem not in old, f"{certificate.name} was not renewed")

    def check_nodes_use_them() -> None:
        for entry in shop.file.running("node"):
            installed = certificates.installed_on(shop.centre.machine(entry["name"]))
            presented = certificates.presented_by(entry["address"], installed[0])
            require(presented in [it.der() for it in installed], f"the node on {entry['name']} has its old certificate")

    eventually(check_nodes_use_them)


def rotate_keys(shop: Shop) -> None:
    old_order, old_keys, old_backups = shop.sales.orders[0], signing_keys(shop), shop.backups()["backups"]
    old_link = wait_for("the first guest's email", lambda: shop.emailed_link(old_order))
    old_recipients = backup_recipients(shop)

    with shop.without_outage():
        change(shop, "rowctl keys rotate token ticket webhook backup --yes")

    new_order, new_keys = shop.sales.orders[-1], signing_keys(shop)
    for kind in API_KEYS:
        require(new_keys[kind] - old_keys[kind], f"no new {kind} key signs")
    require(ticket_key_of(new_order) != ticket_key_of(old_order), "new tickets are signed with the old key")

    require(backup_recipients(shop) != old_recipients, "the backup service has no new key")
    eventually(lambda: require(len(shop.backups()["backups"]) > len(old_backups), "the new key caused no backup"))

    new_token, organisation = shop.new_token(), f"/api/v1/organisations/{shop.organiser.organisation}"
    for server in shop.addresses("api"):
        audit.check_guests_view(shop.proxy, old_order, old_link, server)
        audit.check_guests_view(shop.proxy, new_order, new_order.token, server)
        for token in (shop.organiser.token, new_token):
            require_success("the organiser's token", shop.proxy.send("GET", organisation, token, server=server))

        answer = shop.proxy.send("GET", "/.well-known/ticket-keys.json", server=server)
        published = {key["kid"] for key in require_success("the ticket keys", answer).json()["keys"]}
        require(published >= {ticket_key_of(old_order), ticket_key_of(new_order)}, f"doors get only {published}")

    for order in (old_order, new_order):
        admit(shop, order.ticket_codes[0])
    eventually(shop.check_notifications)


def signing_keys(shop: Shop) -> dict[str, set[str]]:
    keys = shop.administrator.json("rowctl keys list")["keys"]
    return {kind: {it["id"] for it in keys if (it["kind"], it["state"]) == (kind, "signing")} for kind in API_KEYS}


def backup_recipients(shop: Shop) -> str:
    return shop.centre.machine(shop.file.running("backup")[0]["name"]).run("cat /etc/rowlock/backup.key.pub")


def ticket_key_of(order: Order) -> str:
    """docs/build/scanners.md describes the code."""
    payload = base64.urlsafe_b64decode(order.ticket_codes[0].split(".")[1] + "==")
    return payload[37:45].hex()


def admit(shop: Shop, code: str) -> None:
    shop.proxy.call("POST", "/tickets/redeem", shop.organiser.token, {"code": code, "door": "North"})


def move_backups(shop: Shop) -> None:
    old_location, old_backups = shop.file.settings["backup"]["location"], shop.backups()["backups"]

    shop.file.settings["backup"]["location"] = "s3://backups/elsewhere"
    with shop.without_outage():
        change(shop, APPLY)

    shop.check_posters()
    wait_for_archive(shop)
    files = shop.backups()["backups"][-1]["api_files"]
    require(files and files["pictures"] and files["has_keys"], f"the new backup lacks the pictures or keys: {files}")
    require(len(shop.backups(old_location)["backups"]) >= len(old_backups), "the old location has lost backups")


def remove_machine(shop: Shop) -> None:
    """The first machine leaves. Its node founded the cluster, and is the first that contexts and settings name."""
    if len(shop.file.machines) <= 3:
        add_machine(shop)
    server, units = shop.centre.machine("a"), shop.units("a")
    retired = accepted_certificates(shop, "a") + shop.earlier_certificates.get("a", [])

    shop.file.machines.remove(shop.file.machine("a"))
    with shop.without_outage():
        change(shop, f"{APPLY} --yes")

    check_nodes(shop)
    check_revoked(shop, retired)
    for unit in units:
        is_running = server.attempt(f"systemctl is-active {unit} || systemctl is-enabled {unit}").returncode == 0
        require(not is_running, f"{unit} on the removed machine is still active or enabled")
    require(server.run("find /var/lib/rowlock -name node.json"), "the removed machine's data was deleted")
    check_no_secrets(shop, "a")


def secrets_on(shop: Shop, name: str) -> list[str]:
    """Returns a machine's files with keys or credentials, including those that `install` has moved aside."""
    patterns = ("*.key", "*.key.replaced-*", "api.env*", "backup.conf*")
    names = " -o ".join(f"-name '{pattern}'" for pattern in patterns)
    is_not_example = "! -exec grep -qx AWS_SECRET_ACCESS_KEY= '{}' ';'"
    return shop.centre.machine(name).run(f"find /etc/rowlock -type f '(' {names} ')' {is_not_example} -print").split()


def check_no_secrets(shop: Shop, name: str) -> None:
    left = secrets_on(shop, name)
    require(not left, f"the removed machine {name} still has {left}")


def restore(shop: Shop) -> None:
    """All machines are lost. The backups' last location and the last key bring back every order and the poster."""
    shop.close()
    wait_for_archive(shop)
    for server in shop.servers():
        server.destroy()
    server = shop.add_server("r", "10.0.0.6")

    shop.file.settings["machines"] = [{"name": "r", "address": server.address, "runs": ["node", "api", "backup"]}]
    # The poster must come from the backup, not from the place where the lost cluster kept it.
    shop.file.settings["api"]["pictures"] = "s3://backups/restored-pictures"
    shop.save_file()
    shop.administrator.run("rowctl cluster init cluster.toml --restore --identity shop/backup.key --dir restored")
    shop.administrator.run(shop.install_command("r", "restored"))
    shop.administrator.run("restored/restore")

    eventually(shop.check_services)
    eventually(shop.check_doctor)
    shop.check_orders()
    shop.check_posters()
    admit(shop, shop.sales.orders[0].ticket_codes[1])


def remove_after_restore(shop: Shop) -> None:
    """A restore onto the same machines moves the keys aside, and signs with the same ones. A removal deletes both."""
    shop.close()
    server = shop.add_server("s", "10.0.0.7")
    shop.file.machines.append({"name": "s", "address": server.address, "runs": ["api"]})
    shop.save_file()
    shop.administrator.run(APPLY)
    shop.administrator.run("rowctl backup wait")

    for old in shop.servers():
        old.run(f"systemctl stop {' '.join(shop.units(old.name))}")
    shop.administrator.run("rowctl cluster init cluster.toml --restore --identity shop/backup.key --dir again")
    for old in shop.servers():
        shop.administrator.run(f"{shop.install_command(old.name, 'again')} --replace")
    shop.administrator.run("again/restore")
    eventually(shop.check_services)
    require(any(".key.replaced-" in path for path in secrets_on(shop, "s")), "no key was moved aside")

    shop.file.machines.remove(shop.file.machine("s"))
    shop.save_file()
    shop.administrator.run(f"{APPLY} --yes")

    check_no_secrets(shop, "s")
    eventually(shop.check_doctor)
    shop.check_orders()


SCENARIO = Scenario(
    "day-two",
    [
        upgrade,
        add_machine,
        replace_machine,
        rebuild_machine,
        renew_certificates,
        rotate_keys,
        move_backups,
        remove_machine,
        restore,
        remove_after_restore,
    ],
    upgrade=upgrade,
)
