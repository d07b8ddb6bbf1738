// Lets the door page's own scripts judge scans offline, and prints what they show. `verdicts.rs` calls this with the
// folder of the pages, an empty folder, and a file with the cases.

import { webcrypto } from "node:crypto";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** Stand-ins for the modules that need a browser. */
const DOUBLES = {
  "package.json": `{ "type": "module" }`,
  "shared/texts.js": `export const language = "en", locale = "en", t = (text) => text;`,
  "door/db.js": `
    const nothing = async () => undefined;
    export { nothing as get, nothing as put, nothing as remove, nothing as replace, nothing as forgetNames };
    export const all = async () => [];`,
  "door/api.js": `
    export class Refused extends Error {}
    export class Unanswered extends Error {}
    export const answers = {};
    export const name = () => "scan";
    export const call = async (_, path) => structuredClone(path.includes("door-list") ? answers.list : answers.keys);`,
};

const [pages, copy, file] = process.argv.slice(2);
for (const folder of ["door", "shared"]) cpSync(join(pages, folder), join(copy, folder), { recursive: true });
for (const [name, text] of Object.entries(DOUBLES)) writeFileSync(join(copy, name), text);
globalThis.crypto ??= webcrypto;

const gate = await import(join(copy, "door/gate.js"));
const { answers } = await import(join(copy, "door/api.js"));
const { keys, cases } = JSON.parse(readFileSync(file, "utf8"));

const verdicts = [];
for (const { eventId, list, now, shown } of cases) {
  Date.now = () => now;
  Object.assign(answers, { keys, list });
  Object.assign(gate.at, { event: { id: eventId, timeZone: "UTC" }, online: false });
  await gate.prepare();

  const verdict = await (shown.code ? gate.admit(shown.code) : gate.admitListed(shown.ticketId));
  if (verdict.kind === "welcome") await gate.undo(verdict);
  verdicts.push(`${verdict.kind}: ${verdict.why ?? ""}`);
}

gate.close();
console.log(JSON.stringify(verdicts));
