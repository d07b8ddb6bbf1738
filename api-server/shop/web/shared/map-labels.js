// Writes on a map what tells people where they are: names of sections and rows, and a small overview. All sizes are
// pixels of the screen, so the labels stay legible at any zoom.

export const FONT = "system-ui, sans-serif";

/** Distance from the edge of the map to the names of rows that run out of it. */
const EDGE_PX = 14;
const LINE_PX = 16;
const OVERVIEW_PX = 84;
const GAP_PX = 8;
/** Sizes of a price in a shape: the first that fits is used. */
const PRICE_PX = [10, 8.5];
/** Distances from a small shape at which its price may stand: towards the middle of the hall, or else away from it. */
const BESIDE_PX = [-18, -24, -30, -36, -42, 18, 26, 34];

export function write(context, text, x, y, size, colour) {
  context.font = `650 ${size}px ${FONT}`;
  context.textAlign = "center";
  context.textBaseline = "middle";
  context.fillStyle = colour;
  context.fillText(text, x, y);
}

function widthOf(context, text, size) {
  context.font = `650 ${size}px ${FONT}`;
  return context.measureText(text).width;
}

function pill(context, text, x, y, size, fill, ink) {
  const height = size * 1.6;
  const width = Math.max(widthOf(context, text, size) + size * 0.8, height);
  context.fillStyle = fill;
  context.beginPath();
  context.roundRect(x - width / 2, y - height / 2, width, height, height / 2);
  context.fill();
  write(context, text, x, y + 0.5, size, ink);
}

/** Returns a function that claims a box around a point, or returns false if an earlier label is there. */
function room() {
  const taken = [];
  return (x, y, width, height) => {
    const isFree = taken.every((other) => Math.abs(other.x - x) * 2 > other.width + width || Math.abs(other.y - y) * 2 > other.height + height);
    if (isFree) taken.push({ x, y, width, height });
    return isFree;
  };
}

const isInside = ({ width, height }, [x, y], inset = 0) => x >= inset && x <= width - inset && y >= inset && y <= height - inset;

/** Returns true if a label of this width covers no seat, stage or button, and is wholly on the map. */
function isClear(map, [x, y], width) {
  const [wide, high] = [width + map.pitchPx, LINE_PX * 0.8 + map.pitchPx * 0.6];
  const isOnMap = x > width / 2 && x < map.size.width - width / 2 && y > LINE_PX / 2 && y < map.size.height - map.toolsPx - LINE_PX / 2;
  return isOnMap && !map.hasStageAt(x, y) && map.seatsIn([x - wide / 2, y - high / 2, wide, high]).length === 0;
}

/**
 * Names the sections beside their seats. Without room there, a name is left out unless it `mayCover` seats. If the map
 * `hasRows` named, those names have the sections' sides.
 */
export function nameSections(map, context, { mayCover, hasRows }) {
  const { places, colours } = map;
  const claim = room();
  for (const { name, box, from, to } of places.sections) {
    if (from === to) continue;
    const [left, top] = map.onScreen(box.left, box.top);
    const [right, bottom] = map.onScreen(box.right, box.bottom);
    const [x, y] = [(left + right) / 2, (top + bottom) / 2];
    if (!isInside(map.size, [x, y])) continue;
    const width = widthOf(context, name, 11) + 6;
    const away = map.pitchPx / 2 + LINE_PX * 0.6;
    const beside = [[x, bottom + away], [x, top - away], [left - away - width / 2, y], [right + away + width / 2, y]];
    const at = beside.slice(0, hasRows ? 2 : 4).find((point) => isClear(map, point, width) && claim(...point, width, LINE_PX));
    if (at) write(context, name, ...at, 11, colours.soft);
    else if (mayCover && claim(x, y, width + 8, LINE_PX + 4)) pill(context, name, x, y, 12, colours.card, colours.ink);
  }
}

/** Writes a section's name and price into its shape, or only the price, turned to fit. Returns false if nothing fits. */
function labelInside(map, context, { section, outline, look }, [x, y]) {
  const fits = (width, height, angle) =>
    [[-1, -1], [1, -1], [-1, 1], [1, 1]].every(([across, down]) => {
      const [along, beside] = [(across * width) / 2, (down * height) / 2];
      return outline.covers(...map.at(x + along * Math.cos(angle) - beside * Math.sin(angle), y + along * Math.sin(angle) + beside * Math.cos(angle)));
    });
  if (fits(Math.max(widthOf(context, section.name, 11), widthOf(context, look.price, 11)), 22, 0)) {
    write(context, section.name, x, y - 6, 11, look.ink);
    write(context, look.price, x, y + 7, 11, look.ink);
    return true;
  }
  if (!look.isOpen) return true;
  // A long sign, such as NT$, is left to the legend.
  const digits = look.price.replace(/[^\d.,+]/g, "");
  const text = look.price.length - digits.length > 2 ? digits : look.price;
  // Text that is turned never stands on its head.
  const turns = [0, outline.angle, outline.angle + Math.PI / 2].map((angle) => Math.atan(Math.tan(angle)));
  const ways = PRICE_PX.flatMap((size) => turns.map((angle) => ({ size, angle })));
  const { size, angle } = ways.find(({ size, angle }) => fits(widthOf(context, text, size) - 1, size * 0.6, angle)) ?? {};
  if (!size) return false;
  context.save();
  context.translate(x, y);
  context.rotate(angle);
  write(context, text, 0, 0, size, look.ink);
  context.restore();
  return true;
}

/** Labels the shapes of sections. If most are too small, some of their prices stand beside them, or else on top. */
export function labelShapes(map, context, shapes) {
  const { box, colours } = map;
  const inView = shapes.map((shape) => [shape, map.onScreen(shape.outline.x, shape.outline.y)]).filter(([, at]) => isInside(map.size, at));
  const small = inView.filter(([shape, at]) => !labelInside(map, context, shape, at));
  if (small.length * 2 <= inView.length) return;
  const claim = room();
  const middle = map.onScreen((box.left + box.right) / 2, (box.top + box.bottom) / 2);
  const labels = small.map(([{ look }, [x, y]]) => {
    const width = widthOf(context, look.price, 10);
    const far = Math.hypot(x - middle[0], y - middle[1]) || 1;
    const points = BESIDE_PX.map((away) => [x + ((x - middle[0]) / far) * away, y + ((y - middle[1]) / far) * away]);
    return { text: look.price, width, over: [x, y], beside: points.find((point) => isClear(map, point, width + 2)) };
  });
  const hasRoom = labels.filter(({ beside }) => beside).length * 2 > labels.length;
  for (const { text, width, over, beside } of labels) {
    const at = hasRoom ? beside : over;
    if (at && claim(...at, width + 12, 22)) pill(context, text, ...at, 10, hasRoom ? "transparent" : colours.card, colours.ink);
  }
}

/** Returns the points at which a row runs out of the map, from left to right. */
function exitsOf(map, { from, to }) {
  const { places, size } = map;
  const exits = [];
  const point = (seat) => map.onScreen(places.x[seat], places.y[seat]);
  for (let seat = from + 1; seat < to; seat += 1) {
    const pair = [point(seat - 1), point(seat)];
    const [isFirstIn, isSecondIn] = pair.map((it) => isInside(size, it, EDGE_PX));
    if (isFirstIn === isSecondIn) continue;
    const [inner, outer] = isFirstIn ? pair : pair.reverse();
    const share = (axis, length) => {
      const edge = Math.min(Math.max(outer[axis], EDGE_PX), length - EDGE_PX);
      return edge === outer[axis] ? 1 : (edge - inner[axis]) / (outer[axis] - inner[axis]);
    };
    const part = Math.min(share(0, size.width), share(1, size.height));
    exits.push([0, 1].map((axis) => inner[axis] + (outer[axis] - inner[axis]) * part));
  }
  return exits.sort((one, other) => one[0] - other[0]);
}

/** Names each row in view: beside its first or last seat, or at the edge of the map if the row runs out of it. */
export function nameRows(map, context, inView) {
  const { places, colours, size } = map;
  const { x, y, pitch } = places;
  const rows = new Set();
  for (const seat of places.within(inView)) rows.add(places.rows[places.rowOf[seat]]);
  const beyond = (seat, next) => {
    const step = Math.max(pitch, 15 / map.view.scale) / (places.apart(seat, next) || 1);
    return seat === next ? [x[seat] - pitch, y[seat]] : [x[seat] - (x[next] - x[seat]) * step, y[seat] - (y[next] - y[seat]) * step];
  };
  const claim = room();
  const named = [...rows].map((row) => {
    const { label, from, to } = row;
    const ends = [beyond(from, Math.min(from + 1, to - 1)), beyond(to - 1, Math.max(to - 2, from))];
    const end = ends.find((at) => isInside(size, map.onScreen(...at), GAP_PX) && places.nearest(...at, pitch * 0.6, () => true) < 0);
    return { label, end, exit: exitsOf(map, row)[0] };
  });
  const isLeft = (exit) => exit?.[0] <= EDGE_PX + 1;
  // A strip along the left edge keeps the names apart from the seats that run under them.
  const hasStrip = named.some(({ end, exit }) => !end && isLeft(exit));
  if (hasStrip) {
    context.fillStyle = colours.card;
    context.fillRect(0, 0, 2 * EDGE_PX, size.height);
    context.fillStyle = colours.line;
    context.fillRect(2 * EDGE_PX, 0, 1, size.height);
  }
  for (const { label, end, exit } of named) {
    const width = widthOf(context, label, 12) + 6;
    if (exit && (!end || (hasStrip && isLeft(exit)))) {
      const left = Math.min(Math.max(exit[0], width / 2 + 2), size.width - width / 2 - 2);
      if (claim(left, exit[1], width, LINE_PX)) pill(context, label, left, exit[1], 13, colours.card, colours.ink);
    } else if (end && claim(...map.onScreen(...end), width - 4, 10)) write(context, label, ...map.onScreen(...end), Math.min(12, map.pitchPx * 0.8), colours.soft);
  }
}

/** Returns the place of the overview on the map, and its scale. */
export function overviewOf({ box, size, places }) {
  const [wide, high] = [box.right - box.left, box.bottom - box.top].map((length) => length + places.pitch);
  const scale = Math.min((OVERVIEW_PX * 1.2) / wide, OVERVIEW_PX / high);
  const [width, height] = [wide * scale + 2 * GAP_PX, high * scale + 2 * GAP_PX];
  return { left: size.width - width - GAP_PX, top: GAP_PX, width, height, scale };
}

/** Draws the whole hall in a corner with a frame around the part in view, and names the section in the middle. */
export function drawOverview(map, context, inView) {
  const { box, places, colours, platform, size } = map;
  const { left, top, width, height, scale } = overviewOf(map);
  context.save();
  context.beginPath();
  context.roundRect(left, top, width, height, GAP_PX);
  Object.assign(context, { fillStyle: colours.card, strokeStyle: colours.edge, lineWidth: 1, lineJoin: "round" });
  context.fill();
  context.stroke();
  context.clip();
  context.translate(left + width / 2, top + height / 2);
  context.scale(scale, scale);
  context.translate(-(box.left + box.right) / 2, -(box.top + box.bottom) / 2);
  Object.assign(context, { fillStyle: colours.gone, strokeStyle: colours.gone, lineWidth: places.pitch });
  for (const { outline } of map.outlines) {
    context.fill(outline.path);
    if (map.outlines.length < 20) context.stroke(outline.path);
  }
  for (const [, , , ...area] of places.areas) context.fillRect(...area);
  context.fillStyle = colours.line;
  if (platform) context.fillRect(platform.x - platform.width / 2, platform.y - platform.height / 2, platform.width, platform.height);
  context.fillStyle = colours.ink;
  for (const seat of map.chosen) context.fillRect(places.x[seat] - 1.5 / scale, places.y[seat] - 1.5 / scale, 3 / scale, 3 / scale);
  Object.assign(context, { strokeStyle: colours.accent, lineWidth: 2 / scale });
  context.strokeRect(inView.left, inView.top, inView.right - inView.left, inView.bottom - inView.top);
  context.restore();

  const seat = places.nearest(...map.at(size.width / 2, size.height / 2), places.pitch * 6, () => true);
  if (seat < 0 || places.sections.length < 2) return;
  const section = places.sectionOf(seat);
  const wide = widthOf(context, section.name, 14);
  const x = Math.min(size.width / 2, left - GAP_PX * 2 - wide / 2);
  // At the upper edge the name may lie over the seats of another section.
  const above = map.onScreen(0, section.box.top)[1] - map.pitchPx / 2 - LINE_PX;
  const y = above > GAP_PX + 12 && isClear(map, [x, above], wide) ? above : GAP_PX + 12;
  pill(context, section.name, x, y, 14, colours.ink, colours.card);
}
