// Offers renewals to the subscribers of an earlier season or of a spreadsheet: first a check, then batches with progress.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { local, moment, number, when } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { doing, field, figures, form, guardUnsaved, select } from "../shared/ui.js";
import { columnMapper, PERSON_MEANINGS, PLACE_MEANINGS } from "./columns.js";
import { encodingField, textOf } from "./file-text.js";
import { deadlinesCard } from "./renewal-deadlines.js";
import { chooseSubstitute, isSamePlace, withSubstitute } from "./renewal-seats.js";
import { seasonHead, seasonsOf } from "./seasons.js";

/** @typedef {{ reference: string, name: string, email: string, places: { section: string, row: string, seatNumber: string }[] }} Subscriber */
/** @typedef {{ subscribers: Subscriber[], problems: string[], notes: string[], warnings?: string[], isTable?: boolean }} List */

/** @typedef {{ renewUntil: string, late: boolean, again: boolean, substitutes: import("./renewal-seats.js").Substitute[] }} Terms */

/** Subscribers in one request. A check takes the most that the API allows; an offer takes fewer, so that its progress shows. */
const CHECK_BATCH = 500;
const OFFER_BATCH = 250;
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
  items.length > 0 && el("ul.small", items.slice(0, LISTED_MAX).map((it) => el("li", it))),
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
   * Returns the line of a refused subscriber. If a seat is taken on one date, its button chooses a substitute, and checks the list again.
   * @param {{ list: List, terms: Terms }} offer
   * @param {Subscriber} subscriber
   * @param {{ detail: string, eventId?: string, seat?: import("./subscription-parts.js").Place }} refusal
   */
  function refusedLine({ list, terms }, { name, email, reference, places }, { detail, eventId, seat }) {
    const holder = name || email || reference;
    if (!eventId) return `${holder}: ${detail}`;

    const choose = async () => {
      const isChosen = await chooseSubstitute(season, { places, eventId, seat }, async (added) => {
        const isGiven = terms.substitutes.some((it) => it.eventId === added.eventId && isSamePlace(it.substitute, added.substitute));
        if (isGiven) throw new api.Problem(409, { detail: t("Another subscriber gets this seat as a substitute.") });
        terms.substitutes = withSubstitute(terms.substitutes, added);
      });
      if (isChosen) await run(list, terms, true);
    };
    const button = doing(t("Choose a substitute"), choose, "text");
    button.append(el("span.unseen", `: ${holder}`));
    return el("span", `${holder}: ${detail} `, button);
  }

  /**
   * @param {List} list
   * @param {Terms} terms
   * @param {boolean} dryRun
   */
  async function run(list, terms, dryRun) {
    const { subscribers } = list;
    const { renewUntil } = terms;
    const size = dryRun ? CHECK_BATCH : OFFER_BATCH;
    const bar = el("progress", { max: subscribers.length, value: 0, "aria-label": t("Renewals") });
    const done = el("span.soft", t("{0} of {1}", 0, number(subscribers.length)));
    fill(result, bar, done);
    guardUnsaved(bar, () => !dryRun);
    /** @type {{ kept: number, repeated: number, problems: (string | Node)[] }} */
    const sums = { kept: 0, repeated: 0, problems: [...list.problems] };
    /** @type {string[]} */
    const holdersOfTwo = [];
    try {
      for (let at = 0; at < subscribers.length && !signal.aborted; at += size) {
        const batch = subscribers.slice(at, at + size);
        const { kept, repeated, refused, duplicates = [] } = await api.post(`/seasons/${id}/renewals?dryRun=${dryRun}`, { ...terms, subscribers: batch, ...emailSettings() });
        sums.kept += kept;
        sums.repeated += repeated;
        for (const refusal of refused) sums.problems.push(refusedLine({ list, terms }, batch[refusal.index], refusal));
        for (const { index } of duplicates) holdersOfTwo.push(batch[index].name || batch[index].email);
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
      holdersOfTwo.length > 0 && [el("p.notice.warn", t("These subscribers already have another renewal or season ticket. An offer gives them a second one:")), shortList(holdersOfTwo)],
      terms.substitutes.length > 0 && el("p.small.soft", t("Substitute seats: {0}", number(terms.substitutes.length))),
      list.notes.map((note) => el("p.small.soft", note)),
      withoutEmail > 0 && el("p.notice.warn", t("Without an email address: {0}. They can renew only at the desk.", number(withoutEmail))),
      dryRun && sums.kept > 0 && [el("p", t("Their seats are kept until {0}, and each gets an email with a link to pay.", when(renewUntil, zone))), el("div", doing(t("Offer the renewals"), () => run(list, terms, false), "main"))],
    );
    if (!dryRun) result.append(el("p", el("a", { href: `#/seasons/${id}/subscribers` }, t("Show the subscribers"))));
  }

  const source = select({ name: "source" }, [...earlier.map((it) => [it.id, it.name]), ["", t("A spreadsheet")]], query.get("from"));
  const mapper = columnMapper({ statuses: true });
  const file = el("div.stack", field(t("CSV file"), { name: "table", onchange: mapper.reset, type: "file", accept: ".csv,.tsv,.txt", required: true, hint: t("A line for each seat, with the columns name, email, section, row and seat.") }), encodingField(), mapper.element);
  /** @param {{ source: string, table: File, encoding: string, renewUntil: string, late?: string, again?: string }} values */
  const send = async (values) => {
    const list = values.source ? await subscribersOf(values.source) : await readTable(id, await textOf(values.table, values.encoding), mapper);
    await run(list, { renewUntil: moment(values.renewUntil, zone), late: Boolean(values.late), again: Boolean(values.again), substitutes: [] }, true);
  };
  const check = form(
    { draft: undefined, cancel: undefined, action: t("Check the list"), main: false, send },
    field(t("Subscribers from"), { as: source }),
    file,
    field(t("Deadline"), { name: "renewUntil", type: "datetime-local", required: true, value: season.renewUntil && local(season.renewUntil, zone), hint: t("Within 90 days. Seats that are not renewed then go on sale.") }),
    field(t("Reminder, in days before the deadline"), { as: remindDays, optional: true, hint: t("Those who have not answered by then get an email.") }),
    field(t("Your message"), { as: message, optional: true, hint: t("It follows the greeting in the offer and its reminders.") }),
    el("label.check", el("input", { type: "checkbox", name: "again" }), t("Also offer to those whose renewal was declined or has lapsed")),
    el("label.check", el("input", { type: "checkbox", name: "late" }), t("Offer late, even if the seats are already on sale")),
  );
  const changed = () => {
    file.hidden = source.value !== "";
    if (!result.querySelector("progress")) fill(result);
  };
  check.addEventListener("change", changed);
  changed();
  return el("div.stack.wide", seasonHead(season, me, "/renewals"), el("div.sides", el("section.card.stack", el("h2", t("New renewals")), check, result), season.renewUntil && deadlinesCard(season, signal)));
}
