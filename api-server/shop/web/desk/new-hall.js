// A new hall: described in a few numbers, or read from a file, with a preview beside it.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { count, number, ownZone } from "../shared/format.js";
import { categories, hall } from "../shared/hall.js";
import { t } from "../shared/texts.js";
import { field, form, say, select } from "../shared/ui.js";
import { blocksOf } from "./blocks.js";
import { drawing } from "./draw-hall.js";
import { encodingField, textOf } from "./file-text.js";
import { hallMap } from "./hall-map.js";
import { ownerField } from "./owner.js";
import { mapOf, newPart, planOf } from "./plan.js";

const KEPT = "rowlock.draft.parts";

export default function newHall({ me, query }) {
  const preview = el("div.stack.stays");
  const state = { way: "describe", parts: JSON.parse(sessionStorage.getItem(KEPT) ?? "null") ?? [newPart("seats", t("Stalls"))], file: null };

  const isWhole = ({ kind, name, rows, seats, capacity }) =>
    name.trim() && (kind === "standing" ? Number(capacity) > 0 : Number(rows) > 0 && Number(seats) > 0 && Number(rows) * Number(seats) <= 20_000);

  let drawn = null;
  const draw = (blocks) => {
    drawn = drawing(blocks, () => {});
    fill(preview, drawn.element);
  };

  function show() {
    const parts = state.parts.filter(isWhole);
    if (state.way === "draw") return drawn ? fill(preview, drawn.element) : draw();
    if (state.way === "file") return drawOut(state.file?.seatMap, state.file);
    sessionStorage.setItem(KEPT, JSON.stringify(state.parts));
    drawOut(parts.length > 0 ? mapOf(planOf("", parts)) : null);
  }

  function drawOut(map, read) {
    if (!map) return fill(preview, el("div.card.stack.tight", el("h2", t("Your hall")), el("p.soft", state.way === "file" ? t("Choose a file, and it is drawn here.") : t("As you fill in numbers, it is drawn here."))));
    const it = hall(map);
    const kinds = categories(it);
    const places = kinds.reduce((sum, kind) => sum + kind.places, 0);
    const best = read?.bestRows?.map((row) => t("{0}, row {1}", row.section, row.row));
    fill(
      preview,
      el("div.line.apart", el("h2", count(places, "place")), el("p.soft.small", kinds.map((kind) => `${kind.name}: ${number(kind.places)}`).join(" · "))),
      hallMap(it, { label: t("The hall as described: {0}", count(places, "place")) }).element,
      el("div", el("button", { type: "button", onclick: () => byHand(map) }, t("Change it by hand"))),
      best?.length > 0 && el("p.small", el("strong", t("Sold first as the best seats: ")), best.join("; "), "."),
      read?.columns && el("p.small.soft", t("Columns: "), Object.entries(read.columns).map(([meaning, header]) => `${meaning} = “${header}”`).join(", "), "."),
      read?.notes?.length > 0 && el("details", el("summary", count(read.notes.length, "note")), el("ul.small", read.notes.map((note) => el("li", note)))),
    );
  }

  const byHand = (map) => {
    draw(blocksOf(map));
    fields.elements.way.value = "draw";
    turn();
  };

  const editor = partsEditor(state.parts, show);
  const file = el("input", { type: "file", name: "file", required: true, multiple: true, accept: ".json,.csv,.txt", "data-problem": "seatMap" });
  const upload = el(
    "div.stack",
    { hidden: true },
    field(t("Plan or list of seats"), { as: file, hint: t("A seating plan in pretix's format (JSON, with its companion if it has one), or a list of seats (CSV) with columns for section, row and seat. Excel saves one as “CSV UTF-8”.") }),
    el("div.columns", encodingField(), field(t("Columns"), { name: "columns", optional: true, placeholder: "section=Block,row=Line,seat=No", hint: t("Only for headers that are not recognised.") })),
  );
  upload.addEventListener("input", () => (state.chosen = null));

  async function readFiles() {
    const texts = await Promise.all([...file.files].map((it) => textOf(it, fields.elements.encoding.value)));
    const json = texts.filter((text) => text.trimStart().startsWith("{")).map((text) => JSON.parse(text));
    if (json.length === 0) return { seatList: texts[0], columns: fields.elements.columns.value };
    const companion = json.find((it) => "version" in it && !("zones" in it));
    return { seatMap: json.find((it) => it !== companion), seatMapCompanion: companion };
  }

  const look = el("button", { type: "button" }, t("Show how it is understood"));
  const lookAt = async (values) => {
    state.chosen = await readFiles();
    // The plan doesn't need the fields that are still empty.
    const { name, city, country, organisationId } = values;
    state.file = await api.post("/venues?dryRun=true", { name: name || "-", city: city || "-", country: country || "-", organisationId, ...state.chosen });
    show();
  };
  upload.append(look);

  const way = (value, title, text) =>
    el("label.choice", el("input", { type: "radio", name: "way", value, checked: value === "describe" }), el("span", el("strong", title), el("br"), el("span.small.soft", text)));

  const fields = form(
    {
      action: t("Save hall"),
      draft: "hall",
      cancel: () => history.back(),
      async send({ name, city, country, address, timeZone, organisationId }) {
        const problem = state.way === "draw" && drawn.problem();
        if (problem) throw new api.Problem(0, { detail: problem });
        const plans = { file: async () => state.chosen ?? (await readFiles()), draw: () => drawn.plan(name), describe: () => planOf(name, checked(state.parts, isWhole)) };
        const plan = await plans[state.way]();
        const made = await api.post("/venues", { name, city, country, address, timeZone, organisationId, ...plan });
        sessionStorage.removeItem(KEPT);
        drawn?.forget();
        say(t("{0} is ready: {1}.", made.name, count(made.capacity, "place")));
        location.hash = query.get("then") === "event" ? `#/events/new?hall=${made.id}` : `#/halls/${made.id}`;
      },
    },
    el(
      "section.stack",
      el("div.columns", field(t("Name"), { name: "name", required: true, maxlength: 255, autofocus: true }), field(t("City"), { name: "city", required: true, maxlength: 255, autocomplete: "address-level2" })),
      el("div.columns", field(t("Address"), { name: "address", optional: true, maxlength: 1024, autocomplete: "street-address" }), field(t("Country"), { name: "country", required: true, maxlength: 255, autocomplete: "country-name" })),
      el("div.columns", field(t("Time zone"), { as: zones(), hint: t("Tickets show the time by the clocks there.") }), ownerField(me)),
    ),
    el(
      "section.stack",
      el("fieldset", el("legend", t("Places")), el("div.choices", way("describe", t("Describe them"), t("A few numbers: rows, seats, standing room.")), way("draw", t("Draw it"), t("Blocks, curves and tables, moved by hand.")), way("file", t("Upload a plan"), t("A seating plan, or a list of seats.")))),
      editor,
      upload,
    ),
  );
  look.addEventListener("click", async () => {
    const notice = file.parentElement.querySelector(".error");
    notice.textContent = "";
    if (file.files.length === 0) return void (notice.textContent = t("Choose a file first."));
    look.setAttribute("aria-busy", "true");
    try {
      await lookAt(Object.fromEntries(new FormData(fields)));
    } catch (problem) {
      notice.textContent = problem instanceof SyntaxError ? t("This is not a whole JSON file. Export it again.") : problem.message;
    } finally {
      look.removeAttribute("aria-busy");
    }
  });
  const turn = () => {
    state.way = fields.elements.way.value;
    editor.hidden = state.way !== "describe";
    upload.hidden = state.way !== "file";
    show();
  };
  fields.addEventListener("change", ({ target }) => target.name === "way" && turn());
  turn();
  return el("div.stack.wide", el("h1", t("New hall")), el("div.sides.even", el("section.card", fields), preview));
}

function checked(parts, isWhole) {
  const open = parts.find((part) => !isWhole(part));
  if (open) throw new api.Problem(0, { detail: t("Say how many places “{0}” has, or remove it.", open.name || t("the part without a name")) });
  const twice = parts.find((part, at) => parts.findIndex((other) => other.name.trim() === part.name.trim()) !== at);
  if (twice) throw new api.Problem(0, { detail: t("Two parts are called “{0}”. Give each a name of its own, so that buyers find their seats.", twice.name) });
  return parts;
}

function zones() {
  const all = Intl.supportedValuesOf?.("timeZone") ?? [];
  const own = ownZone();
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
        input("name", t("Called"), { required: true }),
        isStanding
          ? input("capacity", t("People"), { ...whole, max: 1_000_000, required: true })
          : [
              input("rows", t("Rows"), { ...whole, max: 500, required: true }),
              input("seats", t("Seats in a row"), { ...whole, max: 500, required: true }),
              choose("aisle", t("Aisles"), [["none", t("None")], ["middle", t("One")], ["sides", t("Two")]]),
              choose("first", t("Rows are called"), [["A", "A, B, C …"], ["1", "1, 2, 3 …"]]),
            ],
        input("category", t("Price category"), { placeholder: part.name }),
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
