// Shows results while the visitor types: fetches the page that the form would lead to, and takes its results.

/** Pause after a key before the search is sent. */
const PAUSE_MS = 180;

const form = document.querySelector("form.search");
let timer;
let running = new AbortController();

async function search() {
  running.abort();
  const { signal } = (running = new AbortController());
  const given = [...new FormData(form)].filter(([, value]) => value.trim() !== "");
  const address = form.action + (given.length > 0 ? `?${new URLSearchParams(given)}` : "");
  // After a failure the old results stay. The button still sends the form, and shows the reason.
  const text = await fetch(address, { signal }).then((found) => (found.ok ? found.text() : "")).catch(() => "");
  const results = new DOMParser().parseFromString(text, "text/html").getElementById("results");
  if (!results || signal.aborted) return;
  document.getElementById("results").replaceWith(results);
  document.getElementById("found").textContent = results.dataset.found;
  history.replaceState(null, "", address);
}

form.addEventListener("input", () => {
  clearTimeout(timer);
  timer = setTimeout(search, PAUSE_MS);
});
