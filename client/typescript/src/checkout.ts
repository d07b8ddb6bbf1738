// Runs the server's checkout (P6). The server decides each step; this file only makes the provider calls that it asks
// for, and reports their results. A run can stop anywhere, and a later one continues from what Rowlock has recorded.

import { type Client, segment } from "./client.js";
import { RowlockError } from "./errors.js";
import { checkDetails, checkId, checkName, checkStatus, type Provider, withDeadline } from "./provider.js";
import type * as schema from "./schema.js";

const STEPS_MAX = 10_000;
const PROVIDER_TIMEOUT_MS = 30_000;

/** @internal What a run is to achieve. */
export type Goal = Pick<schema.CheckoutRequest, "goal" | "amountMinor" | "withBookingIds" | "intent">;

/** @internal The last answer of a run. */
export type End = schema.CheckoutStep & {
  outcome: NonNullable<schema.CheckoutStep["outcome"]>;
  booking: schema.Booking;
};

/** @internal One run for one order. */
export class Checkout {
  /** The number of answers so far. */
  steps = 0;
  /** The error of the latest provider call that failed. */
  providerError?: unknown;
  readonly #timeoutMs: number;

  constructor(
    private readonly client: Client,
    private readonly order: string,
    private readonly provider: Provider,
    private readonly goal: Goal,
  ) {
    checkName(provider.name);

    // Shops rely on `pay` and `refund` to wait for a slow provider, unless they have set a limit.
    const waitsForProvider = goal.goal === "pay" || goal.goal === "refund";
    this.#timeoutMs = client.providerTimeout ?? (waitsForProvider ? Infinity : PROVIDER_TIMEOUT_MS);
  }

  /** Passes the last answer to `finish`, also if it only comes after a doubt is resolved. */
  run<T>(finish: (end: End) => T): Promise<T> {
    return this.#advance({}, finish);
  }

  async #advance<T>(progress: Pick<schema.CheckoutRequest, "state" | "result">, finish: (end: End) => T): Promise<T> {
    const path = `/bookings/${segment(this.order)}/checkout`;
    const canDescribe = typeof this.provider.describePayment === "function";
    const body: schema.CheckoutRequest = { ...this.goal, provider: this.provider.name, canDescribe, ...progress };

    return this.client.call({ method: "POST", path, body }, async (step: schema.CheckoutStep) => {
      this.steps++;
      if (step.outcome && step.booking) return finish({ ...step, outcome: step.outcome, booking: step.booking });
      if (!step.call) throw new RowlockError(`${this.order}: the checkout answered with neither a call nor an outcome`);
      if (this.steps >= STEPS_MAX) throw new RowlockError(`${this.order}: the checkout took over ${STEPS_MAX} steps`);

      const result = await this.#perform(step.call);
      return this.#advance({ state: step.state, result }, finish);
    });
  }

  /** An empty result tells the server that the call's effect is unknown. */
  async #perform(call: schema.ProviderCall): Promise<schema.ProviderResult> {
    if (call.waitMs) await this.client.sleep(call.waitMs);

    try {
      return await withDeadline(callProvider(this.provider, call), this.#timeoutMs);
    } catch (error) {
      this.providerError = error;
      const payment = call.intent ?? call.refund?.intent ?? "none";
      this.client.log(`${this.order}: the provider's ${call.name} failed (payment ${payment})`, error);
      return {};
    }
  }
}

async function callProvider(provider: Provider, call: schema.ProviderCall): Promise<schema.ProviderResult> {
  const id = call.intent as string;
  switch (call.name) {
    case "create": {
      const { key, bookingId, amountMinor, currency } = call.payment as schema.PlannedPayment;
      return { id: checkId(await provider.create({ key, order: bookingId, amount: amountMinor, currency })) };
    }
    case "charge":
    case "status":
    case "cancel":
      return { status: checkStatus(await provider[call.name](id)) };
    case "capture":
      if (!provider.capture) throw new TypeError("a provider that authorises needs capture()");
      return { status: checkStatus(await provider.capture(id)) };
    case "describe": {
      if (!provider.describePayment) throw new TypeError("the provider has no describePayment()");
      const details = await provider.describePayment(id);
      return details == null ? { unknownPayment: true } : { payment: checkDetails(details) };
    }
    case "refund": {
      const { key, bookingId, number, intent, amountMinor, currency } = call.refund as schema.PlannedRefund;
      const refund = { key, order: bookingId, number, payment: intent, amount: amountMinor, currency };
      return { id: checkId(await provider.refund(refund)) };
    }
    default:
      throw new TypeError(`the server asked for the unknown call ${call.name}; upgrade this library`);
  }
}
