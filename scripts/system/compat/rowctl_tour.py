"""Runs rowctl's commands on a new playground, and lists their exit codes and JSON fields as facts.

Records name a command by its line here, so lines are added and never edited.
"""

import json
import time
from pathlib import Path

from harness import ports
from harness.api import Api
from harness.playground import Playground
from harness.programs import Programs
from harness.timing import rfc3339, wait_for
from harness.values import Json

from compat.compare import shape
from compat.story.venues import seat_list

# It has every key of the format. `cluster init` only writes files.
CLUSTER_FILE = """
name = "shop"
shards = 4
replicas = 3

[[machines]]
name = "a"
address = "127.0.0.1"
zone = "one"
runs = ["node", "api"]
node = 1
listen = "127.0.0.1"
node-port = 21901
node-metrics-port = 21902
api-port = 21903
api-metrics-port = 21904

[[machines]]
name = "b"
address = "127.0.0.2"
zone = "two"

[[machines]]
name = "c"
address = "127.0.0.3"
zone = "three"
runs = ["node", "backup"]

[backup]
location = "/srv/backups"
every = "24h"
at = "03:00"
keep-days = 14
recipients = []
env = { AWS_REGION = "one" }

[node]
user-cache-mib = 64

[api]
public-url = "https://tickets.example"
trusted-proxies = ["10.0.0.9"]
payment = "sandbox"
pictures = "/srv/pictures"
env = { AWS_REGION = "two" }

[install]
user = "tickets"
config-dir = "/opt/tickets/config"
data-dir = "/opt/tickets/data"
unit-dir = "/opt/tickets/units"
"""
# The keys that 0.3.0 adds.
SSH_FILE = CLUSTER_FILE.replace('zone = "two"', 'zone = "two"\nssh = "admin@127.0.0.2"') + 'ssh-user = "deploy"\n'
WITHOUT_A_CLUSTER = """
cert create-ca --certs certs
cert issue node 1 --host 127.0.0.1 --certs certs
cert renew node 1 --certs certs
cert list --certs certs
cert revoke node 1 --certs certs
backup keygen backup.key
context current
cluster init cluster.toml --dir shop --no-context
cluster init missing.toml
context set trial --data data
context use trial
context list
context rename trial other
context unset
context delete other
status --unknown-flag
backup verify missing
cert issue operator saver --scope backup --certs certs
cert renew operator saver --certs certs
cert revoke operator saver --replaced --certs certs
cluster init ssh.toml --dir remote --no-context --new-cluster
cert revoke --machine b --certs remote/certs
"""
ON_THE_CLUSTER = """
token --role admin --subject operator
keys list
upgrade status
upgrade finalize
top --once
debug bundle bundle.tar.gz
log-level
venue export {venue} --to plan.json
venue import missing.csv --name Hall
event change-plan {event} larger.csv --yes
event change-plan {event} smaller.csv --yes
booking list {event}
booking show {booking}
audit show {event}
audit verify {event}
feed archive archive --once --name tour
feed check archive
feed export analytics --once
feed unregister tour
backup create backups --add --recipient backup.key.pub
backup archive backups --once --recipient backup.key.pub
backup list backups
backup verify backups --identity backup.key
backup unpack backups --identity backup.key --keys-to keys
backup merge backups
backup prune backups --keep-last 1 --yes
lost-sale list
node config 1
node config 9
node compact 1
shard list
shard show 0
shard transfer-leader 0 --to 1
cluster rebalance --dry-run
node drain 3 --leaders-only
node drain 3 --leaders-only --undo
event import later.csv --venue {venue} --sale-start now --publish
venue change-plan {venue} wider.csv --dry-run
venue change-plan {venue} wider.csv --yes
log show 0 --node 1 --truncated
lost-sale search --since {now}
node accept-loss 1 --yes
cluster forget-api-servers
cluster apply --dry-run
keys rotate --yes
backup wait
"""
# These get `--yes` from the programs that have that flag. Records name them without it.
NEED_YES = ("cert revoke", "feed unregister")


class Tour:
    def __init__(self, programs: Programs, folder: Path) -> None:
        self.programs = programs
        self.folder = folder
        self.facts: set[str] = set()
        self.ids: dict[str, str] = {"now": rfc3339(time.time())}

    def run(self, line: str, on_cluster: bool = True, with_exit_code: bool = True) -> Json:
        words = line.format_map(self.ids).split() + (["--data", "data"] if on_cluster else [])
        if line.startswith(NEED_YES) and "--yes" in self.programs.attempt("rowctl", *words[:2], "--help").stdout:
            words.append("--yes")
        done = self.programs.attempt("rowctl", *words, "--output", "json", home=self.folder)
        # A token is printed as plain text.
        output = json.loads(done.stdout) if done.stdout.startswith(("{", "[")) else None

        self.facts.update(f"rowctl {line}: {field}" for field in shape(output))
        if with_exit_code:
            self.facts.add(f"rowctl {line}: exits with {done.returncode}")
        return output

    def import_an_order(self, api: Api) -> None:
        self.ids["venue"] = self.run("venue import hall.csv --name Hall --city Ghent --time-zone UTC")["id"]
        self.run("event import dates.csv --venue {venue} --sale-start now --publish")
        events = wait_for("the imported event", lambda: api.get("/events/search?city=Ghent")["events"])
        self.ids["event"] = events[0]["id"]
        self.run("order import orders.csv --event {event}")
        self.ids["booking"] = api.get(f"/events/{events[0]['id']}/bookings", "admin")["bookings"][0]["bookingId"]


def facts(programs: Programs, folder: Path) -> set[str]:
    inputs = {
        "cluster.toml": CLUSTER_FILE,
        "ssh.toml": SSH_FILE,
        "hall.csv": seat_list(2, 4),
        "larger.csv": seat_list(3, 4),
        "wider.csv": seat_list(2, 5),
        "smaller.csv": seat_list(1, 4),
        "dates.csv": f"date,time,name,price\n{time.gmtime().tm_year + 2}-10-01,19:30,Opera,20\n",
        "later.csv": f"date,time,name,price\n{time.gmtime().tm_year + 2}-10-02,19:30,Ballet,20\n",
        "orders.csv": "Order,Section,Row,Seat,Price,Barcode,Name\nA-1,Stalls,2,1,20,0012345678901,Ann Ek\n",
    }
    folder.mkdir(parents=True)
    for name, text in inputs.items():
        (folder / name).write_text(text)

    tour = Tour(programs, folder)
    with (
        ports.reserve() as reserved,
        Playground(programs, reserved, folder / "data").running("--shards", 1) as playground,
    ):
        for line in WITHOUT_A_CLUSTER.strip().splitlines():
            tour.run(line, on_cluster=False)
        # Its verdict depends on the machine. On a busy one, the nodes may not answer it in time.
        wait_for("a diagnosis", lambda: tour.run("doctor", with_exit_code=False).get("api_servers"))
        tour.import_an_order(Api(playground, {"admin": {"role": "admin", "subject": "admin"}}))
        for line in ON_THE_CLUSTER.strip().splitlines():
            tour.run(line)
    return tour.facts
