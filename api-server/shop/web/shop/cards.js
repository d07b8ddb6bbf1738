// Card details are entered in a frame of the payment provider; this shop only gets a token for them.

import { language, t } from "../shared/texts.js";

const form = document.querySelector("[data-card-key]");
if (form) {
  const button = form.querySelector("button");
  const words = form.querySelector("[role=alert]");
  const say = (text) => {
    words.textContent = text;
    button.disabled = false;
  };
  if (!window.Stripe) {
    words.textContent = t("The card form can't be loaded: allow scripts of js.stripe.com, and open this page again.");
  } else if (form.dataset.secret) {
    // The customer's bank asks for confirmation in a frame of its own. Whatever the result, this shop's server asks for
    // it.
    const asked = Stripe(form.dataset.cardKey, { locale: language }).handleNextAction({ clientSecret: form.dataset.secret });
    asked.catch(() => {}).then(() => form.submit());
  } else {
    const { cardKey, amount, currency, capture } = form.dataset;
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
    card.on("ready", () => { button.disabled = false; });
    card.mount("#card");
    form.addEventListener("submit", async (event) => {
      event.preventDefault();
      button.disabled = true;
      words.textContent = "";
      try {
        const checked = await elements.submit();
        const made = checked.error ? checked : await stripe.createPaymentMethod({ elements });
        if (made.error) return say(made.error.message);
        form.elements.method.value = made.paymentMethod.id;
        form.submit();
      } catch {
        say(t("The card could not be checked. Try again."));
      }
    });
  }
}
