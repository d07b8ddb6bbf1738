// Builds the actions for one subscriber, in the table and on an order.

import * as api from "../shared/api.js";
import { el } from "../shared/dom.js";
import { t } from "../shared/texts.js";
import { ask, dialog, doing, field, form, say } from "../shared/ui.js";
import { saveEdit } from "./edits.js";
import { remind } from "./reminders.js";

/**
 * @typedef {import("./subscription-parts.js").Subscription} Subscription
 * @typedef {import("./subscription-parts.js").Place} Place
 */

const PLACES_MAX = 100;

/**
 * Returns the buttons for a subscription. `changed` is called after one of them has changed it.
 * @param {Subscription} subscription
 * @param {() => unknown} changed
 */
export function subscriberActions(subscription, changed) {
  const { status, name, email, bookingReference } = subscription;
  /**
   * @param {string} words
   * @param {(subscription: Subscription) => Promise<unknown>} act
   */
  const button = (words, act) => {
    const made = doing(words, async () => (await act(subscription)) && changed(), "text");
    made.append(el("span.unseen", `: ${name || email || bookingReference}`));
    return made;
  };

  return [
    status === "PAID" && [button(t("Set seats"), setPlaces), button(t("End subscription"), end)],
    status === "OPEN" && Boolean(email) && button(t("Remind"), remind),
    status === "ENDED" && button(t("Resume subscription"), setPlaces),
  ];
}

/**
 * @param {Subscription} subscription
 * @param {Place[]} places
 */
const save = ({ bookingId, places: seen }, places) =>
  saveEdit(
    api.put,
    `/bookings/${bookingId}/subscription`,
    { places: seen },
    { places },
    { labels: { places: t("Seats for next season") } },
  );

/** @param {Subscription} subscription */
async function end(subscription) {
  const text = t("It leaves next year's list. This season's tickets stay valid, and nothing is refunded.");
  if (!(await ask(t("End this subscription?"), text, { action: t("End subscription"), danger: true }))) return false;

  await save(subscription, []);
  say(t("Saved."));
  return true;
}

/** @param {Subscription} subscription */
function setPlaces(subscription) {
  const list = el("div.stack");
  let added = 0;

  /** @param {Place} place */
  function add({ section, row, seatNumber }) {
    added += 1;
    const line = el(
      "div.subscribed-place",
      field(t("Section"), { name: `section.${added}`, value: section, required: true }),
      field(t("Row"), { name: `row.${added}`, value: row }),
      field(t("Seat"), { name: `seatNumber.${added}`, value: seatNumber }),
      doing(t("Remove"), () => list.childElementCount > 1 && line.remove(), "text"),
    );
    list.append(line);
  }

  /** @returns {Place[]} */
  const entered = () =>
    [...list.children].map((line) => {
      const [section, row, seatNumber] = [...line.querySelectorAll("input")].map(({ value }) => value.trim());
      return { section, row, seatNumber };
    });

  const empty = { section: "", row: "", seatNumber: "" };
  (subscription.places.length > 0 ? subscription.places : [empty]).forEach(add);
  const more = () => list.childElementCount < PLACES_MAX && add({ ...empty, ...entered().at(-1), seatNumber: "" });

  return dialog(t("Seats for next season"), (/** @type {(isSaved: boolean) => void} */ close) => [
    el("p", t("Next year's list offers these seats. This season's tickets stay as they are.")),
    form(
      {
        draft: undefined,
        action: t("Save"),
        cancel: () => close(false),
        async send() {
          await save(subscription, entered());
          say(t("Saved."));
          close(true);
        },
      },
      list,
      el("div", doing(t("Add a seat"), more)),
      el("p.small.soft", t("For a standing place, name only its area as the section.")),
    ),
  ]);
}
