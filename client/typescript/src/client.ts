// Requests, retries, pages and server-sent events. All tries of a change have the same idempotency key.
//
//   result of a try                                  may have run   next
//   success, or a refusal                            known          ends the call, and any doubt
//   no connection, 429, "unavailable" and the like   no             retry
//   timeout, broken answer, any other 5xx            yes            retry
//   bad certificate or host, a proxy's 3xx or 4xx    no             ends the call, but no doubt
//   the API key is refused                           no             ends the call, but no doubt

import { createHash, randomUUID } from "node:crypto";
import { ConnectError, InDoubt, NotDone, Refused } from "./errors.js";
import type { ProblemDocument } from "./schema.js";
import type { SeatFeed } from "./seats.js";

const TIMEOUT_MS = 30_000;
const TRY_MS_MIN = 1_000;
const TRY_MS_MAX = 300_000;
const PAUSE_MS_MIN = 100;
const PAUSE_MS_MAX = 2_000;
// The server sends a keep-alive every 15 seconds.
const SILENCE_MS_MAX = 45_000;
const DOUBTS_MAX = 1_000;
const NOT_DONE = ["unavailable", "overloaded", "disk-low"];
const NOT_CONNECTED = /^(ECONNREFUSED|EAI_AGAIN|UND_ERR_CONNECT_TIMEOUT)$/;
const MISCONFIGURED = /CERT|^UNABLE_TO_|^ENOTFOUND$|^bad port$|^ERR_SSL_.*(VERSION|PACKET_LENGTH|HANDSHAKE)/;

/** An idempotency key. Requests under one key take effect once, also after a crash of the shop. */
export class Key {
  private constructor(readonly value: string) {}

  /** Makes a key from any text that names the request, such as your order number. */
  static of(text: string): Key {
    if (typeof text !== "string") throw new TypeError('the text of a key must be a string, such as "order-88"');
    if (!text) throw new TypeError("the text of a key must not be empty");
    return new Key(createHash("sha256").update(text).digest("hex"));
  }
}

/** The time that retries use, in milliseconds. Tests can replace it. */
export interface Clock {
  now(): number;
  sleep(ms: number): Promise<void>;
}

export interface Options {
  /** How long a request is retried. The default is 30 seconds. */
  timeoutMs?: number;
  /**
   * How many milliseconds to wait for each call of a provider. After that, the call's result counts as unknown.
   * By default `recover`, `resume` and `abandon` wait 30 seconds, and `pay` and refunds wait without a limit.
   */
  providerTimeout?: number;
  /** Replaces the global `fetch`, for a proxy, logging or tests. It must not retry. */
  fetch?: typeof fetch;
  /** Receives the errors that are not thrown, such as those of a provider. The default is `console.warn`. */
  log?: (message: string, error?: unknown) => void;
  clock?: Clock;
}

export interface RequestOptions {
  body?: unknown;
  query?: Record<string, string | number | boolean | null | undefined>;
  /** Without it, a change gets a random key, which covers only this call's retries. */
  key?: Key;
}

type Method = "GET" | "POST" | "PUT" | "PATCH" | "DELETE";
type Call = RequestOptions & { method: Method; path: string; isInDoubt?: boolean };

/** The failure of one try. */
class Failure {
  mayHaveRun = true;
  isPermanent = false;
  retryAfterMs = 0;
  cause?: unknown;

  constructor(readonly message: string) {}

  static ofError(cause: unknown): Failure {
    if (cause instanceof Failure) return cause;
    const inner = ((cause as Error).cause ?? cause) as NodeJS.ErrnoException;
    const code = String(inner.code ?? inner.message);
    const isPermanent = MISCONFIGURED.test(code);
    const mayHaveRun = !isPermanent && !NOT_CONNECTED.test(code) && inner.syscall !== "connect";
    return Object.assign(new Failure(inner.message || code), { mayHaveRun, isPermanent, cause });
  }

  static async ofResponse(response: Response): Promise<Failure> {
    const { status, headers } = response;
    const type = headers.get("content-type") ?? "no content type";
    const text = await response.text();
    const problem: ProblemDocument | undefined = type.includes("problem+json") ? JSON.parse(text) : undefined;
    const refusal = problem?.code ? new Refused(problem) : undefined;
    const failure = new Failure(refusal?.message ?? `the answer (${status}, ${type}) is not from Rowlock's API`);
    failure.isPermanent = status < 500 && ![408, 429, 499].includes(status);
    failure.mayHaveRun = failure.isPermanent ? response.ok : status !== 429 && !NOT_DONE.includes(refusal?.code ?? "");
    if (failure.isPermanent) failure.cause = refusal;
    const after = headers.get("retry-after") ?? "0";
    failure.retryAfterMs = (/^\d+$/.test(after) ? Number(after) * 1000 : Date.parse(after) - Date.now()) || 0;
    return failure;
  }

  pauseMs(tries: number): number {
    const backoff = Math.min(PAUSE_MS_MIN * 2 ** tries, PAUSE_MS_MAX);
    return Math.max(this.retryAfterMs, backoff / 2) + (Math.random() * backoff) / 2;
  }
}

/** Encodes an id or a reference for a path. */
export function segment(text: string): string {
  if (!text || text === "." || text === "..") throw new TypeError(`"${text}" is not an id or a reference`);
  return encodeURIComponent(text);
}

/** Calls any JSON route of the HTTP API. Paths are relative to `/api/v1`. */
export class Client {
  readonly #url: string;
  readonly #apiKey: string;
  readonly #options: Required<Omit<Options, "providerTimeout">>;
  readonly #providerTimeout?: number;
  // Keys of the latest calls that ended in doubt, so that a repeat during the outage does not report `NotDone`.
  #doubts: string[] = [];
  #seatFeeds = new Map<string, SeatFeed>();

  /** @internal */
  constructor(url: string, apiKey: string, { timeoutMs = TIMEOUT_MS, providerTimeout, ...options }: Options) {
    if (!/^https?:\/\/[^/?#@]+[^?#@]*$/.test(url) || !URL.canParse(url)) {
      throw new TypeError("the URL must look like https://tickets.example");
    }
    if (!/^[!-~]+$/.test(apiKey ?? "")) throw new TypeError("the API key is empty, or has a space or a line break");
    if (!(timeoutMs >= 0)) throw new TypeError("the timeout must be a number, and not negative");
    if (providerTimeout !== undefined && !(providerTimeout > 0)) {
      throw new TypeError("providerTimeout must be a positive number of milliseconds");
    }

    const sleep = (ms: number) => new Promise<void>((resolve) => setTimeout(resolve, ms));
    const clock = options.clock ?? { now: () => performance.now(), sleep };
    this.#url = url.replace(/(\/api\/v1)?\/*$/, "/api/v1");
    this.#apiKey = apiKey;
    this.#options = { timeoutMs, fetch: options.fetch ?? fetch, log: options.log ?? console.warn, clock };
    this.#providerTimeout = providerTimeout;
  }

  /** @internal */
  withTimeout(timeoutMs: number): Client {
    const options = { ...this.#options, timeoutMs, providerTimeout: this.#providerTimeout };
    const client = new Client(this.#url, this.#apiKey, options);
    client.#doubts = this.#doubts;
    client.#seatFeeds = this.#seatFeeds;
    return client;
  }

  /** @internal */
  get providerTimeout(): number | undefined {
    return this.#providerTimeout;
  }

  /** @internal The running feeds, by event. */
  get seatFeeds(): Map<string, SeatFeed> {
    return this.#seatFeeds;
  }

  /** @internal */
  sleep(ms: number): Promise<void> {
    return this.#options.clock.sleep(ms);
  }

  /** @internal */
  isInDoubt(key: Key): boolean {
    return this.#doubts.includes(key.value);
  }

  /** @internal */
  log(message: string, error?: unknown): void {
    this.#options.log(`rowlock: ${message}`, error);
  }

  /**
   * Sends a request until it succeeds, is refused or times out, and returns the answer's JSON.
   * @throws Refused, NotDone or ConnectError; for a change also InDoubt.
   */
  request<T = unknown>(method: Method, path: string, options: RequestOptions = {}): Promise<T> {
    return this.call({ method, path, ...options }, (answer: T) => answer);
  }

  /** Yields the items in `field` of all pages of a list, and reads each page when it is needed. */
  async *pages<T = unknown>(path: string, field: string, query: RequestOptions["query"] = {}): AsyncGenerator<T> {
    do {
      const page: Record<string, T[]> & { nextCursor?: string } = await this.request("GET", path, { query });
      if (!page[field]) throw new TypeError(`${path} has no list "${field}"`);
      yield* page[field];
      // `page` and `after` only say where to begin, and the server refuses them beside a cursor.
      query = { ...query, page: undefined, after: undefined, cursor: page.nextCursor };
    } while (query.cursor);
  }

  /** @internal Passes the answer to `finish`, also if it only comes when a doubt is resolved. */
  async call<A, T>(call: Call, finish: (answer: A) => T | Promise<T>): Promise<T> {
    const { method, key = Key.of(randomUUID()) } = call;
    if (!(key instanceof Key)) throw new TypeError("make the key with Key.of(text)");
    const [route, ...inPath] = call.path.split("?");
    const given = { ...Object.fromEntries(new URLSearchParams(inPath.join("?"))), ...call.query };
    const query = Object.entries(given).filter(([, value]) => value != null);
    const search = query.map(([name, value]) => `${name}=${encodeURIComponent(String(value))}`).join("&");
    const path = search ? `${route}?${search}` : call.path;
    const body = JSON.stringify(call.body);
    if (!path.startsWith("/")) throw new TypeError("the path must begin with a slash");
    if (body && method === "GET") throw new TypeError("a GET has no body; use query");
    const headers: Record<string, string> = method === "GET" ? {} : { "idempotency-key": key.value };
    if (body) headers["content-type"] = "application/json";
    const { clock } = this.#options;

    const run = async (timeoutMs: number, isInDoubt: boolean): Promise<T> => {
      const deadline = clock.now() + timeoutMs;
      for (let tries = 0; ; tries++) {
        // A connection that hangs leaves time for another try.
        const tryMs = Math.max(Math.min(deadline - clock.now(), timeoutMs / 2, TRY_MS_MAX), TRY_MS_MIN);
        const signal = AbortSignal.timeout(Math.ceil(tryMs));
        const result = await this.#open(path, "application/json", headers, { method, body, signal })
          .then((response) => (response.status === 204 ? undefined : response.json()))
          .catch(Failure.ofError);
        if (!(result instanceof Failure)) return finish(result as A);

        const { cause } = result;
        isInDoubt ||= method !== "GET" && (result.mayHaveRun || this.isInDoubt(key));
        if (cause instanceof Refused) {
          // The server checks the API key first, so such a refusal says nothing about earlier tries.
          const isDenied = cause.problem.status === 401 || cause.code === "not-allowed";
          if (!(isDenied && isInDoubt)) throw cause;
        }
        const pauseMs = result.pauseMs(tries);
        if (result.isPermanent || clock.now() + pauseMs > deadline) {
          const message = `${method} ${this.#url}${call.path}: ${result.message}`;
          if (!isInDoubt) throw new (result.isPermanent ? ConnectError : NotDone)(message, { cause });
          if (!this.isInDoubt(key) && this.#doubts.push(key.value) > DOUBTS_MAX) this.#doubts.shift();
          throw new InDoubt(message, { resolve: (ms) => run(ms ?? timeoutMs, true) }, { cause });
        }
        await clock.sleep(pauseMs);
      }
    };
    return run(this.#options.timeoutMs, call.isInDoubt ?? false);
  }

  /** @internal Yields the data of server-sent events, and after a break resumes behind the last whole one. */
  async *stream<T>(path: string, stop?: AbortSignal): AsyncGenerator<T> {
    const headers: Record<string, string> = {};
    for (let tries = 0; !stop?.aborted; tries++) {
      const connection = new AbortController();
      const close = () => connection.abort();
      let silence = setTimeout(close, SILENCE_MS_MAX);
      stop?.addEventListener("abort", close);
      let failure = new Failure("the stream has ended");
      try {
        const response = await this.#open(path, "text/event-stream", headers, { signal: connection.signal });
        const decoder = new TextDecoder();
        let rest = "";
        for await (const chunk of response.body ?? []) {
          clearTimeout(silence);
          const events = (rest + decoder.decode(chunk, { stream: true })).split(/\r?\n\r?\n/);
          rest = events.pop() ?? "";
          for (const event of events) {
            const data = event.match(/(?<=^data:).*/gm);
            if (!data) continue;
            yield JSON.parse(data.join("\n"));
            headers["last-event-id"] = /^id: ?(.*)/m.exec(event)?.[1] ?? "";
            tries = 0;
          }
          silence = setTimeout(close, SILENCE_MS_MAX);
        }
      } catch (error) {
        failure = Failure.ofError(error);
      } finally {
        clearTimeout(silence);
        stop?.removeEventListener("abort", close);
        close();
      }
      const { cause, message } = failure;
      if (cause instanceof Refused) throw cause;
      if (failure.isPermanent) throw new ConnectError(`GET ${this.#url}${path}: ${message}`, { cause });
      if (!stop?.aborted) await this.#options.clock.sleep(failure.pauseMs(tries));
    }
  }

  async #open(path: string, accept: string, extra: Record<string, string>, init: RequestInit): Promise<Response> {
    const { fetch } = this.#options;
    const headers = { ...extra, accept, authorization: `Bearer ${this.#apiKey}` };
    // Following a redirect would turn a POST into a GET.
    const response = await fetch(this.#url + path, { ...init, headers, redirect: "manual" });
    const isExpected = response.status === 204 || response.headers.get("content-type")?.startsWith(accept);
    if (response.ok && isExpected) return response;
    throw await Failure.ofResponse(response);
  }
}
