// Moves tickets to another date: the new seats are reserved, the amounts are shown, and then the server sells the new
// seats and returns the old ones.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { count, money, when } from "../shared/format.js";
import { hall as read } from "../shared/hall.js";
import { t } from "../shared/texts.js";
import { doing, field, form, say } from "../shared/ui.js";
import { dateLink, datesOf, isToCome } from "./all-dates.js";
import { chooser } from "./chooser.js";
import { placesOf } from "./parts.js";
import { purchaseOf } from "./purchase.js";

const pendingName = ({ bookingId }) => `rowlock.move.${bookingId}`;

/** Sends a move. It is remembered until the server has answered, so that one with an unknown outcome can be repeated. */
async function send(booking, body) {
  localStorage.setItem(pendingName(booking), JSON.stringify(body));
  try {
    const moved = await api.post(`/bookings/${booking.bookingId}/move`, body);
    localStorage.removeItem(pendingName(booking));
    say(t("Moved. The old tickets stop working; this order has the new ones."));
    location.hash = `#/orders/${moved.toBookingReference}`;
  } catch (problem) {
    if ([403, 404, 409, 422].includes(problem.status)) localStorage.removeItem(pendingName(booking));
    throw problem;
  }
}

/** Returns a notice if a move of this order was cut off. */
export function unfinishedMove(booking) {
  const body = JSON.parse(localStorage.getItem(pendingName(booking)));
  const isDone = booking.movedTo?.some(({ bookingId }) => bookingId === body?.toBookingId);
  if (isDone) localStorage.removeItem(pendingName(booking));
  return body && !isDone && el("div.notice.warn", el("p", t("A move to another date was cut off.")), el("div", doing(t("Finish the move"), () => send(booking, body), "main")));
}

/** Returns links to the orders that this one was moved from and to. */
export function moveLinks({ movedFrom, movedTo = [] }) {
  const link = async (other) => {
    const event = await api.get(`/events/${other.eventId}`);
    const date = when(event.date, event.timeZone);
    const words = other === movedFrom ? t("Moved from {0}", date) : t("Moved to {0}", date);
    return el("p", `${words} · `, el("a", { href: `#/orders/${other.bookingReference}` }, other.bookingReference));
  };
  return Promise.all([movedFrom, ...movedTo].filter(Boolean).map(link));
}

export default async function move({ order: id, query, me, signal }) {
  const booking = await api.get(`/bookings/${id}`);
  const event = await api.get(`/events/${booking.eventId}`);
  const others = (await datesOf(event)).filter((date) => date.id !== event.id && date.status !== "DRAFT" && isToCome(date));
  const to = others.find((date) => date.id === query.get("to"));
  const back = `#/orders/${booking.bookingReference}`;
  const zone = event.timeZone;
  const link = (date) => dateLink(date, zone, `${back}/move?to=${date.id}`, date === to);
  const choice = to ? await choose(booking, await api.get(`/events/${to.id}`), me, signal) : el("p.soft", others.length > 0 ? t("Choose the new date.") : t("This event has no other date to come."));
  return el(
    "div.stack.wide",
    el("a.small", { href: back }, `← ${booking.bookingReference}`),
    el("div.stack.tight", el("h1", t("Move to another date")), el("p.soft", t("{0}, now on {1}", event.name, when(event.date, zone)))),
    unfinishedMove(booking),
    others.length > 0 && el("nav.dates", { "aria-label": t("Dates") }, others.map(link)),
    choice,
  );
}

/** Returns the cart of the same places on another date, or null if some are taken. */
function sameCart(going, hall) {
  const seats = going.filter(({ seat }) => seat).map(({ seat }) => hall.seats.find((it) => it.section === seat.section && it.row === seat.row && it.seatNumber === seat.seatNumber));
  if (seats.some((seat) => seat?.state !== "A")) return null;
  const typed = (lines) => lines.every(({ type }) => type) && { ticketTypes: lines.flatMap(({ type, places }) => places.map(() => type)) };
  const areas = hall.areas.map((area) => ({ area, lines: going.filter((line) => line.area?.name === area.name) })).filter(({ lines }) => lines.length > 0);
  const quantity = (lines) => lines.reduce((all, { many }) => all + many, 0);
  if (areas.some(({ area, lines }) => quantity(lines) > area.free)) return null;
  return {
    ...(seats.length > 0 && { seatIds: seats.map(({ id }) => id), ...typed(going.filter(({ seat }) => seat)) }),
    ...(areas.length > 0 && { areas: areas.map(({ area, lines }) => ({ areaId: area.id, quantity: quantity(lines), ...typed(lines) })) }),
  };
}

async function choose(booking, event, me, signal) {
  const [map, seats, { ticketTypes: types = [] }] = await Promise.all([api.get(`/events/${event.id}/seat-map`), api.get(`/events/${event.id}/seats`), api.get(`/events/${event.id}/prices`)]);
  const hall = read(map, seats);
  // `placesOf` lists the booking's seats, and then its areas.
  const sold = [...booking.seats.map((seat) => ({ seat })), ...(booking.areas ?? []).map((area) => ({ area }))];
  const typeOf = ({ seat, area }) => types.find(({ name }) => name === (seat ?? area).ticketType)?.name;
  const old = placesOf(booking).map((line, at) => ({ ...line, ...sold[at], type: typeOf(sold[at]), input: el("input", { type: "checkbox", checked: true, onchange: () => show() }) }));
  const going = () => old.filter(({ input }) => input.checked);
  const nextType = (taken) => going().flatMap((line) => line.places.map(() => line.type))[taken.length];
  const places = chooser({ event, hall, signal, types, nextType, changed: () => show(), label: t("Choose the new seats") });
  const side = el("section.card.stack.stays");
  let held = null;
  const release = () => {
    // An unfinished move needs its reservation.
    if (held && !localStorage.getItem(pendingName(booking))) api.remove(`/bookings/${held.bookingId}`).catch(() => {});
    held = null;
  };
  signal.addEventListener("abort", release);

  async function reserve(cart) {
    places.turn(false);
    try {
      // The new order has a booking fee if the old one had one.
      held = await api.post(`/events/${event.id}/bookings`, { ...cart, withoutFees: !booking.fees });
      // If the date refuses the code, the move carries the discount, or reports it as lost.
      if (booking.promotion) held = await api.post(`/bookings/${held.bookingId}/promotion`, { code: booking.promotion }).catch(() => held);
      const body = { toBookingId: held.bookingId, ...(going().length < old.length && { places: going().flatMap((line) => line.places) }) };
      const confirm = await settle(booking, body, { mayRefund: me.manages(event) && Boolean(booking.paymentId), cancel: again });
      places.show(held.seats.map(({ id }) => id));
      fill(side, el("h2", { tabindex: "-1" }, when(event.date, event.timeZone)), el("ul.plain", placesOf(held).map(({ words }) => el("li", words))), confirm);
      side.firstChild.focus();
    } catch (problem) {
      again();
      throw problem;
    }
  }
  function again() {
    release();
    places.turn(true);
    places.clear();
  }
  function show() {
    if (held) return;
    const coming = places.lines();
    const [gives, gets] = [going().flatMap((line) => line.places).length, coming.reduce((all, line) => all + line.places, 0)];
    const same = gives > 0 && coming.length === 0 && sameCart(going(), hall);
    fill(
      side,
      el("fieldset", el("legend", t("Current seats")), old.map(({ words, input }) => el("label.check", input, words))),
      el("h2", t("New seats")),
      coming.length > 0 && el("table.bill", el("tbody", coming.map(({ words, types }) => el("tr", el("td", words, types))))),
      gives > 0 && coming.length > 0 && doing(t("Reserve {0}", count(gets, "ticket")), () => reserve(places.cart()), "main"),
      same && doing(t("Reserve the same seats"), () => reserve(same), "main"),
      coming.length === 0 && el("p.soft", same ? t("Or choose others on the map.") : gives > 0 ? t("The same seats are taken on this date. Choose {0} on the map.", count(gives, "seat")) : t("Choose at least one ticket.")),
    );
  }
  show();
  return el("div.sides", places.element, side);
}

/** Says how the buyer gets the new tickets. */
async function destination(booking) {
  if (booking.buyer?.email) return t("The new tickets go to {0}.", booking.buyer.email);
  if (booking.atDesk || (await purchaseOf(booking)).servedByDesk) return t("Print the new tickets afterwards.");
  return t("The order has no email address. A buyer with an account finds the new tickets there. For a guest, enter an address first.");
}

/** Returns the form that shows the amounts, asks how the difference is paid, and makes the move. */
async function settle(booking, body, { mayRefund, cancel }) {
  const amount = (value) => money(value, booking.currency);
  const sums = el("table.bill", { "aria-live": "polite" });
  const warning = el("div", { "aria-live": "polite" });
  const way = (value, words) => el("label.choice", el("input", { type: "radio", name: "tender", value, checked: value === "cash" }), words);
  const payment = el(
    "div.stack",
    el("fieldset", el("legend.unseen", t("Paid by")), el("div.choices.three", way("cash", t("Cash")), way("card", t("Card")), way("invoice", t("Invoice")))),
    field(t("Receipt number"), { name: "reference", optional: true, maxlength: 200 }),
  );
  const ask = (request) => api.post(`/bookings/${booking.bookingId}/move`, { ...request, reference: undefined, dryRun: true });
  const carried = await ask({ ...body, carryPayment: true });
  const request = () => {
    const { tender, reference, separately } = Object.fromEntries(new FormData(it));
    return { ...body, refundSeparately: Boolean(separately), ...(!separately && { carryPayment: true }), ...(!payment.hidden && { tender, reference: reference.trim() || undefined }) };
  };
  async function quote() {
    // The surplus of an online payment goes back to the card.
    const isOnline = request().carryPayment && carried.toRefund > 0 && Boolean(booking.paymentId);
    const asked = { ...request(), tender: isOnline ? undefined : it.elements.tender.value };
    const { newAmount, returnedAmount, toPay, toPayOut, toRefund, discountLost } = await ask(asked);
    const row = (words, value) => el("tr", el("td", words), el("td.number", amount(value)));
    fill(
      sums,
      el("tbody", row(t("New tickets"), newAmount), asked.refundSeparately ? row(t("Refunded the way it was paid"), returnedAmount) : row(asked.carryPayment ? t("Already paid") : t("Returned tickets"), -returnedAmount || 0)),
      el("tfoot", isOnline ? row(t("Refunded the way it was paid"), toRefund) : toPayOut > 0 ? row(t("To refund"), toPayOut) : row(t("To pay"), toPay)),
    );
    fill(warning, discountLost > 0 && el("p.notice.warn", t("The discount of {0} for the code {1} does not carry over to this date.", amount(discountLost), booking.promotion)));
    warning.hidden = !discountLost;
    payment.hidden = isOnline || newAmount === (asked.refundSeparately ? 0 : returnedAmount);
  }
  const it = form(
    { action: t("Move the tickets"), cancel, send: () => send(booking, request()) },
    sums,
    warning,
    payment,
    mayRefund && el("label.check.small", el("input", { type: "checkbox", name: "separately" }), t("Take the whole amount, and refund the online payment")),
    el("p.small.soft", await destination(booking)),
  );
  it.addEventListener("change", ({ target }) => target.name !== "reference" && quote().catch((problem) => say(problem.message)));
  await quote();
  return it;
}
