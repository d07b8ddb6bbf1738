// Decides who is admitted. Online, the server does; offline, this phone does, by the ticket's signature and its own
// data, and reports it to the server later.
//
// - A scan is on disk before it is sent, under its idempotency key. Whatever happens then, it is sent until the server
// has answered, and counts once.
// - After three seconds without an answer the phone decides. From then on it decides at once, until the server answers
//   again.
// - Each answer of the server is stored before its verdict shows, since the next scan of that ticket may be offline.
// - An offline exit is sent with its time, and not at all if the server has rejected its admission. Otherwise it could end
//   the admission of a visitor who is inside.

import { day, when } from "../shared/format.js";
import { t } from "../shared/texts.js";
import * as words from "../shared/words.js";
import * as api from "./api.js";
import * as db from "./db.js";
import { isSigned, looksLikeCard, parse } from "./code.js";
import { correctionFor, refusalOf, wasOnEarlierDay } from "./verdict.js";

/** Timeout for the server's answer, while a visitor waits. */
const PATIENCE_MS = 3_000;
/** Interval at which the server is tried while it does not answer, and asked for the counts while it does. */
const LOOK_MS = 5_000;
const COUNT_MS = 15_000;
/** Interval at which the door list is read again. */
const LIST_MS = 10 * 60_000;
/** Largest number of scans in one request. The server takes a thousand. */
const SCANS_MAX = 500;

/** Event and door at which this phone works, and its current status. */
export const at = {
  event: null,
  door: "",
  online: true,
  // Number of scans that were not sent to the server yet.
  unsent: 0,
  // Numbers of tickets that were sold, came, and are inside: the server's last report, and this phone's scans since.
  counts: null,
  listedAt: 0,
  signInNeeded: false,
  // Reason why the server takes no scans, other than a lost network.
  problem: "",
  // Number of offline scans that the server rejected later, and that nobody has looked at.
  late: 0,
  /** This door checks visitors out, who may come back. */
  leaving: false,
};

let keys = null;
let takesTests = false;
/** The event's ticket types, as `{ name, condition }`. */
let ticketTypes = [];
/** Tickets of the door list, and the last known use of each ticket; both by ticket id. */
let list = new Map();
const used = new Map();
/** Ids of tickets, by the hashes of their old barcodes and season cards. */
let oldBarcodes = new Map();
/** Name and seat of each season card that does not admit, by its hash. */
let subscribers = new Map();
/**
 * Reasons to refuse, by ticket id and by the hash of an ended card. They have no names, and so outlast the door list
 * when a session ends.
 */
let checks = new Map();
let endedCards = new Map();
/**
 * What the server's answers have shown since the door list was read, by ticket id or by the hash of a card. Each has the
 * fields of a row that differ, and the time from which they are `known`.
 */
let corrections = new Map();
/** Time from which the door list knows every use that this phone knew then; 0: none. */
let listFrom = 0;
/** Numbers of scans whose request to the server is under way. */
const asking = new Set();
/** Other events of which this phone has unsent scans that its present link or user may not send. */
const barred = new Set();
/** Folded words of the list's tickets, once they were searched. */
const folded = new WeakMap();
let changed = () => {};
let timer = 0;
let looking = false;
let preparing = null;

/** Sets the `listener` that is called whenever something in `at` changes. */
export const onChange = (listener) => (changed = listener);

/** Reads what this phone has stored. With `resumes`, it goes on at the event and door that were open last. */
export async function restore(resumes) {
  keys = (await db.get("settings", "keys")) ?? null;
  if (api.hasLinkEnded()) await forget();
  await count();
  const place = resumes && api.isSignedIn() && (await db.get("settings", "place"));
  if (place) await open(place.event, place.door);
}

/** Removes visitors' names from this phone, whose user may no longer see them. Codes can still be checked. */
export async function forget() {
  keepList([]);
  subscribers = new Map();
  listFrom = at.listedAt = 0;
  await db.forgetNames();
}

/** Signs out, and removes the names. `keepsUses`: somebody is about to sign in again at this door. */
export async function signOut(keepsUses = false) {
  close();
  await api.signOut();
  await forget();
  if (!keepsUses) await db.forget();
}

/** Starts work at a door of an event. */
export async function open(event, door) {
  const place = await db.get("settings", "place");
  if (place?.event.id !== event.id) await forget();
  barred.clear();
  await db.put("settings", { event, door }, "place");
  const listed = await db.get("settings", "listed");
  takesTests = listed?.takesTests ?? false;
  ticketTypes = listed?.ticketTypes ?? [];
  listFrom = listed?.from ?? 0;
  const counts = await db.get("settings", "counts");
  Object.assign(at, { event, door, counts: counts?.eventId === event.id ? counts : null, listedAt: listed?.at ?? 0, problem: "", signInNeeded: false });
  used.clear();
  for (const one of await db.all("used")) if (one.eventId === event.id) used.set(one.ticketId, one);
  keepList(await db.all("list"));
  subscribers = new Map(await db.get("settings", "subscribers"));
  const stored = await db.get("settings", "checks");
  keepChecks(stored?.eventId === event.id ? stored.rows : []);
  corrections = new Map(await db.get("settings", `corrections ${event.id}`));
  db.keep();
  changed();
  look();
}

export function close() {
  clearTimeout(timer);
  at.event = null;
}

function keepList(tickets) {
  list = new Map(tickets.map((ticket) => [ticket.ticketId, ticket]));
  const hashOf = (ticket) => ticket.cardHash ?? ticket.oldBarcodeHash;
  oldBarcodes = new Map(tickets.filter(hashOf).map((ticket) => [hashOf(ticket), ticket.ticketId]));
}

function keepChecks(rows) {
  checks = new Map(rows.filter((row) => row.ticketId).map((row) => [row.ticketId, row]));
  endedCards = new Map(rows.filter((row) => row.cardHash).map((row) => [row.cardHash, row]));
}

/** Returns all that this phone knows about a ticket's validity; nothing if it was sold after the list was read. */
function rowOf(ticketId) {
  const [row, correction] = [checks.get(ticketId) ?? list.get(ticketId), corrections.get(ticketId)];
  return correction ? { ...row, ...correction } : row;
}

const storeCorrections = (eventId) => db.put("settings", [...corrections], `corrections ${eventId}`);

async function correct(key, fields) {
  corrections.set(key, { ...corrections.get(key), ...fields, known: Date.now() });
  await storeCorrections(at.event.id);
}

/** Reads the keys and the door list, so that this phone can work offline. */
export const prepare = () => (preparing ??= readAll().finally(() => (preparing = null)));

async function readAll() {
  const { event } = at;
  const began = Date.now();
  // The server's list lacks scans that it was not sent yet.
  const from = at.unsent === 0 && asking.size === 0 ? Date.now() : listFrom;
  keys = await api.call("GET", "/.well-known/ticket-keys.json");
  await db.put("settings", keys, "keys");
  const tickets = [];
  const ended = [];
  let page = { nextCursor: "" };
  do {
    const cursor = page.nextCursor && `&cursor=${encodeURIComponent(page.nextCursor)}`;
    page = await api.call("GET", `/events/${event.id}/door-list?limit=500${cursor}`);
    tickets.push(...page.tickets);
    for (const row of page.ended ?? []) ended.push(row);
  } while (page.nextCursor);
  if (at.event !== event) return;
  takesTests = page.acceptsTestTickets;
  ticketTypes = page.ticketTypes ?? [];
  listFrom = from;
  at.listedAt = Date.now();
  const rows = [
    ...tickets.map(({ ticketId, refusal, status, version, days, redeemedAt, door }) => ({ ticketId, refusal, status, version, days, redeemedAt, door })),
    ...ended.map(({ ticketId, cardHash, refusal, cardReason }) => ({ ticketId, cardHash, refusal, cardReason })),
  ];
  keepChecks(rows);
  await db.put("settings", { eventId: event.id, rows }, "checks");
  await db.replace("list", tickets);
  subscribers = new Map(ended.filter((row) => row.name || row.seat).map(({ cardHash, name, seat }) => [cardHash, { name, seat }]));
  await db.put("settings", [...subscribers], "subscribers");
  await db.put("settings", { at: at.listedAt, from, takesTests, ticketTypes }, "listed");
  keepList(tickets);
  if (at.event !== event) return;

  // The list replaces earlier answers about its own tickets and cards. It lacks those whose sale was lost in a restore.
  const isListed = (key) => checks.has(key) || oldBarcodes.has(key) || endedCards.has(key);
  corrections = new Map([...corrections].filter(([key, { known }]) => known >= began || !isListed(key)));
  await storeCorrections(event.id);
  changed();
}

/** Checks if the server answers. If so, sends unsent scans and reads new data. */
async function look() {
  if (looking || !at.event) return;
  looking = true;
  clearTimeout(timer);
  try {
    const { event } = at;
    if (api.hasLinkEnded() && at.listedAt) await forget();
    const read = () => api.call("GET", `/events/${event.id}/admissions`, { patience: PATIENCE_MS });
    let counts = await read();
    Object.assign(at, { online: true, signInNeeded: false, problem: "" });
    // The server's counts lack the scans that it was not sent yet.
    if (await send()) counts = await read();
    if (at.event === event) await keepCounts(counts);
    if (at.event === event && Date.now() - at.listedAt > LIST_MS) await prepare();
  } catch (error) {
    lose(error);
  } finally {
    looking = false;
    changed();
    if (at.event) timer = setTimeout(look, at.online ? COUNT_MS : LOOK_MS);
  }
}

async function keepCounts(counts) {
  at.counts = counts;
  await db.put("settings", counts, "counts");
}

/** Adds a scan of this phone to the counts, until the server reports them again. */
const addToCounts = (came, inside) =>
  at.counts && keepCounts({ ...at.counts, admitted: Math.max(at.counts.admitted + came, 0), inside: Math.max((at.counts.inside ?? at.counts.admitted) + inside, 0) });

export { look };

/**
 * Notes that a request failed, and schedules the next try. Without an `error`, the browser reported that it is offline.
 */
export const lose = (error = new api.Unanswered()) => {
  if (error instanceof api.Unanswered) at.online = false;
  else if (error.status === 401) Object.assign(at, { online: false, signInNeeded: true });
  else if (error instanceof api.Refused) at.problem = error.message;
  else throw error;
  // The link or the session has ended.
  if (error.status === 401 && at.listedAt) forget().then(changed, () => null);
  clearTimeout(timer);
  if (at.event) timer = setTimeout(look, LOOK_MS);
  changed();
};

/** Judges a scanned code. `typed`: it came from a keyboard, which may have changed letters. */
export async function admit(text, typed = false) {
  const ticket = parse(text);
  if (ticket && (await isSigned(ticket, keys))) return record(await ask({ code: ticket.code }, ticket));
  const imported = await withOldBarcode(text);
  if (imported) {
    // A season card stands for its ticket's present code, and an old barcode for the first.
    const version = imported.cardHash ? imported.version : 0;
    const verdict = await ask({ code: text.trim() }, { ...imported, eventId: at.event.id, version, shownCard: await cardHash(text) });
    return record({ ...verdict, name: verdict.name ?? imported.name, seat: verdict.seat ?? imported.seat });
  }
  const endedCard = await withEndedCard(text);
  if (endedCard) {
    // The card may admit again, for example because its ticket was taken back.
    const answer = at.online && (await ask({ code: text.trim() }, null));
    return record(answer && at.online ? answer : refusedCard(endedCard));
  }
  // The server can correct letters that a keyboard changed, and knows keys and old barcodes that are newer than this phone's.
  if (at.online && text.trim()) return record(await ask({ code: text.trim() }, null));
  if (ticket) return record(refused(t("This ticket was not signed by this shop.")));
  if (looksLikeCard(text)) return record(unlistedCard());
  return record(refused(typed ? t("Not readable. Check the scanner's keyboard settings.") : t("This isn't one of our tickets.")));
}

/** True if the door list has `text` as a season card, or as the barcode of a ticket that was sold in another system. */
export const isOldBarcode = async (text) => Boolean((await withOldBarcode(text)) ?? (await withEndedCard(text)));

/** True if tickets of the door list have season cards, or barcodes of another system. */
export const hasOldBarcodes = () => oldBarcodes.size > 0 || endedCards.size > 0;

/** Returns the ticket of the door list whose old barcode is `text`. The list has only hashes. */
const withOldBarcode = async (text) => list.get(oldBarcodes.get(await cardHash(text)));
const withEndedCard = async (text) => endedCards.get(await cardHash(text));

async function cardHash(text) {
  if (!hasOldBarcodes()) return undefined;
  const hash = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(`${at.event.id}:${text.trim()}`));
  return Array.from(new Uint8Array(hash, 0, 16), (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/** Judges a ticket that was found by name in the door list. */
export function admitListed(ticketId) {
  // The name belongs to the listed version. A ticket that went to a friend since has a later one.
  const ticketVersion = at.leaving ? undefined : list.get(ticketId)?.version;
  return admitById({ ticketId, ticketVersion });
}

/** Judges one of the tickets that the server has just offered for a booking's reference. */
export const admitChosen = (ticketId) => admitById({ ticketId });

async function admitById(what) {
  const { ticketId } = what;
  return record(await ask(what, { ...list.get(ticketId), ticketId, eventId: at.event.id }));
}

/** Judges a booking by its reference. */
export async function admitBooking(bookingReference) {
  return record(await ask({ bookingReference }, null));
}

/** Kinds of scans: the path at the server, the action after it accepts, and this phone's decision offline. */
const WAYS = {
  admit: {
    path: "/tickets/redeem",
    done: async ({ ticketId, redeemedAt, door, seat, ticketType }, scan) => ({ ...welcome(ticketId, seat, ticketType), isFirst: await enter(ticketId, redeemedAt, door, scan.id) }),
    async alone(ticket, scan) {
      const verdict = judge(ticket);
      if (verdict.kind === "welcome") verdict.isFirst = await enter(ticket.ticketId, scan.at, scan.door, scan.id);
      return verdict;
    },
  },
  leave: {
    path: "/tickets/leave",
    async done({ ticketId, seat }) {
      await exit(ticketId, { hasLeft: true });
      return goodbye(ticketId, seat);
    },
    async alone(ticket) {
      // A visitor's code may have been replaced since they came in. The server checks that when the exit is uploaded.
      const version = entry(ticket.ticketId) ? Math.max(ticket.version ?? 0, rowOf(ticket.ticketId)?.version ?? 0) : ticket.version;
      const verdict = judge({ ...ticket, version });
      if (verdict.kind === "welcome") return refused(t("This visitor is not inside."));
      if (verdict.kind !== "again") return verdict;
      await exit(ticket.ticketId, { hasLeft: true });
      return goodbye(ticket.ticketId, verdict.seat);
    },
  },
};

/** Asks the server about a ticket, or judges it offline. `ticket` is this phone's verified data about it, if any. */
async function ask(what, ticket) {
  const { event, door, online } = at;
  const kind = at.leaving ? "leave" : "admit";
  const scan = { kind, id: api.name(), eventId: event.id, door, at: new Date().toISOString(), asked: online, ...what };
  if (ticket) {
    if (kind === "leave") scan.admissionId = used.get(ticket.ticketId)?.scan;
    scan.number = await db.put("scans", scan);
    asking.add(scan.number);
  }
  let verdict;
  try {
    verdict = await decide(scan, what, ticket);
    if (scan.number && !verdict.waits) await db.remove("scans", scan.number);
  } finally {
    // After an error too, or the scan would not be sent until the page is loaded again.
    asking.delete(scan.number);
  }
  await count();
  return { ...verdict, scan: scan.id };
}

async function decide(scan, what, ticket) {
  const way = WAYS[scan.kind];
  try {
    if (!scan.asked) throw new api.Unanswered();
    const body = { ...what, door: scan.door, eventId: scan.eventId };
    const answer = await api.call("POST", way.path, { body, id: scan.id, patience: PATIENCE_MS });
    await noteValid(answer.ticketId, ticket);
    return await way.done(answer, scan);
  } catch (error) {
    const isDecided = error instanceof api.Refused && error.status !== 401;
    if (isAboutTicket(error)) await noteRefusal(scan, ticket, error.problem);
    if (isDecided && error.code === "ticket-replaced" && what.ticketVersion !== undefined) {
      prepare().catch(lose);
      return refused(t("This ticket got a new code or holder after the list was loaded. Search for the name again."));
    }
    if (isDecided) {
      // The server names the subscriber and the seat of a season card.
      const verdict = explain(error, list.get(ticket?.ticketId));
      return { ...verdict, name: error.problem.name ?? verdict.name, seat: error.problem.seat ?? verdict.seat };
    }
    lose(error);
    const unknown = looksLikeCard(what.code ?? "") ? unlistedCard() : refused(t("There is no network. Only whole codes and names of the list can be checked."));
    const verdict = ticket ? await way.alone(ticket, scan) : unknown;
    verdict.waits = verdict.kind === "welcome" || verdict.kind === "out";
    return verdict;
  }
}

/** False if the server has refused the request or its sender, and not what the visitor has shown. */
const isAboutTicket = (error) => error instanceof api.Refused && (error.status === 409 || error.code === "ticket-not-found" || Boolean(error.problem.tickets));

/** Notes that the server has accepted a ticket, so that no older reason refuses the visitor when they come back. */
async function noteValid(ticketId, shown) {
  if (corrections.delete(shown?.shownCard)) await storeCorrections(at.event.id);

  const row = rowOf(ticketId);
  const version = Math.max(row?.version ?? 0, shown?.version ?? 0);
  if (row?.refusal || version > (row?.version ?? 0)) await correct(ticketId, { refusal: undefined, status: undefined, version });
}

/** Notes a refusal of the server, so that this phone gives it too. `shown` is its own data about the ticket, if any. */
async function noteRefusal(scan, shown, problem) {
  if (scan.eventId !== at.event?.id) return;

  // The reference of a booking with several tickets is answered with their states.
  for (const { ticketId, status } of problem.tickets ?? []) {
    if (status === "REDEEMED" && !entry(ticketId)) await noteUse(ticketId, new Date().toISOString());
    const refusal = { VOID: "ticket-void", UNDER_REVIEW: "order-under-review" }[status];
    if (refusal) await correct(ticketId, { refusal });
  }
  if (problem.tickets) return;

  // A card can end while its ticket has a code that admits.
  if (shown?.shownCard && (problem.cardReason || problem.code === "ticket-replaced")) {
    await correct(shown.shownCard, { refusal: problem.code, cardReason: problem.cardReason });
    if (problem.code === "ticket-replaced") return;
  }

  const ticketId = problem.ticketId ?? shown?.ticketId;
  const correction = correctionFor(problem, shown?.version);
  for (const id of ticketId ? [ticketId] : ticketsOf(scan.bookingReference)) {
    if (problem.code === "ticket-redeemed") await noteUse(id, problem.redeemedAt, problem.door);
    // The server may lack an admission that this phone has yet to send.
    if (problem.code === "ticket-not-redeemed" && at.unsent === 0) await forgetUse(id, {});
    const isKnownToBeOld = correction?.version <= rowOf(id)?.version;
    if (correction && !isKnownToBeOld) await correct(id, correction);
  }
}

/** Returns the ids of the listed tickets that a typed reference stands for. */
function ticketsOf(reference) {
  const isNamed = ({ bookingReference, seasonReference }) => [bookingReference, seasonReference].some((it) => it?.toLowerCase() === reference.toLowerCase());
  return reference ? [...list.values()].filter(isNamed).map(({ ticketId }) => ticketId) : [];
}

/** Notes the admission that the server has for a ticket. It is in the server's counts already. */
async function noteUse(ticketId, time, door) {
  const own = used.get(ticketId);
  // This phone's own admission can still be undone.
  const scan = own?.door === door ? own?.scan : undefined;
  await keepUse({ ticketId, at: time, door, scan });
}

async function keepUse(use) {
  const one = { ...use, eventId: at.event.id, known: Date.now() };
  used.set(use.ticketId, one);
  await db.put("used", one);
}

/** Forgets a ticket's admission, also in the list, whose entry gets the `changes`. */
async function forgetUse(ticketId, changes) {
  used.delete(ticketId);
  const listed = list.get(ticketId);
  if (listed) Object.assign(listed, { redeemedAt: undefined, ...changes });
  await db.remove("used", [at.event.id, ticketId]);
  if (listed) await db.put("list", listed);
  if (rowOf(ticketId)?.redeemedAt) await correct(ticketId, { redeemedAt: undefined });
}

const isDue = (scan) => !asking.has(scan.number) && !barred.has(scan.eventId);

async function count() {
  const scans = await db.all("scans");
  at.unsent = scans.filter(isDue).length;
  changed();
}

/** Notes an admission, with the id of its `scan` if this phone made it. Returns true if the phone knows of no earlier one. */
async function enter(ticketId, time, door, scan) {
  const isFirst = !used.has(ticketId) && !list.get(ticketId)?.came;
  await keepUse({ ticketId, at: time, door, scan });
  await addToCounts(isFirst ? 1 : 0, 1);
  return isFirst;
}

/** Notes the end of an admission. `hasLeft`: it was no mistake. `wasFirst`: it was, and the ticket had not come before. */
async function exit(ticketId, { hasLeft = false, wasFirst = false }) {
  await forgetUse(ticketId, { came: !wasFirst, ...(hasLeft && { leftAt: new Date().toISOString() }) });
  await addToCounts(wasFirst ? -1 : 0, -1);
}

/** Returns the last use of a ticket, if that still counts. A pass for several days admits once on each. */
function entry(ticketId) {
  const listed = list.get(ticketId);
  const own = used.get(ticketId);
  // The visitor may have left, or come in, by another door since.
  const isOld = listed && own?.known < listFrom;
  // The row still has the list's admission when the names have been removed from this phone.
  const row = rowOf(ticketId);
  const { redeemedAt, door } = listed ?? row ?? {};
  const last = own && !isOld ? own : redeemedAt && { at: redeemedAt, door };
  return last && wasOnEarlierDay(last.at, row, Date.now()) ? undefined : last;
}

/** Returns this phone's verdict on a ticket whose signature is valid. */
function judge(ticket) {
  const card = corrections.get(ticket.shownCard);
  if (card) return refusedCard(card);

  const row = rowOf(ticket.ticketId);
  const refusal = refusalOf(ticket, row, { eventId: at.event.id, takesTests, now: Date.now() });
  if (refusal) return refusedFor(refusal, row);

  const listed = list.get(ticket.ticketId);
  const first = entry(ticket.ticketId);
  if (first) return again(first, listed);

  const why = row ? undefined : t("Not on this phone's list. It may have been sold since.");
  return { ...welcome(ticket.ticketId, listed?.seat), why };
}

/** Puts an offline refusal into words. A later server may give a reason that this page does not know. */
function refusedFor(refusal, row) {
  if (refusal === "ticket-of-another-event") return { kind: "other" };
  if (refusal === "ticket-not-today") return notToday(row?.days?.find(({ from }) => Date.parse(from) > Date.now())?.from);

  const why = {
    "test-ticket": t("This is a test ticket: nobody paid for it."),
    "ticket-replaced": replaced(),
    "order-under-review": underReview(),
  };
  return refused(why[refusal] ?? t("This ticket is no longer valid."));
}

/** Puts the offline refusal of a season card or an old barcode into words. */
function refusedCard({ cardHash, refusal, cardReason }) {
  const why = cardFault(cardReason);
  return { ...(why ? refused(why) : refusedFor(refusal)), ...subscribers.get(cardHash) };
}

/** The door list lacks tickets that were sold since it was read, but has the conditions of all ticket types. */
function welcome(ticketId, seat, ticketType = list.get(ticketId)?.ticketType) {
  const condition = ticketTypes.find(({ name }) => name === ticketType)?.condition;
  return { kind: "welcome", ticketId, seat, name: list.get(ticketId)?.name, ticketType, condition };
}

const goodbye = (ticketId, seat) => ({ ...welcome(ticketId, seat), kind: "out", condition: undefined });
const refused = (why) => ({ kind: "refused", why });
const replaced = (reason) => ({
  TRANSFERRED: t("This is an old code. The ticket went to somebody else."),
  NEW_CODES: t("This is an old code. The ticket got a new one on request."),
  ADDRESS_CHANGED: t("This is an old code. The buyer's email address was changed, and the new code went there."),
  RECALLED: t("This is an old code. The organiser returned the ticket to its buyer."),
  EXCHANGED: t("This is an old code. The ticket was exchanged for another seat."),
})[reason] ?? t("This is an old code. The ticket was sent to a friend, exchanged or given a new code.");
const cardFault = (reason) => ({
  REPLACED: t("This season card was replaced by a newer one."),
  ENDED: t("This season card no longer works on this date. Ask for the ticket."),
  TRANSFERRED: t("This season card's ticket for this date went to somebody else."),
  REFUNDED: t("This season card's ticket for this date was refunded."),
  MOVED: t("This season card's ticket was moved to another date."),
  EXCHANGED: t("This season card's seat was exchanged for this date. Ask for the new ticket."),
  CHARGEBACK: t("The bank took back the payment for this season card."),
})[reason];
const unlistedCard = () => refused(t("This season card is not on this phone's list. It may be newer, and can't be checked offline. Ask for this date's ticket."));
const underReview = () => t("This order is under review. Its tickets are not valid now.");
const notToday = (from) => refused(from ? t("This ticket is valid from {0}.", day(from, at.event.timeZone)) : t("This ticket was for another day."));
const again = (first, listed) => ({ kind: "again", time: first.at, door: first.door, seat: listed?.seat, name: listed?.name, ticketType: listed?.ticketType });

/** Turns a refusal of the server into a verdict for the door. */
function explain({ code, message, problem }, listed) {
  if (code === "ticket-redeemed") return again({ at: problem.redeemedAt, door: problem.door }, listed);
  if (code === "ticket-of-another-event") return { kind: "other", name: problem.eventName, time: problem.eventDate };
  if (code === "ticket-not-today") return notToday(problem.validFrom);
  if (problem.movedTo) return refused(t("This ticket was moved to {0}. The new order is {1}.", when(problem.movedTo.eventDate, at.event.timeZone), problem.movedTo.bookingReference));
  if (problem.tickets) return { kind: "several", tickets: problem.tickets };
  const why = {
    "ticket-replaced": replaced(problem.reason),
    "ticket-void": t("This ticket is no longer valid: it was refunded, moved or cancelled, or the bank took back its payment."),
    "order-under-review": underReview(),
    "ticket-not-redeemed": t("This visitor is not inside."),
    "ticket-not-found": problem.reason === "LOST_IN_RESTORE"
      ? t("This ticket is genuine, but its order was lost when the shop was restored from a backup. Ask the organiser.")
      : t("This isn't one of our tickets."),
    "booking-not-found": t("There is no order with this reference."),
    "not-allowed": t("You may not admit visitors to this event. Ask the organiser."),
  };
  return refused(cardFault(problem.cardReason) ?? why[code] ?? message);
}

async function record(verdict) {
  const number = await db.put("history", { ...verdict, eventId: at.event.id, scannedAt: Date.now() });
  return { ...verdict, number };
}

/** True if, as far as this phone knows, the admission of this scan is still the ticket's current one. */
export function canUndo({ ticketId, scan }) {
  const own = used.get(ticketId);
  if (!own || own.scan !== scan) return false;

  // A list that was read later shows if the visitor has left, or come in by another door.
  const listed = list.get(ticketId);
  const isListNewer = listed && own.known < listFrom;
  return !isListNewer || (Boolean(listed.redeemedAt) && listed.door === own.door);
}

/**
 * Takes back the admission of one scan, now or as soon as there is a network. Returns false if it can't be taken back,
 * for example because the ticket's current admission is another scan's.
 */
export async function undo(verdict) {
  if (!canUndo(verdict)) return false;
  const { ticketId, scan: scanId, number, isFirst } = verdict;
  const { at: admittedAt, door } = used.get(ticketId);

  // A scan that was never sent to the server needs no undoing there. An upload without an answer may have arrived.
  const waiting = (await db.all("scans")).find((scan) => scan.id === scanId);
  const lastUploaded = (await db.get("settings", "uploaded")) ?? 0;
  if (waiting && !waiting.asked && waiting.number > lastUploaded) await db.remove("scans", waiting.number);
  else await db.put("scans", { kind: "undo", id: api.name(), eventId: at.event.id, ticketId, scanId, admittedAt, door, row: number });

  await exit(ticketId, { wasFirst: isFirst });
  await markUndone(number, true);
  await count();
  if (at.online) await look();
  return !used.has(ticketId);
}

async function markUndone(number, undone) {
  const row = await db.get("history", number);
  if (row) await db.put("history", { ...row, undone });
}

/** True if the server refuses to take any scan of an event that this phone worked at before, as with another link. */
const isBarred = (error, eventId) => eventId !== at.event?.id && ["not-allowed", "event-not-found"].includes(error.code);

/** Sends the unsent scans in order, and returns true if there were any. Other tabs of this page wait meanwhile. */
function send() {
  const act = async () => {
    for (let hasSent = false; ; hasSent = true) {
      const scans = (await db.all("scans")).filter(isDue);
      if (scans.length === 0) return hasSent;
      const isCode = (scan) => scan.kind === "admit" && scan.code && scan.eventId === scans[0].eventId;
      const end = scans.findIndex((scan) => !isCode(scan));
      const codes = scans.slice(0, end < 0 ? SCANS_MAX : Math.min(end, SCANS_MAX));
      await db.put("settings", (codes.at(-1) ?? scans[0]).number, "uploaded");
      try {
        if (codes.length > 0) await sendCodes(codes);
        else if (scans[0].kind === "undo") await sendUndo(scans[0]);
        else await sendOne(scans[0]);
        for (const scan of codes.length > 0 ? codes : [scans[0]]) await db.remove("scans", scan.number);
      } catch (error) {
        // Scans of a barred event stay on the phone, and must not hold up the scans of this event.
        if (!isBarred(error, scans[0].eventId)) throw error;
        barred.add(scans[0].eventId);
      }
      await count();
    }
  };
  return navigator.locks ? navigator.locks.request("rowlock-door", act) : act();
}

/** The error codes for which the statuses of rejected uploads stand. */
const REFUSALS = { CONFLICT: "ticket-redeemed", VOID: "ticket-void", REPLACED: "ticket-replaced" };

/** Returns this phone's data about the ticket of a stored scan. */
async function shownIn({ code, ticketId, ticketVersion }) {
  if (!code) return { ticketId, version: ticketVersion };
  return parse(code) ?? { ticketId: (await withOldBarcode(code))?.ticketId, shownCard: await cardHash(code) };
}

async function sendCodes(codes) {
  const scans = codes.map((scan) => ({ scanId: scan.id, code: scan.code, door: scan.door, scannedAt: scan.at }));
  const { results } = await api.call("POST", `/events/${codes[0].eventId}/scans`, { body: { scans } });
  for (const [place, result] of results.entries()) {
    if (result.status === "ADMITTED" || result.status === "REPEATED") continue;
    const { status, ticketId, redeemedAt, door } = result;
    await reject(codes[place], { status, time: redeemedAt, door });
    await noteRefusal(codes[place], await shownIn(codes[place]), { code: REFUSALS[status] ?? "ticket-not-found", ticketId, redeemedAt, door });
  }
}

/** True if the server has decided against a scan, so that sending it again would change nothing. */
const isRejected = (error, eventId) => error instanceof api.Refused && error.status !== 401 && !isBarred(error, eventId);

async function sendOne(scan) {
  const { kind, eventId, ticketId, ticketVersion, code, door, asked, at: scannedAt } = scan;
  const isExit = kind === "leave";
  const body = { ...(code ? { code } : { ticketId, ticketVersion }), door, eventId, ...(isExit && { scannedAt }) };
  // An exit that was tried online had no time, and another body needs another key. If that try arrived, this one is refused.
  const id = isExit && asked ? `${scan.id}-late` : scan.id;
  try {
    const answer = await api.call("POST", WAYS[kind].path, { body, id });

    // The server dates an admission by name when it arrives, and would refuse an exit with an earlier time.
    const ownExit = !isExit && answer.door === door && (await unsentExitOf(scan));
    if (ownExit && Date.parse(ownExit.at) < Date.parse(answer.redeemedAt)) await db.put("scans", { ...ownExit, at: answer.redeemedAt });
  } catch (error) {
    if (!isRejected(error, eventId)) throw error;
    if (error.code === "ticket-not-redeemed") return;
    const status = Object.keys(REFUSALS).find((name) => REFUSALS[name] === error.code) ?? "REFUSED";
    const { redeemedAt, door: first } = error.problem;
    await reject(scan, { status, time: redeemedAt, door: first, why: error.message });
    if (isAboutTicket(error)) await noteRefusal(scan, await shownIn(scan), error.problem);
  }
}

const unsentExitOf = async (admission) => (await db.all("scans")).find((scan) => scan.admissionId === admission.id);

/** Handles an offline scan that the server has rejected. `what.time` is that of the admission which it conflicts with. */
async function reject(scan, what) {
  const ownExit = await unsentExitOf(scan);
  if (ownExit) await db.remove("scans", ownExit.number);

  // A visitor who left here, and then came in by another door, was not let in twice.
  const cameBack = ownExit && what.status === "CONFLICT" && Date.parse(ownExit.at) <= Date.parse(what.time);
  if (!cameBack) await tellLate(scan, what);
}

async function sendUndo({ id, eventId, ticketId, scanId, admittedAt, door, row }) {
  // A stored undo may name no scan.
  const query = new URLSearchParams({ eventId, ...(scanId && { scanId }) });
  try {
    await api.call("POST", `/tickets/${ticketId}/unredeem?${query}`, { id });
  } catch (error) {
    if (!isRejected(error, eventId)) throw error;
    if (error.code === "ticket-not-redeemed") return;

    // The ticket is still used, so this phone must refuse it again.
    const { redeemedAt, door: current } = error.problem;
    if (scanId && eventId === at.event?.id && !used.has(ticketId)) await enter(ticketId, redeemedAt ?? admittedAt, current ?? door);
    if (row) await markUndone(row, false);
    await tellLate({ eventId, ticketId }, { status: "NOT_UNDONE", time: redeemedAt, door: current, why: redeemedAt ? undefined : error.message });
  }
}

/** Records that the server rejected a scan that was made offline. Such a scan has no admission that could be undone. */
async function tellLate(scan, what) {
  const own = scan.id && [...used.values()].find((one) => one.scan === scan.id);
  if (own) {
    own.scan = undefined;
    await db.put("used", own);
  }

  const scannedAt = scan.at ? Date.parse(scan.at) : Date.now();
  const { seat, name, ticketType } = list.get(scan.ticketId ?? parse(scan.code ?? "")?.ticketId) ?? (await withOldBarcode(scan.code ?? "")) ?? {};
  at.late += 1;
  await db.put("history", { kind: "late", eventId: scan.eventId, scannedAt, seat, name, ticketType, ...what });
}

function foldedOf(ticket) {
  if (!folded.has(ticket)) {
    const { name, foldedName = "", bookingReference, seasonReference = "", seat } = ticket;
    const place = [seat.section, seat.row, seat.seatNumber].join(" ").replaceAll("-", " ");
    folded.set(ticket, { person: words.record([name, foldedName], [bookingReference, seasonReference]), seat: words.record([place]) });
  }
  return folded.get(ticket);
}

/**
 * Finds tickets of the door list by name and reference as the desk does, and by the beginnings of the seat's words. Those
 * in which each typed word begins a word come first.
 */
export function find(text, most = 30) {
  const typed = words.searchWords(text);
  const [best, others] = [[], []];
  for (const ticket of typed.length > 0 ? list.values() : []) {
    const { person, seat } = foldedOf(ticket);
    if (!typed.every((word) => words.has(person, word, typed.length === 1) || words.begins(seat, word))) continue;
    (typed.every((word) => words.begins(person, word) || words.begins(seat, word)) ? best : others).push(ticket);
    if (best.length >= most) break;
  }
  return [...best, ...others].slice(0, most).map((ticket) => ({ ...ticket, ...corrections.get(ticket.ticketId), used: entry(ticket.ticketId) }));
}
