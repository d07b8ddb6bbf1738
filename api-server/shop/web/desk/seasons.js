// The seasons of the user's organisations, and the parts that all pages of one season share.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { atHall, count, decimals, money, number } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { field, figures } from "../shared/ui.js";
import { eventBadge, fullness } from "./parts.js";
import { takingsOf } from "./season-figures.js";

/** @typedef {{ eventId: string, name: string, date: string, cancelled: boolean, included: boolean }} SeasonEvent */
/**
 * @typedef {{ id: string, name: string, status: string, paused: boolean, organisationId?: string, venueName: string, timeZone: string, currency: string,
 *   prices: Record<string, number>, concessions: { name: string, prices: Record<string, number> }[], saleStartDate?: string, keepUntil?: string, renewUntil?: string, dates: SeasonEvent[] }} Season
 */
/** @typedef {{ tills: { id: string }[], managed: object[], isOrganiser: boolean, manages: (it: object) => boolean }} Staff */

/** @param {Season} season */
const seasonBadge = ({ status }) => eventBadge(status === "INTERRUPTED" ? "PAUSED" : status);

/**
 * Returns "3 dates · 14 Jan – 7 Feb 2027".
 * @param {{ date: string }[]} dates
 * @param {string | undefined} timeZone
 */
export function period(dates, timeZone) {
  const options = { day: "numeric", month: "short", year: "numeric" };
  const times = dates.map(({ date }) => Date.parse(date));
  return `${count(dates.length, "date")} · ${atHall(Math.min(...times), timeZone, options, Math.max(...times))}`;
}

/**
 * @param {string | undefined} organisationId
 * @returns {Promise<Season[]>}
 */
export const seasonsOf = async (organisationId) => (await api.get("/seasons", { organisationId: organisationId || null })).seasons;

/**
 * @param {Season} season
 * @param {Staff} me
 * @param {string} current
 * @param {Node} [aside]
 */
export function seasonHead(season, me, current, aside) {
  const tabs = [["", t("Overview")], ["/sell", t("Sell")], ["/subscribers", t("Subscribers")], ...(me.manages(season) ? [["/renewals", t("Renewals")]] : [])];
  return el(
    "div.stack.event-head.season-head",
    el("a.small", { href: "#/seasons" }, t("← All seasons")),
    el("div.line.apart", el("div.stack.tight.grow", el("div.line", el("h1", season.name), seasonBadge(season)), el("p.soft", period(season.dates, season.timeZone), el("span.venue", ` · ${season.venueName}`))), aside),
    el("nav.tabs", { "aria-label": t("Season") }, tabs.map(([path, words]) => el("a", { href: `#/seasons/${season.id}${path}`, "aria-current": path === current && "page" }, words))),
    season.status === "INTERRUPTED" && el("p.notice.danger", t("The date that held the renewals is gone. After a cancellation, open renewals move to the next date within minutes. If this notice stays, offer the list again, and then resume the sale.")),
    season.status === "DRAFT" && el("p.notice.warn", t("Publish all its dates to sell this season.")),
  );
}

/**
 * @param {string} category
 * @param {string} currency
 * @param {object} more
 */
export const priceField = (category, currency, more) =>
  field(`${category} (${currency})`, { name: `prices.${category}`, type: "number", inputmode: "decimal", min: 0, step: 10 ** -decimals(currency), required: true, ...more });

/** @param {Record<string, string>} values */
export const pricesOf = (values) => Object.fromEntries(Object.entries(values).filter(([name]) => name.startsWith("prices.")).map(([name, value]) => [name.slice("prices.".length), Number(value)]));

/**
 * Returns a season's row, and the function that adds its poster and figures. A large season takes seconds to count.
 * @param {Season} season
 * @param {Staff} me
 */
function listRow(season, me) {
  const { id, name, dates, status, currency } = season;
  const cover = el("span.cover", { "aria-hidden": "true" }, [...name][0]);
  const sales = el("div.stack.tight");
  const plays = [...new Set(dates.map((date) => date.name))].join(" · ");
  const about = el("div.stack.tight", el("span.line", el("span.title", name), seasonBadge(season)), el("span.small.soft", period(dates, season.timeZone), el("br"), `${season.venueName}: ${plays}`));

  async function load() {
    const event = await api.get(`/events/${(dates.find((it) => it.included) ?? dates[0]).eventId}`);
    if (event.imageUrl) fill(cover, el("img", { src: event.imageUrl, alt: "", loading: "lazy" }));
    if (status === "DRAFT") return;

    const manages = me.manages(season);
    const [{ counts }, takings] = await Promise.all([api.get(`/seasons/${id}/subscriptions`, { limit: 1 }), manages ? takingsOf(season) : undefined]);
    fill(
      sales,
      figures([[number(counts.paid), counts.paid === 1 ? t("subscriber") : t("subscribers")], [number(counts.open), t("have yet to renew")], manages && [money(takings?.net ?? 0, currency), t("takings")]]),
      fullness({ total: event.totalSeats, sold: counts.paidPlaces, held: counts.openPlaces }),
    );
  }

  const element = el("a.row.season", { href: `#/seasons/${id}` }, cover, about, sales);
  return { element, load: () => load().catch(({ message }) => fill(sales, el("span.small.soft", message))) };
}

/** @param {{ me: Staff, signal: AbortSignal }} route */
export default async function seasons({ me, signal }) {
  const all = (await Promise.all(me.tills.map(({ id }) => seasonsOf(id)))).flat();
  const rows = all.map((season) => listRow(season, me));
  // The seasons are counted one after another, to spare the server.
  void (async () => {
    for (const { load } of rows) if (!signal.aborted) await load();
  })();

  return el(
    "div.stack.wide",
    el("div.line.apart", el("h1", t("Seasons")), (me.managed.length > 0 || me.isOrganiser) && el("a.button.main", { href: "#/seasons/new" }, t("New season"))),
    rows.length > 0 && el("section.card.flush.rows", rows.map(({ element }) => element)),
    el("p.soft", t("A season sells the same seat on several dates of one hall, for one price.")),
  );
}
