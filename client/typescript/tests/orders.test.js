import assert from "node:assert/strict";
import { test } from "node:test";
import { Ended, InDoubt, Key, NewEvent } from "rowlock";
import { cases, EVENT, serve } from "./support.js";

for (const [name, script, outcome] of cases("orders.txt")) {
  test(name, async () => {
    const [method, ...rest] = script.split("; ");
    const steps = ["b?customer=ann held", ...rest].map((step) => step.split(" "));
    const calls = [];
    const answer = (call) => {
      const text = steps[calls.push(call) - 1][1];
      if (text === "!") throw new Error("the bank is down");
      return text;
    };
    const { engine, logs } = serve(({ method, path, body }) => {
      const end = path === "/bookings/b" ? method : /(\d\/)?[^/]+$/.exec(path)[0];
      return answer(body ? `${end}(${Object.values(JSON.parse(body))})` : end);
    }, 0);
    const bank = { name: "bank" };
    for (const it of ["create", "refund"]) bank[it] = async ({ key, amount }) => answer(`bank.${it}(${key},${amount})`);
    for (const it of ["charge", "status", "cancel", "capture"]) {
      bank[it] = async (id) => ({ kind: answer(id === "p1" && `bank.${it}`), reason: "no_funds" });
    }
    const order = await engine.order("ann", "b");
    const result = await (method === "recover" ? engine : order)[method](bank).then(
      (it) => it.kind ?? it.state ?? (Object.keys(it).filter((list) => it[list].length).join() || "nothing"),
      (error) => error.name,
    );
    assert.deepEqual([calls, result], [steps.map(([call]) => call), outcome]);
    if (script.includes("!")) assert.ok(logs.length);
  });
}

test("repeated_payment_has_a_new_key_only_after_a_decline", async () => {
  const { engine, requests } = serve(["held", "held", "reset", "begun", "reset", "failed", "reset"], 0);
  const order = await engine.order("ann", "b");
  for (let count = 0; count < 3; count++) await order.pay({ name: "bank" });
  const [first, again, next] = requests.flatMap((request) => request.headers["idempotency-key"] ?? []);
  assert.deepEqual([again === first, next === first], [true, false]);
});

test("long_decline_reason_is_cut_between_characters", async () => {
  const { engine, requests } = serve(["held", "attached", "failed"]);
  const status = async () => ({ kind: "declined", reason: "ü".repeat(200) });
  await (await engine.order("ann", "b")).pay({ name: "bank", status, cancel: async () => ({ kind: "canceled" }) });
  assert.equal(JSON.parse(requests[2].body).reason, "ü".repeat(127));
});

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

test("best_seats_add_up", async () => {
  const hold = (await serve([EVENT]).engine.event("e")).hold("ann", Key.of("1"));
  assert.deepEqual(hold.best(1).best(2).cart.bestAvailable, { quantity: 3 });
});
