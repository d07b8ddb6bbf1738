import base64
from unittest import TestCase

from rowlock import InvalidWebhook, verify_webhook

SECRET = "whsec_" + base64.b64encode(b"a secret that only tests use....").decode()
BODY = '{"type":"Tür"}'
HEADERS = {
    "Webhook-Id": "msg_1",
    "Webhook-Timestamp": "1800000000",
    # The second was computed with OpenSSL.
    "Webhook-Signature": "v1,b2xk v1,lJPoHu1NXbIV7SZA1IhtEj0ELxUgPl5PtIAB1LB4eRs=",
}


def verify(headers, body=BODY, age=0):
    return verify_webhook(SECRET, headers, body, 18e8 + age)


class Webhooks(TestCase):
    def test_signed_message_is_returned(self):
        self.assertEqual([verify(HEADERS), verify(HEADERS, BODY.encode(), 300)], [{"type": "Tür"}] * 2)

    def test_altered_or_old_message_is_refused(self):
        for arguments in [({},), (HEADERS, BODY + " "), (HEADERS, BODY, 301), (HEADERS, BODY, -301)]:
            self.assertRaises(InvalidWebhook, verify, *arguments)
        for name in HEADERS:
            for value in ("", "1800000001", "v1,é"):
                self.assertRaises(InvalidWebhook, verify, HEADERS | {name: value})

    def test_empty_secret_or_parsed_body_is_a_mistake(self):
        self.assertRaises(ValueError, verify_webhook, "whsec_", HEADERS, BODY)
        self.assertRaisesRegex(TypeError, "raw body", verify, HEADERS, {})
