// Results of the search at the top of each page: orders by number, or by the buyer's name, email address or phone among current events.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { when } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { badge } from "../shared/ui.js";
import { orderRow } from "./orders.js";
import { bookingBadge, placesOf } from "./parts.js";
import { personName } from "./who.js";

/** Events count as current for this long: one of last night still has customers. */
const SINCE_MS = 2 * 24 * 60 * 60 * 1000;
const EVENTS_MAX = 100;
const AT_ONCE = 4;
const PAGE = 500;
const PAGES_MAX = 10;

/** Returns the order with this number, as printed on tickets, or with this id. */
function byNumber(words) {
  const [, number] = words.match(/^(?:bkg[- ]?)?(\w{12})$/i) ?? [];
  const id = number ? `BKG-${number.toUpperCase()}` : words.startsWith("bkg-") ? words : null;
  return id && api.get(`/bookings/${id}`).catch(() => null);
}

/** Returns the orders of an event that the server finds for the words. */
async function within(event, words) {
  const found = [];
  let cursor;
  for (let page = 0; page < PAGES_MAX; page += 1) {
    const { bookings, nextCursor } = await api.get(`/events/${event.id}/bookings`, { q: words, limit: PAGE, cursor });
    found.push(...bookings);
    if (!nextCursor) break;
    cursor = nextCursor;
  }
  return found;
}

/** One row for all dates of a season ticket. It shows the places of the booking that stands for it, and opens that. */
const seasonRow = (booking) =>
  el(
    "a.row",
    { href: `#/orders/${booking.bookingReference}` },
    el("span.line.apart", el("strong", personName(booking.buyer)), badge(t("Season ticket"))),
    el("span.small.soft", [booking.seasonName, booking.buyer?.email !== personName(booking.buyer) && booking.buyer?.email, placesOf(booking).map(({ words }) => words).join("; ")].filter(Boolean).join(" · ")),
    el("span.line.small.soft", bookingBadge(booking.status, booking.moved), booking.seasonTicketReference),
  );

export default async function find({ query, me, signal }) {
  const wanted = (query.get("q") ?? "").trim();
  const direct = await byNumber(wanted);
  if (direct) {
    location.replace(`#/orders/${direct.bookingReference}`);
    return el("p.waits", t("Loading"));
  }
  const since = new Date(Date.now() - SINCE_MS).toISOString();
  const { events, pagination } = await api.get("/events", { date_from: since, limit: EVENTS_MAX });
  const mine = events.filter((event) => me.sells(event));
  const list = el("section.card.flush.rows", { hidden: true });
  const state = el("p.waits", { role: "status" });
  const seasonTickets = new Map();
  const add = (booking, event) => {
    if (!booking.seasonTicketReference) return list.append(orderRow(booking, event.timeZone, `${event.name}, ${when(event.date, event.timeZone)}`));

    // A date with tickets stands for the season ticket, rather than one that was refunded.
    const shown = seasonTickets.get(booking.seasonTicketReference);
    const isSold = booking.status === "CONFIRMED";
    if (shown && (shown.isSold || !isSold)) return undefined;

    const row = seasonRow(booking);
    seasonTickets.set(booking.seasonTicketReference, { row, isSold });
    return shown ? shown.row.replaceWith(row) : list.append(row);
  };
  const look = async () => {
    for (let at = 0; at < mine.length && !signal.aborted; at += AT_ONCE) {
      const some = mine.slice(at, at + AT_ONCE);
      fill(state, t("Looking through {0}", some[0].name));
      const found = await Promise.all(some.map((event) => within(event, wanted)));
      found.forEach((its, index) => its.forEach((booking) => add(booking, some[index])));
      list.hidden = list.childElementCount === 0;
    }
    const more = pagination.nextCursor ? t(" Later events were not looked through: their own list of orders has a search, too.") : "";
    const none = list.hidden ? t("No order was found. Try the number on the ticket (BKG-…), the email address, or only the last name.") : t("That is all.");
    state.className = "soft";
    fill(state, none + more);
  };
  look().catch((problem) => fill(state, problem.message));
  return el("div.stack.wide", el("h1", t("Orders for “{0}”", wanted)), list, state);
}
