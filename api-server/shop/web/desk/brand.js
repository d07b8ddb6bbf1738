// An organisation's logo, colours and addresses, beside a sketch of its shop.

import * as api from "../shared/api.js";
import { el } from "../shared/dom.js";
import { t } from "../shared/texts.js";
import { field, form, say } from "../shared/ui.js";
import { editedValues, saveFields } from "./edits.js";
import { reload } from "./parts.js";
import { PICTURE_TYPES, sendPicture, shownAs } from "./poster.js";
import { who } from "./who.js";

const WHITE = "#ffffff";
const CONTRAST_MIN = 4.5;
const TEXTS = ["about", "website", "slug", "privacy", "accessibility"];
const LABELS = { about: t("Introduction"), website: t("Website"), slug: t("Short name"), privacy: t("Your additions to the privacy notice"), accessibility: t("Access to your halls"), colour: t("Colour of buttons and links"), headerColour: t("Colour of the header"), host: t("Host name") };

const channels = (colour) => [1, 3, 5].map((at) => parseInt(colour.slice(at, at + 2), 16));

/** Returns a colour's contrast against white, as WCAG 2 defines it. */
function contrast(colour) {
  const [red, green, blue] = channels(colour).map((it) => it / 255).map((it) => (it <= 0.04045 ? it / 12.92 : ((it + 0.055) / 1.055) ** 2.4));
  return 1.05 / (0.2126 * red + 0.7152 * green + 0.0722 * blue + 0.05);
}

const slugOf = (name) => name.normalize("NFKD").toLowerCase().replaceAll("ß", "ss").replace(/\p{M}/gu, "").replace(/[^a-z0-9]+/g, "-").slice(0, 63).replace(/^-|-$/g, "");

export default async function brandPage({ organisation: id, query }) {
  const path = `/organisations/${id}`;
  const [{ role }, brand, me] = await Promise.all([api.get(path), api.get(`${path}/brand`), who()]);
  const setsHost = me.role === "admin";
  if (role && role !== "owner") throw new api.Problem(403, { detail: t("Only owners can change the logo and colours.") });

  const logo = el("img", { alt: t("The logo"), hidden: !brand.logoUrl, src: brand.logoUrl && shownAs(brand.logoUrl) });
  const file = el("input", { type: "file", name: "logo", accept: PICTURE_TYPES });
  const remove = el("button", { type: "button", hidden: !brand.logoUrl }, t("Remove logo"));
  const showLogo = (source) => {
    logo.hidden = remove.hidden = !source;
    if (source) logo.src = source;
  };
  const saved = brand.logoUrl && shownAs(brand.logoUrl);
  file.addEventListener("change", () => showLogo(file.files.length > 0 ? URL.createObjectURL(file.files[0]) : saved));
  const hasLogo = el("input", { type: "hidden", name: "hasLogo", value: "yes" });
  remove.addEventListener("click", () => {
    file.value = hasLogo.value = "";
    showLogo(null);
    file.focus();
  });

  const colour = el("input", { type: "color", name: "colour", value: brand.colour });
  const header = el("input", { type: "color", name: "headerColour", value: brand.headerColour ?? WHITE });
  const top = el("div.sketch-top", logo, el("span", brand.name));
  const button = el("span.button.main", t("Go to checkout"));
  const sketch = el(
    "div.sketch",
    top,
    el("div.stack.tight.sketch-page", el("div.sketch-poster"), el("span.strong", t("Your event")), el("span.sketch-link", t("By {0}", brand.name)), button),
  );
  const paint = () => {
    const isLight = contrast(colour.value) < CONTRAST_MIN;
    sketch.style.setProperty("--accent", isLight ? `color-mix(in srgb, ${colour.value} 15%, #000)` : colour.value);
    sketch.style.setProperty("--fill", colour.value);
    sketch.style.setProperty("--fill-ink", isLight ? "#000" : WHITE);
    top.style.background = header.value;
    top.style.color = contrast(header.value) >= CONTRAST_MIN ? WHITE : "#000";
  };

  const removesHost = el("input", { type: "checkbox", name: "removesHost" });
  const refuse = (name, detail) => new api.Problem(422, { field: name, detail });
  async function send(values, _form, touched) {
    const typed = { ...Object.fromEntries(TEXTS.map((name) => [name, values[name]])), colour: values.colour, headerColour: values.headerColour === WHITE ? "" : values.headerColour };
    // People paste the address of a page.
    if (setsHost) typed.host = values.host.trim().replace(/^https?:\/\/|\/$/g, "");
    const changes = editedValues(typed, touched, brand);
    if (!setsHost && removesHost.checked) changes.host = "";
    // The form proposes a short name.
    if (!brand.slug && values.slug) changes.slug = values.slug;
    await saveFields(api.patch, `${path}/brand`, brand, changes, { labels: LABELS }).catch((problem) => {
      if (problem.status === 409 && problem.field) throw refuse(problem.field, t("This name is taken. Choose another."));
      if (problem.field === "slug") throw refuse("slug", t("Use letters from a to z, digits and hyphens."));
      if (problem.field === "host") throw refuse("host", t("Write a name such as tickets.example.org."));
      throw problem;
    });
    if (file.files.length > 0) {
      await sendPicture("PUT", `${path}/logo`, {}, file.files[0]).catch((problem) => Promise.reject(Object.assign(problem, { field: "logo" })));
    } else if (brand.logoUrl && !values.hasLogo) {
      await api.remove(`${path}/logo`);
    }
    say(t("Saved."));
    if (query.get("then") === "events") location.hash = "#/events";
    else reload();
  }

  const address = (slug) => t("Your events are listed at {0}", `${location.host}/o/${slug.trim().toLowerCase() || id}`);
  const text = (label, name, options) => field(label, { name, value: brand[name] ?? "", optional: true, ...options });
  const fields = form(
    { action: t("Save"), guard: true, sticky: true, send },
    el(
      "section.card.stack",
      field(t("Logo"), { as: file, optional: true, hint: t("PNG, JPEG or WebP. It is shown in your shop, emails and tickets.") }, el("div", remove), hasLogo),
      el("div.columns", field(t("Colour of buttons and links"), { as: colour }), field(t("Colour of the header"), { as: header })),
    ),
    el(
      "section.card.stack",
      el("h2", t("Your page")),
      text(t("Short name"), "slug", { value: brand.slug ?? slugOf(brand.name), maxlength: 63, autocapitalize: "none", hint: address(brand.slug ?? slugOf(brand.name)) }),
      text(t("Introduction"), "about", { type: "textarea", rows: 3, maxlength: 500 }),
      text(t("Website"), "website", { type: "url", placeholder: "https://" }),
      el(
        "details",
        { open: Boolean(brand.host) },
        el("summary", t("Your own host name")),
        setsHost
          ? text(t("Host name"), "host", { placeholder: "tickets.example.org", autocapitalize: "none", hint: t("The name must already lead to this server. Links in emails use it as soon as you save.") })
          : el(
              "div.stack.tight",
              el("p.strong", { hidden: !brand.host }, brand.host ?? ""),
              el("p.soft", t("Only whoever runs this server can set a host name, such as tickets.example.org. Ask them.")),
              el("label.check", { hidden: !brand.host }, removesHost, t("Remove this host name")),
            ),
      ),
      el(
        "details",
        { open: Boolean(brand.privacy || brand.accessibility) },
        el("summary", t("Privacy and accessibility notices")),
        el(
          "div.stack",
          text(t("Your additions to the privacy notice"), "privacy", { type: "textarea", maxlength: 4000, hint: t("The notice already says what the shop stores, and names you.") }),
          text(t("Access to your halls"), "accessibility", { type: "textarea", maxlength: 4000, hint: t("Such as step-free entrances and hearing loops.") }),
        ),
      ),
    ),
  );
  fields.addEventListener("input", ({ target }) => {
    if (target.type === "color") paint();
    if (target.name === "slug") document.getElementById(`${target.id}-hint`).textContent = address(target.value);
  });
  paint();
  return el(
    "div.stack.wide",
    el("div.line.apart", el("h1", t("Logo and colours")), el("a.button", { href: `/o/${brand.slug ?? id}`, target: "_blank" }, t("Open your shop"))),
    el("div.sides", fields, el("section.stack.tight.stays", el("h2.h3", t("Preview")), sketch)),
  );
}
