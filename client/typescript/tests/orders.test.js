import assert from "node:assert/strict";
import { test } from "node:test";
import { Ended, InDoubt, Key, NewEvent, NewVenue } from "rowlock";
import { booking, EVENT, serve } from "./support.js";

test("hold_without_seats_throws", async () => {
  const { engine } = serve([EVENT, "409/seat-taken", "released"]);
  const hold = (await engine.event("e")).hold("ann", Key.of("1")).seat("Stalls", "A", "1");
  await assert.rejects(hold.send(), { code: "seat-taken", seats: [{ row: "A" }] });
  await assert.rejects(hold.send(), Ended);
});

test("seat_number_may_be_an_integer", async () => {
  const { engine, requests } = serve([EVENT, "held"]);
  await (await engine.event("e")).hold("ann", Key.of("1")).seat("Stalls", "A", 1).send();
  assert.deepEqual(JSON.parse(requests[1].body).seats, [{ section: "Stalls", row: "A", number: "1" }]);
});

test("key_of_a_number_asks_for_a_string", () => {
  assert.throws(() => Key.of(88), /must be a string/);
});

test("refund_of_no_seats_is_refused", async () => {
  const order = await serve(["sold"]).engine.order("ann", "b");
  await assert.rejects(order.refundSeats({ name: "bank" }, Key.of("1"), []), { code: "no-seats" });
});

test("outage_after_the_draft_is_a_doubt", async () => {
  const { engine } = serve([EVENT, "refused*"]);
  await assert.rejects(engine.createEvent("v", Key.of("1"), new NewEvent("Hamlet", new Date(), "EUR")), InDoubt);
});

test("repeat_of_a_refund_in_doubt_stays_in_doubt", async () => {
  const order = await serve(["held", "sold", "reset", "refused", "sold", "refunded"], 0).engine.order("ann", "b");
  await assert.rejects(order.refund({ name: "bank" }), InDoubt);
  const doubt = await order.refund({ name: "bank" }).catch((error) => error);
  assert.equal(doubt.name, "InDoubt");
  assert.equal((await doubt.pending.resolve(0)).state, "refunded");
});

test("refund_of_a_moved_order_names_the_new_order", async () => {
  const { engine } = serve(["held", booking("moved", { movedTo: [{ bookingId: "bkg-new" }] })]);
  const order = await engine.order("ann", "b");

  await assert.rejects(order.refund({ name: "bank" }), { code: "booking-state-conflict", detail: /bkg-new/ });
});

test("owed_refunds_have_their_status", async () => {
  // The status is optional in the API.
  const owedRefunds = ["OWED", "PENDING", "FAILED", undefined].map((status) => ({ status }));
  const order = await serve([booking("owing", { owedRefunds })]).engine.order("ann", "b");

  const statuses = order.owed.map((refund) => refund.status);
  assert.deepEqual(statuses, ["owed", "pending", "failed", "owed"]);
});

test("refund_of_an_order_that_was_moved_since_it_was_read_names_the_new_one", async () => {
  const order = await serve(["sold", "moved"]).engine.order("ann", "b");
  await assert.rejects(order.refund({ name: "bank" }), { code: "booking-state-conflict", detail: /moved to m;/ });
});

test("refund_names_what_the_provider_must_not_pay", async () => {
  const otherOwedRefunds = [
    { number: 1, amountMinor: 500, status: "DESK" },
    { number: 2, amountMinor: 7, status: "WAITING" },
  ];
  const { engine, requests } = serve(["sold", booking("refunded", { otherOwedRefunds })]);
  const { owed } = await (await engine.order("ann", "b")).refund({ name: "bank" });

  const seen = owed.map(({ status, amount, payment }) => [status, amount, payment]);
  assert.deepEqual(seen, [["desk", 500, ""], ["waiting", 7, ""]]);
  assert.equal(requests.length, 2);
});

test("hold_that_is_over_is_not_extended", async () => {
  const expired = booking("held", { status: "EXPIRED" });
  const late = booking("held", { status: "EXPIRED", payment: { attempt: 1, state: "REFUND_DUE" } });
  const order = await serve(["held", "held", expired, "released", "refunded", late]).engine.order("ann", "b");

  assert.equal((await order.extend()).state, "held");
  for (const code of ["booking-expired", ...Array(3).fill("booking-state-conflict")]) {
    await assert.rejects(order.extend(), { code });
  }
});

test("labels_of_a_venue_are_sent_verbatim", async () => {
  const { engine, requests } = serve([{ id: "v" }]);
  const hall = new NewVenue("Odeon", "UTC", { city: "Paris", country: "France" }).row("Stalls", "1-2", ["007"]);
  await engine.createVenue(Key.of("odeon"), hall);

  assert.equal(requests[0].path, "/venues?verbatim=true");
  assert.match(JSON.parse(requests[0].body).seatList, /^"Stalls","1-2","007",/m);
});

test("shared_reference_finds_all_dates", async () => {
  const first = booking("held", { customer: "ann", sharesReferenceWith: ["c"] });
  const { engine, requests } = serve([first, "held-other", "held"]);
  const ids = async () => (await engine.ordersByReference("order-88")).map((order) => order.id);

  assert.deepEqual(await ids(), ["b", "c"]);
  assert.equal(requests[1].path, "/bookings/c?customer=ann");
  assert.deepEqual(await ids(), ["b"]);
});

test("best_seats_add_up", async () => {
  const hold = (await serve([EVENT]).engine.event("e")).hold("ann", Key.of("1"));
  assert.deepEqual(hold.best(1).best(2).cart.bestAvailable, { quantity: 3 });
});
