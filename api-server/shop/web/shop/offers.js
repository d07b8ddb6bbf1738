// The parts that are arranged by price: the legend of the map, the offers beside it, and standing places.

import { el } from "../shared/dom.js";
import { count, number } from "../shared/format.js";
import { RESTRICTED_VIEW, WHEELCHAIR } from "../shared/places.js";
import { t } from "../shared/texts.js";

/** Buttons that each show only the seats of one price, or the wheelchair spaces. `filtered` gets the choice, or null. */
export function legend({ hall, prices, labels, colourOf, filtered }) {
  const has = (mark) => hall.marks.some((marks) => marks & mark);
  const buttons = [];
  const button = (filter, label, ...content) => {
    const onclick = () => {
      const isOn = it.getAttribute("aria-pressed") === "false";
      for (const other of buttons) other.setAttribute("aria-pressed", String(other === it && isOn));
      filtered(isOn ? filter : null);
    };
    const it = el("button", { type: "button", "aria-pressed": "false", "aria-label": label, title: label, onclick }, content);
    buttons.push(it);
    return it;
  };
  const swatches = [...new Set(hall.category)].sort((one, other) => prices[other] - prices[one]).map((category) => [category, el("span.swatch")]);
  const recolour = () => swatches.forEach(([category, swatch]) => (swatch.style.background = colourOf(category)));
  recolour();
  const element = el(
    "div.legend",
    { role: "group", "aria-label": t("Show one price") },
    swatches.map(([category, swatch]) => button(category, `${hall.categories[category][0]} ${labels[category]}`, swatch, labels[category])),
    has(WHEELCHAIR) && button("wheelchair", t("Wheelchair spaces"), el("span.swatch.square"), el("span.words", t("Wheelchair spaces"))),
    has(RESTRICTED_VIEW) && el("span", el("u", { "aria-hidden": "true" }, "12"), t("Restricted view")),
    el("span", el("span.swatch.gone"), t("Taken")),
  );
  return { element, recolour };
}

/** Adds the best `wanted()` seats of each category to its price. `find(category)` returns them, and `take` chooses them. */
export function offers(picker, { hall, chosen, colourOf, take, wanted, find }) {
  const all = [...picker.querySelectorAll(".offer[data-category]")].map((row) => {
    const offer = { row, category: Number(row.dataset.category), seats: null, foundFor: 0, note: el("span.soft") };
    offer.button = el("button.pick", { type: "button", onclick: () => take(offer.seats) });
    if (take) row.querySelector(".left")?.remove();
    if (take) row.querySelector(".number").after(offer.button, offer.note);
    return offer;
  });
  const recolour = () => all.forEach(({ row, category }) => (row.querySelector(".swatch").style.color = colourOf(category)));
  recolour();
  return {
    recolour,
    /** Forgets the offers that a change of these seats may have spoilt or made possible. Searching is too slow for each change. */
    changed(seats, free) {
      const freed = new Set(seats.filter((seat) => free[seat]).map((seat) => hall.category[seat]));
      for (const offer of all) if (offer.seats ? offer.seats.some((seat) => !free[seat]) : freed.has(offer.category)) offer.foundFor = 0;
    },
    draw() {
      for (const offer of take ? all : []) {
        if (offer.foundFor !== wanted()) {
          Object.assign(offer, { seats: find(offer.category), foundFor: wanted() });
          offer.button.hidden = !offer.seats;
          offer.button.textContent = offer.seats ? hall.words(...offer.seats) : "";
          offer.note.hidden = Boolean(offer.seats);
          offer.note.textContent = wanted() === 1 ? t("None available") : t("No {0} together", count(wanted(), "seat"));
        }
        const isChosen = offer.seats?.length === chosen.size && offer.seats.every((seat) => chosen.has(seat));
        offer.button.setAttribute("aria-pressed", String(isChosen));
      }
    },
  };
}

/** Adds buttons to the fields of standing areas, and keeps their limits current. `excess()` counts places over the limit. */
export function standing(picker, { hall, isFull, excess, changed }) {
  const inputs = [...picker.querySelectorAll("input[data-area]")];
  const quantityOf = (input) => Math.min(Math.max(Math.trunc(Number(input.value)) || 0, 0), Number(input.max));
  const add = (input, by) => {
    if (by > 0 && isFull()) return;
    input.value = quantityOf(input) + by;
    input.value = quantityOf(input);
    changed();
  };
  for (const input of inputs) {
    const [name] = hall.areas[input.dataset.area];
    input.before(el("button", { type: "button", "aria-label": t("{0}: one fewer", name), onclick: () => add(input, -1) }, "−"));
    input.after(el("button", { type: "button", "aria-label": t("{0}: one more", name), onclick: () => add(input, 1) }, "+"));
    input.addEventListener("input", () => {
      if (excess() > 0 && isFull()) input.value = quantityOf(input) - excess();
      changed();
    });
    // The field must not keep showing a number that doesn't count.
    input.addEventListener("change", () => (input.value = quantityOf(input)));
  }
  return {
    add: (area) => inputs.filter((input) => Number(input.dataset.area) === area).forEach((input) => add(input, 1)),
    chosen: () => inputs.map((input) => ({ area: Number(input.dataset.area), quantity: quantityOf(input) })).filter(({ quantity }) => quantity > 0),
    /** Sets the number of places in an area, as far as they are available. Returns the number that it has set. */
    set(area, quantity) {
      const input = inputs.find((input) => Number(input.dataset.area) === area);
      input.value = quantity;
      input.value = quantityOf(input);
      return quantityOf(input);
    },
    /** Takes the areas of a live change. Returns the chosen places that have gone, as `area` and `quantity`. */
    changed(areas) {
      const gone = [];
      for (const { id, available } of areas) {
        const input = inputs.find(({ name }) => name === id);
        if (!input) continue;
        const left = available + Number(input.dataset.own);
        input.max = Math.min(left, Number(input.dataset.most));
        input.closest(".offer").querySelector(".left").textContent = left > 0 ? t("{0} available", number(left)) : t("Unavailable");
        if (Number(input.value) <= left) continue;
        gone.push({ area: Number(input.dataset.area), quantity: Number(input.value) - left });
        input.value = left;
      }
      return gone;
    },
  };
}
