// Asks for the address at which buyers reach an organisation, on the pages where its events are published.

import * as api from "../shared/api.js";
import { el } from "../shared/dom.js";
import { t } from "../shared/texts.js";
import { form, say } from "../shared/ui.js";
import { saveFields } from "./edits.js";
import { contactField } from "./legal.js";

/**
 * Returns the question, or null if the organisation has an address.
 * @param {string | undefined} id
 * @param {{email?: string, role?: string, organisations: {id: string, role: string}[]}} me
 */
export async function contactQuestion(id, me) {
  const organisation = id && (await api.get(`/organisations/${id}`));
  if (!organisation || organisation.email) return null;
  const mayChange = me.role === "admin" || me.organisations.some((it) => it.id === id && it.role === "owner");
  /** @param {{email: string}} values */
  const send = async ({ email }) => {
    await saveFields(api.patch, `/organisations/${id}`, organisation, { email: email.trim() });
    say(t("Buyers can reach you now."));
    card.remove();
  };
  /** @type {HTMLElement} */
  const card = el(
    "section.card.stack",
    el("h2", t("How can buyers reach {0}?", organisation.name)),
    el("p", t("Add an address before you publish. Without one, nobody can reply to a ticket email or ask about a refund.")),
    mayChange ? form({ action: t("Use this address"), send, draft: undefined, cancel: undefined }, contactField(me.email, true)) : el("p.soft", t("An owner can add it under Organisation.")),
  );
  return card;
}
