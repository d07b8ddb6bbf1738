// All seats of a hall in a compact form, with spatial queries. These run at each touch, also in halls of twenty
// thousand seats.

import { t } from "./texts.js";

export const WHEELCHAIR = 1;
export const COMPANION = 2;
export const RESTRICTED_VIEW = 4;

/** Seats further apart than this many usual distances have an aisle between them. */
const AISLE = 1.7;
/** Width of the cells of the spatial grid, in usual distances. */
const CELL = 4;

const hypot = Math.hypot;

export class Places {
  /**
   * Sections have rows, and rows are `{ label, xs, ys, numbers, categories, marks }`, with one entry for each seat, or
   * one for all. Categories are `[name, colour]`; areas `[name, category, capacity, left, top, width, height]`. Any
   * unit of length will do.
   */
  constructor({ sections, categories, areas, focus }) {
    const count = sections.reduce((sum, { rows }) => rows.reduce((sum, { xs }) => sum + xs.length, sum), 0);
    Object.assign(this, { count, categories, areas, focus });
    this.x = new Float32Array(count);
    this.y = new Float32Array(count);
    this.category = new Uint8Array(count);
    this.marks = new Uint8Array(count);
    this.rowOf = new Uint32Array(count);
    this.numbers = [];
    this.rows = [];
    this.sections = sections.map(({ name, rows }) => {
      const from = this.numbers.length;
      for (const row of rows) this.#add(row, name);
      return { name, from, to: this.numbers.length };
    });
    this.box = this.boxOf(0, count);
    for (const [, , , x, y, width, height] of areas) this.#grow(this.box, x, y, x + width, y + height);
    this.pitch = this.#usualPitch();
    for (const section of this.sections) section.box = this.boxOf(section.from, section.to);
    this.#index();
  }

  #add({ label, xs, ys, numbers, categories, marks }, section) {
    const from = this.numbers.length;
    this.x.set(xs, from);
    this.y.set(ys, from);
    for (let place = 0; place < xs.length; place += 1) {
      this.numbers.push(numbers[place]);
      this.category[from + place] = categories[place] ?? categories[0];
      this.marks[from + place] = marks?.[place] ?? 0;
      this.rowOf[from + place] = this.rows.length;
    }
    this.rows.push({ label, section, from, to: from + xs.length });
  }

  /** Returns the usual distance between neighbours: the tenth percentile. */
  #usualPitch() {
    const steps = [];
    for (const { from, to } of this.rows) {
      for (let seat = from + 1; seat < to; seat += 1) steps.push(this.apart(seat, seat - 1));
    }
    steps.sort((one, other) => one - other);
    // Without seats, it only sets the size of lines and letters.
    return steps[Math.floor(steps.length / 10)] || (this.box.right - this.box.left) / 40 || 1;
  }

  apart = (one, other) => hypot(this.x[one] - this.x[other], this.y[one] - this.y[other]);

  #grow(box, left, top, right, bottom) {
    box.left = Math.min(box.left, left);
    box.top = Math.min(box.top, top);
    box.right = Math.max(box.right, right);
    box.bottom = Math.max(box.bottom, bottom);
  }

  /** Returns the best aspect ratio for a picture, width by height. */
  get shape() {
    const { left, top, right, bottom } = this.box;
    return 1 / Math.min(Math.max((bottom - top) / (right - left) + 0.12, 0.45), 1.1);
  }

  boxOf(from, to) {
    const box = { left: Infinity, top: Infinity, right: -Infinity, bottom: -Infinity };
    for (let seat = from; seat < to; seat += 1) this.#grow(box, this.x[seat], this.y[seat], this.x[seat], this.y[seat]);
    return box;
  }

  #index() {
    this.cell = this.pitch * CELL;
    this.cells = new Map();
    for (let seat = 0; seat < this.count; seat += 1) {
      const cell = this.#cellAt(this.x[seat], this.y[seat]);
      if (this.cells.has(cell)) this.cells.get(cell).push(seat);
      else this.cells.set(cell, [seat]);
    }
  }

  #cellAt = (x, y) => Math.floor(x / this.cell) * 65_536 + Math.floor(y / this.cell);

  /** Yields all seats in a box, and perhaps some beside it. */
  *within({ left, top, right, bottom }) {
    for (let x = Math.floor(left / this.cell); x <= Math.floor(right / this.cell); x += 1) {
      for (let y = Math.floor(top / this.cell); y <= Math.floor(bottom / this.cell); y += 1) {
        yield* this.cells.get(x * 65_536 + y) ?? [];
      }
    }
  }

  /** Returns the nearest seat to a point that `fits`, if one is within `reach`. */
  nearest(x, y, reach, fits) {
    let found = -1;
    let best = reach;
    const seats = reach === Infinity ? this.rowOf.keys() : this.within({ left: x - reach, top: y - reach, right: x + reach, bottom: y + reach });
    for (const seat of seats) {
      const distance = hypot(this.x[seat] - x, this.y[seat] - y);
      if (distance <= best && fits(seat)) [found, best] = [seat, distance];
    }
    return found;
  }

  sectionOf = (seat) => this.sections.find(({ from, to }) => seat >= from && seat < to);

  /** Describes seats of one row: "Stalls, row F, seats 12, 13". */
  words(...seats) {
    const { label, section } = this.rows[this.rowOf[seats[0]]];
    const numbers = seats.map((seat) => this.numbers[seat]).join(", ");
    return t(seats.length > 1 ? "{0}, row {1}, seats {2}" : "{0}, row {1}, seat {2}", section, label, numbers);
  }

  /** Describes any seats, row by row. `words` describes those of one row. */
  allWords(seats, words = (row) => this.words(...row)) {
    const rows = new Map();
    for (const seat of [...seats].sort((one, other) => one - other)) rows.set(this.rowOf[seat], [...(rows.get(this.rowOf[seat]) ?? []), seat]);
    return [...rows.values()].map(words).join("; ");
  }

  marksOf(seat) {
    const all = [[WHEELCHAIR, t("wheelchair space")], [COMPANION, t("wheelchair companion")], [RESTRICTED_VIEW, t("restricted view")]];
    return all.filter(([mark]) => this.marks[seat] & mark).map(([, words]) => words);
  }

  /**
   * Returns the best `count` seats side by side that `fit`: those nearest to a point, unless they leave a single seat
   * alone. `skip` has the groups that were offered before. With `seat`, the group includes that seat.
   */
  together(count, fits, { x, y }, { skip = new Set(), seat = -1 } = {}) {
    let found = null;
    let best = Infinity;
    const rows = seat < 0 ? this.rows : [this.rows[this.rowOf[seat]]];
    for (const { from, to } of rows) {
      for (let first = from; first < to; ) {
        let end = first;
        while (end < to && fits(end) && (end === first || this.apart(end, end - 1) <= this.pitch * AISLE)) end += 1;
        for (let begin = first; begin + count <= end; begin += 1) {
          if (skip.has(begin) || (seat >= 0 && (seat < begin || seat >= begin + count))) continue;
          const [before, after] = [begin - first, end - begin - count];
          const middle = [(this.x[begin] + this.x[begin + count - 1]) / 2, (this.y[begin] + this.y[begin + count - 1]) / 2];
          const alone = (before === 1) + (after === 1);
          const worth = hypot(middle[0] - x, middle[1] - y) + alone * this.pitch * 4;
          if (worth < best) [found, best] = [begin, worth];
        }
        first = Math.max(end, first + 1);
      }
    }
    return found === null ? null : Array.from({ length: count }, (_, place) => found + place);
  }
}
