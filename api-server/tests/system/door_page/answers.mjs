// Lets the door page's own scripts scan online, and checks what they say of the same visitor offline, also after a reload.
// `answers.rs` calls this with the folder of the pages and an empty folder.

import assert from "node:assert/strict";
import { createHash, webcrypto } from "node:crypto";
import { cpSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** Stand-ins for the modules that need a browser. A signed code is written `TICKET.VERSION`. */
const DOUBLES = {
  "package.json": `{ "type": "module" }`,
  "shared/texts.js": `export const language = "en", locale = "en", t = (text) => text;`,
  "door/code.js": `
    export const isSigned = async () => true;
    export const looksLikeCard = () => false;
    export function parse(code) {
      const [ticketId, version] = code.split(".");
      return version ? { code, ticketId, eventId: "event", version: Number(version) } : null;
    }`,
  "door/db.js": `
    const stores = { settings: new Map(), scans: new Map(), used: new Map(), list: new Map(), history: new Map() };
    let last = 0;
    export const keep = () => {};
    export const get = async (store, key) => structuredClone(stores[store].get(String(key)));
    export const all = async (store) => structuredClone([...stores[store].values()]);
    export const remove = async (store, key) => stores[store].delete(String(key));
    export async function put(store, value, key) {
      if (store === "scans" || store === "history") value = { number: ++last, ...value };
      key ??= { used: [value.eventId, value.ticketId], list: value.ticketId }[store] ?? value.number;
      stores[store].set(String(key), structuredClone(value));
      return key;
    }
    export async function replace(store, values) {
      stores[store].clear();
      for (const value of values) await put(store, value);
    }
    export async function forgetNames() {
      stores.settings.delete("listed");
      stores.list.clear();
    }
    export const forget = async () => Object.values(stores).forEach((store) => store.clear());`,
  "door/api.js": `
    export class Refused extends Error {
      constructor(problem) {
        super(problem.code);
        Object.assign(this, { status: problem.status ?? 409, code: problem.code, problem });
      }
    }
    export class Unanswered extends Error {}
    export const server = {};
    let last = 0;
    export const name = () => "scan-" + ++last;
    export const hasLinkEnded = () => false;
    export const call = async (_, path) => server.answer(path);`,
};

const [pages, copy] = process.argv.slice(2);
for (const folder of ["door", "shared"]) cpSync(join(pages, folder), join(copy, folder), { recursive: true });
for (const [name, text] of Object.entries(DOUBLES)) writeFileSync(join(copy, name), text);
globalThis.crypto ??= webcrypto;
globalThis.navigator ??= {};

// Every reading of the clock is later than the one before.
let now = Date.parse("2030-01-01T19:00:00Z");
Date.now = () => ++now;

const db = await import(join(copy, "door/db.js"));
const { server, Refused, Unanswered } = await import(join(copy, "door/api.js"));

const EVENT = { id: "event", timeZone: "UTC" };
const USED = { code: "ticket-redeemed", redeemedAt: "2030-01-01T18:00:00Z", door: "North" };
const ADMITTED = { ticketId: "ticket", redeemedAt: "2030-01-01T19:00:00Z", door: "West" };
const TICKET = {
  ticketId: "ticket",
  bookingReference: "BKG-1",
  name: "Ann",
  seat: {},
  status: "VALID",
  version: 0,
  cardHash: createHash("sha256").update("event:card").digest("hex").slice(0, 32),
};

let gate = null;
let loads = 0;

function goOffline() {
  server.answer = () => Promise.reject(new Unanswered());
  if (gate) gate.at.online = false;
}

/** Loads the page without a network. */
async function load() {
  gate?.close();
  goOffline();
  gate = await import(`${join(copy, "door/gate.js")}?${++loads}`);
  await gate.open(EVENT, "West");
  await new Promise(setImmediate);
}

async function readList(tickets) {
  server.answer = () => structuredClone({ tickets });
  await gate.prepare();
  goOffline();
}

/** Scans while the server gives this answer, which is a refusal if it has a `code`. */
async function online(scan, answer) {
  gate.at.online = true;
  server.answer = () => (answer.code ? Promise.reject(new Refused(answer)) : answer);
  await scan();
  goOffline();
}

const code = (text) => () => gate.admit(text);
const byName = () => gate.admitListed("ticket");
const byReference = () => gate.admitBooking("bkg-1");
const leaving = (scan) => async () => {
  gate.at.leaving = true;
  await scan();
  gate.at.leaving = false;
};

const failures = [];

/** Takes the `steps` on a new phone with this list. Offline, `scan` must then get the verdict `kind`. */
async function check(name, tickets, steps, scan, kind) {
  for (const reloads of [false, true]) {
    await db.forget();
    await load();
    await readList(tickets);
    await steps();
    if (reloads) await load();

    const verdict = await scan();
    if (verdict.kind !== kind) failures.push(`${name}${reloads ? ", reloaded" : ""}: ${verdict.kind}, not ${kind}`);
  }
}

const SCANS = { code: code("ticket.0"), card: code("card"), name: byName };
const REFUSALS = [
  [USED, "again"],
  [{ code: "ticket-void" }, "refused"],
  [{ code: "order-under-review" }, "refused"],
  [{ code: "ticket-not-today", validFrom: "2030-01-02T06:00:00Z" }, "refused"],
  [{ code: "ticket-not-today" }, "refused"],
  [{ code: "ticket-not-found", status: 404 }, "refused"],
  [{ code: "reason-of-a-later-server" }, "refused"],
];
for (const [problem, kind] of REFUSALS) {
  for (const [first, asked] of Object.entries({ ...SCANS, reference: byReference })) {
    for (const [second, scan] of Object.entries(SCANS)) {
      await check(`${problem.code} by ${first}, then ${second}`, [TICKET], () => online(asked, problem), scan, kind);
    }
  }
  await check(`${problem.code}, not listed`, [], () => online(SCANS.code, problem), SCANS.code, kind);
}

const replaced = (scan) => () => online(scan, { code: "ticket-replaced" });
for (const [name, scan] of Object.entries(SCANS)) {
  await check(`old ${name}`, [TICKET], replaced(scan), scan, "refused");
  await check(`new code after old ${name}`, [TICKET], replaced(scan), code("ticket.1"), "welcome");
}
await check("code of a replaced card", [TICKET], replaced(SCANS.card), SCANS.code, "welcome");

const misread = () => online(code("TICKET"), { ...USED, ticketId: "ticket" });
await check("code that only the server can read", [TICKET], misread, SCANS.code, "again");

const several = { code: "invalid", status: 422, tickets: [{ ticketId: "ticket", status: "REDEEMED" }] };
await check("reference of several tickets", [TICKET], () => online(byReference, several), byName, "again");

const forbidden = () => online(SCANS.code, { code: "not-allowed", status: 403 });
await check("refusal of the door itself", [TICKET], forbidden, SCANS.code, "welcome");
await check("admission", [TICKET], () => online(SCANS.code, ADMITTED), SCANS.code, "again");

/** The server admits the code, and the visitor steps out. */
const visit = (text) => async () => {
  await online(code(text), ADMITTED);
  await online(leaving(code(text)), ADMITTED);
};
await check("old code after the new one", [TICKET], visit("ticket.1"), SCANS.code, "refused");
await check("approved order", [{ ...TICKET, refusal: "order-under-review" }], visit("ticket.0"), SCANS.code, "welcome");

const inside = { ...TICKET, redeemedAt: USED.redeemedAt, door: "North" };
const notInside = () => online(leaving(SCANS.code), { code: "ticket-not-redeemed" });
await check("visitor who has left", [inside], notInside, SCANS.code, "welcome");
await check("used ticket after the session", [inside], () => gate.forget(), SCANS.code, "again");

const thenListed = (problem, tickets) => async () => {
  await online(SCANS.code, problem);
  await readList(tickets);
};
await check("newer list", [TICKET], thenListed({ code: "order-under-review" }, [TICKET]), SCANS.code, "welcome");
await check("lost sale", [], thenListed({ code: "ticket-not-found", status: 404 }, []), SCANS.code, "refused");

async function rejectedUpload() {
  await SCANS.code();
  await leaving(SCANS.code)();
  server.answer = () => ({ results: [{ status: "VOID", ticketId: "ticket" }] });
  await gate.look();
  goOffline();
}
await check("rejected upload", [TICKET], rejectedUpload, SCANS.code, "refused");

gate.close();
assert.deepEqual(failures, []);
