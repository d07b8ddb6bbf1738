import { Client, type Key, type Options, segment } from "./client.js";
import { Refused } from "./errors.js";
import { Event } from "./event.js";
import { Order } from "./order.js";
import { checkName, type Provider } from "./provider.js";
import { runSaga } from "./saga.js";
import type * as schema from "./schema.js";
import type { NewEvent, NewVenue } from "./setup.js";

/** The ids of the orders that `recover` found, by outcome. The `open` ones need a later call. */
export interface Recovered {
  sold: string[];
  failed: string[];
  refunded: string[];
  open: string[];
}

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
    return this.client.call({ method: "POST", path: "/venues", body: venue.body, key }, ({ id }: schema.Venue) => id);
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
    // For an empty customer, a server of release 0.2.0 would show anybody's order.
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
   * Finishes this provider's open payments, and pays the refunds that it owes. Call it at the start and about once a
   * minute; it is safe beside `pay` and itself. An uncharged payment is given up 30 seconds after its hold's end, or
   * five minutes after it if the customer has to act.
   */
  async recover(provider: Provider): Promise<Recovered> {
    checkName(provider.name);
    const ids = new Set<string>();
    for (const list of [
      this.client.pages<schema.Attempt>("/organisations/me/attempts", "attempts", { open: true }),
      this.client.pages<schema.OwedRefund>("/organisations/me/owed-refunds", "refunds"),
    ]) {
      for await (const item of list) if (!item.intent || item.provider === provider.name) ids.add(item.bookingId);
    }
    const recovered: Recovered = { sold: [], failed: [], refunded: [], open: [] };
    for (const id of ids) {
      const result = await this.#recover(id, provider).catch((error) => {
        if (!(error instanceof Refused)) throw error;
        this.client.log(`${id}: reading the order failed`, error);
        return "open" as const;
      });
      if (result) recovered[result].push(id);
    }
    return recovered;
  }

  async #recover(id: string, provider: Provider): Promise<keyof Recovered | undefined> {
    // The list may be minutes old by now.
    const order = await this.#order(`/bookings/${id}`);
    if (order.owed.length) return (await order.payOwed(provider)).owed.length ? "open" : "refunded";
    if (!order.isOpenTo(provider)) return undefined;
    const { kind, order: after } = await runSaga(this.client, order, provider, "recover");
    if (kind === "action" || after.owed.length) return "open";
    return kind === "declined" ? "failed" : kind;
  }

  async #order(path: string): Promise<Order> {
    return new Order(this.client, await this.client.request("GET", path));
  }
}
