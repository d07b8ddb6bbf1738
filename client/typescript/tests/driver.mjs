// The TypeScript shop of the fault cases. scripts/libraries/shop.py describes its protocol.

import { createInterface } from "node:readline";

import { Engine, InDoubt, Key, NewEvent, NewVenue, NotDone, Refused } from "rowlock";

const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();

async function ask(...words) {
  console.log(words.join(" "));
  return (await lines.next()).value;
}

const [name, seconds] = process.argv.slice(2);
const engine = new Engine(process.env.ROWLOCK_URL, process.env.ROWLOCK_API_KEY, { timeoutMs: seconds * 1000 });
const bank = {
  name,
  create: (payment) => ask("create", payment.key, payment.amount),
  refund: (refund) => ask("refund", refund.payment, refund.key, refund.amount),
};
for (const call of ["charge", "capture", "cancel", "status"]) bank[call] = async (id) => ({ kind: await ask(call, id) });

let show, order, pending;
const commands = {
  async setup(holdTime) {
    const hall = new NewVenue("Hall", "UTC", { city: "Paris", country: "France" }).row("Stalls", "A", [1, 2]);
    const event = new NewEvent(name, new Date("2040-01-01"), "EUR", { holdTimeMs: holdTime * 1000 });
    const venue = await engine.createVenue(Key.of(`hall/${name}`), hall);
    return (await engine.createEvent(venue, Key.of(name), event.price("Stalls", 4500))).id;
  },
  event: async (id) => (show = await engine.event(id)) && "ok",
  hold: async (customer, seat) => (order = await show.hold(customer, Key.of(name)).seat("Stalls", "A", seat).send()).id,
  order: async (customer, id) => (order = await engine.order(customer, id)).id,
  resolve: async () => (order = await pending.resolve(120_000)).id,
  refund: async () => (await order.refund(bank)).id,
  pay: async () => (await order.pay(bank)).kind,
  recover: async () => (await engine.recover(bank)) && "ok",
};

function describe(error) {
  if (error instanceof Refused) return error.code;
  if (error instanceof NotDone) return "not-done";
  if (!(error instanceof InDoubt)) throw error;
  pending = error.pending;
  return "in-doubt";
}

for (let line = await ask("=", "ready"); line; ) {
  const [command, ...rest] = line.split(" ");
  line = await ask("=", await commands[command](...rest).catch(describe));
}
