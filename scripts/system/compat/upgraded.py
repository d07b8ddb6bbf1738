"""Records data that one release stored, and a later one has finalised and written to.

Most clusters have such data: records of several formats side by side, and a log archive in which the cluster version
rises. A record of a single release has neither.

The answers are those of the later release. Only answers that never expire are kept.
"""

from collections.abc import Iterable
from pathlib import Path

from harness import ports
from harness.errors import Failure
from harness.playground import Playground
from harness.programs import Programs
from harness.values import JsonObject

from compat import recording, records
from compat.answers import label
from compat.checks import format_3, writes
from compat.checks.purchases import steps as purchases
from compat.checks.session import Session
from compat.checks.steps import Step, upgrade_is_finalised
from compat.report import Report
from compat.story.client import Story
from compat.story.pages import keep_event

# The name of such a record is OLD-to-NEW.
SEPARATOR = "-to-"

WRITES_BEFORE_FINALISING: list[Step] = [
    format_3.season_is_sold,
    format_3.shop_finishes_its_orders,
    writes.receipt_numbers_continue,
]
WRITES_AFTER_FINALISING: list[Step] = [
    purchases.as_step(purchases.season_with_printed_cards),
    purchases.as_step(purchases.open_renewal),
    purchases.as_step(purchases.two_dates_at_the_desk),
    purchases.as_step(purchases.two_dates_with_a_chargeback),
    purchases.as_step(purchases.recorded_chargeback),
    purchases.as_step(purchases.partly_moved_order),
]


def require(session: Session, steps: Iterable[Step]) -> None:
    for step in steps:
        print(step.__name__.replace("_", " "), flush=True)
        for finding in step(session):
            raise Failure(f"{step.__name__}: {finding}")


def lasting_answers(playground: Playground, old: JsonObject) -> list[JsonObject]:
    """Asks the questions of the old record again, and reads the orders that were sold since."""
    story = Story(playground, old["seed"])
    story.callers = old["callers"]
    story.questions = [
        {name: answer[name] for name in ["method", "path", "who", "until", "ignore"]} for answer in old["answers"]
    ]

    managers = {answer["path"]: answer["who"] for answer in old["answers"]}
    for audit in old["audits"]:
        event = audit["head"]["event"]
        if manager := managers.get(f"/events/{event}/money"):
            keep_event(story, event, manager, until=old["began"])

    # Nobody receives the webhooks of these writes, so their deliveries go on changing.
    lasting = [it for it in story.questions if not it["until"] and "/webhooks" not in it["path"]]
    return recording.settled_answers(story, list({label(question): question for question in lasting}.values()))


def record(programs: Programs, to: Path, scratch: Path) -> None:
    source = records.read(records.RELEASES / to.name.partition(SEPARATOR)[0])
    old = source.stored
    data, backup = records.unpack(source.folder / "data.tar.xz", scratch / "data"), scratch / "backup"

    with ports.reserve() as reserved:
        playground = Playground(programs, reserved, data)
        playground.adopt_ports()
        with playground.running():
            session = Session(playground, source, Report(to.name))
            recording.save_encrypted(playground, "create", "--add")
            require(session, [*WRITES_BEFORE_FINALISING, upgrade_is_finalised])

            # The build under test has to apply the later writes to this node, on top of records of the old format.
            playground.kill(["node-3"])
            require(session, WRITES_AFTER_FINALISING)

            recorded = {name: old[name] for name in ["seed", "began", "goodUntil", "callers", "known"]}
            recorded["clusterVersion"] = playground.rowctl("upgrade", "status")["cluster_version"]
            recorded["answers"] = lasting_answers(playground, old)
            recorded["audits"] = [
                audit | recording.audit(playground, audit["head"]["event"]) for audit in old["audits"]
            ]

            playground.rowctl("backup", "create", backup)
            recording.save_encrypted(playground, "archive", "--once")
            playground.kill(["node-1", "node-2", "api"])

    recording.store(programs, scratch, to, recorded)
    print(f"compat: recorded {to.name}: {len(recorded['answers'])} answers, {len(recorded['audits'])} audits")
