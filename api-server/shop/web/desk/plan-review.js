// The steps that the plans of a date and of a hall share: edit the drawing, review its effects, and save it.

import { el, fill } from "../shared/dom.js";
import { hall, seatKind, seatName } from "../shared/hall.js";
import { t } from "../shared/texts.js";
import { doing, say } from "../shared/ui.js";
import { mapOf, planOf } from "./blocks.js";
import { hallEditor, keptDrawing } from "./draw-hall.js";
import { hallMap } from "./hall-map.js";
import { reload } from "./parts.js";
import { renamesOf } from "./plan-edits.js";

/** @typedef {{ renames: { old: string[], new: string[] }[] }} Change */

/**
 * @typedef {object} Subject
 * @property {string} name
 * @property {ReturnType<typeof import("./plan-edits.js").drawingOfEvent>} original
 * @property {string} basedOn
 * @property {string} source Names the drawing that this browser keeps. It fits only the plan that it was made from.
 * @property {unknown} about
 * @property {ReturnType<typeof import("./plan-edits.js").bookedSeats>} [isBooked]
 * @property {(body: Change) => Promise<{ conflicts: number, content: unknown }>} check
 * @property {(body: object) => Promise<unknown>} save
 * @property {string} next The page to show after saving.
 */

/**
 * Returns the indexes of the seats that are new, or have another label, category or mark.
 * @param {ReturnType<typeof hall>} before
 * @param {ReturnType<typeof hall>} after
 */
function changedSeats(before, after) {
  /** @param {{ category: string }} seat */
  const describe = (seat) => JSON.stringify([seatName(seat), seat.category, seatKind(seat)]);
  const known = new Set(before.seats.map(describe));
  /** @type {{ category: string, index: number }[]} */
  const seats = after.seats;
  return seats.filter((seat) => !known.has(describe(seat))).map((seat) => seat.index);
}

/** @param {Subject} subject */
export async function planReview({ name, original, basedOn, source, about, isBooked, check, save, next }) {
  const category = original.blocks[0]?.category;
  const options = { closed: review, save() {}, action: t("Review changes"), category, isBooked };
  const editor = hallEditor(keptDrawing(source) ?? structuredClone(original), source, options);
  const [picture, result] = [el("div.stack.tight.plan-picture"), el("div.stack", { "aria-live": "polite" })];
  const saved = hall(mapOf(planOf(name, original)));
  let turn = 0;

  /** @param {{ message: string }} problem */
  const failed = ({ message }) => ({ conflicts: 1, content: el("p.notice.danger", message) });

  async function review() {
    const own = (turn += 1);
    const edited = planOf(name, editor.drawing());
    const drawn = hall(mapOf(edited));
    const map = hallMap(drawn, { label: t("Seat map of {0}", name) });
    const changed = changedSeats(saved, drawn);
    fill(
      picture,
      map.element,
      changed.length > 0 &&
        el("p.small.soft", t("Highlighted seats are new, or have another label, category or mark.")),
    );
    if (changed.length > 0) map.choose(changed);

    const edit = el("button", { type: "button", onclick: () => editor.open() }, t("Open in the editor"));
    if (JSON.stringify(editor.drawing()) === JSON.stringify(original))
      return fill(result, el("p.soft", about), el("div.line", edit));

    const body = { ...edited, renames: renamesOf(original, editor.drawing()), basedOn };
    const discard = () => {
      editor.forget();
      reload();
    };
    const finish = async () => {
      await save(body);
      editor.forget();
      say(t("Saved."));
      location.hash = next;
    };

    fill(result, el("p.waits", t("Loading")));
    const found = editor.problem() ? failed({ message: editor.problem() }) : await check(body).catch(failed);
    // The answer about an earlier drawing may come last.
    if (own !== turn) return;
    const saving = found.conflicts === 0 && doing(t("Save plan"), finish, "main");
    fill(
      result,
      found.content,
      el("p.small.soft.after-map", about),
      el("div.after-map", doing(t("Discard changes"), discard, "text")),
      el("div.save-bar.line.after-map", saving, edit),
    );
  }

  await review();
  const card = el("section.card.stack.flat-bar", el("h2", t("Change seating plan")), result);
  return [el("div.sides.even.plan-review", card, picture), editor.element];
}
