// The script of an event's page. Without it, or if the map can't be loaded, the page has the seats as check boxes.

import { choosing } from "./choosing.js";

/** Adds the choice to the sign-in links, so that it is restored after signing in. */
function keepForSignIn(choice) {
  for (const link of document.querySelectorAll("a[href*='next=%2Fevents'], a[href*='next=%2Fseasons']")) {
    const there = new URL(link.href);
    const next = new URL(there.searchParams.get("next"), location.origin);
    for (const [name, value] of Object.entries(choice)) {
      if (value) next.searchParams.set(name, value);
      else next.searchParams.delete(name);
    }
    there.searchParams.set("next", next.pathname + next.search);
    link.href = there;
  }
}

const picker = document.querySelector(".picker");
picker.addEventListener("submit", () => picker.setAttribute("aria-busy", "true"));
// A page that the browser has kept doesn't know of the reservation that was made from it.
addEventListener("pageshow", ({ persisted }) => persisted && location.reload());

const { seasonDates, renewal } = document.querySelector("[data-season-dates]")?.dataset ?? {};
const season = seasonDates ? { dates: Number(seasonDates), isRenewal: renewal !== undefined } : null;
// A season's head has its own way to the map, so the empty cart waits until that has scrolled away.
const head = document.querySelector(".season-head");
if (head) new IntersectionObserver((entries) => picker.classList.toggle("past-head", !entries.at(-1).isIntersecting)).observe(head);

choosing(picker, { signal: new AbortController().signal, season, changed: keepForSignIn }).catch((error) => {
  picker.classList.add("failed");
  throw error;
});
