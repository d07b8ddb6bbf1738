// The tables of the treasurer's report, for its own page and for the overview of an event.

import { el } from "../shared/dom.js";
import { money, number, when } from "../shared/format.js";
import { locale, t } from "../shared/texts.js";

const TENDERS = { online: t("Online"), cash: t("Cash"), card: t("Card at the desk"), invoice: t("Invoice or bank transfer"), imported: t("Imported orders"), owed: t("Refunds not paid yet") };
const NO_RATE = { untaxed: t("No tax"), overlap: t("Counted at several rates"), imported: t("Imported orders") };

export const tenderName = ({ tender }) => TENDERS[tender] ?? tender;
export const taxName = ({ kind, name, percent }) => NO_RATE[kind] ?? `${name} ${percent.toLocaleString(locale)} %`;
export const typeName = ({ name }) => name || t("No ticket type");
export const dayName = (day) => new Intl.DateTimeFormat(locale, { day: "numeric", month: "short", year: "numeric", timeZone: "UTC" }).format(new Date(day));

/** Columns by their field in the report. One that is `rare` is left out while it has only zeros. */
const COLUMNS = {
  ticketsSold: { title: t("Tickets sold"), isCount: true },
  ticketsReturned: { title: t("Returned"), isCount: true, rare: true },
  guestTickets: { title: t("Guests"), isCount: true, rare: true },
  sales: { title: t("Sales") },
  refunds: { title: t("Refunds"), isOut: true },
  chargebacks: { title: t("Chargebacks"), isOut: true, rare: true },
  total: { title: t("Total") },
  totalWithoutTax: { title: t("Without tax") },
  tax: { title: t("Tax"), rare: true },
  movedIn: { title: t("Moved in"), rare: true },
  movedOut: { title: t("Moved out"), rare: true },
};
const TICKETS = ["ticketsSold", "ticketsReturned", "guestTickets"];
const MONEY = ["sales", "refunds", "chargebacks", "total"];

function table({ currency, total }, first, rows, nameOf, keys) {
  const shown = keys.filter((key) => !COLUMNS[key].rare || rows.some((row) => row[key]));
  const cell = (row, key) => {
    const { title, isCount, isOut } = COLUMNS[key];
    const value = row[key] ?? 0;
    const words = isCount ? number(value) : money(isOut ? 0 - value : value, currency);
    return el(value === 0 ? "td.number.soft" : "td.number", { "data-label": title }, words);
  };
  const line = (name, row) => el("tr", el("th", { scope: "row" }, name), shown.map((key) => cell(row, key)));
  return el(
    "table.cards.report",
    el("thead", el("tr", el("th", first), shown.map((key) => el("th.number", COLUMNS[key].title)))),
    el("tbody", rows.map((row) => line(nameOf(row), row))),
    rows.length > 1 && el("tfoot", line(t("Total"), total)),
  );
}

const eventName = ({ eventId, name, date, timeZone }) => el("span", el("a", { href: `#/events/${eventId}` }, name), el("span.small.soft.date", when(date, timeZone)));

/** Explains the money that moves have carried, if there is any. */
export function movedNote({ currency, total: { movedIn = 0, movedOut = 0 } }) {
  return movedIn + movedOut > 0 && el("p.small.soft", t("Moved here from other dates: {0}. Moved to other dates: {1}. This money counts in the sales of its new date, and is no refund.", money(movedIn, currency), money(movedOut, currency)));
}

/** Returns the cards of one currency. */
export function reportTables(tables) {
  const card = (title, first, rows, nameOf, keys) => rows.length > 0 && el("section.card.stack.tight", el("h3", title), table(tables, first, rows, nameOf, keys));
  return [
    card(t("By tax rate"), t("Tax rate"), tables.taxes, taxName, [...MONEY, "totalWithoutTax", "tax"]),
    card(t("By payment method"), t("Payment method"), tables.tenders, tenderName, MONEY),
    card(t("By ticket type"), t("Ticket type"), tables.ticketTypes, typeName, [...TICKETS, ...MONEY]),
    card(t("By event"), t("Event"), tables.events, eventName, [...TICKETS, ...MONEY, "tax", "movedIn", "movedOut"]),
    el("details.card", el("summary", t("By day")), table(tables, t("Day"), tables.days, ({ day }) => dayName(day), [...TICKETS, ...MONEY, "tax"])),
  ];
}

/** @type {Record<string, string>} */
const UNMATCHED_KINDS = { charge: t("Payment without an order"), refund: t("Refund outside Rowlock"), "failed-refund": t("Failed refund"), dispute: t("Chargeback without an order") };

/**
 * Returns the card of the money that no booking takes, if there is any.
 * @param {{kind: string, resolved: boolean, reference: string, currency: string, amount: number}[]} [rows]
 * @param {boolean} [isIncomplete]
 */
export function unmatchedCard(rows = [], isIncomplete = false) {
  if (isIncomplete) return el("section.card.stack.tight", el("h3", t("Unmatched money")), el("p", t("This list is incomplete. Request the report again later.")));

  const lines = rows.map(({ kind, resolved, reference, currency, amount }) =>
    el("tr", el("th", { scope: "row" }, UNMATCHED_KINDS[kind] ?? kind, el("span.small.soft.date", reference)), el("td", resolved ? t("Resolved") : t("Not resolved yet")), el("td.number", money(amount, currency))),
  );
  const note = t("This money has moved at the payment provider, but belongs to no order. The totals don't include it. Ask your operator to settle it.");
  return lines.length > 0 && el("section.card.stack.tight", el("h3", t("Unmatched money")), el("p.small.soft", note), el("table.cards.report", el("tbody", lines)));
}
