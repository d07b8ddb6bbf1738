// Editor for halls: blocks are moved on the map, and changed by their numbers beside it.

import { el, fill } from "../shared/dom.js";
import { count } from "../shared/format.js";
import { follow, sight } from "../shared/gestures.js";
import { hall as read } from "../shared/hall.js";
import { SeatMap, inkOn } from "../shared/seat-map.js";
import { t } from "../shared/texts.js";
import { download, field, select } from "../shared/ui.js";
import { newBlock, planOf, problemsOf, seatsOf } from "./blocks.js";
import { placesOf } from "./hall-map.js";
import { mapOf } from "./plan.js";

const KEPT = "rowlock.draft.drawing";
const UNDO_MAX = 100;
/** Gap between two blocks, in the plan's unit. */
const BETWEEN = 190;

const whole = (min, max) => ({ type: "number", inputmode: "numeric", min, max, step: 1, required: true });
const NAMES = { rows: () => t("Rows of seats"), tables: () => t("Tables"), standing: () => t("Standing room"), fixed: () => t("Seats of a plan") };

/** Settings of each kind of block, as `[key, label, options]`. */
const PARTS = {
  rows: () => [
    ["rows", t("Rows"), whole(1, 200)],
    ["seats", t("Seats in a row"), whole(1, 200)],
    ["curve", t("Curve"), { type: "range", min: 0, max: 100 }],
    ["aisles", t("Aisles"), { choices: [["none", t("None")], ["middle", t("One")], ["sides", t("Two")]] }],
    ["firstRow", t("First row"), { maxlength: 4, required: true }],
    ["firstSeat", t("First seat"), whole(0, 10_000)],
    ["step", t("Numbers"), { choices: [[1, "1, 2, 3 …"], [2, "1, 3, 5 …"]] }],
    ["fromRight", t("Count from the right"), { tick: true }],
  ],
  tables: () => [
    ["lines", t("Rows of tables"), whole(1, 50)],
    ["tables", t("Tables in a row"), whole(1, 50)],
    ["chairs", t("Seats at a table"), whole(1, 40)],
    ["firstRow", t("First table"), { maxlength: 4, required: true }],
  ],
  standing: () => [
    ["capacity", t("People"), whole(1, 1_000_000)],
    ["width", t("Width (cm)"), whole(50, 20_000)],
    ["height", t("Depth (cm)"), whole(50, 20_000)],
  ],
  fixed: () => [],
};

/** `changed()` is called after each change. The blocks are kept until the hall is saved. */
export function drawing(first, changed) {
  let blocks = first ?? JSON.parse(localStorage.getItem(KEPT) ?? "null") ?? [newBlock("rows", { name: t("Stalls") })];
  let current = blocks[0];
  let isMarking = false;
  const [past, future] = [[], []];
  const chosen = new Set();
  const panel = el("div.stack");
  const notes = el("ul.plain.stack.tight");
  const canvas = el("canvas.drawing", { "aria-label": t("The hall as it is drawn") });
  const planNow = (name = "") => planOf(name, blocks);
  const placesNow = () => placesOf(read(mapOf(planNow())));
  let places = placesNow();
  let seats = seatsOf(blocks);

  // The map.

  const { element, pointed } = sight(canvas, () => map, (seat) => [seats[seat].block.name, t("row {0}", seats[seat].row), t("seat {0}", seats[seat].label), seats[seat].category].join(" · "));
  const lookOf = (seat) => `${seats[seat].block === current && !isMarking ? "A" : "S"}${places.category[seat]}`;
  const paint = (look) => {
    const fill = places.categories[look.slice(1)][1];
    return look[0] === "A" ? { fill, line: getComputedStyle(canvas).getPropertyValue("--ink"), ink: inkOn(fill) } : { fill, ink: inkOn(fill) };
  };
  const areaWords = (at) => [places.areas[at][0], String(places.areas[at][2])];
  const map = new SeatMap(canvas, places, { chosen, stage: t("Stage"), lookOf, paint, areaWords, canTake: () => true });

  /** The block under a point of the canvas. */
  function blockAt({ x, y }) {
    const area = map.areaAt(x, y);
    if (area >= 0) return blocks.filter(({ kind }) => kind === "standing")[area];
    const seat = places.nearest(...map.at(x, y), places.pitch * 2, () => true);
    return seat < 0 ? null : seats[seat].block;
  }

  const grab = (at) => {
    const block = isMarking ? null : blockAt(at);
    return block && {
      move(x, y) {
        // The map is drawn in millimetres.
        block.x += x / map.view.scale / 10;
        block.y += y / map.view.scale / 10;
        if (current !== block) choose(block);
        draw();
      },
      drop: commit,
    };
  };
  const tapped = (at) => {
    if (isMarking) {
      const seat = map.seatAt(at);
      if (seat >= 0 && !chosen.delete(seat)) chosen.add(seat);
      showPanel();
    } else if (blockAt(at)) choose(blockAt(at));
    map.draw();
  };
  const framed = (frame) => {
    for (const seat of map.seatsIn(frame)) chosen.add(seat);
    showPanel();
    map.draw();
  };
  follow(canvas, map, { tapped, pointed, grab, framed, isFraming: () => isMarking });

  function draw() {
    places = placesNow();
    seats = seatsOf(blocks);
    map.show(places);
  }

  // Undo and redo.

  let state = JSON.stringify(blocks);

  function commit() {
    const now = JSON.stringify(blocks);
    if (now === state) return;
    past.push(state);
    if (past.length > UNDO_MAX) past.shift();
    future.length = 0;
    state = now;
    settle();
  }

  function settle() {
    localStorage.setItem(KEPT, state);
    undo.disabled = past.length === 0;
    redo.disabled = future.length === 0;
    const problems = problemsOf(blocks, places);
    const words = places.count + blocks.reduce((sum, { kind, capacity }) => sum + (kind === "standing" ? Number(capacity) : 0), 0);
    fill(notes, el("li.strong", count(words, "place")), problems.map(({ block, text }) => el("li", el("button.text.danger", { type: "button", onclick: () => choose(block) }, text))));
    changed();
  }

  const step = (from, to) => () => {
    if (from.length === 0) return;
    to.push(state);
    state = from.pop();
    const at = blocks.indexOf(current);
    blocks = JSON.parse(state);
    current = blocks[at] ?? blocks[0];
    chosen.clear();
    draw();
    showPanel();
    settle();
  };
  const undo = el("button", { type: "button", onclick: step(past, future), disabled: true }, t("Undo"));
  const redo = el("button", { type: "button", onclick: step(future, past), disabled: true }, t("Redo"));

  // The panel beside the map.

  function choose(block) {
    current = block;
    showPanel();
    map.repaint();
  }

  const input = (target, [key, label, { choices, tick, ...options } = {}]) => {
    const take = (it) => {
      it.addEventListener("input", () => {
        if (!it.checkValidity()) return;
        target[key] = tick ? it.checked : typeof target[key] === "number" ? Number(it.value) : it.value;
        draw();
      });
      it.addEventListener("change", commit);
      return it;
    };
    if (tick) return el("label.check", take(el("input", { type: "checkbox", checked: target[key] })), label);
    const it = field(label, { ...options, value: target[key], ...(choices && { as: select({}, choices.map(([value, words]) => [String(value), words]), String(target[key])) }) });
    take(it.querySelector("input, select"));
    return it;
  };

  function showPanel() {
    if (isMarking) return fill(panel, marking());
    if (!current) return fill(panel, el("p.soft", t("Add a block, and move it where it belongs.")));
    const remove = () => {
      blocks = blocks.filter((block) => block !== current);
      current = blocks[0];
      draw();
      showPanel();
      commit();
    };
    const copy = () => add({ ...structuredClone(current), name: "" });
    fill(
      panel,
      el("h3", NAMES[current.kind]()),
      el(
        "div.columns.thirds",
        [["name", t("Called"), { required: true, maxlength: 255 }], ["category", t("Price category"), { placeholder: current.name, maxlength: 255 }], ...PARTS[current.kind](), current.kind !== "standing" && ["turn", t("Turned"), { type: "range", min: -180, max: 180, step: 5 }]]
          .filter(Boolean)
          .map((part) => input(current, part)),
      ),
      el("div.line", el("button", { type: "button", onclick: copy }, t("Copy")), el("button.danger", { type: "button", onclick: remove }, t("Remove"))),
    );
  }

  /** Marks all chosen seats. */
  function marking() {
    const set = (change) => {
      for (const at of chosen) {
        const { block, key } = seats[at];
        block.marks[key] = { ...block.marks[key], ...change };
      }
      chosen.clear();
      draw();
      showPanel();
      commit();
    };
    if (chosen.size === 0) return el("p.soft", t("Tap seats, or draw a frame around them."));
    const category = el("input", { list: "drawn-categories", maxlength: 255 });
    const known = el("datalist", { id: "drawn-categories" }, places.categories.map(([value]) => el("option", { value })));
    const button = (words, change) => el("button", { type: "button", onclick: () => set(change()) }, words);
    return [
      el("h3", count(chosen.size, "seat")),
      el("div.line", el("div.grow", field(t("Price category"), { as: category }), known), button(t("Set"), () => ({ category: category.value.trim() }))),
      el(
        "div.line",
        button(t("Wheelchair place"), () => ({ wheelchair: true })),
        button(t("Companion seat"), () => ({ companion: true })),
        button(t("Restricted view"), () => ({ restrictedView: true })),
        button(t("No seat here"), () => ({ gone: true })),
      ),
      button(t("Plain seats"), () => ({ wheelchair: false, companion: false, restrictedView: false, category: "" })),
    ];
  }

  function add(block) {
    const low = Math.max(0, ...seats.map(({ y }) => y), ...blocks.filter(({ kind }) => kind === "standing").map(({ y, height }) => y + height));
    const x = blocks[0]?.x ?? 0;
    blocks.push({ ...block, x, y: blocks.length === 0 ? 0 : Math.round(low + BETWEEN) });
    current = blocks.at(-1);
    draw();
    map.showAll();
    showPanel();
    commit();
    panel.querySelector("input")?.focus();
  }
  const more = (kind) => el("button", { type: "button", onclick: () => add(newBlock(kind)) }, `+ ${NAMES[kind]()}`);
  const mark = el("input", { type: "checkbox", onchange: ({ target }) => {
    isMarking = target.checked;
    chosen.clear();
    showPanel();
    map.repaint();
  } });
  const save = () => {
    const { seatMap, seatMapCompanion } = planNow(t("Hall"));
    const file = (content, name) => download(new Blob([JSON.stringify(content, null, 1)], { type: "application/json" }), name);
    file(seatMap, "hall.json");
    file(seatMapCompanion, "hall.companion.json");
  };

  showPanel();
  settle();
  return {
    element: el(
      "div.stack",
      el("div.line", more("rows"), more("tables"), more("standing"), undo, redo),
      element,
      el("div.line.apart", el("label.check", mark, t("Mark single seats")), el("button.text", { type: "button", onclick: save }, t("Save as a pretix plan"))),
      el("section.card.stack", panel),
      notes,
    ),
    plan: planNow,
    /** Returns the reason why the hall can't be saved yet, if there is one. */
    problem: () => (blocks.length === 0 ? t("Add a block, and move it where it belongs.") : problemsOf(blocks, places)[0]?.text),
    /** Deletes the kept blocks, once the hall is saved. */
    forget: () => localStorage.removeItem(KEPT),
  };
}
