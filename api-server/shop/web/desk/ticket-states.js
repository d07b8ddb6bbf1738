// The states of an order's tickets, so that the box office can explain why a door refused one.

import { el } from "../shared/dom.js";
import { t } from "../shared/texts.js";
import { badge } from "../shared/ui.js";
import { standingChargebacks } from "./chargebacks.js";

/**
 * @typedef {import("./purchase.js").Booking} Booking
 * @typedef {import("./purchase.js").Ticket} Ticket
 */

/** @type {(ticket: Ticket) => string} */
const statusAtDoor = ({ status, holderStatus }) => holderStatus ?? status;

/** @type {(ticket: Ticket) => boolean} */
const isRefused = (ticket) => ["VOID", "UNDER_REVIEW"].includes(statusAtDoor(ticket));

/** @type {(ticket: Ticket) => boolean} */
export const isUsed = (ticket) => statusAtDoor(ticket) === "REDEEMED" || Boolean(ticket.leftAt);

/** @type {(booking: Booking) => boolean} */
export const areAllRefused = ({ tickets = [] }) => tickets.length > 0 && tickets.every(isRefused);

/** @type {(booking: Booking, ticket: Ticket) => string} */
function refusalName(booking, ticket) {
  if (statusAtDoor(ticket) === "UNDER_REVIEW") {
    return booking.risk?.status === "FRAUD" ? t("Barred as fraud") : t("Under fraud review");
  }
  const isBarred = standingChargebacks(booking).some(({ ticketsVoid }) => ticketsVoid);
  return isBarred ? t("Barred by a chargeback") : t("Void");
}

/**
 * Returns the badges for one line of the bill. A line of standing places says how many of them each badge concerns.
 * @param {Booking} booking
 * @param {number[]} places
 */
export function stateBadges(booking, places) {
  /** @type {Map<string, { kind: string, tickets: number }>} */
  const states = new Map();
  /** @type {(words: string, kind: string) => unknown} */
  const add = (words, kind) => states.set(words, { kind, tickets: (states.get(words)?.tickets ?? 0) + 1 });

  for (const ticket of (booking.tickets ?? []).filter(({ place }) => places.includes(place))) {
    if (isRefused(ticket)) add(refusalName(booking, ticket), "danger");
    if (ticket.status === "TRANSFERRED") add(t("With a friend"), "warn");
    if (isUsed(ticket)) add(t("Used"), "");
  }

  return [...states].map(([words, { kind, tickets }]) => [
    " ",
    badge(places.length > 1 ? `${words} × ${tickets}` : words, kind),
  ]);
}

/** @type {(booking: Booking) => HTMLElement | false} */
export const refusedNotice = (booking) =>
  areAllRefused(booking) && el("p.notice.warn", t("The door refuses these tickets, so they can't be printed or sent."));
