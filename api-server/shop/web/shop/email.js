// Suggests the right domain for a mistyped email address. Without scripts the server does (`src/email_field.rs`).

import { el, fill } from "../shared/dom.js";
import { t } from "../shared/texts.js";

const input = document.querySelector("[data-domains]");
const domains = input.dataset.domains.split(" ");
const { checked } = input.form.elements;

/** Returns true if one character is missing, added or wrong, or two neighbours are swapped. */
function isOneTypoAway(typed, known) {
  while (typed && typed[0] === known[0]) [typed, known] = [typed.slice(1), known.slice(1)];
  while (typed && typed.at(-1) === known.at(-1)) [typed, known] = [typed.slice(0, -1), known.slice(0, -1)];
  return (typed.length <= 1 && known.length <= 1) || (typed.length === 2 && known === typed[1] + typed[0]);
}

/** Shows the suggestion for the address as it is now. Returns true if there is one that the buyer has not seen. */
function suggest() {
  const at = input.value.lastIndexOf("@") + 1;
  const domain = input.value.slice(at).toLowerCase();
  const near = at > 0 && !domains.includes(domain) && domains.find((known) => isOneTypoAway(domain, known));
  const meant = near && input.value.slice(0, at) + near;
  const take = () => {
    input.value = meant;
    input.dispatchEvent(new Event("input", { bubbles: true }));
    suggest();
    input.focus();
  };
  fill(document.getElementById("meant"), meant ? el("button", { type: "button", onclick: take }, t("Did you mean {0}?", meant)) : null);
  const isNew = Boolean(meant) && checked.value !== input.value;
  checked.value = input.value;
  return isNew;
}

let pause;
input.addEventListener("input", () => {
  clearTimeout(pause);
  pause = setTimeout(suggest, 600);
});
// This captures the event, so that it comes before the card form's handler.
document.addEventListener("submit", (event) => {
  if (event.target !== input.form || !suggest()) return;
  event.preventDefault();
  input.focus();
}, true);
suggest();
