// A hall made of blocks that can be moved, each with the few numbers that define its seats. Lengths are in the unit of
// seating plans, ten millimetres. A drawing is `{ blocks, stage, colours }`: without a position, the stage is above.

import { t } from "../shared/texts.js";

const SEAT = 55;
const ROW = 95;
const AISLE = 110;
/** Gap between two blocks. */
export const BETWEEN = 190;
/** Distance from the stage to the first seats, and to the edge of the plan. */
const STAGE = 270;
const STAGE_MARGIN = 60;
const STANDING_WIDTH = 1_200;
/** People who fit on a square metre. */
const CROWD = 3;
/** Largest distance between a saved seat and that of the block which it is recognised as. */
const SAME_PLACE = 2;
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
function placeRows(block) {
  const angle = (block.turn * Math.PI) / 180;
  const [sin, cos] = [Math.sin(angle), Math.cos(angle)];
  return SHAPES[block.kind](block).map(({ name, table, seats }, row) => ({
    name,
    table,
    seats: seats
      .map(([label, x, y], seat) => {
        const mark = block.marks[`${row}.${seat}`] ?? {};
        const category = mark.category || block.category.trim() || block.name.trim();
        return { label, x: Math.round(block.x + x * cos - y * sin), y: Math.round(block.y + x * sin + y * cos), ...mark, category, block, row: name, key: `${row}.${seat}` };
      })
      .filter(({ gone }) => !gone),
  }));
}

/** Rows of each block as it was last seen. While one block of a stadium is dragged, the others need no work. */
const placed = new WeakMap();

function rowsOf(block) {
  const state = JSON.stringify({ ...block, given: null });
  if (placed.get(block)?.state !== state) placed.set(block, { state, rows: placeRows(block) });
  return placed.get(block).rows;
}

/** Returns every seat in the order of the plan, with its block and its key there. */
export const seatsOf = (blocks) => blocks.flatMap((block) => rowsOf(block).flatMap((row) => row.seats));

const categoryOf = (block) => block.category.trim() || block.name.trim();

/**
 * Returns the plan and its companion, as `POST /venues` takes them. A plan begins at 0, 0. With `isInPlace` it keeps the
 * drawing's coordinates instead, so that moving one block moves no other on the screen.
 */
export function planOf(name, { blocks, stage, colours = [] }, isInPlace = false) {
  const seated = blocks.filter(({ kind }) => kind !== "standing").map((block) => ({ block, rows: rowsOf(block).filter(({ seats }) => seats.length > 0) })).filter(({ rows }) => rows.length > 0);
  const standing = blocks.filter(({ kind }) => kind === "standing");
  const seats = seated.flatMap(({ rows }) => rows.flatMap((row) => row.seats));
  const corners = [...seats.map(({ x, y }) => [x, y]), ...standing.flatMap(({ x, y, width, height }) => [[x - width / 2, y], [x + width / 2, y + height]])];
  const bound = (pick, at) => Math.round(corners.reduce((best, corner) => pick(best, corner[at]), corners[0]?.[at] ?? 0));
  const focus = stage ?? { x: (bound(Math.min, 0) + bound(Math.max, 0)) / 2, y: bound(Math.min, 1) - STAGE };
  corners.push([focus.x, focus.y - STAGE_MARGIN], [focus.x, focus.y]);
  const [left, top] = isInPlace ? [0, 0] : [bound(Math.min, 0), bound(Math.min, 1)];
  const size = { width: Math.max(bound(Math.max, 0) - left, SEAT), height: Math.max(bound(Math.max, 1) - top, SEAT) };
  const used = [...new Set([...seats.map(({ category }) => category), ...standing.map(categoryOf)])];
  const given = new Map(colours.filter(([category]) => used.includes(category)));
  const spare = COLOURS.filter((colour) => ![...given.values()].includes(colour));
  const categories = used.map((category, at) => ({ name: category, color: given.get(category) ?? spare.shift() ?? COLOURS[at % COLOURS.length] }));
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
    seatMap: { name, categories, zones: seated.map(zone), size },
    seatMapCompanion: {
      version: 1,
      focus: seats.length > 0 ? { x: Math.round(focus.x - left), y: Math.round(focus.y - top) } : null,
      areas: standing.map((block) => ({ name: block.name.trim(), category: categoryOf(block), capacity: Number(block.capacity), x: Math.round(block.x - block.width / 2) - left, y: Math.round(block.y) - top, width: block.width, height: block.height })),
      wheelchair: marked("wheelchair"),
      companions: marked("companion"),
      restrictedView: marked("restrictedView"),
      tables: seated.flatMap(({ block, rows }) => rows.filter(({ table }) => table).map((row) => ({ section: block.name.trim(), row: row.name }))),
    },
  };
}

/** Returns the map as `GET /venues/{id}/seat-map` will, so that it can be drawn at once. */
export function mapOf({ seatMap, seatMapCompanion }) {
  const mm = (length) => length * 10;
  const isAmong = (marked) => {
    const all = new Set(marked.flatMap(({ section, row, seats }) => seats.map((seat) => [section, row, seat].join("\n"))));
    return (...seat) => all.size > 0 && all.has(seat.join("\n"));
  };
  const [wheelchair, companion, restrictedView] = [seatMapCompanion.wheelchair, seatMapCompanion.companions, seatMapCompanion.restrictedView].map(isAmong);
  const seatOf = (zone, row, { seat_number: seatNumber, position, category }) => {
    const name = [zone.name, row.row_number, seatNumber];
    return { seatNumber, x: mm(position.x), y: mm(position.y), category, wheelchair: wheelchair(...name), companion: companion(...name), restrictedView: restrictedView(...name) };
  };
  return {
    categories: seatMap.categories.map(({ name, color }) => ({ name, colour: color })),
    focus: seatMapCompanion.focus && { x: mm(seatMapCompanion.focus.x), y: mm(seatMapCompanion.focus.y) },
    sections: seatMap.zones.map((zone) => ({ name: zone.name, rows: zone.rows.map((row) => ({ label: row.row_number, seats: row.seats.map((seat) => seatOf(zone, row, seat)) })) })),
    areas: seatMapCompanion.areas.map((area) => ({ ...area, x: mm(area.x), y: mm(area.y), width: mm(area.width), height: mm(area.height) })),
  };
}

/** Returns the drawing of a hall that is described as parts from front to back, with rows of seats or standing room. */
export function drawingOfParts(parts) {
  const widthOf = ({ kind, seats, aisle }) => (kind === "standing" ? STANDING_WIDTH : 2 * across(Number(seats), aisle).at(-1));
  const width = Math.round(Math.max(...parts.map(widthOf)));
  let y = 0;
  const block = ({ kind, name, category, capacity, rows, seats, aisle, first }) => {
    const height = kind === "standing" ? Math.round(Math.min(Math.max((capacity / CROWD / width) * 10_000, 260), 1_400)) : (rows - 1) * ROW;
    const common = { name, category, y };
    y += height + BETWEEN;
    if (kind === "standing") return newBlock("standing", { ...common, capacity: Number(capacity), width, height });
    return newBlock("rows", { ...common, rows: Number(rows), seats: Number(seats), aisles: aisle, firstRow: first });
  };
  return { blocks: parts.map(block) };
}

/** Yields the blocks that might give these rows, each at 0, 0. */
function* candidates(given) {
  const { name: firstRow, seats, table } = given[0];
  if (given.some((row) => row.seats.length !== seats.length)) return;
  const degrees = (y, x) => Math.round((Math.atan2(y, x) * 180) / Math.PI);
  const [[first, x, y], [last, lastX, lastY]] = [seats[0], seats.at(-1)];
  if (table) {
    const middle = (at) => seats.reduce((sum, seat) => sum + seat[at], 0) / seats.length;
    const turn = 5 * Math.round(degrees(x - middle(1), middle(2) - y) / 5);
    for (let lines = 1; lines <= given.length; lines += 1) {
      if (given.length % lines === 0) yield newBlock("tables", { lines, tables: given.length / lines, chairs: seats.length, firstRow, turn });
    }
    return;
  }
  const numbers = { firstSeat: Math.min(first, last), step: Math.abs(last - first) / (seats.length - 1) === 2 ? 2 : 1, fromRight: Number(last) < Number(first) };
  for (let curve = 0; curve <= 100; curve += 1) {
    for (const aisles of ["none", "middle", "sides"]) yield newBlock("rows", { rows: given.length, seats: seats.length, aisles, curve, firstRow, ...numbers, turn: degrees(lastY - y, lastX - x) });
  }
}

/** Returns the block of rows or tables that has exactly these seats, so that its numbers can be changed again. */
function recognised(given) {
  for (const block of candidates(given)) {
    // Most candidates fail in their first row, which is quick to compute.
    const [{ seats: [corner], seats }] = rowsOf({ ...block, rows: 1 });
    const [x, y] = [given[0].seats[0][1] - corner.x, given[0].seats[0][2] - corner.y];
    const isSame = (row, at) =>
      row.every((seat, place) => {
        const [label, givenX, givenY] = given[at].seats[place];
        return seat.label === label && Math.hypot(seat.x + x - givenX, seat.y + y - givenY) <= SAME_PLACE;
      });
    if (isSame(seats, 0) && rowsOf(block).every((row, at) => row.name === given[at].name && isSame(row.seats, at))) return { ...block, x, y };
  }
  return null;
}

/** Returns the drawing of an existing hall, from the answer of `GET /venues/{id}/seat-map`. */
export function drawingOfMap({ sections, areas, focus, categories }) {
  const unit = (millimetres) => millimetres / 10;
  const section = ({ name, rows }) => {
    const usual = rows[0].seats[0].category;
    const marks = {};
    const mark = ({ category, wheelchair, companion, restrictedView, gone }) => Object.entries({ category: category !== usual && category, wheelchair, companion, restrictedView, gone }).filter(([, value]) => value);
    rows.forEach((row, at) => row.seats.forEach((seat, place) => mark(seat).length > 0 && (marks[`${at}.${place}`] = Object.fromEntries(mark(seat)))));
    const given = rows.map((row) => ({ name: row.label, table: row.table, seats: row.seats.map((seat) => [seat.seatNumber, unit(seat.x), unit(seat.y)]) }));
    return { ...(recognised(given) ?? fixedBlock(given)), name, category: usual === name ? "" : usual, marks };
  };
  const area = (it) => newBlock("standing", { name: it.name, category: it.category, capacity: it.capacity, x: unit(it.x + it.width / 2), y: unit(it.y), width: Math.round(unit(it.width)), height: Math.round(unit(it.height)) });
  return {
    blocks: [...sections.filter(({ rows }) => rows[0]?.seats.length > 0).map(section), ...areas.map(area)],
    stage: focus && { x: unit(focus.x), y: unit(focus.y) },
    colours: categories.map(({ name, colour }) => [name, colour]),
  };
}

/** Returns a block with these seats. It rotates around the middle of its first row. */
function fixedBlock(given) {
  const { seats } = given[0];
  const [, x, y] = seats[Math.floor(seats.length / 2)];
  return newBlock("fixed", { x, y, given: given.map((row) => ({ ...row, seats: row.seats.map(([label, atX, atY]) => [label, atX - x, atY - y]) })) });
}

/** Returns mistakes that would confuse buyers, each with its block. A hall with one that `isSevere` can't be saved. */
export function problemsOf(blocks, places) {
  const problems = [];
  const say = (block, text, isSevere = true) => problems.push({ block, text, isSevere });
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
    if (owner.some(isIn)) say(area, t("“{0}” lies on seats.", area.name), false);
  }
  const crowded = new Set();
  for (let seat = 0; seat < places.count; seat += 1) {
    const other = places.nearest(places.x[seat], places.y[seat], places.pitch * CROWDED, (it) => it !== seat);
    if (other >= 0) crowded.add(owner[seat]?.block);
  }
  // The seats of an uploaded plan may be closer than usual on purpose.
  for (const block of crowded) say(block, t("Seats of “{0}” lie on others.", block.name), block.kind !== "fixed");
  return problems;
}
