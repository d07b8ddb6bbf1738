import { Checkout } from "./checkout.js";
import { Client, type Key, type Options, segment } from "./client.js";
import { Unfinished } from "./errors.js";
import { Event } from "./event.js";
import { Order, type Paid, paidOf } from "./order.js";
import type { Provider } from "./provider.js";
import { recover, type Recovered } from "./recovery.js";
import type * as schema from "./schema.js";
import type { NewEvent, NewVenue } from "./setup.js";

/** An organisation's access to Rowlock. Any call can throw `NotDone` or `ConnectError`, and a change `InDoubt`. */
export class Engine {
  #client: Client;
  readonly #copy: () => Engine;

  /**
   * Sends nothing yet.
   * @param apiKey An organisation's key with the scopes `customers:act` and `payments:write`.
   */
  constructor(url: string, apiKey: string, options: Options = {}) {
    this.#client = new Client(url, apiKey, options);
    this.#copy = () => new Engine(url, apiKey, options);
  }

  /** Reaches the rest of the HTTP API, with the same retries and errors. */
  get client(): Client {
    return this.#client;
  }

  /** Returns an engine that retries each request for this long, as do its events and orders. */
  withTimeout(timeoutMs: number): Engine {
    const engine = this.#copy();
    engine.#client = this.#client.withTimeout(timeoutMs);
    return engine;
  }

  /**
   * Creates a venue, and returns its id. Needs a manager's key with the scope `events:edit`.
   * @throws Refused with `invalid`, `seat-map-invalid` or `idempotency-key-reused`.
   */
  createVenue(key: Key, venue: NewVenue): Promise<string> {
    // Otherwise the server would take a label such as "1-2" for a range, or "007" for a number.
    const query = { verbatim: true };
    const finish = ({ id }: schema.Venue) => id;
    return this.client.call({ method: "POST", path: "/venues", query, body: venue.body, key }, finish);
  }

  /**
   * Creates an event, and publishes it unless it is a draft. Needs a manager's key with the scope `events:edit`.
   * @throws Refused with `venue-not-found`, `invalid` or `idempotency-key-reused`.
   */
  createEvent(venue: string, key: Key, event: NewEvent): Promise<Event> {
    const of = (details: schema.Event) => new Event(this.client, details);
    const body: schema.NewEvent = { ...event.body, venueId: venue };
    return this.client.call({ method: "POST", path: "/events", body, key }, (made: schema.Event) => {
      if (event.isDraft || made.status !== "DRAFT") return of(made);
      // The draft exists, so an outage must not be reported as `NotDone`.
      return this.client.call({ method: "POST", path: `/events/${made.id}/publish`, key, isInDoubt: true }, of);
    });
  }

  /**
   * Reads an event.
   * @throws Refused with `event-not-found`.
   */
  async event(id: string): Promise<Event> {
    return new Event(this.client, await this.client.request("GET", `/events/${segment(id)}`));
  }

  /**
   * Reads a customer's order.
   * @throws Refused with `booking-not-found`, also if it is another customer's.
   */
  async order(customer: string, id: string): Promise<Order> {
    if (!customer) throw new TypeError("the customer must not be empty");
    return this.#order(`/bookings/${segment(id)}?customer=${encodeURIComponent(customer)}`);
  }

  /**
   * Reads any customer's order by the `reference` of its hold.
   * @throws Refused with `booking-not-found`.
   */
  async orderByReference(reference: string): Promise<Order> {
    return this.#order(`/organisations/me/orders/${segment(reference)}`);
  }

  /**
   * Reads all orders that were held under one `reference` with `sharesReference`, oldest first. Those that have ended
   * unpaid are left out, unless all have: then the result is the last one.
   * @throws Refused with `booking-not-found`.
   */
  async ordersByReference(reference: string): Promise<Order[]> {
    const first = await this.orderByReference(reference);

    const orders = [first];
    for (const id of first.details.sharesReferenceWith ?? []) {
      orders.push(await this.order(first.details.customer ?? "", id));
    }
    return orders;
  }

  /**
   * Sells or refunds a payment, however late, and learns whether its refunds were paid or have failed. It never begins
   * a payment. Call it on the return page, and for every payment or refund webhook of your provider. Both ids may come
   * from the buyer, since the payment is fetched from the provider and compared with the order.
   *
   * The outcome `open` means that a payment of the order is undecided, unless `cause` is `cancelled`. Every failure is
   * thrown.
   * @throws Refused with `payment-not-found` for an unknown payment or another order's, or `booking-not-found`;
   * Unfinished if it must be repeated, as after a provider's error; TypeError if the provider has no `describePayment`.
   */
  async resume(orderId: string, paymentId: string, provider: Provider): Promise<Paid> {
    if (typeof provider.describePayment !== "function") {
      throw new TypeError("resume needs a provider with describePayment()");
    }

    const checkout = new Checkout(this.client, orderId, provider, { goal: "resume", intent: paymentId });
    return checkout.run((end) => {
      if (!end.unfinished) return paidOf(this.client, end);
      const cause = checkout.providerError;
      throw new Unfinished(`${orderId}: a call of the provider failed; call resume again later`, { cause });
    });
  }

  /**
   * Finishes this provider's open payments, and pays the refunds that it owes, also those of late charges. It works
   * on eight orders at once. Call it at the start and about once a minute; it is safe beside `pay` and itself. An
   * uncharged payment is given up 30 seconds after its hold's end, or five minutes after it if the customer has to act.
   */
  recover(provider: Provider): Promise<Recovered> {
    return recover(this.client, provider);
  }

  async #order(path: string): Promise<Order> {
    return new Order(this.client, await this.client.request("GET", path));
  }
}
