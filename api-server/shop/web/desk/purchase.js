// The purchase that an order belongs to, and the choice between one of its dates and all that remain.

import * as api from "../shared/api.js";
import { el } from "../shared/dom.js";
import { when } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { dialog } from "../shared/ui.js";
import { isUsed } from "./ticket-states.js";

/**
 * @typedef {{ id: string, place: number, section: string, row: string, seatNumber: string, price: number }} Seat
 * @typedef {{ place: number, status: string, holderStatus?: string, leftAt?: string }} Ticket
 * @typedef {{ reference: string, amount: number, reason: string, ticketsVoid: boolean, at: string, reversedAt?: string }} Chargeback
 * @typedef {{ name: string, date: string, timeZone: string }} Performance
 * @typedef {Performance & { bookingId: string, eventId: string, sameBuyer: boolean, remaining: boolean }} PurchaseDate
 * @typedef {PurchaseDate & { booking: Booking }} RemainingDate
 * @typedef {{ bookings: PurchaseDate[], divided?: boolean, servedByDesk?: boolean, isUnreadable?: boolean }} Purchase
 */

/**
 * @typedef {object} Booking
 * @property {string} bookingId
 * @property {string} status
 * @property {string} currency
 * @property {number} totalAmount
 * @property {number} [remainingAmount]
 * @property {Seat[]} seats
 * @property {{ places: number[], price: number }[]} [areas]
 * @property {Ticket[]} [tickets]
 * @property {object[]} [refunds]
 * @property {Chargeback[]} [chargebacks]
 * @property {{ status: string }} [risk]
 * @property {boolean} [atDesk]
 * @property {{ email?: string }} [buyer]
 * @property {string} [seasonId]
 * @property {object} [combined]
 * @property {object} [movedFrom]
 * @property {object[]} [movedTo]
 */

/** @param {Booking} booking */
export const hasLinks = ({ seasonId, combined, movedFrom, movedTo }) =>
  Boolean(seasonId ?? combined ?? movedFrom ?? movedTo);

/**
 * Returns no dates for an order that is unpaid, or has no links and somebody to hand its tickets to.
 * @param {Booking} booking
 * @returns {Promise<Purchase>}
 */
export async function purchaseOf(booking) {
  const mayNeedDesk = !booking.atDesk && !booking.buyer?.email;
  const wasSold = ["CONFIRMED", "REFUNDED"].includes(booking.status);
  if (!wasSold || !(hasLinks(booking) || mayNeedDesk)) return { bookings: [] };

  // Tonight's order must open even if the shard of another date does not answer.
  return api.get(`/bookings/${booking.bookingId}/purchase`).catch(() => ({ bookings: [], isUnreadable: true }));
}

/**
 * Reads the remaining dates afresh, each with its booking.
 * @param {Booking} booking
 * @returns {Promise<RemainingDate[]>}
 */
export async function remainingDates({ bookingId }) {
  /** @type {Purchase} */
  const { bookings } = await api.get(`/bookings/${bookingId}/purchase`);
  const remaining = bookings.filter((date) => date.remaining);
  return Promise.all(
    remaining.map(async (date) => ({ ...date, booking: await api.get(`/bookings/${date.bookingId}`) })),
  );
}

/** @type {(booking: Booking, purchase: Purchase) => boolean} */
export const hasOtherDates = ({ bookingId }, { bookings }) =>
  bookings.some((date) => date.remaining && date.bookingId !== bookingId);

/** @param {Performance} performance */
export const dateName = ({ name, date, timeZone }) => `${when(date, timeZone)} · ${name}`;

/**
 * The server finds a seat on other dates by this label, too.
 * @param {Seat} seat
 */
export const seatLabel = ({ section, row, seatNumber }) => t("{0}, row {1}, seat {2}", section, row, seatNumber);

/** @type {(booking: Booking, place: number) => boolean} */
export const isUnused = ({ tickets = [] }, place) =>
  tickets.some((ticket) => ticket.place === place && !isUsed(ticket));

/**
 * Asks which dates a change concerns, if there is a choice. Returns nothing if the user cancels.
 * @param {string} title
 * @param {{ booking: Booking, event: Performance, purchase: Purchase }} order
 * @param {boolean} canChangeOne False if the open date has nothing left to change.
 * @returns {Promise<"one" | "remaining" | undefined>}
 */
export async function chooseDates(title, { booking, event, purchase }, canChangeOne) {
  if (!hasOtherDates(booking, purchase)) return "one";
  if (!canChangeOne) return "remaining";

  const remaining = purchase.bookings.filter((date) => date.remaining);
  const [first, last] = [remaining[0], remaining[remaining.length - 1]];

  return dialog(title, (/** @type {(dates?: string) => void} */ close) => {
    /** @type {(dates: string, words: string, detail: string) => HTMLElement} */
    const option = (dates, words, detail) =>
      el(
        "div.stack.tight",
        el("button", { type: "button", onclick: () => close(dates) }, words),
        el("p.small.soft", detail),
      );
    return [
      el("p", t("This order has several dates. Which do you mean?")),
      option("one", t("This date"), dateName(event)),
      first === last
        ? option("remaining", t("The remaining date"), dateName(first))
        : option(
            "remaining",
            t("All {0} remaining dates", remaining.length),
            `${when(first.date, first.timeZone)} – ${when(last.date, last.timeZone)}`,
          ),
      el("div.line.end", el("button", { type: "button", onclick: () => close() }, t("Cancel"))),
    ];
  });
}

/**
 * Says that a dialog or page leaves the purchase's other dates alone.
 * @type {(booking: Booking, event: Performance) => HTMLElement | false}
 */
export const onlyThisDate = (booking, event) =>
  hasLinks(booking) && el("p", t("Only for {0}. Other dates stay as they are.", dateName(event)));

/** @param {Purchase} purchase */
export function purchaseWarning({ bookings, divided, isUnreadable }) {
  if (isUnreadable)
    return el("p.notice.warn", t("The other dates of this order can't be loaded. Reload the page to try again."));
  if (!divided) return null;

  const links = bookings
    .filter((date) => !date.sameBuyer)
    .map((date) => el("li", el("a", { href: `#/orders/${date.bookingId}` }, dateName(date))));
  return el(
    "div.notice.warn",
    el(
      "div.stack.tight",
      el(
        "p",
        t(
          "Dates that were paid together have different email addresses. If one is wrong, open a date that has it, and edit the buyer.",
        ),
      ),
      links.length > 0 && [
        el("p", t("These dates have another address, so changes made here don't reach them:")),
        el("ul.plain", links),
      ],
    ),
  );
}

/**
 * Sends a change of the remaining dates. Throws a refusal, which has changed nothing. If dates were left out, `stopped` says so.
 * @param {string} path
 * @param {object} body
 * @returns {Promise<{ stopped?: string }>}
 */
export async function changeRemaining(path, body) {
  const { skippedDates } = await api.post(path, { ...body, dates: "remaining" });
  if (!skippedDates) return {};
  return { stopped: t("Some tickets were used or changed at the same moment, and stay as they are.") };
}

/** @param {string[]} lines */
export const tellStopped = (...lines) =>
  dialog(t("Only some dates were changed"), (/** @type {() => void} */ close) => [
    [...lines, t("Check each date, and change the rest one by one.")].map((line) => el("p", line)),
    el("div.line.end", el("button.main", { type: "button", onclick: () => close() }, t("All right"))),
  ]);
