// Name, date and description of an event.

import * as api from "../shared/api.js";
import { el } from "../shared/dom.js";
import { count, local, moment, when } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { ask, dialog, field, form, say, select } from "../shared/ui.js";
import { changesForAllDates, movedEnds } from "./all-dates.js";
import { kinds } from "./new-event.js";
import { eventHead, reload } from "./parts.js";
import { posterField } from "./poster.js";

/** Fields of the form that move with the beginning, and their names in the event. */
const FOLLOWING = { doors: "doorsDate", end: "endDate", saleEnd: "saleEndDate", deskEnd: "deskSaleEndDate" };
/** The API's names of fields that other dates can take over, where the form has other names. */
const FIELDS = { saleStart: "saleStartDate", doors: "times.doorsMinutesBefore", end: "times.endMinutesAfter", saleEnd: "times.saleEndMinutesAfter", deskEnd: "times.deskSaleEndMinutesAfter" };

export default async function details({ event: id, me }) {
  const event = await api.get(`/events/${id}`);
  const zone = event.timeZone;
  const shown = (time) => (time ? local(time, zone) : "");
  const time = (text) => (text === "" ? null : moment(text, zone));
  // Like grace periods, the desk's own end needs cluster version 2.
  const hasDeskEnd = event.maxGraceSeconds > 0;
  const canSetEnds = !event.saleEndIsFinal;
  const run = await changesForAllDates(event);
  const poster = posterField(event.imageUrl, () => event.organisationId);
  const fields = form(
    {
      action: t("Save"),
      guard: true,
      async send({ date, saleStart, saleEnd, deskEnd, doors, end, soldBy, ...texts }) {
        const isMoved = date !== shown(event.date);
        const begins = isMoved ? moment(date, zone) : event.date;
        if (isMoved && event.status !== "DRAFT") {
          const { events } = await api.get("/reports/sales", { events: id });
          const { tickets } = events[0].total;
          const sure = await ask(t("Move the event?"), t("It will begin on {0}. {1}", when(begins, zone), tickets > 0 ? t("An email tells the buyers of the {0} that are sold.", count(tickets, "ticket")) : t("Nobody has a ticket yet.")), { action: t("Move it") });
          if (!sure) return false;
        }
        // The server moves the other times with the date, so the fields are compared with its answer.
        const saved = await api.patch(`/events/${id}`, { ...texts, soldBy: soldBy === event.soldBy ? undefined : soldBy, imageUrl: await poster.url(), date: begins, saleStartDate: moment(saleStart, zone) }).catch((problem) => {
          if (problem.body?.conflictingEventId) problem.message = t("This run already has a performance on {0}. Choose another time, or move the visitors there.", when(begins, zone));
          throw problem;
        });
        const ends = {};
        if (canSetEnds && saleEnd !== shown(saved.saleEndDate)) ends.saleEndDate = time(saleEnd);
        if (canSetEnds && hasDeskEnd && deskEnd !== shown(saved.deskSaleEndDate)) ends.deskSaleEndDate = time(deskEnd);
        // On some clusters a desk end that is left out would follow the online end, unlike the form's field.
        if (hasDeskEnd && "saleEndDate" in ends && !("deskSaleEndDate" in ends)) ends.deskSaleEndDate = saved.deskSaleEndDate ?? null;
        if (Object.keys(ends).length > 0) await api.put(`/events/${id}/sale-end`, ends);
        const isOther = doors !== shown(saved.doorsDate) || end !== shown(saved.endDate);
        if (isOther) await api.put(`/events/${id}/times`, { doorsDate: time(doors), endDate: time(end) });
        if (saved.warnings) await dialog(t("Codes have moved with the date"), (close) => [el("p", movedEnds(saved.warnings, zone)), el("div.line.end", el("button.main", { type: "button", onclick: close }, t("Close")))]);
        await run.apply([...edited].filter((name) => name !== "soldBy").map((name) => FIELDS[name] ?? name));
        say(t("Saved."));
        reload();
      },
    },
    field(t("Name"), { name: "name", value: event.name, required: true, maxlength: 255 }),
    el(
      "div.columns",
      field(t("Begins"), { type: "datetime-local", name: "date", value: local(event.date, zone), required: true }),
      field(t("Doors open"), { type: "datetime-local", name: "doors", value: shown(event.doorsDate), optional: true }),
      field(t("Ends"), { type: "datetime-local", name: "end", value: shown(event.endDate), optional: true, hint: t("For the buyers' calendars.") }),
      field(t("Sale opens"), { type: "datetime-local", name: "saleStart", value: local(event.saleStartDate, zone), required: true }),
      canSetEnds && field(hasDeskEnd ? t("Online sale ends") : t("Sale ends"), { type: "datetime-local", name: "saleEnd", value: shown(event.saleEndDate), optional: true, hint: t("Otherwise when the event begins.") }),
      canSetEnds && hasDeskEnd && field(t("Desk sale ends"), { type: "datetime-local", name: "deskEnd", value: shown(event.deskSaleEndDate), optional: true, hint: t("Otherwise when the event is over.") }),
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
    for (const [name, key] of Object.entries(FOLLOWING)) {
      const input = fields.querySelector(`[name="${name}"]`);
      if (input && event[key] && !edited.has(name)) input.value = local(Date.parse(event[key]) + byMs, zone);
    }
  });
  return el("div.stack.wide", eventHead(event, me, "details"), el("section.card.readable", fields));
}
