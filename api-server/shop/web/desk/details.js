// Name, date and description of an event.

import * as api from "../shared/api.js";
import { el } from "../shared/dom.js";
import { local, moment, when } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { ask, dialog, field, form, say, select } from "../shared/ui.js";
import { changesForAllDates, movedEnds } from "./all-dates.js";
import { editedValues, saveFields } from "./edits.js";
import { kinds } from "./new-event.js";
import { eventHead, reload } from "./parts.js";
import { posterField } from "./poster.js";
import { whoIsTold } from "./who-is-told.js";

/** The form's fields for times, and their names in the event. */
const TIMES = { date: "date", saleStart: "saleStartDate", doors: "doorsDate", end: "endDate", saleEnd: "saleEndDate", deskEnd: "deskSaleEndDate" };
/** Those that move with the beginning. */
const FOLLOWING = ["doors", "end", "saleEnd", "deskEnd"];
/** The names under which other dates take times over, where they differ from those in the event. */
const RUN_FIELDS = { doorsDate: "times.doorsMinutesBefore", endDate: "times.endMinutesAfter", saleEndDate: "times.saleEndMinutesAfter", deskSaleEndDate: "times.deskSaleEndMinutesAfter" };

export default async function details({ event: id, me }) {
  const path = `/events/${id}`;
  const event = await api.get(path);
  const zone = event.timeZone;
  const shown = (time) => (time ? local(time, zone) : "");
  const canSetEnds = !event.saleEndIsFinal;
  const run = await changesForAllDates(event);
  const poster = posterField(event.imageUrl, () => event.organisationId);
  /** The event as this page has loaded it, with what it has saved since. */
  const seen = { ...event };
  /** Fields that are saved for this date, and not yet offered to the others. */
  const done = new Set();

  async function save(send, part, changes) {
    const answer = await saveFields(send, path + part, seen, changes, event);
    Object.keys(changes).forEach((name) => done.add(name));
    return answer;
  }

  async function send(values, _form, touched) {
    const editedTimes = (...names) => {
      const edited = names.filter((name) => touched.has(name) && values[name] !== shown(seen[TIMES[name]]));
      return Object.fromEntries(edited.map((name) => [TIMES[name], values[name] === "" ? null : moment(values[name], zone)]));
    };
    const { name, category, description, soldBy } = values;
    const texts = { name, category, description, soldBy, imageUrl: await poster.url() };
    const changes = { ...editedValues(texts, touched, seen), ...editedTimes("date", "saleStart") };
    if (changes.date && event.status !== "DRAFT" && !(await askToMove(event, changes.date))) return false;
    if (done.size === 0) await run.readBefore();

    const movedByMs = changes.date ? Date.parse(changes.date) - Date.parse(seen.date) : 0;
    const saved = await save(api.patch, "", changes).catch((problem) => {
      if (problem.body?.conflictingEventId) problem.message = t("This run already has a performance on {0}. Choose another time, or move the visitors there.", when(changes.date, zone));
      throw problem;
    });
    // The server has moved the other times with the date. One that is elsewhere now was changed by a colleague.
    for (const key of FOLLOWING.map((name) => TIMES[name]).filter((key) => seen[key] && movedByMs !== 0)) {
      seen[key] = new Date(Date.parse(seen[key]) + movedByMs).toISOString().replace(".000Z", "Z");
    }

    const ends = editedTimes("saleEnd", "deskEnd");
    // On some clusters a desk end that is left out would follow the online end, unlike the form's field.
    if ("saleEndDate" in ends && !("deskSaleEndDate" in ends)) ends.deskSaleEndDate = seen.deskSaleEndDate ?? null;
    await save(api.put, "/sale-end", ends);
    await save(api.put, "/times", editedTimes("doors", "end"));

    if (saved?.warnings) await dialog(t("Codes have moved with the date"), (close) => [el("p", movedEnds(saved.warnings, zone)), el("div.line.end", el("button.main", { type: "button", onclick: close }, t("Close")))]);
    await run.apply([...done].filter((name) => name !== "soldBy").map((name) => RUN_FIELDS[name] ?? name));
    say(t("Saved."));
    reload();
  }

  const fields = form(
    { action: t("Save"), guard: true, send },
    field(t("Name"), { name: "name", value: event.name, required: true, maxlength: 255 }),
    el(
      "div.columns",
      field(t("Begins"), { type: "datetime-local", name: "date", value: local(event.date, zone), required: true }),
      field(t("Doors open"), { type: "datetime-local", name: "doors", value: shown(event.doorsDate), optional: true }),
      field(t("Ends"), { type: "datetime-local", name: "end", value: shown(event.endDate), optional: true, hint: t("For the buyers' calendars.") }),
      field(t("Sale opens"), { type: "datetime-local", name: "saleStart", value: local(event.saleStartDate, zone), required: true }),
      canSetEnds && field(t("Online sale ends"), { type: "datetime-local", name: "saleEnd", value: shown(event.saleEndDate), optional: true, hint: t("Otherwise when the event begins.") }),
      canSetEnds && field(t("Desk sale ends"), { type: "datetime-local", name: "deskEnd", value: shown(event.deskSaleEndDate), optional: true, hint: t("Otherwise when the event is over.") }),
    ),
    el("p.small.soft", t("By the clocks of the hall ({0}).", zone.replaceAll("_", " "))),
    field(t("Category"), { name: "category", value: event.category, required: true, maxlength: 255, list: "kinds" }),
    kinds(),
    field(t("What buyers should know"), { type: "textarea", name: "description", value: event.description, optional: true, maxlength: 16000, rows: 8 }),
    poster,
    field(t("Sold online by"), { as: select({ name: "soldBy" }, [["shop", t("This shop")], ["api", t("Only your own shop, through the API")]], event.soldBy), hint: run.element && t("Applies to this date and its new copies.") }),
    run.element,
    run.element && el("p.hint", t("Each date keeps its own beginning.")),
  );
  const edited = new Set();
  fields.addEventListener("input", ({ target }) => {
    edited.add(target.name);
    // A year that is being typed is not a date yet.
    if (target.name !== "date" || !/^(19[7-9]\d|[2-9]\d{3})-/.test(target.value)) return;
    const byMs = Date.parse(moment(target.value, zone)) - Date.parse(moment(shown(event.date), zone));
    for (const name of FOLLOWING) {
      const key = TIMES[name];
      const input = fields.querySelector(`[name="${name}"]`);
      if (input && event[key] && !edited.has(name)) input.value = local(Date.parse(event[key]) + byMs, zone);
    }
  });
  return el("div.stack.wide", eventHead(event, me, "details"), el("section.card.readable", fields));
}

const askToMove = (event, begins) =>
  ask(t("Move the event?"), [t("It will begin on {0}.", when(begins, event.timeZone)), whoIsTold(event)], { action: t("Move it") });
