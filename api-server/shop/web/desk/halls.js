// The halls that events can be held in.

import * as api from "../shared/api.js";
import { el } from "../shared/dom.js";
import { number } from "../shared/format.js";
import { t } from "../shared/texts.js";

const PAGE = 50;

export default async function halls({ query }) {
  const page = Number(query.get("page") ?? 1);
  const { venues, total } = await api.get("/venues", { limit: PAGE, page });
  const row = (hall) =>
    el("a.row", { href: `#/halls/${hall.id}` }, el("span.line.apart", el("strong", hall.name), el("span.soft.small", t("Capacity {0}", number(hall.capacity)))), el("span.soft.small", [hall.address, hall.city, hall.country].filter(Boolean).join(", ")));
  return el(
    "div.stack.wide",
    el("div.line.apart", el("h1", t("Halls")), el("a.button.main", { href: "#/halls/new" }, t("New hall"))),
    venues.length === 0 ? el("section.card.stack.readable", el("p", t("No hall yet. Set up its seats or standing room once, and use it for all events there."))) : el("section.card.flush.rows", venues.map(row)),
    el("div.line", page > 1 && el("a.button", { href: `#/halls?page=${page - 1}` }, t("Back")), page * PAGE < total && el("a.button", { href: `#/halls?page=${page + 1}` }, t("More halls"))),
  );
}
