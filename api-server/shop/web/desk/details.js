// Name, date and description of an event.

import * as api from "../shared/api.js";
import { el } from "../shared/dom.js";
import { count, local, moment, when } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { ask, field, form, say } from "../shared/ui.js";
import { kinds } from "./new-event.js";
import { eventHead, reload } from "./parts.js";

export default async function details({ event: id, me }) {
  const event = await api.get(`/events/${id}`);
  const zone = event.timeZone;
  const shown = (time) => (time ? local(time, zone) : "");
  const fields = form(
    {
      action: t("Save"),
      async send({ date, saleStart, saleEnd, doors, end, ...texts }) {
        const begins = moment(date, zone);
        const isMoved = Date.parse(begins) !== Date.parse(event.date);
        if (isMoved && event.status !== "DRAFT") {
          const { events } = await api.get("/reports/sales", { events: id });
          const { tickets } = events[0].total;
          const sure = await ask(t("Move the event?"), t("It will begin on {0}. {1}", when(begins, zone), tickets > 0 ? t("An email tells the buyers of the {0} that are sold.", count(tickets, "ticket")) : t("Nobody has a ticket yet.")), { action: t("Move it") });
          if (!sure) return;
        }
        await api.patch(`/events/${id}`, { ...texts, date: begins, saleStartDate: moment(saleStart, zone) });
        const ends = saleEnd === "" ? null : moment(saleEnd, zone);
        if ((ends ?? "") !== (event.saleEndDate ?? "")) await api.put(`/events/${id}/sale-end`, { saleEndDate: ends });
        const time = (text) => (text === "" ? null : moment(text, zone));
        const isOther = doors !== shown(event.doorsDate) || end !== shown(event.endDate);
        if (isOther) await api.put(`/events/${id}/times`, { doorsDate: time(doors), endDate: time(end) });
        say(t("Saved."));
        reload();
      },
    },
    field(t("Name"), { name: "name", value: event.name, required: true, maxlength: 255 }),
    el(
      "div.columns",
      field(t("Begins"), { type: "datetime-local", name: "date", value: local(event.date, zone), required: true }),
      field(t("Doors open"), { type: "datetime-local", name: "doors", value: shown(event.doorsDate), optional: true }),
      field(t("Is over"), { type: "datetime-local", name: "end", value: shown(event.endDate), optional: true, hint: t("For the buyers' calendars.") }),
      field(t("Sale opens"), { type: "datetime-local", name: "saleStart", value: local(event.saleStartDate, zone), required: true }),
      field(t("Sale ends"), { type: "datetime-local", name: "saleEnd", value: shown(event.saleEndDate), optional: true, hint: t("Otherwise when the event begins.") }),
    ),
    el("p.small.soft", t("By the clocks of the hall ({0}).", zone.replaceAll("_", " "))),
    field(t("Kind"), { name: "category", value: event.category, required: true, maxlength: 255, list: "kinds" }),
    kinds(),
    field(t("What buyers should know"), { type: "textarea", name: "description", value: event.description, optional: true, maxlength: 16000, rows: 8 }),
    field(t("Picture"), { type: "url", name: "imageUrl", value: event.imageUrl ?? "", optional: true, placeholder: "https://" }),
  );
  return el("div.stack.wide", eventHead(event, me, "details"), el("section.card.readable", fields));
}
