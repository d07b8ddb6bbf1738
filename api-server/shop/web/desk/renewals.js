// Offers renewals to the subscribers of an earlier season or of a spreadsheet: first a check, then batches with progress.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { local, moment, number, when } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { doing, field, figures, form, guardUnsaved, select } from "../shared/ui.js";
import { columnMapper, PERSON_MEANINGS, PLACE_MEANINGS } from "./columns.js";
import { encodingField, textOf } from "./file-text.js";
import { seasonHead, seasonsOf } from "./seasons.js";

/** @typedef {{ reference: string, name: string, email: string, places: { section: string, row: string, seatNumber: string }[] }} Subscriber */
/** @typedef {{ subscribers: Subscriber[], problems: string[], notes: string[], warnings?: string[], isTable?: boolean }} List */

const BATCH = 500;
const LISTED_MAX = 200;
const MEANINGS = [["reference", t("Customer number")], ...PERSON_MEANINGS, ...PLACE_MEANINGS, ["lastseat", t("Last seat of a block")], ["type", t("Ticket type")]];

/**
 * @param {string} season
 * @returns {Promise<List>}
 */
async function subscribersOf(season) {
  const subscribers = [];
  let doubtful = 0;
  for (let cursor = "0"; cursor; ) {
    const page = await api.get(`/seasons/${season}/subscribers`, { cursor });
    doubtful += page.doubts?.length ?? 0;
    subscribers.push(...page.subscribers);
    cursor = page.nextCursor;
  }
  return { subscribers, problems: [], notes: doubtful > 0 ? [t("Subscribers to check before the next renewals: {0}", number(doubtful))] : [] };
}

/** @param {(string | Node)[]} items */
const shortList = (items) => [
  el("ul.small", items.slice(0, LISTED_MAX).map((it) => el("li", it))),
  items.length > LISTED_MAX && el("p.soft", t("These are the first {0} of {1}.", LISTED_MAX, number(items.length))),
];

/**
 * Reads a spreadsheet's subscribers, and offers its columns for mapping.
 * @param {string} season
 * @param {string} table
 * @param {ReturnType<typeof columnMapper>} mapper
 * @returns {Promise<List>}
 */
async function readTable(season, table, mapper) {
  const list = await api.post(`/seasons/${season}/read-subscribers`, { table, columns: mapper.rules() || undefined }).catch((problem) => {
    if (problem.body?.headers) mapper.show(table, { headers: problem.body.headers, meanings: MEANINGS, open: true });
    throw problem;
  });
  /** @type {{ columns?: string[], unusedColumns?: string[], warnings?: string[] }} */
  const { columns = [], unusedColumns = [], warnings = [] } = list;
  const headers = [...columns.map((it) => it.slice(it.indexOf("=") + 1)), ...unusedColumns];
  mapper.show(table, { headers, meanings: MEANINGS, read: columns, open: warnings.length + list.problems.length > 0 });
  return { ...list, isTable: true, notes: list.notes.filter((/** @type {string} */ note) => !warnings.includes(note)) };
}

/** @param {List} list */
const tableSummary = ({ subscribers, warnings = [] }) => [
  figures([[number(subscribers.length), t("subscribers read")], [number(subscribers.reduce((sum, it) => sum + it.places.length, 0)), t("seats read")]]),
  warnings.map((warning) => el("p.notice.warn", warning)),
];

/** @param {{ season: string, me: import("./seasons.js").Staff, query: URLSearchParams, signal: AbortSignal }} route */
export default async function renewals({ season: id, me, query, signal }) {
  /** @type {import("./seasons.js").Season} */
  const season = await api.get(`/seasons/${id}`);
  const zone = season.timeZone || undefined;
  const earlier = (await seasonsOf(season.organisationId)).filter((it) => it.id !== id);
  const result = el("div.stack", { "aria-live": "polite" });
  const message = el("textarea", { name: "message", rows: 4, maxlength: 2000 });
  const remindDays = el("input", { name: "remindDaysBefore", type: "number", min: 0, max: 89, step: 1 });
  // An empty field keeps what an earlier offer has set for the season.
  const emailSettings = () => ({
    message: message.value.trim() || undefined,
    remindDaysBefore: remindDays.value ? Number(remindDays.value) : undefined,
  });

  /**
   * @param {List} list
   * @param {string} renewUntil
   * @param {boolean} dryRun
   */
  async function run(list, renewUntil, dryRun) {
    const { subscribers } = list;
    const bar = el("progress", { max: subscribers.length, value: 0, "aria-label": t("Renewals") });
    const done = el("span.soft");
    fill(result, bar, done);
    guardUnsaved(bar, () => !dryRun);
    const sums = { kept: 0, repeated: 0, problems: [...list.problems] };
    try {
      for (let at = 0; at < subscribers.length && !signal.aborted; at += BATCH) {
        const batch = subscribers.slice(at, at + BATCH);
        const { kept, repeated, refused } = await api.post(`/seasons/${id}/renewals?dryRun=${dryRun}`, { renewUntil, subscribers: batch, ...emailSettings() });
        sums.kept += kept;
        sums.repeated += repeated;
        for (const { index, detail } of refused) sums.problems.push(`${batch[index].name || batch[index].email || batch[index].reference}: ${detail}`);
        bar.value = at + batch.length;
        done.textContent = t("{0} of {1}", number(bar.value), number(subscribers.length));
      }
    } catch (problem) {
      fill(result, !dryRun && el("p.notice.danger", t("This was interrupted. Check the list again to go on: nobody gets a second offer.")));
      throw problem;
    }
    const withoutEmail = subscribers.filter((it) => !it.email).length;
    fill(
      result,
      dryRun && list.isTable && tableSummary(list),
      figures([[number(sums.kept), dryRun ? t("can be offered") : t("offered")], [number(sums.repeated), t("offered before")], [number(sums.problems.length), t("left out")]]),
      shortList(sums.problems),
      list.notes.map((note) => el("p.small.soft", note)),
      withoutEmail > 0 && el("p.notice.warn", t("Without an email address: {0}. They can renew only at the desk.", number(withoutEmail))),
      dryRun && sums.kept > 0 && [el("p", t("Their seats are kept until {0}, and each gets an email with a link to pay.", when(renewUntil, zone))), el("div", doing(t("Offer the renewals"), () => run(list, renewUntil, false), "main"))],
    );
    if (!dryRun) result.append(el("p", el("a", { href: `#/seasons/${id}/subscribers` }, t("Show the subscribers"))));
  }

  const source = select({ name: "source" }, [...earlier.map((it) => [it.id, it.name]), ["", t("A spreadsheet")]], query.get("from"));
  const mapper = columnMapper({ statuses: true });
  const file = el("div.stack", field(t("CSV file"), { name: "table", onchange: mapper.reset, type: "file", accept: ".csv,.tsv,.txt", required: true, hint: t("A line for each seat, with the columns name, email, section, row and seat.") }), encodingField(), mapper.element);
  /** @param {{ source: string, table: File, encoding: string, renewUntil: string }} values */
  const send = async (values) => {
    const list = values.source ? await subscribersOf(values.source) : await readTable(id, await textOf(values.table, values.encoding), mapper);
    await run(list, moment(values.renewUntil, zone), true);
  };
  const check = form(
    { draft: undefined, cancel: undefined, action: t("Check the list"), main: false, send },
    field(t("Subscribers from"), { as: source }),
    file,
    field(t("Deadline"), { name: "renewUntil", type: "datetime-local", required: true, value: season.renewUntil && local(season.renewUntil, zone), hint: t("Within 90 days. Seats that are not renewed then go on sale.") }),
    field(t("Reminder, in days before the deadline"), { as: remindDays, optional: true, hint: t("Those who have not answered by then get an email.") }),
    field(t("Your message"), { as: message, optional: true, hint: t("It follows the greeting in the offer and its reminders.") }),
  );
  const changed = () => {
    file.hidden = source.value !== "";
    if (!result.querySelector("progress")) fill(result);
  };
  check.addEventListener("change", changed);
  changed();
  return el("div.stack.wide", seasonHead(season, me, "/renewals"), el("div.sides", el("section.card.stack", el("h2", t("New renewals")), check, result)));
}
