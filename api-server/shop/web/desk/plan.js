// Makes a seating plan from a description of the hall: parts from front to back, with rows of seats or standing room.
// Lengths are in the plan's unit, ten millimetres.

const SEAT = 55;
const ROW = 95;
const AISLE = 110;
const BETWEEN = 190;
const STAGE = 330;
const STANDING_WIDTH = 1_200;
/** People who fit on a square metre. */
const CROWD = 3;
/** Distinguishable in any order, also by the colour-blind (Tol's bright set). */
const COLOURS = ["#4477aa", "#ee6677", "#228833", "#ccbb44", "#aa3377", "#66ccee", "#bb5544", "#777788"];

export const newPart = (kind, name) =>
  kind === "standing" ? { kind, name, capacity: "", category: "" } : { kind: "seats", name, rows: "", seats: "", aisle: "none", first: "A", category: "" };

const letters = (at) => (at < 26 ? "" : letters(Math.floor(at / 26) - 1)) + String.fromCharCode(65 + (at % 26));

/** Returns the names of the rows of a part. */
const rowNames = ({ first, rows }) => Array.from({ length: Number(rows) }, (_, at) => (first === "1" ? String(at + 1) : letters(at)));

/** Returns the positions of the seats of a row, from its left end. */
function places({ seats, aisle }) {
  const many = Number(seats);
  const third = Math.round(many / 3);
  const gaps = { none: [], middle: [Math.round(many / 2)], sides: [third, many - third] }[aisle];
  return Array.from({ length: many }, (_, at) => at * SEAT + gaps.filter((gap) => at >= gap).length * AISLE);
}

const categoryOf = (part) => part.category.trim() || part.name.trim();

/** Returns the plan and its companion, as `POST /venues` takes them. */
export function planOf(name, parts) {
  const rows = parts.map((part) => (part.kind === "seats" ? places(part) : []));
  const hasStanding = parts.some(({ kind }) => kind === "standing");
  const width = Math.max(SEAT, hasStanding ? STANDING_WIDTH : 0, ...rows.map((row) => row.at(-1) ?? 0));
  const [zones, areas] = [[], []];
  let top = STAGE;
  parts.forEach((part, at) => {
    const category = categoryOf(part);
    if (part.kind === "standing") {
      const height = Math.min(Math.max((Number(part.capacity) / CROWD / width) * 10_000, 260), 1_400);
      areas.push({ name: part.name.trim(), category, capacity: Number(part.capacity), x: 0, y: top, width, height: Math.round(height) });
      top += Math.round(height) + BETWEEN;
      return;
    }
    const left = Math.round((width - rows[at].at(-1)) / 2);
    const zone = part.name.trim();
    const row = (label, line) => ({
      row_number: label,
      row_number_position: "both",
      position: { x: 0, y: line * ROW },
      seats: rows[at].map((x, seat) => ({ seat_number: String(seat + 1), seat_guid: `${zone}-${label}-${seat + 1}`, position: { x, y: 0 }, category })),
    });
    zones.push({ name: zone, position: { x: left, y: top }, rows: rowNames(part).map(row) });
    top += (Number(part.rows) - 1) * ROW + BETWEEN;
  });
  const names = [...new Set(parts.map(categoryOf))];
  const categories = names.map((name, at) => ({ name, color: COLOURS[at % COLOURS.length] }));
  const focus = zones.length > 0 ? { x: Math.round(width / 2), y: 60 } : null;
  return { seatMap: { name, categories, zones, size: { width, height: top - BETWEEN } }, seatMapCompanion: { version: 1, focus, areas } };
}

/** Returns the map as `GET /venues/{id}/seat-map` will, so that it can be drawn at once. */
export function mapOf({ seatMap, seatMapCompanion }) {
  const mm = (length) => length * 10;
  return {
    width: mm(seatMap.size.width),
    height: mm(seatMap.size.height),
    categories: seatMap.categories.map(({ name, color }) => ({ name, colour: color })),
    focus: seatMapCompanion.focus && { x: mm(seatMapCompanion.focus.x), y: mm(seatMapCompanion.focus.y) },
    sections: seatMap.zones.map((zone) => ({
      name: zone.name,
      rows: zone.rows.map((row) => ({
        label: row.row_number,
        seats: row.seats.map((seat) => ({
          seatNumber: seat.seat_number,
          x: mm(zone.position.x + row.position.x + seat.position.x),
          y: mm(zone.position.y + row.position.y + seat.position.y),
          category: seat.category,
        })),
      })),
    })),
    areas: seatMapCompanion.areas.map((area) => ({ ...area, x: mm(area.x), y: mm(area.y), width: mm(area.width), height: mm(area.height) })),
  };
}
