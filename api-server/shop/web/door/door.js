// The door: signs the user in, asks for the event, and scans.

import { fill } from "../shared/dom.js";
import * as api from "./api.js";
import * as entry from "./entry.js";
import * as gate from "./gate.js";
import { scanning } from "./scanning.js";

const KEEP_MS = 15_000;

const main = document.getElementById("main");
const show = (...content) => fill(main, ...content);

/** Returns the values in an organiser's link: `/door/#key=…&event=…&door=…`. The part behind # is sent to no server. */
function invitation() {
  const given = Object.fromEntries(new URLSearchParams(location.hash.slice(1)));
  if (location.hash) history.replaceState(null, "", location.pathname);
  return given;
}

/** Waits until the page and the QR decoder are cached for offline use, up to a time limit. */
const pageIsKept = () =>
  Promise.race([navigator.serviceWorker?.ready, new Promise((done) => setTimeout(done, KEEP_MS))]);

async function next({ event, door } = {}) {
  if (!api.isSignedIn()) return show(entry.signIn(() => next({ event, door })));
  if (!gate.at.event) return show(entry.choose({ event, door }, async (chosen, name) => {
    await gate.open(chosen, name);
    // The phone needs the keys and the door list to work offline. Without a network now, scanning starts all the same.
    await Promise.all([gate.prepare().catch(() => null), pageIsKept()]);
    next();
  }, () => next()));
  show(scanning({ leave: next }));
}

async function begin() {
  navigator.serviceWorker?.register("/door/sw.js", { scope: "/door/" }).catch(() => null);
  const given = invitation();
  if (given.key) api.useKey(given.key);
  if (!given.event) await gate.restore();
  await next(given);
}

begin();
