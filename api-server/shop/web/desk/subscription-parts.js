// The words and badges of a subscription, for the table of subscribers and for an order.

import { seatName } from "../shared/hall.js";
import { t } from "../shared/texts.js";
import { badge } from "../shared/ui.js";

/**
 * @typedef {{ section: string, row: string, seatNumber: string }} Place
 *
 * @typedef {object} Subscription
 * @property {string} bookingId
 * @property {string} bookingReference
 * @property {string} status
 * @property {string} name
 * @property {string} email
 * @property {string} phone
 * @property {string} address
 * @property {Place[]} places
 * @property {string[]} doubts
 * @property {string} [renewUntil]
 */

/** @type {Record<string, [string, string]>} */
export const STATUSES = {
  PAID: [t("Paid"), "good"],
  OPEN: [t("Open"), "warn"],
  DECLINED: [t("Declined"), ""],
  LAPSED: [t("Lapsed"), ""],
  ENDED: [t("Ended"), ""],
};

/** @type {Record<string, string>} */
const DOUBTS = {
  EXCHANGED: t("Has other seats on the last date."),
  REFUNDED: t("Has a refund on the last date."),
  NO_HOLDER: t("Has no name or email address, so can't be offered a renewal."),
  DOUBLE_CLAIM: t("Another subscriber has the same seat."),
  HALL_CHANGED: t("The hall's plan may lack these seats."),
};

/** @param {Subscription} subscription */
export const statusBadge = ({ status }) => badge(...(STATUSES[status] ?? [status, ""]));

/** @param {Subscription} subscription */
export const doubtWords = ({ doubts }) => doubts.map((doubt) => DOUBTS[doubt] ?? doubt).join(" ");

const NAMED_MAX = 10;

/** @param {{ name: string, reference?: string, bookingReference?: string }[]} holders */
export function holderNames(holders) {
  const names = holders.slice(0, NAMED_MAX).map((it) => it.name || it.reference || it.bookingReference || t("No name"));
  return names.join("; ") + (holders.length > NAMED_MAX ? t("; and {0} more", holders.length - NAMED_MAX) : "");
}

/**
 * Returns a line for each row and each area.
 * @param {Place[]} places
 */
export function placeLines(places) {
  /** @type {Map<string, Place[]>} */
  const rows = new Map();
  for (const place of places) {
    const key = JSON.stringify([place.section, place.row, Boolean(place.seatNumber)]);
    rows.set(key, [...(rows.get(key) ?? []), place]);
  }

  return [...rows.values()].map((row) => {
    const [first] = row;
    if (!first.seatNumber) return row.length > 1 ? `${first.section} × ${row.length}` : first.section;
    if (row.length === 1) return seatName(first);
    return t("{0}, row {1}, seats {2}", first.section, first.row, row.map(({ seatNumber }) => seatNumber).join(", "));
  });
}
