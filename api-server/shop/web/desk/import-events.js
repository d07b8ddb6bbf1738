// A season from a table. Its events can only be imported after a dry run has shown their times and prices.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { money, when } from "../shared/format.js";
import { categories, hall as read } from "../shared/hall.js";
import { t } from "../shared/texts.js";
import { badge, doing, field, form, say, select } from "../shared/ui.js";
import { clashText } from "./all-dates.js";
import { columnMapper } from "./columns.js";
import { contactQuestion } from "./contact.js";
import { encodingField, textOf } from "./file-text.js";
import { currencies, currencyInput, kinds } from "./new-event.js";
import { ownerField } from "./owner.js";

const MEANINGS = [["date", t("Date")], ["time", t("Begins")], ["name", t("Name")], ["home", t("Home team")], ["away", t("Away team")], ["hall", t("Hall")], ["price", t("Price")]];

export default async function importEvents({ me }) {
  const { venues } = await api.getAll("/venues", "venues", { limit: 100 });
  if (venues.length === 0) {
    return el("section.card.narrow.stack", el("h1", t("Import a schedule")), el("p", t("First describe the hall: its seats, or its standing room.")), el("p", el("a.button.main", { href: "#/halls/new" }, t("Describe the hall"))));
  }
  const halls = select({ name: "venueId", required: true }, venues.map((hall) => [hall.id, `${hall.name}, ${hall.city}`]));
  const file = el("input", { type: "file", name: "file", required: true, accept: ".csv,.tsv,.txt" });
  const mapper = columnMapper();
  const preview = el("div.stack");
  let changes = 0;

  async function showColumns(table, answer) {
    const priced = categories(read(await api.get(`/venues/${halls.value}/seat-map`))).map(({ name }) => [`price ${name}`, `${t("Price")}: ${name}`]);
    mapper.show(table, { ...answer, meanings: [...MEANINGS, ...priced] });
  }

  async function check(values) {
    const before = changes;
    const table = await textOf(values.file, values.encoding);
    const columns = mapper.rules();
    const send = (more) => api.postTable("/events/import", { ...asked(values), columns, ...more }, table);
    const seen = await send({ dryRun: true }).catch(async (problem) => {
      if (problem.body?.headers) await showColumns(table, { headers: problem.body.headers, open: true });
      throw problem;
    });
    await showColumns(table, { headers: seen.headers, read: seen.columns });
    // The preview must not offer to import with settings that the form no longer shows.
    if (changes !== before) return;
    const view = { currency: values.currency, timeZone: venues.find((hall) => hall.id === values.venueId).timeZone };
    const create = async () => {
      const done = await send({ publish: values.publish === "on" });
      say(t("Imported: {0}", done.created));
      const problems = done.results.filter((result) => result.problem);
      if (problems.length === 0) location.hash = "#/events";
      else fill(preview, el("section.card.stack", el("h2", t("Imported: {0}", done.created)), refusals(problems)));
    };
    fill(preview, outcome(seen, view, create));
    preview.scrollIntoView({ block: "nearest" });
  }

  const fields = form(
    { action: t("Show how it is understood"), main: false, cancel: () => history.back(), send: check },
    el(
      "section.card.stack",
      el("div.columns", field(t("Table of events"), { as: file, hint: t("CSV with one event a line: date, time, name and prices. Excel saves one as “CSV UTF-8”.") }), encodingField()),
      el("div.columns", field(t("Hall"), { as: halls }), field(t("The hall's name in the table"), { name: "hall", optional: true, hint: t("Lines that name another hall are left out.") })),
      el("div.columns", field(t("Category"), { name: "category", value: t("Theatre"), required: true, maxlength: 255, list: "kinds" }), field(t("Currency"), { as: currencyInput() })),
      el(
        "div.columns",
        field(t("Price where the table has none"), { type: "number", inputmode: "decimal", min: 0, step: "any", name: "price", optional: true, "data-problem": "prices" }),
        field(t("03/04/2027 means"), { as: select({ name: "dateOrder" }, [["", t("What the other dates show")], ["day-first", t("3 April")], ["month-first", t("4 March")]]) }),
      ),
      ownerField(me),
      mapper.element,
      el("label.check", el("input", { type: "checkbox", name: "publish" }), t("Publish the events at once")),
      kinds(),
      currencies(),
    ),
  );
  fields.addEventListener("input", ({ target }) => {
    changes += 1;
    fill(preview);
    if (target === file || target === halls) mapper.reset();
  });
  const questions = await Promise.all(me.managed.map(({ id }) => contactQuestion(id, me)));
  return el("div.stack.wide.readable", el("h1", t("Import a schedule")), questions, fields, preview);
}

/** Returns the filled-in values as the query of `POST /events/import`. */
function asked({ venueId, organisationId, category, currency, hall, dateOrder, price }) {
  return { venueId, organisationId, category, currency, hall, dateOrder, prices: price && `*=${price}` };
}

const refusals = (results) => el("div.notice.danger", el("p", el("strong", t("Refused lines: {0}", results.length))), el("ul.small", results.map(({ problem }) => el("li", problem.detail))));

function outcome(seen, { currency, timeZone }, create) {
  const row = ({ name, localDate, prices, existing, clashes }) =>
    el(
      "tr",
      el("th", { scope: "row" }, name, " ", existing && badge(t("Already there"))),
      el("td", { "data-label": t("Begins") }, when(localDate, timeZone), clashes && el("p.small.danger-text", clashText(clashes, timeZone))),
      el("td", { "data-label": t("Prices") }, Object.entries(prices).map(([category, amount]) => `${category} ${money(amount, currency)}`).join(" · ")),
    );
  const events = seen.results.filter((result) => !result.problem);
  return el(
    "section.card.stack",
    el("h2", t("As it was understood")),
    el("p.small.soft", t("Columns: "), seen.columns.join(", "), ". ", t("By the clocks of the hall ({0}).", timeZone.replaceAll("_", " "))),
    seen.notes.length > 0 && el("div.notice.warn", seen.notes.map((note) => el("p.small", note))),
    seen.leftOut > 0 && el("p.small", t("Left out, because they are elsewhere: {0}", seen.leftOut)),
    seen.failed > 0 && refusals(seen.results.filter((result) => result.problem)),
    events.length > 0 && el("table.cards", el("thead", el("tr", [t("Event"), t("Begins"), t("Prices")].map((words) => el("th", words)))), el("tbody", events.map(row))),
    events.length > 0 && el("div", doing(t("Import these events"), create, "main")),
  );
}
