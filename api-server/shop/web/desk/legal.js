// Seller details for the law and for receipts, and the language of the seller's emails and documents.

import { LANGUAGES, t } from "../shared/texts.js";
import { field, select } from "../shared/ui.js";

const PARTS = ["legalName", "address", "taxId", "email", "termsUrl", "language"];

export const LEGAL_LABELS = { legalName: t("Legal name"), taxId: t("Tax number"), termsUrl: t("Terms of sale"), language: t("Language of emails, tickets and receipts"), ...LANGUAGES };

export const contactField = (value = "", required = false) =>
  field(t("Email for questions"), { type: "email", name: "email", value: value ?? "", required, optional: !required, hint: t("Buyers see it, and their replies to emails go there.") });

export const legalFields = (it = {}) => [
  field(t("Legal name"), { name: "legalName", value: it.legalName ?? "", optional: true, maxlength: 255, hint: t("If it is another one, such as Quay Theatre Ltd.") }),
  field(t("Address"), { type: "textarea", name: "address", value: it.address ?? "", optional: true, maxlength: 1000, rows: 3, autocomplete: "street-address" }),
  field(t("Tax number"), { name: "taxId", value: it.taxId ?? "", optional: true, maxlength: 255, placeholder: "ATU12345678" }),
  field(t("Terms of sale"), { type: "url", name: "termsUrl", value: it.termsUrl ?? "", optional: true, placeholder: "https://" }),
  field(t("Language of emails, tickets and receipts"), { as: select({ name: "language" }, [["", t("By the country of the hall")], ...Object.entries(LANGUAGES)], it.language ?? "") }),
];

/** Returns the values that differ from before. */
export const changedParts = (values, before = {}) =>
  Object.fromEntries(PARTS.flatMap((part) => (values[part].trim() === (before[part] ?? "") ? [] : [[part, values[part].trim()]])));
