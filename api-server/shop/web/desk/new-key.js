// The dialog in which an owner creates an API key.

import * as api from "../shared/api.js";
import { el } from "../shared/dom.js";
import { copyLink } from "../shared/door-link.js";
import { t } from "../shared/texts.js";
import { dialog, field, form, select } from "../shared/ui.js";

/** The scopes and what they allow. The widest comes last. @type {[string, string][]} */
const SCOPES = [
  ["events:read", t("Read drafts, terms and reports")],
  ["events:edit", t("Create, change and cancel events and halls")],
  ["bookings:read", t("Read orders and buyers")],
  ["bookings:write", t("Sell, and change orders")],
  ["bookings:import", t("Import orders with valid tickets")],
  ["refunds:write", t("Refund and move orders")],
  ["messages:send", t("Write to all ticket holders")],
  ["tickets:redeem", t("Scan tickets")],
  ["tickets:void", t("Cancel single tickets")],
  ["customers:act", t("Hold seats and read tickets for customers of your own shop")],
  ["payments:write", t("Report payments and refunds of your own shop")],
  ["events:write", t("Change events, import orders, write to holders and cancel tickets")],
];

/**
 * Asks what a key may do, creates it, and shows it. Returns false if the owner cancels.
 * @param {string} path
 */
export async function newKey(path) {
  const password = field(t("Your password"), { name: "password", type: "password", autocomplete: "current-password" });
  password.hidden = true;
  /** @param {Record<string, string>} typed */
  const create = async (typed) => {
    const scopes = SCOPES.map(([scope]) => scope).filter((scope) => typed[scope]);
    if (scopes.length === 0) throw new api.Problem(0, { detail: t("Choose what the key may do.") });
    try {
      return (await api.post(path, { name: typed.name, role: typed.role, scopes, password: typed.password || undefined })).key;
    } catch (problem) {
      if (problem instanceof api.Problem && problem.field === "password" && !typed.password) {
        password.hidden = false;
        problem.message = t("A key lasts longer than your session, so it needs your password.");
      }
      throw problem;
    }
  };
  const roles = [["door", t("Door: lets people in")], ["seller", t("Seller: sells and changes seats")], ["manager", t("Manager: events, prices, refunds")]];
  const choices = SCOPES.map(([name, words]) => el("label.check", el("input", { type: "checkbox", name }), el("span", words, " ", el("span.small.soft", name))));
  const key = await dialog(t("New API key"), (/** @type {(key?: string) => void} */ close) =>
    form(
      { action: t("Create the key"), draft: undefined, cancel: () => close(), send: async (/** @type {Record<string, string>} */ typed) => close(await create(typed)) },
      el("div.columns", field(t("Name"), { name: "name", required: true, maxlength: 40 }), field(t("Role"), { as: select({ name: "role" }, roles, "manager") })),
      el("fieldset", el("legend", t("Within its role, the key may")), choices),
      password,
    ),
  );
  if (!key) return false;
  await dialog(t("New API key"), (/** @type {() => void} */ close) => [
    el("p", t("The key is shown only now.")),
    el("input", { value: key, readonly: true, "aria-label": t("New API key") }),
    el("div.line.end", el("button", { type: "button", onclick: () => close() }, t("Close")), el("button.main", { type: "button", onclick: () => copyLink(key) }, t("Copy"))),
  ]);
  return true;
}
