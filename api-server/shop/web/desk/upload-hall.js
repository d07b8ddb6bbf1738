// A hall from a file: a seating plan, or a list of seats. The server reads it at each change, and saves nothing.

import * as api from "../shared/api.js";
import { el } from "../shared/dom.js";
import { t } from "../shared/texts.js";
import { complain, field, select } from "../shared/ui.js";
import { columnMapper } from "./columns.js";
import { encodingField, textOf } from "./file-text.js";

/** Most sections that become categories without being asked for: each needs a price. */
const SECTIONS_MAX = 64;

const MEANINGS = [
  ["section", t("Section")],
  ["row", t("Row")],
  ["seat", t("Seat")],
  ["last-seat", t("Last seat of a range")],
  ["seats", t("Several seats, such as 1-12")],
  ["category", t("Category")],
  ["kind", t("Kind of place")],
  ["capacity", t("People in a standing area")],
  ["wheelchair", t("Wheelchair space")],
  ["companion", t("Companion seat")],
  ["restricted-view", t("Restricted view")],
  ["x", t("Position {0} in millimetres", "x")],
  ["y", t("Position {0} in millimetres", "y")],
  ["grid-row", t("Row of the grid")],
  ["grid-column", t("Column of the grid")],
];

/** Returns the reason why a file is refused, in an organiser's words. */
function why(problem) {
  if (problem instanceof SyntaxError) return t("This is not a whole JSON file. Export it again.");
  const detail = problem.body?.detail ?? "";
  const [, name, times] = /labels for \d+ seats: '(.+?)' stands (\d+) times/.exec(detail) ?? /seat_guid for \d+ seats: '(.+?)' stands (\d+) times/.exec(detail) ?? [];
  return name ? t("Some seats have the same name, such as {0} ({1} times).", name, times) : problem.message;
}

/** `owner()` returns the id of the hall's organisation. `changed()` is called whenever `preview()` has changed. */
export function upload(owner, changed) {
  const file = el("input", { type: "file", name: "file", required: true, multiple: true, accept: ".json,.csv,.txt", "data-problem": "seatMap" });
  const byLetters = (many) => [`prefix:${many}`, t("By the first {0} letters of the section", many)];
  const rules = [["", t("As in the list")], ["section", t("By section")], ["prefix:1", t("By the first letter of the section")], byLetters(2), byLetters(3), ["single", t("One for all seats")]];
  const categoryBy = select({ name: "categoryBy" }, rules);
  const encoding = encodingField();
  const mapper = columnMapper({ seatList: true });
  const ofList = el(
    "div.stack",
    { hidden: true },
    el("div.columns", field(t("Categories"), { as: categoryBy, hint: t("Each category gets a price of its own.") }), encoding),
    mapper.element,
  );
  let preview = null;
  let turn = 0;

  /** Returns the fields of `POST /venues` for the chosen files. */
  async function plan() {
    const texts = await Promise.all([...file.files].map((it) => textOf(it, encoding.querySelector("select").value)));
    const json = texts.filter((text) => text.trimStart().startsWith("{")).map((text) => JSON.parse(text));
    if (json.length === 0) return { seatList: texts[0], columns: mapper.rules(), categoryBy: categoryBy.value };
    const companion = json.find((it) => "version" in it && !("zones" in it));
    return { seatMap: json.find((it) => it !== companion), seatMapCompanion: companion };
  }

  async function read(isNewFile) {
    const own = (turn += 1);
    const show = (next, text = "") => {
      // The answer about an earlier file may come last.
      if (own !== turn) return;
      preview = next;
      complain(file, text);
      changed();
    };
    if (file.files.length === 0) return show(null);
    show({ isLoading: true });
    let sent = {};
    const showColumns = (answer) => own === turn && mapper.show(sent.seatList, { ...answer, meanings: MEANINGS });
    try {
      sent = await plan();
      const found = await api.post("/venues?dryRun=true", { name: "-", city: "-", country: "-", organisationId: owner(), ...sent });
      const sections = found.seatMap.sections.length;
      if (own === turn && isNewFile && found.columns && !found.columns.category && sections > 1 && sections <= SECTIONS_MAX) {
        categoryBy.value = "section";
        return await read(false);
      }
      if (found.columns) showColumns({ headers: Object.values(found.columns), read: Object.entries(found.columns).map((rule) => rule.join("=")) });
      return show(found);
    } catch (problem) {
      if (problem.body?.headers) showColumns({ headers: problem.body.headers, open: true });
      return show({ refusal: why(problem) }, why(problem));
    }
  }

  file.addEventListener("change", () => {
    ofList.hidden = [...file.files].every(({ name }) => /\.json$/i.test(name));
    categoryBy.value = "";
    mapper.reset();
    read(true);
  });
  categoryBy.addEventListener("change", () => read(false));
  encoding.addEventListener("change", () => {
    // The headers may read differently in another encoding.
    mapper.reset();
    read(categoryBy.value === "");
  });
  mapper.element.addEventListener("change", ({ target }) => {
    // A rule for the categories would take precedence over their column.
    if (target.value === "category") categoryBy.value = "";
    read(categoryBy.value === "");
  });
  const hint = t("A seating plan in pretix's format (JSON, with its companion if it has one), or a list of seats (CSV) with columns for section, row and seat. Excel saves one as “CSV UTF-8”.");
  return {
    element: el("div.stack", field(t("Plan or list of seats"), { as: file, hint }), ofList),
    /** Returns the server's answer, `{ isLoading }`, `{ refusal }`, or null without a file. */
    preview: () => preview,
    async plan() {
      if (!preview?.seatMap) await read(categoryBy.value === "");
      if (preview?.refusal) throw new api.Problem(0, { detail: preview.refusal, field: "seatMap" });
      return plan();
    },
  };
}
