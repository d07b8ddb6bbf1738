// Exchanges the seats of an order. If the new ones cost more, the difference is paid at the desk; if less, it is
// refunded.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { count, money, sum } from "../shared/format.js";
import { hall as read } from "../shared/hall.js";
import { t } from "../shared/texts.js";
import { doing, field, form, say } from "../shared/ui.js";
import { chooser } from "./chooser.js";
import { placesOf } from "./parts.js";

export default async function exchange({ order: id, me, signal }) {
  const booking = await api.get(`/bookings/${id}`);
  const [event, seats] = await Promise.all([api.get(`/events/${booking.eventId}`), api.get(`/events/${booking.eventId}/seats`)]);
  const hall = read(await api.get(`/venues/${event.venue.id}/seat-map`), seats);
  const back = `#/orders/${booking.bookingReference}`;
  const lines = placesOf(booking);
  const old = lines.map(({ words, price, places }) => ({ words, price, places, input: el("input", { type: "checkbox", checked: true, onchange: () => show() }) }));
  const side = el("section.card.stack.stays", { "aria-live": "polite" });
  const { ticketTypes: types = [] } = await api.get(`/events/${event.id}/prices`).catch(() => ({}));
  const places = chooser({ event, hall, signal, types, changed: () => show(), label: t("Choose the new seats") });

  const send = async (paid) => {
    const give = old.filter(({ input }) => input.checked).flatMap((line) => line.places);
    await api.post(`/bookings/${booking.bookingId}/exchange`, { ...places.cart(), givePlaces: give, ...(paid && { paid }) });
    say(t("Changed. The old tickets stop working; the new ones are in the order."));
    location.hash = back;
  };

  function show() {
    const going = old.filter(({ input }) => input.checked);
    const coming = places.lines();
    const more = sum([...coming.map(({ price }) => price), ...going.map(({ price }) => -price)], event.currency);
    const row = ({ words, price, types }) => el("tr", el("td", words, types), el("td.number", money(price, event.currency)));
    const gives = going.reduce((all, line) => all + line.places.length, 0);
    const gets = coming.reduce((all, line) => all + line.places, 0);
    fill(
      side,
      el("fieldset", el("legend", t("These go back")), old.map(({ words, input }) => el("label.check", input, words))),
      el("h2", t("These come")),
      coming.length === 0 ? el("p.soft", t("Choose {0} on the map.", count(gives, "seat"))) : el("table.bill", el("tbody", coming.map(row))),
      coming.length > 0 && gives > 0 && (more > 0 ? difference(more, event, send) : [more < 0 && el("p", t("{0} less. The difference is refunded.", money(-more, event.currency))), doing(gets < gives ? t("Change, and refund {0}", count(gives - gets, "ticket")) : t("Change seats"), () => send(), "main")]),
    );
  }
  show();
  return el("div.stack.wide", el("a.small", { href: back }, `← ${booking.bookingReference}`), el("h1", t("Change seats")), me.sells(event) ? el("div.sides", places.element, side) : el("p", t("Only those who sell for this event can change its seats.")));
}

/**
 * Asks for the difference. Fees may rise with the prices: then the server names the full sum, and that is asked for.
 */
function difference(more, event, send) {
  const amount = field(t("Difference to pay"), { type: "number", name: "amount", inputmode: "decimal", min: 0, step: "any", value: more, required: true });
  const way = (value, words) => el("label.choice", el("input", { type: "radio", name: "tender", value, checked: value === "cash" }), words);
  return form(
    {
      action: t("Paid, change seats"),
      async send({ tender, amount, reference }, { elements }) {
        try {
          await send({ tender, amount: Number(amount), reference: reference || t("desk, change of seats") });
        } catch (problem) {
          const { difference, totalAmount = difference } = problem.body ?? {};
          if (totalAmount === undefined) throw problem;
          elements.amount.value = totalAmount;
          throw new api.Problem(problem.status, { detail: t("With fees the difference is {0}. Take that, and send it again.", money(totalAmount, event.currency)), field: "amount" });
        }
      },
    },
    amount,
    el("fieldset", el("legend.unseen", t("Paid by")), el("div.choices.three", way("cash", t("Cash")), way("card", t("Card")), way("invoice", t("Invoice")))),
    field(t("Receipt number"), { name: "reference", optional: true, maxlength: 255 }),
  );
}
