import { Checkout, type End, type Goal } from "./checkout.js";
import { type Client, Key } from "./client.js";
import { InDoubt, NotDone, Refused } from "./errors.js";
import type { Provider, Refund } from "./provider.js";
import type * as schema from "./schema.js";

/** A seat. Its position, marks and category come with `Event.seats`, but not with an order. */
export interface Seat {
  id: string;
  section: string;
  row: string;
  number: string;
  /** In minor units. */
  price: number;
  /** The centre, in millimetres from the top left of the seating plan. */
  x?: number;
  y?: number;
  /** Any of `wheelchair`, `companion` and `restricted-view`. */
  marks?: string[];
  /** The name of its price category. */
  category?: string;
}

/**
 * The outcome of `pay`, `resume` or `abandon`, with the order as it was last seen. `others` is always set, and has the
 * other orders of the same payment.
 * - `declined`: nothing was charged. While the order is `held`, another card can be tried.
 * - `action`: send the customer to `url`, and call `resume` when they return.
 * - `refunded`: it was charged, but has no seats. The money has gone back, except for what is in `order.owed`.
 * - `open`: it may be charged. Don't refund or report a failure: repeat the call, or leave it to `recover`.
 *
 * `cause` names two special cases:
 * - `cancelled`, with `open`: it was charged, but the event is cancelled. `recover` pays the refund.
 * - `moved`, with `sold`: the box office has moved it, so the order `order.movedTo` has the seats and tickets.
 */
export type Paid =
  | { kind: "sold" | "declined" | "refunded" | "open"; order: Order; others?: Order[]; cause?: "cancelled" | "moved" }
  | { kind: "action"; order: Order; others?: Order[]; cause?: undefined; url: string };

/** An attempt to pay. It has a `provider` and its id of the `payment` once that is attached. */
export interface Attempt {
  number: number;
  isOpen: boolean;
  provider?: string;
  payment?: string;
  declineReason?: string;
}

/** A step of the payment fence. `fail` without a payment is refused if one was attached meanwhile. */
export type Step =
  | { kind: "begin"; key: Key; amount: number; others?: string[] }
  | { kind: "attach" | "authorize" | "confirm"; attempt: number; payment: string }
  | { kind: "fail"; attempt: number; payment?: string; reason: string }
  | { kind: "settle"; refund: number; reference: string };

type State = "held" | "paying" | "capturing" | "confirmed" | "released" | "expired" | "refund-due" | "refunded";

const PAYING: Record<string, State> = { OPEN: "paying", AUTHORIZED: "capturing", REFUND_DUE: "refund-due" };
const STATES: Record<schema.BookingStatus, State> = {
  PENDING: "held",
  CONFIRMED: "confirmed",
  CANCELLED: "released",
  EXPIRED: "expired",
  REFUNDED: "refunded",
};

const REFUND_STATUSES: Record<string, Refund["status"]> = { PENDING: "pending", FAILED: "failed" };

function seatOf({ id, section, row, seatNumber, priceMinor }: schema.BookedSeat): Seat {
  return { id, section, row, number: seatNumber, price: priceMinor };
}

/** @internal */
export function paidOf(client: Client, { outcome, url, booking, otherBookings }: End): Paid {
  const order = new Order(client, booking);
  const others = (otherBookings ?? []).map((other) => new Order(client, other));

  if (outcome === "action") return { kind: outcome, order, others, url: url as string };
  // Programs may switch over all kinds, so these outcomes get none of their own.
  if (outcome === "cancelled") return { kind: "open", order, others, cause: outcome };
  if (outcome === "moved") return { kind: "sold", order, others, cause: outcome };
  // Only `recover` gets `nothing`.
  return { kind: outcome === "nothing" ? "open" : outcome, order, others };
}

/** An order as it was when it was read. Its methods are safe to repeat, and return the order as it is then. */
export class Order {
  readonly id: string;
  readonly event: string;
  readonly state: State;
  readonly seats: Seat[];
  readonly areas: [name: string, count: number][];
  /** In minor units. */
  readonly total: number;
  readonly currency: string;
  readonly expiresAt: Date;
  /** The latest attempt to pay. */
  readonly attempt?: Attempt;
  /** All refunds that are not paid yet. `recover` pays those that are your provider's. */
  readonly owed: Refund[];
  /** The id of the order to which the box office has moved places of this one. */
  readonly movedTo?: string;
  /** The API's whole answer, with tickets, taxes, and your reference and metadata. */
  readonly details: schema.Booking;
  readonly #client: Client;
  readonly #path: string;

  /** @internal */
  constructor(client: Client, details: schema.Booking) {
    const { bookingId: order, payment, currency } = details;
    this.id = order;
    this.event = details.eventId;
    this.state = PAYING[payment?.state ?? ""] ?? STATES[details.status];
    this.seats = details.seats.map(seatOf);
    this.areas = (details.areas ?? []).map((area) => [area.name, area.quantity]);
    this.total = details.totalMinor;
    this.currency = currency;
    this.expiresAt = new Date(details.expiresAt);
    if (payment) {
      this.attempt = {
        number: payment.attempt,
        isOpen: this.state === "paying" || this.state === "capturing",
        provider: payment.provider ?? undefined,
        payment: payment.intent ?? undefined,
        declineReason: payment.reason ?? undefined,
      };
    }
    this.owed = (details.owedRefunds ?? []).map(({ key, number, intent, amountMinor, status }) => {
      const refund = { key, order, number, payment: intent, amount: amountMinor, currency };
      return { ...refund, status: REFUND_STATUSES[status ?? "OWED"] ?? "owed" };
    });
    for (const { number, amountMinor: amount, status } of details.otherOwedRefunds ?? []) {
      const refund = { key: "", order, number, payment: "", amount, currency };
      this.owed.push({ ...refund, status: status === "DESK" ? "desk" : "waiting" });
    }
    this.movedTo = details.movedTo?.at(-1)?.bookingId;
    this.details = details;
    this.#client = client;
    this.#path = `/bookings/${order}`;
  }

  /**
   * Charges the total and sells the seats, which are kept for as long as the payment is open. Another call continues an
   * open payment, makes a new one after a decline, and never charges a paid order. An outage gives `open`.
   * With up to 31 `others` of the same customer, one charge sells all of the orders, or none.
   * @throws Refused with `booking-expired`, `booking-state-conflict`, `amount-mismatch`, `sale-closed`, or
   * `payment-in-progress` during an attempt of another provider or for other orders. This call has then charged
   * nothing.
   */
  async pay(provider: Provider, others: Order[] = []): Promise<Paid> {
    const amountMinor = others.reduce((sum, other) => sum + other.total, this.total);
    const withBookingIds = others.length > 0 ? others.map((other) => other.id) : undefined;
    return this.#checkOut(provider, { goal: "pay", amountMinor, withBookingIds }, others);
  }

  /**
   * Cancels the open payment, so that the customer can `pay` with another card, or you can `release` the seats. The
   * outcome is `declined` with the reason `abandoned`, `sold` if it is too late, or `open` if the bank is deciding or
   * down. If the provider can't cancel the payment and has no `describePayment`, the outcome stays `action`.
   * @throws Refused with `payment-in-progress` during an attempt of another provider.
   */
  abandon(provider: Provider): Promise<Paid> {
    return this.#checkOut(provider, { goal: "abandon" }, []);
  }

  async #checkOut(provider: Provider, goal: Goal, others: Order[]): Promise<Paid> {
    const checkout = new Checkout(this.#client, this.id, provider, goal);
    try {
      return await checkout.run((end) => paidOf(this.#client, end));
    } catch (error) {
      // A thrown error tells the shop that nothing was charged. An outage can't promise that, because an earlier call
      // may have charged the order. Once the provider was called, only these two refusals can.
      const isOutage = error instanceof InDoubt || error instanceof NotDone;
      const isMismatch = error instanceof Refused && ["amount-mismatch", "payment-in-progress"].includes(error.code);
      if (isMismatch || (checkout.steps === 0 && !isOutage)) throw error;

      this.#client.log(`${this.id}: the state of the payment is unknown`, error);
      return { kind: "open", order: this, others };
    }
  }

  /**
   * Ends the hold, and frees its seats.
   * @throws Refused if the order is paid, or being paid.
   */
  release(): Promise<Order> {
    const key = Key.of(`${this.id}:release`);
    return this.#client.call({ method: "DELETE", path: this.#path, key }, () => this.#reloadAfterChange());
  }

  /**
   * Restarts the hold's timer, once.
   * @throws Refused with `booking-expired` or `booking-state-conflict`.
   */
  extend(): Promise<Order> {
    const key = Key.of(`${this.id}:extend`);
    // The server accepts a repeat whatever has become of the hold.
    const requireSeats = (details: schema.Booking) => {
      const order = this.#of(details);
      if (order.state === "expired") throw refusal(409, "booking-expired", "the hold has expired");
      if (["released", "refund-due", "refunded"].includes(order.state)) {
        throw refusal(409, "booking-state-conflict", `the order is ${order.state}`);
      }
      return order;
    };
    return this.#client.call({ method: "POST", path: `${this.#path}/extend`, key }, requireSeats);
  }

  /**
   * Frees all places, and pays their money back. What has not gone back yet stays in `owed`.
   * @throws Refused with `booking-state-conflict` if the order is not paid or was moved, or `not-allowed` if it was
   * paid elsewhere.
   */
  refund(provider: Provider): Promise<Order> {
    return this.#refund(provider, Key.of(`${this.id}:refund`));
  }

  /** Like `refund`, for some of the order's `seats`. */
  async refundSeats(provider: Provider, key: Key, seats: Seat[]): Promise<Order> {
    // The server would take an empty list for the whole order.
    if (!seats.length) throw refusal(422, "no-seats", "name at least one seat");
    return this.#refund(provider, key, seats.map((seat) => seat.id));
  }

  /**
   * Records one step of the fence, for a shop that can't use `pay`. Charge only after `attach` has succeeded.
   * @throws Refused with `payment-fenced` if the attempt has ended, or has another payment.
   */
  step(provider: string, step: Step): Promise<Order> {
    const send = (path: string, body: object, key = Key.of(JSON.stringify([this.id, path, body]))) => {
      const method = step.kind === "attach" ? "PUT" : "POST";
      const finish = (it: schema.AttemptStep | schema.Booking) => this.#of("booking" in it ? it.booking : it);
      return this.#client.call({ method, path: this.#path + path, body, key }, finish);
    };
    switch (step.kind) {
      case "begin": {
        const others = step.others?.length ? step.others : undefined;
        return send("/attempts", { amountMinor: step.amount, withBookingIds: others }, step.key);
      }
      case "attach":
        return send(`/attempts/${step.attempt}/intent`, { provider, intent: step.payment });
      case "authorize":
      case "confirm":
        return send(`/attempts/${step.attempt}/${step.kind}`, { intent: step.payment });
      case "fail":
        return send(`/attempts/${step.attempt}/fail`, { reason: step.reason, withoutIntent: !step.payment });
      case "settle":
        return send(`/refunds/${step.refund}/settle`, { reference: step.reference });
    }
  }

  /** After a change, an outage must not be reported as `NotDone`. */
  #reloadAfterChange(): Promise<Order> {
    return this.#client.call({ method: "GET", path: this.#path, isInDoubt: true }, this.#of);
  }

  async #refund(provider: Provider, key: Key, seatIds?: string[]): Promise<Order> {
    if (this.state === "confirmed") return this.#sendRefund(provider, key, seatIds);
    const finish = (details: schema.Booking) => this.#of(details).#sendRefund(provider, key, seatIds);
    return this.#client.call({ method: "GET", path: this.#path, isInDoubt: this.#client.isInDoubt(key) }, finish);
  }

  async #sendRefund(provider: Provider, key: Key, seatIds?: string[]): Promise<Order> {
    this.#refuseIfMoved();
    const hasNoPlaces = this.state === "refund-due" || this.state === "refunded";
    if (!hasNoPlaces && this.state !== "confirmed") {
      throw refusal(409, "booking-state-conflict", "the order is not paid");
    }
    if (this.total && !this.#isPaidAt(provider)) {
      throw refusal(403, "not-allowed", `the order was not paid through ${provider.name}`);
    }

    if (hasNoPlaces && !seatIds) return this.#payOwed(provider);
    const body: schema.NewRefund = { reason: "refund", seatIds };
    const finish = (details: schema.Booking) => {
      const refunded = this.#of(details);
      // If the order was moved after it was read, the request has found nothing to refund.
      if (refunded.movedTo !== this.movedTo && !details.owedRefunds?.length) refunded.#refuseIfMoved();
      return refunded.#payOwed(provider);
    };
    return this.#client.call({ method: "POST", path: `${this.#path}/refund`, body, key }, finish);
  }

  #refuseIfMoved(): void {
    if (this.movedTo && (this.state === "refund-due" || this.state === "refunded")) {
      throw refusal(409, "booking-state-conflict", `the order was moved to ${this.movedTo}; refund that order`);
    }
  }

  async #payOwed(provider: Provider): Promise<Order> {
    if (!this.details.owedRefunds?.length || !this.#isPaidAt(provider)) return this;

    try {
      const checkout = new Checkout(this.#client, this.id, provider, { goal: "refund" });
      return await checkout.run((end) => this.#of(end.booking));
    } catch (error) {
      this.#client.log(`${this.id}: the refund stays owed`, error);
      return this;
    }
  }

  #isPaidAt(provider: Provider): boolean {
    return !!this.attempt?.payment && this.attempt.provider === provider.name;
  }

  readonly #of = (details: schema.Booking) => new Order(this.#client, details);
}

function refusal(status: number, code: Refused["code"], detail: string): Refused {
  return new Refused({ type: "about:blank", title: detail, status, code, detail });
}
