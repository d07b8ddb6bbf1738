// Offers renewals in three steps: the list of subscribers, the terms, and a check. The offer goes in batches, with progress.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { local, moment, number, when } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { doing, field, figures, form, guardUnsaved } from "../shared/ui.js";
import { reload } from "./parts.js";
import { deadlinesCard, openRenewalsLink } from "./renewal-deadlines.js";
import { listStep, shortList } from "./renewal-list.js";
import { chooseSubstitute, isSamePlace, withSubstitute } from "./renewal-seats.js";
import { seasonHead, seasonsOf } from "./seasons.js";
import { holderNames } from "./subscription-parts.js";

/** @typedef {import("./renewal-list.js").Subscriber} Subscriber */
/** @typedef {import("./renewal-list.js").List} List */
/** @typedef {{ kept: number, repeated: number, problems: (string | Node)[], withoutEmail: Subscriber[], warnings: string[], holdersOfTwo: string[] }} Outcome */
/** @typedef {{ renewUntil: string, late: boolean, again: boolean, ownDeadline: boolean, substitutes: import("./renewal-seats.js").Substitute[] }} Terms */

/** Subscribers in one request. A check takes the most that the API allows; an offer takes fewer, so that its progress shows. */
const CHECK_BATCH = 500;
const OFFER_BATCH = 250;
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
  if (season.renewUntil) openLink.count({ cached: true });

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
   * @param {{ detail: string, eventId?: string, seat?: import("./subscription-parts.js").Place }} refusal
   */
  function refusedLine({ list, terms, isCheck }, { name, email, reference, places }, { detail, eventId, seat }) {
    const holder = name || email || reference;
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
   * @param {List} list
   * @param {Terms} terms
   * @param {boolean} dryRun
   */
  async function run(list, terms, dryRun) {
    const { subscribers } = list;
    const size = dryRun ? CHECK_BATCH : OFFER_BATCH;
    const bar = el("progress", { max: subscribers.length, value: 0, "aria-label": t("Renewals") });
    const done = el("span.soft", t("{0} of {1}", 0, number(subscribers.length)));
    fill(result, bar, done);
    goTo(2);
    guardUnsaved(bar, () => !dryRun);
    /** @type {Outcome} */
    const sums = { kept: 0, repeated: 0, problems: [...list.problems], withoutEmail: [], warnings: [], holdersOfTwo: [] };
    // A check holds nothing, so each batch must be told the standing places of those before it.
    /** @type {number[] | undefined} */
    let counted;
    try {
      for (let at = 0; at < subscribers.length && !signal.aborted; at += size) {
        const batch = subscribers.slice(at, at + size);
        const { kept, repeated, refused, warnings = [], duplicates = [], standingCounts } = await api.post(`/seasons/${id}/renewals?dryRun=${dryRun}`, { ...terms, subscribers: batch, standingCounts: counted, ...emailSettings() });
        counted = standingCounts;
        sums.kept += kept;
        sums.repeated += repeated;
        if (sums.warnings.length === 0) sums.warnings = warnings;
        for (const refusal of refused) sums.problems.push(refusedLine({ list, terms, isCheck: dryRun }, batch[refusal.index], refusal));
        for (const { index } of duplicates) sums.holdersOfTwo.push(batch[index].name || batch[index].email);
        const leftOut = new Set(refused.map((/** @type {{ index: number }} */ it) => it.index));
        sums.withoutEmail.push(...batch.filter((it, index) => !it.email && !leftOut.has(index)));
        bar.value = at + batch.length;
        done.textContent = t("{0} of {1}", number(bar.value), number(subscribers.length));
      }
    } catch (problem) {
      fill(result, el("p.notice.danger", t("This was interrupted. Check the list again to go on: nobody gets a second offer.")), el("div", backTo(1)));
      if (dryRun) goTo(1);
      throw problem;
    }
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
    if (season.renewUntil) openLink.count({ cached: false });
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
  return el("div.stack.wide", seasonHead(season, me, "/renewals"), el("div.sides", card, season.renewUntil ? deadlinesCard(season, openLink.element, signal) : helpCard()));
}
