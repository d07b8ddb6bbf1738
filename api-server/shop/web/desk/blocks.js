// A hall made of blocks that can be moved, each with the few numbers that define its seats. Lengths are in the unit of
// seating plans, ten millimetres; the stage is above.

import { t } from "../shared/texts.js";

const SEAT = 55;
const ROW = 95;
const AISLE = 110;
const STAGE = 330;
/** Seats nearer than this part of the usual distance overlap. */
const CROWDED = 0.6;
/** Distinguishable in any order, also by the colour-blind (Tol's bright set). */
const COLOURS = ["#4477aa", "#ee6677", "#228833", "#ccbb44", "#aa3377", "#66ccee", "#bb5544", "#777788"];

const KINDS = {
  rows: { rows: 8, seats: 12, aisles: "none", curve: 0, firstRow: "A", firstSeat: 1, step: 1, fromRight: false },
  tables: { lines: 2, tables: 4, chairs: 8, firstRow: "1" },
  standing: { capacity: 100, width: 1200, height: 400 },
  /** Read from a plan: it can be moved and marked, and keeps its seats. */
  fixed: { given: [] },
};

export const newBlock = (kind, others = {}) => ({ kind, name: "", category: "", x: 0, y: 0, turn: 0, marks: {}, ...KINDS[kind], ...others });

const letters = (at) => (at < 26 ? "" : letters(Math.floor(at / 26) - 1)) + String.fromCharCode(65 + (at % 26));
const numberOf = (word) => [...word].reduce((sum, letter) => sum * 26 + letter.charCodeAt(0) - 64, 0) - 1;

/** Returns the names of rows or tables, counted from the first: A, B, C or 5, 6, 7. */
function names(first, many) {
  const word = String(first).trim().toUpperCase();
  if (/^[A-Z]{1,2}$/.test(word)) return Array.from({ length: many }, (_, at) => letters(numberOf(word) + at));
  return Array.from({ length: many }, (_, at) => String((Number.parseInt(word, 10) || 1) + at));
}

/** Returns the positions of the seats of a row, relative to its middle. */
function across(seats, aisles) {
  const third = Math.round(seats / 3);
  const gaps = { none: [], middle: [Math.round(seats / 2)], sides: [third, seats - third] }[aisles];
  const places = Array.from({ length: seats }, (_, at) => at * SEAT + gaps.filter((gap) => at >= gap).length * AISLE);
  return places.map((x) => x - places.at(-1) / 2);
}

/** Bends a row around the stage: the more a block is curved, the nearer come the ends of its rows. */
function bent(x, y, wide, curve) {
  if (curve === 0) return [x, y];
  const radius = wide / ((curve / 100) * Math.PI);
  const angle = x / (radius + y);
  return [(radius + y) * Math.sin(angle), (radius + y) * Math.cos(angle) - radius];
}

const SHAPES = {
  rows({ rows, seats, aisles, curve, firstRow, firstSeat, step, fromRight }) {
    const xs = across(seats, aisles);
    const wide = Math.max(xs.at(-1) - xs[0], SEAT);
    const label = (at) => String(firstSeat + (fromRight ? seats - 1 - at : at) * step);
    return names(firstRow, rows).map((name, row) => ({ name, seats: xs.map((x, at) => [label(at), ...bent(x, row * ROW, wide, curve)]) }));
  },
  tables({ lines, tables, chairs, firstRow }) {
    const radius = Math.max((chairs * SEAT) / (2 * Math.PI), SEAT) + 20;
    const room = 2 * radius + 2 * AISLE;
    const chair = (at) => [(2 * Math.PI * at) / chairs, String(at + 1)];
    return names(firstRow, lines * tables).map((name, table) => {
      const [x, y] = [((table % tables) - (tables - 1) / 2) * room, Math.floor(table / tables) * room + radius];
      const seats = Array.from({ length: chairs }, (_, at) => chair(at)).map(([angle, label]) => [label, x + radius * Math.sin(angle), y - radius * Math.cos(angle)]);
      return { name, seats, table: true };
    });
  },
  fixed: ({ given }) => given,
  standing: () => [],
};

/** Returns the rows of a block, with the position of each seat in the hall. A mark may change a seat, or remove it. */
function rowsOf(block) {
  const angle = (block.turn * Math.PI) / 180;
  const [sin, cos] = [Math.sin(angle), Math.cos(angle)];
  return SHAPES[block.kind](block).map(({ name, table, seats }, row) => ({
    name,
    table,
    seats: seats
      .map(([label, x, y], seat) => {
        const mark = block.marks[`${row}.${seat}`] ?? {};
        const category = mark.category || block.category.trim() || block.name.trim();
        return { label, x: Math.round(block.x + x * cos - y * sin), y: Math.round(block.y + x * sin + y * cos), ...mark, category, key: `${row}.${seat}` };
      })
      .filter(({ gone }) => !gone),
  }));
}

/** Returns every seat in the order of the plan, with its block and its key there. */
export const seatsOf = (blocks) =>
  blocks.flatMap((block) => rowsOf(block).flatMap((row) => row.seats.map((seat) => ({ ...seat, block, row: row.name }))));

const categoryOf = (block) => block.category.trim() || block.name.trim();

/** Returns the plan and its companion, as `POST /venues` takes them. */
export function planOf(name, blocks) {
  const seated = blocks.filter(({ kind }) => kind !== "standing").map((block) => ({ block, rows: rowsOf(block).filter(({ seats }) => seats.length > 0) }));
  const standing = blocks.filter(({ kind }) => kind === "standing");
  const seats = seated.flatMap(({ rows }) => rows.flatMap((row) => row.seats));
  const corners = [...seats.map(({ x, y }) => [x, y]), ...standing.flatMap(({ x, y, width, height }) => [[x - width / 2, y], [x + width / 2, y + height]])];
  const bound = (pick, at) => (corners.length === 0 ? 0 : corners.reduce((best, corner) => pick(best, corner[at]), corners[0][at]));
  const [left, top] = [bound(Math.min, 0), bound(Math.min, 1) - STAGE];
  const size = { width: Math.max(Math.round(bound(Math.max, 0) - left), SEAT), height: Math.max(Math.round(bound(Math.max, 1) - top), SEAT) };
  const used = [...new Set([...seats.map(({ category }) => category), ...standing.map(categoryOf)])];
  const marked = (mark) =>
    seated.flatMap(({ block, rows }) =>
      rows.map((row) => ({ section: block.name.trim(), row: row.name, seats: row.seats.filter((seat) => seat[mark]).map(({ label }) => label) })).filter(({ seats }) => seats.length > 0),
    );
  const zone = ({ block, rows }) => ({
    name: block.name.trim(),
    position: { x: 0, y: 0 },
    rows: rows.map((row) => ({
      row_number: row.name,
      row_number_position: row.table ? "" : "both",
      position: { x: 0, y: 0 },
      seats: row.seats.map(({ label, x, y, category }) => ({ seat_number: label, seat_guid: `${block.name.trim()}-${row.name}-${label}`, position: { x: x - left, y: y - top }, category })),
    })),
  });
  return {
    seatMap: { name, categories: used.map((it, at) => ({ name: it, color: COLOURS[at % COLOURS.length] })), zones: seated.map(zone), size },
    seatMapCompanion: {
      version: 1,
      focus: seats.length > 0 ? { x: Math.round(size.width / 2), y: 60 } : null,
      areas: standing.map((block) => ({ name: block.name.trim(), category: categoryOf(block), capacity: Number(block.capacity), x: Math.round(block.x - block.width / 2 - left), y: Math.round(block.y - top), width: block.width, height: block.height })),
      wheelchair: marked("wheelchair"),
      companions: marked("companion"),
      restrictedView: marked("restrictedView"),
      tables: seated.flatMap(({ block, rows }) => rows.filter(({ table }) => table).map((row) => ({ section: block.name.trim(), row: row.name }))),
    },
  };
}

/** Returns the blocks of an existing hall, from the answer of `GET /venues/{id}/seat-map`. */
export function blocksOf({ sections, areas }) {
  const unit = (millimetres) => millimetres / 10;
  const flags = ({ wheelchair, companion, restrictedView }) => ({ ...(wheelchair && { wheelchair }), ...(companion && { companion }), ...(restrictedView && { restrictedView }) });
  const section = ({ name, rows }) => {
    const marks = {};
    rows.forEach((row, at) => row.seats.forEach((seat, place) => (marks[`${at}.${place}`] = { category: seat.category, ...flags(seat) })));
    return newBlock("fixed", { name, marks, given: rows.map((row) => ({ name: row.label, table: row.table, seats: row.seats.map((seat) => [seat.seatNumber, unit(seat.x), unit(seat.y)]) })) });
  };
  const area = (it) => newBlock("standing", { name: it.name, category: it.category, capacity: it.capacity, x: unit(it.x + it.width / 2), y: unit(it.y), width: unit(it.width), height: unit(it.height) });
  return [...sections.map(section), ...areas.map(area)];
}

/** Returns mistakes that would confuse buyers, each with its block. `places` are those of the drawn hall. */
export function problemsOf(blocks, places) {
  const problems = [];
  const say = (block, text) => problems.push({ block, text });
  const seen = new Set();
  for (const block of blocks) {
    const name = block.name.trim();
    if (!name) say(block, t("A block has no name."));
    else if (seen.has(name)) say(block, t("Two blocks are called “{0}”.", name));
    seen.add(name);
    if (block.kind === "standing" && !(Number(block.capacity) > 0)) say(block, t("“{0}” holds nobody.", name));
    for (const row of rowsOf(block)) {
      const labels = new Set(row.seats.map(({ label }) => label));
      if (labels.size < row.seats.length) say(block, t("“{0}”, row {1}, has a seat number twice.", name, row.name));
    }
  }
  const owner = seatsOf(blocks);
  for (const area of blocks.filter(({ kind }) => kind === "standing")) {
    const isIn = ({ x, y }) => Math.abs(x - area.x) < area.width / 2 && y > area.y && y < area.y + area.height;
    if (owner.some(isIn)) say(area, t("“{0}” lies on seats.", area.name));
  }
  const crowded = new Set();
  for (let seat = 0; seat < places.count; seat += 1) {
    const other = places.nearest(places.x[seat], places.y[seat], places.pitch * CROWDED, (it) => it !== seat);
    if (other >= 0) crowded.add(owner[seat]?.block);
  }
  for (const block of crowded) say(block, t("Seats of “{0}” lie on others.", block.name));
  return problems;
}
