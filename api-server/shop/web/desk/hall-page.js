// One hall: its seats and where it is.

import * as api from "../shared/api.js";
import { el } from "../shared/dom.js";
import { number } from "../shared/format.js";
import { categories, hall as read, placesWords } from "../shared/hall.js";
import { t } from "../shared/texts.js";
import { field, form, say } from "../shared/ui.js";
import { editedValues, saveFields } from "./edits.js";
import { hallMap } from "./hall-map.js";

export default async function hallPage({ hall: id, me }) {
  const [venue, map] = await Promise.all([api.get(`/venues/${id}`), api.get(`/venues/${id}/seat-map`)]);
  const hall = read(map);
  const kinds = categories(hall).map((kind) => el("tr", el("td", kind.name), el("td.number", number(kind.places))));
  const change = form(
    {
      action: t("Save"),
      main: false,
      async send(values, _form, touched) {
        const labels = { city: t("City"), country: t("Country"), timeZone: t("Time zone") };
        await saveFields(api.patch, `/venues/${id}`, venue, editedValues(values, touched, venue), { labels });
        say(t("Saved. Upcoming events there show the new address, too."));
      },
    },
    field(t("Name"), { name: "name", value: venue.name, required: true, maxlength: 255 }),
    field(t("Address"), { name: "address", value: venue.address, optional: true, maxlength: 1024 }),
    el("div.columns", field(t("City"), { name: "city", value: venue.city, required: true, maxlength: 255 }), field(t("Country"), { name: "country", value: venue.country, required: true, maxlength: 255 })),
    field(t("Time zone"), { name: "timeZone", value: venue.timeZone, required: true }),
  );
  const actions = el("div.line", me.manages(venue) && el("a.button", { href: `#/halls/${id}/plan` }, t("Change seating plan")), el("a.button", { href: `#/halls/new?copy=${id}` }, t("Copy and change")), el("a.button.main", { href: `#/events/new?hall=${id}` }, t("New event here")));
  return el(
    "div.stack.wide",
    el("a.small", { href: "#/halls" }, t("← All halls")),
    el("div.line.apart", el("div.stack.tight", el("h1", venue.name), el("p.soft", `${venue.city} · ${placesWords(hall.seats.length, venue.capacity - hall.seats.length)}`)), actions),
    el(
      "div.sides",
      hallMap(hall, { label: t("Seat map of {0}", venue.name) }).element,
      el(
        "div.stack",
        el("section.card.stack", el("h2", t("Categories")), el("table.bill", el("tbody", kinds)), el("p.small.soft", t("To rebuild this hall, change its seating plan. For a second layout, use “Copy and change”."))),
        me.manages(venue) && el("section.card.stack", el("h2", t("Where it is")), change),
      ),
    ),
  );
}
