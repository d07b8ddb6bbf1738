// The cart beside the map: the chosen places, their full price, and messages about them.

import { el, fill } from "../shared/dom.js";
import { count, minor, money } from "../shared/format.js";
import { t } from "../shared/texts.js";

/**
 * `prices` are those of single tickets, in minor units. Unless an order's price `addsUp` from them, the total comes from
 * the address `quote`, and `quoted()` is called when it is there. A `season` has its number of `dates`, and
 * `renewed` are the seats that a subscriber has so far, of `most` places in all.
 */
export function cart(form, { hall, prices, amount, addsUp, quote, quoted, remove, season = null, renewed = [], most }) {
  const bar = form.querySelector(".bar");
  const output = bar.querySelector("output");
  const field = el("input", { type: "hidden", name: "seats" });
  const lines = el("ul.plain.basket", { "aria-label": t("Chosen seats") });
  const word = el("p.word", { role: "status" });
  const total = el("strong");
  /** Answers of `quote`, by the categories of their tickets. */
  const quotes = new Map();
  let asked = "";
  let shown = null;
  let sumMinor = 0;
  bar.hidden = false;
  bar.before(lines);
  bar.prepend(word, field);

  async function showTotal(categories) {
    const sum = amount(sumMinor);
    const query = asked;
    const quotedWords = () => quotes.has(query) && money(quotes.get(query).totalAmount, quotes.get(query).currency);
    total.textContent = addsUp || categories.length === 1 ? sum : quotedWords() || "…";
    if (total.textContent !== "…") return;
    const found = await fetch(`${quote}?${query}`).then((answer) => (answer.ok ? answer.json() : null)).catch(() => null);
    if (found) quotes.set(query, found);
    if (asked !== query) return;
    total.textContent = quotedWords() || t("about {0}", sum);
    quoted?.();
  }

  /** Names the row and seats first, since a phone cuts the line off. */
  const brief = (seats) => {
    const { label, section } = hall.rows[hall.rowOf[seats[0]]];
    return t("Row {0}: {1} · {2}", label, seats.map((seat) => hall.numbers[seat]).join(", "), section);
  };

  function line(seat) {
    const marks = hall.marksOf(seat);
    const onclick = () => {
      remove(seat);
      // The button is gone, and the focus would be lost with it.
      (lines.querySelector("button") ?? form.querySelector(".many > button")).focus({ preventScroll: true });
    };
    return el(
      "li",
      el("span", hall.words(seat), marks.length > 0 && el("strong", ` (${marks.join(", ")})`)),
      addsUp && el("span.number", amount(prices[hall.category[seat]])),
      el("button", { type: "button", "aria-label": t("Remove {0}", hall.words(seat)), onclick }, "×"),
    );
  }

  return {
    say: (...text) => fill(word, ...text),
    /** Returns the total in minor units. Until a quote is there, that is the sum of the tickets' prices. */
    totalMinor: () => (quotes.has(asked) ? minor(quotes.get(asked).totalAmount, quotes.get(asked).currency) : sumMinor),
    /** `standing` has an `area` and a `quantity` for each chosen area. */
    show(seats, standing) {
      // Other people's purchases must not rebuild the buttons, or make a screen reader repeat the total.
      const now = JSON.stringify([seats, standing]);
      if (now === shown) return;
      shown = now;
      const categories = [...seats.map((seat) => hall.category[seat]), ...standing.flatMap(({ area, quantity }) => Array(quantity).fill(hall.areas[area][1]))];
      sumMinor = categories.reduce((sum, category) => sum + prices[category], 0);
      asked = new URLSearchParams(categories.sort().map((category) => ["category", hall.categories[category][0]])).toString();
      field.value = seats.join(".");
      fill(lines, seats.map(line));
      bar.classList.toggle("bare", categories.length === 0);
      if (categories.length === 0) {
        fill(output, hall.count > 0 ? t("Pick seats on the map, or let us find the best.") : t("How many tickets would you like?"));
        return;
      }
      const marks = new Set(seats.flatMap((seat) => hall.marksOf(seat)));
      const where = [...marks, hall.allWords(seats, brief), ...standing.map(({ area, quantity }) => `${hall.areas[area][0]} × ${quantity}`)];
      const givenUp = renewed.filter((seat) => !seats.includes(seat));
      if (renewed.length > 0) {
        const isChanged = givenUp.length > 0 || seats.length > renewed.length || standing.length > 0;
        const submit = bar.querySelector("[type=submit]");
        submit.classList.toggle("main", isChanged);
        // The same seats are a change, too, if the renewal's standing places are given up.
        submit.disabled = !isChanged && seats.length === most;
      }
      fill(
        output,
        el("span.nowrap", total, ` · ${season ? count(categories.length, "season ticket") : count(categories.length, "ticket")}`),
        " ",
        el("span.where", season && el("span.date-count", `${count(season.dates, "date")} · `), where.filter(Boolean).join("; ")),
        givenUp.length > 0 && el("span.where", ` ${t("instead of {0}", hall.allWords(givenUp, brief))}`),
      );
      showTotal(categories);
    },
  };
}
