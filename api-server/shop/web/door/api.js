// Calls the API with a timeout, since visitors wait in a queue. Users who signed in at the desk are signed in here too;
// helpers may have a key instead.

import * as session from "../shared/session.js";
import { refusal, t } from "../shared/texts.js";

const BASE = "/api/v1";
const KEY = "rowlock.door.key";
const LINK = "rowlock.door.link";

/** An answer in which the server refuses the request. */
export class Refused extends Error {
  constructor(status, problem) {
    super(refusal(problem) || t("The server answered {0}.", status));
    this.status = status;
    this.code = problem.code;
    this.field = problem.field;
    this.problem = problem;
  }
}

/** No answer, or one that leaves the outcome unknown. */
export class Unanswered extends Error {}

const ended = () => new Refused(401, { code: "session-ended", detail: t("Sign in again.") });
const key = () => localStorage.getItem(KEY);

export const isSignedIn = () => Boolean(key() || session.user());

/** Returns a random request id. Its prefix keeps it from being taken for a card number. */
export const name = () =>
  `door-${Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, "0")).join("")}`;

async function send(method, url, { body, id, token, signal }) {
  const headers = {};
  if (token) headers.authorization = `Bearer ${token}`;
  if (id) headers["idempotency-key"] = id;
  if (body) headers["content-type"] = "application/json";
  const response = await fetch(url, { method, headers, signal, cache: "no-store", body: body && JSON.stringify(body) });
  const text = await response.text();
  // An answer that is not JSON comes from the local network, such as the sign-in page of a Wi-Fi.
  const answer = text ? JSON.parse(text) : {};
  if (response.ok) return answer;
  if (response.status >= 500 || response.status === 429 || !answer.code) throw new Unanswered(answer.detail);
  throw new Refused(response.status, answer);
}

/**
 * Calls the API, with `patience` as the timeout. `id` is the request's idempotency key: sent again under the same one,
 * the request is carried out once.
 */
export async function call(method, path, { body, id, patience = 20_000 } = {}) {
  const signal = AbortSignal.timeout(patience);
  const isLate = new Promise((_, refuse) => signal.addEventListener("abort", () => refuse(new Unanswered())));
  const url = path.startsWith("/.well-known/") ? path : BASE + path;
  const ask = async () => {
    let refused = null;
    for (;;) {
      const token = key() ?? (await session.token(refused));
      if (!token) throw ended();
      try {
        return await send(method, url, { body, id, token, signal });
      } catch (error) {
        if (error.status !== 401 || key() || refused) throw error;
        refused = token;
      }
    }
  };
  try {
    return await Promise.race([ask(), isLate]);
  } catch (error) {
    throw error instanceof Refused ? error : new Unanswered(error.message);
  }
}

export async function signIn(email, password) {
  const signal = AbortSignal.timeout(20_000);
  const asked = send("POST", `${BASE}/auth/login`, { body: { email, password }, id: name(), signal });
  const answer = await asked.catch((error) => {
    throw error instanceof Refused ? error : new Refused(0, { detail: t("The server can't be reached. Check your connection.") });
  });
  forgetKey();
  session.begin(answer);
}

/** Signs in with the values of a link that an organiser made for helpers, or with a key alone. */
export function useLink({ key, event, door, until }) {
  localStorage.setItem(KEY, key);
  localStorage.setItem(LINK, JSON.stringify({ event, door, until }));
}

/** Returns the values that `useLink` got; none if somebody signed in with an account. */
export const link = () => (key() ? { ...JSON.parse(localStorage.getItem(LINK)), key: key() } : {});

/** True if the link is past its end. The phone knows that even offline. */
export const hasLinkEnded = () => Date.parse(link().until) <= Date.now();

function forgetKey() {
  localStorage.removeItem(KEY);
  localStorage.removeItem(LINK);
}

export async function signOut() {
  if (!key()) await call("POST", "/auth/logout", { patience: 3_000 }).catch(() => null);
  forgetKey();
  session.end();
}
