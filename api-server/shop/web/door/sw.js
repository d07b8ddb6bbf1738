// Caches the door's page on the phone, so that it opens offline.
//
// All files of one version are kept together, under the address that the page names them by. A new version replaces the
// old one only when all of it is there.

const PAGE = "/door/";
const CACHE = "rowlock-door ";
/** Timeout for loading the page from the network, before the cached one is shown. */
const PATIENCE_MS = 2_000;
const FILES = [
  "shared/rowlock.css", "shared/dom.js", "shared/format.js", "shared/session.js", "shared/texts.js", "shared/german.json", "shared/ui.js",
  "shared/door-link.js", "shared/words.js", "shared/time-zones.json", "door/typed.js",
  "door/door.css", "door/door.js", "door/entry.js", "door/scanning.js", "door/gate.js", "door/api.js", "door/db.js",
  "door/code.js", "door/verdict.js", "door/camera.js", "door/signals.js", "door/vendor/noble/ed25519.js",
];
const BESIDE = [
  "door.webmanifest", "icon.svg", "icon-180.png",
  "decoder.js", "vendor/zxing/reader.js", "vendor/zxing/zxing_reader.wasm",
].map((name) => PAGE + name);

async function keep(page) {
  const version = /"(\/web\/[0-9a-f]+\/)/.exec(await page.clone().text())?.[1];
  const cache = await caches.open(CACHE + version);
  if (!version || (await cache.match(PAGE))) return;
  await cache.addAll([...FILES.map((file) => version + file), ...BESIDE]);
  // The page is cached last: once it is there, the version is complete.
  await cache.put(PAGE, page);
  const old = (await caches.keys()).filter((name) => name.startsWith(CACHE) && name !== CACHE + version);
  await Promise.all(old.map((name) => caches.delete(name)));
}

const fetchPage = () => fetch(PAGE, { cache: "no-cache" });

async function show(event) {
  const kept = await caches.match(PAGE);
  const fresh = fetchPage().then((page) => {
    if (page.ok) event.waitUntil(keep(page.clone()).catch(() => null));
    return page.ok || !kept ? page : kept;
  });
  if (!kept) return fresh;
  const late = new Promise((done) => setTimeout(done, PATIENCE_MS, kept));
  return Promise.race([fresh.catch(() => kept), late]);
}

addEventListener("install", (event) => {
  skipWaiting();
  event.waitUntil(fetchPage().then(keep));
});

addEventListener("activate", (event) => event.waitUntil(clients.claim()));

addEventListener("fetch", (event) => {
  const { request } = event;
  const { origin, pathname } = new URL(request.url);
  if (origin !== location.origin || request.method !== "GET" || pathname.startsWith("/api/")) return;
  if (request.mode === "navigate") event.respondWith(show(event));
  else event.respondWith(caches.match(request).then((kept) => kept ?? fetch(request)));
});
