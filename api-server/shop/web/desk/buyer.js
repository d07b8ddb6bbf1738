// The buyer of an order: for tickets, receipts and emails.

import * as api from "../shared/api.js";
import { el } from "../shared/dom.js";
import { t } from "../shared/texts.js";
import { field } from "../shared/ui.js";
import { saveEdit } from "./edits.js";

export const buyerFields = ({ name, email, phone, address } = {}) => [
  el("div.columns", field(t("Name"), { name: "name", value: name ?? "", optional: true, maxlength: 100, autocomplete: "off", "data-problem": "buyer.name" }), field(t("Email"), { type: "email", name: "email", value: email ?? "", optional: true, autocomplete: "off", "data-problem": "buyer.email" })),
  el("details", el("summary", t("Phone and postal address")), el("div.stack", field(t("Phone"), { type: "tel", name: "phone", value: phone ?? "", optional: true, maxlength: 20, "data-problem": "buyer.phone" }), field(t("Address"), { type: "textarea", name: "address", value: address ?? "", optional: true, maxlength: 500, rows: 3, "data-problem": "buyer.address" }))),
];

/** Sets the buyer of a hold at the counter. */
export const setBuyer = ({ bookingId }, buyer) => api.put(`/bookings/${bookingId}/buyer`, buyer);

/** Corrects the buyer of an order. `options` say what happens to its tickets. */
export function editBuyer({ bookingId, buyer }, values, touched, options) {
  const original = Object.fromEntries(Object.keys(values).map((name) => [name, buyer?.[name] ?? ""]));
  // Without a buyer, the form has proposed the account's details, so they are saved even if untouched.
  const edited = Object.entries(values).filter(([name]) => !buyer || touched.has(name));
  return saveEdit(api.put, `/bookings/${bookingId}/buyer`, original, { ...original, ...Object.fromEntries(edited), ...options });
}
