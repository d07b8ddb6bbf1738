import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { InDoubt, Unfinished } from "rowlock";
import { cases, RESULTS, serve, step } from "./support.js";

const METHODS = {
  pay: (engine, order, bank) => order.pay(bank),
  "pay-both": (engine, order, bank, other) => order.pay(bank, [other]),
  abandon: (engine, order, bank) => order.abandon(bank),
  refund: (engine, order, bank) => order.refund(bank),
  release: (engine, order) => order.release(),
  resume: (engine, order, bank) => engine.resume("b", "p1", bank),
  recover: (engine, order, bank) => engine.recover(bank),
};

/** Returns what a provider returns for a result of checkout.json. */
function providerForm({ id, status, payment }) {
  if (!payment) return id ?? status;

  const withAmount = ({ amountMinor, ...rest }) => ({ ...rest, amount: amountMinor });
  return { ...withAmount(payment), refunds: payment.refunds.map(withAmount) };
}

function scriptedBank(answer, canDescribe) {
  const method = (name) => async (argument) => {
    const values = typeof argument === "string" ? argument : Object.values(argument);
    const result = answer(`bank.${name}(${values})`);
    if (result === "!") throw new Error("the bank is down");
    return providerForm(RESULTS[result]);
  };

  const bank = { name: "bank" };
  for (const name of ["create", "charge", "capture", "status", "cancel", "refund"]) bank[name] = method(name);
  if (canDescribe) bank.describePayment = method("describe");
  return bank;
}

/** A request that is not as orders.txt describes it gets a name that no case has. */
function scriptedServer(answer, canDescribe) {
  let firstRequest, lastStep;

  function nameOfCheckout(body) {
    const { state, result, ...request } = JSON.parse(body);
    if (request.provider !== "bank" || !!request.canDescribe !== canDescribe) return body;

    if (!state && !result) {
      firstRequest = request;
      const { goal, amountMinor, withBookingIds, intent } = request;
      return `checkout(${[goal, amountMinor, withBookingIds, intent].filter((value) => value !== undefined)})`;
    }
    if (state !== lastStep.state || !isDeepStrictEqual(request, firstRequest)) return body;
    return `next(${Object.keys(RESULTS).find((name) => isDeepStrictEqual(RESULTS[name], result)) ?? body})`;
  }

  return ({ method, path, body }) => {
    if (method === "POST" && path === "/bookings/b/checkout") {
      lastStep = step(answer(nameOfCheckout(body)));
      return lastStep;
    }
    const end = path === "/bookings/b" ? method : path.split("/").at(-1);
    return answer(body ? `${end}(${Object.values(JSON.parse(body))})` : end);
  };
}

function outcomeOf(result) {
  const lists = Object.keys(result).filter((list) => result[list]?.length);
  return result.kind ?? result.state ?? (lists.join() || "nothing");
}

for (const [name, script, expected] of cases("orders.txt")) {
  test(name, async () => {
    const [method, ...rest] = script.split("; ");
    const steps = ["b?customer=ann held", "c?customer=ann held-other", ...rest].map((text) => text.split(" "));
    const canDescribe = !method.startsWith("old-");

    const calls = [];
    const answer = (call) => steps[calls.push(call) - 1]?.[1] ?? "400/unexpected";
    const clock = { now: () => 0, sleep: async (ms) => answer(`wait(${ms})`) };
    const { engine, requests, logs } = serve(scriptedServer(answer, canDescribe), 0, { clock });
    const [order, other] = [await engine.order("ann", "b"), await engine.order("ann", "c")];

    const run = METHODS[method.replace("old-", "")];
    const bank = scriptedBank(answer, canDescribe);
    const outcome = await run(engine, order, bank, other).then(outcomeOf, (error) => error.name);

    assert.deepEqual({ calls, outcome }, { calls: steps.map(([call]) => call), outcome: expected });
    if (script.includes("next(failure)")) assert.ok(logs.length);
    const keys = requests.flatMap((request) => request.headers["idempotency-key"] ?? []);
    assert.equal(new Set(keys).size, keys.length);
  });
}

const BANK = { name: "bank", describePayment: async () => undefined };

/** Reads the order b from a server that then gives these answers. */
async function orderWith(answers, options) {
  const server = serve(["held", ...answers.map((name) => step(name))], 0, options);
  return { ...server, order: await server.engine.order("ann", "b") };
}

const lastResult = (requests) => JSON.parse(requests.at(-1).body).result;

test("outcome_has_the_url_the_other_dates_and_the_new_order", async () => {
  const { order } = await orderWith(["action", "sold-both", "moved", "cancelled"]);

  const action = await order.pay(BANK);
  assert.deepEqual([action.url, action.others], ["https://bank.example/p1", []]);
  const [other] = (await order.pay(BANK)).others;
  assert.deepEqual([other.id, other.state], ["c", "confirmed"]);
  const moved = await order.pay(BANK);
  assert.deepEqual([moved.cause, moved.order.movedTo, action.cause], ["moved", "m", undefined]);
  const cancelled = await order.pay(BANK);
  assert.deepEqual([moved.kind, cancelled.kind, cancelled.cause], ["sold", "open", "cancelled"]);
});

test("null_or_empty_key_of_a_refund_is_left_out", async () => {
  const status = { kind: "charged" };
  for (const key of [null, ""]) {
    const refunds = [{ id: "r1", key, amount: 500, status: "paid" }];
    const details = { id: "p1", key: "b:1", amount: 4500, currency: "EUR", status, refunds };
    const { engine, requests } = await orderWith(["describe", "sold"]);

    await engine.resume("b", "p1", { ...BANK, describePayment: async () => details });
    assert.deepEqual(lastResult(requests).payment.refunds, [{ id: "r1", amountMinor: 500, status: "paid" }]);
  }
});

test("decline_reason_is_one_that_the_server_accepts", async () => {
  const reasons = new Map([
    ["ü".repeat(200), "ü".repeat(127)],
    [" ", "declined"],
    [undefined, "declined"],
  ]);
  for (const [given, sent] of reasons) {
    const { order, requests } = await orderWith(["charge", "declined"]);
    await order.pay({ ...BANK, charge: async () => ({ kind: "declined", reason: given, card: "private" }) });
    assert.deepEqual(lastResult(requests), { status: { kind: "declined", reason: sent } });
  }
});

test("missing_method_or_unknown_call_is_a_failure", async () => {
  for (const call of ["capture", step("charge", { call: { name: "of-a-later-server" } })]) {
    const { order, requests, logs } = await orderWith([call, "unfinished"]);
    assert.equal((await order.pay(BANK)).kind, "open");
    assert.deepEqual([lastResult(requests), logs.length], [{}, 1]);
  }
});

test("endless_checkout_is_given_up", async () => {
  const { engine, requests } = serve(({ method }) => (method === "GET" ? "held" : step("status")));
  const order = await engine.order("ann", "b");

  const paid = await order.pay({ ...BANK, status: async () => ({ kind: "processing" }) });
  assert.deepEqual([paid.kind, requests.length], ["open", 1 + 10_000]);
});

test("unfinished_resume_has_the_providers_error", async () => {
  const { engine } = await orderWith(["describe", "unfinished"]);
  const cause = new Error("the bank is down");

  const bank = { ...BANK, describePayment: () => Promise.reject(cause) };
  await assert.rejects(engine.resume("b", "p1", bank), (error) => error instanceof Unfinished && error.cause === cause);
});

test("resume_encodes_the_buyers_order_id", async () => {
  const { engine, requests } = await orderWith(["404/booking-not-found"]);

  await assert.rejects(engine.resume("b/refund?", "p1", BANK), { code: "booking-not-found" });
  assert.equal(requests[1].path, "/bookings/b%2Frefund%3F/checkout");
});

test("resolved_doubt_of_resume_runs_to_the_outcome", async () => {
  const { engine } = await orderWith(["reset", "describe", "sold"]);

  const doubt = await engine.resume("b", "p1", BANK).catch((error) => error);
  assert.ok(doubt instanceof InDoubt);
  assert.equal((await doubt.pending.resolve(0)).kind, "sold");
});

// Each method, the answers before its checkout, and how long it waits for the provider by default.
const WAITS = [
  ["pay", [], Infinity],
  ["refund", ["owing"], Infinity],
  ["abandon", [], 30_000],
  ["resume", [], 30_000],
  ["recover", ["ours", "none", "none"], 30_000],
];

for (const [method, before, defaultMs] of WAITS) {
  for (const providerTimeout of [undefined, 5_000, Infinity]) {
    const expectedMs = providerTimeout ?? defaultMs;

    test(`${method}_with_timeout_${providerTimeout}_waits_${expectedMs}_ms_for_a_silent_provider`, async (t) => {
      const bookings = before.map((name) => (name === "owing" ? step("still-owing").booking : name));
      const { engine, requests } = serve(["held", ...bookings, step("status"), step("open")], 0, { providerTimeout });
      const copy = engine.withTimeout(0);
      const order = await copy.order("ann", "b");

      let result, answer;
      const called = new Promise((onCall) => {
        const status = () => new Promise((resolve) => onCall((answer = resolve)));
        result = METHODS[method](copy, order, { ...BANK, status });
      });
      const timer = t.mock.method(globalThis, "setTimeout", () => undefined);
      await called;
      await turn();

      const timers = timer.mock.calls.map((call) => call.arguments);
      const delays = timers.map(([, ms]) => ms);
      assert.deepEqual(delays, expectedMs === Infinity ? [] : [expectedMs]);

      for (const [fire] of timers) fire();
      answer({ kind: "charged" });
      await result;
      assert.deepEqual(lastResult(requests), expectedMs === Infinity ? RESULTS.charged : RESULTS.failure);
    });
  }
}
