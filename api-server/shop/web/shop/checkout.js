// Changes the order without leaving the checkout, so that the address and the card that were typed stay.

import { el } from "../shared/dom.js";
import { major, money } from "../shared/format.js";
import { t } from "../shared/texts.js";

const pay = document.getElementById("pay");
const parts = (page) => [...page.querySelectorAll("[data-changes]")];
const outline = (page) => [...parts(page), ...page.querySelectorAll("#card")].map(({ id }) => id).join();
const controls = () => [...document.querySelectorAll("#order :is(select, summary, button)")];

/** Changes that were sent or wait for their turn. */
let pending = 0;
let last = Promise.resolve();

/** Returns these fields of the payment's form, with those that every form needs. */
const payFields = (...names) => [...new FormData(pay)].filter(([name]) => [...names, "form_token", "shown", "shown_to"].includes(name));

/** Gives `page` the code that was typed and the seats that were ticked, or the buyer would pay without them. */
function keepChoices(page, sent) {
  const [typed, field] = [document, page].map((it) => it.querySelector("[name=code]"));
  const wasRefused = typed?.value.trim() === document.querySelector("[name=refused]")?.value;
  if (typed?.value && !wasRefused && field && !sent.has("code")) {
    field.value = typed.value;
    field.closest("details").open = true;
  }

  const [old, fresh] = [document, page].map((it) => it.getElementById("fewer"));
  // Ticks name seats by their position, so they count only while the seats are the same.
  if (!fresh || old?.querySelector("fieldset").textContent !== fresh.querySelector("fieldset").textContent) return;
  fresh.open = old.open;
  for (const { value } of old.querySelectorAll(":checked")) fresh.querySelector(`[name=drop][value="${value}"]`).checked = true;
}

/** Replaces the parts that depend on the order by those of `page`, which is the answer to the fields `sent`. */
function show(page, sent) {
  keepChoices(page, sent);
  const focused = controls().indexOf(document.activeElement);
  const method = pay.querySelector("[name=method]:checked")?.value;
  if (document.querySelector("#change-tickets[open]")) page.getElementById("change-tickets")?.setAttribute("open", "");
  document.getElementById("message")?.remove();
  // A parsed document has no scripts, so the contents of this element would become real.
  for (const fallback of page.querySelectorAll("noscript")) fallback.remove();
  for (const part of parts(page)) document.getElementById(part.id).replaceWith(part);
  for (const radio of pay.querySelectorAll("[type=radio]")) if (radio.value === method) radio.checked = true;
  showFewer();
  document.dispatchEvent(new Event("checkout-changed"));
  (document.querySelector("#order #message") ?? controls()[focused])?.focus();
  total.textContent = [...document.querySelectorAll("#order .total")].at(-1).innerText;
}

function send(action, fields) {
  const body = new URLSearchParams(fields);
  pending += 1;
  pay.setAttribute("aria-busy", "true");
  last = last.then(async () => {
    const answer = await fetch(action, { method: "POST", headers: { accept: "text/html" }, body });
    const page = new DOMParser().parseFromString(await answer.text(), "text/html");
    // The order has become free or has ended, or the answer is an error page.
    if (outline(page) !== outline(document)) location.replace(document.getElementById("countdown").dataset.then);
    else if (pending === 1) show(page, body);
  }).catch(() => {
    document.getElementById("message")?.remove();
    const words = t("That change did not reach us. Check your connection, and try again.");
    document.querySelector("#order .bill").before(el("p.notice.danger", { id: "message", role: "alert" }, words));
  }).finally(() => {
    pending -= 1;
    if (pending === 0) pay.removeAttribute("aria-busy");
  });
}

// A slow device may focus the message before the rest of the page is there, which leaves the button out of sight.
pay.querySelector("#message")?.scrollIntoView({ block: "center" });

/** Tells screen readers the new total. */
const total = el("p.unseen", { role: "status" });
pay.append(total);

const sendTypes = () => send(document.getElementById("order").dataset.types, payFields("type"));

document.addEventListener("change", ({ target }) => target.name === "type" && sendTypes());
// The buyer may have chosen before this script arrived.
if ([...document.querySelectorAll("#order option:checked")].some((option) => !option.defaultSelected)) sendTypes();

// The link of another date leads here to change that date's tickets.
if (location.hash === "#change-tickets") document.getElementById("change-tickets")?.setAttribute("open", "");

/** Shows what a renewal would cost without the ticked seats, and makes giving them up the next step. */
function showFewer() {
  const fewer = document.getElementById("fewer");
  if (!fewer) return;
  const boxes = [...fewer.querySelectorAll("[name=drop]")];
  const kept = boxes.filter(({ checked }) => !checked);
  const isFewer = kept.length > 0 && kept.length < boxes.length;
  const { currency, plusTax } = fewer.dataset;
  const sum = money(major(kept.reduce((units, { dataset }) => units + Number(dataset.price), 0), currency), currency);
  const words = plusTax === undefined ? t("New total: {0}", sum) : t("New total: {0}, plus tax", sum);
  fewer.querySelector("[role=status]").textContent = isFewer ? words : "";
  fewer.querySelector("button").classList.toggle("main", kept.length < boxes.length);
}

document.addEventListener("change", ({ target }) => target.name === "drop" && showFewer());
showFewer();

// Enter would press the form's first button, which is one of the order's: it applies a code, or gives up seats.
pay.addEventListener("keydown", (event) => {
  if (event.key !== "Enter" || event.isComposing || !event.target.matches("input")) return;
  event.preventDefault();
  pay.querySelector(".pay-bar [type=submit]")?.click();
});

// This captures the event, so that it comes before the card form's handler.
document.addEventListener("submit", (event) => {
  const { target: form, submitter } = event;
  if (submitter?.hasAttribute("data-quiet")) {
    event.preventDefault();
    send(submitter.getAttribute("formaction"), payFields("code"));
  } else if (form.hasAttribute("data-quiet")) {
    event.preventDefault();
    send(form.getAttribute("action"), new FormData(form));
  } else if (form === pay && pending > 0) {
    // The button is about to show another total.
    event.preventDefault();
  }
}, true);

document.addEventListener("submit", (event) => {
  if (event.target !== pay || event.defaultPrevented || event.submitter?.hasAttribute("formaction")) return;
  event.submitter?.setAttribute("aria-busy", "true");
  remember(null);
});
addEventListener("pageshow", () => pay.querySelector("button[aria-busy]")?.removeAttribute("aria-busy"));

// Until the buyer pays, this tab keeps their details: for a change of seats, or a new reservation.
const KEPT = "rowlock-buyer";
const details = [...pay.querySelectorAll("[name=email], [name=name]")];

function remember(values) {
  try {
    if (values) sessionStorage.setItem(KEPT, JSON.stringify(values));
    else sessionStorage.removeItem(KEPT);
  } catch {
    // The browser allows no storage, so they are typed again.
  }
}

pay.addEventListener("input", () => remember(details.map(({ value }) => value)));
try {
  const kept = JSON.parse(sessionStorage.getItem(KEPT)) ?? [];
  details.forEach((input, at) => (input.value ||= kept[at] ?? ""));
} catch {
  // As above.
}
