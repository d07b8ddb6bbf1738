// Chooses the places of a season ticket at the desk. Its order's page takes the money.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { count, money, sum } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { doing } from "../shared/ui.js";
import { bestSeats } from "./best-seats.js";
import { chooser } from "./chooser.js";
import { seasonHall } from "./season-places.js";
import { seasonHead } from "./seasons.js";
import { best } from "./sell.js";

/** @typedef {{ words: string, price: number, places: number, remove: () => void, types?: unknown }} Line */

/** @param {{ season: string, me: import("./seasons.js").Staff, signal: AbortSignal }} route */
export default async function sellSeason({ season: id, me, signal }) {
  const [season, { free, hall, types }] = await Promise.all([api.get(`/seasons/${id}`), seasonHall(id, { atDesk: true })]);
  const side = el("section.card.stack.stays", { "aria-live": "polite" });
  const ready = el("div.ready");
  const places = chooser({ event: free, hall, signal, types, isLive: false, changed: showChoice, pickSold: undefined });

  /** @param {object} cart */
  async function hold(cart) {
    const { bookingId } = await api.post(`/seasons/${id}/desk-bookings`, cart);
    location.hash = `#/orders/${bookingId}`;
  }

  /** @param {{ bestAvailable: { quantity: number, categories: string[], ticketTypes?: string[] } }} wanted */
  async function holdBest({ bestAvailable }) {
    // Others may have bought seats since this page was opened.
    const seats = bestSeats((await seasonHall(id, { atDesk: true })).hall, bestAvailable);
    if (seats.length === 0) throw new api.Problem(409, { detail: t("No row has that many seats side by side on all dates. Pick them on the map.") });
    await hold({ seatIds: seats.map((seat) => seat.id), ticketTypes: bestAvailable.ticketTypes });
  }
  const bestForm = best(free, hall, types, holdBest, undefined);

  /** @param {Line} line */
  const row = ({ words, price, remove, types: choice }) =>
    el("tr", el("td", words, choice), el("td.number", money(price, free.currency)), el("td.number", el("button.text", { type: "button", "aria-label": t("Remove {0}", words), onclick: remove }, t("Remove"))));

  function showChoice() {
    /** @type {Line[]} */
    const lines = places.lines();
    if (lines.length === 0) {
      const toForm = () => {
        side.scrollIntoView({ block: "center" });
        side.querySelector("[type=submit]").focus({ preventScroll: true });
      };
      fill(side, el("h2", t("New sale")), el("p.soft", t("Pick seats that are free on all dates.")), bestForm);
      fill(ready, el("span.small.soft", t("Pick seats on the map")), bestForm && el("button", { type: "button", onclick: toForm }, t("Best seats")));
      return;
    }

    const total = money(sum(lines.map(({ price }) => price), free.currency), free.currency);
    const many = lines.reduce((all, line) => all + line.places, 0);
    const reserve = () => doing(t("Reserve on all dates"), () => hold(places.cart()), "main");
    fill(side, el("h2", t("New sale")), el("table.bill", el("tbody", lines.map(row))), el("div.total", el("span", t("Total")), el("span.number", total)), reserve());
    fill(ready, el("span", el("strong.number", total), el("br"), el("span.small.soft.nowrap", count(many, "ticket"))), reserve());
  }

  showChoice();
  return el("div.stack.wide", seasonHead(season, me, "/sell"), el("div.sides.season-sale", el("div.stack", places.element, ready), side));
}
