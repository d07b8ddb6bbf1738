// Asks before a change for all dates overwrites the values that some dates have of their own.

import { el } from "../shared/dom.js";
import { money, when } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { ask } from "../shared/ui.js";

/** @typedef {{ currency: string, timeZone: string }} Event */
/** @typedef {{ field: string, value: unknown, newValue: unknown }} Difference */
/** @typedef {{ eventId: string, date: string, differences: Difference[] }} DifferingDate */

const TEXT_CHARS_MAX = 80;
/** The words for the API's names in a field, such as `fees.Service.amount`. Other names are the organiser's. */
export const WORDS = new Map(Object.entries({
  name: t("Name"),
  description: t("What buyers should know"),
  category: t("Category"),
  imageUrl: t("Poster"),
  saleStartDate: t("Sale opens"),
  doorsMinutesBefore: t("Doors open"),
  endMinutesAfter: t("Ends"),
  saleEndMinutesAfter: t("Online sale ends"),
  deskSaleEndMinutesAfter: t("Desk sale ends"),
  ticketTypes: t("Ticket types"),
  percent: t("Percent"),
  condition: t("Who can have it"),
  maxPerBooking: t("Maximum per order"),
  companion: t("For those who accompany a wheelchair user"),
  capacities: t("Capacities"),
  places: t("Tickets"),
  daysAfter: t("Days after the start"),
  fees: t("Fees"),
  categories: t("Category"),
  waivedIfFree: t("Free tickets don't pay it"),
  taxes: t("Taxes"),
  included: t("The prices include it"),
  additional: t("Additional: charged besides another tax"),
  refundPolicy: t("Returns"),
  hoursBefore: t("Until (hours before the start)"),
  fee: t("Return fee"),
  transfers: t("Sending to friends"),
  holdSeconds: t("Seconds to pay"),
  offerSeconds: t("Seconds to pay"),
  maxSeatsPerUser: t("Tickets per person"),
  maxPlacesPerOrder: t("Tickets per order"),
  maxHeldPlaces: t("Reserved at once"),
  maxLapsedHolds: t("Expired reservations per person"),
  noSingleSeats: t("Don't let buyers leave a single seat between others"),
  accountsOnly: t("Sell online only to buyers with an account"),
  verifiedOnly: t("Sell online only to accounts with a confirmed email address"),
  lookFrom: t("Fraud score for a review"),
  refuseFrom: t("Fraud score for a refusal"),
  waitlist: t("Waitlist"),
}));
/** Names that add nothing to the others. */
const IMPLIED = ["prices", "times", "amount", "limits", "risk", "allowed", "open"];

/** @param {string} field */
const labelOf = (field) => field.split(".").filter((name) => !IMPLIED.includes(name)).map((name) => WORDS.get(name) ?? name).join(" · ");

/**
 * @param {string} field
 * @param {unknown} value
 * @param {Event} event
 * @returns {string}
 */
function valueOf(field, value, { currency, timeZone }) {
  if (value === null || value === "") return "–";
  if (typeof value === "boolean") return value ? t("yes") : t("no");
  if (Array.isArray(value)) return value.join(", ") || "–";
  if (typeof value === "object") {
    if ("perPlace" in value) return t("{0} per ticket", money(value.perPlace, currency));
    if ("perBooking" in value) return t("{0} per order", money(value.perBooking, currency));
    return `${Object.values(value)[0]} %`;
  }
  if (field === "saleStartDate") return when(value, timeZone);
  if (field.split(".").includes("prices")) return money(value, currency);
  if (field.startsWith("times.")) {
    const minutes = field.endsWith("Before") ? -Number(value) : Number(value);
    return minutes < 0 ? t("{0} min before the start", -minutes) : t("{0} min after the start", minutes);
  }
  const text = String(value);
  return text.length > TEXT_CHARS_MAX ? `${text.slice(0, TEXT_CHARS_MAX)}…` : text;
}

/**
 * Returns the ids of the dates that the user wants to overwrite, or null if no other date is to change.
 * @param {Event} event
 * @param {DifferingDate[]} dates
 * @returns {Promise<string[] | null>}
 */
export async function askToOverwrite(event, dates) {
  if (dates.length === 0) return [];
  /** @param {Difference} difference */
  const line = ({ field, value, newValue }) => el("p.small.soft", t("{0}: {1}, would become {2}", labelOf(field), valueOf(field, value, event), valueOf(field, newValue, event)));
  const boxes = dates.map(({ eventId }) => el("input", { type: "checkbox", value: eventId }));
  const rows = dates.map(({ date, differences }, at) => el("li", el("label.check", boxes[at], t("Overwrite {0}", when(date, event.timeZone))), differences.map(line)));
  const all = el("button.text", { type: "button", onclick: () => boxes.forEach((box) => (box.checked = true)) }, t("Tick all"));
  const content = [t("They keep their own values, unless you tick them."), el("ul.plain.results", rows), ...(dates.length > 1 ? [el("div", all)] : [])];
  const goesOn = await ask(t("Some dates are different"), content, { action: t("Continue"), keep: t("Change no other date") });
  return goesOn ? boxes.filter((box) => box.checked).map((box) => box.value) : null;
}
