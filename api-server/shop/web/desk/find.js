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
/** Browsers open six connections to a server that speaks HTTP/1. */
const AT_ONCE = 6;
const PAGE = 500;

/** Returns the order with this number, as printed on tickets, or with this id. */
function byNumber(words) {
  const [, number] = words.match(/^(?:bkg[- ]?)?(\w{12})$/i) ?? [];
  const id = number ? `BKG-${number.toUpperCase()}` : words.startsWith("bkg-") ? words : null;
  return id && api.get(`/bookings/${id}`).catch(() => null);
}

/** Returns the orders of an event that the server finds for the words. */
async function within(event, words) {
  const { bookings } = await api.getAll(`/events/${event.id}/bookings`, "bookings", { q: words, limit: PAGE });
  return bookings;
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
  const { events, pagination } = await api.get("/events", { date_from: since, running: true, limit: EVENTS_MAX });
  const mine = events.filter((event) => me.sells(event));
  const list = el("section.card.flush.rows", { hidden: true });
  const progress = el("progress", { max: mine.length, value: 0, "aria-label": t("Searching all current events") });
  const state = el("p.soft", { role: "status" }, t("Searching all current events"));
  const waiting = [...mine.entries()];
  const rowsByEvent = mine.map(() => []);
  const failures = [];
  const seasonTickets = new Map();

  /** Returns the new rows for a booking. A season ticket has one row for all its dates. */
  function rowsOf(booking, at, name) {
    const reference = booking.seasonTicketReference;
    if (!reference) return [orderRow(booking, mine[at].timeZone, name)];

    // The first date with tickets stands for the season ticket, rather than one that was refunded.
    const shown = seasonTickets.get(reference);
    const rank = booking.status === "CONFIRMED" ? at : mine.length + at;
    if (shown && shown.rank <= rank) return [];

    const row = seasonRow(booking);
    shown?.row.remove();
    seasonTickets.set(reference, { row, rank });
    return [row];
  }

  /** Takes one event after another, so that a slow or failing event holds up no other. */
  async function work() {
    while (waiting.length > 0 && !signal.aborted) {
      const [at, event] = waiting.shift();
      const name = `${event.name}, ${when(event.date, event.timeZone)}`;
      try {
        rowsByEvent[at] = (await within(event, wanted)).flatMap((booking) => rowsOf(booking, at, name));
      } catch (problem) {
        failures.push(`${name}: ${problem.message}`);
      }

      // Rows stay in the order of their events, whichever answers first.
      const later = rowsByEvent.slice(at + 1).flat().find((row) => row.parentNode === list) ?? null;
      for (const row of rowsByEvent[at]) list.insertBefore(row, later);
      list.hidden = list.childElementCount === 0;
      progress.value += 1;
    }
  }

  function finish() {
    progress.remove();
    const more = pagination.nextCursor ? t(" Later events were not looked through: their own list of orders has a search, too.") : "";
    const none = list.hidden ? t("No order was found. Try the number on the ticket (BKG-…), the email address, or only the last name.") : t("That is all.");
    const outcome = failures.length > 0 ? `${t("Events that could not be searched: {0}.", failures.length)} ${failures[0]}` : none;
    fill(state, outcome + more);
  }

  Promise.all(Array.from({ length: AT_ONCE }, work)).then(finish);
  return el("div.stack.wide", el("h1", t("Orders for “{0}”", wanted)), list, state, progress);
}
