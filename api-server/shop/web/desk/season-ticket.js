// The season ticket of an order: its dates, its payment at the desk, its cards, and its subscription.

import * as api from "../shared/api.js";
import { el } from "../shared/dom.js";
import { count, money, when } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { ask, doing } from "../shared/ui.js";
import { bookingBadge, reload } from "./parts.js";
import { openPdf } from "./print.js";
import { renewalActions } from "./renewal-actions.js";
import { payment } from "./sell.js";
import { subscriberActions } from "./subscriber-actions.js";
import { doubtWords, placeLines } from "./subscription-parts.js";

/** @typedef {{ bookingId: string, name: string, date: string, status: string }} SeasonBooking */

/** @param {string} bookingId */
async function subscriptionOf(bookingId) {
  /** @type {import("./subscription-parts.js").Subscription & { problem?: Error }} */
  const subscription = await api.get(`/bookings/${bookingId}/subscription`).catch((problem) => ({ problem }));
  if (subscription.problem) return el("p.notice.danger", subscription.problem.message);

  const words = subscription.status === "PAID" ? placeLines(subscription.places).join("; ") : t("The subscription has ended.");
  return [
    el("div.line.apart", el("p", el("strong", `${t("Next season")}: `), words), el("div.line", subscriberActions(subscription, reload))),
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
 * @param {{ bookingId: string, status: string, buyer?: object }} booking
 * @param {{ timeZone?: string, currency: string }} event
 * @param {boolean} manages
 */
export async function seasonOfOrder({ bookingId, status, buyer }, event, manages) {
  const path = `/bookings/${bookingId}/season`;
  const release = status === "PENDING" && doing(t("Cancel order"), async () => {
    if (!(await ask(t("Give up these seats?"), t("They become free on all dates."), { action: t("Give up the seats"), danger: true }))) return;
    await api.remove(path);
    reload();
  }, "text");
  const ticket = await api.get(path).catch((problem) => ({ problem }));
  if (ticket.problem) return el("p.notice.danger", ticket.problem.message, release);
  /** @param {SeasonBooking} it */
  const date = (it) => el("li.line", el("a", { href: `#/orders/${it.bookingId}` }, `${when(it.date, event.timeZone)} · ${it.name}`), bookingBadge(it.status));
  return el(
    "section.card.stack",
    el("div.line.apart", el("h2", `${t("Season ticket")}: `, el("a", { href: `#/seasons/${ticket.seasonId}` }, ticket.name)), el("strong.number", money(ticket.totalAmount, ticket.currency))),
    el("details", el("summary", count(ticket.dates.length, "date")), el("ul.plain.stack.tight", ticket.dates.map(date))),
    ticket.renewal && ["PENDING", "EXPIRED", "CANCELLED"].includes(status) && ticket.cards.length === 0 && renewalButtons(ticket, status === "PENDING", manages),
    release && [el("p.soft", t("Reserved until {0}.", when(ticket.expiresAt, event.timeZone))), payment(event, [{ ...ticket, buyer }], ticket.totalAmount, undefined, reload), !ticket.renewal && el("div", release)],
    ["CONFIRMED", "REFUNDED"].includes(status) && (await subscriptionOf(bookingId)),
    ticket.cards.length > 0 && el("div", doing(t("Print season cards"), () => openPdf(`${path}-cards.pdf`), "main")),
  );
}
