// The seats as a list, for keyboards and screen readers: one tab stop, and arrow keys that move from seat to seat as
// they lie in the hall. A large hall is listed one section at a time.

import { el, fill } from "../shared/dom.js";
import { inkOn } from "../shared/seat-map.js";
import { t } from "../shared/texts.js";

/** Rows that Page Up and Page Down move by. */
const PAGE_ROWS = 5;
/** Largest number of seats that are listed without a choice of section. */
const LISTED_MAX = 600;

/** Returns, for each key, a function from a seat to the next. `all` has the seats of each row. */
function waysIn(hall, all, isFree) {
  /** Returns the free seat of a row that is nearest to another seat. */
  const nearest = (row, seat) => {
    const free = row.filter(isFree);
    const byDistance = (best, one) => (hall.apart(one, seat) < hall.apart(best, seat) ? one : best);
    return free.length > 0 ? free.reduce(byDistance) : undefined;
  };
  const rowsAway = (seat, by) => {
    const at = all.findIndex((row) => row.includes(seat));
    const step = Math.sign(by);
    for (let next = Math.min(Math.max(at + by, 0), all.length - 1); next !== at && all[next]; next += step) {
      const found = nearest(all[next], seat);
      if (found !== undefined) return found;
    }
    return undefined;
  };
  const beside = (seat, by) => {
    const row = all.find((row) => row.includes(seat));
    for (let next = row.indexOf(seat) + by; row[next] !== undefined; next += by) if (isFree(row[next])) return row[next];
    return undefined;
  };
  return {
    ArrowLeft: (seat) => beside(seat, -1),
    ArrowRight: (seat) => beside(seat, 1),
    ArrowUp: (seat) => rowsAway(seat, -1),
    ArrowDown: (seat) => rowsAway(seat, 1),
    PageUp: (seat) => rowsAway(seat, -PAGE_ROWS),
    PageDown: (seat) => rowsAway(seat, PAGE_ROWS),
    Home: (seat) => all.find((row) => row.includes(seat)).find(isFree),
    End: (seat) => all.find((row) => row.includes(seat)).findLast(isFree),
  };
}

/** `toggle(seat)` is false if nothing can be chosen. `section` names the section to begin with. */
export function seatList({ hall, free, chosen, colourOf, seatWords, sectionWords, toggle, section, focused }) {
  const seats = el("div.seat-rows");
  const hasChoice = hall.count > LISTED_MAX && hall.sections.length > 1;
  const choice = el("select", { onchange: build });
  const element = el("details.list", { ontoggle: build }, el("summary", t("Choose from a list")), hasChoice && el("label", t("Section"), choice), seats);
  const boxes = new Map();
  let ways = {};
  let current = null;

  function check(seat) {
    const box = el("input", { type: "checkbox", tabindex: -1, "aria-label": seatWords(seat), "data-place": seat, onchange: () => toggle(seat), onfocus: () => focused(seat) });
    const label = el("label.seat", { title: seatWords(seat) }, box, el("span", hall.numbers[seat]));
    label.style.setProperty("--c", colourOf(hall.category[seat]));
    label.style.setProperty("--c-ink", inkOn(colourOf(hall.category[seat])));
    boxes.set(seat, box);
    return label;
  }

  function build() {
    if (!element.open) return;
    if (hasChoice && choice.length === 0) fill(choice, hall.sections.map((it) => el("option", { selected: it.name === section }, sectionWords(it))));
    const { from, to } = hasChoice ? hall.sections[choice.selectedIndex] : { from: 0, to: hall.count };
    const rows = hall.rows.filter((row) => row.from >= from && row.to <= to && row.to > row.from);
    const all = rows.map((row) => Array.from({ length: row.to - row.from }, (_, place) => row.from + place));
    boxes.clear();
    current = null;
    fill(seats, rows.map((row, at) => el("fieldset", el("legend", t("{0}, row {1}", row.section, row.label)), all[at].map(check))));
    ways = waysIn(hall, all, (seat) => free[seat] === 1);
    draw();
  }

  function stopAt(box) {
    if (current) current.tabIndex = -1;
    current = box;
    if (current) current.tabIndex = 0;
  }

  function draw() {
    for (const [seat, box] of boxes) {
      Object.assign(box, { checked: chosen.has(seat), disabled: !toggle || !free[seat] });
      box.parentElement.classList.toggle("gone", !free[seat]);
    }
    // Another buyer may take the seat that is the tab stop.
    const open = [...boxes.values()].filter((box) => !box.disabled);
    if (!current || current.disabled) stopAt(open.find((box) => box.checked) ?? open[0]);
  }

  seats.addEventListener("keydown", (event) => {
    const way = ways[event.key];
    if (!way) return;
    event.preventDefault();
    const next = boxes.get(way(Number(event.target.dataset.place)));
    if (!next) return;
    stopAt(next);
    next.focus();
  });
  return { element, draw, recolour: build };
}
