"""The loop of a checkout (P6).

The server decides each step. It answers a request either with the outcome, or with a call for the provider, whose
result goes into the next request. Nothing is kept here between runs, so a run may stop anywhere and be repeated.
"""

from __future__ import annotations

import re
from typing import Literal

from .. import schema
from .._errors import Unfinished, log
from .._provider import AnyProvider, Payment, Refund
from .._requests import Json, segment
from .._results import checked_id, checked_payment, checked_status
from . import runtime
from .client import AsyncClient, unchanged

STEPS_MAX = 10_000
METHODS = ("create", "charge", "capture", "status", "cancel", "refund")

Goal = Literal["pay", "resume", "abandon", "recover", "refund"]


def can_describe(provider: AnyProvider) -> bool:
    # `hasattr` is also true for a mock or a remote proxy that was written without this method in mind.
    return "describe_payment" in dir(provider) and callable(getattr(provider, "describe_payment", None))


def require_usable(provider: AnyProvider) -> None:
    """Raises for a provider whose calls would all fail, which a buyer would see as a declined card."""
    if not re.fullmatch(r"[A-Za-z0-9._-]{1,64}", provider.name):
        raise ValueError("a provider's name must be 1 to 64 of A-Z a-z 0-9 . _ -")

    for name in (*METHODS, "describe_payment") if can_describe(provider) else METHODS:
        runtime.require_callable(getattr(provider, name, None))


async def call_method(provider: AnyProvider, name: str, argument: object) -> Json:
    return await runtime.call(getattr(provider, name), argument)


class Checkout:
    """One run towards a goal. Add the goal's own fields to `request`."""

    def __init__(self, client: AsyncClient, order_id: str, provider: AnyProvider, goal: Goal) -> None:
        self.client, self.order_id, self.provider = client, order_id, provider
        self.request: schema.CheckoutRequest = {"goal": goal, "provider": provider.name}
        if can_describe(provider):
            self.request["canDescribe"] = True

        self.has_begun = False
        """True once the server has accepted the first request."""
        self.provider_error: Exception | None = None

    async def run(self, is_in_doubt: bool = False) -> Json:
        """Returns the last `schema.CheckoutStep`, which has the outcome."""
        step = await self.send(self.request, is_in_doubt)
        self.has_begun = True

        for _ in range(STEPS_MAX):
            if not (call := step.get("call")):
                return step
            if wait_ms := call.get("waitMs"):
                await self.client._clock.sleep(wait_ms / 1000)

            request = self.request.copy()
            request["state"] = step["state"]
            request["result"] = await self.result_of(call)
            # Earlier steps have taken effect, so an outage must not be reported as `NotDone`.
            step = await self.send(request, is_in_doubt=True)

        raise Unfinished(f"the checkout of {self.order_id} has not ended after {STEPS_MAX} steps")

    async def send(self, body: schema.CheckoutRequest, is_in_doubt: bool) -> Json:
        request = self.client._build("POST", f"/bookings/{segment(self.order_id)}/checkout", body)
        return await self.client._call(request, unchanged, is_in_doubt)

    async def result_of(self, call: Json) -> schema.ProviderResult:
        """Returns an empty result if the call has failed. The server then decides whether to repeat it."""
        try:
            return await self.call_provider(call)
        except Exception as error:
            log.exception("%s: the provider's %s(%s) failed", self.order_id, call["name"], call.get("intent") or "")
            self.provider_error = error
            return {}

    async def call_provider(self, call: Json) -> schema.ProviderResult:
        match name := call["name"]:
            case "create":
                it = call["payment"]
                payment = Payment(it["key"], it["bookingId"], it["amountMinor"], it["currency"])
                return {"id": checked_id(await call_method(self.provider, name, payment))}
            case "refund":
                it = call["refund"]
                refund = Refund(
                    it["key"], it["bookingId"], it["number"], it["intent"], it["amountMinor"], it["currency"]
                )
                return {"id": checked_id(await call_method(self.provider, name, refund))}
            case "charge" | "capture" | "status" | "cancel":
                return {"status": checked_status(await call_method(self.provider, name, call["intent"]))}
            case "describe":
                details = await call_method(self.provider, "describe_payment", call["intent"])
                return {"unknownPayment": True} if details is None else {"payment": checked_payment(details)}
        raise ValueError(f"the server asked for the unknown call {name!r}; upgrade this library")
