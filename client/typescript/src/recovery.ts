// Finds a provider's open payments, owed refunds and late charges, and runs the checkout for each.

import { Checkout, type End } from "./checkout.js";
import type { Client } from "./client.js";
import { Order } from "./order.js";
import { checkName, type Provider } from "./provider.js";
import type * as schema from "./schema.js";

const ORDERS_AT_ONCE = 8;

/** The ids of the orders that `recover` found, by outcome. The `open` ones need a later call. */
export interface Recovered {
  sold: string[];
  failed: string[];
  refunded: string[];
  open: string[];
  /**
   * The listed orders by id, with their tickets. `recover` always sets it, but it lacks an `open` order that could not
   * be read. It is not enumerable, so logging the result does not print ticket codes.
   */
  orders?: Map<string, Order>;
}

type List = Exclude<keyof Recovered, "orders">;

interface Finding {
  id: string;
  list: List;
  order?: Order;
}

// Any other outcome is `open`.
const LISTS: Record<string, List> = { sold: "sold", declined: "failed", refunded: "refunded", moved: "refunded" };

/** @internal */
export async function recover(client: Client, provider: Provider): Promise<Recovered> {
  checkName(provider.name);
  const ids = await listUnfinished(client, provider);
  const lateCharges = await listLateCharges(client, provider);

  const findings = [
    ...(await mapConcurrently(ids, (id) => recoverOrder(client, id, provider))),
    ...(await mapConcurrently(lateCharges, (charge) => refundLateCharge(client, charge, provider))),
  ];

  // An order can be found by itself, as another date of a payment, and for a late charge. The first outcome counts,
  // unless another needs a later call.
  const byId = new Map<string, Finding>();
  for (const finding of findings.flat()) {
    const earlier = byId.get(finding.id);
    if (!earlier || finding.list === "open") byId.set(finding.id, { ...earlier, ...finding });
  }

  const recovered: Recovered = { sold: [], failed: [], refunded: [], open: [] };
  const orders = new Map<string, Order>();
  for (const { id, list, order } of byId.values()) {
    recovered[list].push(id);
    if (order) orders.set(id, order);
  }
  return Object.defineProperty(recovered, "orders", { value: orders, writable: true, configurable: true });
}

async function listUnfinished(client: Client, provider: Provider): Promise<string[]> {
  const attempts = client.pages<schema.Attempt>("/organisations/me/attempts", "attempts", { open: true });
  const refunds = client.pages<schema.OwedRefund>("/organisations/me/owed-refunds", "refunds");

  const ids = new Set<string>();
  for (const list of [attempts, refunds]) {
    for await (const item of list) {
      if (!item.intent || item.provider === provider.name) ids.add(item.bookingId);
    }
  }
  return [...ids];
}

/** Returns the charges that could not buy their order, and whose refund is not paid yet. */
async function listLateCharges(client: Client, provider: Provider): Promise<schema.LateCharge[]> {
  // Only the provider knows their refunds.
  if (typeof provider.describePayment !== "function") return [];

  const { charges } = await client.request<schema.LateCharges>("GET", "/organisations/me/late-charges");
  return charges.filter((charge) => charge.provider === provider.name);
}

function recoverOrder(client: Client, id: string, provider: Provider): Promise<Finding[]> {
  const checkout = new Checkout(client, id, provider, { goal: "recover" });

  return runOrLeaveOpen(client, id, checkout, ({ outcome, booking, otherBookings }) => {
    const list = booking.owedRefunds?.length ? "open" : (LISTS[outcome] ?? "open");
    const others = list === "sold" || list === "failed" ? (otherBookings ?? []) : [];
    return [booking, ...others].map((it) => ({ id: it.bookingId, list, order: new Order(client, it) }));
  });
}

function refundLateCharge(client: Client, charge: schema.LateCharge, provider: Provider): Promise<Finding[]> {
  const { bookingId: id, intent } = charge;
  const checkout = new Checkout(client, id, provider, { goal: "recover", intent });

  // The outcome is the charge's. Another payment may have bought the order and its other dates.
  return runOrLeaveOpen(client, id, checkout, ({ outcome, booking }) => {
    const list = outcome === "refunded" ? "refunded" : "open";
    return [{ id, list, order: new Order(client, booking) }];
  });
}

async function runOrLeaveOpen(
  client: Client,
  id: string,
  checkout: Checkout,
  findingsOf: (end: End) => Finding[],
): Promise<Finding[]> {
  try {
    return await checkout.run((end) => (end.outcome === "nothing" ? [] : findingsOf(end)));
  } catch (error) {
    client.log(`${id}: recovering the order failed`, error);
    return [{ id, list: "open" }];
  }
}

/** Keeps the order of `items`. After an error it starts no more work, and throws once the running work has ended. */
async function mapConcurrently<Item, T>(items: Item[], work: (item: Item) => Promise<T>): Promise<T[]> {
  const queue = items.entries();
  const results: T[] = [];
  const errors: unknown[] = [];

  async function worker(): Promise<void> {
    for (const [index, item] of queue) {
      if (errors.length > 0) return;
      results[index] = await work(item);
    }
  }

  await Promise.all(Array.from({ length: ORDERS_AT_ONCE }, () => worker().catch((error) => errors.push(error))));
  if (errors.length > 0) throw errors[0];
  return results;
}
