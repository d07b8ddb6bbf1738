// The changes that the servers are still working on, and those that did not end as they were asked for, shown above every
// page. They are stored in the cluster, so they are there again after the tab was closed, and colleagues see them too.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { number, ownZone, when } from "../shared/format.js";
import * as session from "../shared/session.js";
import { t } from "../shared/texts.js";

/**
 * @typedef {object} Operation
 * @property {string} operationId
 * @property {string} kind
 * @property {string} status
 * @property {{ done: number, total: number }} progress
 * @property {string} [subject]
 * @property {string} [dueAt]
 * @property {string} [finishedAt]
 * @property {string} [reason]
 * @property {any} [outcome]
 */

const POLL_MS = 3_000;
const FOLLOW_MS = 1_000;
const SHOWN_MAX = 5;
const LISTED_MAX = 100;
/** The name under which a browser keeps the ids of the notices that each user has closed. */
const CLOSED = "rowlock.closed-operations.";

/**
 * Names of the kinds of operations. Any other is shown as “A change”.
 * @type {Record<string, string>}
 */
const KINDS = {
  "refund-dates": t("Refund of several dates"),
  "reseat-dates": t("New seats on several dates"),
  "review-order": t("Review of an order"),
  "change-purchase": t("Change of a buyer or of codes"),
  "renew-held-codes": t("Change of a buyer or of codes"),
  "send-ticket": t("Transfer of a ticket"),
  "take-ticket-back": t("Transfer of a ticket"),
  "resend-tickets": t("Sending tickets again"),
  "record-chargeback": t("Recording a chargeback"),
  "reverse-chargeback": t("Reversal of a chargeback"),
  "follow-disputes": t("Recording a chargeback"),
  "shift-chargebacks": t("Recording a chargeback"),
  "create-season": t("Change of a season"),
  "change-season": t("Change of a season"),
  "delete-season": t("Change of a season"),
  "end-season": t("Change of a season"),
  "migrate-season": t("Change of a season"),
  "offer-renewals": t("Offer of renewals"),
  "offer-renewal-list": t("Offer of renewals"),
  "extend-renewals": t("New deadline for renewals"),
  "reprice-renewals": t("New prices for renewals"),
  "change-renewal": t("Change of a renewal"),
  "amend-renewal": t("Change of a renewal"),
  "move-renewal": t("Change of a renewal"),
  "release-season-ticket": t("Release of a season ticket"),
  "create-event": t("Creation of an event"),
  "copy-event": t("Creation of an event"),
  "import-events": t("Import of events"),
  "edit-event": t("Change of an event"),
  "set-sale-end": t("Change of an event"),
  "set-limits": t("Change of an event"),
  "add-dates": t("Adding dates"),
  "apply-to-dates": t("Change of several dates"),
  "edit-venue": t("Change of a hall"),
  "change-hall-plan": t("Change of a seating plan"),
  "change-event-plan": t("Change of a seating plan"),
  "send-message": t("Message to ticket holders"),
  "announce-renamed-seats": t("Emails about renamed seats"),
  "update-organisation": t("Change of the organisation"),
  "change-member": t("Change of the organisation"),
  "invite-member": t("Change of the organisation"),
  "change-webhook": t("Change of the organisation"),
  "disable-webhook": t("Change of the organisation"),
};

/**
 * The desk's pages by the prefix of a subject's id.
 * @type {Record<string, string>}
 */
const PAGES = { bkg: "orders", evt: "events", ven: "halls" };
/**
 * The usual reasons why a change is refused, or skips a date.
 * @type {Record<string, string>}
 */
const REASONS = {
  "seat-taken": t("A seat was not free."),
  "ticket-redeemed": t("A ticket was already used."),
  "booking-disputed": t("The bank has taken a payment back."),
  "booking-state-conflict": t("An order had changed meanwhile."),
};
const OUTAGES = ["unavailable", "unknown-outcome", "overloaded"];

export const operationsBar = el("section.operations.stack.no-print", {
  "aria-label": t("Changes in progress"),
  hidden: true,
});

/** @param {number} ms */
const pause = (ms) => new Promise((done) => setTimeout(done, ms));

/** @param {Operation} operation */
function delayText({ reason }) {
  if (!reason) return t("No server is working on it at the moment.");
  return OUTAGES.includes(reason)
    ? t("A part of the system does not answer.")
    : t("Its last attempt failed with the error “{0}”.", reason);
}

/** @param {Operation} operation */
function title({ kind, subject }) {
  const name = KINDS[kind] ?? t("A change");
  const page = PAGES[subject?.slice(0, 3) ?? ""];
  return el("strong", page ? el("a", { href: `#/${page}/${subject}` }, name) : name);
}

/** @param {Operation} operation */
function notice(operation) {
  const { operationId, kind, status, progress, dueAt } = operation;
  const name = KINDS[kind] ?? t("A change");
  const isCounted = progress.total > 0;

  return el(
    status === "OVERDUE" ? "div.notice.danger" : "div.notice",
    el(
      "p",
      title(operation),
      " · ",
      isCounted ? t("{0} of {1} done", number(progress.done), number(progress.total)) : t("in progress"),
    ),
    isCounted && el("progress", { max: progress.total, value: progress.done, "aria-label": name }),
    status === "WAITING" && el("p.small", t("It goes on by itself on {0}.", when(dueAt, ownZone()))),
    status === "OVERDUE" &&
      el(
        "p.small",
        t("This is overdue."),
        " ",
        delayText(operation),
        " ",
        t("It will be finished without you. If this lasts, give the shop's operator this id: {0}", operationId),
      ),
  );
}

/**
 * A change that is over in a moment would only make the page jump, and the servers' own daily work is nobody's change.
 * @param {Operation} operation
 */
function isWorthShowing({ kind, status, reason, progress }) {
  // A list of renewals shows its own progress, so its batches and its stored rows need no notice either.
  if (["compare-payments", "offer-renewals", "operation-part"].includes(kind)) return status === "OVERDUE";
  return status !== "RUNNING" || reason !== undefined || progress.total > 1;
}

/**
 * The ids of the operations that this tab has shown while they were open.
 * @type {Set<string>}
 */
const watched = new Set();

/**
 * A request that is sent again after its refusal has the same operation, so the time tells the two ends apart.
 * @param {Operation} operation
 */
const endOf = ({ operationId, finishedAt }) => `${operationId} ${finishedAt}`;

/** @returns {string[]} */
const closedEnds = () => JSON.parse(localStorage.getItem(CLOSED + session.user()?.id) ?? "[]");

/** @param {Operation[]} operations */
function close(operations) {
  const closed = [...operations.map(endOf), ...closedEnds()].slice(0, 10 * LISTED_MAX);
  localStorage.setItem(CLOSED + session.user()?.id, JSON.stringify(closed));
  show(listed);
}

/** @param {Operation} operation */
function endText({ kind, status }) {
  if (status === "REFUSED") return t("It was refused, and has changed nothing.");
  return ["refund-dates", "reseat-dates"].includes(kind)
    ? t("It has left out some dates. Check them before you hand over any money.")
    : t("It was not carried out in full.");
}

/** @param {Operation} operation */
function endNotice(operation) {
  const { reason = "", finishedAt } = operation;
  return el(
    "div.notice.danger",
    el("p", title(operation), " · ", endText(operation)),
    el("p.small", when(finishedAt, ownZone()), " · ", REASONS[reason] ?? t("The error was “{0}”.", reason)),
    el("button", { type: "button", onclick: () => close([operation]) }, t("Close")),
  );
}

/**
 * Most refusals have reached their author's screen already, so the others get one line that they can open.
 * @param {Operation[]} refused
 * @param {boolean} open
 */
function refusals(refused, open) {
  return el(
    "details",
    { open },
    el("summary", t("Refused changes: {0}", number(refused.length))),
    el(
      "div.stack.tight",
      refused.map(endNotice),
      refused.length > 1 && el("button", { type: "button", onclick: () => close(refused) }, t("Close all")),
    ),
  );
}

/** @type {Operation[]} */
let listed = [];
let shownText = "";

/** @param {Operation[]} operations */
function show(operations) {
  listed = operations;

  // Overdue ones come first, so that the limit never hides them behind others.
  const lasting = operations
    .filter((operation) => !operation.finishedAt && isWorthShowing(operation))
    .sort((one, other) => Number(other.status === "OVERDUE") - Number(one.status === "OVERDUE"));
  for (const { operationId } of lasting) watched.add(operationId);

  const closed = new Set(closedEnds());
  const ended = operations.filter((operation) => operation.finishedAt && !closed.has(endOf(operation)));

  // Rebuilding the same notices would take the focus from a link in them.
  const text = JSON.stringify([lasting, ended]);
  if (text === shownText) return;
  shownText = text;

  const urgent = ended.filter(({ operationId, status }) => status !== "REFUSED" || watched.has(operationId));
  const refused = ended.filter((operation) => !urgent.includes(operation));
  const wasOpen = operationsBar.querySelector("details")?.open ?? false;

  operationsBar.hidden = lasting.length === 0 && ended.length === 0;
  fill(
    operationsBar,
    urgent.slice(0, SHOWN_MAX).map(endNotice),
    lasting.slice(0, SHOWN_MAX).map(notice),
    lasting.length > SHOWN_MAX && el("p.small.soft", t("More changes are in progress.")),
    refused.length > 0 && refusals(refused, wasOpen),
  );
}

/** @type {ReturnType<typeof setTimeout> | undefined} */
let timer;
let isReading = false;

/** Shows the operations, and keeps doing so while any is at work. An idle desk sends no requests. */
export async function refreshOperations() {
  const user = session.user()?.id;
  if (!user) return show([]);
  if (isReading) return;

  clearTimeout(timer);
  isReading = true;
  let isAtWork = listed.some(({ finishedAt }) => !finishedAt);
  try {
    // With a token of its own, this request never asks the user to sign in again.
    const token = await session.token();
    if (!token) return;

    /** @type {{ operations: Operation[] }} */
    const { operations } = await api.get("/operations", { includeFailed: true, limit: LISTED_MAX }, { token });
    if (session.user()?.id === user) show(operations);
    isAtWork = operations.some(({ status, finishedAt }) => !finishedAt && status !== "WAITING");
  } catch {
    // The page's own requests report an outage, and the bar keeps what it showed.
  } finally {
    isReading = false;
  }
  if (isAtWork) timer = setTimeout(refreshOperations, POLL_MS);
}

/**
 * Waits for the end of an operation, and returns it. `onProgress` gets it every second, until `signal` aborts the wait.
 * @param {string} operationId
 * @param {(operation: Operation) => void} [onProgress]
 * @param {AbortSignal} [signal]
 */
export async function followOperation(operationId, onProgress = () => {}, signal) {
  refreshOperations();
  for (;;) {
    signal?.throwIfAborted();
    // An outage does not end the operation, so it does not end the wait either.
    const operation = await api.get(`/operations/${operationId}`).catch((problem) => {
      if (problem.status !== 0 && problem.status !== 503) throw problem;
    });

    if (operation?.finishedAt) {
      refreshOperations();
      return operation;
    }
    if (operation) onProgress(operation);
    await pause(FOLLOW_MS);
  }
}
