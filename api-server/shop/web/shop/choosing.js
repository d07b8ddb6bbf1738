// Choosing seats, on an event's page and in the embed: keeps the map, the offers, the list and the cart in step.

import { el, fill } from "../shared/dom.js";
import { count, major, money, number, price } from "../shared/format.js";
import { follow, sight } from "../shared/gestures.js";
import { COMPANION, WHEELCHAIR } from "../shared/places.js";
import { SeatMap, inkOn, lit, luminance } from "../shared/seat-map.js";
import { sectionStep } from "../shared/section-step.js";
import { t } from "../shared/texts.js";
import { cart } from "./cart.js";
import { fullScreen } from "./full-screen.js";
import { load, watch } from "./hall.js";
import { seatList } from "./list.js";
import { legend, offers, standing } from "./offers.js";
import { foldPrices, sectionOffers } from "./section-offers.js";

/** Look of seats that can't be chosen. They are small and grey, so that size distinguishes them too. */
const GONE = -1;
/** Look of the seats that a subscriber has so far, while they are not chosen. */
const RENEWED = -2;
const SMALL_SCREEN = matchMedia("(max-width: 46rem), (max-height: 30rem)");
const REDUCED_MOTION = matchMedia("(prefers-reduced-motion: reduce)");

const numbers = (text) => text.split(".").filter(Boolean).map(Number);

/**
 * Takes over the `.picker` that the server has rendered, until `signal` ends. If seats can be chosen, it is a form, or
 * has the class `selects` if it has no checkout. Returns the functions with which a script can read and set the choice.
 *
 * `changed({ seats, areas })` gets the choice as an address has it, and `lost(seats, areas)` the chosen places that
 * somebody else has taken. `updated({ status, seatMapHash, pricesHash })` gets each live change; any of these may be missing.
 * A `season` has its number of `dates`, and `isRenewal`.
 */
export async function choosing(picker, { signal, isEmbedded = false, limit = Infinity, season = null, changed, lost, updated }) {
  const place = picker.querySelector("#map");
  const { currency, stage } = place.dataset;
  const address = (path) => new URL(path, import.meta.url);
  const hall = await load(address(place.dataset.map));
  if (signal.aborted) return;

  const onlySelects = picker.matches(".selects");
  const canChoose = onlySelects || picker.matches("form");
  const prices = numbers(place.dataset.prices);
  const most = Math.min(Number(place.dataset.most), limit);
  const bitmap = atob(place.dataset.available);
  const free = Uint8Array.from({ length: hall.count }, (_, seat) => (bitmap.charCodeAt(seat >> 3) >> (seat & 7)) & 1);
  /** Seats that this visitor has reserved. To others they are taken. */
  const own = new Set(numbers(place.dataset.own));
  const renewed = season?.isRenewal ? [...own] : [];
  /** Seats of this visitor, in the order in which they were chosen. */
  const chosen = new Set(numbers(place.dataset.chosen).filter((seat) => free[seat]));
  /** Number of seats that are offered side by side. It follows the choice. */
  let wanted = Math.min(2, most);
  /** The only category that is shown, or "wheelchair", or null. */
  let filter = null;
  /** First seats of the groups that were offered as the best already. */
  const offered = new Set();

  const isAccessible = (seat) => (hall.marks[seat] & (WHEELCHAIR | COMPANION)) !== 0;
  const isShown = (seat) => free[seat] === 1 && (filter === null || (filter === "wheelchair" ? isAccessible(seat) : hall.category[seat] === filter));
  // Wheelchair spaces are offered only to those who ask for them.
  const isOffered = (seat) => isShown(seat) && !chosen.has(seat) && isAccessible(seat) === (filter === "wheelchair");
  const amount = (units) => money(major(units, currency), currency);
  const shortPrice = (category) => price(major(prices[category], currency), currency);
  const { focus, box } = hall;
  /** Position of the best seats: at the stage, or at the top of a hall without one. */
  const front = focus ? { x: focus[0], y: focus[1] } : { x: (box.left + box.right) / 2, y: box.top };
  const middle = (seats) => {
    const mean = (of) => seats.reduce((sum, seat) => sum + of[seat], 0) / seats.length;
    return { x: mean(hall.x), y: mean(hall.y) };
  };

  // The map.

  const canvas = el("canvas", { "aria-hidden": "true" });
  canvas.style.aspectRatio = hall.shape;
  const seatWords = (seat) => [hall.words(seat), ...hall.marksOf(seat), amount(prices[hall.category[seat]])].join(" · ");
  const colourOf = (category) => {
    const [, colour] = hall.categories[category];
    return isDark ? lit(colour) : colour;
  };
  const readsDark = () => luminance(getComputedStyle(picker).getPropertyValue("--card").trim()) < 0.2;
  let isDark = readsDark();

  /** Returns the number of a section's available seats, the cheapest category among them, and their highest price. */
  const summary = ({ from, to }) => {
    let [left, cheapest, highest] = [0, -1, 0];
    for (let seat = from; seat < to; seat += 1) {
      if (!isShown(seat)) continue;
      left += 1;
      highest = Math.max(highest, prices[hall.category[seat]]);
      if (cheapest < 0 || prices[hall.category[seat]] < prices[cheapest]) cheapest = hall.category[seat];
    }
    return { left, cheapest, highest };
  };
  const offerWords = (section) => {
    const { left, cheapest } = summary(section);
    return [left > 0 && t("from {0}", shortPrice(cheapest)), t("{0} available", number(left))].filter(Boolean).join(" · ");
  };
  const sectionWords = (section) => `${section.name} · ${offerWords(section)}`;
  // Formatting is slow, and shapes are labelled in every frame.
  const labels = prices.map((_, category) => shortPrice(category));
  const hint = el("p.hint", canChoose ? t("Tap the map to pick seats") : "");
  const { element: frame, pointed } = sight(canvas, () => map, seatWords, hint, sectionWords);
  const map = new SeatMap(canvas, hall, {
    chosen,
    stage,
    hasOverview: true,
    canTake: (seat) => canChoose && free[seat] === 1,
    lookOf(seat) {
      if (renewed.includes(seat)) return RENEWED;
      return isShown(seat) ? hall.category[seat] : GONE;
    },
    paint(look, { gone, card, ink }) {
      if (look === RENEWED) return { fill: card, line: ink, ink };
      return look === GONE ? { fill: gone, size: 0.4 } : { fill: colourOf(look), ink: inkOn(colourOf(look)) };
    },
    areaWords: (area) => [hall.areas[area][0], labels[hall.areas[area][1]]],
    sectionLook(section, { line, soft }) {
      const { left, cheapest, highest } = summary(section);
      if (left === 0) return { fill: line, ink: soft, price: filter === null ? t("Unavailable") : "", isOpen: false };
      return { fill: colourOf(cheapest), ink: inkOn(colourOf(cheapest)), price: labels[cheapest] + (highest > prices[cheapest] ? "+" : ""), isOpen: true };
    },
  });

  function tapped(at) {
    if (map.hasOverviewAt(at.x, at.y)) return map.showAll();
    const seat = map.seatAt(at);
    if (seat >= 0) return toggle(seat);
    const area = map.areaAt(at.x, at.y);
    if (area >= 0 && canChoose) return areas.add(area);
    if (map.isNear(false) && !map.sectionAt(at)) return;
    const there = map.at(at.x, at.y);
    if (SMALL_SCREEN.matches) screen.open();
    map.approach(...map.onScreen(...there), at.isFine);
  }

  // The choice.

  const people = () => chosen.size + areas.chosen().reduce((sum, { quantity }) => sum + quantity, 0);
  const isFull = () => {
    if (people() >= most) basket.say(t("You can buy up to {0} at a time.", count(most, "ticket")));
    return people() >= most;
  };

  function tell() {
    if (chosen.size > 0 && chosen.size !== wanted) want(chosen.size);
    hint.hidden = chosen.size > 0;
    best.classList.toggle("main", people() === 0);
    basket?.show([...chosen], areas.chosen());
    list.draw();
    goods.draw();
    drawSections();
    map.draw();
    changed?.({ seats: [...chosen].join("."), areas: areas.chosen().map(({ area, quantity }) => `${area}x${quantity}`).join(".") });
  }

  function toggle(seat) {
    basket.say();
    if (!chosen.delete(seat)) {
      if (season?.isRenewal && people() >= most) chosen.delete(replacedBy(seat));
      if (!isFull()) chosen.add(seat);
    }
    tell();
  }

  /** Returns the seat that a subscriber swaps for this one: the oldest choice. Going back to an own seat keeps their other own ones. */
  function replacedBy(seat) {
    const seats = [...chosen];
    return (renewed.includes(seat) ? seats.find((it) => !renewed.includes(it)) : undefined) ?? seats[0];
  }

  /** Adds seats to the choice, and brings them into view. */
  function take(seats) {
    basket.say();
    for (const seat of seats) if (free[seat] && !isFull()) chosen.add(seat);
    if (!map.isWhole && chosen.size > 0) map.showSeats([...chosen]);
    tell();
  }

  /** Replaces the chosen seats by an offer, and shows it near enough to read the seats' numbers. */
  function takeOnly(seats) {
    chosen.clear();
    take(seats);
    if (chosen.size === 0) return;
    if (map.isWhole && !map.isNear(false)) map.showSeats([...chosen]);

    // In two columns, the map stays in view by itself.
    if (screen.isOpen() || getComputedStyle(place.parentElement).position === "sticky") return;
    place.scrollIntoView({ block: "nearest", behavior: REDUCED_MOTION.matches ? "instant" : "smooth" });
  }

  function takeBest() {
    const fits = (seat) => isShown(seat) && map.isInFocus(seat) && isAccessible(seat) === (filter === "wheelchair");
    let seats = hall.together(wanted, (seat) => fits(seat) && !chosen.has(seat), front, { skip: offered });
    if (!seats) {
      offered.clear();
      seats = hall.together(wanted, fits, front);
    }
    if (!seats) return basket.say(t("We can't find {0} together. Try fewer, or pick them one by one.", count(wanted, "seat")));
    offered.add(seats[0]);
    takeOnly(seats);
    best.textContent = t("Other seats");
    if (!onlySelects) best.addEventListener("keydown", skipToCheckout, { once: true });
  }

  /** Lets the first Tab after "Best seats" pass over the map and the offers, which the visitor no longer needs. */
  function skipToCheckout(event) {
    const submit = picker.querySelector(".bar > [type=submit]");
    if (event.key !== "Tab" || event.shiftKey || people() === 0 || submit.disabled) return;
    event.preventDefault();
    submit.focus();
  }

  /** Removes chosen seats that somebody else took, and offers the nearest ones instead. Also names lost standing places. */
  function lose(seats, standing = []) {
    if (seats.length + standing.length === 0) return;
    for (const seat of seats) chosen.delete(seat);
    const places = standing.reduce((sum, { quantity }) => sum + quantity, seats.length);
    const words = [hall.allWords(seats), ...standing.map(({ area, quantity }) => `${hall.areas[area][0]} × ${quantity}`)].filter(Boolean).join("; ");
    const instead = seats.length > 0 && hall.together(seats.length, isOffered, middle(seats));
    basket.say(
      t(places > 1 ? "Sorry, these have just gone: {0}." : "Sorry, this has just gone: {0}.", words),
      instead ? el("button", { type: "button", onclick: () => take(instead) }, t("Take {0}", hall.words(...instead))) : seats.length > 0 && ` ${t("Pick others on the map.")}`,
    );
    lost?.(seats, standing);
  }

  /** Replaces the choice with these seats and standing places, as far as they are available and within the limit. */
  function replace(seats, standing) {
    chosen.clear();
    for (const { area } of areas.chosen()) areas.set(area, 0);
    basket.say();
    for (const seat of seats) if (free[seat] && !isFull()) chosen.add(seat);

    const goneStanding = [];
    for (const { area, quantity } of standing) {
      const allowed = Math.min(quantity, most - people());
      const missing = allowed - areas.set(area, allowed);
      if (missing > 0) goneStanding.push({ area, quantity: missing });
    }
    lose(seats.filter((seat) => !free[seat]), goneStanding);
    tell();
  }

  // The counter shows the number of chosen seats, and changes it.

  const counter = el("output", { "aria-live": "polite" });
  const best = el("button", { type: "button", onclick: takeBest });
  // The empty cart has the same button, for when the counter is covered or out of view.
  const bestInCart = el("button.find.main", { type: "button", onclick: takeBestInCart });

  function takeBestInCart() {
    takeBest();
    // The button is gone, and the focus would be lost with it.
    picker.querySelector(onlySelects ? ".whole .head button" : ".bar > [type=submit]").focus({ preventScroll: true });
  }

  function want(seats) {
    wanted = Math.min(Math.max(seats, 1), most);
    counter.textContent = count(wanted, "seat");
    best.textContent = bestInCart.textContent = wanted === 1 ? t("Best seat") : t("Best seats");
    offered.clear();
  }

  function oneMore() {
    if (chosen.size === 0) want(wanted + 1);
    else if (!isFull()) {
      const last = [...chosen].at(-1);
      const fits = (seat) => isOffered(seat) && hall.category[seat] === hall.category[last];
      const inRow = (seat) => fits(seat) && hall.rowOf[seat] === hall.rowOf[last];
      const next = [inRow, fits, isOffered].map((rule) => hall.nearest(hall.x[last], hall.y[last], Infinity, rule)).find((seat) => seat >= 0);
      if (next === undefined) return basket.say(t("No more seats are available."));
      take([next]);
    }
    tell();
  }

  function oneFewer() {
    if (chosen.size === 0) want(wanted - 1);
    chosen.delete([...chosen].at(-1));
    basket.say();
    tell();
  }

  const step = (sign, label, onclick) => el("button", { type: "button", "aria-label": label, onclick }, sign);
  const many = el("div.many", el("div.step", { role: "group", "aria-label": t("How many?") }, step("−", t("One fewer"), oneFewer), counter, step("+", t("One more"), oneMore)), best);

  // The parts around the map.

  const basket = canChoose ? cart(picker, { hall, prices, amount, addsUp: "addsUp" in place.dataset, quote: address(place.dataset.quote), quoted: onlySelects ? tell : null, remove: toggle, season, renewed, most }) : null;
  const areas = standing(picker, { hall, isFull, excess: () => people() - most, changed: tell });
  const goods = offers(picker, {
    hall,
    chosen,
    colourOf,
    take: canChoose && takeOnly,
    wanted: () => wanted,
    find: (category) => hall.together(wanted, (seat) => free[seat] === 1 && hall.category[seat] === category && !isAccessible(seat), front),
  });
  const key = legend({
    hall,
    prices,
    labels,
    colourOf,
    filtered(now) {
      filter = now;
      want(wanted);
      drawSections();
      map.repaint();
    },
  });
  const list = seatList({
    hall,
    free,
    chosen,
    colourOf,
    seatWords,
    sectionWords,
    toggle: canChoose && toggle,
    section: place.dataset.section,
    focused(seat) {
      map.marked = seat;
      map.draw();
    },
  });
  const screen = fullScreen(picker, place, map);
  // Within a phone's page the overview would cover the stage, so a label and a button below the map take its place.
  map.hidesOverview = () => SMALL_SCREEN.matches && !screen.isOpen();
  map.ringed = renewed;
  if (renewed.length > 0) key.element.append(el("span", el("span.swatch.renewed"), t("Your seats so far")));
  const drawSections = map.hasSectionStep ? addSections() : () => {};

  /** Adds the list of sections and the bar of the open one. Returns a function that brings both up to date. */
  function addSections() {
    const drawStep = sectionStep(map, offerWords);
    const { element, draw } = sectionOffers(map, {
      front,
      offerOf(section) {
        const { left, cheapest, highest } = summary(section);
        const lowest = prices[cheapest];
        return left === 0 ? null : { left, lowest, label: highest > lowest ? t("from {0}", labels[cheapest]) : labels[cheapest], colour: colourOf(cheapest) };
      },
      open(section) {
        if (SMALL_SCREEN.matches) screen.open();
        else if (canvas.getBoundingClientRect().top < 0) canvas.scrollIntoView();
        map.showSection(section);
      },
    });
    picker.querySelector(".offers").prepend(element);
    foldPrices(picker.querySelector(".offers"));
    if (canChoose) hint.textContent = t("Tap a section");
    canvas.addEventListener("section", () => want(wanted));
    return () => {
      drawStep();
      draw();
    };
  }

  /** Tells `event.css` if the counter is above or below the screen, so that the cart can offer its button instead. */
  function watchCounter() {
    const observer = new IntersectionObserver((entries) => {
      const { intersectionRatio, boundingClientRect } = entries.at(-1);
      if (intersectionRatio >= 0.75) delete picker.dataset.counter;
      else picker.dataset.counter = boundingClientRect.top < 0 ? "above" : "below";
    }, { threshold: 0.75 });
    observer.observe(many);
  }

  matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => {
    isDark = readsDark();
    for (const part of [key, goods, list]) part.recolour();
    drawSections();
  }, { signal });

  picker.querySelector("#seat-list")?.remove();
  if (hall.count > 0) {
    frame.querySelector(".tools").append(screen.button);
    fill(place, key.element, frame);
    place.hidden = false;
    place.after(list.element);
    if (canChoose) picker.prepend(many);
    picker.querySelector(".bar")?.append(bestInCart);
    map.resize();
    follow(canvas, map, { tapped, pointed, wheelZooms: () => !isEmbedded || screen.isOpen() });
    // A map that was pinched on a small screen needs all of it, or it would stand in the way of scrolling.
    let isPinched = false;
    canvas.addEventListener("touchstart", ({ touches }) => (isPinched = touches.length > 1), { passive: true });
    canvas.addEventListener("touchend", ({ touches }) => touches.length === 0 && isPinched && !map.isWhole && SMALL_SCREEN.matches && screen.open());
    if (canChoose && !isEmbedded) watchCounter();
    const section = hall.sections.find(({ name }) => name === place.dataset.section);
    if (section && !SMALL_SCREEN.matches) map.showSection(section);
    else if (renewed.length > 0 && chosen.size > 0) map.showSeats([...chosen]);
  }
  picker.classList.add("ready");
  want(wanted);
  // After a refusal, the shop's page names the seats that have gone by itself.
  const gone = numbers(place.dataset.chosen).filter((seat) => free[seat] === 0);
  if (isEmbedded) lose(gone);
  tell();

  // Live changes. A season has none.

  /** Live changes that wait until `resume` is called, or null. */
  let postponed = null;

  function apply(update) {
    const { seats, areas: left, seatMapHash } = update;
    if (postponed) return void postponed.push(update);
    // Seats that are taken while the form is on its way may be this visitor's own.
    if (picker.hasAttribute("aria-busy")) return;
    if (!onlySelects && seatMapHash && !place.dataset.map.endsWith(seatMapHash)) basket?.say(t("The seating plan has changed. Reload the page to see it."));
    const moved = [];
    for (const [seat, letter] of seats.filter(([index]) => index < hall.count)) {
      if (letter !== "R") own.delete(seat);
      const isFree = letter === "A" || own.has(seat) ? 1 : 0;
      if (free[seat] === isFree) continue;
      free[seat] = isFree;
      map.changed(seat);
      moved.push(seat);
    }
    const goneStanding = areas.changed(left);
    lose(moved.filter((seat) => chosen.has(seat) && !free[seat]), goneStanding);
    goods.changed(moved, free);
    if (goneStanding.length > 0 || moved.length > 0) tell();
    updated?.(update);
  }

  if (place.dataset.live) watch(address(place.dataset.live), { signal, element: isEmbedded && picker }, apply);
  return {
    hall,
    prices,
    choice: () => ({ seats: [...chosen], areas: areas.chosen(), totalMinor: basket?.totalMinor() ?? 0 }),
    replace,
    say: (text) => basket?.say(text),
    postpone: () => (postponed ??= []),
    resume() {
      const updates = postponed ?? [];
      postponed = null;
      updates.forEach(apply);
    },
  };
}
