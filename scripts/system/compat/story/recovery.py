"""Commands that servers send only after an outage, a restore or an upgrade. No route causes them, so they use gRPC."""

import contextlib
import itertools

from harness.api import at
from harness.errors import Failure
from harness.playground import Playground
from harness.timing import DAY, wait_for
from harness.values import JsonObject

from compat.commands import SLOTS, call, encoded, execute, money, slot_of, wire_id
from compat.mail_server import DEFERRED
from compat.story.client import SHARDS, Story
from compat.story.theatre import card_sale, desk_hold, play, scan

PRICE = 4000
# A recipient in the email queue, and the slot that its number hashes to.
RECIPIENT, SLOT = 1, 855
# Later than the end of the record.
NEVER = 3650 * DAY
POSTPONED_TOKEN = 7


def failed_moves(story: Story) -> None:
    """The first attempt is abandoned. The second commits, as if a restore had then lost the new booking's half."""
    old, new = (play(story, "Revival", lapses=DAY, prices={"Stalls": PRICE / 100}) for _ in range(2))
    sale, held = story.buy(old, "subscriber", 2), desk_hold(story, new, 1)
    story.delete(at(held), "director")
    ids = {"old": sale["bookingId"], "new": held["bookingId"], "clerk": story.callers["director"]["id"]}
    plan = {name: wire_id(it) for name, it in ids.items()} | {"places": [0], "value": PRICE, "carried": PRICE}
    for command, attempt in [("abandonMove", 1), ("moveOut", 2), ("refundMove", 2)]:
        money(story.playground, sale, {command: plan | {"attempt": attempt}})
    for ticket, admits in zip(sale["tickets"], [False, True], strict=True):
        scan(story, old, ticket["code"], admits)
    given = card_sale(story, new, 1)
    money(story.playground, given, {"setOwner": wire_id(story.callers["subscriber"]["id"])})
    story.keep(at(given), "subscriber")


def order_with_a_lost_date(story: Story) -> None:
    events = [play(story, "Double bill", lapses=DAY, prices={"Stalls": PRICE / 100}) for _ in range(2)]
    lead, lost = (desk_hold(story, event, 1) for event in events)
    story.delete(at(lost), "director")
    story["lostBooking"] = lost["bookingId"]
    shares = [{"booking": wire_id(it["bookingId"]), "amount": PRICE} for it in (lead, lost)]
    sale = {"tender": "CASH", "amount": 2 * PRICE, "reference": "till 1"}
    money(story.playground, lead, {"beginOrder": {"shares": shares}})
    money(story.playground, lead, {"prepareOrder": 1})
    money(story.playground, lead, {"sellOrder": {"attempt": 1, "sale": sale}})
    money(story.playground, lead, {"refundPart": wire_id(lost["bookingId"])})


def queued_emails(story: Story) -> None:
    """Leaves one email in the queue. It is due only after the record has expired, so no server reads its content."""
    times = {"queuedMs": int(story.began * 1000), "dueMs": int((story.began + NEVER) * 1000)}
    emails = [{"recipient": RECIPIENT, "id": number} for number in (1, 2, 3)]
    queue = [{"queue": {"email": it | times | {"token": 1, "content": "AA=="}, "bytesMax": 1 << 20}} for it in emails]
    erase, remove = {"erase": {"recipient": RECIPIENT}}, {"remove": emails[1] | {"expected": 1}}
    delay = {"postpone": emails[2] | {"expected": 1, "token": 2, "dueMs": times["dueMs"] + 1}}
    for command in [queue[0], erase, queue[1], remove, queue[2], delay]:
        execute(story.playground, SLOT, {"email": command})


def postpone(playground: Playground, email: JsonObject, due: float, token: int) -> None:
    """With the token that the email has already, the command would count as a repeat."""
    change = {"expected": email["token"], "token": token, "dueMs": int(due * 1000)}
    command = {"postpone": {"recipient": email["recipient"], "id": email["id"]} | change}
    execute(playground, slot_of(int(email["recipient"]).to_bytes(8)), {"email": command})


def deferred_emails(story: Story) -> None:
    """Leaves an encrypted email and the trigger of a ticket email in the queue.

    Servers drop what has been due for five days, so both are postponed until a check makes them due again.
    """
    story.register(DEFERRED, verified=False)
    buyer = {"name": "Away", "email": story.address(f"{DEFERRED}-guest")}
    held = story.hold(play(story, "Monologue"), None, 1, buyer=buyer)
    story.bearers["away"] = held["orderToken"]
    story.pay(held, "away")

    emails: list[JsonObject] = []
    query = {"query": {"getEmailQueue": {"nowMs": int((story.began + DAY) * 1000), "limit": 10}}}

    def both_are_postponed() -> bool:
        for slot in range(SLOTS // SHARDS // 2, SLOTS, SLOTS // SHARDS + 1):
            for email in call(story.playground, slot, query)["result"]["emailQueue"].get("due", []):
                email.setdefault("id", 0)
                # The server may lease the email first.
                with contextlib.suppress(Failure):
                    postpone(story.playground, email, story.began + NEVER, POSTPONED_TOKEN)
                    emails.append({"recipient": email["recipient"], "id": email["id"], "token": POSTPONED_TOKEN})
        return len(emails) >= 2

    wait_for("two deferred emails", both_are_postponed)
    addresses = {"account": story.callers[DEFERRED]["email"], "buyer": buyer["email"]}
    story["deferred"] = addresses | {"emails": emails, "reference": held["bookingReference"]}


def lost_sales(story: Story) -> None:
    """Lists a charge as a server does after a restore (`proto/src/lost_sales.rs`), and lets rowctl resolve it."""
    names = itertools.count(int.from_bytes(b"lostsale") << 64)
    page = next(name for name in names if slot_of(name.to_bytes(16)) == 0)
    entry = {"key": "0", "value": f"open pi_lost {story['lostBooking']} {PRICE} CHF {int(story.began * 1000)} "}
    execute(story.playground, 0, {"setAttributes": {"holder": {"name": encoded(page)}, "patch": {"set": [entry]}}})

    story.playground.rowctl("lost-sale", "resolve", "pi_lost", "--note", "rebooked at the desk")
    story["lostSales"] = story.playground.lost_sales()
