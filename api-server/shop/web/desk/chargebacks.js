// Chargebacks on an order, and what they mean for a refund. Only managers are sent them.

import { el } from "../shared/dom.js";
import { money, when } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { badge } from "../shared/ui.js";

/**
 * @typedef {import("./purchase.js").Booking} Booking
 * @typedef {import("./purchase.js").Chargeback} Chargeback
 */

/** @type {(booking: Booking) => Chargeback[]} */
export const standingChargebacks = ({ chargebacks = [] }) => chargebacks.filter(({ reversedAt }) => !reversedAt);

/** @type {(booking: Booking) => boolean} */
export const isDisputed = (booking) => standingChargebacks(booking).length > 0;

/** Only the server knows the deduction, which depends on earlier refunds and on the purchase's other dates. */
export const deductionNotice = () =>
  el(
    "p.notice.warn",
    t("The buyer's bank has taken money back, which can lower this refund. Pay only the sum shown after you confirm."),
  );

/**
 * @param {Booking} booking
 * @param {{ timeZone: string }} event
 */
export function chargebackList({ chargebacks = [], currency }, { timeZone }) {
  /** @param {Chargeback} chargeback */
  const line = ({ reason, at, reference, reversedAt, amount }) =>
    el(
      "tr",
      el("td", reason, el("div.small.soft", `${when(at, timeZone)} · ${reference}`)),
      el("td", reversedAt ? badge(t("Reversed"), "good") : badge(t("Charged back"), "danger")),
      el("td.number", money(amount, currency)),
    );

  if (chargebacks.length === 0) return null;
  return el("section.card.stack", el("h2", t("Chargebacks")), el("table.bill", el("tbody", chargebacks.map(line))));
}
