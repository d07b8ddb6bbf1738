// Editor for halls, in the whole window: blocks are moved on the map, and changed by their numbers beside it.

import { el, fill, fresh } from "../shared/dom.js";
import { count, number } from "../shared/format.js";
import { follow, sight } from "../shared/gestures.js";
import { placesWords } from "../shared/hall.js";
import { SeatMap, inkOn } from "../shared/seat-map.js";
import { t } from "../shared/texts.js";
import { download, field, select } from "../shared/ui.js";
import { BETWEEN, mapOf, newBlock, planOf, problemsOf, seatsOf } from "./blocks.js";
import { placesOf } from "./hall-map.js";
import { keep, tracing } from "./trace.js";

const KEPT = "rowlock.draft.drawing";
const UNDO_MAX = 100;
/** Millimetres, in which the map is drawn, in one unit of a plan. */
const UNIT_MM = 10;
/** Steps of the arrow keys, in the plan's unit. */
const ARROWS = { ArrowLeft: [-10, 0], ArrowRight: [10, 0], ArrowUp: [0, -10], ArrowDown: [0, 10] };

const whole = (min, max) => ({ type: "number", inputmode: "numeric", min, max, step: 1, required: true });
const NAMES = { rows: () => t("Rows of seats"), tables: () => t("Tables"), standing: () => t("Standing room"), fixed: () => t("Seats of a plan") };

/** Settings of each kind of block, as `[key, label, options]`. */
const PARTS = {
  rows: () => [
    ["rows", t("Rows"), whole(1, 500)],
    ["seats", t("Seats in a row"), whole(1, 500)],
    ["aisles", t("Aisles"), { choices: [["none", t("None")], ["middle", t("One")], ["sides", t("Two")]] }],
    ["firstRow", t("First row"), { maxlength: 4, required: true }],
    ["firstSeat", t("First seat"), whole(0, 10_000)],
    ["step", t("Numbers"), { choices: [[1, "1, 2, 3 …"], [2, "1, 3, 5 …"]] }],
    ["fromRight", t("Count from the right"), { tick: true }],
    ["curve", t("Curve"), { type: "range", min: 0, max: 100 }],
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

/** Returns the drawing that this browser has kept. `source` is the id of the hall that it is a copy of, or empty. */
export function keptDrawing(source) {
  const kept = JSON.parse(localStorage.getItem(KEPT + source) ?? "null");
  // A stored drawing may be just the list of its blocks.
  const drawing = Array.isArray(kept) ? { blocks: kept } : kept;
  return drawing?.blocks.length > 0 ? drawing : null;
}

/**
 * Makes the editor for a drawing, which is kept in this browser until the hall is saved. `closed()` is called when the
 * user leaves the editor, and `save()` after that if they press `action`. New blocks get the `category`. Seats for which
 * `isBooked(seat)` is true are drawn as sold.
 */
export function hallEditor(first, source, { closed, save, action = t("Save hall"), category: usual = "", isBooked }) {
  let drawing = first;
  let current = drawing.blocks[0];
  /** One of "blocks", "seats" and "picture". */
  let tool = "blocks";
  const [past, future] = [[], []];
  const chosen = new Set();
  const panel = el("div.stack");
  const total = el("p.soft", { role: "status" });
  const legend = el("ul.plain.legend.small", { "aria-label": t("Categories") });
  const notes = el("ul.plain.stack.tight.notice.warn", { "aria-label": t("Things to check") });
  const canvas = el("canvas", { role: "application", tabindex: 0, "aria-label": t("The hall as it is drawn. Arrow keys move the chosen block."), onkeydown: nudge });
  const placesNow = () => placesOf(mapOf(planOf("", drawing, true)));
  let places = placesNow();
  let seats = seatsOf(drawing.blocks);
  const areas = () => drawing.blocks.filter(({ kind }) => kind === "standing");

  // The map.

  const { element, pointed } = sight(canvas, () => map, (seat) => [seats[seat].block.name, t("row {0}", seats[seat].row), t("seat {0}", seats[seat].label), seats[seat].category, isBooked?.(seats[seat]) && t("Booked seat")].filter(Boolean).join(" · "));
  const lookOf = (seat) => (isBooked?.(seats[seat]) ? "booked" : `${seats[seat].block === current && tool === "blocks" ? "A" : "S"}${places.category[seat]}`);
  const paint = (look, { ink, gone }) => {
    if (look === "booked") return { fill: gone, size: 0.5 };
    const fill = places.categories[look.slice(1)][1];
    return { fill, line: look[0] === "A" && ink, ink: inkOn(fill) };
  };
  const areaWords = (at) => [places.areas[at][0], String(places.areas[at][2])];
  const trace = tracing(`${KEPT}.picture${source}`, () => places.box, () => draw());
  const underlay = (context) => {
    trace.draw(context);
    const area = tool === "blocks" && places.areas[areas().indexOf(current)];
    if (!area) return;
    Object.assign(context, { strokeStyle: map.colours.ink, lineWidth: 4 / map.view.scale });
    context.strokeRect(...area.slice(3));
  };
  const map = new SeatMap(canvas, places, { chosen, stage: t("Stage"), lookOf, paint, areaWords, underlay, canTake: () => true });

  /** The block under a point of the canvas. */
  function blockAt({ x, y }) {
    const area = map.areaAt(x, y);
    if (area >= 0) return areas()[area];
    const seat = places.nearest(...map.at(x, y), places.pitch * 2, () => true);
    return seat < 0 ? null : seats[seat].block;
  }

  function isOnStage(at) {
    const [[x, y], { platform }] = [map.at(at.x, at.y), map];
    return platform && Math.abs(x - platform.x) < platform.width / 2 && Math.abs(y - platform.y) < platform.height / 2;
  }

  /** Returns a function that moves the thing under a point by some millimetres, if there is one. */
  function moverAt(at) {
    if (tool === "picture") return trace.box() && trace.move;
    if (tool === "seats") return null;
    if (isOnStage(at)) {
      return (x, y) => {
        const from = drawing.stage ?? { x: places.focus[0] / UNIT_MM, y: places.focus[1] / UNIT_MM };
        drawing.stage = { x: from.x + x / UNIT_MM, y: from.y + y / UNIT_MM };
      };
    }
    const block = blockAt(at);
    return block && ((x, y) => {
      block.x += x / UNIT_MM;
      block.y += y / UNIT_MM;
      if (current !== block) choose(block);
    });
  }

  const grab = (at) => {
    const [mover, wasWhole, isStage] = [moverAt(at), map.isWhole, tool === "blocks" && isOnStage(at)];
    return mover && {
      move(x, y) {
        mover(x / map.view.scale, y / map.view.scale);
        draw(false);
      },
      drop() {
        // The map draws no stage on seats, so it could not be moved away again.
        if (isStage && !map.platform) drawing.stage = null;
        draw(false);
        if (wasWhole) map.showAll();
        if (tool === "picture") trace.keep();
        commit();
      },
    };
  };
  const tapped = (at) => {
    if (tool === "seats") {
      const seat = map.seatAt(at);
      if (seat < 0) map.approach(at.x, at.y);
      else if (!chosen.delete(seat)) chosen.add(seat);
      showPanel();
    } else if (tool === "blocks" && blockAt(at)) choose(blockAt(at));
    map.draw();
  };
  const framed = (frame) => {
    if (tool !== "seats") return;
    for (const seat of map.seatsIn(frame)) chosen.add(seat);
    showPanel();
    map.draw();
  };
  follow(canvas, map, { tapped, pointed, grab, framed, isFraming: () => tool === "seats" });

  function nudge(event) {
    const [x, y] = ARROWS[event.key] ?? [];
    if (x === undefined || tool === "seats") return;
    event.preventDefault();
    if (tool === "picture") {
      trace.move(x * UNIT_MM, y * UNIT_MM);
      trace.keep();
    } else Object.assign(current, { x: current.x + x, y: current.y + y });
    draw();
    commit();
  }

  /** With `staysWhole`, the view follows the hall as it grows and shrinks. */
  function draw(staysWhole = map.isWhole) {
    places = placesNow();
    seats = seatsOf(drawing.blocks);
    map.extra = trace.box();
    map.show(places);
    if (staysWhole && map.fit) map.view = { ...map.fit };
  }

  // Undo and redo.

  let state = JSON.stringify(drawing);

  function commit() {
    const now = JSON.stringify(drawing);
    if (now === state) return;
    past.push(state);
    if (past.length > UNDO_MAX) past.shift();
    future.length = 0;
    state = now;
    keep(KEPT + source, state);
    review();
  }

  function review() {
    undo.disabled = past.length === 0;
    redo.disabled = future.length === 0;
    total.textContent = placesWords(places.count, areas().reduce((sum, { capacity }) => sum + capacity, 0));
    const sums = places.categories.map(() => 0);
    for (const category of places.category) sums[category] += 1;
    for (const [, category, capacity] of places.areas) sums[category] += capacity;
    const swatch = (backgroundColor) => {
      const it = el("i");
      Object.assign(it.style, { backgroundColor });
      return it;
    };
    fill(legend, places.categories.map(([name, colour], at) => el("li", swatch(colour), el("span", name), el("span.soft.number", number(sums[at])))));
    const problems = problemsOf(drawing.blocks, places);
    notes.hidden = problems.length === 0;
    fill(notes, problems.map(({ block, text }) => el("li", el("button.text", { type: "button", onclick: () => choose(block) }, text))));
  }

  const step = (from, to) => () => {
    commit();
    if (from.length === 0) return;
    to.push(state);
    state = from.pop();
    const at = drawing.blocks.indexOf(current);
    drawing = JSON.parse(state);
    current = drawing.blocks[at] ?? drawing.blocks[0];
    chosen.clear();
    keep(KEPT + source, state);
    draw();
    showPanel();
    review();
  };
  const undo = el("button", { type: "button", onclick: step(past, future) }, t("Undo"));
  const redo = el("button", { type: "button", onclick: step(future, past) }, t("Redo"));

  // The panel beside the map.

  const tab = (name, words) => el("button", { type: "button", "data-tool": name, onclick: () => choose(current, name) }, words);
  const tabs = el("div.switch", { role: "group", "aria-label": t("Tool") }, tab("blocks", t("Blocks")), tab("seats", t("Single seats")), tab("picture", t("Picture")));

  function choose(block, name = "blocks") {
    [current, tool] = [block, name];
    chosen.clear();
    showPanel();
    map.repaint();
  }

  function showPanel() {
    for (const it of tabs.children) it.setAttribute("aria-pressed", String(it.dataset.tool === tool));
    fill(panel, { blocks: settings, seats: marking, picture: trace.panel }[tool]());
  }

  const input = (target, [key, label, { choices, tick, ...options } = {}], taken) => {
    const take = (it) => {
      it.addEventListener("input", () => {
        if (!it.checkValidity()) return;
        target[key] = tick ? it.checked : typeof target[key] === "number" ? Number(it.value) : it.value;
        draw();
        review();
        taken();
      });
      it.addEventListener("change", () => {
        // A value that can't be used must not look as if it was.
        if (!it.checkValidity()) it.value = target[key];
        commit();
      });
      return it;
    };
    if (tick) return el("label.check", take(el("input", { type: "checkbox", checked: target[key] })), label);
    const it = field(label, { ...options, value: target[key], ...(choices && { as: select({}, choices.map(([value, words]) => [String(value), words]), String(target[key])) }) });
    take(it.querySelector("input, select"));
    return it;
  };

  /** Returns the settings of the chosen block. */
  function settings() {
    const { blocks } = drawing;
    const pick = ({ target }) => {
      choose(blocks[target.value]);
      panel.querySelector("select").focus();
    };
    const which = select({ onchange: pick }, blocks.map(({ name, kind }, at) => [at, name || NAMES[kind]()]), blocks.indexOf(current));
    const rename = () => (which.selectedOptions[0].textContent = current.name);
    const remove = () => {
      drawing.blocks = blocks.filter((block) => block !== current);
      choose(drawing.blocks[0]);
      draw();
      commit();
    };
    const parts = [
      ["name", t("Name"), { required: true, maxlength: 255 }],
      ["category", t("Category"), { placeholder: t("As the name"), maxlength: 255 }],
      ...PARTS[current.kind](),
      current.kind !== "standing" && ["turn", t("Rotation"), { type: "range", min: -180, max: 180, step: 5 }],
    ];
    return [
      field(t("Block"), { as: which, hint: t("Drag blocks and the stage to where they belong.") }),
      el("div.pairs", parts.filter(Boolean).map((part) => input(current, part, rename))),
      el("div.line", el("button", { type: "button", onclick: () => add({ ...structuredClone(current), origin: undefined }) }, t("Copy")), el("button.danger", { type: "button", onclick: remove, disabled: blocks.length === 1 }, t("Remove"))),
    ];
  }

  /** Returns the buttons that mark all chosen seats. */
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
    const button = (words, change, disabled = false) => el("button", { type: "button", disabled, onclick: () => set(change()) }, words);
    return [
      el("h3", count(chosen.size, "seat")),
      el("div.stack.tight", field(t("Category"), { as: category }, known), button(t("Set category"), () => ({ category: category.value.trim() }))),
      el(
        "div.pairs",
        button(t("Wheelchair space"), () => ({ wheelchair: true })),
        button(t("Companion seat"), () => ({ companion: true })),
        button(t("Restricted view"), () => ({ restrictedView: true })),
        button(t("No seat here"), () => ({ gone: true }), chosen.size === places.count),
      ),
      button(t("Plain seats"), () => ({ wheelchair: false, companion: false, restrictedView: false, category: "" })),
    ];
  }

  /** Adds a block behind all others, under a name that no other has. */
  function add(block) {
    const isTaken = (name) => drawing.blocks.some((it) => it.name.trim() === name);
    let name = block.name;
    for (let next = 2; isTaken(name); next += 1) name = `${block.name.replace(/ \d+$/, "")} ${next}`;
    const { left, right, bottom } = places.box;
    const added = { ...block, name, x: Math.round((left + right) / 2 / UNIT_MM), y: 0 };
    // The ends of curved or rotated rows reach forward.
    const front = seatsOf([added]).reduce((least, { y }) => Math.min(least, y), 0);
    added.y = Math.round(bottom / UNIT_MM + BETWEEN - front);
    drawing.blocks.push(added);
    draw(true);
    choose(added);
    commit();
    panel.querySelector("input").select();
  }

  const more = (kind, name) => el("button", { type: "button", onclick: () => add(newBlock(kind, { name, category: usual })) }, `+ ${NAMES[kind]()}`);
  const exportPlan = () => {
    const { seatMap, seatMapCompanion } = planOf(t("Hall"), drawing);
    const file = (content, name) => download(new Blob([JSON.stringify(content, null, 1)], { type: "application/json" }), name);
    file(seatMap, "hall.json");
    file(seatMapCompanion, "hall.companion.json");
  };
  const severe = () => problemsOf(drawing.blocks, places).find(({ isSevere }) => isSevere);
  const finish = () => {
    const problem = severe();
    if (problem) {
      choose(problem.block);
      return notes.querySelector("button").focus();
    }
    box.close();
    return save();
  };
  const shortcut = (event) => {
    if (event.key.toLowerCase() !== "z" || !(event.ctrlKey || event.metaKey) || event.target.matches("input")) return;
    event.preventDefault();
    (event.shiftKey ? redo : undo).click();
  };

  const title = fresh("editor");
  // Nothing above the map changes its size, so no button moves away under the pointer.
  const box = el(
    "dialog.editor",
    { "aria-labelledby": title, onclose: closed, onkeydown: shortcut },
    el(
      "div.head",
      el("div.grow", el("h2", { id: title, tabindex: -1 }, t("Hall editor")), total),
      el("button", { type: "button", onclick: () => box.close() }, t("Back")),
      el("button.main", { type: "button", onclick: finish }, action),
    ),
    el("div.bar", more("rows", t("Balcony")), more("tables", t("Tables")), more("standing", t("Standing")), undo, redo),
    element,
    el("div.side.stack", tabs, panel, notes, legend, isBooked && el("p.small.soft", t("Small grey dots are sold or reserved seats. You can move and rename them, but not remove them.")), el("div", el("button.text.small", { type: "button", onclick: exportPlan }, t("Save as a pretix plan")))),
  );
  showPanel();
  review();
  return {
    element: box,
    open() {
      box.showModal();
      document.getElementById(title).focus();
    },
    drawing: () => drawing,
    /** Returns the reason why the hall can't be saved yet, if there is one. */
    problem: () => severe()?.text,
    /** Deletes the kept drawing, once the hall is saved. */
    forget() {
      localStorage.removeItem(KEPT + source);
      trace.forget();
    },
  };
}
