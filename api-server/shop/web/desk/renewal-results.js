// The lists that the servers are offering or have offered. Their results name nobody, so they are shown by row and seat.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { number, when } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { followOperation } from "./operations.js";
import { placeLines } from "./subscription-parts.js";

/** @typedef {import("./subscription-parts.js").Place} Place */
/** @typedef {{ index: number, detail: string, bookingId?: string, eventId?: string, seat?: Place, place?: Place }} Refusal */
/** @typedef {{ kept: number, repeated: number, refused: Refusal[], furtherRefused: Record<string, number[]> }} Results */

const SHOWN_MAX = 5;

/** @param {string} bookingId */
export const existingLink = (bookingId) =>
  el("a", { href: `#/orders/${bookingId}` }, t("Already has a renewal. Change its seats or its buyer there."));

/**
 * Returns all refused rows. Only the first few hundred have more than an error code.
 * @param {Results} results
 * @returns {Refusal[]}
 */
export const refusalsOf = ({ refused, furtherRefused }) => [
  ...refused,
  ...Object.entries(furtherRefused).flatMap(([code, rows]) => rows.map((index) => ({ index, detail: code }))),
];

/** @param {Results} results */
function summary(results) {
  const { kept, repeated, refused, furtherRefused } = results;
  const leftOutCount = refusalsOf(results).length;

  /** @param {Refusal} refusal */
  function line({ index, detail, bookingId, place }) {
    const row = [t("Subscriber {0}", number(index + 1)), ...placeLines(place ? [place] : [])].join(" · ");
    return el("li", `${row}: `, bookingId ? existingLink(bookingId) : detail);
  }
  const further = Object.entries(furtherRefused).map(([code, rows]) =>
    el("li", `${code}: ${rows.map((index) => index + 1).join(", ")}`),
  );

  return [
    el("p", t("Renewals offered: {0}", number(kept)), repeated > 0 && ` · ${number(repeated)} ${t("offered before")}`),
    leftOutCount > 0 &&
      el(
        "details",
        el("summary", `${t("Left out")}: ${number(leftOutCount)}`),
        el("ul.plain.small.stack.tight", refused.map(line), further),
      ),
  ];
}

/**
 * Returns the card of a season's latest lists. It stays hidden if there are none.
 * @param {string} seasonId
 * @param {string | undefined} zone
 * @param {AbortSignal} signal
 */
export function earlierLists(seasonId, zone, signal) {
  const card = el("section.card.stack", { hidden: true }, el("h2", t("Offered lists")));

  /** @param {{ operationId: string, createdAt: string, length: number }} list */
  async function show({ operationId, createdAt, length }) {
    const state = el("div.stack.tight");
    card.append(el("div.stack.tight", el("strong", when(createdAt, zone)), state));

    /** @param {{ progress: { done: number } }} operation */
    const showProgress = ({ progress }) =>
      fill(
        state,
        el("progress", { max: length, value: progress.done, "aria-label": t("Renewals") }),
        el("span.soft", t("{0} of {1}", number(progress.done), number(length))),
      );
    const { outcome } = await followOperation(operationId, showProgress, signal);
    fill(state, summary(outcome));
  }

  async function showAll() {
    const { lists } = await api.get(`/seasons/${seasonId}/renewal-lists`, { limit: SHOWN_MAX });
    card.hidden = lists.length === 0;
    await Promise.all(lists.map(show));
  }

  // New renewals can be offered without this card.
  showAll().catch((problem) => {
    if (!signal.aborted) card.append(el("p.notice.warn", problem.message));
  });
  return card;
}
