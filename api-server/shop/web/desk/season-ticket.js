// The season ticket of an order: its dates, its payment at the desk, its cards, and its subscription.

import * as api from "../shared/api.js";
import { el } from "../shared/dom.js";
import { money, when } from "../shared/format.js";
import { seatName } from "../shared/hall.js";
import { t } from "../shared/texts.js";
import { ask, doing } from "../shared/ui.js";
import { bookingBadge, placesOf, reload } from "./parts.js";
import { openPdf } from "./print.js";
import { renewalActions } from "./renewal-actions.js";
import { period } from "./seasons.js";
import { payment } from "./sell.js";
import { subscriberActions } from "./subscriber-actions.js";
import { doubtWords, placeLines } from "./subscription-parts.js";
import { personName } from "./who.js";

/** @typedef {{ bookingId: string, name: string, date: string, status: string }} SeasonBooking */

const OPEN_DATES_MAX = 6;
/** The payment's page has less room, since it is meant to fit a laptop's screen. */
const OPEN_DATES_AT_PAYMENT_MAX = 4;

const hasTwoColumns = () => matchMedia("(min-width: 62rem)").matches;

/** @param {string} bookingId */
async function subscriptionOf(bookingId) {
  /** @type {import("./subscription-parts.js").Subscription & { problem?: Error }} */
  const subscription = await api.get(`/bookings/${bookingId}/subscription`).catch((problem) => ({ problem }));
  if (subscription.problem) return el("p.notice.danger", subscription.problem.message);

  const words = subscription.status === "PAID" ? placeLines(subscription.places).join("; ") : t("The subscription has ended.");
  return [
    el(
      "details",
      { open: subscription.doubts.length > 0 },
      el("summary", `${t("Next season")}: `, el("span.soft", words)),
      el("div.line", subscriberActions(subscription, reload)),
    ),
    subscription.doubts.length > 0 && el("p.notice.warn", doubtWords(subscription)),
  ];
}

/**
 * Returns the buttons of an unpaid renewal.
 * @param {{ seasonId: string, bookingId: string, bookingReference: string }} ticket
 * @param {boolean} isOpen
 * @param {boolean} manages
 */
function renewalButtons({ seasonId, bookingId, bookingReference }, isOpen, manages) {
  const path = `/seasons/${seasonId}`;

  // Only the season's table knows whether a newer offer has followed one that has ended. A large one takes seconds.
  async function readRow() {
    const { subscriptions } = await api.get(`${path}/subscriptions`, { q: bookingReference });
    return subscriptions.find((/** @type {{ bookingId: string }} */ row) => row.bookingId === bookingId);
  }

  /** @param {import("./renewal-actions.js").Action} action */
  async function run(action) {
    const [season, renewal] = await Promise.all([api.get(path), isOpen ? api.get(`/bookings/${bookingId}/renewal`) : readRow()]);
    if (!renewal) throw new api.Problem(409, { detail: t("This subscriber already has a newer offer.") });
    if (!(await action(renewal, season))) return;

    // A new offer is another order.
    if (isOpen) reload();
    else location.hash = `#${path}/subscribers?status=OPEN`;
  }

  const buttons = renewalActions(isOpen, manages).map(([words, action]) => doing(words, () => run(action)));
  return buttons.length > 0 && el("div.line.small", { role: "group", "aria-label": t("Change renewal") }, buttons);
}

/**
 * @typedef {{ seasonId: string, bookingId: string, bookingReference: string, name: string, renewal?: boolean, expiresAt: string,
 *   totalAmount: number, currency: string, dates: SeasonBooking[], cards: object[], problem?: Error }} Ticket
 * @typedef {{ timeZone?: string, currency: string }} Event
 */

/**
 * @param {{ bookingId: string }} booking
 * @returns {Promise<Ticket>}
 */
export const seasonTicketOf = ({ bookingId }) => api.get(`/bookings/${bookingId}/season`).catch((problem) => ({ problem }));

/** @param {Ticket} ticket */
export const backToSeason = ({ seasonId, name }) => el("a.small", { href: `#/seasons/${seasonId}/subscribers` }, `← ${name}`);

/** @param {string} bookingId */
function cancelButton(bookingId) {
  return doing(t("Cancel order"), async () => {
    if (!(await ask(t("Give up these seats?"), t("They become free on all dates."), { action: t("Give up the seats"), danger: true }))) return;
    await api.remove(`/bookings/${bookingId}/season`);
    reload();
  }, "text");
}

/**
 * @param {Ticket} ticket
 * @param {Event} event
 * @param {string} openedId The booking whose page this is.
 */
function dateList({ dates }, { timeZone }, openedId) {
  /** @param {SeasonBooking} date */
  const line = ({ bookingId, name, date, status }) =>
    el("li", el("a", { href: `#/orders/${bookingId}`, "aria-current": bookingId === openedId && "page" }, `${when(date, timeZone)} · ${name}`), bookingBadge(status));
  return el("ul.plain.stack.tight", dates.map(line));
}

/**
 * Returns the page of a season ticket that is reserved and not paid. It has one total, and no date's share.
 * @param {{ booking: any, event: Event, ticket: Ticket }} order
 * @param {boolean} manages
 * @param {Node} buyerCard
 */
export async function seasonPayment({ booking, event, ticket }, manages, buyerCard) {
  const { bookingId, buyer } = booking;
  // On this date, a renewal may have a substitute in place of the subscriber's own seat.
  const renewal = ticket.renewal && (await api.get(`/bookings/${bookingId}/renewal`).catch(() => undefined));
  /** @param {import("./subscription-parts.js").Place & { ticketType?: string }} place */
  const placeWords = (place) => [place.seatNumber ? seatName(place) : place.section, place.ticketType].filter(Boolean).join(" · ");
  /** @type {string[]} */
  const places = renewal ? renewal.places.map(placeWords) : placesOf(booking).map(({ words }) => words);
  const dates = ticket.dates.map((it) => el("li", el("strong", it.name), el("div.soft", when(it.date, event.timeZone))));

  const summary = el(
    "section.card.stack",
    el("ul.plain.strong", places.map((words) => el("li", words))),
    el("details.small", { open: dates.length <= OPEN_DATES_AT_PAYMENT_MAX && hasTwoColumns() }, el("summary", period(ticket.dates, event.timeZone)), el("ul.plain.stack.tight", dates)),
    el("div.total", el("span", t("To pay")), el("span.number", money(ticket.totalAmount, ticket.currency))),
    el("div.line.apart.small", el("span.soft", t("Reserved until {0}.", when(ticket.expiresAt, event.timeZone))), !ticket.renewal && cancelButton(bookingId)),
    ticket.renewal && ticket.cards.length === 0 && el("details.small", el("summary", t("Change renewal")), renewalButtons(ticket, true, manages)),
  );
  const pay = el("section.card.stack.flat-bar", el("h2", t("Payment")), payment(event, [{ ...ticket, buyer }], ticket.totalAmount, undefined, reload));

  return el(
    "div.stack.wide.season-payment",
    backToSeason(ticket),
    el("div.line", el("h1", personName(buyer, t("Season ticket"))), bookingBadge(booking.status), el("span.code.small.soft", ticket.bookingReference)),
    el("div.sides", summary, pay),
    (ticket.renewal || buyer?.name || buyer?.email) ? buyerCard : null,
  );
}

/**
 * @param {{ booking: { bookingId: string, status: string }, event: Event, ticket: Ticket }} order
 * @param {boolean} manages
 */
export async function seasonOfOrder({ booking: { bookingId, status }, event, ticket }, manages) {
  if (ticket.problem) return el("p.notice.danger", ticket.problem.message, status === "PENDING" && cancelButton(bookingId));

  return el(
    "section.card.stack.season-ticket",
    el("div.line.apart", el("h2", `${t("Season ticket")}: `, el("a", { href: `#/seasons/${ticket.seasonId}` }, ticket.name)), el("strong.number", money(ticket.totalAmount, ticket.currency))),
    el("details", { open: ticket.dates.length <= OPEN_DATES_MAX && hasTwoColumns() }, el("summary", period(ticket.dates, event.timeZone)), dateList(ticket, event, bookingId)),
    ticket.renewal && ["EXPIRED", "CANCELLED"].includes(status) && ticket.cards.length === 0 && renewalButtons(ticket, false, manages),
    ["CONFIRMED", "REFUNDED"].includes(status) && (await subscriptionOf(bookingId)),
    ticket.cards.length > 0 && el("div", doing(t("Print season cards"), () => openPdf(`/bookings/${bookingId}/season-cards.pdf`), "main")),
  );
}
