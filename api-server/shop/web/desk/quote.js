// The server's sums for a refund or an exchange, before it is made, and the words that say who pays them.

import * as api from "../shared/api.js";
import { money } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { inCash } from "./cash.js";

/**
 * @typedef {object} Quote
 * @property {number} toPay
 * @property {number} toRefund
 * @property {number} byProvider
 * @property {number} atDesk
 * @property {number} returnFee
 * @property {number} [cashStep]
 */

/** A refund needs a reason, which has no effect on its sums. */
const NO_REASON = "dry run";

/**
 * Returns the booking as it is now, with the `quote` of an exchange.
 * @param {string} bookingId
 * @param {object} exchange
 * @returns {Promise<{ quote: Quote }>}
 */
export const quoteExchange = (bookingId, exchange) =>
  api.post(`/bookings/${bookingId}/exchange`, { ...exchange, dryRun: true });

/**
 * Returns the booking as it is now, with the `quote` of a refund.
 * @param {string} bookingId
 * @param {number[]} [places] All by default.
 * @returns {Promise<{ quote: Quote }>}
 */
export const quoteRefund = (bookingId, places) =>
  api.post(`/bookings/${bookingId}/refund`, { places, reason: NO_REASON, dryRun: true });

/**
 * Returns an amount as it is handed over in a tender.
 * @param {number} amount
 * @param {string} tender Empty if the desk does not pay now.
 * @param {Quote} quote
 * @param {string} currency
 * @returns {number}
 */
export const inTender = (amount, tender, { cashStep }, currency) =>
  tender === "cash" ? inCash(amount, cashStep, currency) : amount;

/**
 * Says who pays each part of a refund.
 * @param {{ byProvider: number, now: number, later: number }} parts `now` and `later` are paid by the desk.
 * @param {string} currency
 */
export function payersText({ byProvider, now, later }, currency) {
  const sentences = [
    byProvider > 0 && t("The payment provider pays back {0}.", money(byProvider, currency)),
    now > 0 && t("You pay {0} now.", money(now, currency)),
    later > 0 &&
      t(
        "Don't hand over {0} yet: it stays owed until a manager records its payment on the order.",
        money(later, currency),
      ),
  ];
  return sentences.filter(Boolean).join(" ");
}

/**
 * Divides a refund of tickets among those who pay it. With a tender, the desk pays all of it.
 * @param {Quote} quote
 * @param {string} tender
 * @param {string} currency
 */
export const refundParts = (quote, tender, currency) =>
  tender
    ? { byProvider: 0, now: inTender(quote.toRefund, tender, quote, currency), later: 0 }
    : { byProvider: quote.byProvider, now: 0, later: quote.atDesk };
