// The seasons of the user's organisations, and the parts that all pages of one season share.

import * as api from "../shared/api.js";
import { el } from "../shared/dom.js";
import { count, decimals, when } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { field } from "../shared/ui.js";
import { eventBadge } from "./parts.js";

/** @typedef {{ eventId: string, name: string, date: string, cancelled: boolean, included: boolean }} SeasonEvent */
/**
 * @typedef {{ id: string, name: string, status: string, paused: boolean, organisationId?: string, venueName: string, timeZone: string, currency: string,
 *   prices: Record<string, number>, concessions: { name: string, prices: Record<string, number> }[], saleStartDate?: string, keepUntil?: string, renewUntil?: string, dates: SeasonEvent[] }} Season
 */
/** @typedef {{ tills: { id: string }[], managed: object[], isOrganiser: boolean, manages: (it: object) => boolean }} Staff */

/** @param {Season} season */
const facts = ({ status, dates, venueName, timeZone }) =>
  el("span.line.soft", eventBadge(status === "INTERRUPTED" ? "PAUSED" : status), `${count(dates.length, "date")} · ${when(dates[0].date, timeZone || undefined)} · ${venueName}`);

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
    "div.stack.event-head",
    el("div.line.apart", el("div.stack.tight.grow", el("h1", season.name), facts(season)), aside),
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

/** @param {{ me: Staff }} route */
export default async function seasons({ me }) {
  const all = (await Promise.all(me.tills.map(({ id }) => seasonsOf(id)))).flat();
  return el(
    "div.stack.wide",
    el("div.line.apart", el("h1", t("Seasons")), (me.managed.length > 0 || me.isOrganiser) && el("a.button.main", { href: "#/seasons/new" }, t("New season"))),
    all.length === 0
      ? el("p.soft", t("A season sells the same seat on several dates of one hall, for one price."))
      : el("section.card.flush.rows", all.map((it) => el("a.row", { href: `#/seasons/${it.id}` }, el("span.stack.tight", el("strong", it.name), facts(it))))),
  );
}
