// Shows what a change of a seating plan will do: its counts, the booked and withheld seats, and what prevents it.

import { el } from "../shared/dom.js";
import { number } from "../shared/format.js";
import { seatKind, seatName } from "../shared/hall.js";
import { t } from "../shared/texts.js";
import { badge, figures } from "../shared/ui.js";

/** @typedef {{ section: string, row: string, seatNumber: string }} Label */
/** @typedef {{ effect: string, before: Label, after: Label, bookingId: string, bookingReference: string, status: string, renewal: boolean }} AffectedSeat */
/** @typedef {{ kind: string, name: string, count: number, seats: Label[] }} Withheld */
/** @typedef {{ code: string, detail: string }} Refusal */
/** @typedef {Record<"added" | "removed" | "renamed" | "moved" | "recategorised" | "remarked" | "standingBefore" | "standingAfter", number>} Counts */
/** @typedef {Counts & { conflicts: number, affectedCount: number, affected: AffectedSeat[], withheld: Withheld[], notKept: { name: string }[], refusals: Refusal[] }} Preview */

const LISTED_MAX = 200;

/** @type {Record<string, (seat: AffectedSeat) => Node | string>} */
const EFFECTS = {
  removed: () => badge(t("Removed from the plan"), "danger"),
  recategorised: () => badge(t("Other category"), "danger"),
  renamed: ({ after }) => t("Becomes {0}", seatName(after)),
  moved: () => t("Other position"),
  remarked: () => "",
};

/** @param {AffectedSeat} seat */
function marksNote({ before, after }) {
  const [old, next] = [before, after].map((it) => seatKind(it) || t("no mark"));
  return old !== next && el("p.small", t("Was: {0}. Will be: {1}.", old, next));
}

/** @param {Preview} preview */
function affectedTable({ affected, affectedCount }) {
  /** @param {AffectedSeat} it */
  const line = (it) =>
    el(
      "tr",
      el("td", seatName(it.before), it.renewal && el("p.small.soft", t("Kept for a subscriber's renewal"))),
      el("td", EFFECTS[it.effect]?.(it) ?? it.effect, marksNote(it)),
      el("td", el("a", { href: `#/orders/${it.bookingId}` }, it.bookingReference)),
    );
  const head = el("tr", el("th", t("Booked seat")), el("th", t("What changes")), el("th", t("Order")));
  return [
    el("table", el("thead", head), el("tbody", affected.slice(0, LISTED_MAX).map(line))),
    affectedCount > LISTED_MAX && el("p.soft", t("These are the first {0} of {1}.", LISTED_MAX, number(affectedCount))),
  ];
}

/** @param {Withheld} group */
function withheldNotice({ kind, name, count, seats }) {
  const names =
    seats.map(seatName).join("; ") + (count > seats.length ? t("; and {0} more", count - seats.length) : "");
  const what =
    kind === "channel"
      ? t("These seats are kept for “{0}”, and will be removed: {1}.", name, names)
      : t("These seats are held back for “{0}”, and will be removed: {1}.", name, names);
  return el("p.notice.warn", `${what} ${t("Seats that you add instead are on public sale.")}`);
}

/**
 * Warns once for each season that would not keep the added seats.
 * @param {Preview[]} changes
 */
export function notKeptNotices(changes) {
  const seasons = new Set(changes.flatMap((change) => change.notKept.map((it) => it.name)));
  return [...seasons].map((name) =>
    el(
      "div.notice.warn",
      el(
        "p",
        t("The seats that you add are not kept for the season “{0}”. They go on sale as single tickets at once.", name),
      ),
      el(
        "p",
        t(
          "To save them for subscribers, pause the sale before you save the plan. Then hold them back on each date, and resume the sale. Release them when a subscriber wants them.",
        ),
      ),
    ),
  );
}

/** @param {Refusal} refusal */
export function refusalNotice({ code, detail }) {
  const booked = t(
    "A booked seat can't be removed: exchange or refund it first. A seat that is or was booked keeps its category. Your drawing is kept.",
  );
  /** @type {Record<string, string>} */
  const advice = {
    "seat-taken": booked,
    "prices-in-use": booked,
    "capacity-in-use": t("A standing area needs room for all places that are sold, reserved or held back."),
    "quota-kept": t("Too few free places would be left for the quotas of your channels. Lower the quotas first."),
  };
  return el("div.notice.danger", advice[code] && el("p", advice[code]), el("p", { lang: "en" }, detail));
}

/** @param {{ renames: { old: string[], new: string[] }[] }} body */
export function renamedSections({ renames }) {
  const sentences = renames
    .filter((it) => it.old.length === 1)
    .map((it) => t("{0} becomes {1}.", it.old[0], it.new[0]));
  return sentences.length > 0 && el("p.strong", [...new Set(sentences)].join(" "));
}

/**
 * Sums up what the change does to the sales of all dates.
 * @param {Preview[]} changes
 */
export function effectsOnDates(changes) {
  const booked = changes.reduce((all, it) => all + it.affectedCount, 0);
  if (booked === 0) return el("p", t("No booked seat is affected."));

  // The total can be split up only if the lists are complete.
  const seats = changes.flatMap((it) => it.affected);
  const renewed = seats.filter((seat) => seat.renewal).length;
  const unpaid = seats.filter((seat) => !seat.renewal && seat.status === "PENDING").length;
  const sold = booked - renewed - unpaid;
  const parts = [
    sold > 0 && t("{0} sold", number(sold)),
    renewed > 0 && t("{0} in open renewals", number(renewed)),
    unpaid > 0 && t("{0} in unpaid orders", number(unpaid)),
  ];
  return el(
    "div.notice.warn.small",
    el("p.strong", t("Booked seats that are affected, on all dates together: {0}", number(booked))),
    seats.length === booked && el("p", t("Of these: {0}.", parts.filter(Boolean).join(", "))),
    el("p", t("Tickets keep their codes and prices. Holders of renamed seats get an email.")),
  );
}

/** @param {Counts} found */
export function changeCounts(found) {
  const standing = found.standingAfter - found.standingBefore;
  const counts = [
    [found.added, t("added")],
    [found.removed, t("removed")],
    [found.renamed, t("seats renamed")],
    [found.moved, t("in another position")],
    [found.recategorised, t("in another category")],
    [found.remarked, t("with other marks")],
    [standing, t("more standing places")],
    [-standing, t("fewer standing places")],
  ];
  return figures(counts.filter(([many]) => many > 0).map(([many, words]) => [number(many), words]));
}

/**
 * Returns what the change does to the sales of one date.
 * @param {Preview} found
 */
export function effectsOnSales(found) {
  const outcome =
    found.affectedCount === 0
      ? t("No booked seat is affected.")
      : t("Tickets keep their codes and prices. Holders of renamed seats get an email.");
  return [
    found.conflicts > 0 ? found.refusals.map(refusalNotice) : el("p", outcome),
    found.withheld.map(withheldNotice),
    found.affectedCount > 0 && affectedTable(found),
  ].flat();
}
