// Choosing places in a hall: on its map, from a list by keyboard, and as a number of people in standing areas. Places
// that others take meanwhile are removed from the choice, with a message.

import { el, fill } from "../shared/dom.js";
import { money } from "../shared/format.js";
import { STATES, categories, follow, seatKind, seatName } from "../shared/hall.js";
import { t } from "../shared/texts.js";
import { field, say, select, stepper } from "../shared/ui.js";
import { hallMap } from "./hall-map.js";
import { key } from "./parts.js";

/** Limit of places in one booking, set by the cluster. */
export const PLACES_MAX = 100;

/** Names the colours of the map, with the price of the first ticket type. */
function categoryKey(hall, event, type) {
  // Only managers get the event's `prices`, but everybody gets those of its places.
  const priceOf = (category) => type?.prices[category] ?? (hall.seats.find((seat) => seat.category === category) ?? hall.areas.find((area) => area.category === category))?.price ?? 0;
  const item = ({ name, colour }) => {
    const dot = el("span.dot");
    dot.style.backgroundColor = colour;
    return el("li", dot, `${name} `, el("b", money(priceOf(name), event.currency)));
  };
  return el("ul.key", categories(hall).map(item));
}

/**
 * `changed()` is called whenever the choice changes. `may` has the states of seats that can be chosen: A is available. With
 * `many`, a frame can be drawn around seats; without `standing`, only seats can be chosen. `types` are ticket types,
 * the first of which is the default, unless `nextType(names)` names another for a seat that joins seats of those types.
 * `pickSold(seat)` is called for a tap on a sold seat.
 */
export function chooser({ event, hall, signal, changed, types = [], nextType = () => undefined, pickSold, may = "A", many = false, standing = true, isLive = true, most = PLACES_MAX, label = t("Choose seats") }) {
  /** Ticket type of each chosen seat, by its index in the map. */
  const chosen = new Map();
  /** Number of people, by area and ticket type. */
  const people = new Map();
  const kinds = types.length > 0 ? types : [null];
  const notice = el("p.notice.warn", { role: "alert", hidden: true });
  const fits = (seat) => may.includes(seat.state);
  const priceOf = (place, type) => type?.prices[place.category] ?? place.price;
  let isOn = true;

  const tell = () => {
    map.choose(chosen.keys());
    list.draw();
    changed();
  };
  const toggle = (seat) => {
    notice.hidden = true;
    if (!isOn) return;
    if (chosen.delete(seat.index)) return tell();
    if (pickSold && seat.state === "S") return pickSold(seat);
    if (!fits(seat)) return say(t("{0} is {1}.", seatName(seat), STATES[seat.state]));
    if (chosen.size >= most) return say(t("One order has up to {0} tickets.", most));
    const name = nextType([...chosen.values()].map((type) => type?.name));
    chosen.set(seat.index, types.find((type) => type.name === name) ?? kinds[0]);
    tell();
  };
  const frame = (seats) => {
    const free = seats.filter(fits);
    const isAll = free.length > 0 && free.every((seat) => chosen.has(seat.index));
    free.forEach((seat) => (isAll ? chosen.delete(seat.index) : chosen.size < most && chosen.set(seat.index, kinds[0])));
    tell();
  };
  const focusArea = (area) => areas.querySelector(`[data-area="${area.index}"]`)?.focus();
  const map = hallMap(hall, { label, pick: toggle, pickArea: focusArea, pickMany: many ? frame : undefined });
  const list = seatList(hall, { chosen, fits: (seat) => fits(seat) || (pickSold && seat.state === "S"), toggle });

  const areaField = (area, type) => {
    const name = `${area.index} ${type?.name ?? ""}`;
    const it = stepper([area.name, type?.name].filter(Boolean).join(", "), {
      max: Math.min(area.free, most), value: people.get(name)?.quantity ?? 0, "data-area": area.index, hint: t("{0} · {1} available", money(priceOf(area, type), event.currency), area.free),
    });
    it.querySelector("input").addEventListener("input", ({ target }) => {
      const quantity = Math.min(Math.max(Math.trunc(Number(target.value)), 0), Number(target.max));
      if (quantity > 0) people.set(name, { area, type, quantity });
      else people.delete(name);
      changed();
    });
    return it;
  };
  const areas = el("div.standing");
  const showAreas = () => fill(areas, hall.areas.flatMap((area) => kinds.map((type) => areaField(area, type))));
  if (standing) showAreas();

  if (isLive && event.status !== "DRAFT") {
    follow(event.id, hall, (seats) => {
      const lost = isOn ? seats.filter((seat) => chosen.has(seat.index) && !fits(seat)) : [];
      lost.forEach((seat) => chosen.delete(seat.index));
      if (lost.length > 0) {
        notice.textContent = t("Just taken: {0}. Please choose again.", lost.map(seatName).join("; "));
        notice.hidden = false;
        tell();
      }
      map.draw();
      list.draw();
      if (standing && !areas.contains(document.activeElement)) showAreas();
    }, signal);
  }
  const framing = el("input", { type: "checkbox", onchange: ({ target }) => map.framing(target.checked) });
  const seats = () => [...chosen.keys()].map((index) => hall.seats[index]);
  return {
    element: el(
      "div.stack.tight",
      notice,
      standing && hall.areas.length > 0 && areas,
      el("div.line.apart", categoryKey(hall, event, kinds[0]), key()),
      map.element,
      many && el("label.check.small", framing, t("Draw a frame around seats")),
      hall.seats.length > 0 && el("details", el("summary", t("Choose from a list")), list.element),
    ),
    seats,
    /**
     * Returns the choice line by line: text, price and number of places, with functions that undo it or change its
     * type.
     */
    lines() {
      const asOther = (seat, type) =>
        types.length > 1 &&
        select({ "aria-label": t("Ticket type of {0}", seatName(seat)), onchange: ({ target }) => {
          chosen.set(seat.index, types.find(({ name }) => name === target.value));
          changed();
        } }, types.map(({ name }) => [name, name]), type.name);
      return [
        ...[...chosen].map(([index, type]) => {
          const seat = hall.seats[index];
          return { words: seatName(seat), category: seat.category, type: type?.name, places: 1, price: priceOf(seat, type), remove: () => toggle(seat), types: asOther(seat, type) };
        }),
        ...[...people].map(([name, { area, type, quantity }]) => ({
          words: `${[area.name, type?.name].filter(Boolean).join(", ")} × ${quantity}`,
          places: quantity,
          category: area.category,
          type: type?.name,
          price: priceOf(area, type) * quantity,
          remove() {
            people.delete(name);
            showAreas();
            changed();
          },
        })),
      ];
    },
    /** Returns the choice as the API takes it. */
    cart() {
      const wanted = new Map();
      for (const { area, type, quantity } of people.values()) {
        const it = wanted.get(area.id) ?? { areaId: area.id, quantity: 0, ticketTypes: [] };
        it.quantity += quantity;
        if (type) it.ticketTypes.push(...Array(quantity).fill(type.name));
        else delete it.ticketTypes;
        wanted.set(area.id, it);
      }
      return {
        ...(chosen.size > 0 && { seatIds: seats().map(({ id }) => id) }),
        ...(chosen.size > 0 && types.length > 0 && { ticketTypes: [...chosen.values()].map(({ name }) => name) }),
        ...(wanted.size > 0 && { areas: [...wanted.values()] }),
      };
    },
    clear() {
      chosen.clear();
      people.clear();
      if (standing) showAreas();
      tell();
    },
    /** While off, the map only shows what is chosen. */
    turn(on) {
      isOn = on;
      areas.hidden = !on;
    },
    /** Removes places from the choice that others have taken. */
    lose(ids) {
      const lost = seats().filter((seat) => ids.includes(seat.id));
      lost.forEach((seat) => chosen.delete(seat.index));
      if (lost.length > 0) tell();
    },
    /** Marks the seats with these ids, which the server chose. */
    show(ids) {
      chosen.clear();
      hall.seats.filter((seat) => ids.includes(seat.id)).forEach((seat) => chosen.set(seat.index, kinds[0]));
      tell();
    },
  };
}

/** The same seats by section and row: any of them is a few keys away, with all that the map shows about it. */
function seatList(hall, { chosen, fits, toggle }) {
  const sections = [...new Set(hall.seats.map((seat) => seat.section))];
  const section = select({ onchange: () => showRows() }, sections.map((name) => [name, name]));
  const row = select({ onchange: () => draw() }, []);
  const seats = el("div.seat-list", { role: "group", "aria-label": t("Seats of this row") });
  const rowsOf = () => [...new Set(hall.seats.filter((seat) => seat.section === section.value).map((seat) => seat.row))];
  const showRows = () => {
    fill(row, rowsOf().map((name) => el("option", { value: name }, name)));
    draw();
  };
  function draw() {
    const its = hall.seats.filter((seat) => seat.section === section.value && seat.row === row.value);
    // Buttons are kept, so that the focus is not lost.
    if (seats.dataset.row !== `${section.value}\n${row.value}`) {
      seats.dataset.row = `${section.value}\n${row.value}`;
      fill(seats, its.map((seat) => el("button", { type: "button", onclick: () => toggle(seat) }, seat.seatNumber)));
    }
    its.forEach((seat, at) => {
      const button = seats.children[at];
      const isChosen = chosen.has(seat.index);
      const words = [t("Seat {0}", seat.seatNumber), seatKind(seat), seat.category, isChosen ? t("chosen") : STATES[seat.state]];
      button.setAttribute("aria-label", words.filter(Boolean).join(", "));
      button.setAttribute("aria-pressed", String(isChosen));
      button.disabled = !isChosen && !fits(seat);
      button.classList.toggle("sold", seat.state === "S");
    });
  }
  showRows();
  return { element: el("div.stack", el("div.columns", field(t("Section"), { as: section }), field(t("Row"), { as: row })), seats), draw };
}
