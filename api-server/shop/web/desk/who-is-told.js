// Says who gets the email about a cancellation or a new date, and lists the buyers whom staff must tell themselves.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { number } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { personName } from "./who.js";

/** @typedef {{ bookingReference: string, buyer: { email?: string, phone?: string } }} Order */

const PAGE = 500;

/**
 * Returns its element at once, and fills it when all orders are read. That takes seconds for a large event, and must not
 * delay an urgent cancellation.
 * @param {{ id: string, soldBy: string }} event
 * @returns {HTMLElement}
 */
export function whoIsTold({ id, soldBy }) {
  if (soldBy === "api") return el("p", t("Buyers get no email from here. Your own shop has to tell them."));

  const content = el("div.stack.tight", el("p.waits", t("Looking for buyers without an email address")));
  readOrders(id).then(
    ({ sold, unreachable }) => fill(content, summary(sold, unreachable)),
    () => fill(content, el("p", t("Only buyers with an email address are told. The others can't be listed now."))),
  );
  return content;
}

/** @param {string} eventId */
async function readOrders(eventId) {
  /** @type {Order[]} */
  const unreachable = [];
  let sold = 0;
  let cursor;
  do {
    /** @type {{ bookings: Order[], nextCursor?: string }} */
    const page = await api.get(`/events/${eventId}/bookings`, { status: "CONFIRMED", limit: PAGE, cursor });
    sold += page.bookings.length;
    unreachable.push(...page.bookings.filter(({ buyer }) => !buyer.email));
    cursor = page.nextCursor;
  } while (cursor);
  return { sold, unreachable };
}

/**
 * @param {number} sold
 * @param {Order[]} unreachable
 */
function summary(sold, unreachable) {
  if (sold === 0) return el("p", t("Nobody has a ticket yet."));
  if (unreachable.length === 0) return el("p", t("Everybody who has tickets gets an email."));

  /** @param {Order} order */
  const line = ({ buyer, bookingReference }) =>
    el("li.small", [personName(buyer), buyer.phone, bookingReference].filter(Boolean).join(" · "));
  return [
    el(
      "p.notice.warn",
      t("Orders without an email address: {0}. Tell these buyers yourself.", number(unreachable.length)),
      sold > unreachable.length && ` ${t("The others get an email.")}`,
    ),
    el(
      "ul.plain.results.short",
      { tabindex: "0", "aria-label": t("Buyers without an email address") },
      unreachable.map(line),
    ),
  ];
}
