"""An ordinary checkout: redirects, a change of mind, late and repeated webhooks, and refunds that fail (P6).

The adapter has `describe_payment`. Each case ends in `finish`, with the seats that each payment has bought.
"""

from collections.abc import Callable, Iterator

from harness.timing import wait_for

from libraries.bank import DECLINE_REASON, ERROR, Payment, page_of
from libraries.harness import OUTCOMES, PRICE, Case, expect

DISCOUNTED_PRICE = 4050
# A part of the price, which staff refund in the provider's dashboard.
GOODWILL = 500
# Less than the time after which a library gives a call to the provider up.
SILENCE_SECONDS_MAX = 25
CASES: list[Callable[[Case], None]] = []


def checkout_case(function: Callable[[Case], None]) -> Callable[[Case], None]:
    CASES.append(function)
    return function


# Steps that several cases take.


def hold_two_dates(case: Case) -> tuple[str, str]:
    return case.hold(), case.hold(date="saturday")


def redirect(case: Case, *orders: str) -> None:
    """Sends the buyer to the bank's page."""
    case.bank.decision = "action"
    paid = case.do("pay", *orders)
    paid.expect("action", url=page_of(f"p{len(case.bank.payments)}"))


def decline(case: Case, *orders: str) -> None:
    case.bank.decision = "declined"
    case.do("pay", *orders).expect("declined", reason=DECLINE_REASON)


def buy(case: Case, *orders: str) -> None:
    case.bank.decision = "charged"
    case.do("pay", *orders).expect("sold")


def lose_the_charge(case: Case, order: str) -> None:
    """Leaves a payment that is attached to the order, and that nobody has begun to charge."""
    case.bank.failing = {"charge"}
    case.do("pay", order).expect("open")
    case.bank.failing = set()


def discount(case: Case, order: str) -> None:
    """Lowers the total, without the shop's reading the order again."""
    case.api.post(f"/events/{case.row().event}/promotions", "owner", {"code": "SPRING", "percent": 10})
    case.do("discount", order, "SPRING").expect("ok")


def charge_after_the_seat_has_gone(case: Case) -> str:
    """Ann's declined p1 is charged after Bob has bought her seat with p2. Returns her order."""
    order = case.hold()
    decline(case, order)
    case.do("release", order).expect("ok")
    buy(case, case.hold("bob"))
    case.bank.decide("p1", "charged")
    return order


def charge_after_another_card_has_paid(case: Case) -> str:
    """Ann's declined p1 is charged after she has paid with p2. Returns her order."""
    order = case.hold()
    decline(case, order)
    buy(case, order)
    case.bank.decide("p1", "charged")
    return order


def refund_states(case: Case) -> list[str]:
    return [refund.state for refund in case.bank.refunds.values()]


# Return pages and webhooks.


@checkout_case
def return_page_sells_once_the_bank_has_charged(case: Case) -> None:
    order = case.hold()
    redirect(case, order)
    case.do("resume", order, "p1").expect("action", url=page_of("p1"))

    case.bank.decide("p1", "processing")
    case.do("resume", order, "p1").expect("open")

    case.bank.decide("p1", "charged")
    case.do("resume", order, "p1").expect("sold", id=order, seats="1", payment="p1")
    case.finish({"p1": 1})


@checkout_case
def return_after_a_decline_begins_no_payment(case: Case) -> None:
    order = case.hold()
    redirect(case, order)
    case.bank.decide("p1", "declined")
    case.deliver_webhooks()

    case.do("resume", order, "p1").expect("declined", reason=DECLINE_REASON)

    expect(list(case.bank.payments), ["p1"])
    case.finish({})


@checkout_case
def return_from_an_earlier_payment_is_open_while_a_later_one_is(case: Case) -> None:
    order = case.hold()
    decline(case, order)
    redirect(case, order)

    case.do("resume", order, "p1").expect("open")

    case.bank.decide("p2", "charged")
    case.finish({"p2": 1})


@checkout_case
def two_dates_stay_together_after_a_cancel_at_the_bank(case: Case) -> None:
    friday, saturday = hold_two_dates(case)
    redirect(case, friday, saturday)
    case.bank.decide("p1", "canceled")
    case.deliver_webhooks()

    case.do("resume", friday, "p1").expect("declined")
    expect(list(case.bank.payments), ["p1"])

    redirect(case, friday, saturday)
    case.bank.decide("p2", "charged")
    case.do("resume", friday, "p2").expect("sold", others=saturday)
    case.finish({"p2": 2})


@checkout_case
def webhook_fails_until_the_provider_answers(case: Case) -> None:
    order = case.hold()
    redirect(case, order)
    case.bank.decide("p1", "authorized")

    case.bank.failing = {"describe"}
    case.deliver_webhook("p1").expect("unfinished")

    # The attempt stays open, so recovery would finish it too.
    case.bank.failing = {"capture"}
    case.deliver_webhook("p1").expect("unfinished", "open")

    case.bank.failing = set()
    case.deliver_webhook("p1").expect("sold")
    case.finish({"p1": 1})


# The buyer controls the payment's id on the return page.


@checkout_case
def payment_of_another_order_changes_nothing(case: Case) -> None:
    anns_order, bobs_order = case.hold(), case.hold("bob", (2,))
    redirect(case, anns_order)
    redirect(case, bobs_order)
    case.bank.decide("p2", "charged")

    case.do("resume", anns_order, "p2").expect("payment-not-found")
    expect(case.states(), ["RESERVED", "RESERVED"])

    case.deliver_webhook("p2").expect("sold", id=bobs_order)
    case.do("resume", anns_order, "p2").expect("payment-not-found")
    case.do("resume", anns_order, "p1").expect("action")
    case.finish({"p2": 1})


@checkout_case
def unknown_payment_changes_nothing(case: Case) -> None:
    order = case.hold()
    redirect(case, order)

    case.do("resume", order, "p7").expect("payment-not-found")

    case.do("resume", order, "p1").expect("action")
    case.finish({})


@checkout_case
def alias_of_the_payment_that_sold_is_not_refunded(case: Case) -> None:
    order = case.hold()
    buy(case, order)

    case.do("resume", order, "p1 ").expect("sold", "payment-not-found")

    case.finish({"p1": 1})


# Charges that must not sell.


def spoil_a_charge_for_each_goal(case: Case, spoil: Callable[[Payment], None]) -> None:
    """Each goal finds a charge that `spoil` has changed. It must refund the rest, and end the attempt."""
    order = case.hold()
    for number, goal in enumerate(("resume", "pay", "abandon", "recover"), 1):
        payment = f"p{number}"
        redirect(case, order)
        case.bank.decide(payment, "charged")
        spoil(case.bank.payments[payment])

        match goal:
            case "resume":
                case.do(goal, order, payment).expect("refunded")
            case "recover":
                expect(order in case.do(goal).listed("refunded"), True)
            case _:
                case.do(goal, order).expect("refunded")

        case.read(order).expect("ok", reason="amount_mismatch")
        case.expect_money({})
    case.finish({})


@checkout_case
def payment_of_another_sum_is_refunded(case: Case) -> None:
    def spoil(payment: Payment) -> None:
        payment.amount = PRICE - 1

    spoil_a_charge_for_each_goal(case, spoil)


@checkout_case
def payment_in_another_currency_is_refunded(case: Case) -> None:
    def spoil(payment: Payment) -> None:
        payment.currency = "JPY"

    spoil_a_charge_for_each_goal(case, spoil)


@checkout_case
def payment_with_a_refund_sells_nothing_and_its_rest_is_refunded(case: Case) -> None:
    spoil_a_charge_for_each_goal(case, lambda payment: case.bank.refund_in_dashboard(payment.id, GOODWILL))


@checkout_case
def payment_that_was_refunded_in_full_sells_nothing(case: Case) -> None:
    spoil_a_charge_for_each_goal(case, lambda payment: case.bank.refund_in_dashboard(payment.id, PRICE))
    expect(case.bank.calls.count("refund"), 0)


@checkout_case
def sale_and_refund_each_follow_one_description(case: Case) -> None:
    order = case.hold()
    buy(case, order)
    expect(case.bank.calls, ["create", "charge", "describe"])

    case.bank.calls.clear()
    case.do("refund", order).expect("ok", owed="")
    # The second description has the refund's status.
    expect(case.bank.calls, ["describe", "refund", "describe"])
    case.finish({})


@checkout_case
def sale_and_refund_wait_while_the_description_fails(case: Case) -> None:
    order = case.hold()
    case.bank.failing = {"describe"}
    case.do("pay", order).expect("open")
    case.bank.failing = set()
    case.do("pay", order).expect("sold", payment="p1")

    case.bank.failing = {"describe"}
    case.do("refund", order).expect("ok", owed="owed")
    expect(refund_states(case), [])

    case.bank.failing = set()
    case.finish({})


# Repeats. `finish` repeats the webhook of each payment, so every other case also covers one.


@checkout_case
def repeat_after_a_partial_refund_refunds_nothing(case: Case) -> None:
    friday, saturday = case.hold(seats=(1, 2)), case.hold(date="saturday")
    buy(case, friday, saturday)
    case.do("resume", friday, "p1").expect("sold", seats="2")
    case.do("refund-first-seat", friday).expect("ok", seats="1", owed="")

    case.do("resume", friday, "p1").expect("sold", seats="1")

    case.finish({"p1": 2})


@checkout_case
def moved_order_is_named_and_not_refunded(case: Case) -> None:
    order = case.hold()
    buy(case, order)
    new_seat = case.seats("saturday")[0]["id"]
    new = case.api.post(f"/events/{case.row('saturday').event}/bookings", "owner", {"seatIds": [new_seat]})["bookingId"]
    case.api.post(f"/bookings/{order}/move", "owner", {"toBookingId": new, "carryPayment": True})

    case.do("resume", order, "p1").expect("moved", moved=new)
    case.do("pay", order).expect("moved", moved=new)
    case.read(order).expect("ok", moved=new)
    case.do("refund", order).expect("booking-state-conflict")

    case.finish({"p1": 1})


@checkout_case
def double_click_does_not_decline_a_good_card(case: Case) -> None:
    order = case.hold()
    first, second = case.shop, case.join()
    first.send("pay", order)
    slow_create = first.until("create")

    # The bank refuses a key that is still in use.
    second.send("pay", order)
    second.send(second.until("create").number, *ERROR)
    repeated_create = second.until("create")

    for shop, create in [(first, slow_create), (second, repeated_create)]:
        shop.answer(create)
        shop.result().expect("sold")
    case.finish({"p1": 1})


@checkout_case
def order_is_paid_after_a_refusal_of_its_old_total(case: Case) -> None:
    order = case.hold()
    discount(case, order)
    case.do("pay", order).expect("amount-mismatch")

    case.read(order)
    buy(case, order)

    case.finish({"p1": 1}, DISCOUNTED_PRICE)


# A change of mind.


@checkout_case
def buyer_abandons_the_page_and_pays_with_another_card(case: Case) -> None:
    order = case.hold()
    redirect(case, order)

    case.do("abandon", order).expect("declined", reason="abandoned")

    expect(case.bank.payments["p1"].state, "canceled")
    buy(case, order)
    case.finish({"p2": 1})


@checkout_case
def buyer_abandons_two_dates_and_releases_them(case: Case) -> None:
    friday, saturday = hold_two_dates(case)
    redirect(case, friday, saturday)

    case.do("abandon", friday).expect("declined", reason="abandoned")

    for order in (friday, saturday):
        case.do("release", order).expect("ok")
    expect(set(case.states()), {"AVAILABLE"})
    case.finish({})


@checkout_case
def card_whose_charge_was_lost_is_not_charged_later(case: Case) -> None:
    order = case.hold()
    lose_the_charge(case, order)

    case.do("resume", order, "p1")
    expect(case.bank.kept(), {})
    case.do("abandon", order).expect("declined")

    buy(case, order)
    case.finish({"p2": 1})


@checkout_case
def abandon_waits_for_the_bank_and_sells_if_it_is_too_late(case: Case) -> None:
    order = case.hold()
    redirect(case, order)

    case.bank.failing = {"status", "describe", "cancel"}
    case.do("abandon", order).expect("open")
    case.bank.failing = set()

    case.bank.decide("p1", "processing")
    case.do("abandon", order).expect("open")

    case.bank.decide("p1", "charged")
    case.do("abandon", order).expect("sold")
    case.finish({"p1": 1})


@checkout_case
def abandoned_payment_that_cannot_be_cancelled_is_refunded(case: Case) -> None:
    order = case.hold()
    case.bank.can_cancel = False
    redirect(case, order)
    case.do("abandon", order).expect("declined", reason="abandoned")
    buy(case, order)

    # The first page is still open in another tab.
    case.bank.decide("p1", "charged")

    case.finish({"p2": 1})


# Charges that land after their attempt has failed.


@checkout_case
def late_charge_sells_the_seat_that_is_still_held(case: Case) -> None:
    order = case.hold()
    decline(case, order)
    case.bank.decide("p1", "charged")

    case.deliver_webhook("p1").expect("sold")

    case.do("pay", order).expect("sold", payment="p1")
    case.finish({"p1": 1})


@checkout_case
def late_charge_of_an_earlier_attempt_is_refunded(case: Case) -> None:
    charge_after_another_card_has_paid(case)

    case.deliver_webhooks()

    case.expect_money({"p2": 1})
    case.finish({"p2": 1})


@checkout_case
def late_charge_beside_an_open_attempt_is_paid_once(case: Case) -> None:
    order = case.hold()
    decline(case, order)
    case.bank.can_cancel = False
    redirect(case, order)

    for payment in ("p1", "p2"):
        case.bank.decide(payment, "charged")
        case.deliver_webhook(payment).expect(*OUTCOMES)

    # Either payment may buy the seat.
    case.finish({case.read(order)["payment"]: 1})


@checkout_case
def late_charge_for_two_dates_buys_both_or_neither(case: Case) -> None:
    friday, saturday = hold_two_dates(case)
    decline(case, friday, saturday)
    case.bank.decide("p1", "charged")

    paid = case.deliver_webhook("p1").expect("sold", "refunded")

    case.finish({"p1": 2} if paid.kind == "sold" else {})


@checkout_case
def late_charge_after_a_release_is_sold_or_refunded(case: Case) -> None:
    order = case.hold()
    decline(case, order)
    case.do("release", order).expect("ok")
    case.bank.decide("p1", "charged")

    paid = case.deliver_webhook("p1").expect("sold", "refunded")

    case.finish({"p1": 1} if paid.kind == "sold" else {})


@checkout_case
def late_charge_of_an_order_whose_reference_has_passed_on_is_refunded(case: Case) -> None:
    reference = case.harness.new_name("cart")
    order = case.hold(reference=reference)
    decline(case, order)
    case.do("release", order).expect("ok")
    successor = case.hold("bob", (2,), reference=reference)
    case.bank.decide("p1", "charged")

    case.deliver_webhook("p1").expect("refunded")

    buy(case, successor)
    case.finish({"p2": 1})


@checkout_case
def late_charge_of_an_old_total_is_refunded_in_full(case: Case) -> None:
    order = case.hold()
    decline(case, order)
    discount(case, order)
    case.bank.decide("p1", "charged")

    case.deliver_webhook("p1").expect("refunded")

    case.finish({})


@checkout_case
def late_charge_for_a_seat_of_somebody_else_is_refunded(case: Case) -> None:
    charge_after_the_seat_has_gone(case)

    case.deliver_webhook("p1").expect("refunded", owed="")

    case.expect_money({"p2": 1})
    case.finish({"p2": 1})


def fail_the_refund_of_p1_twice(case: Case) -> None:
    """The first try does not reach the bank, and the second fails after the bank has reported it as paid."""
    case.bank.failing = {"refund"}
    case.deliver_webhook("p1")
    case.bank.failing = set()
    case.deliver_webhooks()
    case.do("recover").expect("ok")
    case.deliver_webhooks()
    expect(refund_states(case), ["paid"])

    case.bank.decide_refund("r1", "failed")
    case.deliver_webhooks()
    expect(refund_states(case), ["failed", "paid"])


@checkout_case
def failed_refund_of_a_charge_without_a_seat_is_paid_again(case: Case) -> None:
    charge_after_the_seat_has_gone(case)
    fail_the_refund_of_p1_twice(case)
    case.finish({"p2": 1})


@checkout_case
def failed_refund_of_an_earlier_attempt_is_paid_again(case: Case) -> None:
    charge_after_another_card_has_paid(case)
    fail_the_refund_of_p1_twice(case)
    case.finish({"p2": 1})


# Refunds that are pending or fail.


@checkout_case
def pending_refund_stays_owed_until_it_is_paid(case: Case) -> None:
    order = case.hold()
    buy(case, order)
    case.bank.refund_decision = "pending"
    case.do("refund", order).expect("ok", owed="pending")

    case.deliver_webhooks()
    expect(order in case.do("recover").listed("open"), True)
    expect(refund_states(case), ["pending"])

    case.bank.decide_refund("r1", "paid")
    case.deliver_webhook("p1").expect("refunded", owed="")
    case.finish({})


@checkout_case
def recovery_pays_a_pending_refund_again_that_has_failed(case: Case) -> None:
    order = case.hold()
    buy(case, order)
    case.bank.refund_decision = "pending"
    case.do("refund", order).expect("ok", owed="pending")

    case.bank.refund_decision = "paid"
    case.bank.decide_refund("r1", "failed")
    expect(order in case.do("recover").listed("refunded"), True)

    expect(refund_states(case), ["failed", "paid"])
    case.finish({})


@checkout_case
def refund_that_fails_after_it_was_paid_is_paid_again(case: Case) -> None:
    order = case.hold(seats=(1, 2))
    buy(case, order)
    case.do("refund-first-seat", order).expect("ok", owed="")
    case.do("refund", order).expect("ok", owed="")
    case.deliver_webhooks()

    # Both refunds have the same sum, so only the id tells which has failed.
    case.bank.decide_refund("r1", "failed")
    case.deliver_webhook("p1").expect("refunded", owed="")

    expect(refund_states(case), ["failed", "paid", "paid"])
    case.finish({})


@checkout_case
def failed_refund_of_the_second_date_is_paid_again(case: Case) -> None:
    friday, saturday = hold_two_dates(case)
    buy(case, friday, saturday)
    case.do("refund", saturday).expect("ok", owed="")
    case.deliver_webhooks()

    # The webhook names Friday's order, on which `pay` was called.
    case.bank.decide_refund("r1", "failed")
    case.deliver_webhook("p1").expect("sold", id=friday)

    expect(refund_states(case), ["failed", "paid"])
    case.finish({"p1": 1})


@checkout_case
def refund_is_left_to_staff_after_three_failures(case: Case) -> None:
    order = case.hold()
    buy(case, order)
    case.bank.refund_decision = "failed"
    case.do("refund", order).expect("ok")

    case.deliver_webhooks()
    case.do("recover").expect("ok")
    case.read(order).expect("ok", owed="failed")
    expect(refund_states(case), ["failed"] * 3)

    case.bank.refund_decision = "paid"
    case.bank.refund_in_dashboard("p1", PRICE)
    case.finish({})


# Refunds in the provider's dashboard.


@checkout_case
def dashboard_refund_is_deducted_from_an_owed_one(case: Case) -> None:
    order = case.hold()
    buy(case, order)
    case.bank.refund_in_dashboard("p1", GOODWILL)
    case.deliver_webhook("p1").expect("sold")

    case.do("refund", order).expect("ok", owed="")

    expect([refund.amount for refund in case.bank.refunds.values()], [GOODWILL, PRICE - GOODWILL])
    case.finish({})


@checkout_case
def dashboard_refund_covers_one_seat_and_is_deducted_once(case: Case) -> None:
    order = case.hold(seats=(1, 2))
    buy(case, order)
    case.bank.refund_in_dashboard("p1", PRICE)

    case.do("refund-first-seat", order).expect("ok", seats="1", owed="")
    expect(case.bank.calls.count("refund"), 0)
    case.expect_money({"p1": 1})

    case.do("refund", order).expect("ok", owed="")
    case.finish({})


@checkout_case
def dashboard_refund_that_has_failed_is_not_deducted(case: Case) -> None:
    order = case.hold()
    buy(case, order)
    case.bank.refund_in_dashboard("p1", GOODWILL)
    case.bank.decide_refund("r1", "failed")

    case.do("refund", order).expect("ok", owed="")

    case.finish({})


# Recovery.


def leave_a_late_refund_pending(case: Case) -> str:
    """Ann has paid with p2, and r1 is to refund her p1. Returns her order."""
    order = charge_after_another_card_has_paid(case)
    case.bank.refund_decision = "pending"
    case.deliver_webhooks()
    case.bank.refund_decision = "paid"
    return order


def lists_with(case: Case, order: str) -> list[str]:
    """Recovers, and returns the names of the lists that have the order."""
    recovered = case.do("recover").expect("ok")
    return [name for name in ("sold", "failed", "refunded", "open") if order in recovered.listed(name)]


@checkout_case
def recovery_repeats_the_failed_refund_of_a_late_charge_without_a_webhook(case: Case) -> None:
    order = leave_a_late_refund_pending(case)
    expect(lists_with(case, order), ["open"])
    expect(refund_states(case), ["pending"])

    case.bank.decide_refund("r1", "failed")
    expect(lists_with(case, order), ["refunded"])
    case.expect_money({"p2": 1})

    expect(lists_with(case, order), [])
    case.finish({"p2": 1})


def recovery_ends_an_overdue_attempt_that_cannot_be_cancelled(case: Case) -> Iterator[None]:
    """It needs a short hold, and yields while that ends."""
    order = case.hold()
    case.bank.can_cancel = False
    lose_the_charge(case, order)
    yield

    wait_for("the attempt to end", lambda: lists_with(case, order) == ["failed"])
    wait_for("the seat to be free", lambda: "RESERVED" not in case.states())
    expect(case.bank.payments["p1"].state, "created")

    case.bank.decide("p1", "charged")
    paid = case.deliver_webhook("p1").expect("sold", "refunded")
    case.finish({"p1": 1} if paid.kind == "sold" else {})


@checkout_case
def recovery_returns_the_orders_of_both_dates(case: Case) -> None:
    friday, saturday = hold_two_dates(case)
    redirect(case, friday, saturday)
    case.bank.decide("p1", "charged")

    recovered = case.do("recover").expect("ok")

    expect(recovered.listed("sold"), {friday, saturday})
    expect({f"{friday}:1", f"{saturday}:1"} - recovered.listed("orders"), set())
    case.finish({"p1": 2})


@checkout_case
def silent_call_does_not_stop_the_recovery_of_another_order(case: Case) -> None:
    for order, payment in [(case.hold(), "p1"), (case.hold("bob", (2,)), "p2")]:
        redirect(case, order)
        case.bank.decide(payment, "charged")
    shop = case.shop
    shop.send("recover")
    silent = shop.next_call()

    def has_sold_a_seat() -> bool:
        while shop.has_output():
            shop.answer(shop.next_call())
        return "SOLD" in case.states()

    wait_for("the sale of the other order", has_sold_a_seat, SILENCE_SECONDS_MAX)

    shop.answer(silent)
    shop.result().expect("ok")
    case.finish({"p1": 1, "p2": 1})


# A cancelled event. These cases have dates of their own.


def cancel_event(case: Case, date: str) -> None:
    case.api.post(f"/events/{case.row(date).event}/cancel", "owner", {})


@checkout_case
def payment_for_a_cancelled_event_is_not_charged(case: Case) -> None:
    date = case.harness.new_name("cancelled")
    order = case.hold(date=date)
    lose_the_charge(case, order)
    cancel_event(case, date)

    case.do("pay", order).expect("declined", reason="event_cancelled")

    expect(case.bank.payments["p1"].state, "canceled")
    case.finish({})


@checkout_case
def charge_for_a_cancelled_event_is_named_and_refunded(case: Case) -> None:
    date = case.harness.new_name("cancelled")
    order = case.hold(date=date)
    redirect(case, order)
    cancel_event(case, date)
    case.bank.decide("p1", "charged")

    case.do("resume", order, "p1").expect("cancelled", "refunded")

    # The API server refunds a cancelled event's orders in the background.
    wait_for("the refund", lambda: case.do("recover").expect("ok") and not case.bank.kept())
    case.finish({})
