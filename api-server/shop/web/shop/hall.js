// Decodes the shop's compact format of a hall (`src/hall.rs`), which loads fast on phones.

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
