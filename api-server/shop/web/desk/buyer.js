// The buyer of an order: for tickets, receipts and emails.

import * as api from "../shared/api.js";
import { el } from "../shared/dom.js";
import { t } from "../shared/texts.js";
import { field } from "../shared/ui.js";

export const buyerFields = ({ name, email, phone, address } = {}) => [
  el("div.columns", field(t("Name"), { name: "name", value: name ?? "", optional: true, maxlength: 100, autocomplete: "off", "data-problem": "buyer.name" }), field(t("Email"), { type: "email", name: "email", value: email ?? "", optional: true, autocomplete: "off", "data-problem": "buyer.email" })),
  el("details", el("summary", t("Phone and postal address")), el("div.stack", field(t("Phone"), { type: "tel", name: "phone", value: phone ?? "", optional: true, maxlength: 20, "data-problem": "buyer.phone" }), field(t("Address"), { type: "textarea", name: "address", value: address ?? "", optional: true, maxlength: 500, rows: 3, "data-problem": "buyer.address" }))),
];

/** Sets the buyer of a booking. Returns false on a server that doesn't keep buyers apart from accounts. */
export async function setBuyer({ bookingId }, buyer) {
  try {
    await api.put(`/bookings/${bookingId}/buyer`, buyer);
    return true;
  } catch (problem) {
    if (problem.code === "not-found") return false;
    throw problem;
  }
}
