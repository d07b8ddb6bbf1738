// Loads a hall in the shop's compact format (`src/hall.rs`), which is fast on phones, and follows its seats.

import { Places } from "../shared/places.js";

/** Decodes positions: the first one, and the steps from each to the next. */
function positions(steps) {
  let at = 0;
  return steps.map((step) => (at += step));
}

/** Decodes seat numbers: two numbers stand for all, the first and the step to the next. */
function named(numbers, count) {
  const [first, step] = numbers;
  return typeof first === "number" ? Array.from({ length: count }, (_, place) => String(first + place * step)) : numbers;
}

const row = ([label, xs, ys, numbers, categories, marks]) =>
  ({ label, xs: positions(xs), ys: positions(ys), numbers: named(numbers, xs.length), categories, marks });

export async function load(url) {
  const response = await fetch(url);
  if (!response.ok) throw new Error(`the map can't be read: ${response.status}`);
  const { sections, ...others } = await response.json();
  return new Places({ ...others, sections: sections.map(({ name, rows }) => ({ name, rows: rows.map(row) })) });
}

/** Expands runs, such as `A4RS`. A letter without a count is one seat. */
const letters = (runs) => runs.replace(/(\D)(\d+)/g, (_, letter, count) => letter.repeat(Number(count)));

/**
 * Calls `changed({ seats, areas, status, seatMapHash, pricesHash })` for each live change, with `seats` as pairs of index
 * and letter. Browsers allow few connections to one server, so there is none while the page is hidden, or `element` is
 * out of view.
 */
export function watch(url, { signal, element }, changed) {
  let stream = null;
  let isInView = true;
  const take = ({ data }) => {
    const { seats, areas = [], status, seatMapHash, pricesHash } = JSON.parse(data);
    changed({ seats: typeof seats === "string" ? [...letters(seats)].map((letter, seat) => [seat, letter]) : seats, areas, status, seatMapHash, pricesHash });
  };
  // The browser restores a broken connection by itself, and reports the last event that it got.
  const look = () => {
    if (document.hidden || !isInView || signal.aborted) {
      stream?.close();
      stream = null;
    } else if (!stream) {
      stream = new EventSource(url);
      for (const kind of ["state", "change"]) stream.addEventListener(kind, take);
    }
  };
  const observer = new IntersectionObserver((entries) => {
    isInView = entries.at(-1).isIntersecting;
    look();
  });
  if (element) observer.observe(element);
  document.addEventListener("visibilitychange", look, { signal });
  signal.addEventListener("abort", () => {
    observer.disconnect();
    look();
  });
  look();
}
