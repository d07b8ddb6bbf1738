// Changes the seating plan of a hall and its coming dates: in the hall editor, and then with one preview for all dates.

import * as api from "../shared/api.js";
import { el } from "../shared/dom.js";
import { number, when } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { badge } from "../shared/ui.js";
import { drawingOfEvent } from "./plan-edits.js";
import {
  changeCounts,
  effectsOnDates,
  effectsOnSales,
  notKeptNotices,
  refusalNotice,
  renamedSections,
} from "./plan-preview.js";
import { planReview } from "./plan-review.js";

/** @typedef {import("./plan-preview.js").Preview} Preview */
/** @typedef {{ eventId: string, name: string, date: string, outcome: string, refusal?: import("./plan-preview.js").Refusal, change?: Preview }} HallDate */

/** @type {Record<string, () => Node>} */
const OUTCOMES = {
  pending: () => badge(t("Gets the new plan")),
  done: () => badge(t("Has the new plan")),
  refused: () => badge(t("Prevents the change"), "danger"),
  "own-plan": () => badge(t("Keeps its own plan"), "warn"),
  closed: () => badge(t("Sale has ended: keeps its plan"), "warn"),
};

/**
 * @param {HallDate} date
 * @param {string} timeZone
 */
function dateLine({ eventId, name, date, outcome, refusal, change }, timeZone) {
  const link = el("a.small", { href: `#/events/${eventId}/plan` }, `${name} · ${when(date, timeZone)}`);
  const head = el("div.line.apart", link, OUTCOMES[outcome]?.() ?? outcome);
  if (refusal) return el("li.stack.tight", head, change ? effectsOnSales(change) : refusalNotice(refusal));
  if (!change || change.affectedCount + change.withheld.length === 0) return el("li", head);

  const summary = el("summary", t("Booked seats that are affected: {0}", number(change.affectedCount)));
  const details = el("details", { open: change.withheld.length > 0 }, summary, el("div.stack", effectsOnSales(change)));
  return el("li.stack.tight", head, details);
}

/** @param {HallDate} date */
const isUneventful = ({ outcome, refusal, change }) => outcome === "pending" && !refusal && !change?.withheld.length;

/**
 * Lists the dates that prevent the change first, and folds those that need no attention.
 * @param {HallDate[]} dates
 * @param {string} timeZone
 */
function dateList(dates, timeZone) {
  if (dates.length === 0) return el("p", t("This hall has no coming dates."));

  /** @param {HallDate[]} some */
  const list = (some) =>
    some.length > 0 &&
    el(
      "ul.plain.stack.tight.plan-dates",
      some.map((date) => dateLine(date, timeZone)),
    );
  const quiet = dates
    .filter(isUneventful)
    .sort((one, other) => Number(!one.change?.affectedCount) - Number(!other.change?.affectedCount));
  const others = dates
    .filter((date) => !isUneventful(date))
    .sort((one, other) => Number(!one.refusal) - Number(!other.refusal));
  const summary = el("summary", t("Dates that get the new plan: {0}", number(quiet.length)));
  return [list(others), quiet.length > 0 && el("details.small", summary, list(quiet))];
}

/** @param {{ hall: string }} route */
export default async function hallPlan({ hall: id }) {
  const venue = await api.get(`/venues/${id}`);
  const path = `/venues/${id}/seat-map`;
  const map = await api.get(path, { map: venue.seatMapHash });
  const bar = el("progress", { hidden: true, max: 1, value: 0, "aria-label": t("Dates") });
  let total = 0;

  /** @param {import("./plan-review.js").Change} body */
  async function check(body) {
    const { remaining, preview } = await api.put(`${path}?dryRun=true`, body);
    total = remaining;
    /** @type {HallDate[]} */
    const dates = preview.dates;
    const changes = dates.flatMap((date) => date.change ?? []);
    const effects = preview.conflicts === 0 && dates.length > 0 && effectsOnDates(changes);
    const content = [
      renamedSections(body),
      changeCounts(preview),
      ...notKeptNotices(changes),
      effects,
      dateList(dates, venue.timeZone),
      bar,
    ];
    return { conflicts: preview.conflicts, content };
  }

  /** @param {object} body */
  async function save(body) {
    Object.assign(bar, { hidden: false, max: Math.max(total, 1) });
    let answer;
    do {
      answer = await api.put(path, body);
      Object.assign(bar, { value: total - answer.remaining });
    } while (answer.remaining > 0);

    if (answer.leftOut)
      throw new Error(
        t(
          "The hall has its new plan. Dates that have kept their old one, because they changed meanwhile: {0}. Change each on its tab “Seating plan”.",
          number(answer.leftOut.length),
        ),
      );
  }

  const review = await planReview({
    name: venue.name,
    original: drawingOfEvent(map, () => false),
    basedOn: venue.seatMapHash,
    source: `.${id}.${venue.seatMapHash}`,
    about: t(
      "This changes the hall, its coming dates and the events that you create later. Once saving has begun, it finishes even if you close this page.",
    ),
    check,
    save,
    next: `#/halls/${id}`,
  });
  return el(
    "div.stack.wide",
    el("div.stack.tight", el("a.small", { href: `#/halls/${id}` }, t("← Hall")), el("h1", venue.name)),
    review,
  );
}
