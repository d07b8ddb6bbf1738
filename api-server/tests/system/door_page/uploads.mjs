// Lets the door page's own scripts scan offline, and checks what they upload afterwards. `uploads.rs` calls this with the
// folder of the pages and an empty folder.

import assert from "node:assert/strict";
import { createHash, webcrypto } from "node:crypto";
import { cpSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** Stand-ins for the modules that need a browser. */
const DOUBLES = {
  "package.json": `{ "type": "module" }`,
  "shared/texts.js": `export const language = "en", locale = "en", t = (text) => text;`,
  "door/db.js": `
    const scans = new Map();
    let last = 0;
    const nothing = async () => undefined;
    export { nothing as get, nothing as replace, nothing as forgetNames };
    export const all = async (store) => (store === "scans" ? [...scans.values()] : []);
    export const remove = async (store, number) => store === "scans" && scans.delete(number);
    export async function put(store, scan) {
      if (store !== "scans") return undefined;
      const number = scan.number ?? ++last;
      scans.set(number, { ...scan, number });
      return number;
    }`,
  "door/api.js": `
    export class Refused extends Error {
      constructor(problem) {
        super(problem.code);
        Object.assign(this, { status: 409, code: problem.code, problem });
      }
    }
    export class Unanswered extends Error {}
    export const server = {};
    let last = 0;
    export const name = () => "scan-" + ++last;
    export const hasLinkEnded = () => false;
    export const call = async (_, path, request) => server.answer(path, request);`,
};

const [pages, copy] = process.argv.slice(2);
for (const folder of ["door", "shared"]) cpSync(join(pages, folder), join(copy, folder), { recursive: true });
for (const [name, text] of Object.entries(DOUBLES)) writeFileSync(join(copy, name), text);
globalThis.crypto ??= webcrypto;
globalThis.navigator ??= {};

const gate = await import(join(copy, "door/gate.js"));
const { server, Refused, Unanswered } = await import(join(copy, "door/api.js"));

const LONG_AGO = "2020-01-01T19:00:00.000Z";
const inAnHour = new Date(Date.now() + 3_600_000).toISOString();

const taken = () => ({ results: [{ status: "ADMITTED" }], redeemedAt: inAnHour, door: "West" });
const usedAt = (redeemedAt) => (path) => {
  if (path === "/tickets/redeem") throw new Refused({ code: "ticket-redeemed", redeemedAt, door: "North" });
  return { results: [{ status: "CONFLICT", redeemedAt, door: "North" }] };
};

let visitors = 0;

/**
 * Lets a new visitor in and out without a network, and reconnects. `answerAdmission` plays the server. Returns the exits
 * that were uploaded, and the number of warnings.
 */
async function visit({ byName = false, triesExitOnline = false }, answerAdmission) {
  const ticketId = `ticket-${++visitors}`;
  const oldBarcodeHash = createHash("sha256").update(`event:${ticketId}`).digest("hex").slice(0, 32);
  server.answer = () => ({ tickets: [{ ticketId, oldBarcodeHash, status: "VALID", version: 0 }] });
  Object.assign(gate.at, { event: { id: "event" }, door: "West", online: false, leaving: false, late: 0 });
  await gate.prepare();

  server.answer = () => Promise.reject(new Unanswered());
  const scan = () => (byName ? gate.admitListed(ticketId) : gate.admit(ticketId));
  assert.equal((await scan()).kind, "welcome");
  Object.assign(gate.at, { leaving: true, online: triesExitOnline });
  assert.equal((await scan()).kind, "out");

  const exits = [];
  server.answer = (path, { body }) => {
    if (path === "/tickets/leave") exits.push(body);
    else if (body) return answerAdmission(path);
    return {};
  };
  await gate.look();
  assert.equal(gate.at.unsent, 0);
  gate.close();
  return { exits, warnings: gate.at.late };
}

for (const byName of [false, true]) {
  const cameBack = await visit({ byName }, usedAt(inAnHour));
  assert.deepEqual(cameBack, { exits: [], warnings: 0 }, "the visitor came back through another door");

  const wasCopy = await visit({ byName }, usedAt(LONG_AGO));
  assert.deepEqual(wasCopy, { exits: [], warnings: 1 }, "somebody else was inside with the ticket");
}

const byCode = await visit({}, taken);
assert.ok(byCode.exits[0].scannedAt < inAnHour, "an exit has the time of its scan");

const byName = await visit({ byName: true }, taken);
assert.equal(byName.exits[0].scannedAt, inAnHour, "an exit is not earlier than the server dates its admission");

const unanswered = await visit({ triesExitOnline: true }, taken);
assert.ok(unanswered.exits[0].scannedAt, "an exit that was tried online has its time too");
