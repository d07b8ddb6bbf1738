// Formats money, times and counts. Sums are computed in the currency's smallest unit.

import { language, locale, t } from "./texts.js";

const WHOLE = "BIF CLP DJF GNF ISK JPY KMF KRW PYG RWF UGX VND VUV XAF XOF XPF".split(" ");
const THOUSANDTHS = "BHD IQD JOD KWD LYD OMR TND".split(" ");

/** Currencies with hundredths in banking, but without coins for them. */
const WHOLE_COINS = ["HUF", "MGA", "TWD"];

/** Locales for money: the server uses the same ones, wherever an English reader lives. */
const MONEY = { en: "en-US", de: "de-DE" };

export const decimals = (currency) => (WHOLE.includes(currency) ? 0 : THOUSANDTHS.includes(currency) ? 3 : 2);

export const minor = (amount, currency) => Math.round(Number(amount) * 10 ** decimals(currency));

/** Returns an amount as the decimal number that the API takes. */
export const major = (units, currency) => Number((units / 10 ** decimals(currency)).toFixed(decimals(currency)));

export function money(amount, currency) {
  const digits = WHOLE_COINS.includes(currency) && Number.isInteger(amount) ? 0 : decimals(currency);
  const options = { style: "currency", currency, minimumFractionDigits: digits, maximumFractionDigits: digits };
  return new Intl.NumberFormat(MONEY[language], options).format(amount);
}

/** The same without cents if there are none: for prices in lists, where all have to fit. */
export const price = (amount, currency) => (Number.isInteger(amount) ? new Intl.NumberFormat(MONEY[language], { style: "currency", currency, maximumFractionDigits: 0 }).format(amount) : money(amount, currency));

export const sum = (amounts, currency) =>
  major(amounts.reduce((total, amount) => total + minor(amount, currency), 0), currency);

export const number = (value) => new Intl.NumberFormat(locale).format(value);

/** `count(2, "ticket")` is "2 tickets". */
export const count = (value, one, many = `${one}s`) => `${number(value)} ${t(value === 1 ? one : many)}`;

// Times are converted by the server's rules. The browser's own time zone and its database, which may be years old, must
// not decide what a hall's clock shows.

/** The server's table of time zones ends with this year. */
const LAST_YEAR = 2099;

/** For each time zone, its changes as `[seconds since the change before, seconds ahead of UTC]`. */
const zones = new Map([["UTC", [[0, 0]]]]);

/** Fetches the rules of the time zones, once. A page must wait for this before it shows or reads a time. */
export async function loadZones() {
  if (zones.size > 1) return;
  const response = await fetch(new URL("./time-zones.json", import.meta.url));
  for (const [names, changes] of await response.json()) for (const name of names) zones.set(name, changes);
}

export const zoneNames = () => [...zones.keys()];

/** Returns the same day and time in a year of the table that has the same calendar. */
function withinTable(at) {
  const year = new Date(at).getUTCFullYear();
  if (!(year > LAST_YEAR)) return at;
  const calendar = (year) => [0, 2].map((month) => new Date(Date.UTC(year, month, 1)).getUTCDay()).join();
  const twin = Array.from({ length: 28 }, (_, back) => LAST_YEAR - back).find((it) => calendar(it) === calendar(year));
  return new Date(at).setUTCFullYear(twin);
}

/** Returns the offset of a time zone from UTC at that time, in milliseconds. Some answers have no name for UTC. */
function ahead(at, timeZone) {
  const changes = zones.get(timeZone || "UTC");
  if (!changes) throw new RangeError(t("Unknown time zone {0}", timeZone));
  let [[, offset]] = changes;
  let left = withinTable(at) / 1000;
  for (const [seconds, next] of changes) {
    left -= seconds;
    if (left < 0) break;
    offset = next;
  }
  return offset * 1000;
}

/** Formats a time by a hall's clock, with the options of `Intl.DateTimeFormat`. With `until`, it formats a range. */
export function atHall(time, timeZone, options, until) {
  const at = new Date(time).getTime();
  // A door must go on scanning, so this is no error.
  if (!zones.has(timeZone || "UTC")) return `${new Date(at).toISOString()} (${t("Unknown time zone {0}", timeZone)})`;

  const format = new Intl.DateTimeFormat(locale, { ...options, timeZone: "UTC" });
  const shifted = (at) => at + ahead(at, timeZone);
  return until === undefined ? format.format(shifted(at)) : format.formatRange(shifted(at), shifted(until));
}

/** Formats a time as "Sat 27 Mar 2027, 19:30", in the time zone of the hall. */
export function when(time, timeZone) {
  return atHall(time, timeZone, { weekday: "short", day: "numeric", month: "short", year: "numeric", hour: "numeric", minute: "2-digit" });
}

/** Rewrites the API's times within a text, which are in UTC, by a hall's clock. */
export const withHallTimes = (text, timeZone) =>
  text.replace(/(?<!')\b\d{4}-\d\d-\d\dT[\d:.]+Z/g, (time) => (Number.isNaN(Date.parse(time)) ? time : `${when(time, timeZone)} (${timeZone || "UTC"})`));

export const day = (time, timeZone) => atHall(time, timeZone, { weekday: "short", day: "numeric", month: "short" });

export const clock = (time, timeZone) => atHall(time, timeZone, { hour: "numeric", minute: "2-digit" });

/** Formats seconds as "9:05". */
export const minutes = (seconds) => `${Math.floor(seconds / 60)}:${String(Math.floor(seconds % 60)).padStart(2, "0")}`;

/** Converts a local time of a zone, such as 2027-03-27T19:30, to the time that the API takes. */
export function moment(local, timeZone) {
  const shown = Date.parse(`${local.slice(0, 16)}:00Z`);
  // Computed twice: the first guess may lie on the other side of a daylight saving change.
  const near = shown - ahead(shown, timeZone);
  return new Date(shown - ahead(near, timeZone)).toISOString().replace(".000", "");
}

/** Converts a time to the value of a date and time field, in a time zone. */
export function local(time, timeZone) {
  const at = new Date(time).getTime();
  return new Date(at + ahead(at, timeZone)).toISOString().slice(0, 16);
}

/** Returns the time zone of this device, as a suggestion for a new hall. */
export const ownZone = () => Intl.DateTimeFormat().resolvedOptions().timeZone ?? "UTC";
