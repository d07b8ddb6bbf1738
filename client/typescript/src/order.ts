import { type Client, Key } from "./client.js";
import { InDoubt, NotDone, Refused } from "./errors.js";
import { checkId, checkName, type Provider, type Refund } from "./provider.js";
import { amountDue, outcome, type Paid, runSaga } from "./saga.js";
import type * as schema from "./schema.js";

export interface Seat {
  id: string;
  section: string;
  row: string;
  number: string;
  /** In minor units. */
  price: number;
}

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

export function seatOf({ id, section, row, seatNumber, priceMinor }: schema.Seat | schema.BookedSeat): Seat {
  return { id, section, row, number: seatNumber, price: priceMinor };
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
  /** Refunds that your provider has yet to pay. `recover` pays them. */
  readonly owed: Refund[];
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
    this.owed = (details.owedRefunds ?? []).map(({ key, number, intent, amountMinor }) => {
      return { key, order, number, payment: intent, amount: amountMinor, currency };
    });
    this.details = details;
    this.#client = client;
    this.#path = `/bookings/${order}`;
  }

  /**
   * Charges the total and sells the seats, which are kept for as long as the payment is open. Another call continues an
   * open payment, makes a new one after a decline, and never charges a paid order. An outage gives `open`.
   * With up to 31 `others` of the same customer, one charge sells all of the orders, or none.
   * @throws Refused with `booking-expired`, `booking-state-conflict`, `amount-mismatch`, `sale-closed`, or
   * `payment-in-progress` during an attempt of another provider or for other orders. This call has then charged nothing.
   */
  async pay(provider: Provider, others: Order[] = []): Promise<Paid> {
    checkName(provider.name);
    try {
      let order = await this.reload();
      const { kind } = outcome(order);
      if (others.length > 0 || kind === "declined" || (kind === "open" && !order.#isPaidAt(provider))) {
        const number = (order.attempt?.number ?? 0) + Number(kind === "declined");
        const key = Key.of(`${this.id}:attempt:${number}:${provider.name}`);
        const amount = others.reduce((sum, it) => sum + it.total, this.total);
        const begin: Step = { kind: "begin", key, amount, others: others.map((it) => it.id) };
        order = await this.step(provider.name, begin).catch((error) => {
          // A concurrent call has already ended this attempt.
          if (error instanceof Refused && error.code === "payment-fenced") return this.reload();
          throw error;
        });
        // The next attempt may be for other orders.
        const isCombined = others.length > 0 || order.details.combined;
        if (isCombined && (order.attempt?.number ?? 0) > number) return { kind: "open", order };
      }
      if (order.isOpenTo(provider)) {
        return await runSaga(this.#client, order, provider, "pay", this.#mismatch(others, order));
      }
      return outcome(await order.payOwed(provider));
    } catch (error) {
      // Even if this call did nothing, an earlier one may have charged the order.
      if (!(error instanceof InDoubt || error instanceof NotDone)) throw error;
      this.#client.log(`${this.id}: the state of the payment is unknown`, error);
      return { kind: "open", order: this };
    }
  }

  /** Returns the refusal if the attempt is for another purchase. The server has compared any `others`. */
  #mismatch(others: Order[], running: Order): Refused | undefined {
    if (others.length === 0 && running.details.combined) {
      return refusal(409, "payment-in-progress", "the order is being paid together with others");
    }
    if (amountDue(running) !== others.reduce((sum, other) => sum + other.total, this.total)) {
      return refusal(422, "amount-mismatch", "the open payment is for another total; read the order again");
    }
    return undefined;
  }

  /**
   * Ends the hold, and frees its seats.
   * @throws Refused if the order is paid, or being paid.
   */
  release(): Promise<Order> {
    const key = Key.of(`${this.id}:release`);
    return this.#client.call({ method: "DELETE", path: this.#path, key }, () => this.reload(true));
  }

  /**
   * Restarts the hold's timer, once.
   * @throws Refused with `booking-expired` or `booking-state-conflict`.
   */
  extend(): Promise<Order> {
    const key = Key.of(`${this.id}:extend`);
    return this.#client.call({ method: "POST", path: `${this.#path}/extend`, key }, this.#of);
  }

  /**
   * Frees all places, and pays their money back. If the provider fails, the refund stays in `owed` for `recover`.
   * @throws Refused with `booking-state-conflict` if the order is not paid, or `not-allowed` if it was paid elsewhere.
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

  /** @internal After a change, an outage must not be reported as `NotDone`. */
  reload(isInDoubt = false): Promise<Order> {
    return this.#client.call({ method: "GET", path: this.#path, isInDoubt }, this.#of);
  }

  /** @internal */
  isOpenTo(provider: Provider): boolean {
    return !!this.attempt?.isOpen && (!this.attempt.payment || this.#isPaidAt(provider));
  }

  /** @internal */
  async payOwed(provider: Provider): Promise<Order> {
    let settled: Order | undefined;
    for (const refund of this.#isPaidAt(provider) ? this.owed : []) {
      try {
        const reference = checkId(await provider.refund(refund));
        settled = await this.step(provider.name, { kind: "settle", refund: refund.number, reference });
      } catch (error) {
        this.#client.log(`${this.id}: refund ${refund.number} stays owed`, error);
      }
    }
    return settled ?? this;
  }

  async #refund(provider: Provider, key: Key, seatIds?: string[]): Promise<Order> {
    if (this.state === "confirmed") return this.#sendRefund(provider, key, seatIds);
    const finish = (details: schema.Booking) => this.#of(details).#sendRefund(provider, key, seatIds);
    return this.#client.call({ method: "GET", path: this.#path, isInDoubt: this.#client.isInDoubt(key) }, finish);
  }

  async #sendRefund(provider: Provider, key: Key, seatIds?: string[]): Promise<Order> {
    const { kind } = outcome(this);
    if (kind === "declined" || kind === "open") throw refusal(409, "booking-state-conflict", "the order is not paid");
    if (this.total && !this.#isPaidAt(provider)) {
      throw refusal(403, "not-allowed", `the order was not paid through ${provider.name}`);
    }
    if (kind === "refunded" && !seatIds) return this.payOwed(provider);
    const body: schema.NewRefund = { reason: "refund", seatIds };
    const finish = (details: schema.Booking) => this.#of(details).payOwed(provider);
    return this.#client.call({ method: "POST", path: `${this.#path}/refund`, body, key }, finish);
  }

  #isPaidAt(provider: Provider): boolean {
    return !!this.attempt?.payment && this.attempt.provider === provider.name;
  }

  readonly #of = (details: schema.Booking) => new Order(this.#client, details);
}

function refusal(status: number, code: Refused["code"], detail: string): Refused {
  return new Refused({ type: "about:blank", title: detail, status, code, detail });
}
