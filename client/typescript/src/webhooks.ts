import { createHmac, timingSafeEqual } from "node:crypto";
import { InvalidWebhook } from "./errors.js";
import type { WebhookMessage } from "./schema.js";

const AGE_SECONDS_MAX = 300;

/**
 * Checks the signature and age of a webhook request, and returns its message. A message can come twice, with the same
 * header `webhook-id`.
 * @param secret The endpoint's secret, which begins with `whsec_`.
 * @param body The body as it arrived, before any JSON parser.
 * @throws InvalidWebhook
 */
export function verifyWebhook(
  secret: string,
  headers: Headers | Record<string, string | string[] | undefined>,
  body: string | Uint8Array,
  now = new Date(),
): WebhookMessage {
  if (!/^whsec_[A-Za-z0-9+/]{16,}=*$/.test(secret)) throw new TypeError("the secret must be whsec_ and Base64");
  if (typeof body !== "string" && !ArrayBuffer.isView(body)) throw new TypeError("pass the raw body, not its JSON");
  const entries = Symbol.iterator in headers ? [...headers] : Object.entries(headers);
  const header = (name: string) => {
    const value = entries.find(([key]) => key.toLowerCase() === name)?.[1];
    if (!value) throw new InvalidWebhook(`the header ${name} is missing`);
    return [value].flat().join(" ");
  };
  const timestamp = header("webhook-timestamp");
  const hmac = createHmac("sha256", Buffer.from(secret.slice("whsec_".length), "base64"));
  const right = Buffer.from(`v1,${hmac.update(`${header("webhook-id")}.${timestamp}.`).update(body).digest("base64")}`);
  // After a rotation, a message has a signature for each secret.
  const signatures = header("webhook-signature").split(" ").map((text) => Buffer.from(text));
  if (!signatures.some((given) => given.length === right.length && timingSafeEqual(given, right))) {
    throw new InvalidWebhook("no signature matches; check the secret, and that the body is unchanged");
  }
  if (!(Math.abs(now.getTime() / 1000 - Number(timestamp)) <= AGE_SECONDS_MAX)) {
    throw new InvalidWebhook(`the timestamp is more than ${AGE_SECONDS_MAX} seconds from this machine's time`);
  }
  return JSON.parse(typeof body === "string" ? body : new TextDecoder().decode(body));
}
