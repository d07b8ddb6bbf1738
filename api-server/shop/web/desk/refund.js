// Refunds of an order: of tickets or of an amount, and how the money goes back.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { count, decimals, money, sum, when } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { badge, dialog, doing, field, form, say, select } from "../shared/ui.js";
import { deductionNotice, isDisputed } from "./chargebacks.js";
import { placesOf, reload } from "./parts.js";
import { hasLinks, onlyThisDate } from "./purchase.js";
import { payersText, quoteRefund, refundParts } from "./quote.js";
import { isUsed } from "./ticket-states.js";
import { personName } from "./who.js";

const TENDERS = [["cash", t("In cash")], ["card", t("By card terminal")], ["invoice", t("By bank transfer")]];

/** Returns the tender of the sale, or "" if it was not paid at the desk. */
const saleTender = ({ paymentId, receipts = [] }) => (!paymentId && receipts.find(({ tender }) => TENDERS.some(([it]) => it === tender))?.tender) || "";

/** `isOwedByDesk` is true for a refund that no payment provider will pay. */
export function tenderField(booking, { isOwedByDesk = false } = {}) {
  const sold = saleTender(booking);
  const first = ["", sold || booking.oldOrderNumber || isOwedByDesk ? t("Later") : t("The way it was paid")];
  return field(t("How is it refunded?"), { as: select({ name: "tender" }, [first, ...TENDERS], sold === "invoice" ? "" : sold), hint: t("What you refund yourself counts in your shift.") });
}

/** Sends a request, with the tender if one was chosen. */
const postWithTender = ({ bookingId }, path, body, tender) => api.post(`/bookings/${bookingId}/${path}`, { ...body, tender: tender || undefined });

/** Records that the desk has paid a refund. */
export const settleRefund = (booking, refund, tender, reference) =>
  postWithTender(booking, `refunds/${refund.number}/settle`, { reference: reference || `desk ${booking.bookingReference}` }, tender);

export const newRefunds = (before, after) => (after.refunds ?? []).slice(before.refunds?.length ?? 0);

const totalOf = (refunds, currency) => sum(refunds.flatMap(({ amount, cashRounding = 0 }) => [amount, cashRounding]), currency);

/** Says how much these refunds are, rounded if they are handed over in cash, and how much of that is still owed. */
export function refundedText(refunds, currency) {
  const owed = totalOf(refunds.filter(({ status }) => status === "OWED"), currency);
  const refunded = t("{0} is refunded.", money(totalOf(refunds, currency), currency));
  return owed > 0 ? `${refunded} ${t("{0} of it is not paid yet.", money(owed, currency))}` : refunded;
}

/** Shows the sum of a refund until the clerk has read it, if the form named none or another. */
export const tellRefunded = (text) =>
  dialog(t("Refund recorded"), (close) => [el("p.strong", text), el("div.line.end", el("button.main", { type: "button", onclick: () => close() }, t("All right")))]);

/** `announced` is the sum that the form has shown, if any. The clerk must not miss that another was recorded. */
async function finish(booking, done, announced) {
  if (!done) return;

  const refunds = newRefunds(booking, done);
  const text = refundedText(refunds, done.currency);
  if (announced !== totalOf(refunds, done.currency)) await tellRefunded(text);
  else say(text);
  reload();
}

export const reasonField = (placeholder) => field(t("Reason"), { name: "reason", required: true, maxlength: 255, placeholder, hint: t("The buyer reads it, too.") });

/** Says how much goes back for some tickets, and who pays it. `parts` are those of `refundParts`. */
export const refundSummary = (tickets, parts, buyer, currency) => [
  el("p.strong", t("{0}: {1} back to {2}. The tickets stop working.", tickets, money(sum(Object.values(parts), currency), currency), personName(buyer, t("the buyer")))),
  el("p", payersText(parts, currency)),
];

/** Asks which tickets go back, with the sum, before anything happens. */
export async function refundTickets(booking, event, buyer) {
  const lines = placesOf(booking);
  const paidBack = el("div.stack.tight", { role: "status" });
  const usedNotice = el("p.notice.warn", t("Somebody has come in with one of these tickets. It is refunded all the same."));
  const used = new Set((booking.tickets ?? []).filter(isUsed).map(({ place }) => place));
  // The chargebacks of other dates lower a refund only once it is recorded.
  const isSumOpen = isDisputed(booking) && hasLinks(booking);
  /** The booking with the quote for the chosen tickets, once the server has answered. */
  let quoted;
  let announced;
  const done = await dialog(t("Refund tickets"), (close) => {
    const fields = form(
      {
        action: t("Refund"),
        kind: "danger",
        cancel: () => close(null),
        async send({ reason, block, tender }) {
          const places = chosen();
          if (places.length === 0) throw new api.Problem(0, { detail: t("Choose at least one ticket.") });
          // A repeat can't be quoted, since its places have gone.
          const now = quoted && (await quoteRefund(booking.bookingId, named()).catch(() => quoted));
          if (JSON.stringify(now?.quote) !== JSON.stringify(quoted?.quote)) {
            quoted = now;
            tell();
            throw new api.Problem(0, { detail: t("The sum has changed. Check it, and confirm again.") });
          }

          const body = { reason, block: block === "on", places: named(), ...(!usedNotice.hidden && { includeUsed: true }) };
          try {
            close(await postWithTender(booking, "refund", body, tender));
          } catch (problem) {
            // The visitor came in after the page was loaded.
            if (problem.code !== "ticket-redeemed") throw problem;
            used.add(problem.body.place);
            tell();
            throw new api.Problem(problem.status, { detail: t("Nothing was refunded yet. Press Refund again to go on.") });
          }
        },
      },
      el(
        "fieldset",
        el("legend", t("Which tickets?")),
        lines.map(({ words, price, places }) => el("label.check", el("input", { type: "checkbox", name: "line", value: places.join(" "), checked: true }), el("span.grow", words), el("span.number", money(price, booking.currency)))),
      ),
      reasonField(t("e.g. Can't attend")),
      booking.paidAmount !== undefined && tenderField(booking),
      el("label.check", el("input", { type: "checkbox", name: "block" }), t("Hold the seats back instead of selling them again")),
      usedNotice,
      isSumOpen ? deductionNotice() : isDisputed(booking) && el("p.notice.warn", t("What the buyer's bank has taken back is deducted.")),
      paidBack,
      booking.seasonId && el("p", t("The season cards of these seats stop working on this date.")),
    );
    const chosen = () => [...fields.querySelectorAll("[name=line]:checked")].flatMap((input) => input.value.split(" ").map(Number));
    const named = () => (chosen().length === lines.flatMap((line) => line.places).length ? undefined : chosen());
    const tell = (problem) => {
      const places = chosen();
      const tickets = count(places.length, "ticket");
      const parts = quoted && refundParts(quoted.quote, fields.elements.tender?.value, booking.currency);
      announced = parts && sum(Object.values(parts), booking.currency);
      usedNotice.hidden = !places.some((place) => used.has(place));

      if (places.length === 0) fill(paidBack);
      else if (isSumOpen) fill(paidBack, el("p.strong", t("{0}: the tickets stop working.", tickets)));
      else if (parts) fill(paidBack, refundSummary(tickets, parts, buyer, booking.currency));
      else fill(paidBack, problem ? el("p.notice.warn", problem.message, " ", t("Pay only the sum shown after you confirm.")) : el("p.waits", t("Loading")));
    };
    const ask = async () => {
      const places = chosen().join();
      quoted = undefined;
      tell();
      if (places === "" || isSumOpen) return;

      const [answer, problem] = await quoteRefund(booking.bookingId, named()).then((found) => [found], (problem) => [undefined, problem]);
      if (places !== chosen().join()) return;
      quoted = answer;
      tell(problem);
    };
    fields.addEventListener("change", ({ target }) => (target.name === "line" ? ask() : target.name === "tender" && tell()));
    ask();
    return [onlyThisDate(booking, event), fields];
  });
  await finish(quoted ?? booking, done, announced);
}

export async function refundAmount(booking, event) {
  const { currency, remainingAmount } = booking;
  const step = 10 ** -decimals(currency);
  let typed;
  const done = await dialog(t("Refund an amount"), (close) => [
    onlyThisDate(booking, event),
    el("p.soft", t("The tickets stay as they are. Later refunds are lower by this amount.")),
    form(
      {
        action: t("Refund"),
        kind: "danger",
        cancel: () => close(null),
        send({ amount, reason, tender }) {
          typed = Number(amount);
          return postWithTender(booking, "refund", { amount: typed, reason }, tender).then(close);
        },
      },
      field(t("Amount in {0}", currency), { type: "number", name: "amount", inputmode: "decimal", min: step, max: remainingAmount, step, required: true, hint: t("Up to {0}.", money(remainingAmount, currency)) }),
      reasonField(t("e.g. Restricted view")),
      tenderField(booking),
    ),
  ]);
  await finish(booking, done, typed);
}

/** Records that a refund was paid which is owed at the desk, or which the payment provider has refused for good. */
async function settle(booking, refund) {
  const done = await dialog(t("Refund {0}", money(refund.amount, booking.currency)), (close) => [
    refund.providerRefusal && el("p.notice.warn", t("The payment provider is asked once more. Hand over the money only after the refund is recorded.")),
    form(
      {
        action: t("Record the refund"),
        cancel: () => close(null),
        send: async ({ tender, reference }) => close(await settleRefund(booking, refund, tender, reference)),
      },
      field(t("How is it refunded?"), { as: select({ name: "tender" }, TENDERS, saleTender(booking)), hint: t("What you refund yourself counts in your shift.") }),
      field(t("Receipt number"), { name: "reference", optional: true, maxlength: 255 }),
    ),
  ]);
  if (done) reload();
}

/** Says why the payment provider has not paid a refund, and what happens next. Its reason is not translated. */
function refusalText({ status, providerRefusal: { reason, forGood } }) {
  if (status === "PAID") return t("The money did not reach the buyer ({0}). Pay it in another way, unless somebody has done so.", reason);
  return forGood ? t("The payment provider will not pay this refund ({0}). Pay it in another way.", reason) : t("The payment provider has refused this refund ({0}). It is asked again every hour.", reason);
}

/** The refunds of an order. A manager can pay those that are owed at the desk, or that the provider will not pay. */
export function refundList(booking, event, manages) {
  const isMoved = (refund) => refund.kind === "MOVE" && Boolean(refund.carried || refund.tender || refund.amount === 0);
  const state = (refund) => {
    if (isMoved(refund)) return badge(t("Moved"), "");
    const refusal = refund.providerRefusal;
    if (refund.status === "PAID") return refusal ? badge(t("Not received"), "warn") : badge(t("Paid"), "good");
    if (refusal && !refusal.forGood) return badge(t("Owed"), "warn");
    if (refund.paidBy !== "DESK" && !refusal) return badge(booking.owedRefunds ? t("Your shop pays it") : t("On its way"), "warn");
    return manages ? doing(t("Refund now"), () => settle(booking, refund)) : badge(t("Owed"), "warn");
  };
  const details = ({ decidedAt, tender, amount, cashRounding }) =>
    [when(decidedAt, event.timeZone), TENDERS.find(([it]) => it === tender)?.[1], cashRounding && t("rounded to {0}", money(sum([amount, cashRounding], booking.currency), booking.currency))].filter(Boolean).join(" · ");
  const line = (refund) => el("tr", el("td", refund.reason, el("div.small.soft", details(isMoved(refund) ? { decidedAt: refund.decidedAt } : refund)), refund.providerRefusal && el("div.small", refusalText(refund))), el("td", state(refund)), el("td.number", money(refund.amount, booking.currency)));
  return el("section.card.stack", el("h2", booking.movedTo ? t("Moves and refunds") : t("Refunds")), el("table.bill", el("tbody", booking.refunds.map(line))));
}
