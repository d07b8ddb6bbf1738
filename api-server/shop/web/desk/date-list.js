// Lists of dates, as times on the clocks of the hall such as 2027-03-27T19:30: from a range of days, or from pasted text.

const DAY_MS = 24 * 60 * 60 * 1000;
/** Longest range, in days. A year that is being typed would otherwise make a list of thousands. */
const RANGE_DAYS_MAX = 731;
const MONTHS = ["jan", "feb", "mar|mär", "apr", "may|mai", "jun", "jul", "aug", "sep", "oct|okt", "nov", "dec|dez"];
const MONTH = `(?<name>${MONTHS.join("|")})[a-z]*\\.?`;
const DAY = "(?<day>\\d{1,2})(?:st|nd|rd|th)?";
const YEAR = "(?:,? (?<year>\\d{4}))?";
const DAY_FORMS = [
  /(?<year>\d{4})-(?<month>\d{1,2})-(?<day>\d{1,2})t?/,
  new RegExp(`\\b${DAY}\\.? ${MONTH}${YEAR}`),
  new RegExp(`${MONTH} ${DAY}\\b${YEAR}`),
  /\b(?<day>\d{1,2})\.(?<month>\d{1,2})\.(?<year>\d{4}|\d{2}\b)?/,
];
const MONTH_FIRST = /\b(?<month>\d{1,2})\/(?<day>\d{1,2})(?:\/(?<year>\d{4}|\d{2}\b))?/;
const DAY_FIRST = /\b(?<day>\d{1,2})\/(?<month>\d{1,2})(?:\/(?<year>\d{4}|\d{2}\b))?/;
const TIME = /^\D*(\d{1,2})(?:[:.](\d{2})(?::00)?)? ?(am|pm|uhr)?\D*$/;

const two = (number) => String(number).padStart(2, "0");

export const dayAfter = (day, days = 1) => new Date(Date.parse(day) + days * DAY_MS).toISOString().slice(0, 10);

/** Returns the weekday of a day; 0 is Monday. */
export const weekday = (day) => (new Date(day).getUTCDay() + 6) % 7;

/** Returns the days from one to another that fall on `weekdays`, each at `time`. */
export function inRange(from, until, weekdays, time) {
  const days = (Date.parse(until) - Date.parse(from)) / DAY_MS + 1;
  if (!time || !(days > 0 && days <= RANGE_DAYS_MAX)) return [];
  const all = Array.from({ length: days }, (_, at) => dayAfter(from, at));
  return all.filter((day) => weekdays.includes(weekday(day))).map((day) => `${day}T${time}`);
}

/** Reads one date. Without a time it gets `usualTime`, and without a year the first on which it is `from` or later. */
export function readDate(line, usualTime, from, isMonthFirst = false) {
  const text = line.toLowerCase().replace(/\s+/g, " ");
  const found = [...DAY_FORMS, isMonthFirst ? MONTH_FIRST : DAY_FIRST].map((form) => form.exec(text)).find(Boolean);
  if (!found) return null;
  const { day, name, year, month = MONTHS.findIndex((it) => it.split("|").includes(name)) + 1 } = found.groups;
  const inYear = (year) => `${year}-${two(month)}-${two(day)}`;
  const first = Number(from.slice(0, 4));
  const date = inYear(year ? year.padStart(4, "20") : inYear(first) >= from ? first : first + 1);
  if (Number.isNaN(Date.parse(date)) || dayAfter(date, 0) !== date) return null;
  const rest = text.replace(found[0], " ");
  if (!/\d/.test(rest)) return usualTime ? `${date}T${usualTime}` : null;
  const [, hour, minute, mark] = TIME.exec(rest) ?? [];
  if (!minute && !mark) return null;
  const hours = mark === "am" || mark === "pm" ? (hour % 12) + (mark === "pm" ? 12 : 0) : Number(hour);
  return hours < 24 && Number(minute ?? 0) < 60 ? `${date}T${two(hours)}:${minute ?? "00"}` : null;
}
