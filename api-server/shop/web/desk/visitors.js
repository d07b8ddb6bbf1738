// The page lists the admitted visitors of an event, and those who have not come yet.

import * as api from "../shared/api.js";
import { el } from "../shared/dom.js";
import { when } from "../shared/format.js";
import { seatName } from "../shared/hall.js";
import { t } from "../shared/texts.js";
import { badge, doing } from "../shared/ui.js";
import { eventHead } from "./parts.js";

/** The list is read until it has this many more lines. */
const LINES = 100;

export default async function visitors({ event: id, me, query, signal }) {
  const event = await api.get(`/events/${id}`);
  const isMissing = query.has("missing");
  const fits = ({ came, status }) => (isMissing ? !came && status === "VALID" : came);
  const body = el("tbody");
  const row = ({ name, bookingReference, seat, ticketType, redeemedAt, door, inside, came }) =>
    el(
      "tr",
      el("th", { scope: "row" }, el("a", { href: `#/orders/${bookingReference}` }, name || bookingReference)),
      el("td", [seat.row ? seatName(seat) : seat.section, ticketType].filter(Boolean).join(" · ")),
      came && el("td", el("span.line", inside ? badge(t("Inside"), "good") : badge(t("Has left")), redeemedAt && el("span.small.soft", [when(redeemedAt, event.timeZone), door].filter(Boolean).join(" · ")))),
    );
  let cursor;
  async function read() {
    const goal = body.children.length + LINES;
    do {
      const page = await api.get(`/events/${id}/door-list`, { cursor });
      body.append(...page.tickets.filter(fits).map(row));
      cursor = page.nextCursor;
    } while (cursor && body.children.length < goal && !signal.aborted);
    more.hidden = !cursor;
  }
  const more = doing(t("Show more"), read);
  await read();
  const choice = (words, missing) => el("a", { href: `#/events/${id}/visitors${missing ? "?missing" : ""}`, "aria-current": missing === isMissing && "page" }, words);
  const head = el("thead", el("tr", el("th", t("Name")), el("th", t("Ticket")), !isMissing && el("th", t("At the door"))));
  return el(
    "div.stack.wide",
    eventHead(event, me, ""),
    el(
      "section.card.stack",
      el("h2", t("Who came")),
      el("nav.tabs.inner", { "aria-label": t("Who came") }, choice(t("Came"), false), choice(t("Not here yet"), true)),
      body.children.length > 0 ? el("table.cards", head, body) : el("p.soft", t("Nobody.")),
      el("div", more),
    ),
  );
}
