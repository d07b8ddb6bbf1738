// Card details are entered in a frame of the payment provider; this shop only gets a token for them.

import { language, t } from "../shared/texts.js";

const { cardKey, secret } = document.querySelector("[data-card-key]").dataset;
const words = document.getElementById("card-error");
const form = words.closest("form");

if (!window.Stripe) {
  words.textContent = t("The card form can't be loaded: allow scripts of js.stripe.com, and open this page again.");
} else if (secret) {
  // The customer's bank asks for confirmation in a frame of its own. Whatever the result, this shop's server asks for
  // it.
  const asked = Stripe(cardKey, { locale: language }).handleNextAction({ clientSecret: secret });
  asked.catch(() => {}).then(() => form.submit());
} else {
  // The checkout replaces the button when the total changes.
  const button = () => form.querySelector("button[data-amount]");
  const { amount, currency, capture } = button().dataset;
  const stripe = Stripe(cardKey, { locale: language });
  const elements = stripe.elements({
    mode: "payment",
    amount: Number(amount),
    currency,
    captureMethod: capture,
    paymentMethodTypes: ["card"],
    paymentMethodCreation: "manual",
  });
  const card = elements.create("payment");
  let isReady = false;
  card.on("ready", () => {
    isReady = true;
    button().disabled = false;
  });
  card.mount("#card");
  document.addEventListener("checkout-changed", () => {
    elements.update({ amount: Number(button().dataset.amount) });
    button().disabled = !isReady;
  });
  const say = (text) => {
    words.textContent = text;
    button().disabled = false;
  };
  form.addEventListener("submit", async (event) => {
    if (event.defaultPrevented || event.submitter !== button()) return;
    event.preventDefault();
    button().disabled = true;
    words.textContent = "";
    try {
      const checked = await elements.submit();
      const made = checked.error ? checked : await stripe.createPaymentMethod({ elements });
      if (made.error) return say(made.error.message);
      form.append(Object.assign(document.createElement("input"), { type: "hidden", name: "method", value: made.paymentMethod.id }));
      form.submit();
    } catch {
      say(t("The card could not be checked. Try again."));
    }
  });
}
