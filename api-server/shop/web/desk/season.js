// Shows the overview of a season: its figures, its money, its map, its dates, and the settings of its sale.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { local, moment, money, number, sum, when } from "../shared/format.js";
import { hall as readHall } from "../shared/hall.js";
import { t } from "../shared/texts.js";
import { ask, badge, doing, field, figures, form, say } from "../shared/ui.js";
import { concessionFields } from "./concessions.js";
import { hallMap } from "./hall-map.js";
import { fullness, key, reload } from "./parts.js";
import { priceField, pricesOf, seasonHead } from "./seasons.js";

/** @param {import("./seasons.js").Season} season */
async function settings(season) {
  const { eventId } = season.dates.find((it) => it.included) ?? season.dates[0];
  const concessions = await concessionFields({ eventId, currency: season.currency, categories: Object.keys(season.prices), saved: season.concessions });
  const zone = season.timeZone || undefined;
  const times = { saleStartDate: season.saleStartDate && local(season.saleStartDate, zone), keepUntil: season.keepUntil && local(season.keepUntil, zone) };
  /** @param {object} change */
  const save = async (change) => {
    await api.patch(`/seasons/${season.id}`, change);
    say(t("Saved."));
    reload();
  };
  /** @param {Record<string, string>} values */
  const send = (values) => {
    const changed = Object.entries(times).filter(([name, before]) => values[name] && values[name] !== before);
    const isRepriced = Object.entries(pricesOf(values)).some(([name, price]) => price !== season.prices[name]);
    if (isRepriced && season.renewUntil && !values.repriceRenewals) {
      throw new api.Problem(422, { detail: t("Renewals are open at the old prices. Tick the box to change theirs too.") });
    }
    return save({ prices: pricesOf(values), repriceRenewals: values.repriceRenewals ? true : undefined, ...concessions.body(values), ...Object.fromEntries(changed.map(([name]) => [name, moment(values[name], zone)])) });
  };
  return el(
    "section.card.stack",
    el("h2", t("Price of all dates")),
    form(
      { draft: undefined, cancel: undefined, action: t("Save"), send },
      el("div.columns", Object.entries(season.prices).map(([name, value]) => priceField(name, season.currency, { value }))),
      season.renewUntil && el("label.check", el("input", { type: "checkbox", name: "repriceRenewals" }), t("Change the price of open renewals too")),
      concessions.element,
      field(t("Online sale opens"), { name: "saleStartDate", type: "datetime-local", value: times.saleStartDate, required: Boolean(times.saleStartDate), optional: !times.saleStartDate }),
      times.keepUntil && field(t("Keep seats for subscribers until"), { name: "keepUntil", type: "datetime-local", value: times.keepUntil, required: true }),
    ),
    doing(season.paused ? t("Resume the sale") : t("Pause the sale"), () => save({ paused: !season.paused })),
  );
}

/**
 * @typedef {import("./seasons.js").Season} Season
 * @typedef {{ eventId: string, availableSeatIds: string[], areas: { available: number }[], renamedSeatCount?: number }} FreePlaces
 */

/**
 * Returns a card at once, and fills it when its content is read. A large season takes seconds to count.
 * @param {Promise<unknown>} content
 */
function laterCard(content) {
  const card = el("section.card.stack", el("p.waits", { role: "status" }, t("Loading")));
  content.then(
    (children) => fill(card, children),
    (problem) => fill(card, el("p.notice.danger", problem.message)),
  );
  return card;
}

/**
 * @param {Season} season
 * @param {FreePlaces | undefined} free
 */
async function sales({ id }, free) {
  const path = `#/seasons/${id}/subscribers`;
  const { counts } = await api.get(`/seasons/${id}/subscriptions`, { limit: 1 });
  const { paid, paidPlaces, open, openPlaces, declined, lapsed, doubtful } = counts;
  const available = free ? free.areas.reduce((all, area) => all + area.available, free.availableSeatIds.length) : 0;

  /**
   * @param {number} many
   * @param {string} status
   */
  const link = (many, status) => el("a", { href: `${path}?status=${status}` }, number(many));
  return [
    figures([
      [link(paid, "PAID"), t("subscribers")],
      [number(paidPlaces), t("places sold")],
      open > 0 && [link(open, "OPEN"), t("have yet to renew")],
      declined > 0 && [link(declined, "DECLINED"), t("declined")],
      lapsed > 0 && [link(lapsed, "LAPSED"), t("lapsed")],
      free && [number(available), t("free on all dates")],
    ]),
    free && fullness({ total: paidPlaces + openPlaces + available, sold: paidPlaces, held: openPlaces }),
    doubtful > 0 && el("p.small", el("a", { href: `${path}?status=DOUBTFUL` }, t("Subscribers to check before the next renewals: {0}", number(doubtful)))),
  ];
}

/** @param {Season} season */
async function takings({ name, dates, currency }) {
  /** @type {{ events: { rows: Record<string, any>[] }[] }} */
  const { events } = await api.get("/reports/sales", { events: dates.map(({ eventId }) => eventId).join(","), by: "channel" });
  const rows = events.flatMap((event) => event.rows.filter((row) => row.name === name));
  const title = el("h2", t("Money"));
  if (rows.length === 0) return [title, el("p.soft", t("Nothing is sold yet."))];

  /** @param {string} column */
  const total = (column) => sum(rows.map((row) => row[column] ?? 0), currency);
  /**
   * @param {string} words
   * @param {number} value
   */
  const line = (words, value) => value !== 0 && el("tr", el("td", words), el("td.number", money(value, currency)));
  const net = el("tr.sum", el("th", { scope: "row" }, t("Total")), el("td.number", money(total("net"), currency)));
  const lines = [line(t("Sales"), total("gross")), line(t("Refunds"), -total("refunded")), line(t("Chargebacks"), -total("chargedBack")), net];
  return [title, el("table.bill", el("tbody", lines)), el("p.small.soft", t("Season tickets on all dates, without single tickets."))];
}

/**
 * Shows the next date's plan, in which a seat is available only if it is so on all dates.
 * @param {Season} season
 * @param {FreePlaces} free
 */
async function mapCard(season, free) {
  const seats = await api.get(`/events/${free.eventId}/seats`);
  const hall = readHall(await api.get(`/events/${free.eventId}/seat-map`, { map: seats.seatMapHash }), { ...seats, areas: free.areas });
  const available = new Set(free.availableSeatIds);
  for (const seat of hall.seats) seat.state = available.has(seat.id) ? "A" : seat.state.replace("A", "S");

  return el(
    "section.card.stack",
    el("div.line.apart", el("h2", t("Seats now")), key()),
    hallMap(hall, /** @type {any} */ ({ label: t("Seats of {0} as they sell", season.name) })).element,
    el("p.small.soft", t("A seat that is taken on any remaining date is shown as sold.")),
  );
}

/** @param {Season} season */
function datesCard({ dates, timeZone }) {
  /** @param {import("./seasons.js").SeasonEvent} date */
  const row = ({ eventId, date, name, cancelled, included }) =>
    el(
      "a.row",
      { href: `#/events/${eventId}` },
      el("span.line", el("strong", when(date, timeZone || undefined)), name, cancelled ? badge(t("Cancelled"), "danger") : !included && badge(t("Past date"))),
    );
  return el("section.card.flush.rows.season-dates", el("h2", t("Dates")), dates.map(row));
}

/** @param {Season} season */
async function deleteSeason({ id, name }) {
  const text = t("This withdraws its renewals, and puts its kept seats on sale. The dates stay. A season that has sold a ticket can't be deleted.");
  if (!(await ask(t("Delete {0}?", name), text, { action: t("Delete season"), danger: true }))) return;

  await api.remove(`/seasons/${id}`);
  say(t("The season is deleted."));
  location.hash = "#/seasons";
}

/** @param {{ season: string, me: import("./seasons.js").Staff }} route */
export default async function overview({ season: id, me }) {
  /** @type {Season} */
  const season = await api.get(`/seasons/${id}`);
  /** @type {FreePlaces | undefined} */
  const free = season.status === "ENDED" ? undefined : await api.get(`/seasons/${id}/seats`);
  const manages = me.manages(season);
  const isPublic = season.status !== "DRAFT";

  const renamed =
    free?.renamedSeatCount &&
    t("Seats that have other labels on some dates: {0}. A season card shows only one label, so give all dates the same seating plan.", number(free.renamedSeatCount));
  const shop = el("a", { href: `/seasons/${id}`, target: "_blank", rel: "noopener" }, t("Its page in the shop"));

  return el(
    "div.stack.wide",
    seasonHead(season, me, ""),
    renamed && el("p.notice.warn", renamed),
    el(
      "div.sides.overview",
      el("div.stack", laterCard(sales(season, free)), free && (await mapCard(season, free)), datesCard(season)),
      el("div.stack", manages && isPublic && laterCard(takings(season)), free && manages && (await settings(season)), el("div.line.apart", free && isPublic && shop, manages && doing(t("Delete season"), () => deleteSeason(season), "text"))),
    ),
  );
}
