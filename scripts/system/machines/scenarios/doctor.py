"""Ways to break the shop. `rowctl doctor` must name each cause, and the commands that it advises must cure it."""

import json
import secrets
import shlex

from harness.errors import Failure
from harness.timing import MINUTE
from harness.values import JsonObject

from machines import host
from machines.scenario import Scenario
from machines.shop import Shop, eventually, require

# The slowest fault shows after 30 seconds, and the guests give up after two minutes.
DIAGNOSIS_TIME_MAX = MINUTE
FAULT_STATUS = 1


def check_cure(shop: Shop, kind: str, machines: set[str], mention: str = "") -> None:
    """Checks that doctor names the fault with exactly these machines, and that its advice lets all servers sell."""
    findings = eventually(lambda: diagnose(shop, kind, machines, mention), DIAGNOSIS_TIME_MAX)

    cures = [step["run"] for finding in findings for step in finding["steps"] if step["kind"] == "cure"]
    require(cures, f"doctor advises no cure: {findings}")
    for command in dict.fromkeys(cures):
        shop.administrator.run(f"sh -c {shlex.quote(command)}")

    eventually(shop.check_doctor)
    for server in shop.addresses("api"):
        shop.sales.buy_at(server, shop.organiser.events[0])
    eventually(shop.check_services)
    shop.sales.require_no_failure()


def diagnose(shop: Shop, kind: str, machines: set[str], mention: str) -> list[JsonObject]:
    """Returns the faults of this kind. One of them must be the first, because doctor says to begin with that."""
    done = shop.administrator.attempt("rowctl doctor --output json")
    if done.returncode != FAULT_STATUS or not done.stdout:
        raise Failure(f"doctor does not find {kind}: {host.describe_exit('rowctl doctor', done)}")

    faults = [finding for finding in json.loads(done.stdout)["findings"] if finding["severity"] == "fault"]
    found = "; ".join(f"{fault['kind']}: {fault['what']}" for fault in faults)
    require(faults[0]["kind"] == kind, f"doctor does not begin with {kind}: {found}")

    findings = [fault for fault in faults if fault["kind"] == kind]
    named = {name for finding in findings for name in machines_in(shop, finding)}
    require(named == machines, f"doctor names the machines {sorted(named)}, not {sorted(machines)}: {found}")
    require(mention in findings[0]["what"], f"doctor does not mention {mention}: {found}")
    return findings


def machines_in(shop: Shop, finding: JsonObject) -> set[str]:
    """A finding names a machine by its name, its address or its node."""
    named = {name for name, node in shop.node_ids().items() if node in finding["nodes"]}
    for entry in shop.file.machines:
        if f"machine {entry['name']} " in finding["what"] or f"{entry['address']}:" in finding["what"]:
            named.add(entry["name"])
    return named


def on_each(shop: Shop, machines: set[str], command: str) -> None:
    for name in sorted(machines):
        shop.centre.machine(name).run(command)


def stopped_node(shop: Shop) -> None:
    shop.centre.machine("b").run("systemctl stop rowlock-node")

    check_cure(shop, "node-unreachable", {"b"})


def frozen_node(shop: Shop) -> None:
    shop.centre.machine("b").run("systemctl kill --signal STOP rowlock-node")

    check_cure(shop, "node-unreachable", {"b"})


def wrong_node_flag(shop: Shop) -> None:
    """The node exits with a status after which systemd does not start it again."""
    server = shop.centre.machine("a")
    server.run("sed -i 's/--listen /--no-such-flag --listen /' /etc/rowlock/node.conf")
    server.attempt("systemctl restart rowlock-node")

    check_cure(shop, "node-unreachable", {"a"})


def lost_node_key(shop: Shop) -> None:
    server = shop.centre.machine("c")
    server.run("rm /etc/rowlock/tls/node.key")
    server.attempt("systemctl restart rowlock-node")

    check_cure(shop, "node-unreachable", {"c"})


def wiped_node(shop: Shop) -> None:
    server = shop.centre.machine("c")
    server.run("systemctl stop rowlock-node && find /var/lib/rowlock/node -mindepth 1 -delete")
    server.run("systemctl start rowlock-node")

    check_cure(shop, "node-refused", {"c"})


def stopped_majority(shop: Shop) -> None:
    on_each(shop, {"b", "c"}, "systemctl stop rowlock-node")

    check_cure(shop, "majority-lost", {"b", "c"})


def frozen_majority(shop: Shop) -> None:
    """`apply` restarts no node without a majority, so this cure goes through ssh."""
    on_each(shop, {"b", "c"}, "systemctl kill --signal STOP rowlock-node")

    check_cure(shop, "majority-lost", {"b", "c"})


def stopped_cluster(shop: Shop) -> None:
    on_each(shop, {"a", "b", "c"}, "systemctl stop rowlock-node")

    check_cure(shop, "no-answer", set())


def cut_off_api_server(shop: Shop) -> None:
    """The API server on a reaches all nodes but that of its own machine, which leads a shard. It stays ready."""
    server, node = shop.centre.machine("a"), shop.node_ids()["a"]

    def check_leader() -> None:
        nodes = shop.administrator.json("rowctl node list")
        require(any(it["id"] == node and it["leads"] for it in nodes), f"node {node} leads no shard: {nodes}")

    eventually(check_leader)
    server.set_loopback(is_up=False)

    check_cure(shop, "api-server-cut-off", {"a"}, mention="API server of machine a")
    for event in shop.organiser.events:
        shop.sales.buy_at(server.address, event)

    server.set_loopback(is_up=True)
    eventually(lambda: require(not any(it["unreached_nodes"] for it in shop.doctor()["api_servers"]), "a is cut off"))
    shop.administrator.run(f"rowctl node drain {node} --leaders-only --undo")


def disabled_api_servers(shop: Shop) -> None:
    on_each(shop, {"a", "b"}, "systemctl disable --now rowlock-api")

    check_cure(shop, "api-server-down", {"a", "b"})
    on_each(shop, {"a", "b"}, "systemctl is-enabled rowlock-api")


def masked_api_server(shop: Shop) -> None:
    server = shop.centre.machine("a")
    server.run("systemctl stop rowlock-api && rm /etc/systemd/system/rowlock-api.service && systemctl mask rowlock-api")

    check_cure(shop, "api-server-down", {"a"})


def frozen_api_server(shop: Shop) -> None:
    shop.centre.machine("b").run("systemctl kill --signal STOP rowlock-api")

    check_cure(shop, "api-server-silent", {"b"})


def wrong_ticket_key(shop: Shop) -> None:
    """The wrong key may have signed tickets, so the cure must not delete it."""
    server, key = shop.centre.machine("b"), secrets.token_hex(32)
    server.run("cat >/etc/rowlock/ticket.key && systemctl restart rowlock-api", stdin=f"{key}\n")

    check_cure(shop, "api-keys-differ", {"b"})
    kept = server.attempt("grep --recursive --files-with-matches --file - /etc/rowlock /var/lib/rowlock", stdin=key)
    require(kept.stdout, "the cure has deleted the other key")


def stopped_backup_service(shop: Shop) -> None:
    shop.centre.machine("c").run("systemctl stop rowlock-backup-run")

    check_cure(shop, "backup-service-down", {"c"})


def expiring_node_certificate(shop: Shop) -> None:
    server, node = shop.centre.machine("b"), shop.node_ids()["b"]
    shop.administrator.run(f"rowctl cert renew node {node} --days 1 --certs shop/certs")
    files = {it: (shop.administrator.home / f"shop/certs/node-{node}.{it}").read_text() for it in ("key", "crt")}
    for ending, text in files.items():
        server.run(f"cat >/etc/rowlock/tls/node.{ending}", stdin=text)

    check_cure(shop, "certificate-expiring", {"b"})
    require(server.run("cat /etc/rowlock/tls/node.crt") != files["crt"], "b still has the certificate that expires")


def expiring_own_certificate(shop: Shop) -> None:
    shop.administrator.run("rowctl cert renew operator admin --days 1 --certs shop/certs")

    check_cure(shop, "certificate-expiring", set(), mention="your own certificate")


def unrevoked_certificate(shop: Shop) -> None:
    """The folder looks as if the machine z had been taken out of the file by hand."""
    shop.administrator.run("mkdir -p shop/machines/z && rowctl cert issue api z --certs shop/certs")

    check_cure(shop, "certificate-not-revoked", set(), mention="api z")
    revocations = (shop.administrator.home / "shop/certs/ca.crt").read_text()
    for server in shop.servers():
        is_told = (server.root / "etc/rowlock/tls/ca.crt").read_text() == revocations
        require(is_told, f"{server.name} has not learned of the revocation")


SCENARIO = Scenario(
    "doctor",
    [
        cut_off_api_server,
        stopped_node,
        frozen_node,
        wrong_node_flag,
        lost_node_key,
        wiped_node,
        stopped_majority,
        frozen_majority,
        stopped_cluster,
        disabled_api_servers,
        masked_api_server,
        frozen_api_server,
        wrong_ticket_key,
        stopped_backup_service,
        expiring_node_certificate,
        expiring_own_certificate,
        unrevoked_certificate,
    ],
)
