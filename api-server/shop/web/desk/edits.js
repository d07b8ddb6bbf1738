// Saves what the user has edited, and nothing else.
//
// Each request carries `original`: the fields as the page has loaded them. The server merges the edits into the current
// fields, and refuses one that a colleague has changed meanwhile. The user then sees the new value, and decides.

import * as api from "../shared/api.js";
import { el } from "../shared/dom.js";
import { money, when } from "../shared/format.js";
import { seatName } from "../shared/hall.js";
import { t } from "../shared/texts.js";
import { ask } from "../shared/ui.js";
import { WORDS } from "./differences.js";

/**
 * @typedef {Record<string, any>} Fields
 * @typedef {(path: string, body: Fields) => Promise<any>} Send
 * @typedef {{ path: string[], value: any }} Conflict
 * @typedef {{ currency?: string, timeZone?: string, labels?: Record<string, string> }} Context
 *   `labels` has the page's own words for fields, and for values such as roles.
 */

/** The words for the API's names that the comparison of dates does not need. */
const LABELS = new Map([
  ...WORDS,
  ...Object.entries({
    date: t("Begins"),
    doorsDate: t("Doors open"),
    endDate: t("Ends"),
    saleEndDate: t("Online sale ends"),
    deskSaleEndDate: t("Desk sale ends"),
    prices: t("Prices"),
    perPlace: t("Per ticket"),
    perBooking: t("Per order"),
    concessions: t("Concessions"),
    email: t("Email"),
    phone: t("Phone"),
    address: t("Address"),
  }),
]);
const AMOUNTS = ["prices", "concessions", "perPlace", "perBooking"];
const TIME = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z$/;

/**
 * Returns those of a form's values that the user has changed. A value that was never touched may differ from `seen` too,
 * because fields drop seconds and line breaks.
 * @param {Record<string, string>} values
 * @param {Set<string>} touched
 * @param {Fields} seen
 */
export const editedValues = (values, touched, seen) =>
  Object.fromEntries(
    Object.entries(values).filter(([name, value]) => touched.has(name) && value !== (seen[name] ?? "")),
  );

/**
 * Sends the fields of `changes`, and updates `seen`, which has them as the page last knew them. Returns the answer, or
 * nothing if there are no changes.
 * @param {Send} send `api.put` or `api.patch`.
 * @param {string} path
 * @param {Fields} seen
 * @param {Fields} changes
 * @param {Context} [context]
 */
export async function saveFields(send, path, seen, changes, context) {
  const names = Object.keys(changes);
  if (names.length === 0) return undefined;

  const original = Object.fromEntries(names.map((name) => [name, seen[name] ?? null]));
  const answer = await saveEdit(send, path, original, changes, context);
  Object.assign(seen, changes);
  return answer;
}

/**
 * Sends the edit that has made `edited` of `original`. For an object that the page has not seen, `original` is empty.
 * @param {Send} send `api.put` or `api.patch`.
 * @param {string} path
 * @param {Fields} original
 * @param {Fields} edited
 * @param {Context} [context]
 * @returns {Promise<any>}
 */
export async function saveEdit(send, path, original, edited, context = {}) {
  try {
    return await send(path, { ...edited, original });
  } catch (problem) {
    if (!(problem instanceof api.Problem) || problem.code !== "changed-meanwhile") throw problem;

    /** @type {Conflict[]} */
    const conflicts = problem.body.conflicts;
    await askToReplace(conflicts, context);

    // Only the values that the user has just been shown count as seen. Another change is refused again.
    const seen = conflicts.reduce((all, { path, value }) => withValue(all, path, value), original);
    return saveEdit(send, path, seen, edited, context);
  }
}

/**
 * Shows the new values, and throws unless the user wants to replace them.
 * @param {Conflict[]} conflicts
 * @param {Context} context
 */
async function askToReplace(conflicts, context) {
  const lines = conflicts.map(
    ({ path, value }) => `${path.map((name) => labelOf(name, context)).join(" · ")}: ${wordsOf(value, path, context)}`,
  );
  const list = el(
    "ul.plain.results",
    { tabindex: "0", "aria-label": t("New values") },
    lines.map((line) => el("li.strong.lines", line)),
  );

  const text = t("Somebody else has changed this since you opened the page. It is now:");
  const choices = { action: t("Replace with mine"), keep: t("Keep theirs"), danger: true };
  if (await ask(t("Changed meanwhile"), [text, list], choices)) return;

  const detail = t("Somebody else's value stays ({0}). Undo your change of it to save the rest.", lines.join("; "));
  throw new api.Problem(409, { detail });
}

/** @type {(name: string, context: Context) => string} */
const labelOf = (name, { labels = {} }) => (Object.hasOwn(labels, name) ? labels[name] : (LABELS.get(name) ?? name));

/**
 * @param {any} value
 * @param {string[]} path
 * @param {Context} context
 * @returns {string}
 */
function wordsOf(value, path, context) {
  const { currency, timeZone, labels = {} } = context;
  if (value === null || value === "") return "–";
  if (typeof value === "boolean") return value ? t("yes") : t("no");
  if (typeof value === "number") {
    return currency && path.some((name) => AMOUNTS.includes(name)) ? money(value, currency) : String(value);
  }
  if (typeof value === "string") {
    if (TIME.test(value)) return when(value, timeZone);
    return Object.hasOwn(labels, value) ? labels[value] : value;
  }
  if (Array.isArray(value)) return value.map((item) => wordsOf(item, path, context)).join("; ") || "–";
  if (value.section)
    return [value.seatNumber ? seatName(value) : value.section, value.ticketType].filter(Boolean).join(" · ");

  const { name, ...members } = value;
  const details = Object.entries(members)
    .filter(([, member]) => member !== null && member !== false && member.length !== 0)
    .map(([key, member]) => `${labelOf(key, context)} ${wordsOf(member, [...path, key], context)}`);
  return [name, ...details].filter(Boolean).join(", ");
}

/**
 * Returns a copy of `whole` that has `value` at `path`. The items of a list are found by their names.
 * @param {any} whole
 * @param {string[]} path
 * @param {unknown} value
 * @returns {any}
 */
function withValue(whole, [name, ...rest], value) {
  if (name === undefined) return value;
  if (!Array.isArray(whole)) return { ...whole, [name]: withValue(whole?.[name], rest, value) };

  const hasItem = whole.some((item) => item.name === name);
  const items = hasItem ? whole : [...whole, { name }];
  return items.map((item) => (item.name === name ? withValue(item, rest, value) : item)).filter(Boolean);
}
