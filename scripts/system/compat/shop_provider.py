"""Plays an own shop and its payment provider in `POST /bookings/{bookingId}/checkout`."""

import time
from dataclasses import dataclass, field

from harness.api import Api
from harness.errors import Failure
from harness.values import Json, JsonObject

CALLS_MAX = 20


@dataclass
class ShopPayment:
    """One payment for the booking at `path`."""

    api: Api
    shop: str
    path: str
    # The payment as the call `describe` returns it. A record stores this, so that a check can continue.
    stored: JsonObject = field(default_factory=dict)
    # What becomes of the next charge, and of the next refund.
    charge_status: str = "charged"
    refund_status: str = "paid"

    def request(self, goal: str, **more: Json) -> JsonObject:
        return {"goal": goal, "provider": "bank", "canDescribe": True} | more

    def run(self, goal: str, **more: Json) -> Json:
        """Makes the calls that the server names, and returns its last answer."""
        request = self.request(goal, **more)
        return self.finish(request, self.api.post(self.path + "/checkout", self.shop, request))

    def resume(self) -> Json:
        return self.run("resume", intent=self.stored["id"])

    def finish(self, request: JsonObject, step: JsonObject) -> Json:
        for _ in range(CALLS_MAX):
            if not step.get("call"):
                return step
            time.sleep(step["call"]["waitMs"] / 1000)
            result = {"state": step["state"], "result": self.answer(step["call"])}
            step = self.api.post(self.path + "/checkout", self.shop, request | result)
        raise Failure(f"the goal {request['goal']} of {self.path} needs more than {CALLS_MAX} calls")

    def answer(self, call: JsonObject) -> JsonObject:
        match call["name"]:
            case "create":
                self.stored |= {name: call["payment"][name] for name in ["key", "amountMinor", "currency"]}
                self.stored |= {"id": f"pay-{self.stored['key']}", "status": {"kind": "created"}}
                self.stored["refunds"] = []
                return {"id": self.stored["id"]}
            case "describe":
                return {"payment": self.stored}
            case "refund":
                return {"id": self.refund(call["refund"])["id"]}
            case "charge":
                self.stored["status"] = {"kind": self.charge_status}
        return {"status": self.stored["status"]}

    def refund(self, planned: JsonObject) -> Json:
        """A provider pays once for each key."""
        refunds = self.stored["refunds"]
        if all(refund["key"] != planned["key"] for refund in refunds):
            new = {"id": f"refund-{len(refunds)}", "status": self.refund_status}
            refunds.append(new | {name: planned[name] for name in ["key", "amountMinor"]})
        return next(refund for refund in refunds if refund["key"] == planned["key"])
