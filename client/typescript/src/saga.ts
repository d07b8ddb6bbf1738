// Takes an open attempt to its end (P6).
//
// - A crash before a payment is attached: nothing was charged. `pay` continues the attempt, or `recover` closes it.
// - A crash after that, or no answer: the order keeps its seats, and both resume from the provider's status.
// - Two calls at once: they share one attempt, and only the payment that is attached to it is charged.
// - The attempt is for other orders or another sum: `pay` only records its result, and never leads to its charge.
// - A slow process charges late: an attempt fails only once its payment is cancelled, or none can be attached.
// - The seats are gone after a charge: the order owes a refund until the provider has paid it.

import type { Client } from "./client.js";
import { Refused } from "./errors.js";
import type { Attempt, Order, Step } from "./order.js";
import { checkId, type Provider, type Status } from "./provider.js";

const REASON_BYTES_MAX = 255;

/**
 * The outcome of `pay`, with the order as it was last seen.
 * - `declined`: nothing was charged. While the order is `held`, another card can be tried.
 * - `action`: send the customer to `url`, and call `pay` again when they return.
 * - `refunded`: it was charged, but has no seats. The money has gone back, except for what is in `order.owed`.
 * - `open`: it may be charged. Don't refund or report a failure: call `pay` again, or leave it to `recover`.
 */
export type Paid =
  | { kind: "sold" | "declined" | "refunded" | "open"; order: Order }
  | { kind: "action"; order: Order; url: string };

/** @internal */
export function outcome(order: Order): Paid {
  if (order.state === "confirmed") return { kind: "sold", order };
  if (order.state === "refund-due" || order.state === "refunded") return { kind: "refunded", order };
  return { kind: order.attempt?.isOpen ? "open" : "declined", order };
}

/** @internal */
export function amountDue(order: Order): number {
  return order.details.payment?.amountMinor ?? order.total;
}

/**
 * @internal Only `pay` may charge. `recover` gives an attempt up when the server calls it stale or overdue.
 * Throws `mismatch` instead of charging, or of sending the customer to their bank.
 */
export async function runSaga(
  client: Client,
  order: Order,
  provider: Provider,
  by: "pay" | "recover",
  mismatch?: Refused,
): Promise<Paid> {
  // `order` may come to show a later attempt.
  const { id, currency } = order;
  const amount = amountDue(order);
  const { number: attempt, payment: attached } = order.attempt as Attempt;
  const age = by === "recover" ? order.details.payment : undefined;
  let payment = attached;

  /** Returns false if the attempt has lost. After any other refusal, a refund could hit a sold seat. */
  async function record(step: Step): Promise<boolean> {
    try {
      order = await order.step(provider.name, step);
      return true;
    } catch (error) {
      if (!(error instanceof Refused && (error.code === "payment-fenced" || error.code === "sale-closed"))) throw error;
      order = await order.reload();
      return false;
    }
  }

  async function fail(reason: string, payment?: string): Promise<Paid> {
    // The server would refuse a reason that is blank or too long.
    const line = Buffer.from(reason.trim() || "declined");
    const short = line.subarray(0, REASON_BYTES_MAX).toString().replace(/\uFFFD$/, "");
    await record({ kind: "fail", attempt, payment, reason: short });
    return outcome(order);
  }

  async function start(): Promise<Paid> {
    const status: Status = payment ? await provider.status(payment) : { kind: "created" };
    if (mismatch && (status.kind === "created" || status.kind === "action")) throw mismatch;
    if (payment) return finish(payment, status);

    if (by === "recover") return age?.stale ? fail("abandoned") : outcome(order);
    try {
      payment = checkId(await provider.create({ key: `${id}:${attempt}`, order: id, amount, currency }));
    } catch (error) {
      client.log(`${id}: creating a payment failed`, error);
      return fail("provider_down");
    }
    if (await record({ kind: "attach", attempt, payment })) return finish(payment, { kind: "created" });
    // Another process may have closed the attempt, and stopped before it failed it.
    return order.attempt?.isOpen && !order.attempt.payment ? fail("abandoned") : outcome(order);
  }

  async function finish(payment: string, status: Status): Promise<Paid> {
    let reason: string | undefined;
    if (status.kind === "created" && by === "pay") status = await provider.charge(payment);
    else if (status.kind === "created" && age?.stale) reason = "canceled";
    else if (status.kind === "action" && age?.overdue) reason = "authentication_required";
    if (status.kind === "authorized") {
      if (!provider.capture) throw new TypeError("a provider that authorises needs capture()");
      if (await record({ kind: "authorize", attempt, payment })) status = await provider.capture(payment);
      else reason = "overtaken";
    }
    // Many providers let a declined payment be charged again, so it is not final until it is cancelled.
    if (status.kind === "declined") reason = status.reason || "declined";
    if (reason) status = await provider.cancel(payment);

    switch (status.kind) {
      case "charged":
        if (!(await record({ kind: "confirm", attempt, payment })) && order.attempt?.payment !== payment) {
          // A later attempt has replaced this one, so Rowlock has no record from which `recover` could refund it.
          client.log(`${id}: the cancelled payment ${payment} was charged; if its refund fails, pay it by hand`);
          await provider.refund({ key: `${id}:${attempt}:late`, order: id, number: 0, payment, amount, currency });
        }
        return outcome(await order.payOwed(provider));
      case "canceled":
      case "declined":
        return fail(reason ?? "canceled", payment);
      case "action":
        return { kind: "action", order, url: status.url };
      case "created":
      case "processing":
      case "authorized":
        return { kind: "open", order };
      default:
        throw new TypeError(`the provider returned ${JSON.stringify(status)}, not a status like { kind: "charged" }`);
    }
  }

  return start().catch((error) => {
    if (mismatch && error === mismatch) throw mismatch;
    client.log(`${id}: attempt ${attempt} (payment ${payment ?? "none"}) stays open`, error);
    return { kind: "open", order };
  });
}
