// Chooses the places of a season ticket at the desk. Its order's page takes the money.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { money } from "../shared/format.js";
import { hall as read } from "../shared/hall.js";
import { t } from "../shared/texts.js";
import { doing } from "../shared/ui.js";
import { chooser } from "./chooser.js";
import { seasonHead } from "./seasons.js";

/** @param {{ season: string, me: import("./seasons.js").Staff, signal: AbortSignal }} route */
export default async function sellSeason({ season: id, me, signal }) {
  const [season, free] = await Promise.all([api.get(`/seasons/${id}`), api.get(`/seasons/${id}/seats`, { atDesk: true })]);
  const seats = await api.get(`/events/${free.eventId}/seats`);
  const hall = read(await api.get(`/events/${free.eventId}/seat-map`, { map: seats.seatMapHash }), { ...seats, areas: free.areas });
  const available = new Set(free.availableSeatIds);
  for (const seat of hall.seats) Object.assign(seat, { price: free.prices[seat.category], state: available.has(seat.id) ? "A" : seat.state.replace("A", "S") });
  const side = el("section.card.stack.stays", { "aria-live": "polite" });
  // The dates' first ticket type has the full price.
  const [full] = free.concessions.length > 0 ? ((await api.get(`/events/${free.eventId}/prices`)).ticketTypes ?? []) : [];
  const types = full ? [{ name: full.name, prices: free.prices }, ...free.concessions] : [];
  const places = chooser({ event: free, hall, signal, types, isLive: false, changed: showChoice, pickSold: undefined });
  const hold = async () => {
    const { bookingId } = await api.post(`/seasons/${id}/desk-bookings`, places.cart());
    location.hash = `#/orders/${bookingId}`;
  };
  function showChoice() {
    const lines = places.lines().map(({ words, price, types: choice }) => el("tr", el("td", words, choice), el("td.number", money(price, free.currency))));
    fill(side, el("h2", t("New sale")), lines.length === 0 ? el("p.soft", t("Pick seats that are free on all dates.")) : [el("table.bill", el("tbody", lines)), doing(t("Reserve on all dates"), hold, "main")]);
  }
  showChoice();
  return el("div.stack.wide", seasonHead(season, me, "/sell"), el("div.sides", places.element, side));
}
