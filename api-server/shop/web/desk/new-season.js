// Sets a season up, from a run or from any dates of one hall.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { atHall, clock, day, moment, money, number, sum } from "../shared/format.js";
import { categories, hall as read } from "../shared/hall.js";
import { t } from "../shared/texts.js";
import { field, form, say, select } from "../shared/ui.js";
import { datesOf } from "./all-dates.js";
import { concessionFields } from "./concessions.js";
import { priceField, pricesOf } from "./seasons.js";

/** @typedef {{ id: string, name: string, date: string, status: string, venue: string, city: string, timeZone?: string, organisationId?: string }} Listed */

const DATES_MAX = 32;

/** @param {import("./seasons.js").Staff} me */
async function eventsByHall(me) {
  /** @type {Map<string, Listed[]>} */
  const halls = new Map();
  const { events } = await api.getAll("/events", "events", { limit: 100, date_from: new Date().toISOString() });
  for (const it of events) {
    const key = JSON.stringify([it.venue, it.city, it.organisationId]);
    if (me.manages(it) && !["CANCELLED", "ENDED"].includes(it.status)) halls.set(key, [...(halls.get(key) ?? []), it]);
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
 * The dates to tick, grouped by their names.
 * @param {Listed[]} events
 * @param {Set<string>} run
 * @param {string | undefined} timeZone
 */
function dateChoice(events, run, timeZone) {
  const boxes = new Map(events.map(({ id }) => [id, el("input", { type: "checkbox", checked: run.has(id) })]));
  const chosen = () => events.map(({ id }) => id).filter((id) => boxes.get(id).checked);
  const tally = el("span.small.soft", { role: "status" });
  const showTally = () => (tally.textContent = t("{0} chosen", number(chosen().length)));
  const toggle = () => {
    const isAll = chosen().length === events.length;
    for (const box of boxes.values()) box.checked = !isAll;
    element.dispatchEvent(new Event("input", { bubbles: true }));
  };

  /** @param {Listed} event */
  const chip = ({ id, date }) => el("label.choice", boxes.get(id), el("span", day(date, timeZone), " ", el("span", `${atHall(date, timeZone, { year: "numeric" })} · ${clock(date, timeZone)}`)));
  const plays = [...new Set(events.map(({ name }) => name))].map((name) => el("fieldset", el("legend", name), el("div.date-chips", events.filter((it) => it.name === name).map(chip))));
  const head = el("div.line.apart", el("div.line", el("h2", t("Dates")), tally), el("button.text", { type: "button", onclick: toggle }, t("All or none")));
  const element = el("div.stack", { oninput: showTally }, head, plays);
  showTally();
  return { element, chosen };
}

/**
 * Returns a date's price of a single ticket in each category, as the shop compares it: with all fees but those per order.
 * @param {string} eventId
 */
async function singlePrices(eventId) {
  /** @type {{ fullPrices: Record<string, number>, fees: { perBooking?: number, categories?: string[] }[] }} */
  const { fullPrices, fees } = await api.get(`/events/${eventId}/prices`);
  /** @param {string} category */
  const perOrder = (category) => fees.filter((fee) => !fee.categories?.length || fee.categories.includes(category)).reduce((all, fee) => all + (fee.perBooking ?? 0), 0);
  return Object.fromEntries(Object.entries(fullPrices).map(([category, price]) => [category, Math.max(price - perOrder(category), 0)]));
}

/**
 * The price of each category, beside what single tickets for the chosen dates cost.
 * @param {string[]} names
 * @param {string} currency
 * @param {() => string[]} chosen
 */
function priceFields(names, currency, chosen) {
  const fields = names.map((name) => priceField(name, currency, { hint: " " }));
  const advice = el("p.small.soft");
  /** @type {Map<string, Promise<Record<string, number> | undefined>>} */
  const known = new Map();

  async function compare() {
    const ids = chosen();
    const wanted = ids.length > DATES_MAX ? [] : ids;
    for (const id of wanted) if (!known.has(id)) known.set(id, singlePrices(id).catch(() => undefined));
    const dates = await Promise.all(wanted.map((id) => known.get(id)));
    if (String(ids) !== String(chosen())) return;

    advice.textContent = ids.length === 0 ? t("Tick the dates to compare with single tickets.") : t("Single tickets are counted with their fees, as in the shop.");
    for (const [at, name] of names.entries()) {
      const prices = dates.map((date) => date?.[name]);
      const singles = sum(prices, currency);
      const value = fields[at].querySelector("input")?.value ?? "";
      const saving = sum([singles, -Number(value)], currency);
      const verdict = saving > 0 ? t("Subscribers save {0}.", money(saving, currency)) : t("Subscribers save nothing.");
      const isKnown = prices.length > 0 && !prices.includes(undefined);
      fill(fields[at].querySelector(".hint"), isKnown && [t("Single tickets: {0}.", money(singles, currency)), value !== "" && [" ", el("strong", verdict)]]);
    }
  }

  return { element: [el("div.columns.season-prices", fields), advice], compare };
}

/**
 * @param {Listed[]} events
 * @param {Set<string>} run
 * @param {Node | false} hallField
 */
async function seasonForm(events, run, hallField) {
  const { id } = events.find((it) => run.has(it.id)) ?? events[0];
  const [{ currency, timeZone }, map] = await Promise.all([api.get(`/events/${id}`), api.get(`/events/${id}/seat-map`)]);
  const hall = read(map);
  const names = categories(hall).map((/** @type {{ name: string }} */ it) => it.name);
  const concessions = await concessionFields({ eventId: id, currency, categories: names });
  const dates = dateChoice(events, run, timeZone);
  const prices = priceFields(names, currency, dates.chosen);
  /** @type {{ name: string }[]} */
  const parts = hall.sections;
  const sections = checkList(t("Sections to keep"), [...new Set(parts.map((it) => it.name))].map((name) => [name, name, true]));
  const keep = field(t("Keep seats for subscribers until"), { name: "keepUntil", type: "datetime-local", optional: true, hint: t("Until then they are not sold as single tickets. Seats that are taken on a date are left out.") });
  sections.element.append(el("p.small.soft", t("Standing places are not kept. They are held for a subscriber only once you offer the renewal.")));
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
  const name = field(t("Name"), { name: "name", required: true, maxlength: 64, hint: t("The name and the dates can't be changed later.") });
  const opens = field(t("Online sale opens"), { name: "saleStartDate", type: "datetime-local", optional: true, hint: t("At once, if empty. Set a later time if you want to offer renewals first.") });
  void prices.compare();

  return form(
    { draft: undefined, cancel: undefined, action: t("Create season"), send, sticky: true },
    el(
      "div.sides.new-season",
      { oninput: prices.compare },
      el("section.card.stack", el("div.columns", hallField, name), dates.element),
      el("div.stack", el("section.card.stack", el("h2", t("Price of all dates")), prices.element, concessions.element), el("section.card.stack", opens, keep, sections.element)),
    ),
  );
}

/** @param {{ query: URLSearchParams, me: import("./seasons.js").Staff }} route */
export default async function newSeason({ query, me }) {
  const halls = await eventsByHall(me);
  /** @type {{ id: string }[]} */
  const ofRun = query.has("event") ? await datesOf({ id: query.get("event") }) : [];
  const run = new Set(ofRun.map((it) => it.id));
  const place = el("div", el("section.card.stack", el("p", t("A season needs at least two coming dates in one hall. Create them first.")), el("div", el("a.button.main", { href: "#/events/new" }, t("New event")))));
  const first = Math.max(halls.findIndex((dates) => dates.some((it) => run.has(it.id))), 0);
  let turn = 0;

  /** @param {string} chosen */
  async function show(chosen) {
    const own = (turn += 1);
    const onchange = () => show(choice.value).then(() => place.querySelector("select").focus(), ({ message }) => say(message));
    const choice = select({ onchange }, halls.map(([it], at) => [String(at), `${it.venue}, ${it.city}`]), chosen);
    const made = await seasonForm(halls[Number(chosen)], run, halls.length > 1 && field(t("Hall"), { as: choice }));
    if (own === turn) fill(place, made);
  }

  if (halls.length > 0) await show(String(first));
  return el("div.stack.wide", el("h1", t("New season")), place);
}
