"""Commands that servers send only after an outage, a restore or an upgrade. No route causes them, so they use gRPC."""

from compat.api import at
from compat.commands import execute, money, wire_id
from compat.story.client import Story
from compat.story.theatre import card_sale, desk_hold, play, scan
from compat.timing import DAY

PRICE = 4000
# A recipient in the email queue, and the slot that its number hashes to.
RECIPIENT, SLOT = 1, 855


def failed_moves(story: Story) -> None:
    """The first attempt is abandoned. The second commits, as if a restore had then lost the new booking's half."""
    old, new = (play(story, "Revival", prices={"Stalls": PRICE / 100}) for _ in range(2))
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
    lead, lost = (desk_hold(story, play(story, "Double bill", prices={"Stalls": PRICE / 100}), 1) for _ in range(2))
    story.delete(at(lost), "director")
    shares = [{"booking": wire_id(it["bookingId"]), "amount": PRICE} for it in (lead, lost)]
    sale = {"tender": "CASH", "amount": 2 * PRICE, "reference": "till 1"}
    money(story.playground, lead, {"beginOrder": {"shares": shares}})
    money(story.playground, lead, {"prepareOrder": 1})
    money(story.playground, lead, {"sellOrder": {"attempt": 1, "sale": sale}})
    money(story.playground, lead, {"refundPart": wire_id(lost["bookingId"])})


def queued_emails(story: Story) -> None:
    """Leaves one email in the queue. It is due only after the record has expired, so no server reads its content."""
    times = {"queuedMs": int(story.began * 1000), "dueMs": int((story.began + 3650 * DAY) * 1000)}
    emails = [{"recipient": RECIPIENT, "id": number} for number in (1, 2, 3)]
    queue = [{"queue": {"email": it | times | {"token": 1, "content": "AA=="}, "bytesMax": 1 << 20}} for it in emails]
    erase, remove = {"erase": {"recipient": RECIPIENT}}, {"remove": emails[1] | {"expected": 1}}
    postpone = {"postpone": emails[2] | {"expected": 1, "token": 2, "dueMs": times["dueMs"] + 1}}
    for command in [queue[0], erase, queue[1], remove, queue[2], postpone]:
        execute(story.playground, SLOT, {"email": command})
