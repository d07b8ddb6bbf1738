"""Buys two seats from the tutorial's running shop in Chromium, and compares the bank's books with the sold seats.

It runs in the shop's folder, under .ci/servers/with-browser.
"""

import argparse
import os
import re
import sys
from pathlib import Path

from harness.errors import Failure
from harness.timing import TIMEOUT, wait_for
from playwright.sync_api import Page, expect, sync_playwright

PRICE = 4500
# The page's own commands buy in row A.
SEATS = [("C", "4"), ("C", "5")]


def require_equal(what: str, actual: object, expected: object) -> None:
    if actual != expected:
        raise Failure(f"{what}: expected {expected}, but found {actual}")


def pick_seats(page: Page) -> None:
    page.get_by_text("Choose from a list").click()
    for row, number in SEATS:
        page.get_by_role("checkbox", name=re.compile(rf"row {row}, seat {number}\b")).check()

    page.get_by_role("button", name="Continue").click()
    expect(page.get_by_role("heading")).to_have_text("Your order is held")


def pay_with(page: Page, card: str) -> None:
    page.get_by_role("button", name="Pay").click()
    expect(page.get_by_role("heading")).to_have_text("Pay 90.00 EUR")
    page.get_by_label(card).check()
    page.get_by_role("button", name="Pay").click()


def check_tickets(page: Page) -> None:
    delivered = Path(f"{page.url.rpartition('/')[2]}.txt")
    tickets = wait_for("the tickets", lambda: delivered.exists() and delivered.read_text()) or ""
    codes = dict(line.split(": ") for line in tickets.splitlines())
    require_equal("the delivered tickets", list(codes), [f"Row {row}, seat {number}" for row, number in SEATS])
    require_equal("the number of their codes", len(set(codes.values())), len(SEATS))

    page.reload()
    expect(page.get_by_role("paragraph")).to_have_text(tickets.splitlines())


def taken_seats(page: Page, url: str) -> dict[tuple[str, str], str]:
    seats = page.request.get(url).json()["seats"]
    return {(seat["row"], seat["seatNumber"]): seat["status"] for seat in seats if seat["status"] != "AVAILABLE"}


def buy(page: Page, shop: str, bank: str, rowlock: str) -> None:
    page.goto(shop)
    seats_url = f"{rowlock}/api/v1/events/{page.locator('rowlock-event').get_attribute('event')}/seats"
    taken_before = taken_seats(page, seats_url)
    pick_seats(page)

    pay_with(page, "Red card")
    expect(page.get_by_role("alert")).to_have_text("This card was declined.")
    page.get_by_role("link", name="Cancel").click()
    expect(page.get_by_role("heading")).to_have_text("Your order is held")

    pay_with(page, "Green card")
    expect(page.get_by_role("heading")).to_have_text("Your order is confirmed")
    check_tickets(page)

    # The list of seats may be a moment old.
    taken = taken_before | dict.fromkeys(SEATS, "SOLD")
    wait_for(f"exactly these seats to be taken: {taken}", lambda: taken_seats(page, seats_url) == taken)
    books = [(it["status"], it["amount"], it["refunds"]) for it in page.request.get(f"{bank}/payments").json()]
    total = len(SEATS) * PRICE
    require_equal("the bank's books", books, [("canceled", total, []), ("charged", total, [])])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    for name in ("shop", "bank", "rowlock"):
        parser.add_argument(name, help="its address")
    arguments = parser.parse_args()

    with sync_playwright() as playwright:
        browser = playwright.chromium.connect_over_cdp(os.environ["ROWLOCK_BROWSER"])
        page = browser.new_page(locale="en-GB")
        page.set_default_timeout(TIMEOUT * 1000)
        expect.set_options(timeout=TIMEOUT * 1000)

        script_errors: list[str] = []
        page.on("pageerror", lambda error: script_errors.append(error.message))
        buy(page, arguments.shop, arguments.bank, arguments.rowlock)
        require_equal("the errors of the pages' scripts", script_errors, [])


if __name__ == "__main__":
    try:
        main()
    except Failure as failure:
        sys.exit(f"error: {failure}")
