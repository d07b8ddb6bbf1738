// A sale at the desk: choose, hold, take the money, print. An unfinished hold is found again if the page was left.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { count, decimals, minutes, money, sum, when } from "../shared/format.js";
import { categories, hall as read } from "../shared/hall.js";
import { t } from "../shared/texts.js";
import { doing, field, form, say, select, stepper } from "../shared/ui.js";
import { buyerFields, setBuyer } from "./buyer.js";
import { inCash } from "./cash.js";
import { PLACES_MAX, chooser } from "./chooser.js";
import { openOrderOfSeat } from "./orders.js";
import { HELD, holdChoice, otherHolds } from "./other-holds.js";
import { chooseDate, eventHead, placesOf, taxesOnTop, ticketWords } from "./parts.js";
import { printTickets } from "./print.js";

const FEES = "rowlock.desk-fees";

export default async function sell({ event: id, me, signal }) {
  const [event, seats] = await Promise.all([api.get(`/events/${id}`), api.get(`/events/${id}/seats`)]);
  const hall = read(await api.get(`/events/${event.id}/seat-map`, { map: seats.seatMapHash }), seats);
  const side = el("section.card.stack.stays", { "aria-live": "polite" });
  const ready = el("div.ready", { hidden: true });
  const { ticketTypes: types = [], fees = [], cashStep } = await api.get(`/events/${id}/prices`);
  const places = chooser({ event, hall, signal, types, changed: () => showChoice(), pickSold: (seat) => openOrderOfSeat(event, seat) });
  const charges = el("input", { type: "checkbox", checked: localStorage.getItem(FEES) === "true", onchange: ({ target }) => localStorage.setItem(FEES, target.checked) });
  const feeChoice = fees.length > 0 && el("label.check", charges, fees.length === 1 ? t("Charge the booking fee") : t("Charge the fees"));
  let others = await otherHolds(event);
  let booking = null;
  let clock = null;
  signal.addEventListener("abort", () => clearInterval(clock));

  const hold = async (cart) => {
    // From here on, seats that are taken may be this seller's own.
    places.turn(false);
    try {
      const withoutFees = feeChoice && !charges.checked;
      booking = await api.post(`/events/${id}/bookings`, { ...cart, ...(withoutFees && { withoutFees }) });
    } catch (problem) {
      places.turn(true);
      places.lose(problem.body?.seatIds ?? []);
      throw problem;
    }
    sessionStorage.setItem(HELD + id, booking.bookingId);
    places.show(booking.seats.map((seat) => seat.id));
    showBill();
  };
  const begin = () => {
    clearInterval(clock);
    booking = null;
    sessionStorage.removeItem(HELD + id);
    places.turn(true);
    places.clear();
  };

  function showChoice() {
    if (booking) return;
    const lines = places.lines();
    const line = ({ words, price, remove, types }) =>
      el("tr", el("td", words, types), el("td.number", money(price, event.currency)), el("td.number", el("button.text", { type: "button", "aria-label": t("Remove {0}", words), onclick: remove }, t("Remove"))));
    const total = money(sum(lines.map(({ price }) => price), event.currency), event.currency);
    const many = lines.reduce((all, line) => all + line.places, 0);
    const next = () => doing(t("Reserve {0}", count(many, "ticket")), () => hold(places.cart()), "main");
    ready.hidden = many === 0;
    fill(ready, el("strong.number", total), next());
    fill(
      side,
      el("h2", t("New sale")),
      many === 0
        ? [el("p.soft", t("Pick seats on the map, or let us find the best.")), best(event, hall, types, hold, feeChoice)]
        : [el("table.bill", el("tbody", lines.map(line))), el("div.total", el("span", t("Subtotal")), el("span.number", total)), feeChoice, next()],
    );
  }

  function showBill() {
    ready.hidden = true;
    const left = el("strong.number");
    const until = Date.now() + booking.timeRemaining * 1000;
    const tick = () => {
      const seconds = Math.max(0, (until - Date.now()) / 1000);
      left.textContent = minutes(seconds);
      if (seconds === 0 && booking) {
        say(t("The reservation has expired. The seats are available again."));
        begin();
      }
    };
    clearInterval(clock);
    clock = setInterval(tick, 1000);
    tick();
    const row = (words, value) => value !== undefined && el("tr", el("td", words), el("td.number", money(value, event.currency)));
    const release = doing(t("Cancel order"), async () => {
      await api.remove(`/bookings/${booking.bookingId}`);
      begin();
    }, "text");
    const due = el("div.stack");
    const showDue = () => {
      const all = [booking, ...others.filter((it) => it.isChosen)];
      const total = sum(all.map((it) => it.totalAmount), event.currency);
      const typed = [...due.querySelectorAll("[name=name], [name=email], [name=phone], [name=address]")];
      fill(due, el("div.total", el("span", t("To pay")), el("span.number", money(total, event.currency))), payment(event, all, total, cashStep, showSold));
      for (const { name, value } of typed) due.querySelector(`[name=${name}]`).value = value;
    };
    showDue();
    fill(
      side,
      el("div.line.apart", el("h2", t("Payment")), el("span.small.soft", { "aria-live": "off" }, t("Reserved for "), left)),
      el("table.bill", el("tbody", placesOf(booking).map(({ words, price }) => row(words, price)), row(t("Discount"), booking.discount && -booking.discount), row(t("Fees"), booking.fees || undefined), taxesOnTop(booking).map(([words, tax]) => row(words, tax)))),
      holdChoice(others, showDue),
      due,
      el("div.line.apart", release, event.runId && doing(t("Add another date"), () => chooseDate(event, "sell"), "text")),
    );
    side.scrollIntoView({ block: "nearest" });
  }

  function showSold(sold) {
    clearInterval(clock);
    booking = sold;
    sessionStorage.removeItem(HELD + id);
    const together = others.filter((it) => it.isChosen);
    others = others.filter((it) => !it.isChosen);
    const other = (it) => el("div.line.apart", el("a", { href: `#/orders/${it.bookingReference}` }, when(it.event.date, it.event.timeZone)), el("span", t("{0} for {1}. ", ticketWords(it), money(it.totalAmount, it.currency))), doing(t("Print tickets"), () => printTickets(it)));
    const next = el("button", { type: "button", onclick: begin }, t("Next sale"));
    fill(
      side,
      el("h2", t("Sold")),
      el("p", t("{0} for {1}. ", ticketWords(sold), money(sold.totalAmount, sold.currency)), el("a", { href: `#/orders/${sold.bookingReference}` }, sold.bookingReference)),
      el("div.line", doing(t("Print tickets"), () => printTickets(sold), "main"), next),
      together.map(other),
    );
    side.querySelector("button").focus();
  }

  showChoice();
  const kept = sessionStorage.getItem(HELD + id);
  const before = kept && (await api.get(`/bookings/${kept}`).catch(() => null));
  if (before?.status === "PENDING" && before.timeRemaining > 0) {
    booking = before;
    places.turn(false);
    places.show(before.seats.map((seat) => seat.id));
    showBill();
  }
  return el("div.stack.wide", eventHead(event, me, "sell"), el("div.sides", places.element, side), ready);
}

/** Form for seats together, chosen by the server. */
export function best(event, hall, types, hold, feeChoice) {
  const kinds = categories(hall).filter(({ name }) => hall.seats.some((seat) => seat.category === name));
  if (kinds.length === 0) return null;
  const any = kinds.length > 1 ? [["", t("Any category")]] : [];
  const price = (name) => hall.seats.find((seat) => seat.category === name).price;
  const category = select({ name: "category" }, [...any, ...kinds.map(({ name }) => [name, `${name}, ${money(price(name), event.currency)}`])]);
  const many = (label, name, value) => stepper(label, { name, max: PLACES_MAX, value, required: true });
  const isOne = types.length < 2;
  return form(
    {
      action: t("Reserve the best seats"),
      async send(values) {
        const ticketTypes = types.flatMap(({ name }, at) => Array(Number(isOne ? values.quantity : values[`type${at}`])).fill(name));
        const quantity = isOne ? Number(values.quantity) : ticketTypes.length;
        if (quantity === 0) throw new api.Problem(0, { detail: t("How many tickets?") });
        await hold({ bestAvailable: { quantity, categories: values.category ? [values.category] : [], ...(types.length > 0 && { ticketTypes }) } });
      },
    },
    el("div.columns.thirds", isOne ? many(t("How many?"), "quantity", 2) : types.map(({ name }, at) => many(name, `type${at}`, at === 0 ? 2 : 0))),
    field(t("Category"), { as: category }),
    feeChoice,
  );
}

/** Form that takes the money for holds, of which the first may have a `buyer` already. */
export function payment(event, holds, total, cashStep, done) {
  const [booking, ...others] = holds;
  const due = (tender) => (tender === "cash" && others.length === 0 ? inCash(total, cashStep, event.currency) : total);
  const confirm = (sale) => api.post(`/bookings/${booking.bookingId}/confirm-direct`, { ...sale, ...(others.length > 0 && { withBookingIds: others.map((it) => it.bookingId) }) });
  /** Sets the buyer before the sale, so that the tickets are sent to the buyer's address at once. */
  const name = async (values) => {
    const buyer = Object.fromEntries(["name", "email", "phone", "address"].flatMap((part) => (values[part] ? [[part, values[part]]] : [])));
    if (Object.keys(buyer).length > 0) await Promise.all(holds.map((hold) => setBuyer(hold, buyer)));
  };
  if (total === 0) {
    const send = async (values) => {
      await name(values);
      done(await confirm({ tender: "free" }));
    };
    return form({ action: t("Confirm, nothing to pay"), sticky: true, send }, ...buyerFields(booking.buyer));
  }
  const way = (value, words) => el("label.choice", el("input", { type: "radio", name: "tender", value, checked: value === "cash" }), words);
  const change = el("p.strong", { role: "status" });
  const rounded = el("p.soft", t("Rounded for cash: {0}", money(due("cash"), event.currency)));
  const given = field(t("Cash received"), { type: "number", inputmode: "decimal", name: "given", min: 0, step: 10 ** -decimals(event.currency), optional: true });
  const reference = field(t("Receipt number"), { name: "reference", optional: true, maxlength: 255, hint: t("Of your card terminal or your invoice, to find the payment later.") });
  const reason = field(t("Why is it free?"), { name: "reason", maxlength: 255, required: true, value: t("Guest list") });
  const it = form(
    {
      action: t("Paid {0}", money(total, event.currency)),
      sticky: true,
      async send(values) {
        const { tender, reference, reason } = values;
        await name(values);
        const isPaid = tender !== "complimentary";
        const pay = (amount) => confirm({ tender, amount, reference: reference || `desk ${booking.bookingReference}` });
        done(await (isPaid ? pay(due(tender)) : confirm({ tender, reason })));
      },
    },
    el("fieldset", el("legend.unseen", t("Paid by")), el("div.choices.two", way("cash", t("Cash")), way("card", t("Card")), way("invoice", t("Invoice")), way("complimentary", t("Guest, free")))),
    rounded,
    given,
    change,
    reference,
    reason,
    ...buyerFields(booking.buyer),
  );
  const turn = () => {
    const { tender, given: cash } = it.elements;
    given.hidden = change.hidden = tender.value !== "cash";
    reference.hidden = !["card", "invoice"].includes(tender.value);
    reason.hidden = tender.value !== "complimentary";
    it.querySelector("[type=submit]").textContent = tender.value === "complimentary" ? t("Issue guest tickets") : t("Paid {0}", money(due(tender.value), event.currency));
    rounded.hidden = due(tender.value) === total;
    const back = Number(cash.value) - due("cash");
    change.textContent = cash.value === "" ? "" : back >= 0 ? t("Change: {0}", money(back, event.currency)) : t("{0} missing", money(-back, event.currency));
  };
  it.addEventListener("input", turn);
  turn();
  return it;
}
