// Offers renewals in three steps: the list of subscribers, the terms, and a check. The servers then offer the list by themselves.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { local, moment, number, when } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { doing, field, figures, form, guardUnsaved } from "../shared/ui.js";
import { followOperation } from "./operations.js";
import { reload } from "./parts.js";
import { deadlinesCard, openRenewalsLink } from "./renewal-deadlines.js";
import { listStep, shortList } from "./renewal-list.js";
import { earlierLists, existingLink, refusalsOf } from "./renewal-results.js";
import { chooseSubstitute, isSamePlace, withSubstitute } from "./renewal-seats.js";
import { seasonHead, seasonsOf } from "./seasons.js";
import { holderNames } from "./subscription-parts.js";

/** @typedef {import("./renewal-list.js").Subscriber} Subscriber */
/** @typedef {import("./renewal-list.js").List} List */
/** @typedef {{ kept: number, repeated: number, problems: (string | Node)[], withoutEmail: Subscriber[], warnings: string[], holdersOfTwo: string[] }} Outcome */
/** @typedef {{ renewUntil: string, late: boolean, again: boolean, ownDeadline: boolean, substitutes: import("./renewal-seats.js").Substitute[] }} Terms */
/** @typedef {import("./renewal-results.js").Refusal} Refusal */
/** @typedef {{ kept: number, repeated: number, refused: Refusal[], warnings: string[], holdersOfTwo: string[] }} Answers */

/** The most subscribers that the API checks in one request. */
const BATCH_MAX = 500;
const STEPS = [t("List"), t("Terms of the offer"), t("Check and send")];

const helpCard = () =>
  el(
    "section.card.stack.renewal-help",
    el("h2", t("How renewals work")),
    el(
      "ul.stack.tight.soft",
      el("li", t("Subscribers can buy their seats again before anybody else.")),
      el("li", t("Nothing is sent before you have checked the list.")),
      el("li", t("Nobody is charged automatically.")),
    ),
  );

/** @param {Outcome} outcome */
const exceptions = ({ problems, withoutEmail }) => [
  withoutEmail.length > 0 && el("p.notice.warn.small", t("Without an email address: {0}. They can renew only at the desk.", holderNames(withoutEmail))),
  problems.length > 0 && el("div.notice.warn", el("strong.small", t("Left out")), shortList(problems)),
];

/**
 * Returns the positions of the subscribers in each batch. The rows of one person stay together, since the API would take
 * a further subscription for a correction of the first unless it sees both.
 * @param {Subscriber[]} subscribers
 */
function batchesOf(subscribers) {
  /** @type {Map<string, number[]>} */
  const byPerson = new Map();
  for (const [index, { name, email }] of subscribers.entries()) {
    const person = `${email.toLowerCase()} ${name.toLowerCase()}`;
    byPerson.set(person, [...(byPerson.get(person) ?? []), index]);
  }

  /** @type {number[][]} */
  const batches = [];
  for (const rows of byPerson.values()) {
    const last = batches.at(-1);
    if (last && last.length + rows.length <= BATCH_MAX) last.push(...rows);
    else for (let at = 0; at < rows.length; at += BATCH_MAX) batches.push(rows.slice(at, at + BATCH_MAX));
  }
  return batches.map((rows) => rows.sort((one, other) => one - other));
}

/** @param {{ season: string, me: import("./seasons.js").Staff, query: URLSearchParams, signal: AbortSignal }} route */
export default async function renewals({ season: id, me, query, signal }) {
  /** @type {import("./seasons.js").Season} */
  const season = await api.get(`/seasons/${id}`);
  const zone = season.timeZone || undefined;
  const earlier = (await seasonsOf(season.organisationId)).filter((it) => it.id !== id);
  const result = el("div.stack", { "aria-live": "polite" });
  const message = el("textarea", { name: "message", rows: 2, maxlength: 2000 });
  const remindDays = el("input", { name: "remindDaysBefore", type: "number", min: 0, max: 89, step: 1 });
  // An empty field keeps what an earlier offer has set for the season.
  const emailSettings = () => ({
    message: message.value.trim() || undefined,
    remindDaysBefore: remindDays.value ? Number(remindDays.value) : undefined,
  });

  /** @param {string} hint */
  const withEarlier = (hint) => (season.renewUntil ? `${hint} ${t("Leave it empty to keep that of the earlier offer.")}` : hint);

  const openLink = openRenewalsLink(id);
  if (season.renewUntil) openLink.count();

  const title = el("h2", { tabindex: "-1" }, t("New renewals"));
  const stages = el("ol.plain.stages", { "aria-label": t("Steps") }, STEPS.map((words) => el("li", words)));
  /** @type {List} */
  let chosenList;

  /** @param {number} step */
  function markStep(step) {
    for (const [at, part] of steps.entries()) {
      part.hidden = at !== step;
      stages.children[at].ariaCurrent = at === step ? "step" : null;
    }
  }

  /** @param {number} step */
  function goTo(step) {
    markStep(step);
    scrollTo(0, 0);
    title.focus({ preventScroll: true });
  }

  /** @param {number} step */
  const backTo = (step) => el("button", { type: "button", onclick: () => goTo(step) }, t("Back"));

  /**
   * Returns the line of a refused subscriber. If a seat is taken on one date, its button chooses a substitute, and checks the list again.
   * @param {{ list: List, terms: Terms, isCheck: boolean }} offer
   * @param {Subscriber} subscriber
   * @param {Refusal} refusal
   */
  function refusedLine({ list, terms, isCheck }, { name, email, reference, places }, { detail, eventId, seat, bookingId }) {
    const holder = name || email || reference;
    if (bookingId) return el("span", `${holder}: `, existingLink(bookingId));
    if (!eventId || !isCheck) return `${holder}: ${detail}`;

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
   * Checks or offers a list with a request for each batch.
   * @param {Subscriber[]} subscribers
   * @param {Terms} terms
   * @param {{ dryRun: boolean, showDone: (count: number) => void }} options
   * @returns {Promise<Answers>}
   */
  async function sendBatches(subscribers, terms, { dryRun, showDone }) {
    /** @type {Answers} */
    const sums = { kept: 0, repeated: 0, refused: [], warnings: [], holdersOfTwo: [] };
    // A check holds nothing, so each batch must be told the standing places of those before it.
    /** @type {number[] | undefined} */
    let counted;
    for (const rows of batchesOf(subscribers)) {
      signal.throwIfAborted();
      const batch = rows.map((index) => subscribers[index]);
      const { kept, repeated, refused, warnings = [], duplicates = [], standingCounts } = await api.post(`/seasons/${id}/renewals?dryRun=${dryRun}`, { ...terms, subscribers: batch, standingCounts: counted, ...emailSettings() });
      counted = standingCounts;
      sums.kept += kept;
      sums.repeated += repeated;
      if (sums.warnings.length === 0) sums.warnings = warnings;
      for (const refusal of refused) sums.refused.push({ ...refusal, index: rows[refusal.index] });
      for (const { index } of duplicates) sums.holdersOfTwo.push(batch[index].name || batch[index].email);
      showDone(sums.kept + sums.repeated + sums.refused.length);
    }
    return sums;
  }

  /**
   * Hands a list to the servers, and waits until they have offered it.
   * @param {Subscriber[]} subscribers
   * @param {Terms} terms
   * @param {{ onAccepted: () => void, showDone: (count: number) => void }} options
   * @returns {Promise<Answers>}
   */
  async function offerList(subscribers, terms, { onAccepted, showDone }) {
    const accepted = await api.post(`/seasons/${id}/renewal-lists`, { ...terms, subscribers, ...emailSettings() }).catch((problem) => {
      if (problem.code !== "upgrade-not-finalized") throw problem;
    });
    // The kept seats go on sale at their time, so an offer can't wait for an upgrade.
    if (!accepted) return sendBatches(subscribers, terms, { dryRun: false, showDone });

    onAccepted();
    const { outcome } = await followOperation(accepted.operationId, ({ progress }) => showDone(progress.done), signal);
    return { kept: outcome.kept, repeated: outcome.repeated, refused: refusalsOf(outcome), warnings: [], holdersOfTwo: [] };
  }

  /**
   * @param {List} list
   * @param {Terms} terms
   * @param {boolean} dryRun
   */
  async function run(list, terms, dryRun) {
    const { subscribers } = list;
    const bar = el("progress", { max: subscribers.length, value: 0, "aria-label": t("Renewals") });
    const done = el("span.soft", t("{0} of {1}", 0, number(subscribers.length)));
    fill(result, bar, done);
    goTo(2);

    let needsPage = !dryRun;
    guardUnsaved(bar, () => needsPage);
    const onAccepted = () => {
      needsPage = false;
      result.append(el("p.small.soft", t("You can close this page. The offer goes on, and its result stays on this tab.")));
    };
    /** @param {number} count */
    const showDone = (count) => {
      bar.value = count;
      done.textContent = t("{0} of {1}", number(count), number(subscribers.length));
    };

    /** @type {Answers} */
    let answers;
    try {
      answers = await (dryRun ? sendBatches(subscribers, terms, { dryRun, showDone }) : offerList(subscribers, terms, { onAccepted, showDone }));
    } catch (problem) {
      if (signal.aborted) return;
      fill(result, el("p.notice.danger", t("This was interrupted. Check the list again to go on: nobody gets a second offer.")), el("div", backTo(1)));
      if (dryRun) goTo(1);
      throw problem;
    }

    const { refused, ...counts } = answers;
    const leftOut = new Set(refused.map(({ index }) => index));
    /** @type {Outcome} */
    const sums = {
      ...counts,
      problems: [...list.problems, ...refused.map((refusal) => refusedLine({ list, terms, isCheck: dryRun }, subscribers[refusal.index], refusal))],
      withoutEmail: subscribers.filter(({ email }, index) => !email && !leftOut.has(index)),
    };
    if (dryRun) showCheck(list, terms, sums);
    else showOffered(terms, sums);
  }

  /**
   * @param {List} list
   * @param {Terms} terms
   * @param {Outcome} outcome
   */
  function showCheck(list, terms, outcome) {
    const { kept, repeated, problems } = outcome;
    fill(
      result,
      figures([[number(kept), t("can be offered")], repeated > 0 && [number(repeated), t("offered before")], problems.length > 0 && [number(problems.length), t("left out")]]),
      outcome.warnings.map((warning) => el("p.notice.warn", warning)),
      outcome.holdersOfTwo.length > 0 && [el("p.notice.warn", t("These subscribers already have another renewal or season ticket. An offer gives them a second one:")), shortList(outcome.holdersOfTwo)],
      kept > 0 && el("p", t("Their seats are kept until {0}. Those with an email address get a link to pay.", when(terms.renewUntil, zone))),
      exceptions(outcome),
      terms.substitutes.length > 0 && el("p.small.soft", t("Substitute seats: {0}", number(terms.substitutes.length))),
      list.notes.map((note) => el("p.small.soft", note)),
      el("div.save-bar.line", kept > 0 && doing(t("Offer the renewals"), () => run(list, terms, false), "main"), backTo(1)),
    );
  }

  /**
   * @param {Terms} terms
   * @param {Outcome} outcome
   */
  function showOffered({ renewUntil }, outcome) {
    stages.hidden = true;
    if (season.renewUntil) openLink.count();
    fill(
      result,
      el(
        outcome.kept > 0 ? "div.notice" : "div.notice.warn",
        el("strong", t("Renewals offered: {0}", number(outcome.kept))),
        outcome.kept > 0 && el("p", t("Their seats are kept until {0}. Those with an email address get a link to pay.", when(renewUntil, zone))),
      ),
      el("div.line", el("a.button.main", { href: `#/seasons/${id}/subscribers` }, t("Show the subscribers")), doing(t("Offer more renewals"), reload, "text")),
      exceptions(outcome),
    );
  }

  /** @param {{ renewUntil: string, late?: string, again?: string, ownDeadline?: string }} values */
  const send = ({ renewUntil, late, again, ownDeadline }) => run(chosenList, { renewUntil: moment(renewUntil, zone), late: Boolean(late), again: Boolean(again), ownDeadline: Boolean(ownDeadline), substitutes: [] }, true);
  const termsStep = form(
    { draft: undefined, cancel: undefined, action: t("Check the list"), sticky: true, send },
    el(
      "div.columns",
      field(t("Deadline"), { name: "renewUntil", type: "datetime-local", required: true, value: season.renewUntil && local(season.renewUntil, zone), hint: t("Within 90 days. Seats that are not renewed then go on sale.") }),
      field(t("Reminder, days before"), { as: remindDays, optional: true, hint: withEarlier(t("Those who have an email address and have not answered by then get a reminder.")) }),
    ),
    field(t("Your message"), { as: message, optional: true, hint: withEarlier(t("It follows the greeting in the offer, and is repeated in reminders.")) }),
    el(
      "details",
      el("summary", t("Second and late offers")),
      el("label.check", el("input", { type: "checkbox", name: "again" }), t("Also offer to those whose renewal was declined or has lapsed")),
      el("label.check", el("input", { type: "checkbox", name: "late" }), t("Offer late, even if the seats are already on sale")),
      el("label.check", el("input", { type: "checkbox", name: "ownDeadline" }), t("Keep only these subscribers' seats until this deadline")),
    ),
  );
  termsStep.querySelector(".save-bar > .line").append(backTo(0));

  const firstStep = listStep(id, { earlier, from: query.get("from") }, (list) => {
    chosenList = list;
    goTo(1);
  });
  const steps = [firstStep, termsStep, result];
  markStep(0);

  const card = el("section.card.stack.flat-bar.renewal-steps", title, stages, steps);
  return el("div.stack.wide", seasonHead(season, me, "/renewals"), el("div.sides", card, season.renewUntil ? deadlinesCard(season, openLink.element, signal) : helpCard()), earlierLists(id, zone, signal));
}
