// Calls the API. Requests that change something can be sent again without being carried out twice. If the session ends,
// the user signs in again and the request is not lost.

import { withHallTimes } from "./format.js";
import * as session from "./session.js";
import { refusal, t } from "./texts.js";

const BASE = "/api/v1";
const PENDING = "rowlock.pending";
const TRIES = 4;
/** Time after which a request counts as slow, and the user is told. */
const SLOW_MS = 3_000;

/** The time zone of the event or season that was read last. Times in refusals are shown by its clock. */
let hallZone = "UTC";

/** An error of the API, or the reason why it can't be reached. */
export class Problem extends Error {
  constructor(status, body) {
    super(sentence(withHallTimes(refusal(body) ?? t("Something went wrong."), hallZone)));
    this.status = status;
    this.code = body.code ?? "";
    this.field = body.field ?? "";
    this.body = body;
  }
}

/** Makes a sentence of a detail, which the API writes as a part of one. */
function sentence(text) {
  const start = text.charAt(0).toUpperCase() + text.slice(1);
  return /[.!?]$/.test(start) ? start : `${start}.`;
}

let signIn = async () => false;

/** Sets the function that asks for a new sign-in; `ask` returns true once the user is signed in again. */
export const onSessionEnd = (ask) => (signIn = ask);

let tellNetwork = () => {};

/** Sets the function that is told the state of the network: `tell` gets "good", "slow" or "offline". */
export const onNetwork = (tell) => (tellNetwork = tell);

/** Number of slow requests under way. */
let waiting = 0;

export const get = (path, query, options) => ask("GET", path + queryOf(query), options);
export const post = (path, body, options) => ask("POST", path, { body: body ?? null, ...options });
/** Sends a table as CSV. */
export const postTable = (path, query, table) => ask("POST", path + queryOf(query), { table });
/** Sends a file as it is. */
export const upload = (method, path, query, file) => ask(method, path + queryOf(query), { table: file });
export const put = (path, body) => ask("PUT", path, { body });
export const patch = (path, body) => ask("PATCH", path, { body });
export const remove = (path, body) => ask("DELETE", path, { body });
/** Fetches a document, such as tickets to print. */
export const file = (path, query) => ask("GET", path + queryOf(query), { as: "blob" });

/** Reads every page of a list. Returns the last page, with the items of all pages in `field`. */
export async function getAll(path, field, query = {}) {
  const items = [];
  let page;
  do {
    page = await get(path, { ...query, cursor: page?.nextCursor });
    items.push(...page[field]);
  } while (page.nextCursor);
  return { ...page, [field]: items };
}

function queryOf(query = {}) {
  const given = Object.entries(query).filter(([, value]) => value !== undefined && value !== null && value !== "");
  return given.length === 0 ? "" : `?${new URLSearchParams(given)}`;
}

/** Codes of a 503 that leave an earlier try in doubt, and whose texts have nothing else for the user. */
const UNDECIDED = ["unknown-outcome", "unavailable", "overloaded"];

const pause = (ms) => new Promise((done) => setTimeout(done, ms));

async function ask(method, path, { body, table, as = "json", token: given } = {}) {
  const text = body === undefined || body === null ? table : JSON.stringify(body);
  const type = table === undefined ? "application/json" : table instanceof Blob ? "application/octet-stream" : "text/csv";
  const isInDoubt = method === "POST" && nameOf(path, text) in pending();
  // A setting that the user saves again is meant to apply again, so only a POST keeps its key.
  const key = method === "GET" ? null : method === "POST" ? pendingKey(path, text) : newKey();
  let isLate = false;
  const late = () => {
    waiting += isLate ? 0 : 1;
    isLate = true;
    tellNetwork(navigator.onLine ? "slow" : "offline");
  };
  const slow = setTimeout(late, SLOW_MS);
  try {
    const response = await persist({ method, path, text, type, key, given, late, isInDoubt });
    // Only success or a refusal says what became of earlier tries. These statuses come before the request is looked at.
    if (method === "POST" && response.status < 500 && ![401, 408, 429].includes(response.status)) settled(path, text);
    if (!response.ok) throw new Problem(response.status, await response.json().catch(() => ({})));
    if (as === "blob") return await response.blob();
    // Status 202 has a body only if it names an operation or a payment.
    const received = await response.text();
    const answer = received === "" ? null : JSON.parse(received);
    if (/^\/(events|seasons)\//.test(path)) hallZone = answer?.timeZone ?? hallZone;
    return answer;
  } finally {
    clearTimeout(slow);
    waiting -= isLate ? 1 : 0;
    if (isLate && waiting === 0) tellNetwork("good");
  }
}

/** Sends a request until the server answers it, with a limit on the number of tries. */
async function persist({ method, path, text, type, key, given, late, isInDoubt }) {
  let refused = null;
  for (let tried = 1; ; tried += 1) {
    let response, token;
    try {
      token = given ?? (session.user() ? await session.token(refused) : null);
      if (!token && session.user()) {
        if (await signIn()) continue;
        throw new Problem(401, { code: "not-signed-in", detail: t("You are signed out. Sign in to go on; what you typed is still here.") });
      }
      const headers = {};
      if (token) headers.authorization = `Bearer ${token}`;
      if (text !== undefined) headers["content-type"] = type;
      if (key) headers["idempotency-key"] = key;
      response = await fetch(BASE + path, { method, headers, body: text });
    } catch (error) {
      if (error instanceof Problem) throw error;
      isInDoubt = true;
      late();
      if (tried >= TRIES) {
        const detail = t("The server can't be reached. Check your connection and try again: what you typed is still here.");
        throw new Problem(0, { code: "offline", detail });
      }
      await pause(2 ** tried * 500);
      continue;
    }
    if (response.status === 503 && key) {
      const problem = await response.clone().json().catch(() => ({}));
      isInDoubt ||= problem.code === "unknown-outcome";
      if (isInDoubt && tried >= TRIES && UNDECIDED.includes(problem.code)) {
        const detail = t("We don't know yet whether this was done. Send it again unchanged: it is done only once.");
        throw new Problem(503, { code: "unknown-outcome", detail });
      }
    }
    if (response.status === 503 && tried < TRIES) {
      await pause(Math.min(Number(response.headers.get("retry-after") ?? 1), 10) * 1000);
      continue;
    }
    const isOver = response.status === 401 && token && !given && !path.startsWith("/auth/");
    if (!isOver || (refused && !(await signIn()))) return response;
    refused = token;
  }
}

// A request without an answer is sent again under its idempotency key, even after the page was reloaded.

const newKey = () => `web-${[...crypto.getRandomValues(new Uint8Array(12))].map((byte) => byte.toString(16).padStart(2, "0")).join("")}`;

const pending = () => JSON.parse(sessionStorage.getItem(PENDING) ?? "{}");

function nameOf(path, text = "") {
  let hash = 5381;
  for (let at = 0; at < text.length; at += 1) hash = (Math.imul(hash, 33) ^ text.charCodeAt(at)) >>> 0;
  return `${path} ${text.length} ${hash}`;
}

function pendingKey(path, text) {
  const all = pending();
  const name = nameOf(path, text);
  all[name] ??= newKey();
  sessionStorage.setItem(PENDING, JSON.stringify(all));
  return all[name];
}

function settled(path, text) {
  const all = pending();
  delete all[nameOf(path, text)];
  sessionStorage.setItem(PENDING, JSON.stringify(all));
}
