// The map of an event as a drawing, and the labels that an edit of that drawing has changed.

import { drawingOfMap, seatsOf } from "./blocks.js";

/** @typedef {{ x: number, y: number, gone?: boolean }} Seat */
/** @typedef {{ label: string, table?: object, seats: Seat[] }} Row */
/** @typedef {{ name: string, rows: Row[] }} Section */
/** @typedef {Record<string, unknown> & { name: string, origin: number }} Block */
/** @typedef {{ blocks: Block[] }} Drawing */
/** @typedef {{ key: string, row: string, label: string }} DrawnSeat */

/**
 * @template T
 * @param {T[]} items
 * @param {(item: T) => string} nameOf
 * @returns {T[][]}
 */
function grouped(items, nameOf) {
  const groups = new Map();
  for (const item of items) groups.set(nameOf(item), [...(groups.get(nameOf(item)) ?? []), item]);
  return [...groups.values()];
}

/**
 * Joins the pieces of a row. Added seats are at the end of a map, wherever they stand.
 * @param {Row[]} pieces
 */
function joined(pieces) {
  const [first, seats] = [pieces[0], pieces.flatMap((row) => row.seats)];
  if (pieces.length === 1 || first.table) return { ...first, seats };
  const [from, to] = [seats[0], seats[Math.max(1, first.seats.length - 1)]];
  /** @param {Seat} seat */
  const along = ({ x, y }) => x * (to.x - from.x) + y * (to.y - from.y);
  return { ...first, seats: seats.sort((one, other) => along(one) - along(other)) };
}

/**
 * `isRemoved(index)` says which seats an earlier change has removed. Each block knows its `origin` from then on.
 * @param {{ sections: Section[], areas: { capacity: number }[], focus: unknown, categories: unknown[] }} map
 * @param {(index: number) => boolean} isRemoved
 */
export function drawingOfEvent(map, isRemoved) {
  let index = -1;
  const rows = map.sections.flatMap((section) => section.rows.map((row) => ({ ...row, name: section.name, seats: row.seats.map((seat) => ({ ...seat, gone: isRemoved((index += 1)) })) })));
  const left = rows.filter(({ seats }) => seats.some(({ gone }) => !gone));
  const sections = grouped(left, ({ name }) => name).map((its) => ({ name: its[0].name, rows: grouped(its, ({ label }) => label).map(joined) }));
  // A block that was shortened is regular without its removed seats, and can grow again. In others they are gaps.
  /** @param {Section} section */
  const regular = (section) => {
    const short = { ...section, rows: section.rows.map((row) => ({ ...row, seats: row.seats.filter(({ gone }) => !gone) })) };
    return drawingOfMap({ ...map, sections: [short], areas: [] }).blocks[0].kind === "fixed" ? section : short;
  };
  const drawing = drawingOfMap({ ...map, sections: sections.map(regular), areas: map.areas.filter(({ capacity }) => capacity > 0) });
  // An event can't get new categories, so a block's must not follow its name.
  return { ...drawing, blocks: drawing.blocks.map((block, origin) => ({ ...block, origin, category: block.category || block.name })) };
}

/**
 * True if a block has grown or shrunk. A seat's position in it then says nothing, and labels decide.
 * @param {Block} block
 * @param {Block} old
 */
const isResized = (block, old) => ["rows", "seats", "lines", "tables", "chairs"].some((size) => block[size] !== old[size]);

/**
 * Returns a function that recognises the `booked` seats in an edited drawing, also after they were renamed.
 * @param {Drawing} original
 * @param {{ section: string, row: string, seatNumber: string }[]} booked
 */
export function bookedSeats(original, booked) {
  const labels = new Set(booked.map(({ section, row, seatNumber }) => JSON.stringify([section, row, seatNumber])));
  /** @type {(block: Block, seat: DrawnSeat) => boolean} */
  const hasLabel = (block, { row, label }) => labels.has(JSON.stringify([block.name, row, label]));
  const keys = original.blocks.map((block) => {
    /** @type {DrawnSeat[]} */
    const seats = seatsOf([block]);
    return new Set(seats.filter((seat) => hasLabel(block, seat)).map(({ key }) => key));
  });

  /** @param {DrawnSeat & { block: Block }} seat */
  return (seat) => {
    const old = original.blocks[seat.block.origin];
    if (!old) return false;
    return isResized(seat.block, old) ? hasLabel(old, seat) : keys[seat.block.origin].has(seat.key);
  };
}

/**
 * Returns the `renames` of the API.
 * @param {Drawing} before
 * @param {Drawing} after
 */
export function renamesOf(before, after) {
  return after.blocks.flatMap((block) => {
    const old = before.blocks[block.origin];
    if (!old) return [];
    const name = block.name.trim();
    const whole = name === old.name ? [] : [{ old: [old.name], new: [name], area: block.kind === "standing" }];
    if (isResized(block, old)) return whole;
    /** @type {DrawnSeat[][]} */
    const [oldSeats, newSeats] = [seatsOf([old]), seatsOf([block])];
    const earlier = new Map(oldSeats.map((seat) => [seat.key, seat]));
    const single = newSeats.flatMap(({ key, row, label }) => {
      const was = earlier.get(key);
      return was && (was.row !== row || was.label !== label) ? [{ old: [old.name, was.row, was.label], new: [name, row, label] }] : [];
    });
    return [...whole, ...single];
  });
}
