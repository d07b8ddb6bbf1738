// Translations of all texts into the reader's language.
//
// The code has the English text, which is the key of its translation in `german.json`: `t("{0} of {1} sold", 3, 10)`. A
// test reads all pages, and fails if a text has no translation.

const COOKIE = "rowlock_language";

/** Each language by its own name. */
export const LANGUAGES = { en: "English", de: "Deutsch" };

/** The embed's element, on a website that is not ours. */
const embed = customElements.get("rowlock-event");

// The user's choice comes first, or the language of that website; then the browser's languages. The server does the
// same for its own pages.
const chosen = embed ? embed.language : new RegExp(`(?:^|; )${COOKIE}=(\\w+)`).exec(document.cookie)?.[1];
const wanted = [chosen, ...navigator.languages].map((tag) => tag?.slice(0, 2));

export const language = wanted.find((tag) => tag in LANGUAGES) ?? "en";

/** For dates and numbers: British and American readers write them differently. */
export const locale = navigator.languages.find((tag) => tag.startsWith(language)) ?? language;

const table = language === "en" ? {} : await fetch(new URL("./german.json", import.meta.url)).then((found) => found.json(), () => ({}));

const fill = (text, values) => (values.length === 0 ? text : text.replace(/\{(\d)\}/g, (_, place) => values[place]));

export const t = (text, ...values) => fill(table[text] ?? text, values);

/**
 * Returns the reason why the API refuses something. Its details are in English, and more exact than any table; in other
 * languages each error code has a sentence of its own.
 */
export const refusal = ({ code, detail, title }) => (table[detail] ?? (table[code] && fill(table[code], [detail]))) || (detail ?? title);

/** Saves the chosen language, for the shop too, and reloads the page in it. */
export function speak(tag) {
  document.cookie = `${COOKIE}=${tag}; path=/; max-age=31536000; samesite=lax`;
  location.reload();
}

if (!embed) document.documentElement.lang = language;
