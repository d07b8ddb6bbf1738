import type * as schema from "./schema.js";

const ID_BYTES_MAX = 255;
const REASON_BYTES_MAX = 255;
// A longer timer would fire at once.
const TIMER_MS_MAX = 2 ** 31 - 1;
const REFUND_STATUSES = ["pending", "paid", "failed"];

/** A payment to prepare. Amounts are in minor units. */
export interface Payment {
  /** An idempotency key for your provider. Each attempt of each order has its own. Store it with the payment. */
  key: string;
  /** Store it with the payment, so that a webhook can name the order for `resume`. */
  order: string;
  amount: number;
  currency: string;
}

/** Money to pay back. The amount is in minor units, and may be a part of the payment. */
export interface Refund {
  /** An idempotency key for your provider. Each refund has its own. Store it with the refund. */
  key: string;
  order: string;
  number: number;
  /** Your provider's id of the payment. */
  payment: string;
  amount: number;
  currency: string;
  /**
   * Set in `Order.owed`. `pending` waits for the provider's result. `failed` means that three tries have failed, and
   * staff must act.
   *
   * `desk` is money that was taken at the desk, where staff pay it back. `waiting` waits because of a chargeback on
   * another date of the payment. These two have no `key` and no `payment`, and your provider must not pay them.
   */
  status?: "owed" | "pending" | "failed" | "desk" | "waiting";
}

/** A payment as the provider knows it. */
export interface PaymentDetails {
  /** As `create` returned it. */
  id: string;
  /** The `key` that `create` was given. */
  key: string;
  /** In minor units, before any refund. */
  amount: number;
  currency: string;
  status: Status;
  /** All refunds of the payment, also those that have failed or were made elsewhere. */
  refunds: RefundDetails[];
}

/** A refund as the provider knows it. */
export interface RefundDetails {
  /** As `refund` returned it. */
  id: string;
  /** The `key` that `refund` was given. A refund made elsewhere, such as in the provider's dashboard, has none. */
  key: string | null | undefined;
  /** In minor units. */
  amount: number;
  status: "pending" | "paid" | "failed";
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
 * throw: never report a timeout as `declined`. `checkProvider` from `rowlock/testing` tests an adapter.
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
  /** Pays a refund, once for each key, and returns its id. Without `describePayment`, it then counts as paid. */
  refund(refund: Refund): Promise<string>;
  /** Takes authorised money. Needed only if a status can be `authorized`. */
  capture?(id: string): Promise<Status>;
  /**
   * Fetches a payment with its refunds. `resume` needs it. The id can come from a buyer, so return `undefined` or
   * `null` if it is unknown or malformed, or if `create` did not make that payment.
   */
  describePayment?(id: string): Promise<PaymentDetails | undefined | null>;
}

export function checkName(name: string): void {
  if (!/^[\w.-]{1,64}$/.test(name ?? "")) throw new TypeError("a provider's name must be 1 to 64 of A-Z a-z 0-9 . _ -");
}

export function checkId(id: string): string {
  if (typeof id === "string" && id && Buffer.byteLength(id) <= ID_BYTES_MAX) return id;
  throw new TypeError(`the provider must return an id of 1 to ${ID_BYTES_MAX} bytes`);
}

/** @internal Returns the status without any other fields that the provider has added. */
export function checkStatus(status: Status): schema.ProviderStatus {
  switch (status?.kind) {
    case "created":
    case "processing":
    case "authorized":
    case "charged":
    case "canceled":
      return { kind: status.kind };
    case "action":
      if (typeof status.url !== "string") throw new TypeError('the status "action" needs a url');
      return { kind: status.kind, url: status.url };
    case "declined":
      return { kind: status.kind, reason: shortReason(status.reason) };
    default:
      throw new TypeError(`the provider returned ${JSON.stringify(status)}, not a status like { kind: "charged" }`);
  }
}

/** A reason that the server would refuse must not keep a declined payment open. */
function shortReason(reason: string | undefined): string {
  const bytes = Buffer.from(String(reason ?? "").trim() || "declined");
  const text = bytes.subarray(0, REASON_BYTES_MAX).toString();
  // The cut may have split a character.
  return text.replace(/\uFFFD$/, "");
}

/** @internal */
export function checkDetails({ id, key, amount, currency, status, refunds }: PaymentDetails): schema.ProviderPayment {
  if (typeof key !== "string") throw new TypeError("a payment's details need the key that create() was given");
  if (typeof currency !== "string") throw new TypeError("a payment's details need its currency");
  if (!Array.isArray(refunds)) throw new TypeError("a payment's details need the list of its refunds");

  return {
    id: checkId(id),
    key,
    amountMinor: checkAmount(amount),
    currency,
    status: checkStatus(status),
    refunds: refunds.map(checkRefund),
  };
}

function checkRefund({ id, key, amount, status }: RefundDetails): schema.ProviderRefund {
  if (!REFUND_STATUSES.includes(status)) {
    throw new TypeError(`the refund's status ${JSON.stringify(status)} is not "pending", "paid" or "failed"`);
  }
  if (key != null && typeof key !== "string") throw new TypeError("a refund's key must be a string, null or undefined");

  return { id: checkId(id), key: key || undefined, amountMinor: checkAmount(amount), status };
}

function checkAmount(amount: number): number {
  if (Number.isSafeInteger(amount) && amount >= 0) return amount;
  throw new TypeError(`the amount ${JSON.stringify(amount)} is not a whole number of minor units`);
}

/** @internal Stops waiting for a call after `timeoutMs`. The call itself goes on, and may still take effect. */
export function withDeadline<T>(call: Promise<T>, timeoutMs: number): Promise<T> {
  if (timeoutMs > TIMER_MS_MAX) return call;

  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new Error(`the provider did not answer within ${timeoutMs} ms`)), timeoutMs);
    call.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}
