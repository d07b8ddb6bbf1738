// Calls every method on a real server. scripts/libraries/check runs it with the installed package.

import assert from "node:assert/strict";
import { Ended, Engine, Key, NewEvent, NewVenue } from "rowlock";

const engine = new Engine(process.env.ROWLOCK_URL, process.env.ROWLOCK_API_KEY);
const [payments, refunds] = [new Map(), new Map()];
const set = (kind) => async (id) => payments.set(id, { kind, reason: "no_funds" }).get(id);
const bank = {
  name: "bank",
  create: async ({ key }) => key,
  status: async (id) => payments.get(id) ?? { kind: "created" },
  charge: set("charged"),
  capture: set("charged"),
  cancel: set("canceled"),
  refund: async ({ key, amount }) => refunds.set(key, amount) && key,
};
const down = () => Promise.reject(new Error("the bank is down"));

const BOX = 'Loge "Süd", links';
const hall = new NewVenue("Globe", "UTC", { city: "London", country: "UK" }).row(BOX, "A", [1, 2, 3, 4]).area("Pit", 9);
const lear = new NewEvent("Lear", new Date("2035-01-01"), "JPY", { holdTimeMs: 900_000, seatsPerCustomerMax: 3 });
const venue = await engine.createVenue(Key.of("globe"), hall);
const { id } = await engine.createEvent(venue, Key.of("lear"), lear.price(BOX, 4500).price("Pit", 0));
const show = await engine.event(id);
const hold = (customer, cart) => show.hold(customer, Key.of(customer), cart);

const stream = show.seats();
assert.deepEqual((await stream.next()).value.areas, [["Pit", 9]]);
const cart = { reference: "2035/ü 1?", metadata: { gift: true } };
const order = await hold("ann+ü&", cart).seat(BOX, "A", "1").seat(BOX, "A", "2").send();
assert.deepEqual((await stream.next()).value.seats, order.seats.map((seat) => [seat, "held"]));
await stream.return();
assert.deepEqual([order.total, order.seats[0].price], [9000, 4500]);
const taken = { code: "seat-taken", seats: [{ section: BOX, row: "A", number: "1" }] };
await assert.rejects(hold("bob").seat(BOX, "A", "1").send(), taken);
await assert.rejects(hold("cy").area("Pit", 4).send(), { code: "limit-exceeded", limit: 3 });
await assert.rejects(hold("di").best(1).code("WRONG").send(), /code/);
await assert.rejects(engine.order("bob", order.id), { code: "booking-not-found" });
assert.deepEqual((await engine.orderByReference(cart.reference)).details.metadata, cart.metadata);
assert.equal((await order.extend()).state, "held");

assert.equal((await order.pay({ ...bank, create: down })).kind, "declined");
assert.equal((await order.pay({ ...bank, charge: set("declined") })).order.attempt.declineReason, "no_funds");
assert.equal((await order.pay({ ...bank, charge: set("authorized"), capture: down })).kind, "open");
await assert.rejects(order.pay({ ...bank, name: "other" }), { code: "payment-in-progress" });
assert.deepEqual((await engine.recover(bank)).sold, [order.id]);
const part = await order.refundSeats({ ...bank, refund: down }, Key.of("one"), order.seats.slice(1));
assert.equal(part.owed.length, 1);
assert.deepEqual((await engine.recover(bank)).refunded, [order.id]);
for (const copy of [part, part, order]) assert.deepEqual((await copy.refund(bank)).owed, []);
assert.equal((await engine.order("ann+ü&", order.id)).state, "refunded");
assert.deepEqual([...refunds.values()], [4500, 4500]);

const twice = await hold("ed").best(2).send();
for (const paid of await Promise.all([twice.pay(bank), twice.pay(bank)])) assert.equal(paid.kind, "sold");
assert.equal((await (await hold("flo").area("Pit", 1).send()).pay(bank)).kind, "sold");
assert.deepEqual([...payments.values()].map(({ kind }) => kind), ["canceled", "charged", "charged"]);
assert.equal((await (await hold("gus").best(1).send()).release()).state, "released");
await assert.rejects(hold("gus").best(1).send(), Ended);

const [all, paged] = [[], []];
for await (const item of show.orders()) all.push(item.id);
for await (const item of engine.client.pages(`/events/${id}/bookings`, "bookings", { limit: 1 })) paged.push(item);
assert.deepEqual([paged.map((item) => item.bookingId), all.length], [all, 4]);

const holdOn = async (day) => {
  const date = await engine.createEvent(venue, Key.of(day), lear.price(BOX, 4500).price("Pit", 0));
  return date.hold("hal", Key.of(date.id)).best(1).send();
};
const [friday, saturday, amounts] = [await holdOn("fri"), await holdOn("sat"), []];
const counting = { ...bank, create: async ({ key, amount }) => amounts.push(amount) && key };
assert.equal((await friday.pay({ ...bank, charge: set("declined") }, [saturday])).kind, "declined");
for (let copy = 0; copy < 2; copy++) assert.equal((await friday.pay(counting, [saturday])).kind, "sold");
assert.equal((await (await engine.order("hal", saturday.id)).refund(bank)).state, "refunded");
assert.deepEqual([amounts, [...refunds.values()]], [[9000], [4500, 4500, 4500]]);
