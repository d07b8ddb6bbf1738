// Finds the best seats of a season ticket. The server can choose only for a single date.

/**
 * @typedef {{ id: string, section: string, row: string, category: string, state: string, x: number, y: number,
 *   wheelchair?: boolean, companion?: boolean, restrictedView?: boolean }} Seat
 * @typedef {{ x: number, y: number }} Point
 */

/** Two seats have an aisle between them if they are this many times as far apart as the row's closest. */
const AISLE = 1.5;

/** @type {(one: Point, other: Point) => number} */
const distance = (one, other) => Math.hypot(one.x - other.x, one.y - other.y);

/** @param {Seat[]} seats */
function rowsOf(seats) {
  /** @type {Seat[][]} */
  const rows = [];
  for (const [at, seat] of seats.entries()) {
    if (seat.section !== seats[at - 1]?.section || seat.row !== seats[at - 1].row) rows.push([]);
    rows[rows.length - 1].push(seat);
  }
  return rows;
}

/**
 * Returns the free seats side by side that are nearest to the stage, or none. It leaves out seats with a mark.
 * @param {{ seats: Seat[], focus?: Point }} hall
 * @param {{ quantity: number, categories: string[] }} wanted
 */
export function bestSeats({ seats, focus }, { quantity, categories }) {
  const stage = focus ?? { x: seats.reduce((all, { x }) => all + x, 0) / seats.length, y: 0 };
  /** @param {Seat} seat */
  const fits = (seat) =>
    seat.state === "A" &&
    !seat.wheelchair &&
    !seat.companion &&
    !seat.restrictedView &&
    (categories.length === 0 || categories.includes(seat.category));

  /** @type {{ block: Seat[], away: number }} */
  let best = { block: [], away: Infinity };
  for (const row of rowsOf(seats)) {
    const gaps = row.slice(1).map((seat, at) => distance(seat, row[at]));
    const widest = AISLE * Math.min(...gaps);
    for (let first = 0; first + quantity <= row.length; first += 1) {
      const block = row.slice(first, first + quantity);
      if (!block.every(fits) || gaps.slice(first, first + quantity - 1).some((gap) => gap > widest)) continue;

      // The small share of the sideways distance prefers the middle of a curved row.
      const away = block.reduce((all, seat) => all + distance(seat, stage) + Math.abs(seat.x - stage.x) / 10, 0);
      if (away < best.away) best = { block, away };
    }
  }
  return best.block;
}
