// A new hall: described in a few numbers, drawn, read from a file, or copied from another, with a preview beside it.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { count, number, ownZone, zoneNames } from "../shared/format.js";
import { categories, hall, placesWords } from "../shared/hall.js";
import { t } from "../shared/texts.js";
import { field, form, say, select } from "../shared/ui.js";
import { drawingOfMap, drawingOfParts, mapOf, newBlock, planOf } from "./blocks.js";
import { hallEditor, keptDrawing } from "./draw-hall.js";
import { hallMap } from "./hall-map.js";
import { ownerField } from "./owner.js";
import { upload } from "./upload-hall.js";

const KEPT = "rowlock.draft.parts";

const newPart = (kind, name) =>
  kind === "standing" ? { kind, name, capacity: "", category: "" } : { kind: "seats", name, rows: "", seats: "", aisle: "none", first: "A", category: "" };

const isCount = (text) => Number.isInteger(Number(text)) && Number(text) > 0;
const isWhole = ({ kind, name, rows, seats, capacity }) => name.trim() && (kind === "standing" ? isCount(capacity) : isCount(rows) && isCount(seats) && rows * seats <= 20_000);

/** Shows a map with its numbers. `read` is the server's answer about a file. */
function previewOf(map, change, read) {
  const it = hall(map);
  const total = placesWords(it.seats.length, it.areas.reduce((sum, { capacity }) => sum + capacity, 0));
  const best = read?.bestRows?.map((row) => t("{0}, row {1}", row.section, row.row));
  return [
    el("div.line.apart", el("h2", total), el("button", { type: "button", onclick: change }, t("Open in the editor"))),
    hallMap(it, { label: t("The hall as described: {0}", total) }).element,
    el("p.soft.small", categories(it).map((kind) => `${kind.name}: ${number(kind.places)}`).join(" · ")),
    best?.length > 0 && el("p.small", el("strong", t("Sold first as the best seats: ")), best.join("; "), "."),
    read?.columns && el("p.small.soft", t("Columns: "), Object.entries(read.columns).map(([meaning, header]) => `${meaning} = “${header}”`).join(", "), "."),
    read?.notes?.length > 0 && el("details", { open: true }, el("summary", count(read.notes.length, "note")), el("ul.small", read.notes.map((note) => el("li", note)))),
  ];
}

export default async function newHall({ me, query }) {
  const source = query.get("copy") ?? "";
  const path = `/venues/${encodeURIComponent(source)}`;
  const [original, originalMap] = source ? await Promise.all([api.get(path), api.get(`${path}/seat-map`)]) : [];
  const parts = JSON.parse(sessionStorage.getItem(KEPT) ?? "null") ?? [newPart("seats", t("Stalls"))];
  const preview = el("div.stack.stays");
  const overlay = el("div");
  let editor = null;
  let chosenWay = null;

  function draw(drawing) {
    editor = hallEditor(drawing, source, { closed: show, save: () => fields.requestSubmit() });
    fill(overlay, editor.element);
  }

  /** Opens what was described or uploaded in the editor. */
  const edit = (drawing) => () => {
    draw(drawing());
    fields.elements.way.value = "draw";
    turn();
    editor.open();
  };

  function show() {
    const waiting = (text, kind = "soft") => el("div.card.stack.tight", el("h2", t("Your hall")), el(`p.${kind}`, text));
    const [whole, read] = [parts.filter(isWhole), chosenWay === "file" && uploaded.preview()];
    if (chosenWay === "draw") fill(preview, previewOf(mapOf(planOf("", editor.drawing())), () => editor.open()));
    else if (chosenWay === "describe") {
      sessionStorage.setItem(KEPT, JSON.stringify(parts));
      fill(preview, whole.length > 0 ? previewOf(mapOf(planOf("", drawingOfParts(whole))), edit(() => drawingOfParts(whole))) : waiting(t("As you fill in numbers, it is drawn here.")));
    } else if (read?.seatMap) fill(preview, previewOf(read.seatMap, edit(() => drawingOfMap(read.seatMap)), read));
    else if (read?.isLoading) fill(preview, waiting(t("Reading the file…"), "waits"));
    else fill(preview, waiting(read?.refusal ? t("This file can't be used. Correct it, or choose another.") : t("Choose a file, and it is drawn here.")));
  }

  function turn() {
    chosenWay = fields.elements.way.value;
    described.hidden = chosenWay !== "describe";
    uploaded.element.hidden = chosenWay !== "file";
    if (chosenWay === "draw" && !editor) draw(keptDrawing(source) ?? (originalMap ? drawingOfMap(originalMap) : { blocks: [newBlock("rows", { name: t("Stalls") })] }));
    show();
  }

  const uploaded = upload(() => fields.elements.organisationId?.value, show);
  const described = partsEditor(parts, show);
  const way = (value, title, text) => {
    // Arrow keys pass through the choices, so only a pointer opens the editor at once.
    const onclick = ({ detail }) => value === "draw" && detail > 0 && setTimeout(() => editor.open());
    return el("label.choice", { onclick }, el("input", { type: "radio", name: "way", value, checked: value === (source ? "draw" : "describe") }), el("span", el("strong", title), el("br"), el("span.small.soft", text)));
  };

  const fields = form(
    {
      action: t("Save hall"),
      draft: `hall${source}`,
      cancel: () => history.back(),
      async send({ name, city, country, address, timeZone, organisationId }) {
        const problem = chosenWay === "draw" && editor.problem();
        if (problem) throw new api.Problem(0, { detail: problem });
        const plans = { file: uploaded.plan, draw: () => planOf(name, editor.drawing()), describe: () => planOf(name, drawingOfParts(checked(parts))) };
        const { latitude, longitude } = original?.address === address && original.city === city ? original : {};
        const made = await api.post("/venues", { name, city, country, address, timeZone, organisationId, latitude, longitude, ...(await plans[chosenWay]()) });
        sessionStorage.removeItem(KEPT);
        if (chosenWay === "draw") editor.forget();
        say(t("{0} is ready.", made.name));
        location.hash = query.get("then") === "event" ? `#/events/new?hall=${made.id}` : `#/halls/${made.id}`;
      },
    },
    el(
      "section.stack",
      el("div.columns", field(t("Name"), { name: "name", value: original && t("{0} (copy)", original.name), required: true, maxlength: 255, autofocus: true }), field(t("City"), { name: "city", value: original?.city, required: true, maxlength: 255, autocomplete: "address-level2" })),
      el("div.columns", field(t("Address"), { name: "address", value: original?.address, optional: true, maxlength: 1024, autocomplete: "street-address", hint: t("Shown on the event's page and on tickets.") }), field(t("Country"), { name: "country", value: original?.country, required: true, maxlength: 255, autocomplete: "country-name" })),
      el("div.columns", field(t("Time zone"), { as: zones(original?.timeZone ?? ownZone()), hint: t("Tickets show the time by the clocks there.") }), ownerField(me)),
    ),
    el(
      "section.stack",
      el("fieldset", el("legend", t("Seats")), el("div.choices", way("describe", t("Describe them"), t("A few numbers: rows, seats, standing room.")), way("draw", t("Draw it"), t("Blocks, curves and tables, or trace a picture.")), way("file", t("Upload a plan"), t("A seating plan, or a list of seats.")))),
      described,
      uploaded.element,
    ),
  );
  const owner = fields.elements.organisationId;
  if (owner && me.managed.some(({ id }) => id === original?.organisationId)) owner.value = original.organisationId;
  fields.addEventListener("change", ({ target }) => target.name === "way" && turn());
  turn();
  // The editor can open only once it is on the page.
  if (source && editor) setTimeout(() => overlay.isConnected && editor.open());
  return el("div.stack.wide", el("h1", original ? t("Copy of {0}", original.name) : t("New hall")), el("div.sides.even", el("section.card", fields), preview), overlay);
}

function checked(parts) {
  const open = parts.find((part) => !isWhole(part));
  if (open) throw new api.Problem(0, { detail: t("Fill in the numbers of “{0}”, or remove it. A part can have 20,000 seats.", open.name || t("the part without a name")) });
  const twice = parts.find((part, at) => parts.findIndex((other) => other.name.trim() === part.name.trim()) !== at);
  if (twice) throw new api.Problem(0, { detail: t("Two parts are called “{0}”. Give each a name of its own, so that buyers find their seats.", twice.name) });
  return parts;
}

function zones(own) {
  const all = zoneNames().filter((name) => /^(Africa|America|Antarctica|Arctic|Asia|Atlantic|Australia|Europe|Indian|Pacific)\//.test(name));
  const known = [...new Set([own, ...all, "UTC"])].sort();
  return select({ name: "timeZone" }, known.map((zone) => [zone, zone.replaceAll("_", " ")]), own);
}

function partsEditor(parts, changed) {
  const list = el("div.stack.wide");
  const add = (kind, name) => () => {
    parts.push(newPart(kind, name));
    draw();
    list.lastElementChild.querySelector("input").focus();
  };
  const remove = (at) => {
    parts.splice(at, 1);
    draw();
  };
  const free = (name) => (parts.some((part) => part.name === name) ? "" : name);

  function draw() {
    fill(list, parts.map(one));
    changed();
  }

  function one(part, at) {
    const input = (key, label, options) => {
      const it = field(label, { name: `part${at}.${key}`, value: part[key], ...options });
      it.querySelector("input, select").addEventListener("input", ({ target }) => {
        part[key] = target.value;
        changed();
      });
      return it;
    };
    const choose = (key, label, choices) => input(key, label, { as: select({ name: `part${at}.${key}` }, choices, part[key]) });
    const whole = { type: "number", inputmode: "numeric", min: 1, step: 1 };
    const isStanding = part.kind === "standing";
    return el(
      "fieldset.part.stack",
      el("legend.unseen", t("Part {0}", at + 1)),
      el(
        "div.line.apart",
        el("h2.h3", isStanding ? t("Standing room") : t("Rows of seats"), parts.length > 1 && at === 0 && el("span.soft.small", t(" · nearest to the stage"))),
        parts.length > 1 && el("button.text.danger", { type: "button", onclick: () => remove(at) }, t("Remove"), el("span.unseen", ` ${part.name}`)),
      ),
      el(
        "div.columns.thirds",
        input("name", t("Name"), { required: true }),
        isStanding
          ? input("capacity", t("People"), { ...whole, max: 1_000_000, required: true })
          : [
              input("rows", t("Rows"), { ...whole, max: 500, required: true }),
              input("seats", t("Seats in a row"), { ...whole, max: 500, required: true }),
              choose("aisle", t("Aisles"), [["none", t("None")], ["middle", t("One")], ["sides", t("Two")]]),
              choose("first", t("Row names"), [["A", "A, B, C …"], ["1", "1, 2, 3 …"]]),
            ],
        input("category", t("Category"), { placeholder: part.name }),
      ),
    );
  }
  draw();
  return el(
    "div.stack.wide",
    list,
    el("div.line", el("button", { type: "button", onclick: () => add("seats", free(t("Balcony")))() }, t("Add rows of seats")), el("button", { type: "button", onclick: () => add("standing", free(t("Standing")))() }, t("Add standing room"))),
  );
}
