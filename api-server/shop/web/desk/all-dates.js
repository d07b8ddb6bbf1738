// Work on all dates of a run. Each date is an event of its own, so each has its own result, and can be tried again.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { clock, count, day, when } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { badge, dialog, doing } from "../shared/ui.js";
import { askToOverwrite } from "./differences.js";

/** Dates in one request, so that progress shows. */
const BATCH = 8;
const RESULTS = {
  CREATED: [t("Added"), "good"],
  EXISTS: [t("Already there"), ""],
  PUBLISHED: [t("Published"), "good"],
  APPLIED: [t("Done"), "good"],
  SKIPPED: [t("Skipped"), ""],
  DIFFERS: [t("Kept its own values"), "warn"],
  FAILED: [t("Failed"), "danger"],
};

function reasonOf(problem) {
  if (problem.code === "seat-taken") return t("Some of the seats are sold or reserved on this date.");
  return (problem instanceof Error ? problem : new api.Problem(problem.status, problem)).message;
}

/** Returns all dates of the event's run, or only its own. */
export const datesOf = async (event) => (await api.get(`/events/${event.id}/dates`)).dates;

export const isToCome = ({ date, status }) => status !== "CANCELLED" && Date.parse(date) > Date.now();

/** One date in a choice of dates. */
export const dateLink = (date, timeZone, href, isCurrent) =>
  el(
    ["SOLD_OUT", "CANCELLED", "ENDED"].includes(date.status) ? "a.gone" : "a",
    { href, "aria-current": isCurrent && "page" },
    el("b", day(date.date, timeZone)),
    el("span", clock(date.date, timeZone)),
    date.status === "CANCELLED" ? el("span", t("Cancelled")) : date.places && el("span", t("{0} available", date.places.available)),
  );

/**
 * Calls `send` with batches of `dates`, and shows its results in a dialog. `send` returns a `{ result, problem }` for
 * each date. Resolves when the dialog is closed and the work has ended, with true if no date failed.
 */
export async function withResults(title, dates, timeZone, send) {
  const rows = dates.map((date) => ({ date, result: null, shown: el("li.line.apart") }));
  const summary = el("p.strong", { role: "status" });
  const foot = el("div.line.end");
  const failed = () => rows.filter(({ result }) => result === "FAILED");
  const show = (row, reason) =>
    fill(row.shown, el("span", when(row.date.date, timeZone)), row.result ? badge(...RESULTS[row.result]) : badge(t("Waiting")), reason && el("span.small.danger-text.reason", reason));
  async function run(some, close) {
    for (let at = 0; at < some.length; at += BATCH) {
      summary.textContent = t("{0} of {1} done", at, some.length);
      const batch = some.slice(at, at + BATCH);
      const results = await send(batch.map(({ date }) => date)).catch((problem) => batch.map(() => ({ result: "FAILED", problem })));
      batch.forEach((row, index) => {
        const { result, problem, warnings, clashes } = results[index];
        row.result = result;
        show(row, problem ? reasonOf(problem) : `${clashText(clashes, timeZone)} ${movedEnds(warnings, timeZone)}`.trim());
      });
    }
    const left = failed();
    summary.textContent = left.length > 0 ? t("{0} of {1} failed. Trying again does nothing twice.", left.length, rows.length) : t("Done for {0}.", count(rows.length, "date"));
    fill(foot, el(left.length > 0 ? "button" : "button.main", { type: "button", onclick: () => close() }, t("Close")), left.length > 0 && doing(t("Try again"), () => (work = run(left, close)), "main"));
    foot.lastChild.focus();
    left[0]?.shown.scrollIntoView({ block: "nearest" });
  }
  let work;
  await dialog(title, (close) => {
    rows.forEach((row) => show(row));
    work = run(rows, close);
    return [summary, el("ul.plain.results", { tabindex: "0", "aria-label": t("Dates") }, rows.map(({ shown }) => shown)), foot];
  });
  await work;
  return failed().length === 0;
}

/** Calls `act` for each date, and shows the results. */
export const forEachDate = (title, dates, timeZone, act) =>
  withResults(title, dates, timeZone, (batch) =>
    Promise.all(batch.map((date) => act(date).then((result) => ({ result: result === "SKIPPED" ? result : "APPLIED" }), (problem) => ({ result: "FAILED", problem })))),
  );

/** Applies `{ changes }` or whole `{ parts }` of the event to other dates, and shows the results. It asks about dates that differ. */
export async function applyToDates(title, event, others, change) {
  const send = async (some, more) => (some.length === 0 ? [] : (await api.post(`/events/${event.id}/dates/apply`, { ...change, ...more, eventIds: some.map(({ id }) => id) })).dates);
  const checked = await send(others, { dryRun: true });
  const unread = checked.find(({ problem }) => problem)?.problem;
  // Parts would overwrite a date that could not be compared.
  if (unread && change.parts) throw new api.Problem(unread.status, unread);
  const differing = checked.filter(({ result }) => result === "DIFFERS");
  const overwrite = await askToOverwrite(event, differing);
  if (!overwrite) return;
  const takesParts = ({ id }) => overwrite.includes(id) || !differing.some(({ eventId }) => eventId === id);
  await withResults(title, others, event.timeZone, async (batch) => {
    const dates = await (change.parts ? send(batch.filter(takesParts), { keepCodeDates: true }) : send(batch, { overwrite }));
    return batch.map(({ id }) => dates.find(({ eventId }) => eventId === id) ?? { result: "SKIPPED" });
  });
}

/** Names the other events that have the hall at the same time. */
export const clashText = (clashes, timeZone) =>
  clashes ? t("The hall is also taken by {0}. Each event sells all its seats, so a seat can get two owners.", clashes.map(({ name, date }) => `${name} (${when(date, timeZone)})`).join(", ")) : "";

/** Words the API's warnings about codes whose end has moved with a date. */
export const movedEnds = (warnings, timeZone) => (warnings ?? []).map(({ name, until }) => t("{0} now lasts until {1}.", name, when(until, timeZone))).join(" ");

/**
 * The choice to apply a change to the other dates that are to come. `box()` makes a checkbox for it, as
 * `{ element, isOn }`.
 */
export async function allDates(event) {
  const others = event.runId ? (await datesOf(event)).filter((date) => date.id !== event.id && isToCome(date)) : [];
  const box = (words = others.length === 1 ? t("Apply to both dates") : t("Apply to all {0} dates", others.length + 1)) => {
    const input = el("input", { type: "checkbox", checked: others.length > 0 });
    return { element: others.length > 0 ? el("label.check", input, words) : null, isOn: () => input.checked };
  };
  return { others, box };
}

/** The same choice for a page of settings. `element` is null if there are no other dates. */
export async function changesForAllDates(event) {
  const read = async () => (event.runId ? (await api.get(`/events/${event.id}/dates/fields`)).fields : {});
  const { others, box } = await allDates(event);
  let before = {};
  const { element, isOn } = box();
  return {
    element,
    /** Call it just before saving. With older values, a colleague's change of this date would go to the others too. */
    async readBefore() {
      before = await read();
    },
    /** Applies the fields that the user has changed and saved. `edited` has their names, or the beginnings of those. */
    async apply(edited) {
      const after = await read();
      const fields = Object.keys({ ...before, ...after }).filter((field) => edited.some((name) => `${field}.`.startsWith(`${name}.`)));
      const changes = fields.map((field) => ({ field, from: before[field] ?? null })).filter(({ field, from }) => JSON.stringify(from) !== JSON.stringify(after[field] ?? null));
      if (isOn() && changes.length > 0) await applyToDates(t("Saved. Now the other dates"), event, others, { changes });
    },
  };
}
