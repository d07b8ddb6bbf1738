// Keyboard control of the seat list: one tab stop, and arrow keys that move from seat to seat as they lie in the hall.

/** Rows that Page Up and Page Down move by. */
const PAGE_ROWS = 5;

export function walkable(list, { hall, boxes, focused }) {
  const rows = new Map();
  for (const seat of boxes.keys()) {
    const row = hall.rowOf[seat];
    if (rows.has(row)) rows.get(row).push(seat);
    else rows.set(row, [seat]);
  }
  const all = [...rows.values()];
  const inputs = [...boxes.values()];
  if (inputs.length === 0) return;
  let current = inputs.find((box) => box.checked) ?? inputs.find((box) => !box.disabled) ?? inputs[0];
  for (const box of inputs) box.tabIndex = box === current ? 0 : -1;

  const go = (seat) => {
    const next = boxes.get(seat);
    if (!next) return;
    current.tabIndex = -1;
    current = next;
    current.tabIndex = 0;
    current.focus();
  };
  const isFree = (seat) => !boxes.get(seat).disabled;

  /** Returns the free seat of a row that is nearest to another seat. */
  const nearest = (row, seat) => {
    const free = row.filter(isFree);
    const byDistance = (best, one) => (hall.apart(one, seat) < hall.apart(best, seat) ? one : best);
    return free.length > 0 ? free.reduce(byDistance) : undefined;
  };
  const rowsAway = (seat, by) => {
    const at = all.findIndex((row) => row.includes(seat));
    const step = Math.sign(by);
    for (let next = Math.min(Math.max(at + by, 0), all.length - 1); next !== at && all[next]; next += step) {
      const found = nearest(all[next], seat);
      if (found !== undefined) return found;
    }
    return undefined;
  };
  const beside = (seat, by) => {
    const row = all.find((row) => row.includes(seat));
    for (let next = row.indexOf(seat) + by; row[next] !== undefined; next += by) if (isFree(row[next])) return row[next];
    return undefined;
  };
  const ways = {
    ArrowLeft: (seat) => beside(seat, -1),
    ArrowRight: (seat) => beside(seat, 1),
    ArrowUp: (seat) => rowsAway(seat, -1),
    ArrowDown: (seat) => rowsAway(seat, 1),
    PageUp: (seat) => rowsAway(seat, -PAGE_ROWS),
    PageDown: (seat) => rowsAway(seat, PAGE_ROWS),
    Home: (seat) => all.find((row) => row.includes(seat)).find(isFree),
    End: (seat) => all.find((row) => row.includes(seat)).findLast(isFree),
  };
  list.addEventListener("keydown", (event) => {
    const seat = Number(event.target.dataset?.place ?? NaN);
    const way = ways[event.key];
    if (!way || Number.isNaN(seat)) return;
    event.preventDefault();
    go(way(seat));
  });
  // Another buyer may take the seat that is the tab stop.
  list.addEventListener("taken", () => {
    if (!current.disabled) return;
    current.tabIndex = -1;
    current = inputs.find((box) => !box.disabled) ?? current;
    current.tabIndex = 0;
  });
  list.addEventListener("focusin", ({ target }) => {
    if (target.dataset.place !== undefined) focused(Number(target.dataset.place));
  });
}
