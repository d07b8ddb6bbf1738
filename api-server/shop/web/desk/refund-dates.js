// Refunds for all remaining dates of a purchase: of their tickets, or of an amount.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { count, decimals, money, sum } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { dialog, field, form, say, select } from "../shared/ui.js";
import { deductionNotice, isDisputed } from "./chargebacks.js";
import { reload } from "./parts.js";
import { changeRemaining, dateName, isUnused, remainingDates, seatLabel, tellStopped } from "./purchase.js";
import { newRefunds, reasonField, refundedText, tellRefunded, tenderField } from "./refund.js";
import { personName } from "./who.js";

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
  const show = () => fill(preview, ticketsPreview(dates, choice.value, booking, buyer));
  /** @type {HTMLSelectElement} */
  const choice = select({ name: "seat", onchange: show }, choices, "");
  show();

  /** @type {RequestOf} */
  const requestOf = ({ seat, block }) => ({ bookingId: booking.bookingId, ...seats.get(seat), block: block === "on" });
  await refund(t("Refund the remaining dates"), dates, requestOf, [
    field(t("Which tickets?"), { as: choice }),
    reasonField(t("e.g. Can't attend")),
    dates.some((date) => date.booking.remainingAmount) && tenderField(booking),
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
 * Returns what one date gives back. Only the server knows the exact refund for a part of a booking.
 * @param {RemainingDate} date
 * @param {string} label Of the chosen seat, or empty for all places.
 */
function partOf(date, label) {
  const { seats, areas = [], totalAmount, currency } = date.booking;
  const all = [...seats, ...areas.flatMap(({ places, price }) => places.map((place) => ({ place, price })))];
  const chosen = label ? seats.filter((seat) => seatLabel(seat) === label) : all;
  const prices = chosen.filter(({ place }) => isUnused(date.booking, place)).map(({ price }) => price);

  const isWhole = prices.length === all.length;
  const amount = isWhole ? totalAmount : Math.min(sum(prices, currency), totalAmount);
  return { date, tickets: prices.length, amount, isExact: isWhole };
}

/**
 * @param {RemainingDate[]} dates
 * @param {string} label
 * @param {Booking} booking
 * @param {object | null} buyer
 */
function ticketsPreview(dates, label, { currency, seasonId }, buyer) {
  const parts = dates.map((date) => partOf(date, label)).filter((part) => part.tickets > 0);
  const rows = parts.map(({ date, tickets, amount }) =>
    el(
      "tr",
      el("td", dateName(date), el("div.small.soft", count(tickets, "ticket"))),
      el("td.number", money(amount, currency)),
    ),
  );

  const tickets = parts.reduce((all, part) => all + part.tickets, 0);
  const cardsEnd =
    seasonId &&
    el("p", t("The season cards of these seats stop working on these dates, and the seats leave next year's list."));
  if (hasChargeback(dates)) {
    return [deductionNotice(), el("p.strong", t("{0}: the tickets stop working.", count(tickets, "ticket"))), cardsEnd];
  }

  const total = sum(
    parts.map((part) => part.amount),
    currency,
  );
  return [
    el("details", el("summary", count(parts.length, "date")), el("table.bill", el("tbody", rows))),
    el(
      "p.strong",
      t(
        "{0}: {1} back to {2}{3}. The tickets stop working.",
        count(tickets, "ticket"),
        money(total, currency),
        personName(buyer, t("the buyer")),
        "",
      ),
    ),
    cardsEnd,
    parts.some((part) => !part.isExact) &&
      el(
        "p.small.soft",
        t("Fees, taxes, discounts and chargebacks can change the amount. You see the exact one afterwards."),
      ),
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
