// Cancelling an event, and the notice from which a cancellation is taken back during its grace period.

import * as api from "../shared/api.js";
import { el } from "../shared/dom.js";
import { count, money, when } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { ask, doing, field, say, select } from "../shared/ui.js";
import { minimumOf, periodChoices, periodWords } from "./grace-periods.js";
import { whoIsTold } from "./who-is-told.js";

/** The grace period that the desk proposes, in seconds. */
const PROPOSED_SECONDS = 900;
/** Seconds between two checks whether a colleague has ended the grace period. */
const CHECK_SECONDS = 5;

/** Returns the paragraphs that say what a cancellation does to tickets and money. */
async function consequences(event) {
  const [taken, { events }] = await Promise.all([api.get(`/events/${event.id}/money`), api.get("/reports/sales", { events: event.id })]);
  const back = taken.provider + taken.cash + taken.card + taken.invoice + (taken.imported ?? 0) - taken.refunded - taken.chargedBack;
  const tickets = t("{0} will stop working.", count(events[0].total.tickets, "ticket"));
  const owed = back > 0 ? t("{0} Their buyers get {1} back.", tickets, money(back, taken.currency)) : t("{0} Nothing has to be refunded.", tickets);
  const cash = taken.cash + taken.card + taken.invoice + (taken.imported ?? 0) > 0 && t("You pay back yourself what was paid at the desk. Orders then lists these buyers under “Refund owed”.");
  return [owed, cash, whoIsTold(event)].filter(Boolean);
}

/** Cancels the event, and reports what the server did. */
async function cancel(event, graceSeconds) {
  const { pendingCancellation } = await api.post(`/events/${event.id}/cancel`, { graceSeconds });
  say(pendingCancellation ? t("Sales are stopped. You can still take the cancellation back.") : t("The event is cancelled."));
}

export const cancelButton = (event, reload) =>
  doing(t("Cancel the event"), async () => {
    const [lines, minimum] = await Promise.all([consequences(event), minimumOf(event)]);
    const periods = [...periodChoices(minimum), [0, t("None: cancel now")]].filter(([seconds]) => seconds >= minimum);
    const grace = select({}, periods, Math.max(minimum, PROPOSED_SECONDS));
    const hint = minimum > 0 ? t("Your organisation requires at least {0}.", periodWords(minimum)) : undefined;
    const effect = el("p", { "aria-live": "polite" });
    const explain = () => {
      const isFinal = Number(grace.value) === 0;
      effect.className = isFinal ? "notice danger" : "notice";
      effect.textContent = isFinal ? t("This is final: it can't be taken back.") : t("Sales stop now. Tickets stay valid, and refunds and emails wait until this time is over.");
    };
    grace.addEventListener("change", explain);
    explain();
    const choice = [field(t("Time to take it back"), { as: grace, hint }), effect];
    const sure = await ask(t("Cancel “{0}”?", event.name), [when(event.date, event.timeZone), ...(event.runId ? [t("The other dates stay as they are.")] : []), ...lines, ...choice], { action: t("Cancel the event and refund"), danger: true, keep: t("Keep the event") });
    if (!sure) return;
    await cancel(event, Number(grace.value));
    reload();
  }, "danger");

/** Formats seconds with units, since "14:05" would read as a time of day. */
function countdown(seconds) {
  const minutes = Math.floor(seconds / 60);
  return minutes < 60 ? t("{0} min {1} s", minutes, seconds % 60) : t("{0} h {1} min", Math.floor(minutes / 60), minutes % 60);
}

/** Counts the grace period down, and reloads the page when it has ended. */
function timer(event, reload) {
  const { cancelsAt, timeRemaining } = event.pendingCancellation;
  // The server counts the seconds, since this device's clock may be wrong.
  const until = Date.now() + timeRemaining * 1000;
  const left = () => Math.max(0, Math.round((until - Date.now()) / 1000));
  const text = () => t("This event will be cancelled in {0}", countdown(left()).replaceAll(" ", "\u00a0"));
  const shown = el("strong.countdown", { role: "timer" }, text());
  let isChecking = false;
  const clock = setInterval(async () => {
    if (!shown.isConnected) return clearInterval(clock);
    shown.textContent = text();
    if (isChecking || left() % CHECK_SECONDS !== 0) return;
    isChecking = true;
    const now = await api.get(`/events/${event.id}`).catch(() => event);
    isChecking = false;
    if (!shown.isConnected || now.pendingCancellation?.cancelsAt === cancelsAt) return;
    clearInterval(clock);
    reload();
  }, 1000);
  return shown;
}

/** Throws if the grace period has not yet lasted as long as the organisation requires. */
async function requireMinimum(event) {
  const [{ pendingCancellation: pending }, minimum] = await Promise.all([api.get(`/events/${event.id}`), minimumOf(event)]);
  if (!pending) return;

  const earliest = Date.parse(pending.requestedAt) + minimum * 1000;
  const serverNow = Date.parse(pending.cancelsAt) - pending.timeRemaining * 1000;
  if (minimum === 0 || serverNow >= earliest) return;

  const detail = t("Your organisation requires at least {0}. You can skip the rest from {1}.", periodWords(minimum), when(new Date(earliest).toISOString(), event.timeZone));
  throw new api.Problem(422, { detail });
}

export function graceNotice(event, reload) {
  const takeBack = doing(t("Take back"), async () => {
    await api.post(`/events/${event.id}/uncancel`);
    say(t("The cancellation is taken back. Buyers were not told of it."));
    reload();
  }, "main");
  const cancelNow = doing(t("Cancel now"), async () => {
    await requireMinimum(event);
    const lines = [...(await consequences(event)), el("p.notice.danger", t("This is final: it can't be taken back."))];
    if (!(await ask(t("Cancel “{0}” now?", event.name), lines, { action: t("Cancel the event and refund"), danger: true, keep: t("Keep waiting") }))) return;
    await cancel(event, 0);
    reload();
  }, "danger");
  return el(
    "section.notice.danger",
    { "aria-label": t("Being cancelled") },
    el("p", timer(event, reload)),
    el("p", t("Sales are stopped, also at the desk. Until then tickets stay valid, and nobody is refunded or told.")),
    el("div.line", takeBack, cancelNow),
  );
}
