/** A payment to prepare. Amounts are in minor units. */
export interface Payment {
  /** An idempotency key for your provider. Each attempt of each order has its own. */
  key: string;
  order: string;
  amount: number;
  currency: string;
}

/** Money to pay back. The amount is in minor units, and may be a part of the payment. */
export interface Refund {
  /** An idempotency key for your provider. Each refund has its own. */
  key: string;
  order: string;
  number: number;
  /** Your provider's id of the payment. */
  payment: string;
  amount: number;
  currency: string;
}

/**
 * The state of a payment at the provider. `action` sends the customer to a URL, as for 3-D Secure; `processing` waits
 * for the bank, and `authorized` for `capture`. Only `charged` and `canceled` are final, and a refund changes neither.
 */
export type Status =
  | { kind: "created" | "processing" | "authorized" | "charged" | "canceled" }
  | { kind: "action"; url: string }
  | { kind: "declined"; reason: string };

/**
 * Your payment provider. Any call may be repeated, also by two processes at once. If you don't know what happened,
 * throw: never report a timeout as `declined`. Give each call a timeout.
 */
export interface Provider {
  /** Stored with each payment, so that `recover` finds its own: 1 to 64 letters, digits, `.`, `_` or `-`. */
  readonly name: string;
  /** Prepares a payment, and returns its id. It must not move money. */
  create(payment: Payment): Promise<string>;
  /** Charges a payment: at most once, and never after `cancel`. */
  charge(id: string): Promise<Status>;
  /** Looks a payment up. */
  status(id: string): Promise<Status>;
  /** Makes sure that a payment is never charged. Returns `canceled`, or `charged` if it is too late. */
  cancel(id: string): Promise<Status>;
  /** Pays a refund, once for each key, and returns its id. */
  refund(refund: Refund): Promise<string>;
  /** Takes authorised money. Needed only if a status can be `authorized`. */
  capture?(id: string): Promise<Status>;
}

export function checkName(name: string): void {
  if (!/^[\w.-]{1,64}$/.test(name ?? "")) throw new TypeError("a provider's name must be 1 to 64 of A-Z a-z 0-9 . _ -");
}

export function checkId(id: string): string {
  if (typeof id === "string" && id && Buffer.byteLength(id) <= 255) return id;
  throw new TypeError("the provider must return an id of 1 to 255 bytes");
}
