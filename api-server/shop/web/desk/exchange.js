// Exchanges the seats of an order. If the new ones cost more, the difference is paid at the desk; if less, it is
// refunded.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { count, money, sum } from "../shared/format.js";
import { hall as read } from "../shared/hall.js";
import { t } from "../shared/texts.js";
import { doing, field, form, say } from "../shared/ui.js";
import { inCash, sendRounded } from "./cash.js";
import { chooser } from "./chooser.js";
import { offerKeptSeats } from "./kept-seats.js";
import { placesOf } from "./parts.js";
import { onlyThisDate } from "./purchase.js";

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
  const old = lines.map(({ words, price, places }, at) => ({ ...kinds[at], words, price, places, input: el("input", { type: "checkbox", checked: true, onchange: () => show() }) }));
  const side = el("section.card.stack.stays", { "aria-live": "polite" });
  const { ticketTypes: onSale = [], cashStep } = await api.get(`/events/${event.id}/prices`).catch(() => ({}));
  // Without a type on sale, a removed one would be the only choice, and would bar every other category.
  const types = booking.status === "CONFIRMED" && onSale.length > 0 ? [...onSale, ...removedTypes(kinds, onSale)] : onSale;
  // New seats take over the types of the old ones, so that a ticket for Saturday doesn't become one for Friday.
  const nextType = (taken) => {
    const left = old.filter(({ input }) => input.checked).flatMap((line) => line.places.map(() => line.type));
    for (const name of taken) if (left.includes(name)) left.splice(left.indexOf(name), 1);
    return left[0];
  };
  const places = chooser({ event, hall, signal, types, nextType, isLive: !booking.seasonId, changed: () => show(), label: t("Choose the new seats") });

  const send = async (paid) => {
    const give = old.filter(({ input }) => input.checked).flatMap((line) => line.places);
    await api.post(`/bookings/${booking.bookingId}/exchange`, { ...places.cart(), givePlaces: give, ...(paid && { paid }) });
    say(booking.buyer?.email ? t("Changed. The old tickets stop working; the new ones go to {0}.", booking.buyer.email) : t("Changed. The old tickets stop working; the new ones are in the order."));
    location.hash = back;
  };

  function show() {
    const going = old.filter(({ input }) => input.checked);
    const coming = atPricesPaid(places.lines(), going, types[0]?.name, event.currency);
    const more = sum([...coming.map(({ price }) => price), ...going.map(({ price }) => -price)], event.currency);
    const row = ({ words, price, types }) => el("tr", el("td", words, types), el("td.number", money(price, event.currency)));
    const gives = going.reduce((all, line) => all + line.places.length, 0);
    const gets = coming.reduce((all, line) => all + line.places, 0);
    fill(
      side,
      el("fieldset", el("legend", t("Current seats")), old.map(({ words, input }) => el("label.check", input, words))),
      el("h2", t("New seats")),
      coming.length === 0 ? el("p.soft", t("Choose {0} on the map.", count(gives, "seat"))) : el("table.bill", el("tbody", coming.map(row))),
      coming.length > 0 && gives > 0 && (more > 0 ? difference(more, event, cashStep, send) : [more < 0 && el("p", t("{0} less. The difference is refunded.", money(-more, event.currency))), doing(gets < gives ? t("Change, and refund {0}", count(gives - gets, "ticket")) : t("Change seats"), () => send(), "main")]),
    );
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

/** Gives new places the price that was paid for old ones of the same category and ticket type, as the server does. */
function atPricesPaid(coming, going, defaultType, currency) {
  const left = going.flatMap((line) => line.places.map(() => line));
  return coming.map((line) => {
    const prices = Array.from({ length: line.places }, () => {
      const at = left.findIndex((old) => old.category === line.category && (old.type ?? defaultType) === line.type);
      return at < 0 ? line.price / line.places : left.splice(at, 1)[0].each;
    });
    return { ...line, price: sum(prices, currency) };
  });
}

/**
 * Asks for the difference. Fees may rise with the prices: then the server names the full sum, and that is asked for.
 */
function difference(more, event, cashStep, send) {
  const rounded = el("p.soft", { role: "status" });
  const amount = field(t("Difference to pay"), { type: "number", name: "amount", inputmode: "decimal", min: 0, step: "any", value: more, required: true });
  const way = (value, words) => el("label.choice", el("input", { type: "radio", name: "tender", value, checked: value === "cash" }), words);
  const due = (tender, exact) => (tender === "cash" ? inCash(exact, cashStep, event.currency) : exact);
  const showRounded = () => {
    const exact = Number(it.elements.amount.value);
    const cash = due(it.elements.tender.value, exact);
    rounded.textContent = cash === exact ? "" : t("Rounded for cash: {0}", money(cash, event.currency));
  };
  const it = form(
    {
      action: t("Paid, change seats"),
      async send({ tender, amount, reference }, { elements }) {
        try {
          const pay = (amount) => send({ tender, amount, reference: reference || t("desk, change of seats") });
          await sendRounded(pay, due(tender, Number(amount)), Number(amount));
        } catch (problem) {
          const { difference, totalAmount = difference } = problem.body ?? {};
          if (totalAmount === undefined) throw problem;
          // A discount or a refunded amount covers the difference.
          if (totalAmount === 0) return send();
          elements.amount.value = totalAmount;
          showRounded();
          throw new api.Problem(problem.status, { detail: t("With fees the difference is {0}. Take that, and send it again.", money(totalAmount, event.currency)), field: "amount" });
        }
      },
    },
    amount,
    el("fieldset", el("legend.unseen", t("Paid by")), el("div.choices.three", way("cash", t("Cash")), way("card", t("Card")), way("invoice", t("Invoice")))),
    rounded,
    field(t("Receipt number"), { name: "reference", optional: true, maxlength: 255 }),
  );
  it.addEventListener("input", showRounded);
  showRounded();
  return it;
}
