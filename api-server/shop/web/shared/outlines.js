// Finds the outline of a section from its rows. Seating plans have only seats, and a convex hull would let a curved
// balcony cover the stalls.

/** Largest distance between rows of one block, in usual distances between seats. */
const ROW_GAP = 3.5;
/** Number of recent blocks that a row may continue: rows that an aisle divides come in turns. */
const OPEN_BLOCKS = 6;

/** A context without a transformation, to test points with. */
const PLAIN = document.createElement("canvas").getContext("2d");

/** A ring is thin if its inner radius is more than this share of the outer one, and is then drawn down to `DEEP_RING`. */
const THIN_RING = 0.7;
const DEEP_RING = 0.6;
/** An exponent below 1 deepens shallow sections most, which evens out the outer edge. */
const EVENING = 0.7;

const middleOf = ({ from, to }) => (from + to - 1) >> 1;

/** Returns the seats between two seats of a row that give it its shape: none, if it is straight. */
function bends(places, first, last) {
  const { x, y, pitch } = places;
  const length = places.apart(first, last);
  const offLine = (seat) => Math.abs((x[last] - x[first]) * (y[seat] - y[first]) - (y[last] - y[first]) * (x[seat] - x[first])) / length;
  const middle = (first + last) >> 1;
  const isStraight = length > 0 && [(first + middle) >> 1, middle, (middle + last) >> 1].every((seat) => offLine(seat) < pitch / 5);
  return last - first < 2 || isStraight ? [] : [...bends(places, first, middle), middle, ...bends(places, middle, last)];
}

/** Groups the rows of a section into blocks, in which each row lies behind the one before. */
function blocksOf(places, { from, to }) {
  const blocks = [];
  for (let seat = from; seat < to; ) {
    const row = places.rows[places.rowOf[seat]];
    const isBehind = (other) => {
      for (let near = other.from; near < other.to; near += 1) if (places.apart(near, middleOf(row)) <= places.pitch * ROW_GAP) return true;
      return false;
    };
    const block = blocks.slice(-OPEN_BLOCKS).findLast((rows) => isBehind(rows.at(-1)));
    if (block) block.push(row);
    else blocks.push([row]);
    seat = row.to;
  }
  return blocks;
}

/** Returns the seats at the edge of a block, in order around it. */
function edgeOf(places, rows) {
  const ends = [];
  for (const { from, to } of rows) {
    const [one, other] = [from, to - 1];
    const [left, right] = ends.at(-1) ?? [one, other];
    // Rows may be numbered from either side.
    const isTurned = places.apart(left, other) + places.apart(right, one) < places.apart(left, one) + places.apart(right, other);
    ends.push(isTurned ? [other, one] : [one, other]);
  }
  const along = (one, other) => (one < other ? bends(places, one, other) : bends(places, other, one).reverse());
  return [...along(...ends[0]), ...ends.map(([, right]) => right), ...along(...ends.at(-1)).reverse(), ...ends.map(([left]) => left).reverse()];
}

/**
 * Stretches a thin ring of seats towards its middle, so that its sections are large enough to read and to tap. Returns
 * null for any other hall. `toDrawn(x, y)` converts a position in the hall, and `toHall(x, y)` converts it back.
 * `covers(x, y)` tells if a point is on the drawn ring.
 */
export function deepRing({ x, y, areas }, middle) {
  const radii = x.map((across, seat) => Math.hypot(across - middle.x, y[seat] - middle.y));
  const inner = radii.reduce((least, radius) => Math.min(least, radius));
  const outer = radii.reduce((most, radius) => Math.max(most, radius));
  // Standing areas keep their places, and the sections would cover them.
  if (areas.length > 0 || inner <= outer * THIN_RING || inner >= outer) return null;

  const drawnInner = outer * DEEP_RING;
  const radiusOf = (x, y) => Math.hypot(x - middle.x, y - middle.y);
  const stretch = (from, to, exponent) => (x, y) => {
    const radius = radiusOf(x, y) || 1;
    const depth = (radius - from) / (outer - from);
    const stretched = depth < 0 ? to + radius - from : to + (outer - to) * depth ** exponent;
    return [middle.x + ((x - middle.x) * stretched) / radius, middle.y + ((y - middle.y) * stretched) / radius];
  };
  return {
    toDrawn: stretch(inner, drawnInner, EVENING),
    toHall: stretch(drawnInner, inner, 1 / EVENING),
    covers: (x, y) => radiusOf(x, y) >= drawnInner && radiusOf(x, y) <= outer,
  };
}

/**
 * Returns the `path` through the outer seats of a section, and the point for its label. Filled, and stroked as wide as
 * a seat, the path covers the section. `covers(x, y)` tells if a point is inside. `toDrawn(x, y)` moves each point.
 */
export function outlineOf(places, section, toDrawn = (x, y) => [x, y]) {
  const path = new Path2D();
  let largest = [];
  for (const rows of blocksOf(places, section)) {
    const edge = edgeOf(places, rows);
    path.moveTo(...toDrawn(places.x[edge[0]], places.y[edge[0]]));
    for (const seat of edge) path.lineTo(...toDrawn(places.x[seat], places.y[seat]));
    path.closePath();
    if (rows.length > largest.length) largest = rows;
  }
  const inner = [largest[(largest.length - 1) >> 1], largest[largest.length >> 1]].flatMap(({ from, to }) => [(from + to - 1) >> 1, (from + to) >> 1]);
  const mean = (of) => inner.reduce((sum, seat) => sum + of[seat], 0) / inner.length;
  const [x, y] = toDrawn(mean(places.x), mean(places.y));
  return { path, covers: (x, y) => PLAIN.isPointInPath(path, x, y), x, y };
}
