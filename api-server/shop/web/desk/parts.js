// Components that several pages of the desk share.

import { el, svg } from "../shared/dom.js";
import { count, day, money, number, sum, when } from "../shared/format.js";
import { locale, t } from "../shared/texts.js";
import { badge, dialog, doing } from "../shared/ui.js";
import { clashText, dateLink, datesOf } from "./all-dates.js";
import { graceNotice } from "./cancellation.js";

const STATUS = {
  DRAFT: [t("Draft"), "warn"],
  UPCOMING: [t("Sale not open yet"), ""],
  ON_SALE: [t("On sale"), "good"],
  SOLD_OUT: [t("Sold out"), "good"],
  PAUSED: [t("Sale paused"), "warn"],
  CANCELLED: [t("Cancelled"), "danger"],
  ENDED: [t("Sale ended"), ""],
};

export const eventBadge = (status) => badge(...(STATUS[status] ?? [status, ""]));

const BOOKINGS = {
  PENDING: [t("Not paid yet"), "warn"],
  CONFIRMED: [t("Sold"), "good"],
  CANCELLED: [t("Released"), ""],
  EXPIRED: [t("Expired"), ""],
  REFUNDED: [t("Refunded"), "danger"],
};

export const bookingBadge = (status, isMoved) => (status === "REFUNDED" && isMoved ? badge(t("Moved"), "") : badge(...(BOOKINGS[status] ?? [status, ""])));

/** Names the refunds of an order that are not paid yet: those that staff must pay, and those that a provider will. */
export function owedBadge({ refundOwed = 0, refundOwedAtDesk = 0 }, currency) {
  const byProvider = sum([refundOwed, -refundOwedAtDesk], currency);
  return [
    refundOwedAtDesk > 0 && badge(t("Refund owed: {0}", money(refundOwedAtDesk, currency)), "warn"),
    byProvider > 0 && badge(t("Owed by the payment provider: {0}", money(byProvider, currency)), "warn"),
  ];
}

/** A bar of sold, held and blocked places, with the same in words. */
export function fullness({ total, sold, held = 0, back = 0 }) {
  const part = (kind, places) => {
    const it = el(`span.${kind}`);
    it.style.width = `${total > 0 ? (100 * places) / total : 0}%`;
    return it;
  };
  return el(
    "div.stack.tight",
    el("div.full", { "aria-hidden": "true" }, part("sold", sold), part("held", held), part("back", back)),
    el("span.small.soft", t("{0} of {1} sold", number(sold), number(total)), held > 0 && t(", {0} reserved", number(held))),
  );
}

export const TABS = [
  ["", t("Overview"), "sells"],
  ["dates", t("Dates"), "manages"],
  ["sell", t("Sell"), "sells"],
  ["orders", t("Orders"), "sells"],
  ["guests", t("Guest list"), "sells"],
  ["write", t("Email buyers"), "manages"],
  ["seats", t("Hold back"), "manages"],
  ["plan", t("Seating plan"), "manages"],
  ["prices", t("Prices"), "manages"],
  ["codes", t("Codes"), "manages"],
  ["waiting-room", t("Waiting room"), "manages"],
  ["details", t("Details"), "manages"],
];

const emailNotices = ({ emailsDelayedUntil, emailsDroppedAt, timeZone }) => [
  emailsDelayedUntil && el("div.notice.warn", el("p", t("Your daily limit of emails is reached, so some are waiting. Sending resumes on {0}. The shop's operator can raise the limit.", when(emailsDelayedUntil, timeZone)))),
  emailsDroppedAt && el("div.notice.danger", el("p", t("Some waiting emails were dropped on {0}. Buyers may lack their tickets or news of a change: “Email buyers” sends them the date and a link to their tickets.", day(emailsDroppedAt, timeZone)))),
];

/** The head of each page about an event: its name and date, and links to the other pages. */
export function eventHead(event, me, tab, aside) {
  const tabs = TABS.filter(([, , may]) => me[may](event));
  const current = tabs.find(([it]) => it === tab)?.[1];
  const status = event.pendingCancellation ? badge(t("Being cancelled"), "danger") : eventBadge(event.status);
  return el(
    "div.stack.event-head",
    el("a.small", { href: "#/events" }, t("← All events")),
    el(
      "div.line.apart",
      el("div.stack.tight.grow", el("h1", event.name, tab && el("span.unseen", `: ${current}`)), el("p.line.soft", status, `${when(event.date, event.timeZone)} · ${event.venue.name}, ${event.city}`, event.runId && doing(t("Other dates"), () => chooseDate(event, tab), "text"))),
      aside,
    ),
    event.pendingCancellation && graceNotice(event, reload),
    ["", "details", "dates"].includes(tab) && event.clashes && el("div.notice.warn", el("p", clashText(event.clashes, event.timeZone))),
    ["", "details", "orders", "write"].includes(tab) && emailNotices(event),
    el(
      "nav.tabs",
      { "aria-label": t("This event") },
      tabs.map(([it, words]) => el("a", { href: `#/events/${event.id}${it && `/${it}`}`, "aria-current": it === tab && "page" }, words)),
    ),
  );
}

/** Offers the same page for each date of the event's run. */
export async function chooseDate(event, tab) {
  const dates = await datesOf(event);
  const link = (date) => dateLink(date, event.timeZone, `#/events/${date.id}${tab && `/${tab}`}`, date.id === event.id);
  dialog(event.name, (close) => [
    el("nav.dates", { "aria-label": t("Dates"), onclick: ({ target }) => target.closest("a") && close() }, dates.map(link)),
    el("div.line.end", el("button", { type: "button", onclick: () => close() }, t("Close"))),
  ]);
  document.querySelector("dialog .dates [aria-current]")?.focus();
}

/** Legend of the signs in a hall. */
export function key(states = "ARSB") {
  const sign = {
    A: [t("Available"), svg("circle", { cx: 8, cy: 8, r: 7, fill: "currentColor" })],
    R: [t("Reserved"), svg("circle", { cx: 8, cy: 8, r: 6, fill: "none", stroke: "currentColor", "stroke-width": 2 })],
    S: [t("Sold"), svg("circle", { cx: 8, cy: 8, r: 3.5, fill: "var(--gone)" })],
    B: [t("Held back"), svg("path", { d: "M3 3 13 13M13 3 3 13", stroke: "currentColor", "stroke-width": 2 })],
  };
  return el("ul.key.soft", [...states].map((state) => el("li", svg("svg", { viewBox: "0 0 16 16", "aria-hidden": "true" }, sign[state][1]), sign[state][0])));
}

/** Returns the places of a booking, one line for each seat or area. */
export const placesOf = (booking) => [
  ...booking.seats.map((seat) => ({ words: [t("{0}, row {1}, seat {2}", seat.section, seat.row, seat.seatNumber), seat.ticketType].filter(Boolean).join(" · "), price: seat.price, places: [seat.place], many: 1 })),
  ...(booking.areas ?? []).map((area) => ({ words: [area.quantity > 1 ? `${area.name} × ${area.quantity}` : area.name, area.ticketType].filter(Boolean).join(" · "), price: area.price * area.quantity, places: area.places, many: area.quantity })),
];

/** Returns the taxes that a booking pays on top of its prices, as `[words, amount]`. */
export const taxesOnTop = ({ taxes = [] }) => taxes.filter(({ included }) => !included).map(({ name, percent, tax }) => [`${name} ${percent.toLocaleString(locale)} %`, tax]);

export const ticketCount = (booking) => booking.seats.length + (booking.areas ?? []).reduce((sum, area) => sum + area.quantity, 0);

export const ticketWords = (booking) => count(ticketCount(booking), "ticket");

/** Reloads the page, after an action that changes all of it. */
export const reload = () => dispatchEvent(new Event("hashchange"));
