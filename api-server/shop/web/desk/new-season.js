// Sets a season up, from a run or from any dates of one hall.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { moment, money, when } from "../shared/format.js";
import { categories, hall as read } from "../shared/hall.js";
import { t } from "../shared/texts.js";
import { field, form, say, select } from "../shared/ui.js";
import { datesOf } from "./all-dates.js";
import { concessionFields } from "./concessions.js";
import { priceField, pricesOf } from "./seasons.js";

/** @typedef {{ id: string, name: string, date: string, status: string, venue: string, city: string, timeZone?: string, organisationId?: string }} Listed */

const PAGES_MAX = 20;
const DATES_MAX = 32;

/** @param {import("./seasons.js").Staff} me */
async function eventsByHall(me) {
  /** @type {Map<string, Listed[]>} */
  const halls = new Map();
  const wanted = { limit: 100, date_from: new Date().toISOString(), cursor: null };
  for (let page = 0; page === 0 || (wanted.cursor && page < PAGES_MAX); page += 1) {
    const { events, pagination } = await api.get("/events", wanted);
    for (const it of events) {
      const key = JSON.stringify([it.venue, it.city, it.organisationId]);
      if (me.manages(it) && !["CANCELLED", "ENDED"].includes(it.status)) halls.set(key, [...(halls.get(key) ?? []), it]);
    }
    wanted.cursor = pagination.nextCursor;
  }
  return [...halls.values()].filter((dates) => dates.length > 1);
}

/**
 * @param {string} legend
 * @param {[string, string, boolean][]} choices
 */
function checkList(legend, choices) {
  const boxes = choices.map(([value, , checked]) => el("input", { type: "checkbox", value, checked }));
  const toggle = () => {
    const isAll = boxes.every((it) => it.checked);
    for (const box of boxes) box.checked = !isAll;
  };
  const element = el("fieldset.stack.tight", el("legend", legend), el("div", el("button.text", { type: "button", onclick: toggle }, t("All or none"))), boxes.map((box, at) => el("label.check", box, choices[at][1])));
  return { element, chosen: () => boxes.filter((it) => it.checked).map((it) => it.value) };
}

/**
 * @param {Listed[]} events
 * @param {Set<string>} run
 */
async function seasonForm(events, run) {
  const { id } = events.find((it) => run.has(it.id)) ?? events[0];
  const [{ currency, prices, timeZone }, map] = await Promise.all([api.get(`/events/${id}`), api.get(`/events/${id}/seat-map`)]);
  const hall = read(map);
  const concessions = await concessionFields({ eventId: id, currency, categories: categories(hall).map((/** @type {{ name: string }} */ it) => it.name) });
  const dates = checkList(t("Dates"), events.map((it) => [it.id, `${when(it.date, timeZone)} · ${it.name}`, run.has(it.id)]));
  /** @type {{ name: string }[]} */
  const parts = hall.sections;
  const sections = checkList(t("Sections to keep"), [...new Set(parts.map((it) => it.name))].map((name) => [name, name, true]));
  const keep = field(t("Keep seats for subscribers until"), { name: "keepUntil", type: "datetime-local", optional: true, hint: t("Until then they are not sold as single tickets. Seats that are taken on a date are left out.") });
  sections.element.hidden = true;
  keep.addEventListener("input", () => (sections.element.hidden = !keep.querySelector("input")?.value));
  /** @param {Record<string, string>} values */
  const send = async (values) => {
    const eventIds = dates.chosen();
    if (eventIds.length < 2 || eventIds.length > DATES_MAX) throw new api.Problem(0, { detail: t("Choose 2 to {0} dates.", DATES_MAX) });
    const { saleStartDate, keepUntil } = values;
    const season = await api.post("/seasons", {
      name: values.name.trim(),
      eventIds,
      prices: pricesOf(values),
      ...concessions.body(values),
      ...(saleStartDate && { saleStartDate: moment(saleStartDate, timeZone) }),
      ...(keepUntil && { keepUntil: moment(keepUntil, timeZone), keepSections: sections.chosen() }),
    });
    location.hash = `#/seasons/${season.id}`;
  };
  /** @param {{ name: string }} category */
  const price = ({ name }) => priceField(name, currency, { hint: t("A single ticket costs {0}.", money(prices[name], currency)) });
  return form(
    { draft: undefined, cancel: undefined, action: t("Create season"), send, sticky: true },
    field(t("Name"), { name: "name", required: true, maxlength: 64, hint: t("The name and the dates can't be changed later.") }),
    dates.element,
    el("fieldset.stack.tight", el("legend", t("Price of all dates")), el("div.columns", categories(hall).map(price))),
    concessions.element,
    field(t("Online sale opens"), { name: "saleStartDate", type: "datetime-local", optional: true, hint: t("At once, if empty. Set a later time if you want to offer renewals first.") }),
    keep,
    sections.element,
  );
}

/** @param {{ query: URLSearchParams, me: import("./seasons.js").Staff }} route */
export default async function newSeason({ query, me }) {
  const halls = await eventsByHall(me);
  /** @type {{ id: string }[]} */
  const ofRun = query.has("event") ? await datesOf({ id: query.get("event") }) : [];
  const run = new Set(ofRun.map((it) => it.id));
  const place = el("div", el("p.soft", t("A season needs at least two coming dates in one hall. Create them first.")));
  const first = Math.max(halls.findIndex((dates) => dates.some((it) => run.has(it.id))), 0);
  const choice = select({ onchange: () => show().catch(({ message }) => say(message)) }, halls.map(([it], at) => [String(at), `${it.venue}, ${it.city}`]), String(first));
  async function show() {
    const { value } = choice;
    const made = await seasonForm(halls[Number(value)], run);
    if (value === choice.value) fill(place, made);
  }
  if (halls.length > 0) await show();
  return el("div.stack.wide", el("h1", t("New season")), el("section.card.stack", halls.length > 1 && field(t("Hall"), { as: choice }), place));
}
