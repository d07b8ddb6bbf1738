// The door: signs the user in, asks for the event, and scans.

import { fill } from "../shared/dom.js";
import { readLink } from "../shared/door-link.js";
import { loadZones } from "../shared/format.js";
import * as api from "./api.js";
import * as entry from "./entry.js";
import * as gate from "./gate.js";
import { scanning } from "./scanning.js";

const KEEP_MS = 15_000;

const main = document.getElementById("main");
const show = (...content) => fill(main, ...content);

/** Returns the values of the link that opened the page, and takes them out of the address. */
function invitation() {
  const given = readLink(location.hash);
  if (location.hash) history.replaceState(null, "", location.pathname);
  return given;
}

/** Waits until the page and the QR decoder are cached for offline use, up to a time limit. */
const pageIsKept = () =>
  Promise.race([navigator.serviceWorker?.ready, new Promise((done) => setTimeout(done, KEEP_MS))]);

/** Shows the next step. `wanted` is the event that the page was opened for, if any. */
async function next(wanted) {
  if (!api.isSignedIn()) return show(entry.signIn(() => next(wanted)));
  // A link opens only its own event, and can't list others.
  const { event = wanted, door } = api.link();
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
  if (given.key) api.useLink(given);
  // The user may have signed out at the desk, which shares the session.
  if (!api.isSignedIn()) await gate.forget();
  // Without the rules, times are shown in a rough form, but scanning works.
  await loadZones().catch(() => null);
  await gate.restore(!given.event);
  await next(given.event);
}

// A link that is opened while the page is open changes only the part behind #.
addEventListener("hashchange", () => location.hash && location.reload());

begin();
