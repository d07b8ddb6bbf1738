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

/** Formats a time as "Sat 27 Mar 2027, 19:30", in the time zone of the hall. */
export function when(time, timeZone) {
  const options = { weekday: "short", day: "numeric", month: "short", year: "numeric", hour: "numeric", minute: "2-digit" };
  // Some answers give a hall without a time zone an empty one.
  return format(time, { ...options, timeZone: timeZone || undefined });
}

export const day = (time, timeZone) => format(time, { weekday: "short", day: "numeric", month: "short", timeZone });

export const clock = (time, timeZone) => format(time, { hour: "numeric", minute: "2-digit", timeZone });

const format = (time, options) => new Intl.DateTimeFormat(locale, options).format(new Date(time));

/** Formats seconds as "9:05". */
export const minutes = (seconds) => `${Math.floor(seconds / 60)}:${String(Math.floor(seconds % 60)).padStart(2, "0")}`;

/** Returns the offset of a time zone from UTC at that time, in milliseconds. */
function ahead(at, timeZone) {
  const options = { timeZone, hourCycle: "h23", year: "numeric", month: "numeric", day: "numeric", hour: "numeric", minute: "numeric", second: "numeric" };
  const parts = new Intl.DateTimeFormat("en-US", options).formatToParts(new Date(at));
  const of = (type) => Number(parts.find((part) => part.type === type).value);
  return Date.UTC(of("year"), of("month") - 1, of("day"), of("hour"), of("minute"), of("second")) - Math.floor(at / 1000) * 1000;
}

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

export const ownZone = () => Intl.DateTimeFormat().resolvedOptions().timeZone ?? "UTC";
