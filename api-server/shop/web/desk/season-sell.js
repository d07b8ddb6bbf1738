// Chooses the places of a season ticket at the desk. Its order's page takes the money.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { money } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { doing } from "../shared/ui.js";
import { chooser } from "./chooser.js";
import { seasonHall } from "./season-places.js";
import { seasonHead } from "./seasons.js";

/** @param {{ season: string, me: import("./seasons.js").Staff, signal: AbortSignal }} route */
export default async function sellSeason({ season: id, me, signal }) {
  const [season, { free, hall, types }] = await Promise.all([api.get(`/seasons/${id}`), seasonHall(id, { atDesk: true })]);
  const side = el("section.card.stack.stays", { "aria-live": "polite" });
  const places = chooser({ event: free, hall, signal, types, isLive: false, changed: showChoice, pickSold: undefined });
  const hold = async () => {
    const { bookingId } = await api.post(`/seasons/${id}/desk-bookings`, places.cart());
    location.hash = `#/orders/${bookingId}`;
  };
  function showChoice() {
    const lines = places.lines().map((/** @type {{ words: string, price: number, types?: unknown }} */ { words, price, types: choice }) => el("tr", el("td", words, choice), el("td.number", money(price, free.currency))));
    fill(side, el("h2", t("New sale")), lines.length === 0 ? el("p.soft", t("Pick seats that are free on all dates.")) : [el("table.bill", el("tbody", lines)), doing(t("Reserve on all dates"), hold, "main")]);
  }
  showChoice();
  return el("div.stack.wide", seasonHead(season, me, "/sell"), el("div.sides", places.element, side));
}
