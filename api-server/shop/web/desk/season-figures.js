// The sales figures of a season, for the list of seasons and for its overview.

import * as api from "../shared/api.js";
import { sum } from "../shared/format.js";

/** @typedef {Pick<import("./subscription-parts.js").Subscription, "name" | "email" | "places">} Renewal */

/**
 * Returns the sums of the season tickets in the sales report, or nothing if none is sold.
 * @param {import("./seasons.js").Season} season
 */
export async function takingsOf({ name, dates, currency }) {
  /** @type {{ events: { rows: Record<string, any>[] }[] }} */
  const { events } = await api.get("/reports/sales", {
    events: dates.map(({ eventId }) => eventId).join(","),
    by: "channel",
  });
  const rows = events.flatMap((event) => event.rows.filter((row) => row.name === name));
  if (rows.length === 0) return undefined;

  /** @param {string} column */
  const total = (column) =>
    sum(
      rows.map((row) => row[column] ?? 0),
      currency,
    );
  return { gross: total("gross"), refunded: total("refunded"), chargedBack: total("chargedBack"), net: total("net") };
}

/** @param {string} seasonId */
export async function openRenewals(seasonId) {
  /** @type {Renewal[]} */
  const all = [];
  let cursor;
  do {
    /** @type {{ subscribers: Renewal[], nextCursor?: string }} */
    const page = await api.get(`/seasons/${seasonId}/subscribers`, { renewing: true, cursor });
    all.push(...page.subscribers);
    cursor = page.nextCursor;
  } while (cursor);
  return all;
}
