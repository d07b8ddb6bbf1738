// The history of a seat: who has had it, and who came in with its ticket.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { money, when } from "../shared/format.js";
import { hall as read, seatName } from "../shared/hall.js";
import { t } from "../shared/texts.js";
import { badge, doing, field, select } from "../shared/ui.js";
import { hallMap } from "./hall-map.js";
import { eventHead, key } from "./parts.js";
import { personName } from "./who.js";

/** @typedef {{ id: string, index: number, section: string, row: string, seatNumber: string }} Seat */
/** @typedef {{ name?: string, email?: string }} Person */
/** @typedef {{ door: string, enteredAt: string, leftAt?: string }} Scan */
/** @typedef {{ bookingId: string, bookingReference: string, outcome: string, createdAt: string, endedAt?: string, price: number, currency: string, buyer?: Person, holder?: Person, scans: Scan[] }} Entry */

/** @type {Record<string, [string, string?]>} */
const OUTCOMES = {
  HELD: [t("Not paid yet"), "warn"],
  SOLD: [t("Sold"), "good"],
  EXPIRED: [t("Expired")],
  RELEASED: [t("Released")],
  REFUNDED: [t("Refunded"), "danger"],
  MOVED: [t("Moved")],
  GIVEN_UP: [t("Exchanged or given up")],
};

/** @param {Person} person */
const nameOf = (person) => person.name || personName(person) || t("Unknown");

/**
 * @param {Entry} it
 * @param {string} zone
 */
function entry(it, zone) {
  const facts = [
    t("Ordered on {0}", when(it.createdAt, zone)),
    it.holder && t("Sent on to {0}", nameOf(it.holder)),
    ...it.scans.flatMap(({ door, enteredAt, leftAt }) => [t("Admitted at {0} on {1}", door, when(enteredAt, zone)), leftAt && t("Left on {0}", when(leftAt, zone))]),
    it.endedAt && t("Available again on {0}", when(it.endedAt, zone)),
  ];
  return el(
    "li.stack.tight",
    el("div.line.apart", el("a", { href: `#/orders/${it.bookingId}` }, it.bookingReference), badge(...(OUTCOMES[it.outcome] ?? [it.outcome]))),
    el("p", [it.buyer && nameOf(it.buyer), money(it.price, it.currency)].filter(Boolean).join(" · ")),
    el("ul.plain.small.soft", facts.filter(Boolean).map((fact) => el("li", fact))),
  );
}

/** @param {{ event: string, me: object, query: URLSearchParams }} route */
export default async function seatHistory({ event: id, me, query }) {
  const [event, seats] = await Promise.all([api.get(`/events/${id}`), api.get(`/events/${id}/seats`)]);
  /** @type {{ seats: Seat[] }} */
  const hall = read(await api.get(`/events/${id}/seat-map`, { map: seats.seatMapHash }), seats);
  const map = hallMap(hall, { label: t("Seat map of {0}", event.name), pick: show });
  const [lists, result] = [el("div.columns.thirds"), el("div.stack", { "aria-live": "polite" })];

  /**
   * A list of the values that `part` has `among` some seats, for those who can't use the map.
   * @param {string} label
   * @param {"section" | "row" | "seatNumber"} part
   * @param {Seat[]} among
   * @param {Seat} seat
   */
  function list(label, part, among, seat) {
    /** @param {{ target: HTMLSelectElement }} event */
    const onchange = ({ target }) => {
      show(among.find((it) => it[part] === target.value) ?? seat);
      lists.querySelector(`[name=${part}]`).focus();
    };
    return field(label, { as: select({ name: part, onchange }, [...new Set(among.map((it) => it[part]))].map((it) => [it, it]), seat[part]) });
  }

  /** @param {Seat} seat */
  function show(seat) {
    map.choose([seat.index]);
    const section = hall.seats.filter((it) => it.section === seat.section);
    fill(lists, list(t("Section"), "section", hall.seats, seat), list(t("Row"), "row", section, seat), list(t("Seat"), "seatNumber", section.filter((it) => it.row === seat.row), seat));
    const [entries, foot] = [el("ol.plain.stack"), el("div", el("p.waits", t("Loading")))];
    /** @param {string} [cursor] */
    const load = async (cursor) => {
      /** @type {{ entries: Entry[], nextCursor?: string }} */
      const page = await api.get(`/events/${id}/seats/${seat.id}/history`, cursor && { cursor });
      entries.append(...page.entries.map((it) => entry(it, event.timeZone)));
      fill(foot, page.nextCursor ? doing(t("Show more"), () => load(page.nextCursor)) : entries.children.length === 0 && el("p.soft", t("Nobody has booked this seat.")));
    };
    fill(result, el("h3", seatName(seat)), entries, foot);
    // The way back from an order leads to the same seat.
    if (result.isConnected) history.replaceState(null, "", `#/events/${id}/history?seat=${seat.id}`);
    load().catch((problem) => fill(foot, el("p.notice.danger", problem.message)));
  }

  if (hall.seats.length > 0) show(hall.seats.find((it) => it.id === query.get("seat")) ?? hall.seats[0]);
  const limits = el("p.small.soft", t("Unpaid reservations are forgotten after a day. Exchanges and sent tickets are shown without their time."));
  return el("div.stack.wide", eventHead(event, me, "orders"), el("div.sides", el("div.stack", map.element, key()), el("section.card.stack", el("h2", t("History of a seat")), lists, result, limits)));
}
