// Writes on a map what tells people where they are: names of sections and rows, and a small overview. All sizes are
// pixels of the screen, so the labels stay legible at any zoom.

export const FONT = "system-ui, sans-serif";

/** Distance from the edge of the map to the names of rows that run out of it. */
const EDGE_PX = 14;
const LINE_PX = 16;
const OVERVIEW_PX = 84;
const GAP_PX = 8;
/** Sizes of a name in a shape: the first that fits is used. */
const NAME_PX = [11, 9];
/** Distances from a stand at which its label may be: towards the middle of the hall, or else away from it. */
const BESIDE_PX = [-28, -36, -44, -52, -60, -70, -78, -86, -96, -112, 28, 36, 44, 56];
/** The number or letter that tells the sections of one stand apart, as in "North 12" or "West B". */
const SUFFIX = /(?:[A-Z]?\d+[A-Z]?|[A-Z](?:-\d+)?)$/;
const CORNERS = [[-1, -1], [1, -1], [-1, 1], [1, 1]];
const ARROWS = "→↘↓↙←↖↑↗";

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
export function room() {
  const taken = [];
  return (x, y, width, height) => {
    const isFree = taken.every((other) => Math.abs(other.x - x) * 2 > other.width + width || Math.abs(other.y - y) * 2 > other.height + height);
    if (isFree) taken.push({ x, y, width, height });
    return isFree;
  };
}

const isInside = ({ width, height }, [x, y], inset = 0) => x >= inset && x <= width - inset && y >= inset && y <= height - inset;

/** Returns true if a label of this width covers no seat, stage or button, and is wholly on the map. */
function isClear(map, [x, y], width, height = LINE_PX * 0.8) {
  const [wide, high] = [width + map.pitchPx, height + map.pitchPx * 0.6];
  const foot = x + width / 2 < map.size.width - 200 && map.size.width > 480 ? 0 : map.toolsPx;
  const isOnMap = x > width / 2 && x < map.size.width - width / 2 && y > LINE_PX / 2 && y < map.size.height - foot - LINE_PX / 2;
  return isOnMap && !map.hasStageAt(x, y) && map.seatsIn([x - wide / 2, y - high / 2, wide, high]).length === 0;
}

/** Names the sections beside their seats. Without room there, a name is left out unless it `mayCover` seats. */
export function nameSections(map, context, { mayCover, claim }) {
  const { places, colours } = map;
  for (const { name, box, from, to } of places.sections) {
    if (from === to || from === map.section?.from) continue;
    const [left, top] = map.onScreen(box.left, box.top);
    const [right, bottom] = map.onScreen(box.right, box.bottom);
    const [x, y] = [(left + right) / 2, (top + bottom) / 2];
    if (!isInside(map.size, [x, y])) continue;
    const width = widthOf(context, name, 11) + 6;
    const away = map.pitchPx / 2 + LINE_PX * 0.6;
    const beside = [[x, bottom + away], [x, top - away], [left - away - width / 2, y], [right + away + width / 2, y]];
    const at = !map.section && beside.find((point) => isClear(map, point, width) && claim(...point, width, LINE_PX));
    if (at) write(context, name, ...at, 11, colours.soft);
    else if (mayCover && claim(x, y, width + 8, LINE_PX + 4)) pill(context, name, x, y, 12, colours.card, colours.ink);
  }
}

/** Writes as much into a shape as fits upright: name and price, the name, or its suffix. Returns true if all did. */
function labelInside(map, context, { section, outline, look }, [x, y]) {
  const fits = (width, height) => CORNERS.every(([across, down]) => outline.covers(...map.at(x + (across * width) / 2, y + (down * height) / 2)));
  if (fits(Math.max(widthOf(context, section.name, 11), widthOf(context, look.price, 11)), 22)) {
    write(context, section.name, x, look.price ? y - 6 : y, 11, look.ink);
    write(context, look.price, x, y + 7, 11, look.ink);
    return true;
  }
  const text = SUFFIX.exec(section.name)?.[0] ?? section.name;
  const size = NAME_PX.find((size) => fits(widthOf(context, text, size) - 3, size * 0.4));
  if (size) write(context, text, x, y + 0.5, size, look.ink);
  return false;
}

/** Labels the shapes of sections. Small ones with the same stand and price share one label beside them. */
export function labelShapes(map, context, shapes) {
  const { box, colours } = map;
  const stands = new Map();
  for (const shape of shapes) {
    const at = map.onScreen(shape.outline.x, shape.outline.y);
    if (!isInside(map.size, at) || labelInside(map, context, shape, at) || !shape.look.isOpen) continue;
    const lines = [shape.section.name.replace(SUFFIX, "").trim(), shape.look.price].filter(Boolean);
    const key = lines.join("\n");
    if (!stands.has(key)) stands.set(key, { lines, points: [] });
    stands.get(key).points.push(at);
  }
  const claim = room();
  const middle = map.onScreen((box.left + box.right) / 2, (box.top + box.bottom) / 2);
  for (const { lines, points } of stands.values()) {
    const [width, height] = [Math.max(...lines.map((line) => widthOf(context, line, 12))) + 6, lines.length * LINE_PX];
    const beside = [0.5, 0.3, 0.7].map((share) => points[Math.floor(points.length * share)]).flatMap(([x, y]) => {
      const far = Math.hypot(x - middle[0], y - middle[1]) || 1;
      return BESIDE_PX.map((away) => [x + ((x - middle[0]) / far) * away, y + ((y - middle[1]) / far) * away]);
    });
    const coversRing = ([x, y]) => CORNERS.some(([across, down]) => map.hasRingAt(x + (across * width) / 2, y + (down * height) / 2));
    const at = beside.find((point) => isClear(map, point, width, height) && !coversRing(point) && claim(...point, width, height));
    if (at) lines.forEach((line, row) => write(context, line, at[0], at[1] + (row + 0.5) * LINE_PX - height / 2, 12, colours.ink));
  }
}

/** Returns the points at which a row runs out of the map, from left to right, except where it only grazes the edge. */
function exitsOf(map, { from, to }) {
  const { places, size } = map;
  const exits = [];
  const point = (seat) => map.onScreen(places.x[seat], places.y[seat]);
  for (let seat = from + 1; seat < to; seat += 1) {
    const pair = [point(seat - 1), point(seat)];
    const [isFirstIn, isSecondIn] = pair.map((it) => isInside(size, it, EDGE_PX) && it[1] >= EDGE_PX + map.headPx);
    if (isFirstIn === isSecondIn) continue;
    const [inner, outer] = isFirstIn ? pair : pair.reverse();
    const share = (axis, length) => {
      const edge = Math.min(Math.max(outer[axis], EDGE_PX + axis * map.headPx), length - EDGE_PX);
      return edge === outer[axis] ? 1 : (edge - inner[axis]) / (outer[axis] - inner[axis]);
    };
    const part = Math.min(share(0, size.width), share(1, size.height));
    // A name at the side would be taken for that of a level row, and one at the top or bottom for that of a steep one.
    const [along, across] = share(0, size.width) === part ? [1, 0] : [0, 1];
    if (Math.abs(outer[along] - inner[along]) > 1.5 * Math.abs(outer[across] - inner[across])) continue;
    exits.push([0, 1].map((axis) => inner[axis] + (outer[axis] - inner[axis]) * part));
  }
  return exits.sort((one, other) => one[0] - other[0]);
}

/** Returns the leftmost point of a row that is in view, or undefined if the row is too steep to be named at the side. */
function levelStartOf(map, { from, to }) {
  const { places, size } = map;
  const points = Array.from({ length: to - from }, (_, step) => map.onScreen(places.x[from + step], places.y[from + step]));
  const [first, second] = points.filter((it) => isInside(size, it) && it[1] > map.headPx).sort((one, other) => one[0] - other[0]);
  return second && Math.abs(second[1] - first[1]) < (second[0] - first[0]) / 2 ? first : undefined;
}

/** Names each row in view: at both ends where there is room, or at the edge of the map if the row runs out of it. */
export function nameRows(map, context, inView, claim) {
  const { places, colours, size } = map;
  const { x, y, pitch } = places;
  const rows = new Set();
  for (const seat of places.within(inView)) if (map.isInFocus(seat)) rows.add(places.rows[places.rowOf[seat]]);
  const letters = Math.min(Math.max(map.pitchPx * 0.9, 9), 12);
  const beyond = (seat, next) => {
    const step = ((map.pitchPx * (map.section ? 0.7 : 0.45) + letters * 0.85) / map.view.scale) / (places.apart(seat, next) || 1);
    return seat === next ? [x[seat] - pitch, y[seat]] : [x[seat] - (x[next] - x[seat]) * step, y[seat] - (y[next] - y[seat]) * step];
  };
  const isFree = (at) => isInside(size, map.onScreen(...at), GAP_PX) && map.onScreen(...at)[1] > map.headPx && places.nearest(...at, pitch * 0.4 + (letters * 0.4) / map.view.scale, map.isInFocus) < 0;
  // From far away, the names of boxes and tables would be larger than their rows.
  const named = [...rows].filter(({ from, to }) => (to - from) * map.pitchPx > 40 || map.isNear(false)).sort((one, other) => one.from - other.from).map((row) => {
    const { label, from, to } = row;
    const ends = [beyond(from, Math.min(from + 1, to - 1)), beyond(to - 1, Math.max(to - 2, from))].filter(isFree);
    return { row, label, ends, end: ends[0], exit: exitsOf(map, row)[0] };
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
  const starts = new Map(hasStrip ? named.map(({ row, exit }) => [row, isLeft(exit) ? exit : levelStartOf(map, row)]) : []);
  // Of two rows side by side, the strip names the nearer one.
  const distance = ({ row }) => starts.get(row)?.[0] ?? size.width;
  for (const { row, label, ends, end, exit } of named.sort((one, other) => distance(one) - distance(other))) {
    const width = widthOf(context, label, 12) + 6;
    const nameAt = (across, down) => {
      const left = Math.min(Math.max(across, width / 2 + 2), size.width - width / 2 - 2);
      const hasRoom = claim(left, down, width, LINE_PX);
      if (hasRoom) pill(context, label, left, down, 13, colours.card, colours.ink);
      return hasRoom;
    };
    const start = starts.get(row);
    if (start && nameAt(EDGE_PX, Math.min(Math.max(start[1], map.headPx + GAP_PX), size.height - GAP_PX))) continue;
    if (exit && !end) {
      if (!start) nameAt(...exit);
      continue;
    }
    for (const at of ends.map((it) => map.onScreen(...it))) {
      if (hasStrip && at[0] < 2 * EDGE_PX + GAP_PX) continue;
      if (claim(...at, widthOf(context, label, letters) + 2, letters * 0.8)) write(context, label, ...at, letters, colours.soft);
    }
  }
}

/** Returns the place of the overview on the map, and its scale. */
export function overviewOf({ box, size, places, platform }, head) {
  const [wide, high] = [box.right - box.left, box.bottom - box.top].map((length) => length + places.pitch);
  const side = Math.min(OVERVIEW_PX, size.width / 7);
  const scale = Math.min((side * 1.2) / wide, side / high);
  const caption = platform ? LINE_PX : 0;
  const [width, height] = [Math.max(wide * scale, side) + 2 * GAP_PX, high * scale + 2 * GAP_PX + caption];
  return { left: size.width - width - GAP_PX, top: head + GAP_PX, width, height, scale, caption };
}

/** Returns the stage's name, with an arrow that points to it from the middle of the view. */
function wayToStage(map) {
  const { platform, size } = map;
  const [x, y] = map.onScreen(platform.x, platform.y);
  const arrow = ARROWS.at(Math.round(Math.atan2(y - size.height / 2, x - size.width / 2) / (Math.PI / 4)));
  return `${map.stage} ${arrow}\ufe0e`;
}

/** Writes the way to the stage and the section in the middle, on a map that has no room for the overview. */
export function drawBearings(map, context) {
  const { places, colours, platform, size } = map;
  const seat = places.nearest(...map.at(size.width / 2, size.height / 2), places.pitch * 6, () => true);
  const namesSection = seat >= 0 && places.sections.length > 1 && !map.section;
  const words = [platform && wayToStage(map), namesSection && places.sectionOf(seat).name].filter(Boolean).join(" · ");
  if (!words) return;

  const x = size.width - GAP_PX * 2 - widthOf(context, words, 12) / 2;
  pill(context, words, x, map.headPx + GAP_PX * 2, 12, colours.ink, colours.card);
}

/** Draws the whole hall in a corner with a frame through the `corners` of the view, and names the section in the middle. */
export function drawOverview(map, context, corners) {
  const { box, places, colours, platform, size } = map;
  const { left, top, width, height, scale, caption } = overviewOf(map, map.headPx);
  context.save();
  context.beginPath();
  context.roundRect(left, top, width, height, GAP_PX);
  Object.assign(context, { fillStyle: colours.card, strokeStyle: colours.edge, lineWidth: 1, lineJoin: "round" });
  context.fill();
  context.stroke();
  context.clip();
  if (platform) write(context, wayToStage(map), left + width / 2, top + height - caption * 0.7, 11, colours.ink);
  context.translate(left + width / 2, top + (height - caption) / 2);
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
  context.beginPath();
  for (const corner of corners) context.lineTo(...corner);
  context.closePath();
  context.stroke();
  context.restore();

  const seat = places.nearest(...map.at(size.width / 2, size.height / 2), places.pitch * 6, () => true);
  if (seat < 0 || places.sections.length < 2 || map.section) return;
  const section = places.sectionOf(seat);
  const wide = widthOf(context, section.name, 14);
  const x = Math.min(size.width / 2, left - GAP_PX * 2 - wide / 2);
  // At the upper edge the name may lie over the seats of another section.
  const above = map.onScreen(0, section.box.top)[1] - map.pitchPx / 2 - LINE_PX;
  const y = above > GAP_PX + 12 && isClear(map, [x, above], wide) ? above : GAP_PX + 12;
  pill(context, section.name, x, y, 14, colours.ink, colours.card);
}
