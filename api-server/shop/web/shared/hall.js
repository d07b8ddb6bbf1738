// A hall as a list of places: its map, and their current states.

import { count } from "./format.js";
import { t } from "./texts.js";
import { say } from "./ui.js";

/** Names of the states, as sellers use them. */
export const STATES = { A: t("available"), R: t("reserved"), S: t("sold"), B: t("held back") };
const LETTERS = { AVAILABLE: "A", RESERVED: "R", SOLD: "S", BLOCKED: "B" };

/**
 * `map` is the answer of `GET …/seat-map`; `now` that of `GET /events/{id}/seats`, if there is an event.
 * Seats keep the order of the map, since live changes refer to them by index.
 */
export function hall(map, now) {
  const seats = [];
  map.sections.forEach((section) =>
    section.rows.forEach((row) =>
      row.seats.forEach((seat) => {
        const { id, price, status } = now?.seats[seats.length] ?? {};
        seats.push({ ...seat, id, price, state: LETTERS[status] ?? "A", index: seats.length, section: section.name, row: row.label, table: row.table });
      }),
    ),
  );
  const areas = map.areas.map((area, index) => ({ ...area, ...now?.areas[index], index, free: now?.areas[index]?.available ?? area.capacity }));
  const colours = new Map(map.categories.map((category) => [category.name, category.colour]));
  return { ...map, seats, areas, colours, hash: now?.seatMapHash };
}

export const seatName = (seat) => t("{0}, row {1}, seat {2}", seat.section, seat.row, seat.seatNumber);

/** Returns properties of a seat that a seller should know before selling it. */
export const seatKind = (seat) =>
  [seat.wheelchair && t("wheelchair space"), seat.companion && t("companion seat"), seat.restrictedView && t("restricted view")].filter(Boolean).join(", ");

/** Returns the categories that have places, with the number of places. */
export function categories(hall) {
  const places = new Map();
  const add = (name, many) => places.set(name, (places.get(name) ?? 0) + many);
  hall.seats.forEach((seat) => add(seat.category, 1));
  hall.areas.forEach((area) => add(area.category, area.capacity));
  return hall.categories.filter(({ name }) => places.has(name)).map((it) => ({ ...it, places: places.get(it.name) }));
}

/** Returns the number of places in each state. */
export function tally(hall) {
  const all = { A: 0, R: 0, S: 0, B: 0 };
  hall.seats.forEach((seat) => (all[seat.state] += 1));
  for (const { free = 0, held = 0, sold = 0, blocked = 0 } of hall.areas) {
    all.A += free;
    all.R += held;
    all.S += sold;
    all.B += blocked;
  }
  return all;
}

/**
 * Keeps the hall up to date, and calls `changed(seats)` with the seats that changed. Ends when `signal` does. An event
 * that is not public has no stream.
 */
export function follow(event, hall, changed, signal) {
  let changes = null;
  const set = (pairs) => {
    const different = pairs.filter(([at, letter]) => hall.seats[at] && hall.seats[at].state !== letter);
    different.forEach(([at, letter]) => (hall.seats[at].state = letter));
    return different.map(([at]) => hall.seats[at]);
  };
  const take = ({ data }) => {
    const { seats, areas, seatMapHash } = JSON.parse(data);
    if (seatMapHash && seatMapHash !== hall.hash) say(t("The seating plan has changed. Reload the page to see it."));
    const moved = set(typeof seats === "string" ? [...seats].map((letter, at) => [at, letter]) : seats);
    let isOther = moved.length > 0;
    for (const { id, available } of areas) {
      const area = hall.areas.find((area) => area.id === id);
      if (!area || area.free === available) continue;
      area.free = available;
      isOther = true;
    }
    if (isOther) changed(moved);
  };
  // Browsers allow few connections to one server, so a hidden page closes its own.
  const look = () => {
    changes?.close();
    changes = null;
    if (document.hidden || signal.aborted) return;
    changes = new EventSource(`/api/v1/events/${event}/seats/stream`);
    changes.addEventListener("state", take);
    changes.addEventListener("change", take);
  };
  document.addEventListener("visibilitychange", look, { signal });
  signal.addEventListener("abort", look);
  look();
}

/** Returns text such as "2 seats and 3 standing". */
export function placesWords(seats, standing) {
  return [seats > 0 && count(seats, "seat"), standing > 0 && t("{0} standing", standing)].filter(Boolean).join(t(" and ")) || t("nothing yet");
}
