// The holds that this tab has left open at other dates, and that a sale can include.

import * as api from "../shared/api.js";
import { el } from "../shared/dom.js";
import { money, when } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { ticketWords } from "./parts.js";

/** @typedef {{ id: string, name: string, date: string, timeZone: string, currency: string, organisationId?: string }} Event */
/** @typedef {{ event: Event, totalAmount: number, currency: string, isChosen?: boolean }} Hold */

/** With an event's id, the key of its hold in the tab's storage. */
export const HELD = "rowlock.sale.";

/**
 * Returns the live holds for other events of the same organiser and currency, each with its `event`.
 * @param {Event} event
 * @returns {Promise<Hold[]>}
 */
export async function otherHolds(event) {
  /** @param {string} key */
  const read = async (key) => {
    const hold = await api.get(`/bookings/${sessionStorage.getItem(key)}`);
    if (hold.status === "PENDING" && hold.timeRemaining > 0) return { ...hold, event: await api.get(`/events/${hold.eventId}`) };
    return sessionStorage.removeItem(key);
  };
  const keys = Object.keys(sessionStorage).filter((key) => key.startsWith(HELD) && key !== HELD + event.id);
  const holds = await Promise.all(keys.map((key) => read(key).catch(() => null)));
  return holds.filter((it) => it && it.currency === event.currency && it.event.organisationId === event.organisationId).sort((one, other) => Date.parse(one.event.date) - Date.parse(other.event.date));
}

/**
 * A tick for each hold, which sets its `isChosen`. None is ticked at first, since it may be another customer's.
 * @param {Hold[]} holds
 * @param {() => void} changed
 */
export function holdChoice(holds, changed) {
  /** @param {Hold} hold */
  const tick = (hold) => {
    /** @param {{ target: HTMLInputElement }} event */
    const onchange = ({ target }) => {
      hold.isChosen = target.checked;
      changed();
    };
    const words = [when(hold.event.date, hold.event.timeZone), hold.event.name, ticketWords(hold), money(hold.totalAmount, hold.currency)];
    return el("label.check", el("input", { type: "checkbox", checked: Boolean(hold.isChosen), onchange }), words.join(" · "));
  };
  return holds.length > 0 && el("fieldset", el("legend", t("Pay together with")), holds.map(tick));
}
