// Refunds for all remaining dates of a purchase: of their tickets, or of an amount.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { count, decimals, money, sum } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { dialog, field, form, say, select } from "../shared/ui.js";
import { deductionNotice, isDisputed } from "./chargebacks.js";
import { reload } from "./parts.js";
import { changeRemaining, dateName, isUnused, remainingDates, seatLabel, tellStopped } from "./purchase.js";
import { quoteRefund, refundParts } from "./quote.js";
import { newRefunds, reasonField, refundSummary, refundedText, tellRefunded, tenderField } from "./refund.js";

/**
 * @typedef {import("./purchase.js").Booking} Booking
 * @typedef {import("./purchase.js").RemainingDate} RemainingDate
 * @typedef {(values: Record<string, string>) => { bookingId: string } & Record<string, unknown>} RequestOf
 */

/**
 * @param {Booking} booking
 * @param {object | null} buyer
 */
export async function refundRemainingTickets(booking, buyer) {
  const dates = await remainingDates(booking);

  // A seat's id belongs to one event, so the request goes to a booking that has the seat.
  const seats = new Map(
    dates.flatMap(({ bookingId, booking }) =>
      booking.seats.map((seat) => [seatLabel(seat), { bookingId, seatIds: [seat.id] }]),
    ),
  );
  const choices = [["", t("All unused tickets")], ...[...seats.keys()].map((label) => [label, label])];

  const preview = el("div.stack.tight", { role: "status" });
  const tender = dates.some((date) => date.booking.remainingAmount) && tenderField(booking);
  /** @type {HTMLSelectElement} */
  const choice = select({ name: "seat" }, choices, "");

  /** Counts the choices, so that the sums of an earlier one are never shown. */
  let shown = 0;
  async function show() {
    const own = (shown += 1);
    fill(preview, el("p.waits", t("Loading")));
    const way = (tender && tender.querySelector("select")?.value) || "";
    const content = await ticketsPreview(dates, choice.value, way, booking, buyer).catch((problem) =>
      el("p.notice.warn", problem.message),
    );
    if (own === shown) fill(preview, content);
  }
  for (const input of [choice, tender]) if (input) input.addEventListener("change", show);
  show();

  /** @type {RequestOf} */
  const requestOf = ({ seat, block }) => ({ bookingId: booking.bookingId, ...seats.get(seat), block: block === "on" });
  await refund(t("Refund the remaining dates"), dates, requestOf, [
    field(t("Which tickets?"), { as: choice }),
    reasonField(t("e.g. Can't attend")),
    tender,
    el(
      "label.check",
      el("input", { type: "checkbox", name: "block" }),
      t("Hold the seats back instead of selling them again"),
    ),
    preview,
  ]);
}

/** @param {Booking} booking */
export async function refundRemainingAmount(booking) {
  const { bookingId, currency } = booking;
  const dates = await remainingDates(booking);
  const limit = sum(
    dates.map((date) => date.booking.remainingAmount ?? 0),
    currency,
  );
  const step = 10 ** -decimals(currency);

  await refund(t("Refund an amount"), dates, ({ amount }) => ({ bookingId, amount: Number(amount) }), [
    el("p.soft", t("The amount is paid once, and divided among the remaining dates.")),
    el(
      "details",
      el("summary", count(dates.length, "date")),
      el(
        "ul.plain",
        dates.map((date) => el("li", dateName(date))),
      ),
    ),
    el("p.soft", t("The tickets stay as they are. Later refunds are lower by this amount.")),
    // It has no maximum, because the repeat of an interrupted refund may name more than is left.
    field(t("Amount in {0}", currency), {
      type: "number",
      name: "amount",
      inputmode: "decimal",
      min: step,
      step,
      required: true,
      autofocus: true,
      hint: t("Up to {0}.", money(limit, currency)),
    }),
    reasonField(t("e.g. Restricted view")),
    tenderField(booking),
  ]);
}

/** @param {RemainingDate[]} dates */
const hasChargeback = (dates) => dates.some((date) => isDisputed(date.booking));

/**
 * Returns the numbers of the places that one date gives back.
 * @param {RemainingDate} date
 * @param {string} label Of the chosen seat, or empty for all places.
 */
function placesToRefund({ booking }, label) {
  const { seats, areas = [] } = booking;
  const chosen = label ? seats.filter((seat) => seatLabel(seat) === label) : seats;
  const standing = label ? [] : areas.flatMap(({ places }) => places);
  return [...chosen.map(({ place }) => place), ...standing].filter((place) => isUnused(booking, place));
}

/**
 * @param {RemainingDate[]} dates
 * @param {string} label
 * @param {string} tender
 * @param {Booking} booking
 * @param {object | null} buyer
 */
async function ticketsPreview(dates, label, tender, { currency, seasonId }, buyer) {
  const affected = dates
    .map((date) => ({ date, places: placesToRefund(date, label) }))
    .filter(({ places }) => places.length > 0);
  const tickets = count(affected.flatMap(({ places }) => places).length, "ticket");
  const cardsEnd =
    seasonId &&
    el("p", t("The season cards of these seats stop working on these dates, and the seats leave next year's list."));
  if (hasChargeback(dates)) {
    return [deductionNotice(), el("p.strong", t("{0}: the tickets stop working.", tickets)), cardsEnd];
  }

  const quoted = await Promise.all(affected.map(({ date, places }) => quoteRefund(date.bookingId, places)));
  const parts = quoted.map(({ quote }) => refundParts(quote, tender, currency));
  const rows = affected.map(({ date, places }, at) =>
    el(
      "tr",
      el("td", dateName(date), el("div.small.soft", count(places.length, "ticket"))),
      el("td.number", money(sum(Object.values(parts[at]), currency), currency)),
    ),
  );

  /** @param {"byProvider" | "now" | "later"} payer */
  const total = (payer) =>
    sum(
      parts.map((part) => part[payer]),
      currency,
    );
  const totals = { byProvider: total("byProvider"), now: total("now"), later: total("later") };
  return [
    el("details", el("summary", count(affected.length, "date")), el("table.bill", el("tbody", rows))),
    refundSummary(tickets, totals, buyer, currency),
    cardsEnd,
  ];
}

/**
 * Shows the form, sends the refund, and says how much it came to.
 * @param {string} title
 * @param {RemainingDate[]} dates
 * @param {RequestOf} requestOf
 * @param {unknown[]} fields
 */
async function refund(title, dates, requestOf, fields) {
  const done = await dialog(title, (/** @type {(done?: object) => void} */ close) => {
    /** @param {Record<string, string>} values */
    const send = async (values) => {
      const { bookingId, ...body } = requestOf(values);
      close(
        await changeRemaining(`/bookings/${bookingId}/refund`, {
          ...body,
          reason: values.reason,
          tender: values.tender || undefined,
        }),
      );
    };
    return form({ action: t("Refund"), kind: "danger", send, draft: undefined, cancel: () => close() }, fields);
  });
  if (!done) return;

  // A failed read must not look like a failed refund, which the user would make again.
  const text = await refundedSince(dates).catch(() => t("The refund is recorded. Each date shows its amount."));
  if (done.stopped) await tellStopped(text, done.stopped);
  else if (hasChargeback(dates)) await tellRefunded(text);
  else say(text);
  reload();
}

/** @param {RemainingDate[]} dates */
async function refundedSince(dates) {
  const added = await Promise.all(
    dates.map(async ({ booking }) => newRefunds(booking, await api.get(`/bookings/${booking.bookingId}`))),
  );
  return refundedText(added.flat(), dates[0].booking.currency);
}
