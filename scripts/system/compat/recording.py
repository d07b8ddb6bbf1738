"""Makes the record of a release.

The three nodes are left in different states. Node 1 is restarted, so it has RocksDB's tables. Node 2 has a write-ahead
log only. Both are killed just after a write, so their Raft logs are ahead of their state. Node 3 is killed before the
first write: the build under test has to apply every command of the record to it from the old Raft logs, and
`rowctl verify` compares the result with the state that the release stored.

Holds, passes, offers, invitations and sessions expire. Answers that depend on them have an `until`, and are skipped
after that time. All other answers are valid for eight years.
"""

import json
import re
import signal
import time
import uuid
from pathlib import Path

from harness import ports
from harness.api import Api, at, payment
from harness.errors import Failure
from harness.playground import Playground
from harness.programs import Programs
from harness.timing import TIMEOUT, wait_for
from harness.values import JsonObject, short

from compat import commands, goldens, mail_server, records
from compat.answers import replay, send
from compat.story import CHAPTERS, theatre
from compat.story.client import SHARDS, Story
from compat.story.pages import keep_downloads, keep_sales
from compat.webhooks import NOWHERE, message_shapes, receiver


def settled_answers(api: Api, questions: list[JsonObject]) -> list[JsonObject]:
    """Returns the answers once lists, refunds and webhooks have caught up: when they stay the same for a while."""

    def read() -> list[JsonObject] | None:
        answers = [request | send(api, request) for request in questions]
        time.sleep(3)
        return None if any(replay(api, answer) for answer in answers) else answers

    return wait_for("answers that stay the same", read, 3 * TIMEOUT)


def refusals(story: Story) -> list[JsonObject]:
    answers = [request | send(story, request) for request in story.refusals]
    if accepted := [answer for answer in answers if not 400 <= answer["status"] < 500]:
        raise Failure(f"not refused: {short(accepted)}")
    return answers


def audit(playground: Playground, event: str) -> JsonObject:
    """Returns the head of an event's chain, its changes, and its state at that head."""
    shown = playground.rowctl("audit", "show", event)
    head = {name: shown[name] for name in ["event", "head", "changes", "revision"]}
    # `change` is a sentence for people.
    trail = [{name: value for name, value in line.items() if name != "change"} for line in shown["trail"]]
    return {
        "head": head,
        "trail": trail,
        "state": playground.rowctl("audit", "show", event, "--at-revision", head["revision"]),
    }


def last_writes(story: Story) -> list[JsonObject]:
    """Writes to every shard, kills all processes at once, and returns the answers that must be given afterwards."""
    story.questions, story.repeats, spare = [], [], {}
    for event in story["lastEvents"]:
        held = story.hold(event, "latecomer", 3)
        sale = story.keyed(at(held, "/payment"), "latecomer", payment(held), same=["bookingId", "paymentId"])
        story.post("/tickets/redeem", "rival", {"code": sale["tickets"][0]["code"], "door": "Barn"})
        story.post(f"/tickets/{sale['tickets'][1]['ticketId']}/void", "rival", {"reason": "lost"})
        for path in [at(sale), at(sale, "/receipts"), f"/events/{event}/money", f"/events/{event}/admissions"]:
            story.keep(path, "rival")
        spare[event] = {"seatIds": story.free_seats(event, 2), "reason": "the very last write"}
    answers = [request | send(story, request) for request in story.questions] + story.repeats
    for event, block in spare.items():
        story.post(f"/events/{event}/block-seats", "rival", block)
        answers.append(
            {
                "method": "GET",
                "path": f"/events/{event}/blocked",
                "who": "rival",
                "status": 200,
                "body": {"seats": [block]},
            }
        )
    story.playground.kill(["node-1", "node-2", "api"])
    return answers


def webhooks_have_caught_up(playground: Playground) -> bool:
    return all(it["lag"] == 0 for it in playground.rowctl("feed", "consumers") if it["name"] == "webhooks")


def save_encrypted(playground: Playground, *command: str) -> None:
    """Runs `rowctl backup create` or `archive`."""
    vault = playground.folder.parent / "encrypted"
    if not vault.exists():
        vault.mkdir()
        playground.programs.run("rowctl", "backup", "keygen", vault / "backup.key")
    playground.rowctl_text("backup", *command, vault / "location", "--recipient", vault / "backup.key.pub")


def play(story: Story) -> dict[str, list[str]]:
    """Plays the story with node 3 away, and returns the fields of the webhook messages that it caused."""
    story.playground.kill(["node-3"])
    with receiver(story.playground.ports) as messages:
        for chapter in CHAPTERS:
            print(chapter.__name__.replace("_", " "), flush=True)
            chapter(story)
            if chapter is theatre.theatre:
                save_encrypted(story.playground, "create", "--add")
        wait_for("webhooks to be called", lambda: webhooks_have_caught_up(story.playground))
        story.patch(story["webhook"], "owner", {"url": NOWHERE})
        return message_shapes(messages)


def observe(story: Story, backup: Path) -> JsonObject:
    """Returns the answers and audit chains after the story, and makes the backup."""
    playground = story.playground
    playground.kill(["node-1"], signal.SIGTERM)
    playground.rowctl("playground", "restart-node", "--node", 1)
    keep_sales(story)
    keep_downloads(story)
    seen: JsonObject = {"refusals": refusals(story), "repeats": story.repeats}
    seen["answers"] = settled_answers(story, story.questions)
    seen["audits"] = [audit(playground, event) | {"lapses": bool(it["until"])} for event, it in story.events.items()]
    seen["plan"] = playground.export_plan(story["hall"]["id"])
    playground.follow_feeds()
    playground.rowctl("backup", "create", backup)
    save_encrypted(playground, "archive", "--once")
    return seen


def tidy(folder: Path) -> None:
    """Removes logs, sent emails and other files that describe the machine and are not data."""
    of_nodes = [f"node-*/{name}" for name in ["store/LOG*", "store.reserve", "log-archives.json"]]
    for pattern in ["*.log", "playground.json", "mail/*.eml", *of_nodes]:
        for file in folder.glob(pattern):
            file.unlink()
    # As after a restart of the machine: nodes don't compare the clock with the time that they stored.
    for file in folder.glob("node-*/clock.json"):
        file.write_text(json.dumps(json.loads(file.read_text()) | {"boot": str(uuid.UUID(int=0))}))


def refuse_local_paths(folder: Path, programs: Programs) -> None:
    """The cluster stores the paths of the API's key files. They are in the scratch folder, which names nobody."""
    for file in filter(Path.is_file, folder.rglob("*")):
        if any(bytes(path) in file.read_bytes() for path in (records.REPOSITORY, programs.folder)):
            raise Failure(f"{file.relative_to(folder)} contains a path of this machine")


def folder_for(release: str) -> Path:
    to = records.RELEASES / release
    if not re.fullmatch(r"\w[\w.-]*", release):
        raise Failure(f"{release} is not a release name: use letters, digits, dots and hyphens")
    if to.exists():
        raise Failure(f"{to} exists, and a release is recorded only once")
    return to


def store(programs: Programs, scratch: Path, to: Path, recorded: JsonObject) -> None:
    """Writes the stopped playground, its backups and its answers into the record's folder."""
    folders = [scratch / name for name in ["data", "backup", "encrypted"]]
    tidy(scratch / "data")
    for folder in folders:
        refuse_local_paths(folder, programs)

    to.mkdir()
    for folder in folders:
        records.pack(folder, to / f"{folder.name}.tar.xz")
    records.write_json(to / records.RECORD, recorded)


def record(programs: Programs, to: Path, seed: int, scratch: Path) -> None:
    data, backup = scratch / "data", scratch / "backup"

    with (
        ports.reserve() as reserved,
        ports.reserve() as mail,
        mail_server.serving(mail.http, data / "mail"),
        Playground(programs, reserved, data).running("--shards", SHARDS, "--smtp-port", mail.http) as playground,
    ):
        story = Story(playground, seed)
        recorded: JsonObject = {
            "seed": seed,
            "clusterVersion": playground.rowctl("upgrade", "status")["cluster_version"],
            "began": int(story.began),
            "goodUntil": story.date(-31),
        }
        document = story.get("/openapi.json")
        recorded["messages"] = play(story)
        if missing := commands.added_in(recorded["clusterVersion"]) - commands.logged(playground, SHARDS):
            raise Failure(f"the story never sends {', '.join(sorted(missing))}: extend scripts/system/compat/story")
        recorded |= observe(story, backup)
        recorded |= {"last": last_writes(story), "callers": story.callers, "known": story.known}
    store(programs, scratch, to, recorded)
    records.write_json(to / records.OPENAPI, document)
    records.write_json(to / records.GOLDENS, goldens.read(records.REPOSITORY, recorded["clusterVersion"]))
    parts = ["answers", "refusals", "repeats", "audits"]
    print(f"compat: recorded {to.name}:", ", ".join(f"{len(recorded[name])} {name}" for name in parts))
