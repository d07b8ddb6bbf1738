import assert from "node:assert/strict";
import { test } from "node:test";
import { InvalidWebhook, verifyWebhook } from "rowlock";

const SECRET = "whsec_" + btoa("a secret that only tests use....");
const BODY = '{"type":"Tür"}';
const HEADERS = {
  "Webhook-Id": "msg_1",
  "Webhook-Timestamp": "1800000000",
  // The second was computed with OpenSSL.
  "Webhook-Signature": "v1,b2xk v1,lJPoHu1NXbIV7SZA1IhtEj0ELxUgPl5PtIAB1LB4eRs=",
};
const verify = (headers, body = BODY, age = 0) => verifyWebhook(SECRET, headers, body, new Date((18e8 + age) * 1000));

test("signed_message_is_returned", () => {
  assert.deepEqual(verify(HEADERS), { type: "Tür" });
  assert.deepEqual(verify(new Headers(HEADERS), Buffer.from(BODY), 300), { type: "Tür" });
});

test("altered_or_old_message_is_refused", () => {
  assert.throws(() => verify(HEADERS, BODY + " "), InvalidWebhook);
  for (const age of [301, -301]) assert.throws(() => verify(HEADERS, BODY, age), InvalidWebhook);
  for (const name in HEADERS) {
    for (const value of [undefined, "1800000001", "v1,é"]) {
      assert.throws(() => verify({ ...HEADERS, [name]: value }), InvalidWebhook);
    }
  }
});

test("empty_secret_or_parsed_body_is_a_mistake", () => {
  assert.throws(() => verifyWebhook("whsec_", HEADERS, BODY), TypeError);
  assert.throws(() => verify(HEADERS, JSON.parse(BODY)), /raw body/);
});
