// Changes the seating plan of one event: in the hall editor, and then with a list of the booked seats that it affects.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { number } from "../shared/format.js";
import { hall, seatName } from "../shared/hall.js";
import { t } from "../shared/texts.js";
import { badge, doing, figures, say } from "../shared/ui.js";
import { mapOf, planOf } from "./blocks.js";
import { hallEditor, keptDrawing } from "./draw-hall.js";
import { hallMap } from "./hall-map.js";
import { eventHead, reload } from "./parts.js";
import { drawingOfEvent, renamesOf } from "./plan-edits.js";

/** @typedef {{ section: string, row: string, seatNumber: string }} Label */
/** @typedef {{ effect: string, before: Label, after: Label, bookingId: string, bookingReference: string }} AffectedSeat */
/** @typedef {"added" | "removed" | "renamed" | "moved" | "recategorised" | "standingBefore" | "standingAfter" | "conflicts" | "affectedCount"} Count */
/** @typedef {Record<Count, number> & { affected: AffectedSeat[] }} Preview */

const LISTED_MAX = 200;

/** @type {Record<string, (seat: AffectedSeat) => Node | string>} */
const EFFECTS = {
  removed: () => badge(t("Removed from the plan"), "danger"),
  recategorised: () => badge(t("Other category"), "danger"),
  renamed: ({ after }) => t("Becomes {0}", seatName(after)),
  moved: () => t("Other position"),
};

/** @param {Preview} preview */
function affectedTable({ affected, affectedCount }) {
  /** @param {AffectedSeat} it */
  const line = (it) => el("tr", el("td", seatName(it.before)), el("td", EFFECTS[it.effect]?.(it) ?? it.effect), el("td", el("a", { href: `#/orders/${it.bookingId}` }, it.bookingReference)));
  return [
    el("table", el("thead", el("tr", el("th", t("Booked seat")), el("th", t("What changes")), el("th", t("Order")))), el("tbody", affected.slice(0, LISTED_MAX).map(line))),
    affectedCount > LISTED_MAX && el("p.soft", t("These are the first {0} of {1}.", LISTED_MAX, number(affectedCount))),
  ];
}

/** @param {Preview} found */
function summary(found) {
  const standing = found.standingAfter - found.standingBefore;
  const counts = [[found.added, t("added")], [found.removed, t("removed")], [found.renamed, t("renamed")], [found.moved, t("in another position")], [found.recategorised, t("in another category")], [standing, t("more standing places")], [-standing, t("fewer standing places")]];
  return [
    figures(counts.filter(([many]) => many > 0).map(([many, words]) => [number(many), words])),
    found.conflicts > 0
      ? el("p.notice.danger", t("A booked seat can't be removed: exchange or refund it first. A seat that is or was booked keeps its category. Your drawing is kept."))
      : el("p", found.affectedCount === 0 ? t("No booked seat is affected.") : t("Tickets keep their codes and prices. Holders of renamed seats get an email.")),
    found.affectedCount > 0 && affectedTable(found),
  ];
}

/** @param {{ event: string, me: object }} route */
export default async function plan({ event: id, me }) {
  const [event, { seats, seatMapHash }, blocked] = await Promise.all([api.get(`/events/${id}`), api.get(`/events/${id}/seats`), api.get(`/events/${id}/blocked`)]);
  const path = `/events/${id}/seat-map`;
  /** @type {{ removed?: boolean, seatIds: string[] }[]} */
  const blocks = blocked.seats;
  const removed = new Set(blocks.filter((it) => it.removed).flatMap((it) => it.seatIds));
  const original = drawingOfEvent(await api.get(path, { map: seatMapHash }), (index) => removed.has(seats[index].id));
  // A kept drawing fits only the plan that it was made from.
  const source = `.${id}.${seatMapHash}.${removed.size}`;
  const kept = keptDrawing(source);
  const editor = hallEditor(kept ?? structuredClone(original), source, { closed: review, save() {}, action: t("Review changes"), category: original.blocks[0]?.category });
  const [picture, result] = [el("div"), el("div.stack", { "aria-live": "polite" })];
  let turn = 0;

  async function review() {
    const own = (turn += 1);
    const edited = planOf(event.venue.name, editor.drawing());
    fill(picture, hallMap(hall(mapOf(edited)), { label: t("Seat map of {0}", event.name) }).element);
    const edit = el("button", { type: "button", onclick: () => editor.open() }, t("Open in the editor"));
    if (JSON.stringify(editor.drawing()) === JSON.stringify(original)) return fill(result, el("div.line", edit));
    const discard = doing(t("Discard changes"), () => {
      editor.forget();
      reload();
    }, "text");
    const body = { ...edited, renames: renamesOf(original, editor.drawing()), basedOn: seatMapHash };
    const save = doing(t("Save plan"), async () => {
      await api.put(path, body);
      editor.forget();
      say(t("Saved."));
      location.hash = `#/events/${id}`;
    }, "main");
    fill(result, el("p.waits", t("Loading")));
    const found = editor.problem() ? { message: editor.problem() } : await api.put(`${path}?dryRun=true`, body).catch((problem) => problem);
    // The answer about an earlier drawing may come last.
    if (own === turn) fill(result, found.affected ? summary(found) : el("p.notice.danger", found.message), el("div.line", found.conflicts === 0 && save, edit, discard));
  }

  await review();
  const about = el("p.soft", t("Add, remove, move or rename seats. This changes only this date: the hall and its other events stay as they are."));
  return el("div.stack.wide", eventHead(event, me, "seats"), el("div.sides.even", el("section.card.stack", el("h2", t("Change seating plan")), about, result), picture), editor.element);
}
