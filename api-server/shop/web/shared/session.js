// The signed-in user. Tokens are the API's own; all tabs share them.

const KEY = "rowlock.session";
/** A token that expires within this time is renewed before it is used. */
const MARGIN_MS = 60_000;

const read = () => JSON.parse(localStorage.getItem(KEY) ?? "null");

let session = read();
const watchers = [];

addEventListener("storage", (event) => {
  if (event.key === KEY || event.key === null) take(read());
});

function take(next) {
  session = next;
  watchers.forEach((watch) => watch());
}

function keep(next) {
  if (next) localStorage.setItem(KEY, JSON.stringify(next));
  else localStorage.removeItem(KEY);
  take(next);
}

export const user = () => session?.user ?? null;

/** Calls `watch` whenever somebody signs in or out, here or in another tab. */
export const onChange = (watch) => watchers.push(watch);

/** Stores the tokens from the answer to a sign-in. */
export const begin = ({ accessToken, refreshToken, expiresIn, user }) =>
  keep({ access: accessToken, refresh: refreshToken, until: Date.now() + expiresIn * 1000, user });

/** Starts a session with a token that was made manually, as by `rowctl token`: it can't be renewed. */
export function beginWith(token, user) {
  const claims = JSON.parse(atob(token.split(".")[1].replaceAll("-", "+").replaceAll("_", "/")));
  keep({ access: token, refresh: null, until: claims.exp * 1000, user });
}

export const end = () => keep(null);

export const learn = (user) => session && keep({ ...session, user: { ...session.user, ...user } });

const good = () => session !== null && session.until - MARGIN_MS > Date.now();

/**
 * Returns a valid token; null if the session is over. `used` is a token that the server has refused. Each refresh token
 * works once, so only one tab at a time renews it.
 */
export async function token(used = null) {
  const fits = () => good() && session.access !== used;
  if (fits()) return session.access;
  if (!session?.refresh) return session && session.access !== used && session.until > Date.now() ? session.access : null;
  const renew = async () => {
    take(read());
    if (!session || fits()) return session?.access ?? null;
    const { refresh } = session;
    const response = await fetch("/api/v1/auth/refresh", {
      method: "POST",
      // With the same idempotency key, a repeat gets the same answer if this one is lost.
      headers: { "content-type": "application/json", "idempotency-key": `refresh-${refresh.slice(-24)}` },
      body: JSON.stringify({ refreshToken: refresh }),
    });
    if (response.status === 401) return null;
    if (!response.ok) throw new TypeError("the session can't be renewed now");
    begin(await response.json());
    return session.access;
  };
  return navigator.locks ? navigator.locks.request(KEY, renew) : renew();
}
