// The fields for a season's prices of ticket types such as "Reduced".

import * as api from "../shared/api.js";
import { el } from "../shared/dom.js";
import { t } from "../shared/texts.js";
import { priceField, pricesOf } from "./seasons.js";

/** @typedef {{ name: string, prices: Record<string, number> }} Concession */

/**
 * Offers the ticket types of one date. Its first type has the season's full price.
 *
 * @param {{ eventId: string, currency: string, categories: string[], saved?: Concession[] }} season
 */
export async function concessionFields({ eventId, currency, categories, saved = [] }) {
  /** @type {{ ticketTypes?: { name: string }[] }} */
  const { ticketTypes = [] } = await api.get(`/events/${eventId}/prices`);
  const names = [...new Set([...ticketTypes.slice(1), ...saved].map(({ name }) => name))];

  /** @type {(at: number, category: string) => string} */
  const fieldName = (at, category) => `concession${at}.${category}`;
  const fieldsets = names.map((name, at) => {
    const prices = saved.find((it) => it.name === name)?.prices;
    const fields = categories.map((category) =>
      priceField(category, currency, {
        name: fieldName(at, category),
        value: prices?.[category],
        required: false,
        optional: true,
      }),
    );
    return el(
      "fieldset.stack.tight",
      el("legend", t("Price of all dates: {0}", name)),
      el("div.columns.thirds", fields),
    );
  });

  return {
    element:
      names.length > 0 &&
      el(
        "details",
        { open: saved.length > 0 },
        el("summary", t("Concessions")),
        el(
          "div.stack",
          fieldsets,
          el(
            "p.small.soft",
            t("A ticket type without any price is not offered. An empty category has the full price."),
          ),
        ),
      ),
    /**
     * Returns the field `concessions` of the request, unless there is no type to choose.
     *
     * @param {Record<string, string>} values
     */
    body(values) {
      const concessions = names.flatMap((name, at) => {
        const given = categories
          .filter((category) => values[fieldName(at, category)])
          .map((category) => [category, Number(values[fieldName(at, category)])]);
        return given.length > 0 ? [[name, { ...pricesOf(values), ...Object.fromEntries(given) }]] : [];
      });
      return names.length > 0 ? { concessions: Object.fromEntries(concessions) } : {};
    },
  };
}
