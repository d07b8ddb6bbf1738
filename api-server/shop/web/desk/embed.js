// The two lines that put an event's seat map on the organiser's own website.

import { el } from "../shared/dom.js";
import { t } from "../shared/texts.js";
import { field, say } from "../shared/ui.js";

export function embedCard(event) {
  const shop = location.origin;
  const value = `<script src="${shop}/embed.js" async></script>\n<rowlock-event event="${event.id}"><a href="${shop}/events/${event.id}">${t("Tickets")}</a></rowlock-event>`;
  const code = el("textarea.code", { readonly: true, rows: 4, spellcheck: "false", value, onfocus: () => code.select() });
  const copy = async () => {
    code.select();
    try {
      await navigator.clipboard.writeText(value);
      say(t("Copied. Paste it into a page of your website."));
    } catch {
      // Browsers have no clipboard for pages without TLS.
      say(t("The code is selected. Copy it with your keyboard."));
    }
  };
  const hint = event.status === "DRAFT" ? t("Until you publish, it says that tickets aren't on sale yet.") : null;
  return el(
    "section.card.stack.no-print",
    el("h2", t("On your website")),
    el("p.soft", t("Paste this into a page of your own website. Visitors pick their seats there, and pay in your shop.")),
    field(t("Code for your website"), { as: code, hint }),
    el("div.line", el("button", { type: "button", onclick: copy }, t("Copy the code"))),
  );
}
