// Exchanges the seats of an order. If the new ones cost more, the difference is paid at the desk; if less, it is
// refunded. The server names the sum first.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { count, money, sum } from "../shared/format.js";
import { hall as read } from "../shared/hall.js";
import { t } from "../shared/texts.js";
import { doing, field, form, say } from "../shared/ui.js";
import { chooser } from "./chooser.js";
import { offerKeptSeats } from "./kept-seats.js";
import { placesOf } from "./parts.js";
import { onlyThisDate } from "./purchase.js";
import { inTender, payersText, quoteExchange } from "./quote.js";
import { newRefunds, refundedText, settleRefund, tellRefunded, tenderField } from "./refund.js";

export default async function exchange({ order: id, me, signal }) {
  const booking = await api.get(`/bookings/${id}`);
  const [event, seats] = await Promise.all([api.get(`/events/${booking.eventId}`), api.get(`/events/${booking.eventId}/seats`)]);
  const hall = read(await api.get(`/events/${event.id}/seat-map`, { map: seats.seatMapHash }), seats);
  if (booking.seasonId) await offerKeptSeats(hall, booking.seasonId);
  const back = `#/orders/${booking.bookingReference}`;
  const lines = placesOf(booking);
  // `lines` has the booking's seats, and then its areas.
  const sold = [...booking.seats.map((it) => [it, hall.seats]), ...(booking.areas ?? []).map((it) => [it, hall.areas])];
  const kinds = sold.map(([it, all]) => ({ category: all.find(({ id }) => id === (it.id ?? it.areaId))?.category, type: it.ticketType, each: it.price }));
  const old = lines.map(({ words, places }, at) => ({ ...kinds[at], words, places, input: el("input", { type: "checkbox", checked: true, onchange: () => show() }) }));
  const side = el("section.card.stack.stays", { "aria-live": "polite" });
  const { ticketTypes: onSale = [] } = await api.get(`/events/${event.id}/prices`);
  // Without a type on sale, a removed one would be the only choice, and would bar every other category.
  const types = booking.status === "CONFIRMED" && onSale.length > 0 ? [...onSale, ...removedTypes(kinds, onSale)] : onSale;
  // New seats take over the types of the old ones, so that a ticket for Saturday doesn't become one for Friday.
  const nextType = (taken) => {
    const left = old.filter(({ input }) => input.checked).flatMap((line) => line.places.map(() => line.type));
    for (const name of taken) if (left.includes(name)) left.splice(left.indexOf(name), 1);
    return left[0];
  };
  const places = chooser({ event, hall, signal, types, nextType, isLive: !booking.seasonId, changed: () => show(), label: t("Choose the new seats") });

  const sums = el("div.stack");
  /** Counts the choices, so that the sums of an earlier one are never shown. */
  let choices = 0;

  function show() {
    const going = old.filter(({ input }) => input.checked).flatMap((line) => line.places);
    const coming = places.lines();
    fill(
      side,
      el("fieldset", el("legend", t("Current seats")), old.map(({ words, input }) => el("label.check", input, words))),
      el("h2", t("New seats")),
      coming.length === 0 ? el("p.soft", t("Choose {0} on the map.", count(going.length, "seat"))) : el("table.bill", el("tbody", coming.map(({ words, types }) => el("tr", el("td", words, types))))),
      sums,
    );

    const choice = (choices += 1);
    const isComplete = coming.length > 0 && going.length > 0;
    fill(sums, isComplete && el("p.waits", t("Loading")));
    if (!isComplete) return;

    const request = { ...places.cart(), givePlaces: going };
    const fewer = going.length - coming.reduce((all, line) => all + line.places, 0);
    const showIfCurrent = (...content) => choice === choices && fill(sums, content);
    const offer = (quoted, notice) => showIfCurrent(notice, confirmation(quoted, request, { fewer, mayPay: me.manages(event), offer }));
    quoteExchange(booking.bookingId, request).then(offer, (problem) => showIfCurrent(el("p.notice.danger", problem.message), el("div", doing(t("Try again"), show))));
  }
  show();
  return el("div.stack.wide", el("a.small", { href: back }, `← ${booking.bookingReference}`), el("div.line.apart", el("h1", t("Change seats")), event.runId && el("a.button", { href: `${back}/move` }, t("Move to another date"))), onlyThisDate(booking, event), me.sells(event) ? el("div.sides", places.element, side) : el("p", t("Only those who sell for this event can change its seats.")));
}

/** Returns the ticket types of paid places that are not on sale, at the prices paid. A place of the same category keeps them. */
function removedTypes(kinds, onSale) {
  const removed = new Map();
  for (const { type, category, each } of kinds) {
    if (type && !onSale.some(({ name }) => name === type)) removed.set(type, { ...removed.get(type), [category]: each });
  }
  return [...removed].map(([name, prices]) => ({ name, prices }));
}

/**
 * Returns the form that shows the sums of an exchange, and makes it. `booking` has its `quote`, and `fewer` is the number
 * of tickets that it loses. `offer(booking, notice)` replaces the form if the sums have changed.
 */
function confirmation(booking, request, { fewer, mayPay, offer }) {
  const { bookingId, quote, currency } = booking;
  const amount = (value) => money(value, currency);
  const effect = el("p");

  async function send({ tender = "", reference }) {
    // A repeat can't be quoted, since its places have gone.
    const now = await quoteExchange(bookingId, request).catch(() => booking);
    if (JSON.stringify(now.quote) !== JSON.stringify(quote)) return offer(now, el("p.notice.warn", t("The sum has changed. Check it, and confirm again.")));

    const exchange = (more) => api.post(`/bookings/${bookingId}/exchange`, { ...request, ...more });
    const pay = (paid) => exchange({ paid: { tender, amount: paid, reference: reference || t("desk, change of seats") } });
    const done = await (quote.toPay > 0 ? pay(inTender(quote.toPay, tender, quote, currency)) : exchange());
    await payOut(now, done, tender);

    say(booking.buyer?.email ? t("Changed. The old tickets stop working; the new ones go to {0}.", booking.buyer.email) : t("Changed. The old tickets stop working; the new ones are in the order."));
    location.hash = `#/orders/${booking.bookingReference}`;
  }

  function explain() {
    const tender = it.elements.tender?.value ?? "";
    if (quote.toPay > 0) {
      const due = inTender(quote.toPay, tender, quote, currency);
      effect.textContent = due === quote.toPay ? "" : t("Rounded for cash: {0}", amount(due));
    } else {
      const atDesk = tender ? { now: inTender(quote.atDesk, tender, quote, currency), later: 0 } : { now: 0, later: quote.atDesk };
      effect.textContent = payersText({ byProvider: quote.byProvider, ...atDesk }, currency);
    }
  }

  const way = (value, words) => el("label.choice", el("input", { type: "radio", name: "tender", value, checked: value === "cash" }), words);
  const payment = () => [
    el("div.total", el("span", t("Difference to pay")), el("span.number", amount(quote.toPay))),
    el("fieldset", el("legend.unseen", t("Paid by")), el("div.choices.three", way("cash", t("Cash")), way("card", t("Card")), way("invoice", t("Invoice")))),
    effect,
    field(t("Receipt number"), { name: "reference", optional: true, maxlength: 255 }),
  ];
  const refund = () => [
    el("p.strong", quote.toRefund > 0 || quote.returnFee > 0 ? t("The buyer gets {0} back.", amount(quote.toRefund)) : t("The price stays the same.")),
    quote.returnFee > 0 && el("p.soft", t("A return fee of {0} is deducted.", amount(quote.returnFee))),
    mayPay && quote.atDesk > 0 && tenderField(booking, { isOwedByDesk: true }),
    effect,
  ];
  const action = quote.toPay > 0 ? t("Paid, change seats") : fewer > 0 ? t("Change, and refund {0}", count(fewer, "ticket")) : t("Change seats");
  const it = form({ action, send }, quote.toPay > 0 ? payment() : refund());
  it.addEventListener("input", explain);
  explain();
  return it;
}

/**
 * Records the payment of the refund that an exchange leaves to the desk, so that it counts in the shift. If the exchange
 * has recorded another sum than its quote, or the payment can't be recorded, the refund stays owed and the clerk is told.
 */
async function payOut(before, after, tender) {
  const { quote, currency } = before;
  const refunds = newRefunds(before, after);
  const owed = refunds.find(({ paidBy, status }) => paidBy === "DESK" && status === "OWED");
  const tell = () => tellRefunded(refundedText(refunds, currency));

  if (sum(refunds.map(({ amount }) => amount), currency) !== quote.toRefund) return tell();
  if (owed && tender) await settleRefund(before, owed, tender).catch(tell);
}
