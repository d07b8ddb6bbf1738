// Lets staff say what the columns of a table mean. The server reads the table; the cells here are only samples.

import { el, fill } from "../shared/dom.js";
import { t } from "../shared/texts.js";
import { field, select } from "../shared/ui.js";

const SAMPLED_CHARS = 65_536;
const SAMPLES_MAX = 3;
const SAMPLE_CHARS_MAX = 30;

export const PERSON_MEANINGS = [
  ["name", t("Name")],
  ["firstname", t("First name")],
  ["lastname", t("Last name")],
  ["email", t("Email")],
  ["phone", t("Phone")],
  ["address", t("Address")],
  ["postcode", t("Postcode")],
  ["city", t("City")],
  ["country", t("Country")],
];

export const PLACE_MEANINGS = [
  ["section", t("Section")],
  ["row", t("Row")],
  ["seat", t("Seat")],
  ["area", t("Standing area")],
  ["quantity", t("Quantity")],
  ["status", t("Status")],
];

/** @param {string} text */
const tidy = (text) => text.normalize().replace(/\s+/g, " ").trim();

/**
 * Splits the beginning of a table into lines of cells.
 * @param {string} text
 * @param {string} delimiter
 */
function firstLines(text, delimiter) {
  const cell = new RegExp(`(?:"((?:[^"]|"")*)")?([^${delimiter}\\r\\n]*)([${delimiter}]|\\r\\n?|\\n|$)`, "g");
  /** @type {string[][]} */
  const lines = [[]];
  for (const [, quoted = "", rest, end] of text.slice(0, SAMPLED_CHARS).matchAll(cell)) {
    lines[lines.length - 1].push(tidy(quoted.replaceAll('""', '"') + rest));
    if (end !== delimiter) lines.push([]);
  }
  return lines;
}

/**
 * Returns the columns in the table's order, each with some of its values.
 * @param {string} text
 * @param {string[]} headers The headers that the server has found, in any order.
 * @returns {{ header: string, samples: string[], delimiter?: string }[]}
 */
function columnsOf(text, headers) {
  const wanted = headers.map(tidy).filter(Boolean);
  for (const delimiter of [",", ";", "\t", "|"]) {
    const lines = firstLines(text, delimiter);
    const at = lines.findIndex((line) => wanted.every((header) => line.includes(header)));
    if (at < 0) continue;

    const below = lines.slice(at + 1);
    return lines[at].map((header, column) => {
      const values = new Set(below.map((line) => line[column]).filter(Boolean));
      return { header, samples: [...values].slice(0, SAMPLES_MAX), delimiter };
    });
  }
  return headers.map((header) => ({ header, samples: [] }));
}

/** @param {string} text */
const shortened = (text) => (text.length > SAMPLE_CHARS_MAX ? `${text.slice(0, SAMPLE_CHARS_MAX)}…` : text);

/**
 * A part of a form that is hidden until `show` is called. Its fields have no names, so they add nothing to the form's values.
 * @param {{ statuses?: boolean, tickets?: boolean, seatList?: boolean }} [asks] Also asks what statuses mean, and about
 *   missing prices and barcodes. `seatList` is for the seats of a hall.
 */
export function columnMapper({ statuses = false, tickets = false, seatList = false } = {}) {
  const columns = el("div.columns.thirds");
  const price = el("input", { type: "number", inputmode: "decimal", min: 0, step: "any" });
  const noBarcodes = el("input", { type: "checkbox" });
  const words = [
    { rule: "paidstatus", label: t("Statuses that count"), input: el("input") },
    { rule: "unpaidstatus", label: t("Statuses that mean unpaid"), input: el("input") },
    { rule: "cancelledstatus", label: t("Statuses that mean cancelled"), input: el("input") },
  ];
  const hint = t("Only for words that are not recognised. Separate them by commas.");
  const statusFields = el(
    "div.columns.thirds",
    words.map(({ label, input }) => field(label, { as: input, optional: true, hint })),
  );
  const element = el(
    "details",
    { hidden: true },
    el("summary", t("Say what the columns mean")),
    el(
      "div.stack",
      columns,
      statuses && statusFields,
      tickets && field(t("Price of every ticket, if the file has none"), { as: price, optional: true }),
      tickets && el("label.check", noBarcodes, t("The file has no barcodes, and the old tickets need not admit")),
    ),
  );
  /** @type {Map<string, string>} The meanings that were chosen by hand, by the column's name in a rule. */
  const chosen = new Map();
  /** @type {{ name: string, header: string, samples: string[], delimiter?: string }[]} */
  let shown = [];
  /** @type {string[]} */
  let lines = [];

  return {
    element,

    /**
     * @param {string} text The table.
     * @param {{ headers: string[], meanings: string[][], read?: string[], open?: boolean }} answer `read` has the
     *   columns that the server has read, as `date=Datum`.
     */
    show(text, { headers, meanings, read = [], open = false }) {
      const all = columnsOf(text, headers);
      shown = all.map((column, at) => {
        const isClear = all.filter((it) => it.header === column.header).length === 1 && column.header !== "-";
        return { ...column, name: isClear ? column.header : `#${at + 1}` };
      });
      // A cell with a line break would make the numbers of the lines below it uncertain.
      lines = text.split(/\r\n?|\n/);
      const broken = lines.findIndex((line) => line.split('"').length % 2 === 0);
      if (broken >= 0) lines.length = broken;

      // A table that could not be read may still have a status column.
      const hasStatus = () =>
        read.length === 0 || read.some((it) => it.startsWith("status=")) || [...chosen.values()].includes("status");
      statusFields.hidden = !hasStatus();
      columns.onchange = () => (statusFields.hidden = !hasStatus());

      const fields = shown.map(({ name, header, samples }) => {
        if (!header) return null;
        const found = !chosen.has(name) && meanings.find(([meaning]) => read.includes(`${meaning}=${header}`));
        const automatic = found ? t("Found: {0}", found[1]) : t("Automatic");
        const input = select({}, [["", automatic], ...meanings, ["ignore", t("Leave out")]], chosen.get(name));
        input.addEventListener("change", () => (input.value ? chosen.set(name, input.value) : chosen.delete(name)));
        return field(header, { as: input, hint: samples.map(shortened).join(" · ") });
      });
      // A table may be read again at each choice, and the keyboard must keep its place.
      const focused = [...columns.querySelectorAll("select")].findIndex((it) => it === document.activeElement);
      fill(columns, fields);
      columns.querySelectorAll("select")[focused]?.focus();
      element.hidden = false;
      element.open ||= open;
    },

    /** Returns the columns as the options of a select, for `choose`. */
    choices: () =>
      shown
        .filter((it) => it.header)
        .map(({ name, header, samples }) => [name, `${header} (${samples.map(shortened).join(", ")})`]),

    /**
     * @param {string} name
     * @param {string} meaning
     */
    choose(name, meaning) {
      if (name) chosen.set(name, meaning);
    },

    /**
     * Returns some cells of a line, or empty texts where they are not known.
     * @param {number} line The first is 1.
     * @param {string[]} headers
     */
    cells(line, headers) {
      const delimiter = shown[0]?.delimiter;
      const [cells] = delimiter ? firstLines(lines[line - 1] ?? "", delimiter) : [[]];
      return headers.map((header) => cells[shown.findIndex((it) => it.header === tidy(header))] ?? "");
    },

    /** Returns the choices as the API's `columns`. It is empty if nothing was chosen. */
    rules() {
      const rules = [...chosen].map(([name, meaning]) => `${meaning}=${name}`);
      // In a seat list, a named column also keeps the meaning of its header, unless it is ignored.
      for (const [name, meaning] of chosen) if (seatList && meaning !== "ignore") rules.push(`ignore=${name}`);
      for (const { rule, input } of words) {
        for (const word of input.value.split(",").map(tidy).filter(Boolean)) rules.push(`${rule}=${word}`);
      }
      if (price.value) rules.push(`fixedprice=${price.value}`);
      if (noBarcodes.checked) rules.push("barcode=-");
      return rules.map((rule) => `"${rule.replaceAll('"', '""')}"`).join(",");
    },

    /** Forgets the choices, which were for another file. */
    reset() {
      chosen.clear();
      for (const input of [price, ...words.map((it) => it.input)]) input.value = "";
      noBarcodes.checked = false;
      fill(columns);
      element.hidden = true;
    },
  };
}
