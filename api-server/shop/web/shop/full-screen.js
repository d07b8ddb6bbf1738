// Lets the map and the cart fill the screen. A modal dialog lies above any page, and closes by Escape or a phone's Back.

import { el, svg } from "../shared/dom.js";
import { t } from "../shared/texts.js";

export function fullScreen(picker, place, map) {
  const parts = [place, picker.querySelector(".bar")].filter(Boolean);
  const stand = parts.map(() => el("div"));
  const { name, when } = place.dataset;
  const head = el("div.head", el("p", el("strong", name), el("span.soft", when)), el("button", { type: "button", onclick: () => dialog.close() }, t("Done")));
  const dialog = el("dialog.whole", { "aria-label": t("Seat map") }, head);
  picker.append(dialog);

  function open() {
    if (dialog.open) return;
    // The page below keeps its height, and so its scroll position.
    stand[0].style.height = `${place.offsetHeight}px`;
    parts.forEach((part, at) => part.replaceWith(stand[at]));
    dialog.append(...parts);
    dialog.showModal();
    map.resize();
  }

  dialog.addEventListener("close", () => {
    parts.forEach((part, at) => stand[at].replaceWith(part));
    map.resize();
    map.reset();
    if (map.chosen.size > 0) map.showSeats([...map.chosen]);
    map.canvas.style.touchAction = "pan-y";
    button.focus({ preventScroll: true });
  });
  const icon = svg("svg", { viewBox: "0 0 16 16", width: 16, height: 16, "aria-hidden": "true" }, svg("path", { d: "M1 6V1h5M10 1h5v5M15 10v5h-5M6 15H1v-5", fill: "none", stroke: "currentColor", "stroke-width": 1.8 }));
  const button = el("button.expand", { type: "button", "aria-label": t("Full screen"), title: t("Full screen"), onclick: open }, icon, el("span", t("Full screen")));
  return { button, open, isOpen: () => dialog.open };
}
