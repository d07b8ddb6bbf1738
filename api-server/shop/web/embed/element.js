// The element <rowlock-event>: an event's live seat map on another website (`src/browse/embed.rs`).
//
// It shows what the server renders, in a shadow root, and runs the scripts of the event's page on it. No request has
// cookies. Until the map is there, and if it can't be loaded, the element's own content stays in view.
//
// With mode="select" it holds nothing. It is then a form field, whose value is the selection (`selection.js`).

import { SelectionField } from "./selection.js";

const NAME = "rowlock-event";
const STYLES = ["../shared/rowlock.css", "../shop/event.css", "./embed.css"];
/** Longest wait before an opened sale is loaded, so that all who wait don't ask at once. */
const SPREAD_MS = 5_000;
const DARK = { light: "not all", dark: "all", auto: "(prefers-color-scheme: dark)" };

const address = (path) => new URL(path, import.meta.url).href;
const ask = (path, options) => fetch(address(path), { credentials: "omit", ...options });

let styles = null;

/** Returns the shop's styles for a shadow root: independent of the website's font size, and light or dark as asked. */
async function sheetOf(theme, brand) {
  styles ??= Promise.all(STYLES.map(async (path) => (await ask(path)).text()));
  const text = [...(await styles), brand]
    .join("\n")
    .replaceAll(":root", ":host")
    .replaceAll("(prefers-color-scheme: dark)", DARK[theme])
    .replace(/(\d*\.?\d+)rem\b/g, (_, size) => `${size * 16}px`);
  const sheet = new CSSStyleSheet();
  sheet.replaceSync(`${text}\n.embed { color-scheme: ${theme === "auto" ? "light dark" : theme}; }`);
  return sheet;
}

/** Reads, or with a `token` writes, the reservation that this tab last made for an event. Storage may be forbidden. */
function reservation(event, token) {
  try {
    if (token) sessionStorage.setItem(`rowlock.${event}`, token);
    return sessionStorage.getItem(`rowlock.${event}`);
  } catch {
    return null;
  }
}

class RowlockEvent extends HTMLElement {
  static observedAttributes = ["event", "run", "theme", "mode", "max", "required"];
  static formAssociated = true;
  /** Language of the first element, which `texts.js` reads. */
  static language = null;

  #root = this.attachShadow({ mode: "open" });
  #shown = null;
  /** The date that is shown. The server chooses it for a run, and for a date that is over. */
  #date = null;
  #selection = new SelectionField(this);

  get selection() {
    return this.#selection.value;
  }

  set selection(places) {
    this.#selection.set(places);
  }

  get #onlySelects() {
    return this.getAttribute("mode") === "select";
  }

  connectedCallback() {
    // The page may have set a selection before this script was loaded. That property would hide the accessors.
    if (Object.hasOwn(this, "selection")) {
      const early = this.selection;
      delete this.selection;
      this.selection = early;
    }
    RowlockEvent.language ??= this.closest("[lang]")?.lang.toLowerCase() ?? "";
    if (!this.#root.firstChild) this.#root.append(document.createElement("slot"));
    this.#show();
  }

  disconnectedCallback() {
    this.#shown.abort();
    this.#shown = null;
  }

  attributeChangedCallback(name, before, now) {
    if (["event", "run", "mode"].includes(name)) {
      this.#date = null;
      if (before !== null && before !== now) this.#selection.forget();
    }
    this.#selection.updateField();
    if (this.#shown && name !== "required") this.#show();
  }

  formResetCallback() {
    this.selection = null;
  }

  /** Loads and shows the event. `refusal` is a message to show with it. */
  async #show(choice = {}, refusal = "") {
    this.#shown?.abort();
    this.#shown = new AbortController();
    const { signal } = this.#shown;
    addEventListener("pageshow", ({ persisted }) => persisted && this.#showAfterReturn(), { signal });
    try {
      await this.#load(choice, refusal, signal);
    } catch (error) {
      if (signal.aborted) return;
      console.warn(`<${NAME}>: ${error.message}`);
      styles = null;
      await this.#fail(signal);
    }
  }

  /** A page that the browser has kept doesn't know of the reservation that was made from it. */
  #showAfterReturn() {
    this.#selection.clearIfSubmitted();
    this.#show();
  }

  async #load(choice, refusal, signal) {
    const event = this.#date ?? (this.getAttribute("event") ?? "").trim();
    const hadFocus = this.#root.activeElement !== null;
    // A choice in the old content would be lost. An open dialog is not inert with its parent.
    this.#root.querySelector("dialog")?.close();
    this.#root.querySelector(".embed")?.toggleAttribute("inert", true);
    const scripts = import("../shop/choosing.js");
    const selecting = this.#onlySelects && import("./selecting.js");
    const [{ language, t }, { el }] = await Promise.all([import("../shared/texts.js"), import("../shared/dom.js")]);
    const token = !selecting && reservation(event);
    const headers = { "accept-language": language, ...(token && { authorization: `Bearer ${token}` }) };
    const read = () => this.#read(selecting ? { mode: "select" } : choice, { headers, signal });
    const content = (await read()) ?? el("div.embed", el("p.notice", t("Tickets aren't on sale yet. Please come back later.")));
    signal.throwIfAborted();
    const date = (this.#date = content.dataset.event ?? null);
    if (!selecting && date && date !== event && reservation(date)) return this.#load({}, "", signal);
    const path = `${this.#path()}/embed`;
    for (const name of ["href", "src", "action"]) {
      for (const it of content.querySelectorAll(`[${name}]`)) it.setAttribute(name, address(it.getAttribute(name)));
    }
    const theme = this.getAttribute("theme");
    const [sheet, { choosing }] = await Promise.all([sheetOf(Object.hasOwn(DARK, theme) ? theme : "light", content.dataset.colours ?? ""), scripts]);
    signal.throwIfAborted();
    content.lang = language;
    this.#root.adoptedStyleSheets = [sheet];
    this.#root.replaceChildren(content);
    content.tabIndex = -1;
    if (hadFocus) content.focus({ preventScroll: true });
    content.querySelector(".dates")?.addEventListener("click", (click) => this.#changeDate(click));
    if (selecting) {
      const reload = (message) => this.#show({}, message);
      return (await selecting).selecting(this, content, this.#selection, { signal, message: refusal, read, reload });
    }

    const picker = content.querySelector(".picker");
    if (!picker) return;
    let now = choice;
    picker.addEventListener("submit", async (submit) => {
      if (submit.target !== picker) return;
      submit.preventDefault();
      if (picker.hasAttribute("aria-busy")) return;
      picker.setAttribute("aria-busy", "true");
      const body = new URLSearchParams(new FormData(picker));
      const held = await ask(path, { method: "POST", headers, body }).then((it) => it.json()).catch(() => ({}));
      if (held.token) reservation(date ?? event, held.token);
      if (held.next) location.assign(address(held.next));
      else if (held.message) this.#show({ ...now, code: body.get("code") ?? "" }, held.message);
      else {
        // The same form can be sent again: it makes no second reservation.
        picker.removeAttribute("aria-busy");
        picker.querySelector(".word").textContent = t("We can't reach the shop right now. Please try again.");
      }
    });
    let opening = null;
    const updated = ({ status }) => {
      const hasOpened = status === "ON_SALE" && picker.querySelector("#map").dataset.status !== status;
      if (hasOpened && !picker.matches("form")) opening ??= setTimeout(() => signal.aborted || this.#show(), Math.random() * SPREAD_MS);
    };
    await choosing(picker, { signal, isEmbedded: true, changed: (it) => (now = it), updated });
    if (!refusal) return;
    const word = picker.querySelector(".word");
    if (!word) picker.before(el("p.notice.warn", { role: "alert" }, refusal));
    else if (!word.hasChildNodes()) word.append(refusal);
  }

  /** Returns the content that the server renders, or null if it has no such event. */
  async #read(query, options) {
    const answer = await ask(`${this.#path()}/embed?${new URLSearchParams(query)}`, options);
    // The server answers for a draft as for an event that doesn't exist.
    if (answer.status === 404) {
      console.warn(`<${NAME}>: ${this.#path()} is not published, needs mode="select", or its id is wrong`);
      return null;
    }
    if (!answer.ok) throw new Error(`the shop answered ${answer.status}`);
    return new DOMParser().parseFromString(await answer.text(), "text/html").querySelector(".embed");
  }

  /** Shows another date of the run in place. */
  #changeDate(click) {
    const link = click.target.closest("a");
    if (!link || click.ctrlKey || click.metaKey || click.shiftKey) return;
    click.preventDefault();
    const date = link.pathname.split("/").at(-1);
    if (this.hasAttribute("event")) return this.setAttribute("event", date);
    this.#date = date;
    this.#show();
  }

  /** Returns the path in the shop of the date that is shown, or else of the element's event or run. */
  #path() {
    const event = this.#date ?? this.getAttribute("event");
    const id = encodeURIComponent((event ?? this.getAttribute("run") ?? "").trim() || "-");
    return event === null ? `/runs/${id}` : `/events/${id}`;
  }

  /** Shows the element's own content, or else a link to the event in the shop. One that only selects has no link. */
  async #fail(signal) {
    const texts = await import("../shared/texts.js").catch(() => null);
    if (signal.aborted) return;
    const href = address(this.#path());
    const slot = document.createElement("slot");
    if (this.#onlySelects) slot.append(texts?.t("We can't reach the shop right now. Please try again.") ?? "");
    else slot.append(Object.assign(document.createElement("a"), { href, textContent: texts?.t("Tickets") ?? "Tickets" }));
    this.#root.adoptedStyleSheets = [];
    this.#root.replaceChildren(slot);
    this.#selection.suspend();
  }
}

if (!customElements.get(NAME)) customElements.define(NAME, RowlockEvent);
