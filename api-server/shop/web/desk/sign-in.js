// Signing in: by email and password, or with a token made by the operator of the server.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import * as session from "../shared/session.js";
import { t } from "../shared/texts.js";
import { ask, field, form } from "../shared/ui.js";

/** Takes the token from a link, `/desk/#token=…`, and removes it from the address. Anybody can send such a link. */
export async function takeToken() {
  const token = location.hash.match(/^#token=([\w.-]+)$/)?.[1];
  if (!token) return;
  history.replaceState(null, "", "#/");
  const next = await api.get("/users/me", {}, { token }).catch(() => null);
  const now = session.user();
  if (!next) return;
  if (now && now.id !== next.id) {
    const text = t("You are signed in as {0}. This link signs you in as {1}, and what you enter then belongs to that account.", now.email || now.id, next.email || next.id);
    if (!(await ask(t("Switch account?"), text, { action: t("Switch account") }))) return;
  }
  session.beginWith(token, next);
}

async function useToken(token) {
  session.beginWith(token, await api.get("/users/me", {}, { token }));
}

/** Calls `done` once the user is signed in. `again`: over a page whose session has ended, with its `email`. */
export function signInForm(done, { again = false, email: known = "" } = {}) {
  const place = el("div.stack");
  const email = () => field(t("Email"), { type: "email", name: "email", value: known, required: true, autocomplete: "username", autofocus: !known });
  const other = (words, make) => el("button.text", { type: "button", onclick: () => fill(place, make()) }, words);

  const withPassword = () => [
    !again && el("h1", t("Sign in to the desk")),
    form(
      {
        action: t("Sign in"),
        async send(values) {
          session.begin(await api.post("/auth/login", values));
          done();
        },
      },
      email(),
      field(t("Password"), { type: "password", name: "password", required: true, autocomplete: "current-password", autofocus: Boolean(known) }),
    ),
    el("div.line.apart.small", !again && other(t("Create an account"), register), el("a", { href: "/forgotten-password" }, t("Forgotten your password?")), other(t("Use a token"), withToken)),
  ];

  const register = () => [
    el("h1", t("Create an account")),
    el("p.soft", t("Your account is your own. Colleagues get theirs, and you invite them to your organisation.")),
    form(
      {
        action: t("Create account"),
        draft: "register",
        async send(values) {
          session.begin(await api.post("/auth/register", values));
          done();
        },
      },
      el("div.columns", field(t("First name"), { name: "firstName", required: true, autocomplete: "given-name", autofocus: true }), field(t("Last name"), { name: "lastName", required: true, autocomplete: "family-name" })),
      email(),
      field(t("Password"), { type: "password", name: "password", required: true, minlength: 8, autocomplete: "new-password", hint: t("At least 8 characters.") }),
    ),
    el("p.small", t("You have one? "), other(t("Sign in"), withPassword)),
  ];

  const withToken = () => [
    !again && el("h1", t("Sign in with a token")),
    el("p.soft", t("Whoever runs this server makes one with "), el("code", "rowctl token"), t(". It works for a day at most.")),
    form(
      {
        action: t("Sign in"),
        async send({ token }) {
          await useToken(token.trim());
          done();
        },
      },
      field(t("Token"), { name: "token", required: true, autocomplete: "off", autofocus: true }),
    ),
    el("p.small", other(t("Use email and password"), withPassword)),
  ];

  fill(place, withPassword());
  return again ? place : el("section.card.narrow", place);
}
