// Changes the seating plan of one event: in the hall editor, and then with a list of the booked seats that it affects.

import * as api from "../shared/api.js";
import { el } from "../shared/dom.js";
import { t } from "../shared/texts.js";
import { eventHead } from "./parts.js";
import { bookedSeats, drawingOfEvent } from "./plan-edits.js";
import { changeCounts, effectsOnSales, notKeptNotices, renamedSections } from "./plan-preview.js";
import { planReview } from "./plan-review.js";

/** @param {{ event: string, me: { manages(it: object): boolean } }} route */
export default async function plan({ event: id, me }) {
  const [event, now, blocked] = await Promise.all(
    ["", "/seats", "/blocked"].map((it) => api.get(`/events/${id}${it}`)),
  );
  const path = `/events/${id}/seat-map`;
  /** @type {{ id: string, status: string, section: string, row: string, seatNumber: string }[]} */
  const seats = now.seats;
  /** @type {{ removed?: boolean, seatIds: string[] }[]} */
  const blocks = blocked.seats;
  const removed = new Set(blocks.filter((it) => it.removed).flatMap((it) => it.seatIds));
  const original = drawingOfEvent(await api.get(path, { map: now.seatMapHash }), (index) =>
    removed.has(seats[index].id),
  );
  const booked = seats.filter(({ status }) => status !== "AVAILABLE" && status !== "BLOCKED");

  /** @param {import("./plan-review.js").Change} body */
  async function check(body) {
    const found = await api.put(`${path}?dryRun=true`, body);
    return {
      conflicts: found.conflicts,
      content: [renamedSections(body), changeCounts(found), ...notKeptNotices([found]), ...effectsOnSales(found)],
    };
  }

  const review = await planReview({
    name: event.venue.name,
    original,
    basedOn: now.seatMapHash,
    source: `.${id}.${now.seatMapHash}.${removed.size}`,
    about: [
      t(
        "Add, remove, move or rename seats. This changes only this date: the hall and its other events stay as they are.",
      ),
      " ",
      el("a", { href: `#/halls/${event.venue.id}/plan` }, t("Change the hall and all its coming dates")),
    ],
    isBooked: booked.length > 0 ? bookedSeats(original, booked) : undefined,
    check,
    save: (body) => api.put(path, body),
    next: `#/events/${id}`,
  });
  return el("div.stack.wide", eventHead(event, me, "plan"), review);
}
