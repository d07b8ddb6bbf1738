// Choosing seats: keeps the map, the list under it and the summary of the choice in step.
//
// The form with its list is submitted. In a big hall the list has only one section: chosen seats of others go into a
// field of their own.

import { el, fill } from "../shared/dom.js";
import { count, decimals, money as written, price } from "../shared/format.js";
import { follow, sight } from "../shared/gestures.js";
import { SeatMap, inkOn, lit } from "../shared/seat-map.js";
import { t } from "../shared/texts.js";
import { load } from "./hall.js";
import { walkable } from "./list.js";

const place = document.getElementById("map");
const form = place.closest("form");
const { currency, live, stage } = place.dataset;
const prices = place.dataset.prices.split(" ").map((price) => Number(price) / 10 ** decimals(currency));
const canChoose = Boolean(form);

/** Largest number of seats that are offered side by side. */
const TOGETHER_MAX = 20;

/** Seats of this visitor, in the order in which they were chosen. */
const chosen = new Set(place.dataset.chosen.split(".").filter(Boolean).map(Number));
const boxes = new Map([...document.querySelectorAll("[data-place]")].map((box) => [Number(box.dataset.place), box]));
const areas = [...document.querySelectorAll("[data-area]")];

let hall = null;
let map = null;
let free = null;
let wanted = 2;
let category = null;
/** First seats of the groups that were offered already. */
const offered = new Set();

const money = (amount) => written(amount, currency);
const isFree = (seat) => free[seat] === 1 && !chosen.has(seat) && (category === null || hall.category[seat] === category);
const priceOf = (seat) => prices[hall.category[seat]] ?? 0;

// The choice.

const others = el("input", { type: "hidden", name: "seats" });
const basket = el("ul.plain.basket", { "aria-label": t("Chosen seats") });
const word = el("p.word", { role: "status" });
const output = document.getElementById("chosen");
const hint = canChoose && el("p.hint", t("Pick your seats here"));

function choose(seat, isChosen) {
  if (isChosen) chosen.add(seat);
  else chosen.delete(seat);
  map.draw();
}

function tell() {
  if (!canChoose) return;
  for (const [seat, box] of boxes) box.checked = chosen.has(seat);
  others.value = [...chosen].filter((seat) => !boxes.has(seat)).join(".");
  const standing = areas.filter((area) => Number(area.value) > 0);
  const people = standing.reduce((sum, area) => sum + Number(area.value), chosen.size);
  const seated = [...chosen].reduce((sum, seat) => sum + priceOf(seat), 0);
  const total = standing.reduce((sum, area) => sum + (area.value * area.dataset.price) / 10 ** decimals(currency), seated);
  const fees = document.getElementById("fees") ? t(" plus fees") : "";
  // On a phone the map needs the room, and an empty choice can't be submitted.
  output.closest(".bar").classList.toggle("empty", people === 0);
  hint.hidden = people > 0;
  best.classList.toggle("main", people === 0);
  fill(output, people === 0 ? t("Choose seats on the map, or take the best.") : [el("strong", money(total)), fees, el("span.dot", " · "), el("span.count", count(people, "ticket"))]);
  fill(basket, [...chosen].map(line));
  keepForSignIn(standing);
}

function line(seat) {
  const marks = hall.marksOf(seat);
  const remove = () => {
    choose(seat, false);
    tell();
  };
  return el(
    "li",
    el("span", hall.words(seat), marks.length > 0 && el("strong", ` (${marks.join(", ")})`)),
    el("span.amount", money(priceOf(seat))),
    el("button.plain", { type: "button", "aria-label": t("Remove {0}", hall.words(seat)), onclick: remove }, "×"),
  );
}

/** Adds the choice to the sign-in links at the top, so that it is restored after signing in. */
function keepForSignIn(standing) {
  const choice = { seats: [...chosen].join("."), areas: standing.map((area) => `${area.dataset.area}x${area.value}`).join(".") };
  for (const link of document.querySelectorAll("nav a[href*='next=%2Fevents']")) {
    const there = new URL(link.href);
    const next = new URL(there.searchParams.get("next"), location.origin);
    for (const [name, value] of Object.entries(choice)) {
      if (value) next.searchParams.set(name, value);
      else next.searchParams.delete(name);
    }
    there.searchParams.set("next", next.pathname + next.search);
    link.href = there;
  }
}

// Seats together.

const middle = (seats) => {
  const sum = (of) => seats.reduce((sum, seat) => sum + of[seat], 0) / seats.length;
  return { x: sum(hall.x), y: sum(hall.y) };
};

/** Returns the position of the best seats: at the stage, or in the middle of a hall without one. */
const front = () => {
  const { focus, box } = hall;
  return focus ? { x: focus[0], y: focus[1] } : { x: (box.left + box.right) / 2, y: box.top };
};

function offerBest() {
  chosen.clear();
  let seats = hall.together(wanted, isFree, front(), { skip: offered });
  if (!seats && offered.size > 0) {
    offered.clear();
    seats = hall.together(wanted, isFree, front());
  }
  if (seats) {
    offered.add(seats[0]);
    seats.forEach((seat) => choose(seat, true));
    map.showSeats(seats);
    best.textContent = t("Other seats");
    say("");
  } else {
    say(t("There are no {0} free seats side by side{1}. Try fewer, or choose them one by one.", wanted, category === null ? "" : t(" at this price")));
  }
  tell();
}

const say = (...text) => fill(word, ...text);

function tapped(at) {
  const seat = map.seatAt(at);
  if (seat < 0) {
    const standing = areas[map.areaAt(at.x, at.y)];
    if (standing) standing.focus();
    else map.approach(at.x, at.y);
    return;
  }
  if (!canChoose) return;
  if (chosen.has(seat)) choose(seat, false);
  else {
    // The first tap chooses all requested seats, if there are enough free ones side by side.
    const middle = { x: hall.x[seat], y: hall.y[seat] };
    const group = chosen.size === 0 && wanted > 1 ? hall.together(wanted, isFree, middle, { seat }) : null;
    (group ?? [seat]).forEach((one) => choose(one, true));
    say(group ? "" : chosen.size < wanted && wanted > 1 ? t("Choose {0} more.", wanted - chosen.size) : "");
  }
  tell();
}

/** Removes chosen seats that somebody else took, and offers free ones instead. */
function lose(seats) {
  if (seats.length === 0) return;
  seats.forEach((seat) => choose(seat, false));
  const instead = hall.together(seats.length, isFree, middle(seats));
  const take = () => {
    instead.forEach((seat) => choose(seat, true));
    map.showSeats([...chosen]);
    say("");
    tell();
  };
  const price = () => money(instead.reduce((sum, seat) => sum + priceOf(seat), 0));
  say(
    t("Somebody was quicker: {0}. ", seats.map((seat) => hall.words(seat)).join("; ")),
    instead ? el("button", { type: "button", onclick: take }, t("Take {0} · {1}", hall.words(...instead), price())) : t("Choose others on the map."),
  );
}

// Live changes of seats.

function show(seat, letter) {
  const isNow = letter === "A" ? 1 : 0;
  const box = boxes.get(seat);
  if (box) {
    box.parentElement.dataset.status = { A: "AVAILABLE", R: "RESERVED", S: "SOLD", B: "BLOCKED" }[letter];
    box.disabled = !canChoose || !isNow;
  }
  if (free[seat] === isNow) return false;
  free[seat] = isNow;
  map.changed(seat);
  return !isNow && chosen.has(seat);
}

function watch() {
  let changes = null;
  const take = (all) => {
    lose(all.filter(([seat, letter]) => show(seat, letter)).map(([seat]) => seat));
    document.getElementById("seat-list").dispatchEvent(new Event("taken"));
    tell();
  };
  const stop = () => {
    changes?.close();
    changes = null;
  };
  // Browsers allow few connections to one server, so hidden pages close theirs. A broken connection is restored by the
  // browser, which reports the last event that it got.
  const look = () => {
    if (document.hidden) return stop();
    if (changes) return;
    changes = new EventSource(live);
    changes.addEventListener("state", ({ data }) => take([...JSON.parse(data).seats].map((letter, seat) => [seat, letter])));
    changes.addEventListener("change", ({ data }) => take(JSON.parse(data).seats));
  };
  document.addEventListener("visibilitychange", look);
  // From here on, seats that are taken may be this visitor's own.
  form?.addEventListener("submit", stop);
  look();
}

// Controls around the map.

const bestWords = () => (wanted === 1 ? t("Best seat") : t("Best seats"));
const best = el("button", { type: "button", onclick: offerBest }, bestWords());

function quantity() {
  const shown = el("output", { "aria-live": "polite" });
  const set = (number) => {
    wanted = Math.min(Math.max(number, 1), TOGETHER_MAX);
    shown.textContent = count(wanted, "ticket");
    offered.clear();
    best.textContent = bestWords();
  };
  set(wanted);
  const step = (words, label, by) => el("button", { type: "button", "aria-label": label, onclick: () => set(wanted + by) }, words);
  const steps = el("div.step", { role: "group", "aria-label": t("How many?") }, step("−", t("One fewer"), -1), shown, step("+", t("One more"), 1));
  return el("div.many", steps, best);
}

/** Buttons for the prices; each shows only the seats of its price. */
function legend() {
  const used = new Set(hall.category);
  const buttons = [...used].sort((one, other) => prices[other] - prices[one]).map((one) => {
    const swatch = el("span.swatch");
    const colour = () => (swatch.style.background = colourOf(one));
    colour();
    dark.addEventListener("change", colour);
    const button = el("button.price", { type: "button", "aria-pressed": "false" }, swatch, hall.categories[one][0], el("strong", price(prices[one], currency)));
    button.addEventListener("click", () => {
      category = category === one ? null : one;
      buttons.forEach((other) => other.setAttribute("aria-pressed", String(other === button && category !== null)));
      offered.clear();
      best.textContent = bestWords();
      map.repaint();
    });
    return button;
  });
  return el("div.legend", { role: "group", "aria-label": t("Show one price") }, buttons, el("span", el("span.swatch.gone"), t("Taken")));
}

/**
 * Free seats are large and in the colour of their price; others are small and grey, so that size distinguishes them
 * too.
 */
const GONE = -1;
const dark = matchMedia("(prefers-color-scheme: dark)");
const colourOf = (category) => (dark.matches ? lit(hall.categories[category][1]) : hall.categories[category][1]);
const lookOf = (seat) => (free[seat] === 1 && (category === null || hall.category[seat] === category) ? hall.category[seat] : GONE);
const paint = (look, { gone }) => {
  if (look === GONE) return { fill: gone, size: 0.4 };
  const fill = colourOf(look);
  return { fill, ink: inkOn(fill) };
};

async function begin() {
  hall = await load(place.dataset.map);
  free = new Uint8Array(hall.count);
  [...place.dataset.states].forEach((letter, seat) => (free[seat] = letter === "A" ? 1 : 0));
  for (const seat of chosen) if (!free[seat]) chosen.delete(seat);
  const canvas = el("canvas", { "aria-hidden": "true" });
  canvas.style.aspectRatio = hall.shape;
  const words = (seat) => [hall.words(seat), ...hall.marksOf(seat), money(priceOf(seat))].join(" · ");
  const { element, pointed } = sight(canvas, () => map, words, hint);
  fill(place, canChoose && quantity(), legend(), element);
  place.hidden = false;
  map = new SeatMap(canvas, hall, { lookOf, paint, chosen, stage, canTake: (seat) => canChoose && free[seat] === 1 });
  map.resize();
  follow(canvas, map, { tapped, pointed });
  const section = hall.sections.find(({ name }) => name === place.dataset.section);
  if (section) map.showSection(section);

  // The list does the same for keyboards and screen readers.
  const list = document.getElementById("seat-list");
  const details = el("details.list", el("summary", t("Choose from a list")));
  list.before(details);
  details.append(list);
  walkable(list, { hall, boxes, focused: (seat) => {
    map.marked = seat;
    map.draw();
  } });
  list.addEventListener("change", ({ target }) => {
    if (target.dataset.place === undefined) return;
    choose(Number(target.dataset.place), target.checked);
    tell();
  });
  if (canChoose) {
    const bar = output.closest(".bar");
    bar.hidden = false;
    bar.prepend(word, basket, others);
    areas.forEach((area) => area.addEventListener("input", tell));
    tell();
  }
  watch();
}

begin();
