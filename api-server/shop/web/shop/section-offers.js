// The offers of a large hall as a list of its sections. Each opens its section on the map.

import { el, fill } from "../shared/dom.js";
import { number } from "../shared/format.js";
import { t } from "../shared/texts.js";

/** Number of sections that are listed until the visitor asks for all. */
const FIRST_ROWS = 6;

/** @typedef {import("../shared/section-step.js").Section} Section */

/**
 * @param {import("../shared/section-step.js").SectionMap} map
 * @param {object} hall
 * @param {{ x: number, y: number }} hall.front
 * @param {(section: Section) => { left: number, lowest: number, label: string, colour: string } | null} hall.offerOf
 * @param {(section: Section) => void} hall.open
 */
export function sectionOffers(map, { front, offerOf, open }) {
  const rows = map.outlines.map(({ section, outline }) => {
    const [swatch, left, price] = [el("span.swatch"), el("span.soft"), el("strong.number")];
    const button = el("button", { type: "button", tabindex: -1, onclick: () => open(section) }, swatch, el("strong", section.name), " ", left, " ", price);
    return { section, swatch, left, price, button, item: el("li", button), lowest: 0, distance: Math.hypot(outline.x - front.x, outline.y - front.y) };
  });
  const list = el("ul.plain", { onkeydown });
  const order = el("select.brief", { "aria-label": t("Offers by section"), onchange: sort }, el("option", { value: "price" }, t("Lowest price")), el("option", t("Nearest")));
  const more = el("button.more", { type: "button", onclick: showAll }, t("Show more"));
  let rowsMax = FIRST_ROWS;
  const shown = () => rows.filter(({ item }) => !item.hidden);

  /**
   * The list is one stop for Tab, and the arrow keys move within it.
   * @param {KeyboardEvent} event
   */
  function onkeydown(event) {
    const by = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (!by) return;
    event.preventDefault();
    const next = shown()[shown().findIndex(({ button }) => button === event.target) + by];
    if (!next) return;
    for (const row of rows) row.button.tabIndex = row === next ? 0 : -1;
    next.button.focus();
  }

  function showAll() {
    const before = shown();
    rowsMax = Infinity;
    draw();
    // The button is hidden now, and the focus would be lost with it.
    shown().find((row) => !before.includes(row))?.button.focus({ preventScroll: true });
  }

  function draw() {
    let offers = 0;
    for (const row of rows) {
      const offer = offerOf(row.section);
      if (offer) offers += 1;
      row.item.hidden = !offer || offers > rowsMax;
      if (!offer) continue;
      row.lowest = offer.lowest;
      row.swatch.style.background = offer.colour;
      row.left.textContent = t("{0} available", number(offer.left));
      row.price.textContent = offer.label;
      row.button.setAttribute("aria-pressed", String(row.section === map.section));
    }
    more.hidden = offers <= rowsMax;
    const stop = shown().find(({ button }) => button.matches(":focus")) ?? shown()[0];
    for (const row of rows) row.button.tabIndex = row === stop ? 0 : -1;
  }

  // Sales don't sort the list again, since its rows would move under a finger.
  function sort() {
    rows.sort((one, other) => (order.value === "price" ? one.lowest - other.lowest : one.distance - other.distance) || one.section.from - other.section.from);
    fill(list, rows.map(({ item }) => item));
    draw();
  }

  draw();
  sort();
  map.canvas.addEventListener("section", draw);
  return { element: el("div.by-section", el("div.line.apart", el("h2", t("Offers by section")), order), list, more), draw };
}

/**
 * Folds the prices of the categories away, since the sections show them too. Standing areas stay in view.
 * @param {HTMLElement} offers
 */
export function foldPrices(offers) {
  const categories = el("ul.plain", [...offers.querySelectorAll(".offer[data-category]")]);
  const list = offers.querySelector(":scope > ul");
  list?.after(el("details.by-category", el("summary", t("Prices by category")), categories));
  if (list?.childElementCount !== 0) return;
  list.remove();
  offers.querySelector(":scope > h2")?.remove();
}
