// The rule by which an offline door refuses a ticket. docs/build/scanners.md gives the same rule for other scanners.
//
// The server says in the door list which tickets it refuses. This file adds only what depends on the code that is shown
// and on the time, so a new reason for a refusal needs no change here.

/**
 * @typedef {{ from: string, until: string }} Day
 * @typedef {{ refusal?: string, status?: string, version?: number, days?: Day[] }} Row An entry of `tickets` or `ended`.
 * @typedef {{ eventId: string, version: number, isTest?: boolean }} Code
 * @typedef {{ eventId: string, takesTests: boolean, now: number }} Door
 */

/**
 * Returns the reason to refuse a code, whether or not it was used. Without a row, the ticket was sold after the list
 * was read.
 *
 * @param {Code} code
 * @param {Row | undefined} row
 * @param {Door} door
 * @returns {string | undefined} The server's error code, or `test-ticket`.
 */
export function refusalOf(code, row, door) {
  if (code.eventId !== door.eventId) return "ticket-of-another-event";
  if (code.isTest && !door.takesTests) return "test-ticket";
  if (!row) return undefined;

  if (row.refusal) return row.refusal;
  // A list that the device has stored may have only a status.
  if (row.status === "VOID") return "ticket-void";
  if (row.status === "UNDER_REVIEW") return "order-under-review";

  if (row.days && currentDays(row, door.now).length === 0) return "ticket-not-today";
  // A higher version was issued after the list was read.
  if (code.version < (row.version ?? 0)) return "ticket-replaced";
  return undefined;
}

/** Stands for the unknown end of a day. */
const NEVER = "9999-12-31T00:00:00Z";

/**
 * Returns what a row lacks for `refusalOf` to refuse a code that the server has just refused; nothing if the refusal is
 * about a use, or not about the ticket.
 *
 * @param {{ code: string, validFrom?: string }} problem
 * @param {number | undefined} version That of the code, if it is known.
 * @returns {Row | undefined}
 */
export function correctionFor({ code, validFrom }, version) {
  if (["ticket-redeemed", "ticket-not-redeemed", "ticket-of-another-event"].includes(code)) return undefined;
  // The ticket's next code and its own day still admit.
  if (code === "ticket-replaced") return version === undefined ? undefined : { version: version + 1 };
  if (code === "ticket-not-today") return { days: validFrom ? [{ from: validFrom, until: NEVER }] : [] };
  return { refusal: code };
}

/**
 * Returns true if an admission no longer counts, because the ticket has a new day.
 *
 * @param {string} admittedAt
 * @param {Row | undefined} row
 * @param {number} now
 */
export function wasOnEarlierDay(admittedAt, row, now) {
  return currentDays(row, now).some(({ from }) => Date.parse(admittedAt) < Date.parse(from));
}

/**
 * @param {Row | undefined} row
 * @param {number} now
 */
function currentDays(row, now) {
  return (row?.days ?? []).filter(({ from, until }) => Date.parse(from) <= now && now < Date.parse(until));
}
