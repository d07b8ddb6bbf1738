// The guest list: free tickets, each under a name.

import * as api from "../shared/api.js";
import { el } from "../shared/dom.js";
import { count } from "../shared/format.js";
import { categories, hall as read } from "../shared/hall.js";
import { t } from "../shared/texts.js";
import { field, form, say, select } from "../shared/ui.js";
import { eventHead, placesOf, reload, ticketCount } from "./parts.js";

const PAGE = 500;

/** Returns all sold orders that cost nothing, except imported ones. */
async function guestsOf(id) {
  const found = [];
  let cursor;
  do {
    const page = await api.get(`/events/${id}/bookings`, { status: "CONFIRMED", limit: PAGE, cursor });
    found.push(...page.bookings.filter(({ totalAmount, oldOrderNumber }) => totalAmount === 0 && !oldOrderNumber));
    cursor = page.nextCursor;
  } while (cursor);
  return found;
}

/** Gives places away; `cart` is as the API takes it. */
export async function giveAway(event, cart, { name, email, reason }) {
  const buyer = { name, ...(email && { email }) };
  const held = await api.post(`/events/${event}/bookings`, { ...cart, buyer });
  return api.post(`/bookings/${held.bookingId}/confirm-direct`, { tender: "complimentary", reason: [name, reason || t("guest list")].join(", ") });
}

export default async function guests({ event: id, me }) {
  const event = await api.get(`/events/${id}`);
  const [map, seats, its] = await Promise.all([api.get(`/venues/${event.venue.id}/seat-map`), api.get(`/events/${id}/seats`), guestsOf(id)]);
  const hall = read(map, seats);
  const kinds = categories(hall).filter(({ name }) => hall.seats.some((seat) => seat.category === name));
  const where = [...kinds.map(({ name }) => [`seat ${name}`, name]), ...hall.areas.map((area) => [`area ${area.id}`, t("{0} (standing)", area.name)])];
  const add = form(
    {
      action: t("Add to the list"),
      async send({ name, email, many, where, reason }) {
        const [kind, ...rest] = where.split(" ");
        const quantity = Number(many);
        const cart = kind === "area" ? { areas: [{ areaId: rest[0], quantity }] } : { bestAvailable: { quantity, categories: [rest.join(" ")] } };
        await giveAway(id, cart, { name, email, reason });
        say(t("{0} is on the list with {1}.", name, count(quantity, "ticket")));
        reload();
      },
    },
    el("div.columns", field(t("Name"), { name: "name", required: true, maxlength: 100, autofocus: true, autocomplete: "off" }), field(t("Email"), { type: "email", name: "email", optional: true, autocomplete: "off", hint: t("The tickets are sent there.") })),
    el(
      "div.columns",
      field(t("Tickets"), { type: "number", name: "many", min: 1, max: 100, value: 1, required: true, inputmode: "numeric" }),
      field(t("Where"), { as: select({ name: "where" }, where) }),
      field(t("Note"), { name: "reason", optional: true, maxlength: 255, placeholder: t("Press") }),
    ),
  );
  const row = (booking) =>
    el(
      "a.row",
      { href: `#/orders/${booking.bookingReference}` },
      el("span.line.apart", el("strong", booking.buyer.name ?? booking.bookingReference), el("span", count(ticketCount(booking), "ticket"))),
      el("span.small.soft", placesOf(booking).map(({ words }) => words).join("; ")),
    );
  const total = its.reduce((all, booking) => all + ticketCount(booking), 0);
  return el(
    "div.stack.wide",
    eventHead(event, me, "guests"),
    el(
      "div.sides",
      el("section.stack", el("h2", its.length > 0 ? t("{0} for {1}", count(total, "ticket"), count(its.length, "guest")) : t("Nobody is on the list yet")), its.length > 0 && el("div.card.flush.rows", its.map(row))),
      el("section.card.stack", el("h2", t("New guest")), add, el("p.small.soft", t("For particular seats, choose them under "), el("a", { href: `#/events/${id}/sell` }, t("Sell")), t(" and take “Guest” instead of a payment."))),
    ),
  );
}
