// Takes over the orders that another system has sold: a file is checked, corrected until it has no problem, and imported.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { money, number } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { ask, doing, field, figures, form } from "../shared/ui.js";
import { columnMapper, PERSON_MEANINGS, PLACE_MEANINGS } from "./columns.js";
import { encodingField, textOf } from "./file-text.js";
import { eventHead } from "./parts.js";

const BYTES_MAX = 32 << 20;
/** Orders that one request imports. The server reads the whole file each time, so a large one takes larger steps. */
const STEP_MIN = 500;
const STEPS = 20;
const PROBLEMS_PAGE = 100;
const MEANINGS = [
  ["order", t("Order number")], ["barcode", t("Barcode")], ["price", t("Price paid")], ...PLACE_MEANINGS, ["type", t("Ticket type")],
  ...PERSON_MEANINGS, ["currency", t("Currency")],
  ["event", t("Event")], ["date", t("Date of the event")], ["time", t("Time of the event")], ["attendee", t("Attendee's name")],
  ["unitprice", t("Price of one ticket")], ["total", t("Total of a line")], ["ordertotal", t("Total of an order")],
];

const importWords = (orders) => (orders === 1 ? t("Import 1 order") : t("Import {0} orders", number(orders)));

/** A table of problems. The first hundred are shown at once. */
function problemTable({ problems, problemCount }) {
  const body = el("tbody");
  const heads = [t("Line"), t("Column"), t("Problem")];
  const row = ({ line, column, header, detail }) => el("tr", [line, column ? `${column} (${header})` : "", detail].map((text, at) => el("td", { "data-label": heads[at] }, text)));
  const more = el("button", { type: "button", onclick: () => add() }, t("Show more"));
  const add = () => {
    body.append(...problems.slice(body.children.length, body.children.length + PROBLEMS_PAGE).map(row));
    more.hidden = body.children.length === problems.length;
  };
  add();
  return [
    el("p.notice.danger", { role: "alert" }, t("Problems: {0}. Correct the file or its columns, and check it again.", number(problemCount))),
    el("table.cards", el("thead", el("tr", heads.map((head) => el("th", { scope: "col" }, head)))), body),
    el("div", more),
  ];
}

export default async function importOrders({ event: id, me }) {
  const event = await api.get(`/events/${id}`);
  const file = el("input", { type: "file", name: "file", required: true, accept: ".csv,.tsv,.txt" });
  const mapper = columnMapper({ statuses: true, tickets: true });
  const result = el("div.stack");
  mapper.element.addEventListener("input", () => fill(result));

  const send = ({ text, columns }, query) => api.post(`/events/${id}/bookings/import?${new URLSearchParams({ ...query, ...(columns && { columns }) })}`, { orderList: text });

  function showResult(upload, answer) {
    const { orders, tickets, barcodes, totalAmount, currency, cancelledLines, leftOutLines, alreadyImported, remaining, notes, warnings, unusedColumns, problemCount } = answer;
    const remarks = [...notes.filter((note) => !warnings.includes(note)), unusedColumns.length > 0 && t("Not read: {0}", unusedColumns.join(", "))].filter(Boolean);
    const start = () => el("div", doing(importWords(remaining), () => run(upload, answer), "main"));
    fill(
      result,
      el(
        "section.card.stack",
        el("h2", t("In this file")),
        figures([
          [number(orders), t("Orders")], [number(tickets), t("Tickets")], [number(barcodes), t("Barcodes")], [money(totalAmount, currency), t("Paid in total")],
          alreadyImported > 0 && [number(alreadyImported), t("Imported before")], cancelledLines > 0 && [number(cancelledLines), t("Cancelled lines, left out")],
          leftOutLines > 0 && [number(leftOutLines), t("Other lines, left out")],
        ]),
        warnings.map((warning) => el("p.notice.warn", warning)),
        remarks.length > 0 && el("ul.small", remarks.map((remark) => el("li", remark))),
        problemCount > 0 ? problemTable(answer) : remaining > 0 ? start() : el("p.notice", { role: "status" }, orders > 0 ? t("All orders of this file are imported.") : t("This file has no valid tickets.")),
      ),
    );
  }

  async function run(upload, checked) {
    const sums = t("Tickets in the file: {0}, for {1} in total.", number(checked.tickets), money(checked.totalAmount, checked.currency));
    const effects = t("Their seats are sold at once, and their old barcodes let in. Buyers get no email. Only a refund undoes this.");
    if (!(await ask(importWords(checked.remaining), `${sums} ${effects}`, { action: t("Import now") }))) return;
    const bar = el("progress", { max: checked.remaining, value: 0, "aria-label": t("Importing") });
    fill(result, el("section.card.stack", el("h2", t("Importing")), bar, el("p.small.soft", t("If this is interrupted, import the same file again. Nothing is imported twice."))));
    const limit = Math.max(STEP_MIN, Math.ceil(checked.remaining / STEPS));
    try {
      for (let left = checked.remaining; left > 0; bar.value = checked.remaining - left) left = (await send(upload, { limit })).remaining;
    } catch (problem) {
      showResult(upload, problem.body?.problems ? problem.body : checked);
      if (!problem.body?.problems) throw problem;
      return;
    }
    const done = el("p.notice", { role: "status" }, t("Imported: {0}", number(checked.remaining)));
    fill(result, done, el("div", el("a.button.main", { href: `#/events/${id}/orders` }, t("Orders"))));
  }

  async function check() {
    fill(result);
    if (file.files[0].size > BYTES_MAX) throw new api.Problem(413, { detail: t("The file has more than 32 MB. Split it, and keep each order in one file.") });
    const upload = { text: await textOf(file.files[0], file.form.elements.encoding.value), columns: mapper.rules() };
    try {
      const answer = await send(upload, { dryRun: true });
      const headers = [...answer.columns.map(({ header }) => header), ...answer.unusedColumns];
      mapper.show(upload.text, { headers, meanings: MEANINGS, read: answer.columns.map(({ meaning, header }) => `${meaning}=${header}`) });
      showResult(upload, answer);
      result.scrollIntoView({ block: "nearest" });
    } catch (problem) {
      if (problem.body?.headers) mapper.show(upload.text, { headers: problem.body.headers, meanings: MEANINGS, open: true });
      throw problem;
    }
  }

  file.addEventListener("change", () => {
    mapper.reset();
    fill(result);
  });
  const hint = t("A CSV file with a line for each ticket: order number, section, row and seat or a standing area, price paid and barcode. At most 100,000 tickets.");
  return el(
    "div.stack.wide",
    eventHead(event, me, "orders"),
    el(
      "section.card.stack",
      el("h2", t("Import orders")),
      el("p", t("Take over the tickets that another system has sold for this event. Stop that system's sale first, and import before you publish here.")),
      form({ action: t("Check the file"), main: false, send: check }, field(t("Sold tickets"), { as: file, hint }), encodingField(), mapper.element),
    ),
    result,
  );
}
