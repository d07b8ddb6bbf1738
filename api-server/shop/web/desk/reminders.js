// Reminds subscribers whose renewal is open.

import * as api from "../shared/api.js";
import { number } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { ask, say } from "../shared/ui.js";
import { openRenewals } from "./season-figures.js";
import { holderNames } from "./subscription-parts.js";

/**
 * Returns false, since the subscription stays as it is.
 * @param {{ bookingId: string }} subscription
 */
export async function remind({ bookingId }) {
  const { seasonId } = await api.get(`/bookings/${bookingId}/season`);
  await api.post(`/seasons/${seasonId}/reminders`, { bookingId });
  say(t("The reminder is on its way."));
  return false;
}

/** @param {string} seasonId */
export async function remindAll(seasonId) {
  const open = await openRenewals(seasonId);
  const reached = open.filter(({ email }) => email).length;
  if (reached === 0) return say(t("No open renewal has an email address."));

  const text = [
    t("Subscribers who get an email with their link: {0} of {1}.", number(reached), number(open.length)),
    reached < open.length &&
      t(
        "Without an email address: {0}. They can renew only at the desk.",
        holderNames(open.filter(({ email }) => !email)),
      ),
  ];
  if (!(await ask(t("Remind all subscribers?"), text.filter(Boolean), { action: t("Remind all") }))) return undefined;

  await api.post(`/seasons/${seasonId}/reminders`, {});
  return say(t("The reminders are on their way."));
}
