// A season's dates and the settings of its sale.

import * as api from "../shared/api.js";
import { el } from "../shared/dom.js";
import { local, moment, number, when } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { badge, doing, field, form, say } from "../shared/ui.js";
import { concessionFields } from "./concessions.js";
import { reload } from "./parts.js";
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
    return save({ prices: pricesOf(values), ...concessions.body(values), ...Object.fromEntries(changed.map(([name]) => [name, moment(values[name], zone)])) });
  };
  return el(
    "section.card.stack",
    el("div.line.apart", el("h2", t("Price of all dates")), doing(season.paused ? t("Resume the sale") : t("Pause the sale"), () => save({ paused: !season.paused }))),
    form(
      { draft: undefined, cancel: undefined, action: t("Save"), send },
      el("div.columns", Object.entries(season.prices).map(([name, value]) => priceField(name, season.currency, { value }))),
      concessions.element,
      field(t("Online sale opens"), { name: "saleStartDate", type: "datetime-local", value: times.saleStartDate, required: Boolean(times.saleStartDate), optional: !times.saleStartDate }),
      times.keepUntil && field(t("Keep seats for subscribers until"), { name: "keepUntil", type: "datetime-local", value: times.keepUntil, required: true }),
    ),
  );
}

/** @param {{ season: string, me: import("./seasons.js").Staff }} route */
export default async function overview({ season: id, me }) {
  /** @type {import("./seasons.js").Season} */
  const season = await api.get(`/seasons/${id}`);
  const free = season.status !== "ENDED" && (await api.get(`/seasons/${id}/seats`));
  const dates = season.dates.map((it) => el("a.row", { href: `#/events/${it.eventId}` }, el("span.line", el("strong", when(it.date, season.timeZone || undefined)), it.name, it.cancelled && badge(t("Cancelled"), "danger"))));
  return el(
    "div.stack.wide",
    seasonHead(season, me, ""),
    free && el("p.line", t("Seats that are free on all dates: {0}", number(free.availableSeatIds.length)), season.status !== "DRAFT" && el("a", { href: `/seasons/${id}`, target: "_blank", rel: "noopener" }, t("Its page in the shop"))),
    el("div.sides.even", el("section.card.flush.rows", dates), free && me.manages(season) && (await settings(season))),
  );
}
