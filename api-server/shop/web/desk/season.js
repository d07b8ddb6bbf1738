// Shows the overview of a season: its figures, its money, its map, its dates, and the settings of its sale.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { local, moment, money, number, sum, when } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { ask, badge, doing, field, figures, form, say } from "../shared/ui.js";
import { concessionFields } from "./concessions.js";
import { saveEdit } from "./edits.js";
import { hallMap } from "./hall-map.js";
import { fullness, key, reload } from "./parts.js";
import { openRenewals, takingsOf } from "./season-figures.js";
import { seasonHall } from "./season-places.js";
import { priceField, pricesOf, seasonHead } from "./seasons.js";

/** @param {import("./seasons.js").Season} season */
async function settings(season) {
  const { eventId } = season.dates.find((it) => it.included) ?? season.dates[0];
  const prices = Object.entries(season.prices).sort(([, one], [, other]) => other - one);
  const concessions = await concessionFields({ eventId, currency: season.currency, categories: prices.map(([name]) => name), saved: season.concessions });
  const zone = season.timeZone || undefined;
  const times = { saleStartDate: season.saleStartDate && local(season.saleStartDate, zone), keepUntil: season.keepUntil && local(season.keepUntil, zone) };
  /** @param {object} change */
  const save = async (change) => {
    const { prices, concessions, saleStartDate, keepUntil, paused } = season;
    const labels = { saleStartDate: t("Online sale opens"), keepUntil: t("Keep seats for subscribers until") };
    await saveEdit(api.patch, `/seasons/${season.id}`, { prices, concessions, saleStartDate, keepUntil, paused }, change, { currency: season.currency, timeZone: zone, labels });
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
      el("div.columns.season-prices", prices.map(([name, value]) => priceField(name, season.currency, { value }))),
      season.renewUntil && el("label.check", el("input", { type: "checkbox", name: "repriceRenewals" }), t("Change the price of open renewals too")),
      concessions.element,
      field(t("Online sale opens"), { name: "saleStartDate", type: "datetime-local", value: times.saleStartDate, required: Boolean(times.saleStartDate), optional: !times.saleStartDate }),
      times.keepUntil && field(t("Keep seats for subscribers until"), { name: "keepUntil", type: "datetime-local", value: times.keepUntil, required: true, hint: t("This applies only to the seats that were kept or offered for renewal. Other seats are not held back.") }),
    ),
    doing(season.paused ? t("Resume the sale") : t("Pause the sale"), () => save({ paused: !season.paused })),
  );
}

/**
 * @typedef {import("./seasons.js").Season} Season
 * @typedef {{ eventId: string, availableSeatIds: string[], areas: { available: number }[], renamedSeatCount?: number }} FreePlaces
 * @typedef {Awaited<ReturnType<typeof seasonHall>>["hall"]} Hall
 */

/**
 * Returns a card at once, and fills it when its content is read. A large season takes seconds to count.
 * @param {Promise<unknown>} content
 */
function laterCard(content) {
  const card = el("section.card.stack.season-figures", el("p.waits", { role: "status" }, t("Loading")));
  content.then(
    (children) => fill(card, children),
    (problem) => fill(card, el("p.notice.danger", problem.message)),
  );
  return card;
}

/**
 * @param {Season} season
 * @param {FreePlaces | undefined} free
 * @param {Promise<{ counts: Record<string, number> }>} table
 */
async function sales({ id }, free, table) {
  const path = `#/seasons/${id}/subscribers`;
  const [{ counts }, event] = await Promise.all([table, free && api.get(`/events/${free.eventId}`)]);
  const { paid, paidPlaces, open, openPlaces, declined, lapsed, doubtful } = counts;
  const available = free ? free.areas.reduce((all, area) => all + area.available, free.availableSeatIds.length) : 0;
  const others = free ? Math.max(event.totalSeats - paidPlaces - openPlaces - available, 0) : 0;

  /**
   * @param {number} many
   * @param {string} status
   */
  const link = (many, status) => el("a", { href: `${path}?status=${status}` }, number(many));
  return [
    figures([
      [link(paid, "PAID"), paid === 1 ? t("subscriber") : t("subscribers")],
      [number(paidPlaces), t("places sold")],
      open > 0 && [link(open, "OPEN"), t("have yet to renew")],
      declined > 0 && [link(declined, "DECLINED"), t("declined")],
      lapsed > 0 && [link(lapsed, "LAPSED"), t("lapsed")],
      free && [number(available), t("free on all dates")],
    ]),
    free && fullness({ total: event.totalSeats, sold: paidPlaces, held: openPlaces, back: others }),
    others > 0 && el("p.small.soft", t("Otherwise taken or held back, on at least one date: {0}", number(others))),
    doubtful > 0 && el("p.small", el("a", { href: `${path}?status=DOUBTFUL` }, t("Subscribers to check before the next renewals: {0}", number(doubtful)))),
  ];
}

/**
 * Returns what the open renewals cost at the season's full prices.
 * @param {Season} season
 * @param {Hall} hall
 */
async function openValue({ id, prices, currency }, hall) {
  /** @param {{ section: string, row?: string, seatNumber?: string }} place */
  const label = ({ section, row, seatNumber }) => JSON.stringify([section, row ?? "", seatNumber ?? ""]);
  const categories = new Map();
  for (const seat of hall.seats) categories.set(label(seat), seat.category);
  for (const area of hall.areas) categories.set(label({ section: area.name }), area.category);

  const places = (await openRenewals(id)).flatMap((renewal) => renewal.places);
  return sum(places.map((place) => prices[categories.get(label(place))] ?? 0), currency);
}

/**
 * @param {Season} season
 * @param {Hall | undefined} hall
 */
async function takings(season, hall) {
  const { currency } = season;
  const [sums, open] = await Promise.all([takingsOf(season), hall && season.renewUntil ? openValue(season, hall) : 0]);
  const title = el("h2", t("Money"));
  if (!sums && open === 0) return [title, el("p.soft", t("Nothing is sold yet."))];

  const { gross = 0, refunded = 0, chargedBack = 0, net = 0 } = sums ?? {};
  /**
   * @param {string} words
   * @param {number} value
   */
  const line = (words, value) => value !== 0 && el("tr", el("td", words), el("td.number", money(value, currency)));
  const steps = net !== gross && [line(t("Sales"), gross), line(t("Refunds"), -refunded), line(t("Chargebacks"), -chargedBack)];
  const total = el("tr.strong", el("th", { scope: "row" }, steps ? t("Total") : t("Sales")), el("td.number", money(net, currency)));
  return [title, el("table.bill", el("tbody", steps, total, line(t("Open renewals, at full price"), open))), el("p.small.soft", t("Season tickets on all dates, without single tickets."))];
}

/**
 * @param {Season} season
 * @param {Hall} hall
 */
function mapCard(season, hall) {
  return el(
    "section.card.stack",
    el("div.line.apart", el("h2", t("Seats now")), key()),
    hallMap(hall, /** @type {any} */ ({ label: t("Seats of {0} as they sell", season.name) })).element,
    el("p.small.soft", t("Available seats are free on all remaining dates. Reserved and sold seats include single tickets.")),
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
  const text = t("This withdraws its renewals, emails their subscribers, and puts its kept seats on sale. The dates stay. A season that has sold a ticket can't be deleted.");
  if (!(await ask(t("Delete {0}?", name), text, { action: t("Delete season"), danger: true }))) return;

  await api.remove(`/seasons/${id}`);
  say(t("The season is deleted."));
  location.hash = "#/seasons";
}

/** @param {{ season: string, me: import("./seasons.js").Staff }} route */
export default async function overview({ season: id, me }) {
  /** @type {Season} */
  const season = await api.get(`/seasons/${id}`);
  const { free, hall } = season.status === "ENDED" ? { free: undefined, hall: undefined } : await seasonHall(id);
  const table = api.get(`/seasons/${id}/subscriptions`, { limit: 1 });
  const manages = me.manages(season);
  const isPublic = season.status !== "DRAFT";

  const renamed =
    free?.renamedSeatCount > 0 &&
    t("Seats that have other labels on some dates: {0}. A season card shows only one label, so give all dates the same seating plan.", number(free.renamedSeatCount));
  const shop = el("a", { href: `/seasons/${id}`, target: "_blank", rel: "noopener" }, t("Its page in the shop"));

  return el(
    "div.stack.wide",
    seasonHead(season, me, ""),
    renamed && el("p.notice.warn", renamed),
    el(
      "div.sides.overview",
      el("div.stack", laterCard(sales(season, free, table)), hall && mapCard(season, hall), datesCard(season)),
      el("div.stack", manages && isPublic && laterCard(takings(season, hall)), free && manages && (await settings(season)), el("div.line.apart", free && isPublic && shop, manages && doing(t("Delete season"), () => deleteSeason(season), "text"))),
    ),
  );
}
