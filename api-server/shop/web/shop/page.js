// Optional scripts for the shop's pages, which all work without them.

import { t } from "../shared/texts.js";

/** Seconds before the end of a hold at which its buyer is warned. */
const LATE_S = 120;

// Offline copies of tickets. Browsers refuse them without TLS, or if storage is off, and the page works all the same.
if (navigator.serviceWorker && (navigator.serviceWorker.controller || document.querySelector(".tickets"))) {
  import("./offline.js").then(({ keepCopies }) => keepCopies()).catch(() => null);
}

// Countdown, such as at the checkout. It starts from the remaining time in the page: by a visitor's clock that is ahead
// it would end early, and the next page would be requested every few seconds until the real end.
const title = document.title;
let clock = null;
let until = 0;
let more = null;

function tick() {
  const late = document.getElementById("late");
  // The checkout replaces its clock when the hold changes.
  if (!clock?.isConnected) {
    clock = document.getElementById("countdown");
    until = Date.now() + clock.textContent.split(":").reduce((sum, part) => sum * 60 + Number(part), 0) * 1000;
    more = late?.querySelector("form");
    more?.remove();
  }
  const left = Math.max(0, Math.ceil((until - Date.now()) / 1000));
  const two = (number) => String(number).padStart(2, "0");
  const [hours, minutes] = [Math.floor(left / 3600), Math.floor(left / 60) % 60];
  const digits = `${hours > 0 ? `${hours}:${two(minutes)}` : minutes}:${two(left % 60)}`;
  for (const shown of [clock, ...document.querySelectorAll("[data-clock]")]) shown.textContent = digits;
  // Warns visitors before their hold ends, also in another tab and by a screen reader.
  const isLate = late && left <= LATE_S;
  if (isLate && !late.className) {
    const words = document.createElement("p");
    words.textContent = more ? t("Time is nearly up. Need longer?") : t("Time is nearly up.");
    late.append(words, ...(more ? [more] : []));
    late.className = "notice warn";
  }
  document.title = isLate ? `${digits} · ${title}` : title;
  if (left > 0) setTimeout(tick, 250);
  else setTimeout(end, 3000);
}

function end() {
  if (!clock.isConnected) tick();
  // Leaving would lose what a guest is typing into the waiting room's form, which works from now on anyway.
  else if (clock.closest(".opening") && document.querySelector("[name=email]")?.value) clock.closest(".opening").remove();
  else location.replace(clock.dataset.then);
}

if (document.getElementById("countdown")) tick();

// Pages that will soon be replaced by another. If that one can't be loaded, this one stays and tries again.
const page = document.querySelector("[data-next]");
if (page) {
  const after = Number(page.dataset.after) * 1000;
  // A form's effect can reach the stream before its answer arrives. Replacing the page would cancel that answer.
  const ANSWER_MS = 10_000;
  let answerDue = 0;
  addEventListener("submit", () => {
    answerDue = Date.now() + ANSWER_MS;
  });
  const look = async () => {
    const found = await fetch(page.dataset.next, { method: "HEAD" }).catch(() => null);
    if (found?.ok && Date.now() >= answerDue) location.replace(page.dataset.next);
    else setTimeout(look, after);
  };
  const line = page.querySelector("[data-line]");
  if (line) wait(line, look, after);
  else setTimeout(look, after);
}

// A place in a waiting room. Its stream tells which texts of the page to show, and the numbers in them.
function wait(line, look, after) {
  const places = new EventSource(line.dataset.line);
  // Delayed at random, since all others who wait may be told the same now.
  const lookLater = () => setTimeout(look, after * (0.5 + Math.random()));
  places.addEventListener("place", (event) => {
    const { status, position, estimatedWait } = JSON.parse(event.data);
    const waits = status === "WAITING";
    if (!waits && status !== "IN_DRAW") {
      places.close();
      look();
      return;
    }
    const seconds = estimatedWait + Number(line.dataset.slack);
    const minutes = estimatedWait === undefined ? 0 : Math.max(1, Math.ceil(seconds / 60));
    const now = { draw: !waits, position, minutes, unknown: waits && minutes === 0 };
    for (const words of line.querySelectorAll("[data-part]")) {
      const value = now[words.dataset.part];
      const number = words.querySelector("strong");
      if (value && number && number.textContent !== String(value)) number.textContent = value;
      words.hidden = !value;
    }
  });
  places.addEventListener("closed", () => {
    places.close();
    lookLater();
  });
  // Browsers reconnect by themselves after a broken connection, but not after a refusal.
  places.addEventListener("error", () => {
    if (places.readyState === EventSource.CLOSED) lookLater();
  });
}

// Proof of work that the waiting room asks for at a peak. Computed in slices, so that the page stays responsive.
const proof = document.querySelector("form[data-proof]");
if (proof) {
  const SLICE = 2000;
  const bar = proof.querySelector("progress");
  bar.hidden = false;
  // Screen readers announce only changes made after the page has loaded. The calculation hardly ever ends before this.
  setTimeout(() => {
    proof.querySelector("[role=status]").textContent = t("Your browser is still at work. You will be in the waiting room soon.");
  }, 500);
  const { challenge, maxnumber, salt, ...rest } = JSON.parse(proof.dataset.proof);
  const look = (from) => {
    for (let number = from; number < from + SLICE && number <= maxnumber; number += 1) {
      if (sha256(salt + number) === challenge) {
        proof.elements.proof.value = btoa(JSON.stringify({ ...rest, challenge, number, salt }));
        proof.submit();
        return;
      }
    }
    bar.value = from / maxnumber;
    if (from + SLICE <= maxnumber) setTimeout(look, 0, from + SLICE);
  };
  look(0);
}

/** Returns the SHA-256 of at most 55 ASCII characters, in hexadecimal. Browsers offer their own only with TLS. */
function sha256(text) {
  const { K, H } = (sha256.constants ??= constants());
  const w = new Int32Array(64);
  for (let i = 0; i < text.length; i += 1) w[i >> 2] |= text.charCodeAt(i) << (24 - 8 * (i % 4));
  w[text.length >> 2] |= 0x80 << (24 - 8 * (text.length % 4));
  w[15] = text.length * 8;
  const turn = (x, n) => (x >>> n) | (x << (32 - n));
  for (let i = 16; i < 64; i += 1) {
    const [x, y] = [w[i - 15], w[i - 2]];
    w[i] = w[i - 16] + (turn(x, 7) ^ turn(x, 18) ^ (x >>> 3)) + w[i - 7] + (turn(y, 17) ^ turn(y, 19) ^ (y >>> 10));
  }
  let [a, b, c, d, e, f, g, h] = H;
  for (let i = 0; i < 64; i += 1) {
    const one = h + (turn(e, 6) ^ turn(e, 11) ^ turn(e, 25)) + ((e & f) ^ (~e & g)) + K[i] + w[i];
    const two = (turn(a, 2) ^ turn(a, 13) ^ turn(a, 22)) + ((a & b) ^ (a & c) ^ (b & c));
    h = g;
    g = f;
    f = e;
    e = (d + one) | 0;
    d = c;
    c = b;
    b = a;
    a = (one + two) | 0;
  }
  return [a, b, c, d, e, f, g, h].map((x, i) => ((x + H[i]) >>> 0).toString(16).padStart(8, "0")).join("");
}

/** Returns the constants of SHA-256: the first bits of the roots of the first primes. */
function constants() {
  const primes = [];
  for (let n = 2; primes.length < 64; n += 1) if (primes.every((prime) => n % prime)) primes.push(n);
  const bits = (root) => ((root - Math.floor(root)) * 2 ** 32) | 0;
  return { K: primes.map((prime) => bits(Math.cbrt(prime))), H: primes.slice(0, 8).map((prime) => bits(Math.sqrt(prime))) };
}
