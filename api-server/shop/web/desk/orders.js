// All orders of an event, page by page, newest first.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { money, when } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { doing, download, field, form, say, select } from "../shared/ui.js";
import { bookingBadge, eventHead, owedBadge, placesOf } from "./parts.js";
import { personName } from "./who.js";

const PAGE = 50;
const CHOICES = [["CONFIRMED", t("Sold")], ["PENDING", t("Not paid yet")], ["OWED", t("Refund owed")], ["REFUNDED", t("Refunded")], ["", t("All")]];
const PAYMENT_METHODS = { online: t("Paid online"), imported: t("Imported"), cash: t("Cash"), card: t("Card at the desk"), invoice: t("Invoice"), complimentary: t("Complimentary"), free: t("Nothing to pay") };
/** Separator for CSV files: spreadsheets in countries with a decimal comma expect a semicolon. */
export const separator = () => (new Intl.NumberFormat().format(1.5).includes(",") ? ";" : ",");

/** One order in a list; `event` is the name of its event, if the list has several. */
export const orderRow = (booking, timeZone, event) =>
  el(
    "a.row",
    { href: `#/orders/${booking.bookingReference}` },
    el("span.line.apart", el("strong", personName(booking.buyer)), el("span.number", money(booking.totalAmount, booking.currency))),
    el("span.small.soft", [event, booking.reference, booking.buyer?.email !== personName(booking.buyer) && booking.buyer?.email, placesOf(booking).map(({ words }) => words).join("; ")].filter(Boolean).join(" · ")),
    el("span.line.small.soft", bookingBadge(booking.status, booking.moved), owedBadge(booking, booking.currency), [...(booking.paymentMethods ?? []).map((method) => PAYMENT_METHODS[method]), booking.bookingReference, when(booking.createdAt, timeZone)].join(" · ")),
  );

/** Goes to the order that has a sold seat. */
export async function openOrderOfSeat(event, seat) {
  let cursor;
  try {
    do {
      const page = await api.get(`/events/${event.id}/bookings`, { seatId: seat.id, status: "CONFIRMED", limit: 1, cursor });
      if (page.bookings.length > 0) return void (location.hash = `#/orders/${page.bookings[0].bookingReference}`);
      cursor = page.nextCursor;
    } while (cursor);
    say(t("No order has this seat any more."));
  } catch (problem) {
    say(problem.message);
  }
}

export default async function orders({ event: id, me, query }) {
  const event = await api.get(`/events/${id}`);
  const list = el("div.stack");
  // A cancelled event has no sold orders left, and the work that remains is to pay people back.
  const status = select({ name: "status" }, CHOICES, query.get("status") ?? (event.status === "CANCELLED" ? "OWED" : "CONFIRMED"));
  let wanted = {};

  async function show(cursor, isFirst = !cursor) {
    const { bookings, nextCursor } = await api.get(`/events/${id}/bookings`, { ...wanted, limit: PAGE, cursor });
    // A search can return empty pages before its first match.
    if (bookings.length === 0 && nextCursor) return show(nextCursor, isFirst);

    const rows = el("section.card.flush.rows", bookings.map((booking) => orderRow(booking, event.timeZone)));
    const more = nextCursor && doing(t("Show more"), async (button) => {
      await show(nextCursor);
      button.remove();
    });
    const none = bookings.length === 0 && isFirst && (await whyNone());
    if (isFirst) fill(list, none && el("p.soft", none));
    if (bookings.length > 0) list.append(rows);
    if (more) list.append(more);
  }
  async function whyNone() {
    if (wanted.q) return t("No order has these letters. Try a part of the name or the email address.");
    if (wanted.owed) return t("Nobody is owed a refund. Choose another status to see the orders.");
    const { bookings } = await api.get(`/events/${id}/bookings`, { limit: 1 });
    return bookings.length > 0 ? t("No order has this status.") : t("No orders yet.");
  }
  const look = async ({ q, status }) => {
    wanted = status === "OWED" ? { q, owed: true } : { q, status };
    await show();
  };
  const search = form({ action: t("Find"), main: false, send: look }, el("div.columns", field(t("Name, email, phone or order number"), { type: "search", name: "q", optional: true }), field(t("Status"), { as: status })));
  status.addEventListener("change", () => search.requestSubmit());
  await look({ status: status.value });
  const table = doing(t("Download as table"), async () => {
    download(await api.file(`/events/${id}/bookings`, { format: "csv", leadReference: true, shopReference: true, payments: true, separator: separator() }), `${event.name}, orders.csv`);
  });
  const sales = (label, by) => me.manages(event) && doing(label, async () => {
    download(await api.file("/reports/sales", { events: id, by, format: "csv", separator: separator() }), `${event.name}, sales.csv`);
  });
  return el("div.stack.wide", eventHead(event, me, "orders"), el("section.card.stack", search), list, el("div.line", table, sales(t("Download sales by day"), "day"), sales(t("Download sales by season or presale"), "channel"), me.manages(event) && el("a.button", { href: `#/events/${id}/write` }, t("Email buyers")), me.manages(event) && el("a.button", { href: `#/events/${id}/import` }, t("Import orders"))));
}
