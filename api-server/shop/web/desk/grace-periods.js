// The grace periods of a cancellation, and the minimum that an organisation has set for them.

import * as api from "../shared/api.js";
import { locale, t } from "../shared/texts.js";
import { field, select } from "../shared/ui.js";

/** @typedef {{ minGraceSeconds?: number, formerMinGraceSeconds?: number, formerMinGraceEndsAt?: string }} Settings */

/** The periods that the desk offers, in seconds. */
const PERIODS = [900, 3_600, 86_400];

/**
 * Returns such as "15 minutes", in the largest unit that needs no rounding.
 * @param {number} seconds
 */
export function periodWords(seconds) {
  const [size, unit] = seconds % 3_600 === 0 ? [3_600, "hour"] : seconds % 60 === 0 ? [60, "minute"] : [1, "second"];
  return new Intl.NumberFormat(locale, { style: "unit", unit, unitDisplay: "long" }).format(seconds / size);
}

/**
 * Returns the usual periods together with `own`, which may have been set over the API, as choices of a select.
 * @param {number} own
 * @returns {[number, string][]}
 */
export function periodChoices(own) {
  const periods = [...new Set([...PERIODS, own])].filter((seconds) => seconds > 0);
  return periods.sort((one, other) => one - other).map((seconds) => [seconds, periodWords(seconds)]);
}

/**
 * Returns the shortest grace period that the server accepts for the event now, in seconds.
 * @param {{ organisationId?: string }} event
 * @returns {Promise<number>}
 */
export async function minimumOf(event) {
  /** @type {Settings} */
  const settings = event.organisationId ? await api.get(`/organisations/${event.organisationId}`) : {};
  return settings.formerMinGraceSeconds ?? settings.minGraceSeconds ?? 0;
}

/**
 * Returns the field of the organisation's settings, and a function that returns what the user has changed in it.
 * @param {Settings} settings
 */
export function minimumField({ minGraceSeconds = 0, formerMinGraceSeconds, formerMinGraceEndsAt }) {
  const choice = /** @type {HTMLSelectElement} */ (
    select({}, [[0, t("No minimum")], ...periodChoices(minGraceSeconds)], minGraceSeconds)
  );

  let hint = t(
    "Nobody can cancel an event faster. If you lower it, the present minimum applies for that long once more.",
  );
  if (formerMinGraceSeconds && formerMinGraceEndsAt) {
    const minutesLeft = Math.max(1, Math.ceil((Date.parse(formerMinGraceEndsAt) - Date.now()) / 60_000));
    const [hours, minutes] = [Math.floor(minutesLeft / 60), minutesLeft % 60];
    const left = hours > 0 ? t("{0} h {1} min", hours, minutes) : periodWords(minutes * 60);
    hint = t("The former minimum of {0} applies for another {1}.", periodWords(formerMinGraceSeconds), left);
  }

  const changes = () => (Number(choice.value) === minGraceSeconds ? {} : { minGraceSeconds: Number(choice.value) });
  return { element: field(t("Minimum time to take a cancellation back"), { as: choice, hint }), changes };
}
