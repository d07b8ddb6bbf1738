// Reminds subscribers whose renewal is open.

import * as api from "../shared/api.js";
import { t } from "../shared/texts.js";
import { ask, doing, say } from "../shared/ui.js";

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
export function remindAllButton(seasonId) {
  return doing(t("Remind all"), async () => {
    const text = t("Everybody whose renewal is open gets an email with their link.");
    if (!(await ask(t("Remind all subscribers?"), text, { action: t("Remind all") }))) return;

    await api.post(`/seasons/${seasonId}/reminders`, {});
    say(t("The reminders are on their way."));
  });
}
