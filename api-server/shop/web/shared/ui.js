// Shared parts of pages: forms that keep what was typed and show errors beside the field, confirmation dialogs, and
// messages at the foot of the page.

import { el, fill, fresh } from "./dom.js";
import { LANGUAGES, language, speak, t } from "./texts.js";

const KEPT = "rowlock.draft.";

/** Shows a message for a moment, and tells it to screen readers. */
export function say(text) {
  let place = document.querySelector(".toasts");
  if (!place) document.body.append((place = el("div.toasts", { role: "status" })));
  const toast = el("p.toast", text);
  fill(place, toast);
  setTimeout(() => toast.remove(), 3_000 + text.length * 50);
}

/**
 * A labelled input. `as` is an existing element, such as a select; all other attributes go to the input. `problem` is
 * the API's name of the field, if it differs.
 * @type {(label: string, options?: Record<string, unknown>, ...inside: unknown[]) => HTMLElement}
 */
export function field(label, { hint, as, optional = false, ...attributes } = {}, ...inside) {
  const id = fresh("field");
  const input = as ?? el(attributes.type === "textarea" ? "textarea" : "input", attributes);
  input.id = id;
  const words = [hint && `${id}-hint`, `${id}-error`].filter(Boolean).join(" ");
  input.setAttribute("aria-describedby", words);
  return el(
    "div.field",
    el("label", { for: id }, label, optional && el("span.soft", t(" (optional)"))),
    input,
    hint && el("p.hint", { id: `${id}-hint` }, hint),
    ...inside,
    el("p.error", { id: `${id}-error` }),
  );
}

/** A field for a number of tickets, with buttons for one fewer and one more. */
export function stepper(label, attributes) {
  const it = field(label, { type: "number", inputmode: "numeric", min: 0, step: 1, ...attributes });
  const input = it.querySelector("input");
  const step = (by) => () => {
    input.value = Math.min(Math.max(Math.trunc(Number(input.value)) + by, Number(input.min)), Number(input.max));
    input.dispatchEvent(new Event("input", { bubbles: true }));
  };
  const button = (sign, words, by) => el("button.icon", { type: "button", "aria-label": words, onclick: step(by) }, sign);
  const row = el("div.stepper");
  input.replaceWith(row);
  fill(row, button("−", t("One fewer: {0}", label), -1), input, button("+", t("One more: {0}", label), 1));
  return it;
}

/** A select element, with choices as `[value, words]`. */
export const select = (attributes, choices, chosen) =>
  el("select", attributes, choices.map(([value, words]) => el("option", { value, selected: value === chosen }, words)));

export function complain(input, text) {
  input.toggleAttribute("aria-invalid", Boolean(text));
  if (text) input.setAttribute("aria-invalid", "true");
  const place = document.getElementById(`${input.id}-error`);
  if (place) place.textContent = text;
}

/** Returns an error message that says what to do next; browsers word and place their own differently. */
function wrong(input) {
  const { validity } = input;
  if (validity.valueMissing) return input.type === "file" ? t("Choose a file.") : input.type === "checkbox" ? t("Tick this to go on.") : t("Fill this in.");
  if (validity.typeMismatch) return input.type === "email" ? t("Write an address such as anna@example.org.") : t("Write a full address that begins with https://.");
  if (validity.rangeUnderflow) return t("The least is {0}.", input.min.replace("T", ", "));
  if (validity.rangeOverflow) return t("The most is {0}.", input.max.replace("T", ", "));
  if (validity.tooShort) return t("Write at least {0} characters.", input.minLength);
  if (validity.badInput || validity.stepMismatch) return t("Write a number here, such as 24 or 24.50.");
  return validity.valid ? "" : input.validationMessage;
}

/**
 * A form. `send(values, form, touched)` gets the values by field name, and the names of the fields that the user has
 * typed in. It may throw a problem, which is shown beside the field that it names, or above the button.
 * With a `draft`, typed values are kept until they are sent, even if the page is
 * closed. With `guard`, the user is asked before leaving changes behind, which count as saved once `send` returns
 * anything but false. With `sticky`, the button stays in view on a long page.
 */
export function form({ send, action, draft, main = true, kind = "", cancel, guard = false, sticky = false }, ...children) {
  const notice = el("div.notice.danger", { role: "alert", hidden: true });
  const button = el(`button${main ? ".main" : ""}${kind && `.${kind}`}`, { type: "submit" }, action);
  const unsaved = guard && el("span.small.unsaved", { role: "status" });
  const foot = el("div.line", button, cancel && el("button", { type: "button", onclick: cancel }, t("Cancel")), unsaved);
  const it = el("form.stack", { novalidate: true }, children, sticky ? el("div.stack.tight.save-bar", notice, foot) : [notice, foot]);
  const inputs = () => [...it.elements].filter((input) => input.name);
  const clear = () => inputs().forEach((input) => complain(input, ""));
  const show = (text) => {
    fill(notice, text);
    notice.hidden = !text;
  };
  const snapshot = () => JSON.stringify([...new FormData(it)].map(([name, value]) => [name, value.name ?? value]));
  let saved = snapshot();
  const showUnsaved = () => {
    const text = snapshot() === saved ? "" : t("Unsaved changes");
    if (guard && unsaved.textContent !== text) unsaved.textContent = text;
  };
  if (guard) {
    guardUnsaved(it, () => snapshot() !== saved);
    // A click may add or remove fields.
    ["input", "change", "click"].forEach((type) => it.addEventListener(type, showUnsaved));
  }
  const touched = new Set();
  it.addEventListener("input", ({ target }) => {
    touched.add(target.name);
    if (target.getAttribute("aria-invalid") && !wrong(target)) complain(target, "");
    if (draft) keepDraft(draft, inputs());
  });
  it.addEventListener("submit", async (event) => {
    event.preventDefault();
    if (button.getAttribute("aria-busy")) return;
    clear();
    show("");
    const bad = inputs().filter((input) => input.willValidate && !input.closest("[hidden]") && wrong(input));
    bad.forEach((input) => complain(input, wrong(input)));
    if (bad.length > 0) return bad[0].focus();
    button.setAttribute("aria-busy", "true");
    try {
      const sent = snapshot();
      if ((await send(Object.fromEntries(new FormData(it)), it, touched)) === false) return;
      saved = sent;
      showUnsaved();
      if (draft) sessionStorage.removeItem(KEPT + draft);
    } catch (problem) {
      if (problem.status === undefined) console.error(problem);
      const input = inputs().find((input) => input.name === problem.field || input.dataset.problem === problem.field);
      if (problem.field && input) {
        complain(input, problem.message.replace(`${problem.field} `, "").replace(/^./, (letter) => letter.toUpperCase()));
        input.focus();
      } else {
        show(problem.message);
        notice.scrollIntoView({ block: "nearest" });
      }
    } finally {
      button.removeAttribute("aria-busy");
    }
  });
  if (draft) restoreDraft(draft, inputs());
  return it;
}

/** Parts of the page that may have unsaved work, with the function that says so. */
const guarded = new Map();

/** Has the user asked before they leave, for as long as `element` is on the page and `isUnsaved()` returns true. */
export function guardUnsaved(element, isUnsaved) {
  guarded.set(element, isUnsaved);
}

const hasUnsaved = () => [...guarded].some(([element, isUnsaved]) => element.isConnected && isUnsaved());

/** Returns true if the page may be replaced: nothing is unsaved, or the user gives it up. */
export async function mayLeave() {
  const text = t("Your changes on this page aren't saved yet.");
  if (hasUnsaved() && !(await ask(t("Leave without saving?"), text, { action: t("Discard changes"), danger: true, keep: t("Keep editing") }))) return false;
  guarded.clear();
  return true;
}

addEventListener("beforeunload", (event) => hasUnsaved() && event.preventDefault());

const isSecret = (input) => input.type === "password" || input.type === "file";

function keepDraft(name, inputs) {
  const kept = inputs.filter((input) => !isSecret(input)).map((input) => {
    const isTicked = input.type === "checkbox" || input.type === "radio";
    return [input.name, isTicked ? input.value : null, isTicked ? input.checked : input.value];
  });
  sessionStorage.setItem(KEPT + name, JSON.stringify(kept));
}

function restoreDraft(name, inputs) {
  for (const [kept, of, value] of JSON.parse(sessionStorage.getItem(KEPT + name) ?? "[]")) {
    const input = inputs.find((input) => input.name === kept && (of === null || input.value === of));
    if (!input) continue;
    if (of === null) input.value = value;
    else input.checked = value;
  }
}

/** Shows a dialog; `content(close)` makes what is in it. Resolves with what `close` was given. */
export function dialog(title, content) {
  return new Promise((done) => {
    const id = fresh("dialog");
    const box = el("dialog", { "aria-labelledby": id });
    let answer;
    const close = (value) => {
      answer = value;
      box.close();
    };
    box.append(el("div.stack", el("h2", { id }, title), content(close)));
    box.addEventListener("close", () => {
      box.remove();
      done(answer);
    });
    document.body.append(box);
    box.showModal();
  });
}

/** Asks for confirmation of an action that others notice. `text` describes its effects. */
export const ask = (title, text, { action, danger = false, keep = t("Cancel") }) =>
  dialog(title, (close) => [
    [text].flat().map((line) => (line instanceof Node ? line : el("p", line))),
    el(
      "div.line.end",
      el("button", { type: "button", onclick: () => close(false) }, keep),
      el(`button.main${danger ? ".danger" : ""}`, { type: "button", onclick: () => close(true) }, action),
    ),
  ]);

/** A button for an action that takes a moment; shows the reason if it fails. */
export function doing(words, act, kind = "") {
  const button = el(`button${kind && `.${kind}`}`, { type: "button" }, words);
  button.addEventListener("click", async () => {
    if (button.getAttribute("aria-busy")) return;
    button.setAttribute("aria-busy", "true");
    try {
      await act(button);
    } catch (problem) {
      if (problem.status === undefined) console.error(problem);
      await ask(t("That didn't work"), problem.message, { action: t("All right"), keep: t("Close") });
    } finally {
      button.removeAttribute("aria-busy");
    }
  });
  return button;
}

export const badge = (words, kind = "") => el(`span.badge${kind && `.${kind}`}`, words);

/** Key figures, as `[value, label]`. */
export const figures = (all) =>
  el("dl.figures", all.filter(Boolean).map(([value, what]) => el("div.figure", el("dt", what), el("dd", value))));

/** Lets the browser save a file. */
export function download(blob, name) {
  const url = URL.createObjectURL(blob);
  const link = el("a", { href: url, download: name });
  link.click();
  setTimeout(() => URL.revokeObjectURL(url), 60_000);
}

/** Links to the other languages of these pages. */
export const languages = () =>
  Object.entries(LANGUAGES)
    .filter(([tag]) => tag !== language)
    .map(([tag, name]) => el("button.text", { type: "button", lang: tag, onclick: () => speak(tag) }, name));
